# SPDX-License-Identifier: Apache-2.0
"""xarray's linear and nearest `interp`, as expressions that read only the neighbours of new labels."""

import functools
from collections.abc import Hashable
from typing import Any, NamedTuple

import numpy as np

import tessera.array as da
from tessera._compat.xarray.chunking import rules as chunk_rules
from tessera._compat.xarray.internals.meanings import require_unchanged
from tessera._runtime.fast_paths import require

PROBES = {"linear": "interp", "nearest": "interp nearest"}


class _Labels(NamedTuple):
    """The old and new labels of a dimension, as numbers."""

    dim: Hashable
    old: Any
    new: Any

    def is_outside(self) -> Any:
        return (self.new < self.old[0]) | (self.new > self.old[-1])

    def cells(self) -> tuple[Any, Any]:
        """Return the index below each new label, and its share of the way to the next one."""
        old = self.old.astype(float)
        below = (np.searchsorted(old, self.new, "right") - 1).clip(0, old.size - 2)
        return below, (self.new - old[below]) / (old[below + 1] - old[below])


def _labels_of(dim: Hashable, old: Any, new: Any) -> _Labels:
    """Decline unless both are loaded vectors of finite numbers or times, and `old` rises."""
    are_vectors = all(x.ndim == 1 and x.size > 0 and x.chunks is None for x in (old, new))
    require(are_vectors, f"the labels of {dim!r} are lazy, empty or of several dimensions")
    old, new = old.values, new.values
    if old.dtype.kind == new.dtype.kind and old.dtype.kind in "mM":
        origin, tick = old[0], np.ones((), (old[0] - old[0]).dtype)
        old, new = (old - origin) / tick, (new - origin) / tick
    are_finite = all(x.dtype.kind in "iuf" and np.isfinite(x).all() for x in (old, new))
    require(are_finite, f"the labels of {dim!r} are not finite numbers or times")
    require(old.size > 1 and (old[1:] > old[:-1]).all(), f"the labels of {dim!r} do not rise")
    return _Labels(dim, old, new if new.dtype.kind == "f" else new.astype(float))


def _along_axis(x: Any, axis: int, labels: _Labels) -> Any:
    """The formula and the dtypes are those of SciPy's `interp1d`."""
    _, old, new = labels
    above = np.searchsorted(old, new).clip(1, old.size - 1)
    column = (slice(None), *(None,) * (x.ndim - 1 - axis))
    if x.numblocks[axis] == 1:  # one task takes both neighbours
        low, high = da.split(da.take(x, np.concatenate((above - 1, above)), axis=axis), 2, axis)
    else:
        low, high = da.take(x, above - 1, axis=axis), da.take(x, above, axis=axis)
        high = high.rechunk(low.chunks)
    first, last = old[above - 1], old[above]
    rising, falling = (new - first) / (last - first), (last - new) / (last - first)
    return rising[column] * high + falling[column] * low


def _at_points(x: Any, axes: list[int], labels: list[_Labels]) -> Any:
    """Weigh the corners of the cell around each point, as SciPy's `interpn` does.

    The points take the place of the first of `axes`. The two sides of a cell get an axis for each
    of `axes`, so the indices of all corners are broadcast and never stored.
    """
    weights: Any = np.ones(())
    key: list[Any] = [slice(None)] * x.ndim
    for axis, own in zip(axes, labels, strict=True):
        below, share = own.cells()
        shape = (-1, *(2 if other == axis else 1 for other in axes))
        weights = weights * np.stack((1 - share, share), -1).reshape(shape)
        key[axis] = np.stack((below, below + 1), -1).reshape(shape)
    values = x.vindex[tuple(key)]
    weights = weights.reshape(len(weights), -1)
    values = values.reshape(*weights.shape, *values.shape[1 + len(axes) :])
    values = da.moveaxis(values, (0, 1), (-2, -1))
    return da.moveaxis((values * weights).sum(-1), -1, min(axes))


