#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# The suite `short` on a cluster of the user and on a local one, and the options that choose them.

# shellcheck source=tests/cluster/common.sh
. "${TESSERA_SOURCE:?}/tests/cluster/common.sh"

bench=$bin/tessera-bench
cd "$room"
mkdir shared other

metric()
{
    "$bin/tessera" metrics "$file" | awk -v name="tessera_$1" \
        '$1 == name || index($1, name "{") == 1 { sum += $NF } END { print sum + 0 }'
}

holds_nothing()
{
    [ "$(metric worker_memory_bytes)" -eq 0 ]
}

# Options that cannot be followed are refused.
runs 2 "$bench" --scheduler none.json --threads 2
says "cannot be used with --scheduler"
runs 2 "$bench" --workers 257
says "at most 256"
runs 2 "$bench" --scheduler embedded
runs 2 "$bench" run main --scheduler none.json
says "--scheduler applies only to the suite 'short'"
runs 2 "$bench" run short-store-write --scheduler none.json
says "it needs a --directory"
runs 2 "$bench" run moved-by-4 --workers 3
says "its number of workers is fixed"
runs 2 "$bench" run recovery --workers 1
says "--workers 2 or more"
runs 1 "$bench" --directory none
says "cannot create a directory in none: No such file or directory"

# Other suites follow --workers and --threads, or say that they do not.
runs 0 "$bench" run main --only 'main-[ce]*' --quick --repeat 1 --workers 3 --threads 2 --table - --all
says "main-embedded         skipped: --workers does not apply"
says "(resized by --workers 3 --threads 2)"
says ", moved "

# A worker that adds two vectors of 100,000 float64 fetches both, in each run.
runs 0 "$bench" run vector-add-8MB --quick --csv -
says ",1600000"

# A local cluster needs no other program on the PATH.
runs 0 env PATH=/nowhere "$bench" --quick --repeat 1 --only 'short-scaling' --workers 1 --threads 3
says "Cluster: local; workers 1, threads 3"
says "short-scaling-3 "

cluster 2 1 --allow-path "$room/shared"
echo precious >shared/file
runs 0 "$bench" --scheduler "$file" --directory shared --quick --repeat 1 --json all.json --html all.html
says "workers 2, threads 2"
says "SPEED-UP"
[ "$(grep -c '"status": "measured"' all.json)" -eq 8 ] || fail "not all benches ran: $output"
[ "$(grep -c '"name": "moved"' all.json)" -eq 8 ] || fail "not all benches report their traffic"
grep -q '<h2>Scaling</h2>' all.html || fail "the page has no chart of scaling"
[ "$(ls -A shared)" = file ] || fail "the directory has changed: $(ls -A shared)"
[ "$(metric workers) $(metric workers_lost_total)" = "2 0" ] || fail "the workers have changed"
wait_for 8 "the release of all chunks" holds_nothing
runs 0 "$bench" report all.json
says "SPEED-UP"

runs 0 "$bench" --scheduler "$file" --quick --repeat 1 --only 'short-store-*'
says "skipped: it needs a --directory"
runs 1 "$bench" --scheduler "$file" --directory other --quick
says "cannot use the directory"
[ -z "$(ls -A other)" ] || fail "files were left behind"

# One run of the read moves the bytes that the workers count. Then a wrong element fails the next.
mkdir shared/store
mkfifo requests
TESSERA_BENCH_SCHEDULER=$file TESSERA_BENCH_DIRECTORY=$room/shared/store \
    "$bench" serve short-store-read 200000 2 <requests >serve.log 2>&1 &
server=$!
daemons="$daemons $server"
exec 3>requests
wait_for 8 "the store" has_lines serve ready 1
before=$(metric worker_fetched_bytes_total)
echo go >&3
wait_for 8 "an answer" has_lines serve moved= 1
has_lines serve "moved=$(($(metric worker_fetched_bytes_total) - before))B" 1 || fail "wrong traffic"
printf '\0\0\0\0\0\0\044\100' | dd of=shared/store/field.zarr/c/1/0 conv=notrunc 2>/dev/null
echo go >&3
ends "$server" 1
has_lines serve "failed wrong value: the sum of row" 1 || fail "a wrong element was not noticed"
stop

cluster 0 1
runs 1 "$bench" --scheduler "$file" --quick
says "the scheduler has no workers"
