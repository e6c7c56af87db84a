# SPDX-License-Identifier: Apache-2.0
"""A placeholder for `mpi4py.futures`, which Tessera does not support.

Importing a name from this module raises ImportError. Use `submit` and `map` of
`tessera.distributed.Client` instead.
"""

from typing import TYPE_CHECKING, Any

from tessera.mpi._errors import unsupported

if not TYPE_CHECKING:

    def __getattr__(name: str) -> Any:
        if not name.endswith("Executor"):  # pickle searches all modules for some functions
            raise AttributeError(name)
        error = unsupported(f"mpi4py.futures.{name}")
        raise ImportError(f"{error}; tessera.distributed.Client has submit() and map()")
