"""The frame of all charts: an SVG document with a title, and a plot with axes and lines.
Colors have enough contrast on white and on black."""
import math
from typing import Iterable, Iterator, NamedTuple

BLUE, RED, GREEN, GRAY = '#1f6feb', '#e5534b', '#2da44e', '#7a7f87'
BOLD, END, MIDDLE = 'font-weight="bold"', 'text-anchor="end"', 'text-anchor="middle"'


def text(x: float, y: float, words: str, style: str = '') -> str:
    return f'<text x="{x:g}" y="{y:g}" {style}>{words}</text>'


def bar(x: float, y: float, width: float, height: float, color: str) -> str:
    return f'<rect x="{x:g}" y="{y:g}" width="{width:g}" height="{height:g}" fill="{color}"/>'


def group(x: float, y: float, *parts: str) -> str:
    return '\n'.join((f'<g transform="translate({x:g} {y:g})">', *parts, '</g>'))


def frame(title: str, width: int, height: int, *parts: str) -> str:
    return '\n'.join((f'<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 {width} {height}" '
                      f'font-family="sans-serif" font-size="12" fill="{GRAY}" stroke-width="1.8">',
                      f'<title>{title}</title>', text(0, 14, title, BOLD), *parts, '</svg>\n'))


def ticks(top: float, n_max: int) -> list[float]:
    """Round values from 0 to at least `top`, at most n_max steps."""
    top = max(top, 0.01)
    unit = 10.0 ** math.floor(math.log10(top / n_max))
    step = next(unit * factor for factor in (1, 2, 5, 10) if unit * factor * n_max >= top)
    return [i * step for i in range(math.ceil(top / step) + 1)]


class Plot(NamedTuple):
    """Draws upwards from y = 0. Values above y_max are cut."""
    width: float
    height: float
    x_max: float
    y_max: float
    x_min: float = 0

    def x(self, value: float) -> float:
        return round(self.width * (value - self.x_min) / (self.x_max - self.x_min), 1)

    def y(self, value: float) -> float:
        return round(-self.height * min(value / self.y_max, 1), 1)

    def axes(self, xs: Iterable[float], ys: Iterable[float], x_form: str = '{:g}',
             y_form: str = '{:,g}') -> Iterator[str]:
        yield from (text(self.x(x), 16, x_form.format(x), MIDDLE) for x in xs if x <= self.x_max)
        for y in ys:
            yield f'<path d="M0 {self.y(y)}H{self.width:g}" stroke="{GRAY}" stroke-width=".4"/>'
            yield text(-6, self.y(y) + 4, y_form.format(y), END)

    def line(self, points: Iterable[tuple[float, float]], pen: str) -> str:
        path = ' '.join(f'{self.x(x)},{self.y(y)}' for x, y in points)
        return f'<polyline points="{path}" fill="none" {pen}/>'
