#!/bin/sh
# Fault driver for ConcordKV: ../local.sh, and the processor time.
set -eu
here=$(dirname -- "$(realpath -- "$0")")
. "$here/peer.sh"
[ "$1" != down ] || count_time
exec "$here/../local.sh" "$@"
