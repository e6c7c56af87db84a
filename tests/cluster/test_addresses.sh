#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# Hosts by their names, of which some have several addresses, and what others are told of a scheduler
# that listens everywhere. All of it is in a network of the test's own, with names of its own.

if [ -z "${TEST_HAS_NETWORK-}" ]; then
    TEST_HAS_NETWORK=1
    export TEST_HAS_NETWORK
    unshare --net --mount ip link set lo up 2>/dev/null || exit 77
    exec unshare --net --mount sh "$0"
fi

# shellcheck source=tests/cluster/common.sh
. "${TESSERA_SOURCE:?}/tests/cluster/common.sh"
need_examples
cd "$room"

cat >hosts <<EOF2
127.0.0.1 localhost
::1 localhost
127.0.1.1 machine
fd09::7 twice
10.9.8.7 twice
192.0.2.9 moved
10.9.8.7 moved
192.0.2.9 elsewhere
EOF2
mount --bind hosts /etc/hosts || exit 77
ip link set lo up
ip link add outside type veth peer name other || exit 77
ip link set other up
ip link set outside up
ip addr add 10.9.8.7/24 dev outside
ip -6 addr add fd09::7/64 dev outside nodad

# listens FLAG...: starts a scheduler whose file is $file, and leaves its address in $address.
file=tessera/scheduler.json
listens()
{
    : >scheduler.log
    start scheduler "$bin/tessera-scheduler" "$@"
    scheduler=$started
    wait_for 8 "a scheduler with $*" has_lines scheduler "scheduler started" 1
    address=$(sed -n 's/.*"address": "\(.*\)",.*/\1/p' "$file")
    port=${address##*:}
}

# joins PLACE [FLAG...]: whether a worker finds the scheduler there; it stays.
joins()
{
    before=$(grep -c 'worker joined' scheduler.log) || true
    start worker "$bin/tessera-worker" --no-nanny --nthreads 1 "$@"
    crew=$started
    wait_for 8 "a worker at $1" has_lines scheduler "worker joined" $((before + 1))
}

ends_all()
{
    kill "$crew" "$scheduler"
    ends "$crew" 0
    ends "$scheduler" 0
}

is_at()
{
    [ "$address" = "$1" ] || fail "the connection file says $address instead of $1"
}

# Whichever of its addresses a scheduler has, the name finds it, in all forms that people type.
for host in 127.0.0.1 ::1; do
    listens --host "$host" --port 0
    joins "localhost:$port"
    for place in "localhost:$port" "tcp://localhost:$port" "${address#tcp://}" "$address"; do
        runs 0 env TESSERA_SCHEDULER="$place" "$examples/vector_add"
    done
    ends_all
done

# A file with such a name is the file.
listens --port 0
joins "$address"
cp tessera/scheduler.json "nowhere:1"
runs 0 env TESSERA_SCHEDULER="nowhere:1" "$examples/vector_add"
runs 1 env TESSERA_SCHEDULER="tls://127.0.0.1:$port" "$examples/vector_add"
says "tls://127.0.0.1:$port: cannot be the address of a scheduler"
ends_all

# The same without keys, where no file says which address it is.
file=open.json
listens --port 0 --insecure --scheduler-file "$file"
joins "localhost:$port" --insecure
runs 0 env TESSERA_SCHEDULER="localhost:$port" TESSERA_INSECURE=1 "$examples/vector_add"
ends_all
file=tessera/scheduler.json

# Names to listen at: the address that others reach, and of this machine.
listens --host twice --port 0
is_at "tcp://10.9.8.7:$port"
joins "$address" --host twice
grep -q 'worker joined.*endpoint=tcp://10.9.8.7:' scheduler.log || fail "a worker is elsewhere"
runs 0 env TESSERA_SCHEDULER="twice:$port" "$examples/vector_add"
ends_all
listens --host "tcp://moved:0"
is_at "tcp://10.9.8.7:$port"
joins "moved:$port"
ends_all
listens --host machine --port 0
is_at "tcp://127.0.1.1:$port"
grep -q 'machine resolves to tcp://127.0.1.1:' scheduler.log || fail "nobody is warned"
kill "$scheduler"
ends "$scheduler" 0
runs 1 "$bin/tessera-scheduler" --host elsewhere --port 0
says "elsewhere: cannot listen at tcp://192.0.2.9:"

# All addresses, without a way to the internet: others are told of an interface.
for host in 0.0.0.0 ::; do
    listens --host "$host" --port 0
    is_at "tcp://10.9.8.7:$port"
    joins "$address"
    runs 0 env TESSERA_SCHEDULER="127.0.0.1:$port" "$examples/vector_add"
    ends_all
done
ip addr del 10.9.8.7/24 dev outside
listens --host :: --port 0
is_at "tcp://[fd09::7]:$port"
joins "$address"
ends_all
ip link set outside down
listens --host 0.0.0.0 --port 0
is_at "tcp://127.0.0.1:$port"
grep -q 'no interface is up' scheduler.log || fail "nobody is told that others cannot come"
kill "$scheduler"
ends "$scheduler" 0

# The port of a worker's chunks, and the first free one of several.
listens --port 0
joins "$address" --port 7001
first=$crew
grep -q 'worker joined.*endpoint=tcp://127.0.0.1:7001$' scheduler.log || fail "not at its port"
runs 1 "$bin/tessera-worker" --no-nanny "$address" --port 7001
says "tcp://127.0.0.1:7001"
joins "$address" --port 7001:7009
grep -q 'worker joined.*endpoint=tcp://127.0.0.1:7002$' scheduler.log || fail "not at the next port"

# The same of a program, whose memory workers read.
runs 0 env TESSERA_SCHEDULER="$address" TESSERA_PORT=7001:7009 "$examples/vector_add"
grep -q 'client joined.*endpoint=tcp://127.0.0.1:7003$' scheduler.log || fail "a program is elsewhere"
runs 1 env TESSERA_SCHEDULER="$address" TESSERA_PORT=7001 "$examples/vector_add"
says "cannot listen at tcp://127.0.0.1:7001"
runs 1 env TESSERA_SCHEDULER="$address" TESSERA_PORT=http "$examples/vector_add"
says "TESSERA_PORT: cannot use 'http'"
kill "$first"
ends "$first" 0
ends_all
