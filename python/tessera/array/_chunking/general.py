# SPDX-License-Identifier: Apache-2.0
"""The rules of new arrays, element-wise operations, views, reductions and products."""

import itertools
import math
from collections.abc import Hashable, Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._graph.layout.parts import build_parts
from tessera._runtime.chunk_sizes import largest, total
from tessera.array._base.auto_chunks import Axis, regular, tolerance
from tessera.array._base.chunks import auto_bytes, axes_in, has_automatic, normalize_chunks
from tessera.array._base.stored_grids import grid_of
from tessera.array._chunking.axes import (
    chunks_of,
    common,
    refined,
    replaced,
    whole,
)
from tessera.array._chunking.calls import LISTED_MAX, Call
from tessera.array._chunking.windows import narrowed, with_whole_axes


def single(call: Call, made: Any) -> Sequence[Axis] | None:
    """The result is one chunk, unless it is an argument, as the edges of a histogram may be."""
    return None if any(made is x for x in call.arrays) else whole(made.shape)


def inherited(call: Call, made: Any) -> Sequence[Axis] | None:
    """Each axis has the chunks of an axis of the same length in an operand.

    Any other axis is whole. This rule also serves the operations that Dask does not have.
    """
    if not call.arrays:
        return chunks_of(np.broadcast_to(np.empty((), made.dtype), made.shape))
    if (same := next((x for x in call.arrays if x.shape == made.shape), None)) is not None:
        return chunks_of(same)
    first = call.arrays[0]
    known = {
        n: sizes for x in call.arrays[::-1] for n, sizes in zip(x.shape, x.chunks, strict=True)
    }
    placed = dict(zip(enumerate(first.shape), first.chunks, strict=True))
    return [placed.get((axis, n)) or known.get(n, (n,)) for axis, n in enumerate(made.shape)]


def resized(call: Call, made: Any) -> Sequence[Axis] | None:
    """The axes of the first argument keep their chunks, but those of a new length are whole."""
    chunks = chunks_of(call[0])
    if len(chunks) != made.ndim:
        return inherited(call, made)
    return [own if total(own) == n else (n,) for own, n in zip(chunks, made.shape, strict=True)]


def created(call: Call, made: Any) -> Sequence[Axis] | None:
    """A new array has the chunks that its argument `chunks` stands for."""
    if not has_automatic(call["chunks"]):
        return None
    return normalize_chunks(call["chunks"], made.shape, dtype=made.dtype)


def drawn(call: Call, made: Any) -> Sequence[Axis] | None:
    """Random numbers. If a draw is a vector, its axis is whole."""
    if call.arrays and call.function.__name__.startswith("permut"):
        return inherited(call, made)
    if not has_automatic(call["chunks"]):
        return None
    is_vector = call.function.__name__.startswith(("multi", "dirichlet"))
    shape = made.shape[: made.ndim - is_vector]
    wish = (
        call["chunks"]
        if isinstance(call["chunks"], str) or len(call["chunks"]) == len(shape)
        else "auto"
    )
    return (*normalize_chunks(wish, shape, dtype=made.dtype), *whole(made.shape[len(shape) :]))


def identity(call: Call, made: Any) -> Sequence[Axis] | None:
    """An identity matrix has square chunks."""
    chunks = created(call, made)
    return chunks and [regular(length, chunks[0][0]) for length in made.shape]


def coordinates(call: Call, made: Any) -> Sequence[Axis] | None:
    """`indices` stacks one array for each axis."""
    if not made.size:
        return None
    return ((1,) * len(made), *normalize_chunks(call["chunks"], made.shape[1:], dtype=made.dtype))


def converted(call: Call, made: Any) -> Sequence[Axis] | None:
    """A source has automatic chunks that are aligned with its own, and a lazy array keeps its own."""
    source, wish = call[0], "auto" if call["chunks"] is None else call["chunks"]
    if call.arrays or isinstance(
        getattr(getattr(source, "variable", source), "_data", 0), _core.Array
    ):
        return common([whole(made.shape), chunks_of(source)])
    if not has_automatic(wish) or hasattr(source, "to_dask_array"):
        return None
    own = grid_of(source, "shards") or grid_of(source, "chunks")
    previous = own if isinstance(own, tuple) and len(own) == made.ndim else None
    return normalize_chunks(wish, made.shape, dtype=made.dtype, previous_chunks=previous)


