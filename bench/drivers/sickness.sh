# shellcheck shell=sh
# Sourced by faults.sh: the faults that make a node sick, but let it answer. Each
# runs programs, whose numbers are in the file nodeN/sickness until the repair.
#
# A fault of the link redirects the packets of the node's card through bad_link. It
# changes only the network namespace of the node, so it also works in a container.

is_link_fault() {
    for kind in drop-large drop-some far thin-link; do
        case $1 in "$kind" | "$kind-in" | "$kind-out") return 0 ;; esac
    done
    return 1
}

in_network() { # node, command
    network_of=$(pid "$1")
    shift
    nsenter -t "$network_of" -n "$@"
}

# Try in an empty namespace what sicken_link will need.
check_link_fault() { # fault
    need tc iproute2 "$1"
    [ -w /dev/net/tun ] ||
        die "$1 needs access to /dev/net/tun; run as root, and give a container that device"
    user=''
    [ "$(id -u)" = 0 ] || user=--map-root-user
    problem=$(printf '%s\n' 'qdisc add dev lo clsact' \
        'filter add dev lo ingress u32 match u32 0 0 action mirred egress redirect dev lo' |
        unshare --net ${user:+"$user"} tc -batch - 2>&1) ||
        die "$1 needs the right to create namespaces, and the kernel modules" \
            "sch_ingress, cls_u32 and act_mirred: $(echo "$problem" | head -n 1)"
}

# Print the commands of tc for one direction. Large packets are lost only between
# nodes, as in a tunnel between zones; the other faults also hit clients.
redirections() { # fault, direction
    hook=ingress side=src others=0.0.0.0/0
    [ "$2" = in ] || hook=egress side=dst
    case $1 in
    drop-large*) others=$(clients | grep -oE '([0-9]+\.){3}[0-9]+') ;;
    esac
    for other in $others; do
        echo "filter add dev eth0 $hook protocol ip u32 match ip $side $other" \
            "action mirred egress redirect dev sick-$2"
    done
}

sicken_link() { # fault, node
    [ "$(readlink "/proc/$(pid "$2")/ns/net")" != "$(readlink /proc/self/ns/net)" ] ||
        die "$1 needs a network namespace for each node"
    case $1 in
    *-in | *-out) directions=${1##*-} ;;
    *) directions='in out' ;;
    esac
    case $1 in
    drop-large*) effect=mtu number=1400 ;;
    drop-some*) effect=loss number=10 ;;
    far) effect=delay number=15 ;;
    far-*) effect=delay number=30 ;;
    thin-link*) effect=rate number=1000 ;;
    esac
    for direction in $directions; do
        [ "$(
            nsenter -t "$(pid "$2")" -n "$(own_file bad_link)" "$(pid "$2")" eth0 \
                "$direction" "$effect" "$number" &
            echo $! >>"$BENCH_DIR/node$2/sickness"
        )" = ready ] || die "cannot cause $1"
    done
    # Packets now arrive at another device than the one that sends the answers.
    [ "$directions" = out ] || echo 0 | in_network "$2" tee \
        /proc/sys/net/ipv4/conf/all/rp_filter /proc/sys/net/ipv4/conf/sick-in/rp_filter >/dev/null
    {
        echo 'qdisc add dev eth0 clsact'
        for direction in $directions; do redirections "$1" "$direction"; done
    } | in_network "$2" tc -batch -
}

starve() { # node
    "$(own_file starve)" "$(pid "$1")" >/dev/null &
    echo $! >"$BENCH_DIR/node$1/sickness"
}

# End the programs of a fault.
cure() { # node
    while read -r program; do
        kill "$program" || die "the fault of node $1 has ended too early"
        await_process "$program" "the fault of node $1"
    done <"$BENCH_DIR/node$1/sickness"
    rm "$BENCH_DIR/node$1/sickness"
}

cure_link() { in_network "$1" tc qdisc del dev eth0 clsact && cure "$1"; } # node
