# SPDX-License-Identifier: Apache-2.0
"""Arrays that a kernel of Python's makes, chunk by chunk: what all functions on chunks come to."""

from __future__ import annotations

import contextlib
import functools
import math
import warnings
import weakref
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._graph.annotations import annotated_retries
from tessera._runtime.chunk_sizes import total
from tessera._runtime.sessions import current
from tessera._serialize.registry import registered
from tessera.array._base import errstate
from tessera.array._base.chunks import Sizes, packed

if TYPE_CHECKING:
    from tessera.array._classes.array import Array


class Task(NamedTuple):
    """What a kernel is told."""

    number: int  # of the chunk that it makes, in C order
    region: tuple[slice, ...]  # of that chunk in the first result
    blocks: list[Any]


Kernel = Callable[[Task], Sequence[Any]]
Result = tuple[Any, Sizes]  # a dtype and chunks
Halo = tuple[int, int, int, float]  # as tess_halo

_applied = weakref.WeakValueDictionary[Hashable, Any]()  # handles, which hold their kernels


def bound_arguments(kernel: Any) -> Iterator[Any]:
    """Yield the objects that were bound to a kernel and to the kernels that it wraps."""
    for one in getattr(kernel, "args", ()):
        yield from bound_arguments(one) if type(one) is functools.partial else [one]


def _declared(results: Sequence[Result]) -> tuple[Any, ...]:
    return tuple(
        (np.dtype(dtype).name, tuple(map(total, chunks)), packed(chunks))
        for dtype, chunks in results
    )


def _of_stored_form(x: Array, dtype: np.dtype[Any]) -> Array:
    """The engine stores complex numbers as pairs along a last axis, and float16 as integers."""
    if x.dtype == dtype:
        return x
    return x.view(dtype)[..., 0] if dtype.kind == "c" else x.view(dtype)


@registered
def _run_raising(kernel: Kernel, kinds: Sequence[str], task: Task) -> Sequence[Any]:
    modes: dict[str, Any] = dict.fromkeys(kinds, "raise")
    with np.errstate(**modes):
        return kernel(task)


def apply(
    kernel: Kernel,
    inputs: Sequence[Array],
    results: Sequence[Result],
    *,
    is_sliceable: bool = False,
    hidden_axes: int = 0,
) -> list[Array]:
    """One task for each chunk of the results. Chunks of the inputs are matched as they broadcast.

    A kernel without inputs is sliceable if it can make any `region`, with steps too, and needs no
    `number`. The last `hidden_axes` axes of its first result are never sliced.
    """
    from tessera.array._functions.execution import FunctionHandle
    from tessera.array._functions.watched import innermost

    # As in memory, the settings of the call hold, wherever and whenever the function runs.
    if kinds := [kind for kind, mode in errstate.strict_modes().items() if mode == "raise"]:
        kernel = functools.partial(_run_raising, kernel, kinds)
    # Equal calls have the same kernel (merging.py). The earlier result is used while it exists.
    retries = annotated_retries()
    key = id(innermost(kernel)), retries, *(x._node for x in inputs), *_declared(results)
    if (handle := _applied.get(key)) is not None and (
        found := _core.find_result(current(), handle)
    ):
        return [_of_stored_form(found[0], np.dtype(results[0][0]))]
    handle = FunctionHandle(kernel, math.prod(map(len, results[0][1])), is_source=not inputs)
    handle.results = [(np.dtype(dtype), tuple(map(tuple, chunks))) for dtype, chunks in results]
    handle.annotate(retries)
    if len(results) == len(handle.calls) == 1:
        _applied[key] = handle
    return results_of(handle, inputs, is_sliceable, hidden_axes)


def results_of(
    handle: Any, inputs: Sequence[Array], is_sliceable: bool = False, hidden_axes: int = 0
) -> list[Array]:
    """Apply the function of a handle, as `apply` does."""
    from tessera.array._functions.describe import describe

    description = describe(handle.kernel)
    label = handle.label
    # NumPy has a copy of each chunk that is read or made.
    copies = [*((x.dtype, x.chunks) for x in inputs), *handle.results]
    return _core.apply(
        ("python.local" if description is None else "python") + (label and f"\n{label}"),
        handle.token,
        description or b"",
        _core.from_buffer(current(), handle, "uint8", (-1,)),
        tuple(inputs),
        _declared(handle.results),
        sum(np.dtype(dtype).itemsize * math.prod(map(max, chunks)) for dtype, chunks in copies),
        (),
        is_sliceable,
        hidden_axes,
    )


def pass_on(x: Array, result: Result, halos: Sequence[Halo] = ()) -> Array:
    """The bytes of each chunk, with its halos, as a chunk of another shape or dtype."""
    made: Array = _core.apply(None, 0, b"", x, (x,), _declared([result]), 0, tuple(halos))[0]
    return made


def chunk_index(number: int, counts: Sequence[int]) -> tuple[int, ...]:
    """Where a chunk is among `counts` chunks an axis."""
    return tuple(int(index) for index in np.unravel_index(number, tuple(counts)))


def sample_of(x: Array) -> Any:
    """What a function is tried on in place of a chunk."""
    return np.ones((1,) * x.ndim, x.dtype)


@contextlib.contextmanager
def quietly() -> Iterator[None]:
    """Samples are not the user's numbers, so nobody is warned of them."""
    with np.errstate(all="ignore"), warnings.catch_warnings(action="ignore"):
        yield


def tried(name: str, keyword: str, attempt: Callable[[], Any]) -> Any:
    """What a function makes of samples, which tells the dtype where `keyword` does not."""
    try:
        with quietly():
            return attempt()
    except Exception as error:
        raise ValueError(
            f"{name}: the function raised {error!r} when it was called on a sample to infer its "
            f"dtype; pass {keyword}= to skip this call"
        ) from error


def declared_dtype(dtype: Any, meta: Any) -> Any:
    """The dtype that one of the two tells, or None."""
    return dtype if dtype is not None or isinstance(meta, type) else getattr(meta, "dtype", None)