def created_like(call: Call, made: Any) -> Sequence[Axis] | None:
    """`zeros_like` and its relatives."""
    if call["chunks"] is not None:
        return created(call, made)
    if isinstance(call[0], _core.Array) and call[0].shape == made.shape:
        return chunks_of(call[0]) if call.has_parts else None
    return normalize_chunks("auto", made.shape, dtype=made.dtype)


def elementwise(call: Call, made: Any) -> Sequence[Axis] | None:
    """The result has the chunk borders of all lazy operands. One in memory is a single chunk."""
    if any(x.ndim > made.ndim for x in call.arrays):  # an array stands for a list of operands
        return None
    given = (*call.args, *call.options.values())
    has_loaded = any(isinstance(x, np.ndarray) and x.ndim for x in given)
    pairs = itertools.combinations(call.arrays, 2)
    if not call.has_parts and not has_loaded and all(itertools.starmap(_core.are_aligned, pairs)):
        return None
    return common([whole(made.shape), *map(chunks_of, call.arrays)])


def viewed(call: Call, made: Any) -> Sequence[Axis] | None:
    """The engine chunks a view as Dask does, so the call is repeated on the operand's chunks."""
    if not call.arrays and not any(hasattr(x, "to_dask_array") for x in call.args):
        return inherited(call, made)
    if not call.has_parts:
        return None
    again = build_parts(call.function, *call.args, **call.options)
    return chunks_of(again if isinstance(again, _core.Array) else again[call.number])


def _without_axes(chunks: Sequence[Axis], call: Call, made: Any) -> Sequence[Axis]:
    axis, ndim = call["axis"], len(chunks)
    gone = range(ndim) if axis is None else axes_in(axis, ndim, "reduce")
    if call["keepdims"]:
        kept = [(1,) if a in gone else sizes for a, sizes in enumerate(chunks)]
    else:
        kept = [sizes for a, sizes in enumerate(chunks) if a not in gone]
    return common([whole(made.shape), kept])


def reduced(call: Call, made: Any) -> Sequence[Axis] | None:
    """The axes that are not reduced keep their chunks."""
    return _without_axes(chunks_of(call[0]), call, made)


def folded(call: Call, made: Any) -> Sequence[Axis] | None:
    """The same for the plain reductions, to which the engine applies this rule itself."""
    return reduced(call, made) if call.has_parts or not call.arrays else None


def ranked(call: Call, made: Any) -> Sequence[Axis] | None:
    """Quantiles need whole lines. If those are divided, the other axes get automatic chunks."""
    x, chunks = call[0], chunks_of(call[0])
    if call["axis"] is None:
        return whole(made.shape)
    axes = axes_in(call["axis"], len(chunks), "quantile")
    if any(len(chunks[axis]) > 1 for axis in axes) and hasattr(x, "dtype"):
        wish = [-1 if axis in axes else "auto" for axis in range(x.ndim)]
        chunks = normalize_chunks(wish, x.shape, dtype=x.dtype, previous_chunks=chunks)
    return _without_axes(chunks, call, made)


def ordered(call: Call, made: Any) -> Sequence[Axis] | None:
    """Dask sorts whole lines. One that exceeds an automatic chunk stays divided, to fit in memory."""
    chunks, axis = chunks_of(call[0]), call["axis"]
    if axis is None or not made.size or made.shape[axis] * made.itemsize > auto_bytes():
        return resized(call, made)
    return with_whole_axes(chunks, [axis % made.ndim])


def scanned(call: Call, made: Any) -> Sequence[Axis] | None:
    """A scan keeps the chunks. Without an axis, their size is the number of the operand's chunks."""
    if len(chunks := chunks_of(call[0])) == made.ndim:
        return resized(call, made)
    step = math.prod(map(len, chunks))
    return (
        [regular(made.size, step)]
        if step > 1 and made.size <= step * LISTED_MAX
        else single(call, made)
    )


