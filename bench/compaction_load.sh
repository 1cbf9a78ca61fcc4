#!/bin/sh
# The path of this benchmark in releases 0.1 and 0.2.
exec "$(dirname -- "$0")/measure/compaction_load.py" "$@"
