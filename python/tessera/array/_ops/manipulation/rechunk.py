# SPDX-License-Identifier: Apache-2.0
"""Changing the chunks of an array."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from functools import partial
from typing import TYPE_CHECKING, Any

import numpy as np

from tessera._graph.collections import has_grid, tasks_of
from tessera._graph.layout.parts import in_parts, with_chunks
from tessera._runtime.chunk_sizes import largest
from tessera._util import policy
from tessera._util.thresholds import threshold
from tessera.array._base.auto_chunks import Automatic
from tessera.array._base.calls import make
from tessera.array._base.chunks import (
    auto_bytes,
    axes_in,
    chunks_with_parts,
    normalize,
)
from tessera.array._ops.convert import asarray

if TYPE_CHECKING:
    from tessera.array._base.chunks import Chunks, Sizes
    from tessera.array._classes.array import Array

PART_BYTES_MIN = threshold(2**18)

__all__ = ["rechunk"]


def _balanced(sizes: tuple[int, ...]) -> int:
    """A step near that of `sizes` that leaves no small chunk at the end."""
    count = len(sizes) - (len(sizes) > 1 and 2 * min(sizes) <= max(sizes))
    return -(-sum(sizes) // count)


def _with_own_parts(x: Array, chunks: Sizes) -> Array:
    """Rechunk `x`. Axes that are automatic or do not change may be computed in smaller parts."""
    source, current = in_parts(x), x.chunks

    def parts(new: tuple[int, ...], old: tuple[int, ...], own: tuple[int, ...]) -> tuple[int, ...]:
        if isinstance(new, Automatic):
            return new.parts
        return own if new == old and largest(own) <= largest(new) else new

    chosen = tuple(map(parts, chunks, current, source.chunks))
    # Thin parts that are also divided along other axes would be splinters.
    are_splinters = (
        chosen != chunks and math.prod(map(largest, chosen)) * x.itemsize < PART_BYTES_MIN
    )
    if source is x or (chunks != current and not are_splinters):
        source = make.rechunk(source, normalize(chosen, x.shape, x.itemsize))
    made: Array = with_chunks(source, chunks)
    return made


def rechunk(
    x: Any,
    chunks: Chunks = "auto",
    threshold: Any = None,
    block_size_limit: int | str | None = None,
    balance: bool = False,
    method: Any = None,
) -> Array:
    """Return an array with the same elements and new chunk sizes.

    Parameters
    ----------
    x : array_like
        Input array.
    chunks : int, tuple, dict or str, default "auto"
        The new chunk sizes. Give one entry for all axes, a tuple with an entry for each axis, or a
        dict that maps axes to entries. An entry is one of these:

        - An integer: the length of each chunk. The last chunk may be shorter.
        - -1: the whole axis in one chunk.
        - A tuple of integers, inside a tuple or a dict: the lengths of all chunks.
        - "auto", or a size such as "64MiB": a length that gives chunks of about that size.
        - None, inside a tuple or a dict: keep the current chunks. So does an axis that a dict
          omits.
    threshold : int, optional
        Accepted for compatibility with Dask, and ignored.
    block_size_limit : int or str, optional
        Target size of automatic chunks, in bytes or as a string such as "64MiB". The default is the
        setting `array.chunk-size`, or else 128 MiB.
    balance : bool, default False
        Adjust the lengths so that the last chunk of an axis is not much shorter than the others.
    method : str, optional
        Accepted for compatibility with Dask, and ignored.

    Returns
    -------
    Array
        The rechunked array.

    Notes
    -----
    Rechunking moves data between tasks. It is most expensive when each new chunk overlaps many old
    ones, as in a change from rows to columns.

    Examples
    --------
    >>> import tessera.array as da
    >>> x = da.ones((4, 6), chunks=2)
    >>> x.rechunk((4, 3)).chunks
    ((4,), (3, 3))
    >>> x.rechunk({1: -1}).chunks
    ((2, 2), (6,))
    >>> da.rechunk(x, ((1, 3), 4)).chunks
    ((1, 3), (4, 2))
    """
    a = asarray(x)
    parts: Any = chunks
    if isinstance(chunks, Mapping):
        named = dict(zip(axes_in(list(chunks), a.ndim, "rechunk"), chunks.values(), strict=True))
        parts = [named.get(axis) for axis in range(a.ndim)]
    if policy.drops_extra_arguments and isinstance(parts, (tuple, list)) and len(parts) > a.ndim:
        are_sizes = a.ndim == 1 and all(map(np.isscalar, parts)) and "auto" not in parts
        parts = parts if are_sizes and sum(parts) == a.size else parts[: a.ndim]
    is_by_axes = isinstance(parts, (tuple, list)) and len(parts) == a.ndim
    if has_grid(a) and not a._is_counted:
        from tessera.array._grid import arrays

        choose = partial(rechunk, block_size_limit=block_size_limit, balance=balance)
        return arrays.rechunk(a, parts if is_by_axes else [parts] * a.ndim, choose)  # type: ignore[no-any-return]
    if is_by_axes:
        parts = [a.chunks[axis] if part is None else part for axis, part in enumerate(parts)]
    several = parts if isinstance(parts, (tuple, list)) else [parts]
    if balance or any(isinstance(part, str) for part in several):
        parts = chunks_with_parts(parts, a.shape, block_size_limit, a.dtype, a.chunks)
    if balance:
        parts = [_balanced(sizes) for sizes in parts]
    made = make.rechunk(a, normalize(parts, a.shape, a.itemsize))
    automatic = parts if type(parts) is tuple and Automatic in map(type, parts) else None
    if (automatic or a._in_parts is not None) and not tasks_of(a):
        made = _with_own_parts(a, automatic or made.chunks)
    if a._alternative is not None and made.chunks == a.chunks:
        made._alternative = a._alternative
    return made


def made_whole(x: Array, axes: Sequence[int]) -> Array:
    """`x` with one chunk on some axes. The others get more chunks if chunks would grow too large."""
    whole = rechunk(x, dict.fromkeys(axes, -1))
    limit = max(auto_bytes(), x.itemsize * math.prod(x.chunksize))
    if x.itemsize * math.prod(whole.chunksize) <= limit:
        return whole
    return rechunk(x, [-1 if axis in axes else "auto" for axis in range(x.ndim)], None, limit)
