"""Draws docs/performance.svg from the tables of docs/performance.md: `chart.py PAGE PICTURE`."""

import sys
from pathlib import Path

from page import ratio, ratio_in

# The label of a bar, and its row in the page. Each is beside the fastest other one that was measured.
BARS = {
    "Rust: fixed window": ("rust", "fixed window, 1,000 keys", "governor"),
    "Rust: token bucket": ("rust", "token bucket, more than 20 permits a second", "governor"),
    "Python: allow": ("python", "`allow`, 10,000 keys", "a plain dict"),
    "Node.js: check": ("node", "native `check`, 10,000 keys", "a plain `Map`"),
    "WebAssembly: check": ("node", "wasm `check`, 10,000 keys", "a plain `Map`"),
    "Go: check": ("c", "Go, in memory", "x/time/rate"),
    "axum: whole request": ("http", "axum, with headers", "tower_governor"),
    "FastAPI: added to a request": ("python-web", "a whole FastAPI application", "slowapi"),
    "Flask: added to a request": ("python-web", "a whole Flask application", "Flask-Limiter"),
}
# There is no background. These can be read on white and on black.
TEXT, FASTER, SLOWER = "#747d88", "#2f81f7", "#d9771e"


def draw(text: str, picture: Path) -> None:
    # The tests read BARS without matplotlib.
    from matplotlib import pyplot

    values = [ratio_in(text, *row) for row in BARS.values()]
    colors = dict.fromkeys(["text.color", "axes.labelcolor", "xtick.color", "ytick.color"], TEXT)
    pyplot.style.use({**colors, "font.size": 11, "svg.hashsalt": "ratelimit"})
    figure, axes = pyplot.subplots(figsize=(8.6, 3.9), layout="constrained")
    bars = axes.barh(list(BARS), values, 0.62, color=[FASTER if value <= 1 else SLOWER for value in values])
    for bar, value, (_, _, beside) in zip(bars, values, BARS.values(), strict=True):
        label = f"{ratio(value)} \N{MULTIPLICATION SIGN} {beside.replace('`', '')}"
        axes.text(1.01, bar.get_center()[1], label, va="center", transform=axes.get_yaxis_transform())
    axes.axvline(1, color=TEXT, linestyle="--", linewidth=1)
    axes.set_xlabel("Time beside the other (dashed). Lower is better.")
    axes.invert_yaxis()
    axes.tick_params(length=0)
    axes.set_frame_on(False)
    figure.savefig(picture, transparent=True, metadata={"Date": None, "Creator": None})


if __name__ == "__main__":
    draw(Path(sys.argv[1]).read_text(encoding="utf-8"), Path(sys.argv[2]))
