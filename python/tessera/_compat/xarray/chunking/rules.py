# SPDX-License-Identifier: Apache-2.0
"""The chunks that xarray's operations have on Dask, where Tessera computes them in another way."""

import math
from collections.abc import Callable, Mapping, Sequence
from typing import Any

from xarray.core.options import OPTIONS

import tessera.array  # noqa: F401 - before its modules
from tessera._graph.layout.parts import build_parts, follows_dask, in_parts, with_chunks
from tessera._runtime.chunk_sizes import total
from tessera.array._base.auto_chunks import Axis
from tessera.array._base.chunks import at_least
from tessera.array._chunking.axes import (
    chunks_of,
    common,
    replaced,
    run,
    whole,
)
from tessera.array._chunking.calls import Call
from tessera.array._chunking.joins import padded_axis
from tessera.array._chunking.selections import MANY_CHUNKS
from tessera.array._chunking.windows import window_chunks, with_whole_axes

# Dask divides chunks by the length of the window, which would give a store millions of tiny files.
GROWTH_MAX, CHUNK_BYTES_MIN = 8, 2**18
# The reductions that copy their windows.
COPYING = ("argmax", "argmin", "median", "std", "var")


def fitted(call: Call, made: Any) -> Sequence[Axis]:
    """Coefficients and residuals have the chunks of the series that were fitted."""
    return common([whole(made.shape), chunks_of(call[1])[1:]])


def _are_splinters(found: Sequence[Axis], given: Sequence[Axis], size: int) -> bool:
    """Whether `given` should replace `found`, which has many tiny chunks and no other whole axis."""
    count = math.prod(map(len, found))
    most = max(MANY_CHUNKS, GROWTH_MAX * math.prod(map(len, given)), size // CHUNK_BYTES_MIN)
    return count > most and all(
        len(x) > 1 or len(y) == 1 for x, y in zip(found, given, strict=True)
    )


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
    keeps_size = name in COPYING
    found, given = window_chunks(chunks, windows.window, axes, keeps_size), chunks_of(call[0])
    return given if _are_splinters(found, given, made.nbytes) else found


def _after_interpolation(x: Any, labels: Mapping[Any, Any]) -> dict[Any, Axis]:
    """xarray calls SciPy for each new dimension in turn, on chunks in which the old ones are whole."""
    chunks = dict(x.chunksizes)
    for new_dim, length in {new.dims[0]: new.size for _, new in labels.values()}.items():
        old_dims = [dim for dim, (_, new) in labels.items() if new.dims[0] == new_dim]
        others = [dim for dim in chunks if dim not in old_dims]
        axes = [chunks[dim] for dim in (*others, *old_dims)]
        if any(len(chunks[dim]) > 1 for dim in old_dims):
            axes = with_whole_axes(axes, range(len(others), len(axes)))
        chunks = dict(zip(others, axes, strict=False)) | {new_dim: (length,)}
    return chunks


def interpolate(function: Callable[..., Any], x: Any, labels: Mapping[Any, Any]) -> Any:
    """Return `function(x, labels)`, a variable in which the new dimensions are whole."""
    made = build_parts(function, x.copy(deep=False, data=in_parts(x.data)), labels)
    sizes = {dim: sizes for dim, sizes in x.chunksizes.items() if dim not in labels}
    # The direct import keeps its released chunks: it did not divide the other axes of a plain grid.
    is_plain_grid = made.ndim == x.ndim and all(
        old.dtype.kind in "iuf" for old, _ in labels.values()
    )
    if follows_dask() or not is_plain_grid:
        sizes = _after_interpolation(x, labels)
    chunks = tuple(sizes.get(dim, (length,)) for dim, length in made.sizes.items())
    made.data = with_chunks(made.data, chunks) if follows_dask() else made.data.rechunk(chunks)
    return made
