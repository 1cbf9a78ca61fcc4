# shellcheck shell=sh
# The step of both demos that shows the storage; source it after lib.sh.
# The caller defines these functions:
#
#   ctl WORD...            run concordctl with all three endpoints
#   address_of NODE        print the client address of a node
#   kill_node NODE, start_node NODE
#   changes                print a few changed records, as TSV

# The field $2 of INFO on node $1.
field_of() {
    ctl exec --direct --endpoints "$(address_of "$1")" INFO persistence |
        sed -n "s/^$2:\([0-9]*\).*/\1/p"
}

# The cluster must be healthy, and have data.
show_storage() {
    say "the log of node 1 is a series of segments:"
    ctl log list --endpoints "$(address_of 1)"
    say "a compaction replaces them with a snapshot (here with trailing-entries 1):"
    trailing=$(ctl exec CONFIG GET trailing-entries | tail -n 1)
    [ "$trailing" != 16384 ] || trailing=auto # an unset option shows this number
    ctl config set trailing-entries 1 >/dev/null
    ctl compact

    say "node 3 is killed, 1% of the keys change, and the others compact again:"
    kill_node 3
    changes | ctl import --format tsv
    ctl compact --endpoints "$(address_of 1),$(address_of 2)"

    start_node 3
    ctl wait-healthy --nodes 3 --same-hash --timeout 60
    ctl config set trailing-entries "$trailing" >/dev/null
    delta=$(field_of 3 snapshot_fetched_delta_bytes)
    if [ "${delta:-0}" = 0 ] || [ "$(field_of 3 snapshot_fetched_base_bytes)" != 0 ]; then
        die "node 3 did not catch up by a delta alone; see its server log"
    fi
    base=$(($(field_of 1 snapshot_bytes) - $(field_of 1 snapshot_delta_bytes)))
    good "node 3 fetched a delta of $delta bytes, and not the base of $base bytes"
}
