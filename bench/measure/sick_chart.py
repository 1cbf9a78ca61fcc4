"""A chart with a panel for each fault, and in it a line for each store: its rate over time."""
from typing import Iterator

from chart import BLUE, BOLD, GRAY, GREEN, RED, Plot, frame, group, text

LEFT, TOP, WIDTH, HEIGHT, STEP_X, STEP_Y = 48, 96, 300, 132, 360, 190
SHARE_MAX, TICK_S = 1.2, 5
PENS = (f'stroke="{BLUE}" stroke-width="3"', f'stroke="{BLUE}" stroke-dasharray="5 3"',
        f'stroke="{GREEN}"', f'stroke="{RED}"', f'stroke="{GRAY}" stroke-dasharray="2 3"')
TITLE = 'Requests per second with a sick leader, in % of the rate without one node'

# For each store, its share in each second; the first is the second before the fault.
Lines = dict[str, list[float]]


def draw_panel(title: str, lines: Lines, n_seconds: int) -> Iterator[str]:
    plot = Plot(WIDTH, HEIGHT, n_seconds - 1, SHARE_MAX, x_min=-1)
    yield text(0, -HEIGHT - 6, title, BOLD)
    yield f'<path d="M{WIDTH} 0H{plot.x(0)}V{-HEIGHT}H{WIDTH}z" fill-opacity=".1"/>'
    yield from plot.axes(range(0, n_seconds, TICK_S), (0, 0.5, 1), '{} s', '{:.0%}')
    for pen, shares in zip(PENS, lines.values()):
        yield plot.line(((s + 0.5, share) for s, share in enumerate(shares, -1)), pen)


def draw(panels: dict[str, Lines]) -> str:
    """Return the SVG. All panels have the same stores; one that was not measured has no shares."""
    n_seconds = max(len(shares) for lines in panels.values() for shares in lines.values())
    parts = [group(LEFT + i % 2 * STEP_X, TOP + HEIGHT + i // 2 * STEP_Y,
                   *draw_panel(title, panels[title], n_seconds)) for i, title in enumerate(panels)]
    for i, (pen, store) in enumerate(zip(PENS, next(iter(panels.values())))):
        if any(lines[store] for lines in panels.values()):
            x, y = LEFT + i // 2 * 220, 38 + i % 2 * 18
            parts += f'<path d="M{x} {y - 4}h24" {pen}/>', text(x + 30, y, store)
    return frame(TITLE, 2 * STEP_X + 10, TOP + (len(panels) + 1) // 2 * STEP_Y - 30, *parts)
