"""Draws the headline rows of the pages' tables: `chart.py PICTURE`."""

import sys
from pathlib import Path

from matplotlib import pyplot

from page import HEADLINES, figures, read_pages

# There is no background. These can be read on white and on black.
TEXT, FASTER, SLOWER = "#747d88", "#2f81f7", "#d9771e"
# A phone shows this width at almost its full size.
SIZE_INCHES = 4.2, 4.4


def draw(text: str, picture: Path) -> None:
    colors = dict.fromkeys(["text.color", "axes.labelcolor", "xtick.color"], TEXT)
    pyplot.style.use({**colors, "font.size": 11, "svg.hashsalt": "ratelimit"})
    figure, axes = pyplot.subplots(figsize=SIZE_INCHES, layout="constrained")
    for line, (label, part, what, beside) in enumerate(HEADLINES):
        ratio = figures(text, part, what, beside)[0]
        value = float(ratio)
        # Bars start at 1, so that half the time and twice the time are equally long.
        axes.barh(line, value - 1, height=0.32, left=1, color=FASTER if value <= 1 else SLOWER)
        axes.vlines(1, line - 0.18, line + 0.24, color=TEXT, linewidth=1)
        caption = f"{label}: {ratio} \N{MULTIPLICATION SIGN} {beside}"
        axes.text(0, line - 0.32, caption, transform=axes.get_yaxis_transform(), in_layout=False)
    axes.set_xscale("log")
    axes.xaxis.set_major_formatter("{x:g}")
    axes.minorticks_off()
    axes.set_xlim(axes.dataLim.x0 / 1.1, max(10, axes.dataLim.x1) * 1.1)
    axes.set_xlabel("Our time / theirs (log scale). Lower is better.")
    axes.set_ylim(len(HEADLINES) - 0.6, -0.7)
    axes.set_yticks([])
    axes.spines[["left", "top", "right"]].set_visible(False)
    axes.spines["bottom"].set_color(TEXT)
    figure.savefig(picture, transparent=True, metadata={"Date": None, "Creator": None})


if __name__ == "__main__":
    draw(read_pages(), Path(sys.argv[1]))
