"""The chart of jobs.py: a column for each store, a row for each result, and a bar for each
fault. The bars of a row have one scale."""
import dataclasses
from typing import Callable, Iterator, NamedTuple

from chart import BLUE, BOLD, END, RED, Plot, bar, frame, group, text

WIDTH, LEFT, GAP = 900, 112, 24
HEAD_HEIGHT, ROW_HEIGHT, BAR_HEIGHT = 76, 112, 70
COLORS = {'killed': BLUE, 'cut off': RED}


@dataclasses.dataclass
class Round:
    """The jobs that were due around one fault."""
    fault: str
    n_jobs: int = 0
    n_lost: int = 0
    n_twice: int = 0
    pause_ms: float = 0


def duration(ms: float) -> str:
    return f'{ms / 1000:.2f} s'


class Row(NamedTuple):
    title: str
    value: Callable[[Round], float]
    text: Callable[[float], str]
    total: Callable[[list[float]], float]


ROWS = (Row('jobs lost', lambda r: r.n_lost, '{:,.0f}'.format, sum),
        Row('jobs run twice', lambda r: r.n_twice, '{:,.0f}'.format, sum),
        Row('longest pause', lambda r: r.pause_ms, duration, max))


def draw_panel(row: Row, rounds: list[Round], top: float, width: float) -> Iterator[str]:
    plot, values = Plot(width, BAR_HEIGHT, len(rounds), top), [row.value(r) for r in rounds]
    yield text(0, -BAR_HEIGHT - 8, row.text(row.total(values)), f'{BOLD} font-size="18"')
    yield from plot.axes((), (0, top), y_form='')
    for i, value in enumerate(values):
        if value > 0:
            height = max(1.5, -plot.y(value))
            yield bar(plot.x(i + 0.15), -height, plot.x(0.7), height, COLORS[rounds[i].fault])


def draw(results: dict[str, list[Round]]) -> str:
    """Return the SVG for the rounds of each store, by its title."""
    first = next(iter(results.values()))
    step = (WIDTH - LEFT) / len(results)
    legend = ' or '.join(f'<tspan fill="{c}" {BOLD}>{fault}</tspan>' for fault, c in COLORS.items())
    parts = [text(0, 32, f'Each bar is one failure: the leader is {legend}.'),
             *(text(LEFT + i * step, 64, title, BOLD) for i, title in enumerate(results))]
    for i, row in enumerate(ROWS):
        y = HEAD_HEIGHT + (i + 1) * ROW_HEIGHT - 16
        top = max(1, *(row.value(r) for rounds in results.values() for r in rounds))
        parts.append(group(LEFT - 8, y, text(0, -BAR_HEIGHT - 10, row.title, f'{BOLD} {END}'),
                           text(0, 4 - BAR_HEIGHT, row.text(top), END), text(0, 4, '0', END)))
        parts += (group(LEFT + column * step, y, *draw_panel(row, rounds, top, step - GAP))
                  for column, rounds in enumerate(results.values()))
    title = (f'{sum(r.n_jobs for r in first):,} acknowledged jobs through asynq, '
             f'with {len(first)} failures of the leader')
    return frame(title, WIDTH, HEAD_HEIGHT + len(ROWS) * ROW_HEIGHT, *parts)
