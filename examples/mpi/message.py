# SPDX-License-Identifier: Apache-2.0
"""A message from rank 0 to rank 1. Only the import differs from a program for mpi4py.

tessera launch -n 2 --all-ranks -- python message.py
"""

import numpy as np
from tessera.mpi import MPI

comm = MPI.COMM_WORLD
if comm.Get_rank() == 0:
    comm.Send([np.arange(100.0), MPI.DOUBLE], dest=1, tag=13)
elif comm.Get_rank() == 1:
    data, status = np.empty(100), MPI.Status()
    comm.Recv([data, MPI.DOUBLE], source=MPI.ANY_SOURCE, tag=13, status=status)
    print(f"1 has received {data[0]:g} to {data[-1]:g} from {status.Get_source()}")
