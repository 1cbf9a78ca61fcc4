"""The samples of one setting of run.py, their file, and the one kind of ratio."""
import json
from pathlib import Path
from statistics import median
from typing import Callable, Iterable, Sequence

import common

REDIS, BEFORE, NOW = 'Redis', 'before', 'now'
Sample = dict[str, float]
Row = Sequence[object]


def figure(value: float) -> str:
    if value >= 100 or value == 0 or isinstance(value, int):
        return f'{value:,.0f}'
    return f'{value:.1f}' if value >= 10 else f'{value:.2f}' if value >= 0.01 else f'{value:.1g}'


def arrow(values: Iterable[float]) -> str:
    return ' → '.join(map(figure, values))


def table(titles: Row, rows: Sequence[Row]) -> str:
    """Return Markdown with an empty line after it, or nothing if there are no rows."""
    lines: list[str] = []
    widths = [max(len(str(cell)) for cell in column) for column in zip(titles, *rows)]
    made = common.Table(*(str(t).ljust(w) for t, w in zip(titles, widths)), write=lines.append)
    for row in rows:
        made.row(*row)
    return '\n'.join(lines) + '\n\n' if rows else ''


class Results:
    """For each row and server, a sample of each round. A query returns a number for each of the
    servers that has samples; by default, for the `builds` of ConcordKV."""

    def __init__(self, file: Path, builds: Sequence[str] = (BEFORE, NOW)) -> None:
        saved = json.loads(file.read_text()) if file.exists() else {}
        self.file, self.builds = file, builds
        self.rows: dict[str, dict[str, list[Sample]]] = saved.get('rows', {})
        self.is_complete: bool = saved.get('is_complete', False)

    def save(self, is_complete: bool) -> None:
        draft = self.file.with_suffix('.new')
        draft.write_text(json.dumps({'is_complete': is_complete, 'rows': self.rows}))
        draft.replace(self.file)

    def add(self, row: str, server: str, sample: Sample) -> None:
        if row not in self.rows:
            common.progress(f'   {row}')
        self.rows.setdefault(row, {}).setdefault(server, []).append(sample)
        self.save(False)

    def replace(self, row: str, server: str, sample: Sample) -> None:
        self.rows.setdefault(row, {})[server] = [sample]
        self.save(False)

    def replace_rows(self, turns: Sequence[tuple[str, dict[str, Sample]]]) -> None:
        """Each turn is a server with its sample of some rows. Drop the older samples of these
        rows, so that a ratio never mixes two runs."""
        rows: dict[str, dict[str, list[Sample]]] = {}
        for server, samples in turns:
            for row, sample in samples.items():
                rows.setdefault(row, {}).setdefault(server, []).append(sample)
        self.rows.update(rows)
        self.save(False)

    def rounds(self, row: str, field: str, server: str) -> list[float]:
        return [s[field] for s in self.rows.get(row, {}).get(server, ()) if field in s]

    def values(self, row: str, field: str, *servers: str,
               pick: Callable[[list[float]], float] = median) -> list[float]:
        return [pick(found) for server in servers or self.builds
                if (found := self.rounds(row, field, server))]

    def ratios(self, row: str, field: str, *servers: str, own_row: str = '', base: str = REDIS,
               pick: Callable[[list[float]], float] = median) -> list[float]:
        """Divide each round by the same round of `base`, or of the server's `own_row`."""
        def quotients(server: str) -> list[float]:
            bases = self.rounds(own_row or row, field, server if own_row else base)
            return [a / b for a, b in zip(self.rounds(row, field, server), bases)]
        return [pick(found) for found in map(quotients, servers or self.builds) if found]
