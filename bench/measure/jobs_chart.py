"""The chart of jobs.py: a column for each store, a row for each result, and a bar for each
fault. The bars of a row have one scale. Colors have enough contrast on white and on black."""
import dataclasses
from typing import Callable, Iterator, NamedTuple

WIDTH, LEFT, GAP = 900, 112, 24
HEAD_HEIGHT, ROW_HEIGHT, BAR_HEIGHT = 76, 112, 70
COLORS = {'killed': '#2f81f7', 'cut off': '#e5534b'}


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
    """Draw upwards from y = 0. A bar of BAR_HEIGHT has the value `top`."""
    yield (f'<text class="total" y="{-BAR_HEIGHT - 8}">'
           f'{row.text(row.total([row.value(r) for r in rounds]))}</text>')
    yield f'<path class="grid" d="M0 0h{width:.1f}M0 {-BAR_HEIGHT}h{width:.1f}"/>'
    step = width / len(rounds)
    for i, r in enumerate(rounds):
        if row.value(r) > 0:
            height = max(1.5, row.value(r) / top * BAR_HEIGHT)
            yield (f'<rect x="{(i + 0.15) * step:.1f}" y="{-height:.1f}" width="{0.7 * step:.1f}" '
                   f'height="{height:.1f}" fill="{COLORS[r.fault]}"/>')


def draw(results: dict[str, list[Round]]) -> str:
    """Return the SVG for the rounds of each store, by its title."""
    first = next(iter(results.values()))
    step = (WIDTH - LEFT) / len(results)
    legend = ' or '.join(f'<tspan fill="{color}" font-weight="bold">{fault}</tspan>'
                         for fault, color in COLORS.items())
    lines = [
        '<svg xmlns="http://www.w3.org/2000/svg" '
        f'viewBox="0 0 {WIDTH} {HEAD_HEIGHT + len(ROWS) * ROW_HEIGHT}" '
        'font-family="sans-serif" font-size="12" fill="#7a7f87">',
        '<title>Jobs lost, jobs run twice and pauses while the leader fails</title>',
        '<style>.grid{stroke:#7a7f87;stroke-width:.4}.name{font-weight:bold}'
        '.total{font-size:18px;font-weight:bold}</style>',
        f'<text class="name" x="{LEFT}" y="16">{sum(r.n_jobs for r in first):,} acknowledged jobs '
        f'through asynq, with {len(first)} failures of the leader.</text>',
        f'<text x="{LEFT}" y="32">Each bar is one failure: the leader is {legend}.</text>']
    for column, title in enumerate(results):
        lines.append(f'<text class="name" x="{LEFT + column * step:.1f}" y="64">{title}</text>')
    for i, row in enumerate(ROWS):
        y = HEAD_HEIGHT + (i + 1) * ROW_HEIGHT - 16
        top = max(1, *(row.value(r) for rounds in results.values() for r in rounds))
        lines.append(f'<g text-anchor="end" transform="translate({LEFT - 8} {y})">'
                     f'<text class="name" y="{-BAR_HEIGHT - 10}">{row.title}</text>'
                     f'<text y="{4 - BAR_HEIGHT}">{row.text(top)}</text><text y="4">0</text></g>')
        for column, rounds in enumerate(results.values()):
            lines += [f'<g transform="translate({LEFT + column * step:.1f} {y})">',
                      *draw_panel(row, rounds, top, step - GAP), '</g>']
    return '\n'.join([*lines, '</svg>\n'])
