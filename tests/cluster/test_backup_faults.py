#!/usr/bin/python3
"""A life of tests/backups with each event of faults.py that needs no mount, and no succession.
Arguments: concordctl, concordkv."""
import pathlib
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'backups'))

import backups  # noqa: E402

sys.exit(backups.main([*sys.argv[1:], '--cover', '--steps', *(
    step for step, events in backups.faults.EVENTS.items() for _ in events
    if step not in ('full_volume', 'succession'))]))
