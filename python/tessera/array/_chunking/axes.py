# SPDX-License-Identifier: Apache-2.0
"""Arithmetic on the sizes of the chunks along an axis."""

import functools
import itertools
from collections.abc import Callable, Iterable, Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._runtime.chunk_sizes import SHARED_MIN, closed_form, packed_sizes, total
from tessera.array._base.auto_chunks import Axis
from tessera.array._base.chunks import Sizes, normalize_chunks


def whole(shape: Sequence[int]) -> Sizes:
    """Return one chunk for each axis."""
    return tuple((length,) for length in shape)


def chunks_of(x: Any) -> Sizes:
    """Return the chunks of an operand. One that is not lazy is converted with automatic chunks."""
    if isinstance(x, _core.Array):
        return x.chunks
    if isinstance(x, (list, tuple)):
        inner = chunks_of(x[0]) if x else ()
        return ((1,) * len(x) if x and isinstance(x[0], _core.Array) else (len(x),), *inner)
    if isinstance(data := getattr(getattr(x, "variable", x), "_data", None), _core.Array):
        return data.chunks
    if not (shape := np.shape(x)):
        return ()
    dtype = getattr(x, "dtype", None)
    return normalize_chunks("auto", shape, dtype=dtype if isinstance(dtype, np.dtype) else float)


def _ends(sizes: Axis) -> Any:
    return np.frombuffer(packed_sizes(sizes), np.int64).cumsum()


def _between(ends: Any) -> Axis:
    sizes = np.diff(ends, prepend=0)
    return tuple(sizes[sizes > 0].tolist()) or (0,)


def _refined(one: Axis, other: Axis) -> Axis:
    return _between(np.sort(np.concatenate((_ends(one), _ends(other))), kind="stable"))


_refined_short = functools.lru_cache(256)(_refined)


def refined(one: Axis, other: Axis) -> Axis:
    """Return the chunks that have the borders of both. An axis of one element is broadcast."""
    if one is other or other == (1,) or one == other:
        return one
    if total(one) != total(other):
        return one if total(other) == 1 else other
    if len(one) == 1 or len(other) == 1:
        return max(one, other, key=len)
    if len(one) + len(other) < SHARED_MIN:
        return _refined_short(one, other)
    for sizes in (one, other):
        if (form := closed_form(sizes)) and form.step == 1:
            return sizes
    return _refined(one, other)


def common(chunkings: Iterable[Sequence[Axis]]) -> list[Axis]:
    """Return the chunks of an element-wise result. The operands are aligned at their last axes."""
    axes = itertools.zip_longest(*map(reversed, chunkings), fillvalue=(1,))
    return [functools.reduce(refined, sizes) for sizes in axes][::-1]


def run(sizes: Axis, start: int, stop: int) -> Axis:
    """Return the chunks of the elements from `start` to `stop`, or none if there are no elements."""
    if start >= stop:
        return ()
    if len(sizes) == 1:
        return (stop - start,)
    return _between(_ends(sizes).clip(start, stop) - start)


def each_divided(sizes: Axis, divide: Callable[[int], Iterable[int]]) -> Axis:
    """Replace each size by `divide(size)`, which is called once for equal sizes."""
    pieces = {size: tuple(divide(size)) for size in set(sizes)}
    if all(own == (size,) for size, own in pieces.items()):
        return sizes
    return tuple(itertools.chain.from_iterable(map(pieces.__getitem__, sizes)))


def replaced(chunks: Sequence[Axis], axis: int, sizes: Axis) -> list[Axis]:
    """Return `chunks` with other sizes on one axis."""
    found = list(chunks)
    found[axis] = sizes
    return found
