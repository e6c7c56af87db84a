# SPDX-License-Identifier: Apache-2.0
#
# One program for tessera.mpi and for mpi4py with Open MPI; the job is "tessera.NAME" or
# "mpi4py.NAME". Started by itself, it starts two ranks.

import os
import subprocess
import sys
import time

from mpi_add import start_mpi
from peer import (
    IS_TESSERA,
    JOB,
    SIZE,
    assert_same,
    find_built_package,
    need,
    percentile,
    serve,
    timed,
)

np = need("numpy")


def run_rank(MPI):
    comm = MPI.COMM_WORLD
    # Each rank gets a processor, as under mpirun's default binding.
    processors = sorted(os.sched_getaffinity(0))
    os.sched_setaffinity(0, {processors[comm.rank % len(processors)]})
    both = np.arange(2.0 * SIZE).reshape(2, SIZE)
    row, out, other = both[comm.rank].copy(), np.ones(SIZE), 1 - comm.rank
    calls = 1000 if SIZE < 1000 else 1

    def there_and_back():
        for _ in range(calls):
            if comm.rank == 0:
                comm.Send([row, MPI.DOUBLE], other)
            comm.Recv([out, MPI.DOUBLE], other)
            if comm.rank == 1:
                comm.Send([row, MPI.DOUBLE], other)

    work, count, found, expected = {
        "message": (there_and_back, 2 * calls, out, both[other]),
        "allreduce": (lambda: (comm.Allreduce(row, out), comm.Barrier()), 1, out, both.sum(0)),
        "broadcast": (lambda: (comm.Bcast(row), comm.Barrier()), 1, row, both[0]),
    }[JOB.partition(".")[2]]
    work()
    try:
        assert_same(found, expected)
    except ValueError as error:
        print("failed", error, flush=True)
        comm.Abort(1)

    def measure():
        if comm.rank == 0:
            comm.send(True, 1)
        comm.Barrier()
        return percentile([timed(work) for _ in range(5)], 0.5) / count

    comm.Barrier()
    if comm.rank == 0:
        serve(measure)
        comm.send(False, 1)
    # The other rank waits asleep, since others are measured meanwhile.
    while comm.rank == 1:
        while not comm.Iprobe(source=0):
            time.sleep(0.02)
        if not comm.recv(source=0):
            return
        measure()


if "TESSERA_RANK" in os.environ:
    run_rank(need("tessera.mpi.MPI"))
elif "OMPI_COMM_WORLD_RANK" in os.environ:
    run_rank(need("mpi4py.MPI"))
elif IS_TESSERA:
    find_built_package()
    launcher = [
        need("tessera._runtime.programs").path_of("tessera"),
        "launch",
        "-n",
        "2",
        "--all-ranks",
    ]
    sys.exit(subprocess.call([*launcher, "--", sys.executable, *sys.argv]))
else:
    start_mpi()
