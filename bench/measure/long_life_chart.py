"""The chart of long_life.py: one panel for each unit, over the time of the run."""
from typing import Iterator, NamedTuple, Sequence

from chart import BOLD, Plot, frame, group, text, ticks

WIDTH, LEFT, RIGHT = 900, 56, 16
HEAD_HEIGHT, PANEL_HEIGHT, PLOT_HEIGHT = 28, 164, 112


class Series(NamedTuple):
    name: str
    color: str
    points: Sequence[tuple[float, float]]  # minutes, value
    style: str = 'line'  # or dashes, dots


class Panel(NamedTuple):
    title: str
    series: Sequence[Series]


def draw_panel(panel: Panel, minutes: float) -> Iterator[str]:
    levels = ticks(max(y for series in panel.series for _, y in series.points), 4)
    plot = Plot(WIDTH - LEFT - RIGHT, PLOT_HEIGHT, minutes, levels[-1])
    legend = ''.join(f'<tspan dx="16" fill="{s.color}">{s.name}</tspan>' for s in panel.series)
    yield text(0, -PLOT_HEIGHT - 10, panel.title + legend, BOLD)
    yield from plot.axes(ticks(minutes, 12), levels)
    for series in panel.series:
        if series.style == 'dots':
            yield from (f'<circle cx="{plot.x(x)}" cy="{plot.y(y)}" r="3.5" fill="{series.color}"/>'
                        for x, y in series.points)
        else:
            dashes = ' stroke-dasharray="6 4"' if series.style == 'dashes' else ''
            yield plot.line(series.points, f'stroke="{series.color}"{dashes}')


def draw(title: str, panels: Sequence[Panel], minutes: float) -> str:
    return frame(f'{title}, by minute', WIDTH, HEAD_HEIGHT + len(panels) * PANEL_HEIGHT,
                 *(group(LEFT, HEAD_HEIGHT + i * PANEL_HEIGHT - 24, *draw_panel(panel, minutes))
                   for i, panel in enumerate(panels, 1)))
