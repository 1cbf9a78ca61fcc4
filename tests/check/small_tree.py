"""A temporary tree with scripts of the project, and stubs for what they call."""
import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]


class SmallTree(unittest.TestCase):
    def setUp(self):
        self.tree = Path(self.enterContext(tempfile.TemporaryDirectory()))
        shutil.copytree(ROOT / 'scripts', self.tree / 'scripts')

    def write(self, name, text):
        path = self.tree / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.unlink(missing_ok=True)
        path.write_text(text)
        path.chmod(0o755)

    def stub(self, name, script=':'):
        self.write(name, f'#!/bin/sh\n{script}\n')

    def call(self, *command, env=None):
        """Return the exit code, and keep the output."""
        done = subprocess.run(command, cwd=self.tree, env=env, text=True, timeout=120, check=False,
                              stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT)
        self.output = done.stdout
        return done.returncode