def _linear(x: Any, axes: list[int], labels: list[_Labels]) -> Any:
    return _along_axis(x, axes[0], labels[0]) if len(axes) == 1 else _at_points(x, axes, labels)


def _nearest(x: Any, axes: list[int], labels: list[_Labels]) -> Any:
    """A tie goes to the lower label. SciPy rounds differently for one axis and for several."""
    if len(axes) == 1:
        halves = labels[0].old / 2.0
        return da.take(x, np.searchsorted(halves[1:] + halves[:-1], labels[0].new), axis=axes[0])
    key: list[Any] = [slice(None)] * x.ndim
    for axis, own in zip(axes, labels, strict=True):
        below, share = own.cells()
        key[axis] = below + (share > 0.5)
    return da.moveaxis(x.vindex[tuple(key)], 0, min(axes))


def _mask_outside(x: Any, axis: int, labels: list[_Labels]) -> Any:
    is_outside = np.any([own.is_outside() for own in labels], axis=0)
    column = is_outside.reshape(-1, *(1,) * (x.ndim - 1 - axis))
    return da.where(column, np.nan, x) if is_outside.any() else x


def _at_vectors(
    x: Any, labels: dict[Any, tuple[Any, Any]], method: str, options: dict[str, Any]
) -> Any:
    fill = options.get("fill_value", np.nan)
    extrapolates = isinstance(fill, str) and fill == "extrapolate" and len(labels) == 1
    has_options = options.keys() - {"bounds_error", "fill_value"}
    require(not has_options, f"it has the options {sorted(has_options)}")
    require(options.get("bounds_error", False) is False, "bounds_error is set")
    require(extrapolates or (isinstance(fill, float) and np.isnan(fill)), "it has a fill_value")
    if method == "nearest" and x.dtype.kind in "iu":
        x = x.astype(float)
    require(x.dtype.char in "fd", f"its dtype is {x.dtype}")
    require(x.ndim > 1 and x.size > 0 and labels, "it is empty, or has a single dimension")
    groups: dict[Hashable, list[_Labels]] = {}
    for dim, (old, new) in labels.items():
        own = _labels_of(dim, old, new)
        groups.setdefault(new.dims[0], []).append(own)
    data, dims = x.data, list(x.dims)
    for new_dim, group in groups.items():
        axes = [dims.index(own.dim) for own in group]
        is_own = new_dim not in x.dims or any(own.dim == new_dim for own in group)
        require(is_own, f"the new labels vary along its dimension {new_dim!r}")
        data = (_nearest if method == "nearest" else _linear)(data, axes, group)
        data = data if extrapolates else _mask_outside(data, min(axes), group)
        data = data.astype(x.dtype, copy=False)
        dims = [dim for axis, dim in enumerate(dims) if axis not in axes]
        dims.insert(min(axes), new_dim)
    return type(x)(dims, data, x.attrs)


def interpolated(
    x: Any, labels: dict[Any, tuple[Any, Any]], method: str, options: dict[str, Any]
) -> Any:
    """Return the variable `x` at new labels, or decline.

    `labels` has the old and the new labels of some dimensions. Those whose new labels share a
    dimension are the coordinates of points. `options` are those for SciPy.
    """
    require(method in PROBES, f"the method is {method!r}")
    require_unchanged(PROBES[method])
    scalars = [dim for dim, (_, new) in labels.items() if new.ndim == 0]
    others = [new for _, new in labels.values() if new.ndim > 0]
    # xarray interpolates points in one step with the scalars that are listed between them.
    are_apart = len({new.dims for new in others}) == len(others)
    is_free = not any(dim in new.dims for new in others for dim in scalars)
    require(not scalars or (are_apart and is_free), "it has both scalars and points")
    vectors = {
        dim: (old, new.set_dims({dim: 1}) if dim in scalars else new)
        for dim, (old, new) in labels.items()
    }
    function = functools.partial(_at_vectors, method=method, options=options)
    return chunk_rules.interpolate(function, x, vectors).isel(dict.fromkeys(scalars, 0))
