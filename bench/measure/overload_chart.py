"""A chart with a row for each kind of load. A row has the capacity of each store, and two panels of
bars: the requests in time, and the time until normal service."""
from typing import Callable, Iterator, NamedTuple

from chart import BLUE, BOLD, GREEN, MIDDLE, RED, Plot, bar, frame, group, text, ticks

LEFT, TOP, WIDTH, HEIGHT, STEP_X, STEP_Y, BAR = 44, 84, 310, 140, 370, 236, 28
COLORS = BLUE, GREEN, RED
TITLE = 'Slow requests at 1, 2 and 10 times the capacity; clients give up after 1 s'

# The result at each multiple of the capacity.
Bars = dict[int, float]


class Store(NamedTuple):
    name: str
    capacity: float  # requests a second
    percents: Bars
    seconds: Bars


def draw_panel(title: str, bars: list[Bars], top: float,
               label: Callable[[float], str]) -> Iterator[str]:
    factors, steps = list(bars[0]), ticks(top, 6)
    plot = Plot(WIDTH, HEIGHT, len(factors), steps[-1])
    yield text(0, -HEIGHT - 20, title, BOLD)
    yield from plot.axes((), steps)
    for i, factor in enumerate(factors):
        yield text(plot.x(i + 0.5), 16, f'{factor} ×', MIDDLE)
        for k, (color, results) in enumerate(zip(COLORS, bars)):
            x, y = plot.x(i + 0.5) + (k - len(bars) / 2) * BAR, plot.y(results[factor])
            yield bar(x + 1, y, BAR - 2, -y, color)
            yield text(x + BAR / 2, y - 4, label(results[factor]), MIDDLE)


def draw_row(kind: str, stores: list[Store], seconds_max: float) -> Iterator[str]:
    longest = min(seconds_max, max(max(store.seconds.values()) for store in stores))
    yield group(LEFT, TOP + HEIGHT, *draw_panel(
        f'Slow {kind} in time, % of the capacity', [store.percents for store in stores], 120,
        '{:.0f}'.format))
    yield group(LEFT + STEP_X, TOP + HEIGHT, *draw_panel(
        'Seconds until normal service', [store.seconds for store in stores], max(longest, 5),
        lambda s: f'&gt;{seconds_max}' if s > seconds_max else f'{s:.1f}'))
    for x, color, store in zip((LEFT, LEFT + 230, LEFT + 530), COLORS, stores):
        yield bar(x, 26, 12, 12, color)
        yield text(x + 18, 36, f'{store.name}: {store.capacity:,.0f} {kind}/s')


def draw(loads: dict[str, list[Store]], seconds_max: float) -> str:
    """Return the SVG. A time above seconds_max is only known to be longer."""
    return frame(TITLE, 2 * STEP_X, len(loads) * STEP_Y + 12,
                 *(group(0, i * STEP_Y, *draw_row(kind, stores, seconds_max))
                   for i, (kind, stores) in enumerate(loads.items())))
