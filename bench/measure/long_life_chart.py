"""The chart of long_life.py: one panel for each unit, over the time of the run. Colors have
enough contrast on white and on black."""
import math
from typing import Iterator, NamedTuple, Sequence

WIDTH, LEFT, RIGHT = 900, 56, 16
HEAD_HEIGHT, PANEL_HEIGHT, PLOT_HEIGHT = 28, 164, 112
BLUE, RED, GREEN, GRAY = '#2f81f7', '#e5534b', '#3fa34d', '#7a7f87'


class Series(NamedTuple):
    name: str
    color: str
    points: Sequence[tuple[float, float]]  # minutes, value
    style: str = 'line'  # or dashes, dots


class Panel(NamedTuple):
    title: str
    series: Sequence[Series]


def ticks(top: float, n_max: int) -> list[float]:
    """Round values from 0 to at least `top`, at most n_max steps."""
    top = max(top, 0.01)
    unit = 10.0 ** math.floor(math.log10(top / n_max))
    step = next(unit * factor for factor in (1, 2, 5, 10) if unit * factor * n_max >= top)
    return [i * step for i in range(math.ceil(top / step) + 1)]


def draw_panel(panel: Panel, minutes: float) -> Iterator[str]:
    """Draw upwards from y = 0."""
    levels = ticks(max(y for series in panel.series for _, y in series.points), 4)
    x_scale, y_scale = (WIDTH - LEFT - RIGHT) / minutes, -PLOT_HEIGHT / levels[-1]
    legend = ''.join(f'<tspan dx="16" fill="{s.color}">{s.name}</tspan>' for s in panel.series)
    yield f'<text font-weight="bold" y="{-PLOT_HEIGHT - 10}">{panel.title}{legend}</text>'
    for y in levels:
        yield (f'<path stroke="{GRAY}" stroke-width=".4" '
               f'd="M0 {y * y_scale:.1f}H{WIDTH - LEFT - RIGHT}"/>'
               f'<text text-anchor="end" x="-6" y="{y * y_scale + 4:.1f}">{y:,g}</text>')
    for x in ticks(minutes, 12):
        if x <= minutes:
            yield f'<text text-anchor="middle" x="{x * x_scale:.1f}" y="15">{x:g}</text>'
    for series in panel.series:
        points = [(round(x * x_scale, 1), round(y * y_scale, 1)) for x, y in series.points]
        if series.style == 'dots':
            yield from (f'<circle cx="{x}" cy="{y}" r="3.5" fill="{series.color}"/>'
                        for x, y in points)
        else:
            dashes = ' stroke-dasharray="6 4"' if series.style == 'dashes' else ''
            yield (f'<polyline fill="none" stroke="{series.color}" stroke-width="1.4"{dashes} '
                   f'points="{" ".join(f"{x},{y}" for x, y in points)}"/>')


def draw(title: str, panels: Sequence[Panel], minutes: float) -> str:
    lines = ['<svg xmlns="http://www.w3.org/2000/svg" '
             f'viewBox="0 0 {WIDTH} {HEAD_HEIGHT + len(panels) * PANEL_HEIGHT}" '
             f'font-family="sans-serif" font-size="12" fill="{GRAY}">',
             f'<title>{title}</title>',
             f'<text font-weight="bold" x="{LEFT}" y="16">{title}, by minute</text>']
    for i, panel in enumerate(panels):
        lines += [f'<g transform="translate({LEFT} {HEAD_HEIGHT + (i + 1) * PANEL_HEIGHT - 24})">',
                  *draw_panel(panel, minutes), '</g>']
    return '\n'.join([*lines, '</svg>\n'])
