"""A chart with a row for each load, and two panels with its ratios to a baseline. A mark shows
an earlier build. Colors have enough contrast on white and on black."""
from typing import Iterator

LEFT, TOP, PANEL, BAR, ROW = 260, 58, 355, 312, 20
LABEL = 32  # a shorter bar has its label next to it


def draw_bar(ratios: list[float], x: float, y: float, ratio_max: float) -> Iterator[str]:
    *earlier, now = (min(r / ratio_max, 1) * BAR for r in ratios)
    yield f'<rect x="{x}" y="{y + 3}" width="{now:.0f}" height="{ROW - 6}" fill="#1f6feb"/>'
    offset, color = (4, '#fff') if now >= LABEL else (LABEL, '#7a7f87')
    yield f'<text x="{x + offset}" y="{y + 14}" fill="{color}">{ratios[-1]:.2f}</text>'
    if ratios[-1] > ratio_max:
        yield f'<path d="M{x + now + 2:.0f} {y + 3}l10 7l-10 7z" fill="#1f6feb"/>'
    for length in earlier:
        yield f'<path d="M{x + length:.0f} {y + 1}v{ROW - 2}" stroke="#e5534b" stroke-width="2"/>'


def draw(loads: dict[str, list[list[float]]], title: str, panels: tuple[str, str],
         ratio_max: float, baseline: str = 'Redis') -> str:
    """Return the SVG. Each load has a list of ratios for each panel; the last is the current.
    A bar above `ratio_max` is cut, and ends in an arrow."""
    height, unit = len(loads) * ROW, round(BAR / ratio_max)
    has_marks = any(len(ratios) > 1 for places in loads.values() for ratios in places)
    lines = ['<svg xmlns="http://www.w3.org/2000/svg" '
             f'viewBox="0 0 {LEFT + 2 * PANEL} {TOP + height + 8}" '
             'font-family="sans-serif" font-size="12" fill="#7a7f87">', f'<title>{title}</title>',
             f'<text y="14" font-weight="bold">{title}{"; red: before" * has_marks}</text>']
    for i, (load, places) in enumerate(loads.items()):
        y = TOP + i * ROW
        lines.append(f'<text x="{LEFT - 8}" y="{y + 14}" text-anchor="end">{load}</text>')
        for j, ratios in enumerate(places):
            lines += draw_bar(ratios, LEFT + j * PANEL, y, ratio_max) if ratios else ()
    for j, place in enumerate(panels):
        x = LEFT + j * PANEL
        lines += (f'<text x="{x}" y="{TOP - 22}">{place}</text>',
                  f'<text x="{x + unit}" y="{TOP - 8}" text-anchor="middle">{baseline}</text>',
                  f'<path d="M{x + unit} {TOP - 4}v{height + 8}" stroke="#7a7f87"/>')
    return '\n'.join((*lines, '</svg>\n'))
