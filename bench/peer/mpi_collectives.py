# SPDX-License-Identifier: Apache-2.0
#
# The collectives of Open MPI between two ranks, on buffers that are there. Started by itself, it
# starts mpirun.

import os
import time

from mpi_add import start_mpi
from peer import JOB, SIZE, assert_same, need, serve, tell, timed

np = need("numpy")


def main():
    if "OMPI_COMM_WORLD_RANK" not in os.environ:
        start_mpi()
    from mpi4py import MPI

    comm = MPI.COMM_WORLD
    # Ranks spin while they wait: two on one processor lose a time slice at each step.
    processors = sorted(os.sched_getaffinity(0))
    os.sched_setaffinity(0, {processors[comm.rank % len(processors)]})
    both = np.arange(2.0 * SIZE).reshape(2, SIZE)
    row, out, rows = both[comm.rank].copy(), np.ones(SIZE), -both
    collective = {
        "broadcast": lambda: comm.Bcast(row),
        "scatter": lambda: comm.Scatter(rows, out),
        "gather": lambda: comm.Gather(row, rows),
        "allgather": lambda: comm.Allgather(row, rows),
        "reduce": lambda: comm.Reduce(row, out),
        "allreduce": lambda: comm.Allreduce(row, out),
        "alltoall": lambda: comm.Alltoall(row, out),
        "scan": lambda: comm.Scan(row, out),
        "message": lambda: comm.Send(row, 1) if comm.rank == 0 else comm.Recv(out, 0),
    }[JOB]

    collective()
    found, expected = {
        "broadcast": (row, both[0]),
        "scatter": (out, -both[comm.rank]),
        "gather": (rows, -both if comm.rank else both),
        "allgather": (rows, both),
        "reduce": (out, out if comm.rank else both.sum(0)),
        "allreduce": (out, both.sum(0)),
        "alltoall": (out, both.reshape(2, 2, -1)[:, comm.rank].ravel()),
        "scan": (out, both.cumsum(0)[comm.rank]),
        "message": (out, both[0] if comm.rank else out),
    }[JOB]
    try:
        assert_same(found, expected)
    except ValueError as error:
        tell("failed", error)
        comm.Abort(1)
    comm.Barrier()

    def measure():
        if comm.rank == 0:
            comm.send(True, 1)
        comm.Barrier()
        return timed(lambda: (collective(), comm.Barrier()))

    if comm.rank == 0:
        serve(measure)
        comm.send(False, 1)
    # The other rank waits asleep, since others are measured meanwhile.
    while comm.rank == 1:
        while not comm.Iprobe(source=0):
            time.sleep(0.002)
        if not comm.recv(source=0):
            return
        measure()


main()
