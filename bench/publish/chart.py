# SPDX-License-Identifier: Apache-2.0
"""Draws speed-ups as an SVG bar chart.

The scale is logarithmic, so a loss is as long as a gain of the same factor. The chart has its own
background, because an image cannot know whether its page is light or dark.
"""

import math
from html import escape
from typing import NamedTuple

WIDTH, TOP, ROW_HEIGHT = 860, 66, 42
BARS_LEFT, BARS_RIGHT = 400, 750
INK, MUTED, GAIN, LOSS = "#1f2328", "#59636e", "#0072b2", "#d55e00"


class Bar(NamedTuple):
    label: str
    peer: str
    ratio: float


def text(x: float, y: float, words: str, size: int, colour: str, anchor: str = "start") -> str:
    style = f'font-size="{size}" fill="{colour}" text-anchor="{anchor}"'
    return f'<text x="{x:.1f}" y="{y}" {style}>{escape(words)}</text>'


def rectangle(x: float, y: float, width: float, height: float, colour: str) -> str:
    return f'<rect x="{x:.1f}" y="{y}" width="{width:.1f}" height="{height}" fill="{colour}"/>'


def draw_bar(bar: Bar, y: int, origin: float, scale: float) -> list[str]:
    length = scale * abs(math.log(bar.ratio))
    parts = [
        text(20, y + 17, bar.label, 14, INK),
        text(20, y + 33, f"against {bar.peer}", 12, MUTED),
    ]
    if bar.ratio >= 1:
        parts.append(rectangle(origin, y + 10, length, 22, GAIN))
        parts.append(text(origin + length + 6, y + 26, f"{bar.ratio:.1f} × faster", 13, INK))
    else:
        parts.append(rectangle(origin - length, y + 10, length, 22, LOSS))
        parts.append(text(origin + 6, y + 26, f"{1 / bar.ratio:.1f} × slower", 13, INK))
    return parts


def draw(title: str, bars: list[Bar]) -> str:
    logarithms = [math.log(bar.ratio) for bar in bars]
    low, high = min(-1, *logarithms), max(1, *logarithms)
    scale = (BARS_RIGHT - BARS_LEFT) / (high - low)
    origin = BARS_LEFT - low * scale
    height = TOP + ROW_HEIGHT * len(bars) + 14
    parts = [
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{height}" '
        f'viewBox="0 0 {WIDTH} {height}" font-family="Helvetica, Arial, sans-serif" role="img">',
        f"<title>{escape(title)}</title>",
        f'<rect width="{WIDTH}" height="{height}" rx="8" fill="#f6f8fa"/>',
        text(20, 32, title, 17, INK),
        text(WIDTH - 20, 32, "logarithmic scale", 12, MUTED, "end"),
        text(origin, TOP - 8, "same speed", 12, MUTED, "middle"),
    ]
    for index, bar in enumerate(bars):
        y = TOP + index * ROW_HEIGHT
        parts.append(rectangle(20, y, WIDTH - 40, 1, "#dde2e7"))
        parts += draw_bar(bar, y, origin, scale)
    parts.append(rectangle(origin - 0.5, TOP, 1, ROW_HEIGHT * len(bars), INK))
    return "\n".join([*parts, "</svg>\n"])
