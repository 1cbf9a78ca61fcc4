# Sourced by the fault drivers of this machine: a network namespace for each node
# of $NODES, with the address 10.99.0.NODE on a common bridge.

make_network() {
    # The root of a user namespace cannot write to /run.
    mkdir -p /run/netns 2>/dev/null || { mount -t tmpfs tmpfs /run && mkdir /run/netns; }
    mount -t tmpfs tmpfs /run/netns
    ip link set lo up
    ip link add hub type bridge
    ip addr add 10.99.0.254/24 dev hub
    ip link set hub up
    for n in $NODES; do
        ip netns add "node$n"
        ip link add "port$n" type veth peer name eth0 netns "node$n"
        ip link set "port$n" master hub up
        ip -n "node$n" addr add "10.99.0.$n/24" dev eth0
        ip -n "node$n" link set eth0 up
        ip -n "node$n" link set lo up
    done
}
