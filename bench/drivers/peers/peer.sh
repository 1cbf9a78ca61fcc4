# Sourced by the fault drivers of this folder ("Fault drivers" in
# bench/cluster/README.md). A driver defines
#
#   NODES          numbers of its nodes
#   start NODE     start its process by `launch`
#   healthy        whether the cluster is complete
#   clients        print the addresses for clients
#
# and ends with: drive "$@"
drivers=$here/..
. "$here/../faults.sh"
. "$here/../network.sh"

address() { echo "10.99.0.$1"; }
disk() { echo "$BENCH_DIR/node$1"; }
pid() { cat "$BENCH_DIR/node$1/pid"; }

# launch NODE COMMAND...: in the network and the directory of the node.
launch() {
    node=$1
    shift
    mkdir -p "$(disk "$node")/data"
    ip netns exec "node$node" "$@" >>"$(disk "$node")/log" 2>&1 &
    echo $! >"$(disk "$node")/pid"
}

# The only use of ctl in faults.sh that these stores need: wait-healthy.
ctl() {
    tries=0
    until healthy; do
        tries=$((tries + 1))
        [ "$tries" -lt 600 ] || die 'the nodes did not become healthy'
        sleep 0.1
    done
}

# Drop the packets between this node and the others. Clients still reach it.
drop() { # node, chains
    for chain in $2; do
        echo "add chain inet cut $chain { type filter hook $chain priority 0; }"
        for other in $NODES; do
            [ "$other" = "$1" ] ||
                echo "add rule inet cut $chain ip saddr $(address "$other") drop
add rule inet cut $chain ip daddr $(address "$other") drop"
        done
    done | { echo 'add table inet cut' && cat; } |
        nsenter -t "$(pid "$1")" -n nft -f -
}

drive() {
    case $1 in
    enter)
        shift
        # The first process adopts the nodes and must reap them.
        exec unshare --net --mount --pid --fork --kill-child --mount-proc \
            sh -c '"$@"; exit $?' sh "$@"
        ;;
    up)
        rm -rf "$BENCH_DIR"/node*
        make_network
        for n in $NODES; do start "$n"; done
        ctl
        clients
        ;;
    begin) begin_fault "$2" "$3" ;;
    end) end_fault "$2" "$3" ;;
    down)
        for n in $NODES; do kill -KILL "$(pid "$n")"; done
        rm -rf "$BENCH_DIR"/node*/data
        ;;
    esac
}
