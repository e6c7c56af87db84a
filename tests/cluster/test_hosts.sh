#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Hosts that are network namespaces. Two of three workers cannot reach each other: what they send is dropped without a
# word, as a firewall does, while scheduler and client reach both. The compute goes around, and the log says so.

# `ip netns` leaves a mount at /run/netns, so the test has its own mounts.
if [ -z "${TEST_HAS_MOUNTS-}" ]; then
    TEST_HAS_MOUNTS=1
    export TEST_HAS_MOUNTS
    unshare --mount true 2>/dev/null || exit 77
    exec unshare --mount sh "$0"
fi

# shellcheck source=tests/cluster/common.sh
. "$(dirname "$0")/common.sh"

ip=$(command -v ip || echo /usr/sbin/ip)
space=tess$$
hosts="hub one two three four"

remove_hosts()
{
    for host in $hosts; do
        "$ip" netns del "$space-$host" 2>/dev/null || true
    done
    clean_up
}
trap remove_hosts EXIT

# on HOST COMMAND...
on()
{
    host=$1
    shift
    "$ip" netns exec "$space-$host" "$@"
}

# join HOST NUMBER: a cable from a host to the bridge of the hub, at 10.77.0.NUMBER.
join()
{
    "$ip" netns add "$space-$1" &&
        on hub "$ip" link add "to-$1" type veth peer name net netns "$space-$1" &&
        on hub "$ip" link set "to-$1" master bridge up &&
        on "$1" "$ip" address add "10.77.0.$2/24" dev net &&
        on "$1" "$ip" link set net up &&
        on "$1" "$ip" link set lo up
}

{ "$ip" netns add "$space-hub" && on hub "$ip" link add bridge type bridge &&
    on hub "$ip" address add 10.77.0.1/24 dev bridge && on hub "$ip" link set bridge up &&
    on hub "$ip" link set lo up && join one 2 && join two 3 && join three 4 && join four 5; } 2>/dev/null || exit 77

file=$room/hosts.json
start scheduler "$ip" netns exec "$space-hub" "$bin/tessera-scheduler" --host 10.77.0.1 --port 0 --scheduler-file "$file"
wait_for 8 "the connection file" test -s "$file"
on one "$ip" route add blackhole 10.77.0.3
for host in one two three; do
    start "$host" "$ip" netns exec "$space-$host" "$bin/tessera-worker" --no-nanny --scheduler-file "$file" --nthreads 1
done
wait_for 8 "a worker" has_lines scheduler "worker joined" 3
on four timeout 100 "$bin/../tests/cluster_firewall" "$file" >"$room/client.log" 2>&1 || fail "the compute did not go around"
has_lines one "peer out of reach" 1 || has_lines two "peer out of reach" 1 || fail "nothing was blocked"
