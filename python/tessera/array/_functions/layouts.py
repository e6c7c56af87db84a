# SPDX-License-Identifier: Apache-2.0
"""What is known about an array without a compute, and placeholders that stand for such arrays."""

import math
from collections.abc import Sequence
from typing import Any, NamedTuple

import numpy as np

from tessera import _core
from tessera._graph.expressions import zeros
from tessera._runtime.chunk_sizes import total
from tessera._serialize.identity import combined_key
from tessera.array._base.encoded import encoded, storage_of, with_origin


class Axis(NamedTuple):
    """The length of an axis and its chunks. None is unknown, and so is NaN among the chunks."""

    size: int | None = None
    chunks: tuple[Any, ...] | None = None

    @property
    def is_known(self) -> bool:
        """Whether the sizes of all chunks are known."""
        return self.size is not None and self.chunks is not None


class Layout(NamedTuple):
    """The dtype and the axes of an array."""

    dtype: np.dtype[Any]
    axes: tuple[Axis, ...]


class Step:
    """A call whose outputs are made again, or only made, when a compute has its real `arrays`."""

    arrays: Sequence[Any] = ()
    layouts: Sequence[Layout] = ()  # of the outputs, if they are placeholders
    made: list[Any] | None = None  # the outputs, if they are the same for all computes
    is_final = False  # it is made, and its `arrays` serve only for its token
    token: str | None = None
    depth = 0  # the number of operations since the last function
    has_unrecorded_readers = False  # a chain of operations on its outputs has become too long

    @property
    def calls(self) -> Sequence[Any]:
        """The delayed values among its arguments."""
        return ()

    def forget_confirmed(self) -> None:
        """Drop the origins of those `arrays` whose declarations an earlier compute has confirmed."""

    def hashed(self) -> str:
        """Return a token of the call. Those of its pending arrays are known."""
        raise NotImplementedError


class Output(NamedTuple):
    """The origin of an array."""

    step: Step
    number: int
    claim: Any = None  # on the outputs of a recorded call, which last as long as it does

    @property
    def layout(self) -> Layout:
        return self.step.layouts[self.number]

    def token(self) -> str:
        """Return a hash of what a placeholder stands for."""
        waiting = [self.step]
        while waiting:  # chains of calls are longer than recursion may be
            step = waiting.pop()
            inputs = [x._origin.step for x in step.arrays if is_pending(x)]
            if missing := [one for one in inputs if one.token is None]:
                waiting += [step, *missing]
            elif step.token is None:
                step.token = step.hashed()
        return combined_key(self.step.token, self.number)


def is_pending(x: Any) -> bool:
    """Whether `x` is a placeholder."""
    return isinstance(x, _core.Array) and x._is_pending


def placeholder(origin: Output) -> Any:
    """Return a pending array. Its expression only supplies the dtype and the number of axes."""
    dtype, axes = origin.layout
    unit, inner = storage_of(dtype)
    made = zeros([(size,) for size in (1,) * len(axes) + inner], unit)
    return with_origin(encoded(made, dtype), origin, True)


def axes_of_chunks(chunks: Any) -> tuple[Axis, ...]:
    """Return the axes with these chunks, in which NaN stands for an unknown size."""
    return tuple(
        Axis(None, (np.nan,) * len(sizes))
        if math.isnan(total(sizes))
        else Axis(total(sizes), sizes)
        for sizes in map(tuple, chunks)
    )


def layout_of(x: Any) -> Layout:
    """Return what is known about an expression."""
    if x._is_pending:
        found: Layout = x._origin.layout
        return found
    if (operands := _core.selection_operands(x)) is None:
        return Layout(x.dtype, axes_of_chunks(x.chunks))
    elements, mask, axis = operands
    merged = _core.annotated(elements)
    if mask.ndim != 1:  # the engine merges the axes of the mask
        shape = (*merged.shape[:axis], mask.size, *merged.shape[axis + mask.ndim :])
        merged = _core.routines.reshape(merged, shape)
    chunks = list(merged.chunks[: x.ndim])
    chunks[axis] = (np.nan,) * len(chunks[axis])
    return Layout(x.dtype, axes_of_chunks(chunks))


def declared_shape(x: Any) -> tuple[Any, ...]:
    """Return the shape of an expression with NaN for unknown lengths. Nothing is computed."""
    if x._is_counted:
        return tuple(x.shape)
    return tuple(np.nan if axis.size is None else axis.size for axis in layout_of(x).axes)


def declared_chunks(x: Any) -> Any:
    """Return the chunks of an expression with NaN for unknown sizes. Nothing is computed.

    The result is None if the number of chunks is unknown too. An axis that turns out to be empty
    has a single chunk once it has been counted.
    """
    chunks = tuple(axis.chunks for axis in layout_of(x).axes)
    return None if None in chunks else chunks


def known(x: Any, name: str) -> Any:
    """Return `shape`, `chunks` or `numblocks` to the extension, or None if that takes a compute."""
    if name == "numblocks":
        chunks = declared_chunks(x)
        return chunks and tuple(map(len, chunks))
    if not x._is_pending or any(axis.size is None for axis in layout_of(x).axes):
        return None
    return declared_shape(x) if name == "shape" else declared_chunks(x)


def split_evenly(size: int, count: int) -> tuple[int, ...]:
    """Return the sizes of `count` chunks that are as equal as possible."""
    least, rest = divmod(size, count)
    return (least + 1,) * rest + (least,) * (count - rest)


def with_layout(x: Any, layout: Layout) -> Any:
    """Return `x` with the chunks that its placeholder has reported."""
    if not x._is_counted or x.ndim != len(layout.axes):
        return x
    changes = {}
    for i, (sizes, (size, chunks)) in enumerate(zip(x.chunks, layout.axes, strict=True)):
        if chunks is None or chunks == sizes:
            continue
        if size == sum(sizes):
            changes[i] = chunks
        elif size is None and len(chunks) != len(sizes):
            changes[i] = split_evenly(sum(sizes), len(chunks))
    return x.rechunk(changes) if changes else x
