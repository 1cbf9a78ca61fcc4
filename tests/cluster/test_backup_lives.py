#!/usr/bin/python3
"""Two lives of tests/backups, which have each kind of event but those of faults.py.
Arguments: concordctl, concordkv."""
import pathlib
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'backups'))

import backups  # noqa: E402

sys.exit(backups.main([*sys.argv[1:], '--cover', '--seed', '2383', '9488',
                       '--without', *backups.faults.EVENTS]))
