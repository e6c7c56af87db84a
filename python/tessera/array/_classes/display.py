# SPDX-License-Identifier: Apache-2.0
"""What an array looks like: a line for the terminal, a table with a drawing for the notebook."""

from __future__ import annotations

import math
from itertools import accumulate
from typing import TYPE_CHECKING

import numpy as np

from tessera._graph.collections import Backing, has_grid
from tessera._runtime.chunk_sizes import largest
from tessera._runtime.limits import CHUNK_OBJECTS_MAX
from tessera._serialize.tokens import given_name
from tessera._util import policy
from tessera.array._base.chunk_types import is_foreign
from tessera.array._functions.layouts import Axis, axes_of_chunks, layout_of
from tessera.utils import format_bytes

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

SIDE = 120  # the longest edge of a drawing, in pixels
GAP = 4  # the least average distance of lines that can be told apart
LETTER = 8  # the width of a digit


def known_axes(x: Array) -> tuple[Axis, ...]:
    """What is known about the axes without a compute."""
    backing: Backing | None = x._backing
    if backing is not None:
        return backing.known_axes()
    if x._is_counted and max(x.numblocks, default=0) > CHUNK_OBJECTS_MAX:
        return tuple(map(Axis, x.shape))
    return axes_of_chunks(x.chunks) if x._is_counted else layout_of(x).axes


def _sizes(axes: tuple[Axis, ...]) -> tuple[tuple[float, ...], tuple[float, ...]]:
    """The shapes of the array and of its largest chunk, with NaN for what is unknown."""
    shape = tuple(math.nan if axis.size is None else axis.size for axis in axes)
    return shape, tuple(largest(axis.chunks) if axis.chunks else math.nan for axis in axes)


def _chunk_type(x: Array) -> str:
    return f"{type(x._meta).__module__.partition('.')[0]}.{type(x._meta).__name__}"


def text(x: Array) -> str:
    """Shape, dtype and chunks in a line."""
    start = "tessera.Array<"
    if policy.prints_dask_name:
        start = f"dask.array<{(given_name(x) or 'array').partition('-')[0]}, "
    shape, chunk = _sizes(known_axes(x))
    chunks = f"chunksize={chunk}"
    if has_grid(x):
        if type(x._meta) is not np.ndarray:
            chunks += f", chunktype={_chunk_type(x)}"
    elif math.isnan(sum(chunk)):
        chunks = f"numblocks={x.numblocks}" if x._is_counted else "chunks not known yet"
    return f"{start}shape={shape}, dtype={x.dtype}, {chunks}>"


def _point(z: complex) -> str:
    return f"{z.real:.1f},{z.imag:.1f}"


def _lines(axis: Axis, start: complex, along: complex, across: complex) -> str:
    """Draw the chunk boundaries of one axis on a face. Dashes stand for unknown or too many."""
    count, most = len(axis.chunks or ()), max(2, int(abs(along) / GAP))
    if axis.size and axis.chunks and count <= most:
        cuts, dashes = [end / axis.size for end in accumulate(axis.chunks[:-1])], "none"
    else:
        count = 0 if axis.size == 0 else min(count or most, most)
        cuts, dashes = [i / count for i in range(1, count)], "2"
    path = "".join(f"M{_point(start + cut * along)}l{_point(across)}" for cut in cuts)
    return f'<path d="{path}" stroke-opacity="0.5" stroke-dasharray="{dashes}"/>' if path else ""


def _box(axes: tuple[Axis, ...], left: float, side: float) -> tuple[str, complex]:
    """Draw one to three axes, and return the lower right corner too. A point is x + yj."""
    labels = ["", "", *("?" if axis.size is None else str(axis.size) for axis in axes)][-3:]
    deep, high, wide = axes = (Axis(0), Axis(0), *axes)[-3:]
    longest = max(axis.size or 1 for axis in axes)
    lengths = [side * (1 if one.size is None else max(one.size / longest, 0.15)) for one in axes]
    back, down, right = lengths[0] * (0.5 - 0.5j) * bool(labels[0]), lengths[1] * 1j, lengths[2]
    overhang = (LETTER * len(labels[2]) - right) / 2
    front = complex(left + max(LETTER * len(labels[1]), overhang) + 8, 2 - back.imag)
    faces = [
        (front, high, down, wide, right, 0.45),
        (front, deep, back, wide, right, 0.25),
        (front + right, deep, back, high, down, 0.7),
    ]
    drawing, end = "", front + down + right
    for start, first, u, second, v, opacity in faces[: 3 if back else 1]:
        outline = f"M{_point(start)}l{_point(u)} {_point(v)} {_point(-u)}z"
        drawing += f'<path d="{outline}" fill="#e8a33b" fill-opacity="{opacity}"/>'
        drawing += _lines(first, start, u, v) + _lines(second, start, v, u)
    places = end + back / 2 + 8 + 6j, front + down / 2 - 5 + 4j, end - right / 2 + 16j
    for label, at, anchor in zip(labels, places, ("start", "end", "middle"), strict=True):
        where = f'x="{at.real:.0f}" y="{at.imag:.0f}" text-anchor="{anchor}"'
        if label:
            drawing += f'<text {where} stroke="none">{label}</text>'
    return drawing, end + max(back.real + LETTER * len(labels[0]), overhang) + 10 + 20j


def svg(x: Array, side: int = SIDE) -> str:
    """The last three axes as a box, with smaller boxes for the earlier axes on its left."""
    axes, drawing, width, height = known_axes(x), "", 0.0, 0.0
    for stop in reversed(range(len(axes), 0, -3)):
        box, end = _box(axes[max(0, stop - 3) : stop], width, side if stop == x.ndim else side / 2)
        drawing, width, height = drawing + box, end.real, max(height, end.imag)
    return (
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{width:.0f}" height="{height:.0f}" '
        'stroke="currentColor" fill="currentColor" font-size="12" font-family="sans-serif" '
        f'stroke-linejoin="round" style="max-width:none">{drawing}</svg>'
    )


def html(x: Array) -> str:
    """A table of sizes beside a drawing of the chunks."""
    from html import escape

    shape, chunk = _sizes(axes := known_axes(x))
    sizes = [math.prod(one) * x.itemsize for one in (shape, chunk)]
    bytes_ = ["unknown" if math.isnan(size) else format_bytes(int(size)) for size in sizes]
    counts = x.numblocks if x._is_counted else [len(axis.chunks or ()) for axis in axes]
    factors = f" ({' &times; '.join(map(str, counts))})" if x.ndim > 1 else ""
    rows = {
        "Bytes if dense" if is_foreign(x._meta) else "Bytes": bytes_,
        "Shape": [str(shape), str(chunk)],
        "Chunks": [f"{math.prod(counts):,}{factors}" if all(counts) else "unknown"],
        "Data type": [escape(str(x.dtype)) + ", with a mask" * np.ma.isMaskedArray(x._meta)],
        "Chunk type": [escape(_chunk_type(x).replace("numpy.Masked", "numpy.ma.Masked"))],
    }
    table = "<tr><th></th><th>Array</th><th>Chunk</th></tr>"
    for name, cells in rows.items():
        columns = "".join(f'<td colspan="{3 - len(cells)}">{cell}</td>' for cell in cells)
        table += f"<tr><th>{name}</th>{columns}</tr>"
    return f"<table><tr><td><table>{table}</table></td><td>{svg(x)}</td></tr></table>"
