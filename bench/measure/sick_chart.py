"""A chart with a panel for each fault, and in it a line for each store: its rate over time.
Colors have enough contrast on white and on black."""
from typing import Iterator

LEFT, TOP, WIDTH, HEIGHT, STEP_X, STEP_Y = 48, 96, 300, 132, 360, 190
SHARE_MAX, TICK_S, GRAY = 1.2, 5, '#7a7f87'
PENS = ('stroke="#1f6feb" stroke-width="3"', 'stroke="#1f6feb" stroke-dasharray="5 3"',
        'stroke="#2da44e"', 'stroke="#e5534b"', f'stroke="{GRAY}" stroke-dasharray="2 3"')
TITLE = 'Requests per second with a sick leader, in % of the rate without one node'

# For each store, its share in each second; the first is the second before the fault.
Lines = dict[str, list[float]]


def draw_panel(title: str, lines: Lines, n_seconds: int) -> Iterator[str]:
    def x(seconds: float) -> str:
        return f'{WIDTH * (seconds + 1) / n_seconds:.1f}'

    def y(share: float) -> str:
        return f'{HEIGHT * (1 - min(share / SHARE_MAX, 1)):.1f}'
    yield f'<text y="-6" font-weight="bold">{title}</text>'
    yield f'<path d="M{x(0)} 0H{WIDTH}V{HEIGHT}H{x(0)}z" fill="{GRAY}" fill-opacity=".1"/>'
    for share in 0, 0.5, 1:
        yield f'<path d="M0 {y(share)}H{WIDTH}" stroke="{GRAY}" stroke-width=".4"/>'
        yield f'<text x="-6" y="{y(share)}" dy="4" text-anchor="end">{share:.0%}</text>'
    for s in range(0, n_seconds, TICK_S):
        yield f'<text x="{x(s)}" y="{HEIGHT + 16}" text-anchor="middle">{s} s</text>'
    for pen, shares in zip(PENS, lines.values()):
        points = ' '.join(f'{x(s + 0.5)},{y(share)}' for s, share in enumerate(shares, -1))
        yield f'<polyline points="{points}" fill="none" {pen}/>'


def draw(panels: dict[str, Lines]) -> str:
    """Return the SVG. All panels have the same stores; one that was not measured has no shares."""
    n_seconds = max(len(shares) for lines in panels.values() for shares in lines.values())
    parts = ['<svg xmlns="http://www.w3.org/2000/svg" '
             f'viewBox="0 0 {2 * STEP_X + 10} {TOP + (len(panels) + 1) // 2 * STEP_Y - 30}" '
             f'font-family="sans-serif" font-size="12" fill="{GRAY}" stroke-width="1.8">',
             f'<title>{TITLE}</title>',
             f'<text x="{LEFT}" y="16" font-weight="bold">{TITLE}</text>']
    for i, (pen, store) in enumerate(zip(PENS, next(iter(panels.values())))):
        if any(lines[store] for lines in panels.values()):
            x, y = LEFT + i // 2 * 220, 38 + i % 2 * 18
            parts += (f'<path d="M{x} {y - 4}h24" {pen}/>',
                      f'<text x="{x + 30}" y="{y}">{store}</text>')
    for i, (title, lines) in enumerate(panels.items()):
        parts += (f'<g transform="translate({LEFT + i % 2 * STEP_X} {TOP + i // 2 * STEP_Y})">',
                  *draw_panel(title, lines, n_seconds), '</g>')
    return '\n'.join((*parts, '</svg>\n'))
