# SPDX-License-Identifier: Apache-2.0
"""Arrays whose chunks differ from the parts in which the engine computes them.

The expression of such an array is a rechunk of another array, which the handle also refers to. Code
that uses the handle as it is gets the chunks, so it is always correct. Code whose result cannot
depend on the chunks calls `in_parts`, and the rechunk then never runs.
"""

import threading
from collections.abc import Callable
from typing import Any

from tessera import _core
from tessera._graph.collections import Masked, tasks_of
from tessera._runtime.chunk_sizes import axis_for_engine


class _Thread(threading.local):
    builds_parts = False


this_thread = _Thread()


def follows_dask() -> bool:
    """Whether the arrays that this thread builds now get Dask's chunks."""
    return not this_thread.builds_parts


def build_parts[Result](function: Callable[..., Result], /, *args: Any, **options: Any) -> Result:
    """Call `function`, and let the engine choose the chunks of all arrays that it builds."""
    before, this_thread.builds_parts = this_thread.builds_parts, True
    try:
        return function(*args, **options)
    finally:
        this_thread.builds_parts = before


def in_parts(x: Any) -> Any:
    """Return an array with the elements of `x` whose chunks are its parts. This may be `x`."""
    if isinstance(x, Masked) and any(one._in_parts is not None for one in x._backing.arrays):
        return x._with_parts(in_parts)
    if not isinstance(x, _core.Array) or x._in_parts is None or tasks_of(x):
        return x
    made = _core.alias(x._in_parts)
    made._is_fortran = x._is_fortran
    return made


def with_chunks(x: Any, chunks: tuple[tuple[int, ...], ...]) -> Any:
    """Return an array that has `chunks`, and is computed in the parts of `x`. This may be `x`."""
    if x.chunks == chunks:
        return x
    if isinstance(x, Masked):
        return x._with_parts(lambda one: with_chunks(one, chunks) if one.ndim else one)
    if tasks_of(x):
        return x.rechunk(chunks)
    if x._in_parts is not None:
        return with_chunks(in_parts(x), chunks)
    made = _core.routines.rechunk(x, tuple(map(axis_for_engine, chunks, x.shape)))
    made._in_parts = _core.alias(x)
    made._is_fortran = x._is_fortran
    return made


def with_chunks_of(x: Any, made: Any) -> Any:
    """Give the chunks of `x` back to `made`, which stands for `in_parts(x)`."""
    return made if x._in_parts is None or made.shape != x.shape else with_chunks(made, x.chunks)
