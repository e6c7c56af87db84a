# SPDX-License-Identifier: Apache-2.0
"""The rules of operations that join, repeat or shift elements."""

import itertools
import math
from collections.abc import Mapping, Sequence
from typing import Any

import numpy as np

from tessera import _core
from tessera._runtime.chunk_sizes import largest, total
from tessera.array._base.auto_chunks import Axis, regular
from tessera.array._base.chunks import normalize_chunks, shape_of
from tessera.array._chunking.axes import (
    chunks_of,
    common,
    refined,
    replaced,
    run,
    whole,
)
from tessera.array._chunking.calls import LISTED_MAX, Call
from tessera.array._chunking.general import resized
from tessera.array._chunking.reshapes import reshaped_chunks


def _joined(pieces: Sequence[Sequence[Axis]], axis: int) -> list[Axis]:
    filled = [chunks for chunks in pieces if total(chunks[axis])] or pieces
    sizes = tuple(itertools.chain.from_iterable(chunks[axis] for chunks in filled))
    return replaced(common(replaced(chunks, axis, (1,)) for chunks in filled), axis, sizes)


def _with_ndim(chunks: Sequence[Axis], ndim: int) -> list[Axis]:
    return [*[(1,)] * (ndim - len(chunks)), *chunks]


def _concatenation(operands: Any, axis: int | None) -> list[Axis]:
    pieces: list[Sequence[Axis]] = list(map(chunks_of, operands))
    if axis is None:
        pieces = [reshaped_chunks(x, (math.prod(map(total, x)),)) for x in pieces]
    return _joined(pieces, axis or 0)


def concatenated(call: Call, made: Any) -> Sequence[Axis] | None:
    """The chunks follow each other along the axis, and are aligned along the others."""
    return _concatenation(call[0], call["axis"]) if made.size else None


def appended(call: Call, made: Any) -> Sequence[Axis] | None:
    return _concatenation((call[0], call[1]), call["axis"]) if made.size else None


def inserted(call: Call, made: Any) -> Sequence[Axis] | None:
    """The values that are inserted at one place are a chunk of their own."""
    chunks, axis, given = chunks_of(call[0]), call["axis"], call["obj"]
    if axis is None or isinstance(given, (slice, _core.Array)) or np.ravel(given).dtype.kind != "i":
        return resized(call, made)
    length, places = total(chunks[axis]), np.ravel(given).astype(np.int64)
    places = np.sort(np.where(places < 0, places + length, places))
    each = (made.shape[axis] - length) // max(1, len(places))
    borders = np.concatenate(([0], np.cumsum(chunks[axis]), places))
    before = borders + each * np.searchsorted(places, borders, "left")
    after = borders + each * np.searchsorted(places, borders, "right")
    return replaced(chunks, axis, tuple(np.diff(np.union1d(before, after)).tolist()) or (0,))


def stacked(call: Call, made: Any) -> Sequence[Axis] | None:
    chunks, axis = common(map(chunks_of, call[0])), call["axis"] % made.ndim
    return [*chunks[:axis], regular(made.shape[axis], 1), *chunks[axis:]]


def vstacked(call: Call, made: Any) -> Sequence[Axis] | None:
    return _joined([_with_ndim(chunks_of(x), 2) for x in call[0]], 0)


def hstacked(call: Call, made: Any) -> Sequence[Axis] | None:
    """`hstack` and `column_stack`."""
    pieces = [(*chunks_of(x), (1,), (1,))[: made.ndim] for x in call[0]]
    return _joined(pieces, min(1, made.ndim - 1))


def dstacked(call: Call, made: Any) -> Sequence[Axis] | None:
    return _joined([(*_with_ndim(chunks_of(x), 2), (1,))[: made.ndim] for x in call[0]], 2)


def blocked(call: Call, made: Any) -> Sequence[Axis] | None:
    def assembled(nested: Any) -> tuple[list[Axis], int]:
        if not isinstance(nested, list):
            return _with_ndim(chunks_of(nested), made.ndim), 0
        pieces, axes = zip(*map(assembled, nested), strict=True)
        return _joined(pieces, axes[0] - 1), axes[0] - 1

    return assembled(call[0])[0]


def broadcast(call: Call, made: Any) -> Sequence[Axis] | None:
    """Repeated axes are whole."""
    chunks = common([whole(made.shape), chunks_of(call[0])])
    if call["chunks"] is None:
        return chunks
    return normalize_chunks(call["chunks"], made.shape, dtype=made.dtype, previous_chunks=chunks)


def broadcast_together(call: Call, made: Any) -> Sequence[Axis] | None:
    return common(map(chunks_of, call.args))