def along_lines(call: Call, made: Any) -> Sequence[Axis] | None:
    """The function of `apply_along_axis` gets single lines, so it cannot observe chunks."""
    chunks = chunks_of(call["arr"])
    axis = call["axis"] % len(chunks)
    new = made.shape[axis : axis + 1 + made.ndim - len(chunks)]
    return [*chunks[:axis], *whole(new), *chunks[axis + 1 :]]


def top(call: Call, made: Any) -> Sequence[Axis] | None:
    """The `k` largest elements of a line are in one chunk."""
    return replaced(chunks_of(call[0]), call["axis"], (made.shape[call["axis"]],))


def searched(call: Call, made: Any) -> Sequence[Axis] | None:
    """The result has the chunks of the second argument."""
    return chunks_of(call[1])


def matmul(call: Call, made: Any) -> Sequence[Axis] | None:
    """Rows come from the first operand, columns from the second, and the other axes from both."""
    left, right = chunks_of(call[0]), chunks_of(call[1])
    return [*common([left[:-2], right[:-2]]), *left[-2:-1], *(right[-1:] if right[1:] else ())]


def tensordot(call: Call, made: Any) -> Sequence[Axis] | None:
    """The axes that are not contracted keep their chunks. This also serves `dot`."""
    left, right, axes = chunks_of(call[0]), chunks_of(call[1]), call["axes"]
    if not left or not right:
        return left or right
    if axes is None:
        axes = -1, max(0, len(right) - 2)
    elif not np.iterable(axes):
        axes = tuple(range(-axes, 0)), tuple(range(axes))
    return [
        sizes
        for chunks, gone in zip((left, right), axes, strict=True)
        for axis, sizes in enumerate(chunks)
        if axis not in axes_in(gone, len(chunks), "tensordot")
    ]


def _labels(term: str, ndim: int) -> list[Hashable]:
    """Return a label for each axis. Those of an ellipsis are numbered from its end."""
    before, ellipsis, after = term.partition(".")
    return [*before, *range(len(before + after) - ndim if ellipsis else 0, 0), *after]


def _for_product(
    operands: list[tuple[list[Hashable], Sequence[Axis]]], kept: list[Hashable]
) -> list[Sequence[Axis]]:
    """Divide the axes `kept`, so that a chunk of the result is about as large as an operand's."""
    sizes = [math.prod(map(largest, chunks)) for _, chunks in operands]
    longest = dict.fromkeys(kept, 1)
    for labels, chunks in operands:
        for label, own in zip(labels, chunks, strict=True):
            if label in longest:
                longest[label] = max(longest[label], largest(own))
    growth = math.prod(longest.values()) / (max(1, *sizes) * tolerance())
    found: list[Sequence[Axis]] = []
    for (labels, chunks), size in zip(operands, sizes, strict=True):
        free = [axis for axis, label in enumerate(labels) if label in kept]
        share = max(growth ** (len(free) / len(kept)), 1)
        found.append(narrowed(chunks, free, max(size / share, 1)))
    return found


def einsum(call: Call, made: Any) -> Sequence[Axis] | None:
    """An axis has the chunk borders of all axes with its letter, once those have made room."""
    if not isinstance(call[0], str):
        return inherited(call, made)
    terms, arrow, result = call[0].replace(" ", "").replace("...", ".").partition("->")
    if not arrow:
        result = "." + "".join(sorted(x for x in terms if x.isalpha() and terms.count(x) == 1))
    kept, given = _labels(result, made.ndim), list(map(chunks_of, call.args[1:]))
    labels = [_labels(term, len(own)) for term, own in zip(terms.split(","), given, strict=True)]
    operands: list[Any] = list(zip(labels, given, strict=True))
    found: dict[Hashable, Axis] = {}
    for own, chunks in zip(
        labels, _for_product(operands, kept) if given[1:] else given, strict=True
    ):
        for label, sizes in zip(own, chunks, strict=True):
            found[label] = refined(found.get(label, (1,)), sizes)
    return [found[label] for label in kept]
