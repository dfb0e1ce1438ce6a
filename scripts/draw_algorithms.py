"""Draws docs/algorithms.svg: the three algorithms on the same traffic.

Every mark is a decision of the reference model. Run this script after changing it or the model, and commit the result.
"""

import sys
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests/reference"))

import model  # noqa: E402
import policy_text  # noqa: E402

PICTURE = ROOT / "docs/algorithms.svg"

LIMIT, WINDOW_MS, END_MS = 5, 10_000, 32_000
POLICIES = {"Fixed window": "5/10s", "Token bucket": "bucket 5/10s", "Sliding window": "sliding 5/10s"}
# The burst straddles a window boundary, where the algorithms differ most.
BURST_MS = range(7_250, 13_000, 500)
STEADY_MS = range(16_500, 30_000, 1_000)
SAMPLE_MS = 50

WIDTH, LEFT, RIGHT, TOP, LANE_HEIGHT, PERMIT_HEIGHT = 800, 44, 780, 76, 122, 10
AXIS = TOP + len(POLICIES) * LANE_HEIGHT - 8
INK, MUTED, GRID, ALLOWED, DENIED, AREA = "#1f2328", "#59636e", "#afb8c1", "#0969da", "#cf222e", "#ddecfb"


@dataclass(frozen=True)
class Replay:
    allowed: dict[int, bool]
    """Whether each request was allowed, by its time in milliseconds."""
    remaining: dict[int, int]
    """The remaining permits, by the time at which they changed."""

    def count_allowed(self, times_ms: range) -> int:
        return sum(self.allowed[time_ms] for time_ms in times_ms)


def replay(policy: str) -> Replay:
    limiter, key = model.Limiter(policy_text.parse(policy)), {"text": "client"}
    result, previous = Replay({}, {}), None
    for now_ms in range(0, END_MS, SAMPLE_MS):
        if now_ms in BURST_MS or now_ms in STEADY_MS:
            result.allowed[now_ms] = limiter.check(key, now_ms)["kind"] == "allowed"
        remaining = limiter.remaining(key, now_ms)
        if remaining != previous:
            result.remaining[now_ms] = previous = remaining
    return result


def x_of(time_ms: float) -> float:
    return round(LEFT + (RIGHT - LEFT) * time_ms / END_MS, 1)


def text(x: float, y: float, content: str, anchor: str = "start", color: str = MUTED) -> str:
    return f'<text x="{x:g}" y="{y:g}" text-anchor="{anchor}" fill="{color}">{content}</text>'


def mark(x: float, y: float, is_allowed: bool) -> str:
    """Returns a dot or a cross, so that the picture does not depend on color."""
    if is_allowed:
        return f'<circle cx="{x:g}" cy="{y:g}" r="4.5" fill="{ALLOWED}"/>'
    return f'<path d="M{x - 3.5:g} {y - 3.5:g}l7 7m0-7l-7 7" stroke="{DENIED}" stroke-width="2"/>'


def header() -> list[str]:
    parts = [mark(LEFT + 4, 20, True), text(LEFT + 14, 24, "allowed")]
    parts += [mark(LEFT + 92, 20, False), text(LEFT + 102, 24, "denied")]
    parts.append(f'<rect x="{LEFT + 170}" y="14" width="18" height="12" fill="{AREA}" stroke="{MUTED}"/>')
    parts.append(text(LEFT + 196, 24, "remaining permits"))
    for times_ms, label in ((BURST_MS, f"a burst of {len(BURST_MS)}"), (STEADY_MS, "one request per second")):
        start, end = x_of(times_ms[0]), x_of(times_ms[-1])
        parts.append(f'<path d="M{start:g} 64v-5H{end:g}v5" fill="none" stroke="{MUTED}"/>')
        parts.append(text((start + end) / 2, 52, label, "middle", INK))
    return parts


def lane(top: int, name: str, policy: str) -> list[str]:
    result, base = replay(policy), top + 100
    steps = "".join(f"H{x_of(time_ms):g}V{base - left * PERMIT_HEIGHT}" for time_ms, left in result.remaining.items())
    summary = f"allows {result.count_allowed(BURST_MS)} of the burst, {result.count_allowed(STEADY_MS)} afterwards"
    parts = [
        text(LEFT, top + 14, f'<tspan font-weight="bold">{name}</tspan><tspan dx="10">"{policy}"</tspan>', color=INK),
        text(RIGHT, top + 14, summary, "end"),
        f'<path d="M{LEFT} {base}{steps}H{RIGHT}V{base}Z" fill="{AREA}" stroke="{MUTED}"/>',
        text(LEFT - 8, base + 4, "0", "end"),
        text(LEFT - 8, base - LIMIT * PERMIT_HEIGHT + 4, str(LIMIT), "end"),
    ]
    for time_ms in range(WINDOW_MS, END_MS, WINDOW_MS):
        parts.append(f'<path d="M{x_of(time_ms):g} {top + 22}V{base + 6}" stroke="{GRID}" stroke-dasharray="3 3"/>')
    return parts + [mark(x_of(time_ms), top + 34, allowed) for time_ms, allowed in result.allowed.items()]


def draw() -> str:
    height = AXIS + 24
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" viewBox="0 0 {WIDTH} {height}"'
        ' font-family="Helvetica, Arial, sans-serif" font-size="14" role="img">',
        "<title>Fixed window, token bucket and sliding window on the same traffic</title>",
        # An image cannot see the theme of its page, so it brings its own background.
        f'<rect width="{WIDTH}" height="{height}" rx="8" fill="#fff"/>',
        *header(),
    ]
    for index, (name, policy) in enumerate(POLICIES.items()):
        parts += lane(TOP + index * LANE_HEIGHT, name, policy)
    parts += [text(x_of(ms), AXIS + 10, f"{ms // 1000} s", "middle") for ms in range(0, END_MS, WINDOW_MS // 2)]
    return "\n".join([*parts, "</svg>", ""])


if __name__ == "__main__":
    PICTURE.write_text(draw(), encoding="utf-8")
