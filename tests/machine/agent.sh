#!/bin/bash
# Runs in the machine, and executes the scripts that vm.py sends over a serial port.
# Request: the line "SECONDS", and a script that ends with NUL.
# Reply: the script's output, NUL, and a line with its exit code.
set -u
exec 3<>/dev/virtio-ports/agent || exit
cd /root || exit
while read -r seconds <&3 && read -r -d '' script <&3; do
    timeout -k 5 "$seconds" bash -ec "$script" </dev/null >/run/agent.out 2>&1 3>&-
    status=$?
    tr -d '\0' </run/agent.out >&3
    printf '\0%d\n' "$status" >&3
done
