# SPDX-License-Identifier: Apache-2.0
"""What an array looks like: a line for the terminal, a table with a drawing for the notebook."""

from __future__ import annotations

from itertools import accumulate
from typing import TYPE_CHECKING

import numpy as np

from tessera._graph.collections import has_grid
from tessera._serialize.tokens import given_name
from tessera._util import hooks, policy
from tessera.array._functions.layouts import declared_shape, known

if TYPE_CHECKING:
    from tessera.array._classes.array import Array

SIDE = 120  # of the drawing, in pixels
LINES_MAX = 25  # on an axis; more cannot be told apart


def _has_sizes(x: Array) -> bool:
    return x._backing is not None or x._is_counted or known(x, "chunks") is not None


def text(x: Array) -> str:
    """Shape, dtype and chunks in a line."""
    start = "tessera.Array<"
    if policy.prints_dask_name:
        start = f"dask.array<{(given_name(x) or 'array').partition('-')[0]}, "
    if has_grid(x):
        x, kind = hooks.grid.as_declared(x), type(x._meta)
        more = f", chunktype={kind.__module__.partition('.')[0]}.{kind.__name__}" * (
            kind is not np.ndarray
        )
        return f"{start}shape={x.shape}, dtype={x.dtype}, chunksize={x.chunksize}{more}>"
    if not _has_sizes(x):
        return f"{start}shape={declared_shape(x)}, dtype={x.dtype}, chunks not known yet>"
    return f"{start}shape={x.shape}, dtype={x.dtype}, chunksize={x.chunksize}>"


def bytes_text(count: float) -> str:
    """A number of bytes as people read it."""
    for unit in ("B", "KiB", "MiB", "GiB", "TiB"):
        if count < 1000:
            return f"{count:.4g} {unit}"
        count /= 1024
    return f"{count:.4g} PiB"


def _lines(chunks: tuple[int, ...], length: float) -> list[float]:
    """Where an axis of `length` pixels has chunk boundaries, including its ends."""
    size = sum(chunks)
    if size == 0:
        return [0.0, length]
    step = -(-len(chunks) // LINES_MAX)
    places = [0, *accumulate(chunks)]
    return [place * length / size for place in {*places[::step], size}]


def svg(x: Array, side: int = SIDE) -> str:
    """The last two axes with their chunks."""
    chunks = ((1,), (1,), *x.chunks)[-2:]
    sizes = [max(1, sum(sizes)) for sizes in chunks]
    height, width = (max(10.0, side * size / max(sizes)) for size in sizes)
    lines = [
        *(f'<path d="M0 {y:.1f}H{width:.1f}"/>' for y in _lines(chunks[0], height)),
        *(f'<path d="M{place:.1f} 0V{height:.1f}"/>' for place in _lines(chunks[1], width)),
    ]
    return (
        f'<svg width="{width + 2:.0f}" height="{height + 2:.0f}" '
        f'viewBox="-1 -1 {width + 2:.0f} {height + 2:.0f}" stroke="currentColor">'
        f'<rect width="{width:.1f}" height="{height:.1f}" fill="#e8b04b" fill-opacity="0.6"/>'
        f"{''.join(lines)}</svg>"
    )


def html(x: Array) -> str:
    """A table of sizes beside a drawing of the chunks."""
    from html import escape

    if not _has_sizes(x) or (has_grid(x) and not (x._is_counted and type(x._meta) is np.ndarray)):
        return f"<code>{escape(text(x))}</code>"
    size = x.itemsize
    for chunk in x.chunksize:
        size *= chunk
    rows = {
        "Bytes": (bytes_text(x.nbytes), bytes_text(size)),
        "Shape": (str(x.shape), str(x.chunksize)),
        "Count": ("1 array", f"{x.npartitions:,} chunks"),
        "Type": (escape(str(x.dtype)), ""),
    }
    cells = "".join(
        f"<tr><th>{name}</th><td>{whole}</td><td>{chunk}</td></tr>"
        for name, (whole, chunk) in rows.items()
    )
    drawing = svg(x) if x.ndim > 0 else ""
    return (
        f"<table><tr><td><table><tr><th></th><th>Array</th><th>Chunk</th></tr>{cells}</table></td>"
        f"<td>{drawing}</td></tr></table>"
    )
