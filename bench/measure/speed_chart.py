"""A chart with a row for each load, and two panels with its ratios to a baseline. A mark shows
an earlier build."""
from typing import Iterator

from chart import BLUE, END, GRAY, MIDDLE, RED, bar, frame, text

LEFT, TOP, PANEL, BAR, ROW = 260, 58, 355, 312, 20
LABEL = 32  # a shorter bar has its label next to it


def draw_bar(ratios: list[float], x: float, y: float, ratio_max: float) -> Iterator[str]:
    *earlier, now = (min(r / ratio_max, 1) * BAR for r in ratios)
    yield bar(x, y + 3, round(now), ROW - 6, BLUE)
    offset, color = (4, '#fff') if now >= LABEL else (LABEL, GRAY)
    yield text(x + offset, y + 14, f'{ratios[-1]:.2f}', f'fill="{color}"')
    if ratios[-1] > ratio_max:
        yield f'<path d="M{x + now + 2:.0f} {y + 3}l10 7l-10 7z" fill="{BLUE}"/>'
    for length in earlier:
        yield f'<path d="M{x + length:.0f} {y + 1}v{ROW - 2}" stroke="{RED}" stroke-width="2"/>'


def draw(loads: dict[str, list[list[float]]], title: str, panels: tuple[str, str],
         ratio_max: float, baseline: str = 'Redis') -> str:
    """Return the SVG. Each load has a list of ratios for each panel; the last is the current.
    A bar above `ratio_max` is cut, and ends in an arrow."""
    height, unit = len(loads) * ROW, round(BAR / ratio_max)
    has_marks = any(len(ratios) > 1 for places in loads.values() for ratios in places)
    parts = [text(LEFT - 8, TOP + i * ROW + 14, load, END) for i, load in enumerate(loads)]
    for i, places in enumerate(loads.values()):
        for j, ratios in enumerate(places):
            parts += draw_bar(ratios, LEFT + j * PANEL, TOP + i * ROW, ratio_max) if ratios else ()
    for j, place in enumerate(panels):
        x = LEFT + j * PANEL
        parts += (text(x, TOP - 22, place), text(x + unit, TOP - 8, baseline, MIDDLE),
                  bar(x + unit - 0.5, TOP - 4, 1, height + 8, GRAY))
    return frame(title + '; red: before' * has_marks, LEFT + 2 * PANEL, TOP + height + 8, *parts)
