"""The chart of `run.py breadth`: a bar for each row, from 1 to its ratio on a logarithmic scale."""
import math
from typing import Sequence

from chart import BLUE, END, GRAY, GREEN, RED, bar, frame, text

LEFT, TOP, WIDTH, HEIGHT, N_NAMED = 44, 52, 880, 300, 3
COLORS = BLUE, GREEN, RED
TITLE = 'Processor time as a ratio to one Redis that syncs writes; less is better'


def draw(rows: Sequence[tuple[str, int, float]], groups: Sequence[str]) -> str:
    """Return the SVG. A row has a name, the index of its group, and a ratio; the worst is first."""
    top = max(1, math.ceil(math.log2(rows[0][2])))
    bottom = min(-1, math.floor(math.log2(rows[-1][2])))
    step = WIDTH / len(rows)

    def y(ratio: float) -> float:
        return round(TOP + HEIGHT * (top - math.log2(ratio)) / (top - bottom), 1)
    parts: list[str] = []
    for power in range(bottom, top + 1):
        parts += (bar(LEFT, y(2**power), WIDTH, 1 if power == 0 else 0.4, GRAY),
                  text(LEFT - 6, y(2**power) + 4, f'{2**power}' if power >= 0 else
                       f'1/{2**-power}', END))
    for i, (_, group, ratio) in enumerate(rows):
        parts.append(bar(round(LEFT + i * step, 2), min(y(1), y(ratio)), round(step, 2),
                         round(abs(y(ratio) - y(1)), 1), COLORS[group]))
    for i, (color, title) in enumerate(zip(COLORS, groups)):
        x = LEFT + i * WIDTH // len(groups)
        parts += bar(x, 26, 12, 12, color), text(x + 18, 36, title)
    worst = ', '.join(f'{name} {ratio:.1f}' for name, _, ratio in rows[:N_NAMED])
    parts.append(text(LEFT, TOP + HEIGHT + 20, f'{len(rows)} rows; the worst are {worst}'))
    return frame(TITLE, LEFT + WIDTH + 8, TOP + HEIGHT + 28, *parts)
