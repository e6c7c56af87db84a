# SPDX-License-Identifier: Apache-2.0
"""Strings whose width is not known before a compute, such as the results of the accessor `str`.

xarray declares the width of the input for them. Under `python -m tessera` they show that width, as
on Dask, and a compute corrects it. Otherwise they have the width 0. Neither may be relied on.
"""

import weakref
from typing import Any

import numpy as np

import tessera.array  # noqa: F401 - before its modules
from tessera._graph.collections import ARRAYS, has_grid
from tessera.array._functions.origins import is_recorded

_guessing: weakref.WeakSet[Any] = weakref.WeakSet()  # the steps whose widths are guesses


def is_text(x: Any) -> bool:
    """Whether `x` is a lazy array of strings with a fixed width."""
    is_lazy = isinstance(x, ARRAYS)
    return is_lazy and x.dtype.kind in "SU"


def of_vectorized(dtype: np.dtype[Any], first: Any) -> np.dtype[Any]:
    """Return the dtype to declare for `numpy.vectorize`, which ignores the width of strings."""
    if dtype.kind not in "SU":
        return dtype
    if is_text(first) and first._is_counted and first.size == 0:  # no compute would correct it
        return np.dtype((dtype.kind, 1))
    is_inherited = dtype.itemsize == 0 and is_text(first) and first.dtype.kind == dtype.kind
    return np.dtype(first.dtype) if is_inherited else dtype


def note_guessed_width(x: Any) -> None:
    """Note that the result of a function may have longer strings than it declares."""
    if is_text(x) and is_recorded(x):
        _guessing.add(x._origin.step)


def _steps_of_text(x: Any) -> set[Any]:
    """Return the steps through which strings lead to `x`."""
    waiting, steps = [x], set()
    while waiting:
        one = waiting.pop()
        if is_text(one) and is_recorded(one) and (step := one._origin.step) not in steps:
            steps.add(step)
            waiting += step.arrays
    return steps


def has_unknown_width(x: Any) -> bool:
    """Whether `x` is a lazy array of strings that may be longer than its dtype says."""
    if has_grid(x) and x.dtype.itemsize == 0:
        return True
    return any(step in _guessing for step in _steps_of_text(x))