def tiled(call: Call, made: Any) -> Sequence[Axis] | None:
    if not made.size:
        return None
    chunks = _with_ndim(chunks_of(call[0]), made.ndim)
    counts = [length // total(sizes) for sizes, length in zip(chunks, made.shape, strict=True)]
    # Many copies of a short axis would be too many chunks to list.
    return [
        sizes * count if len(sizes) * count <= LISTED_MAX else own
        for sizes, count, own in zip(chunks, counts, made.chunks, strict=True)
    ]


def repeated(call: Call, made: Any) -> Sequence[Axis] | None:
    """Each chunk is first divided into one piece less than there are repeats."""
    chunks, count, axis = chunks_of(call[0]), call["repeats"], call["axis"] or 0
    if not isinstance(count, (int, np.integer)) or len(chunks) != made.ndim:
        return None
    if count < 2 or not made.size:
        return resized(call, made)
    if count > largest(chunks[axis]):
        return replaced(chunks, axis, regular(made.shape[axis], int(count)))
    if count * len(chunks[axis]) > LISTED_MAX:
        return replaced(chunks, axis, made.chunks[axis])
    ends = np.cumsum(chunks[axis])
    sizes = np.diff(np.linspace(ends - chunks[axis], ends, count, axis=1).round()).astype(np.int64)
    return replaced(chunks, axis, tuple((sizes[sizes > 0] * int(count)).tolist()))


def rolled(call: Call, made: Any) -> Sequence[Axis] | None:
    """The two ends of the axis change places with their chunks."""
    if not made.size:
        return None
    chunks, axes = chunks_of(call[0]), call["axis"]
    found = list(reshaped_chunks(chunks, (made.size,)) if axes is None else chunks)
    for shift, axis in np.broadcast(call["shift"], 0 if axes is None else axes):
        sizes, length = found[axis], total(found[axis])
        cut = -int(shift) % length
        found[axis] = run(sizes, cut, length) + run(sizes, 0, cut)
    return reshaped_chunks(found, made.shape) if axes is None else found


def centered(call: Call, made: Any) -> Sequence[Axis] | None:
    """`fftshift` and its inverse roll by half of an axis, but a whole axis stays so."""
    chunks, axes = list(chunks_of(call[0])), call["axes"]
    for axis in range(made.ndim) if axes is None else shape_of(axes):
        if len(sizes := chunks[axis]) > 1 and (length := total(sizes)):
            cut = (length + (call.function.__name__ == "fftshift")) // 2
            chunks[axis] = run(sizes, cut, length) + run(sizes, 0, cut)
    return chunks


def differenced(call: Call, made: Any) -> Sequence[Axis] | None:
    """Each difference subtracts two slices."""
    chunks, axis = chunks_of(call[0]), call["axis"]
    if not made.size or not call["n"]:
        return resized(call, made)
    given = [x for x in (call["prepend"], call[0], call["append"]) if x is not None]
    found = _joined([chunks_of(x) or replaced(chunks, axis, (1,)) for x in given], axis)
    for _ in range(call["n"]):
        sizes, length = found[axis], total(found[axis])
        found[axis] = refined(run(sizes, 1, length), run(sizes, 0, length - 1))
    return found


def padded_axis(sizes: Axis, before: int, after: int, mode: str = "constant") -> Axis:
    """Return the chunks of an axis with margins, which get chunks of their own."""
    length, edge = total(sizes), int(mode == "reflect")
    if not before and not after:
        return sizes
    if mode == "constant" and length:
        head, tail = regular(before, largest(sizes)), regular(after, largest(sizes))
    elif mode not in ("wrap", "reflect", "symmetric") or max(before, after) + edge > length:
        head, tail = (before,), (after,)
    elif mode == "wrap":
        head, tail = run(sizes, length - before, length), run(sizes, 0, after)
    else:
        head = run(sizes, edge, before + edge)[::-1]
        tail = run(sizes, length - after - edge, length - edge)[::-1]
    return tuple(filter(None, head + sizes + tail))


def padded(call: Call, made: Any) -> Sequence[Axis] | None:
    widths = call["pad_width"]
    if isinstance(widths, Mapping):
        named = {axis % made.ndim: width for axis, width in widths.items()}
        widths = [np.broadcast_to(named.get(axis, 0), 2) for axis in range(made.ndim)]
    pairs = zip(chunks_of(call[0]), np.broadcast_to(widths, (made.ndim, 2)).tolist(), strict=True)
    return [padded_axis(sizes, before, after, call["mode"]) for sizes, (before, after) in pairs]


def flat_differenced(call: Call, made: Any) -> Sequence[Axis] | None:
    """`ediff1d` subtracts two slices of the flattened array, and joins the ends to the result."""
    if not made.size:
        return None
    (sizes,) = _concatenation([call[0]], None)
    pieces = [[refined(run(sizes, 1, total(sizes)), run(sizes, 0, total(sizes) - 1))]]
    if call["to_begin"] is not None:
        pieces.insert(0, _concatenation([call["to_begin"]], None))
    if call["to_end"] is not None:
        pieces.append(_concatenation([call["to_end"]], None))
    return _joined(pieces, 0)


def paired(call: Call, made: Any) -> Sequence[Axis] | None:
    """Both axes of a covariance matrix have the chunks of the variables."""
    given = [chunks_of(x) for x in (call[0], call[1]) if x is not None]
    axis = 0 if call["rowvar"] else 1
    (sizes,) = _joined([[chunks[axis] if len(chunks) == 2 else (1,)] for chunks in given], 0)
    return sizes, sizes
