#!/bin/sh
# Only node/replica/libraft.c writes fields of struct raft, and LIBRAFT.md names
# each field that the node uses.
set -eu
page=node/replica/LIBRAFT.md
field='(->raft[.]|inspect[(][a-z>-]*[)][.]raft->)[]a-z_.[]+'
# An assignment; a pointer into the struct that is not const; a second name for
# all of it.
writes="$field( [-+|&]?=( |\$)|[+][+]|--)|([+][+]|--)[a-z]+$field"
writes="$writes|^ *(struct )?[a-z_0-9]+ [*][a-z_]+ = &?[a-z]+->raft[.;]"
writes="$writes|(^|[(,]) *struct raft [*]"
n_bad=0

for line in 'r->raft.commit_index = 1;' 'r->raft.configuration.n++;' \
    'r->raft.configuration.servers[i].role =' 'void f(struct raft *raft)' \
    '    raft_time *start = &r->raft.election_timer_start;'; do
    if ! printf '%s\n' "$line" | grep -qE -e "$writes"; then
        echo "this check misses: $line"
        n_bad=$((n_bad + 1))
    fi
done
if grep -rnE --include='*.c' --exclude=libraft.c -e "$writes" node; then
    echo '   (add a function to node/replica/libraft.h instead)'
    n_bad=$((n_bad + 1))
fi
used=$({
    grep -rhoE -e '->raft[.][a-z_]+' node
    grep -hoE -e 'raft->[a-z_]+' node/replica/libraft.c
} | sed 's/.*[.>]//' | sort -u)
n_used=0
for name in $used; do
    n_used=$((n_used + 1))
    if ! grep -q "\`${name}[\`.]" $page; then
        echo "$page does not list the field $name"
        n_bad=$((n_bad + 1))
    fi
done
echo "$n_used fields of libraft checked, $n_bad problems"
[ "$n_bad" = 0 ] && [ "$n_used" -ge 5 ]
