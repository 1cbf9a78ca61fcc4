"""Read commands from the manual. A place is a page and the start of a heading: 'TLS#With'."""
import functools
import re
import subprocess
import textwrap
from pathlib import Path

ROOT = Path(__file__).resolve().parents[3]
CODE = re.compile(r'^```sh\n((?s:.*?))^```$|((?:^ {4}.*\n)+)|`([^`\n]+)`', re.M)


@functools.cache
def has_compose_plugin() -> bool:
    return subprocess.run(['docker', 'compose', 'version'], capture_output=True).returncode == 0


def as_typed(script: str) -> str:
    """Apply what docs/CONTAINERS.md says about Compose 1.29."""
    return script if has_compose_plugin() else script.replace('docker compose ', 'docker-compose ')


def section(place: str) -> str:
    page, heading = place.split('#')
    found = [text for text in (ROOT / f'docs/{page}.md').read_text().split('\n## ')
             if text.startswith(heading)]
    assert len(found) == 1, f'docs/{page}.md has {len(found)} sections "{heading}"'
    return found[0]


def blocks(place: str) -> list[str]:
    """The fenced and the indented blocks of a section."""
    found = [textwrap.dedent(fenced or indented)
             for fenced, indented, inline in CODE.findall(section(place)) if not inline]
    assert found, f'{place} has no commands'
    return found


def lines(place: str, part: str) -> list[str]:
    """The lines of code that contain `part`, also those within sentences."""
    found = [line.strip() for code in CODE.findall(section(place))
             for line in ''.join(code).splitlines() if part in line]
    assert found, f'{place} has no command with "{part}"'
    return found


def line(place: str, part: str) -> str:
    found = lines(place, part)
    assert len(found) == 1, f'{place} has {len(found)} commands with "{part}"'
    return found[0]
