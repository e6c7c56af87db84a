# SPDX-License-Identifier: Apache-2.0
"""mpi4py.futures is refused by name."""

from typing import Any

from tessera.mpi._errors import unsupported


def __getattr__(name: str) -> Any:
    if name.startswith("__"):
        raise AttributeError(name)
    error = unsupported(f"mpi4py.futures.{name}")
    raise ImportError(f"{error}; tessera.distributed.Client has submit() and map()")
