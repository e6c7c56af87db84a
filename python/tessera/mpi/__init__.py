# SPDX-License-Identifier: Apache-2.0
"""Message passing with the interface of mpi4py, without an MPI library.

Replace `from mpi4py import MPI` with `from tessera.mpi import MPI`. Start the program with `tessera
launch -n 4 --all-ranks -- python program.py`, `mpirun` or `srun`. Without a launcher it has one
rank.

`rc` corresponds to `mpi4py.rc`. Set `rc.initialize = False` before you import `MPI` if you want to
call `MPI.Init` yourself.
"""

from typing import Any

__all__ = ["rc"]


class _Settings:
    """The options of `mpi4py.rc`. They must be set before `MPI` is imported."""

    initialize = True
    finalize: bool | None = None
    # These choose among ways to get the same results, of which there is only one here.
    threads = True
    thread_level = "multiple"
    fast_reduce = True
    recv_mprobe = True
    irecv_bufsz = 32768
    errors = "exception"

    def __setattr__(self, name: str, value: Any) -> None:
        if not hasattr(self, name) or (name == "errors" and value != "exception"):
            raise NotImplementedError(f"tessera.mpi does not support rc.{name} = {value!r}")
        super().__setattr__(name, value)

    def __call__(self, **settings: Any) -> None:
        for name, value in settings.items():
            setattr(self, name, value)


rc = _Settings()
