# SPDX-License-Identifier: Apache-2.0
"""The sum of two vectors, a share on each rank. Only the import differs from a program for mpi4py.

tessera launch -n 2 --all-ranks -- python vector_sum.py
"""

import numpy as np
from tessera.mpi import MPI

comm = MPI.COMM_WORLD
n = 1_000_000
counts = [n // comm.size + (rank < n % comm.size) for rank in range(comm.size)]
a = b = total = None
if comm.rank == 0:
    a, b, total = np.arange(float(n)), 2 * np.arange(float(n)), np.empty(n)

my_a, my_b = np.empty(counts[comm.rank]), np.empty(counts[comm.rank])
comm.Scatterv([a, counts, MPI.DOUBLE], my_a, root=0)
comm.Scatterv([b, counts, MPI.DOUBLE], my_b, root=0)
comm.Gatherv(my_a + my_b, [total, counts, MPI.DOUBLE], root=0)
if comm.rank == 0:
    print(f"the sum ends with {total[-1]:.0f}")
