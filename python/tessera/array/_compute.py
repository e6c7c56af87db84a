# SPDX-License-Identifier: Apache-2.0
"""Running expressions."""

from __future__ import annotations

import copy
from typing import Any

import numpy as np

from tessera import _core, _progress
from tessera._delayed import run_side_by_side
from tessera._recipe import Deferred, Recipe, filled, leaves, mapped
from tessera._session import current
from tessera.array._adapt import Masked

__all__ = ["compute", "persist"]

# What Dask's users name that means nothing here, since there is one way to run.
IGNORED = {"num_workers", "optimize_graph", "pool", "scheduler", "sync"}


def check_options(options: dict[str, Any]) -> None:
    """Refuses arguments that Dask has not either."""
    for name in options:
        if name not in IGNORED:
            raise TypeError(f"compute: there is no argument {name!r}")


def elements(arrays: tuple[Any, ...]) -> list[Any]:
    """The arrays as NumPy's, or as scalars where they have no axes."""
    outs = tuple([np.empty(array.shape, array.dtype) for array in arrays])
    if arrays:
        _core.compute(current(), arrays, outs, _progress.current())
    return [out if out.ndim > 0 else out[()] for out in outs]


def _delayed_if_masked(x: Any) -> Any:
    return x.delayed() if issubclass(type(x), Masked) else x


def compute(*args: Any, traverse: bool = True, **options: Any) -> tuple[Any, ...]:
    """Computes several arrays and delayed calls at once, so that what they share is computed once.

    Those in lists, tuples, sets and dicts are computed too, and all else is handed back as it is.
    """
    check_options(options)
    args = mapped(_delayed_if_masked, args)
    recipe = Recipe()
    wanted = [
        recipe.add(value) if traverse or isinstance(value, (_core.Array, Deferred)) else value
        for value in args
    ]
    blocks = elements(tuple(recipe.arrays))
    results = run_side_by_side(recipe.calls, blocks, wanted) if recipe.calls else []
    return tuple(filled(wanted, blocks, results))


def persist(*args: Any, **options: Any) -> tuple[Any, ...]:
    """Computes arrays and keeps their chunks where they were made: in the process or the cluster."""
    check_options(options)
    parts = [(x.data, x.mask) for x in leaves(args, Masked)]
    for array in leaves((args, parts), _core.Array):
        _core.routines.persist(array)
    return tuple(mapped(lambda x: copy.copy(x) if isinstance(x, _core.Array) else x, args))
