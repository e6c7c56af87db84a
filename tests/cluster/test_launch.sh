#!/bin/sh
# SPDX-License-Identifier: Apache-2.0
#
# `tessera launch` with the variables that mpirun and srun set, and in such a cluster the examples
# of tasks and messages.

# shellcheck source=tests/cluster/common.sh
. "${TESSERA_SOURCE:?}/tests/cluster/common.sh"

[ -x "$examples/there_and_back" ] || exit 77
cd "$room"
unset OMPI_COMM_WORLD_SIZE PMI_SIZE SLURM_STEP_NUM_TASKS

# launch VARIABLE-OF-THE-RANK WORDS...: three ranks; the exit status of the first is in $code.
launch()
{
    variable=$1
    shift
    others=
    for rank in 2 1; do
        start others env "$variable=$rank" "$bin/tessera-worker" --log-level info --mpi "$@"
        others="$others $started"
    done
    code=0
    output=$(env "$variable=0" "$bin/tessera" launch "$@" 2>>first.log) || code=$?
    for other in $others; do
        wait "$other" || fail "a worker's rank ended with $?"
    done
    daemons=
    [ -z "$(find . -name 'tessera-*.json*')" ] || fail "the connection file is left"
}

runs 2 "$bin/tessera" launch
runs 2 "$bin/tessera" launch -n 1 -- true
runs 2 "$bin/tessera" launch -n many --all-ranks -- true
runs 7 "$bin/tessera" launch -n 3 --nthreads 1 -- sh -c "'$bin/tessera' status --timeout 100; exit 7"
says "workers    2 "
runs 2 "$bin/tessera" launch -n 2 --no-such-flag -- true
# Each daemon refuses the flags of the other, so a flag that went astray ends the launch.
for form in ' ' =; do
    # shellcheck disable=SC2046
    runs 0 "$bin/tessera" launch -n 2 $(printf -- "--%s$form%s " idle-timeout 600 pid-file launch.pid \
        worker-ttl 100 client-lease 9 result-lease 9 result-limit 1GiB queue-limit 1GiB \
        host 127.0.0.1 port 0 log-level error log-format json nthreads 1 memory-limit 1GiB \
        spill-dir . spill-limit 0 name launched worker-port 0 runners 0 death-timeout 100) \
        --new-keys --no-dashboard --no-nanny --soft-memory-limit -- test -s launch.pid
done
runs 0 "$bin/tessera" launch -n 2 --host 127.0.0.1 --port 0 --insecure -- sh -c "grep -q insecure \"\$TESSERA_SCHEDULER\""
runs 127 "$bin/tessera" launch -n 2 --all-ranks -- ./absent
# The scheduler outlives a rank 0 that fails.
runs 3 "$bin/tessera" launch -n 2 --all-ranks -- sh -ec "[ \$TESSERA_RANK = 1 ] || exit 3
    until [ -e \$TESSERA_LAUNCH.ranks/ended-0 ]; do sleep 0.05; done; sleep 0.2; '$bin/tessera' status"
says "workers    0 "
[ -z "$(find . -name 'tessera-*.json*')" ] || fail "the connection file is left"

export SLURM_STEP_NUM_TASKS=3 SLURM_JOB_NUM_NODES=1 SLURM_JOB_ID=7
runs 2 "$bin/tessera" launch true
launch SLURM_PROCID --nthreads 1 --no-dashboard --host 127.0.0.1 --port=0 -- sh -c "'$bin/tessera' status --timeout 100; exit 7"
[ "$code" -eq 7 ] || fail "the program's exit status became $code"
says "tcp://127.0.0.1:"
says "workers    2 "
says "page       none"

runs 2 "$bin/tessera" launch --all-ranks
runs 2 "$bin/tessera" launch --all-ranks --nthreads 1 -- true
launch SLURM_PROCID --all-ranks -- sh -ec "'$bin/tessera' status --timeout 100; touch ran-\$SLURM_PROCID
    until [ -e ran-1 ] && [ -e ran-2 ]; do sleep 0.05; done"
says "workers    0 "
# The scheduler outlives the program of rank 0.
launch SLURM_PROCID --all-ranks -- sh -ec "[ \$SLURM_PROCID = 0 ] && exec touch ended-0
    until [ -e ended-0 ]; do sleep 0.05; done; sleep 0.5; '$bin/tessera' status --timeout 20"

export OMPI_COMM_WORLD_SIZE=3 OMPI_COMM_WORLD_LOCAL_SIZE=3
launch OMPI_COMM_WORLD_RANK --nthreads 1 --module "$bin/../tests/tasks.so" -- sh -ec "cd '$examples'
    ./message 0; ./message 1; ./there_and_back 1 & ./there_and_back 0; wait \$!; ./call"
[ "$code" -eq 0 ] || fail "the examples ended with $code"
says "1 has received 0 to 99"
says "the sum ends with 2999997"
says 42
