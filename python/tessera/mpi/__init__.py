# SPDX-License-Identifier: Apache-2.0
"""mpi4py's interface without an MPI library: `from tessera.mpi import MPI`. See docs/mpi.md."""

from __future__ import annotations

from typing import Any

__all__ = ["rc"]


class _Settings:
    """As mpi4py.rc; it counts if it is set before MPI is imported."""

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
