"""What the installations from packages and with compose share."""
import contextlib
import os
import subprocess
import time
from pathlib import Path
from typing import Callable

from manual import ROOT

RESULTS = ROOT / 'build/deployment'
COMMAND_S = 3000  # some commands compile
WAIT_S = 180


def eventually(check: Callable[[], object]) -> None:
    """Repeat the check until its assertions hold."""
    deadline = time.monotonic() + WAIT_S
    while time.monotonic() < deadline:
        with contextlib.suppress(AssertionError):
            check()
            return
        time.sleep(2)
    check()


class Installation(contextlib.ExitStack):
    """Three nodes, a gateway, a backup and Prometheus; removed when the context ends.
    A subclass has the methods that operate.py calls. Its `admin` runs commands as the
    operator, who has `concordctl` and the folder `secrets`."""

    def __init__(self, folder: Path) -> None:
        super().__init__()
        self.folder, self.name = folder, f'concordkv-deploy-{os.getpid()}'
        self.env = {name: value for name, value in os.environ.items() if name == 'CONCORDKV_BASE'
                    or not name.startswith(('CONCORDKV_', 'COMPOSE_'))}

    def run(self, *words: str, cwd: Path = ROOT) -> str:
        """Run a program that must succeed, and return its output."""
        with open(self.folder / 'commands.log', 'a') as log:
            print(time.strftime('%T $'), *words, file=log, flush=True)
            done = subprocess.run(words, cwd=cwd, env=self.env, stdin=subprocess.DEVNULL, text=True,
                                  errors='replace', capture_output=True, timeout=COMMAND_S)
            log.write(done.stdout + done.stderr)
        assert done.returncode == 0, (f'exit code {done.returncode} of: {" ".join(words)}\n'
                                      f'{done.stdout[-2000:]}{done.stderr[-2000:]}')
        return done.stdout.strip()

    def shell(self, script: str, cwd: Path = ROOT) -> str:
        return self.run('bash', '-eo', 'pipefail', '-c', script, cwd=cwd)

    def last_release(self) -> Path:
        """The sources of the last release, which are kept with its packages."""
        commit = self.shell('cat "$(ls -v tests/releases/*/commit | tail -n 1)"')
        tree = (RESULTS / commit).relative_to(ROOT)
        if not (ROOT / tree).exists():
            self.shell(f'mkdir -p {tree}.new; git archive {commit} | tar -x -C {tree}.new\n'
                       f'mv {tree}.new {tree}')
        return ROOT / tree
