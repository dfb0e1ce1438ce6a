"""Formats measurements as Markdown."""

from collections.abc import Iterable

from rules import Measurement, cost_per_call, store_share
from workers import OUTCOMES

HEADER = (
    "| store | limit | `on_store_error` | processes | event | decided by the store | back at 99 % after "
    "| commands per call | bytes per call | result |\n"
    "|---|---|---|--:|---|--:|--:|--:|--:|---|"
)


def row(values: Iterable[object]) -> str:
    return f"| {' | '.join(map(str, values))} |"


def summary(measurement: Measurement) -> str:
    """Returns a row under `HEADER`. Its costs are those before the event and at the end."""
    cell = measurement.cell
    before = cost_per_call(measurement.before)
    last = cost_per_call(measurement.last)
    recovery_s = measurement.recovery_s()
    observed_s = len(measurement.seconds) - cell.event_end_s
    result = measurement.verdict()
    if result == "failed":
        result += f": {', '.join(measurement.violations())}"
    description = [cell.store.title, cell.limit.title, f"`{cell.on_store_error}`", cell.processes, cell.event.title]
    figures = [
        f"{100 * store_share(measurement.during):.0f} %",
        f"not in {observed_s} s" if recovery_s is None else f"{recovery_s} s",
        f"{before['commands']:.1f} → {last['commands']:.1f}",
        f"{before['bytes']:,.0f} → {last['bytes']:,.0f}",
    ]
    return row([*description, *figures, result])


def timeline(measurement: Measurement) -> str:
    columns = ["second", "calls", *OUTCOMES, "commands", "bytes", "backlog_s", "lag_s"]
    lines = [row(columns), "|--:" * len(columns) + "|"]
    for index, second in enumerate(measurement.seconds):
        outcomes = [second.outcomes[outcome] for outcome in OUTCOMES]
        delays = [f"{second.backlog_s:.1f}", f"{second.lag_s:.2f}"]
        values = [index, second.calls, *outcomes, second.commands, second.bytes, *delays]
        lines.append(row(str(value).rjust(len(column)) for value, column in zip(values, columns, strict=True)))
    return "\n".join(lines)
