# SPDX-License-Identifier: Apache-2.0
"""The ranks of an mpi4py program as workers for a while, which read its buffer where it is:

mpirun -n 4 tessera launch --all-ranks -- python lend.py
"""

import numpy as np
import tessera.array as da
from mpi4py import MPI
from tessera.worker import run, shared_zeros

world = MPI.COMM_WORLD
row = np.full(1_000_000, float(world.rank))
field = shared_zeros((world.size, row.size)) if world.rank == 0 else None
world.Gather(row, field)
if world.rank == 0:
    print("the mean is", da.from_array(field, chunks=(1, -1), copy=False).mean().compute())
    world.Ibarrier().Wait()
else:
    run(until=world.Ibarrier().Test, nthreads=1)
