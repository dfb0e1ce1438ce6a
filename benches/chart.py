"""Draws the headline rows of the pages' tables: `chart.py PICTURE`."""

import sys
from pathlib import Path

from matplotlib import pyplot

from page import HEADLINES, comparison, figures, read_pages

# There is no background. These can be read on white and on black.
TEXT, FASTER, SLOWER = "#747d88", "#2f81f7", "#d9771e"
# A phone shows this width at almost its full size.
SIZE_INCHES = 4.2, 6.2


def draw(text: str, picture: Path) -> None:
    colors = dict.fromkeys(["text.color", "axes.labelcolor", "xtick.color"], TEXT)
    pyplot.style.use({**colors, "font.size": 10.5, "svg.hashsalt": "ratelimit"})
    figure, axes = pyplot.subplots(figsize=SIZE_INCHES, layout="constrained")
    for line, (label, part, what, beside) in enumerate(HEADLINES):
        ratio = figures(text, part, what, beside)[0]
        speedup = 1 / float(ratio)
        # Bars start at 1, so that twice as fast and twice as slow are equally long.
        axes.barh(line, speedup - 1, height=0.22, left=1, color=FASTER if speedup >= 1 else SLOWER)
        axes.vlines(1, line - 0.14, line + 0.16, color=TEXT, linewidth=1)
        place = {"transform": axes.get_yaxis_transform(), "in_layout": False}
        axes.text(0, line - 0.5, label, weight="bold", **place)
        axes.text(0, line - 0.22, comparison(ratio, beside), **place)
    axes.set_xscale("log")
    axes.set_xlim(min(0.25, axes.dataLim.x0) / 1.1, max(10, axes.dataLim.x1) * 1.1)
    axes.set_xticks([1 / 3, 1, 3, 10], [f"{factor}\N{MULTIPLICATION SIGN}" for factor in (3, 1, 3, 10)])
    axes.minorticks_off()
    axes.set_xlabel("\N{LEFTWARDS ARROW} slower          faster \N{RIGHTWARDS ARROW}     (log scale)", loc="left")
    axes.set_ylim(len(HEADLINES) - 0.65, -0.8)
    axes.set_yticks([])
    axes.spines[["left", "top", "right"]].set_visible(False)
    axes.spines["bottom"].set_color(TEXT)
    figure.savefig(picture, transparent=True, metadata={"Date": None, "Creator": None})


if __name__ == "__main__":
    draw(read_pages(), Path(sys.argv[1]))
