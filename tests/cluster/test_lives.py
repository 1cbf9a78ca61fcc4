#!/usr/bin/python3
"""One short life of tests/lives. Arguments: concordctl, concordkv."""
import pathlib
import sys

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / 'lives'))

import lives  # noqa: E402

sys.exit(lives.main([*sys.argv[1:], '--seed', '3', '--steps', '13']))
