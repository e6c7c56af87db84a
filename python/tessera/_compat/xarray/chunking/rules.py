# SPDX-License-Identifier: Apache-2.0
"""The chunks that xarray's operations have on Dask, where Tessera computes them in another way."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any

from xarray.core.options import OPTIONS

from tessera._graph.layout.parts import build_parts, follows_dask, in_parts, with_chunks
from tessera._runtime.chunk_sizes import total
from tessera.array._base.auto_chunks import Axis
from tessera.array._chunking.axes import (
    at_least,
    chunks_of,
    common,
    replaced,
    run,
    whole,
)
from tessera.array._chunking.calls import Call
from tessera.array._chunking.joins import padded_axis
from tessera.array._chunking.windows import window_chunks


def fitted(call: Call, made: Any) -> Sequence[Axis]:
    """Coefficients and residuals have the chunks of the series that were fitted."""
    return common([whole(made.shape), chunks_of(call[1])[1:]])


def rolled(windows: Any, name: str, call: Call, made: Any) -> Sequence[Axis] | None:
    """xarray pads the array, and then reduces sliding windows or calls bottleneck on overlaps."""
    if not made.size:
        return None
    chunks, axes = list(chunks_of(call[0])), windows.obj.get_axis_num(windows.dim)
    if OPTIONS["use_bottleneck"] and name != "count" and len(axes) == 1:
        (axis,), (size,) = axes, windows.window
        shift = (size - 1) // 2 if windows.center[0] else 0
        sizes = at_least(padded_axis(chunks[axis], 0, shift), size - 1)
        return replaced(chunks, axis, run(sizes, shift, total(sizes)))
    for axis, size, is_centered in zip(axes, windows.window, windows.center, strict=True):
        before = size // 2 if is_centered else size - 1
        chunks[axis] = padded_axis(chunks[axis], before, size - 1 - before)
    return window_chunks(chunks, windows.window, axes)


def interpolate(function: Callable[..., Any], x: Any, labels: Mapping[Any, Any]) -> Any:
    """Return `function(x, labels)`, a variable or None, in which the new dimensions are whole."""
    if not follows_dask():
        return function(x, labels)
    made = build_parts(function, x.copy(deep=False, data=in_parts(x.data)), labels)
    if made is not None:
        kept = {dim: sizes for dim, sizes in x.chunksizes.items() if dim not in labels}
        chunks = tuple(kept.get(dim, (length,)) for dim, length in made.sizes.items())
        made.data = with_chunks(made.data, chunks)
    return made
