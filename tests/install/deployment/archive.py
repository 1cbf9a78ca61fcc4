"""The installation of packages.py, but from the archive for other Linux systems."""
import re
from pathlib import Path

from manual import ROOT, blocks
from packages import Packages


class Archive(Packages):
    def __init__(self, folder: Path) -> None:
        super().__init__(folder, 'bookworm')  # its libraries are older than those of the archive

    def on(self, host: str, *commands: str) -> str:
        return super().on(host, *(re.sub(r' \./\S+\.deb', '', command) for command in commands))

    def require_build(self) -> None:
        assert list(ROOT.glob('build/dist/*-linux-*')), 'no archive: run scripts/build-release'

    def copy_packages(self, tree: Path, hosts: list[str]) -> None:
        for host in hosts:
            self.shell('docker cp concordkv-*-linux-"$(dpkg --print-architecture)".tar.gz '
                       f'{self.name}-{host}:/srv', tree / 'build/dist')
            self.on(host, *blocks('DEPLOYMENT#Other Linux'))
