# SPDX-License-Identifier: Apache-2.0
"""Functions of dask.array whose meaning differs from ours."""

from __future__ import annotations

import contextlib
import inspect
from typing import Any

import numpy as np

import tessera.array as da
from tessera._compat.dask import installed
from tessera._compat.dask.modules import ARRAY_FILES
from tessera._serialize.tokens import with_name

__all__ = ["asanyarray", "asarray", "eye", "from_array"]


def from_array(x: Any, chunks: Any = "auto", name: Any = None, *args: Any, **options: Any) -> Any:
    """Like tessera.array.from_array, but a NumPy array is copied, unless it maps a file."""
    is_copied = isinstance(x, np.ndarray) and not isinstance(x, np.memmap)
    made = da.from_array(x.copy("K") if is_copied else x, chunks, name, *args, **options)
    return with_name(made, name)


def asarray(a: Any, *args: Any, **options: Any) -> Any:
    """Like tessera.array.asarray, but a NumPy array is copied by default, unless it maps a file."""
    is_copied = isinstance(a, np.ndarray) and not isinstance(a, np.memmap)
    return da.asarray(a, *args, **({"copy": True} if is_copied else {}) | options)


asanyarray = asarray


def eye(N: int, chunks: Any = "auto", M: int | None = None, k: int = 0, dtype: Any = float) -> Any:
    """Like tessera.array.eye, with Dask's order of parameters."""
    return da.eye(N, M, k, dtype, chunks)


def own_function(name: str, args: Any, options: dict[str, Any]) -> Any:
    """Return the function `name` of the installed Dask if it takes these arguments, or else None.

    It builds a task graph, so it works for chunks that Tessera's function of that name cannot take.
    """
    package, _, name = name.rpartition(".")
    for file in [package] if package else ARRAY_FILES.split():
        if installed.has(module := f"dask.array.{file}", name):
            found = installed.own(module, name)
            if str(getattr(found, "__module__", "")).startswith("dask."):
                with contextlib.suppress(TypeError):
                    inspect.signature(found).bind(*args, **options)
                    return found
    return None
