# SPDX-License-Identifier: Apache-2.0
"""xarray's `polyfit` and its linear `interp`, as expressions of the engine."""

from __future__ import annotations

import functools
import inspect
from typing import Any

import numpy as np

import tessera.array as da
from tessera._compat.releases import internal
from tessera._graph.collections import is_expression


def _of_block(lhs: Any, rcond: float | None, block: Any) -> Any:
    """The coefficients of each column, with its residual below them."""
    from xarray.core.nputils import least_squares

    columns = block.reshape(len(block), -1)
    coefficients, residuals = least_squares(lhs, columns, rcond=rcond, skipna=True)
    return np.vstack([coefficients, residuals]).reshape(-1, *block.shape[1:])


def _of_incomplete(lhs: Any, rcond: float | None, block: Any, is_complete: Any) -> Any:
    """Like `_of_block`, but with NaN for the columns that are complete or have no values."""
    columns = block.reshape(len(block), -1)
    both = np.full((lhs.shape[1] + 1, columns.shape[1]), np.nan)
    chosen = np.flatnonzero(~is_complete)
    if (chosen := chosen[~np.isnan(columns[:, chosen]).all(0)]).size:
        both[:, chosen] = _of_block(lhs, rcond, columns[:, chosen])
    return both.reshape(len(both), *block.shape[1:])


def _by_products(lhs: Any, rhs: Any, cutoff: float) -> tuple[Any, Any]:
    inverse = np.linalg.pinv(lhs, cutoff)
    coefficients = da.tensordot(da.asarray(inverse).rechunk((-1, rhs.chunks[0])), rhs, 1)
    fitted = da.tensordot(da.asarray(lhs).rechunk((rhs.chunks[0], -1)), coefficients, 1)
    return coefficients, (abs(fitted - rhs) ** 2).sum(0)


def _is_overdetermined(lhs: Any, cutoff: float) -> bool:
    values = np.linalg.svd(lhs, compute_uv=False)
    return len(lhs) > lhs.shape[1] and bool(values[-1] > cutoff * values[0])


def least_squares(lhs: Any, rhs: Any, rcond: float | None, skipna: bool) -> tuple[Any, Any]:
    """Return the coefficients and residuals of a fit along the first axis of `rhs`.

    With `skipna`, each column that lacks values is a problem of its own, which NumPy solves.
    """
    cutoff = np.finfo(float).eps * len(lhs) if rcond is None else rcond
    if not skipna:
        return _by_products(lhs, rhs, cutoff)
    others = dict.fromkeys(range(1, rhs.ndim), "auto")
    columns = rhs if rhs.numblocks[0] == 1 else rhs.rechunk({0: -1} | others)
    options: dict[str, Any] = {"dtype": float, "chunks": ((lhs.shape[1] + 1,), *columns.chunks[1:])}
    if not is_expression(rhs) or rhs.dtype.kind == "c" or not _is_overdetermined(lhs, cutoff):
        both = columns.map_blocks(functools.partial(_of_block, lhs, rcond), **options)
        return both[:-1], both[-1]
    is_complete = da.isfinite(columns).all(0, keepdims=True)
    fit = functools.partial(_of_incomplete, lhs, rcond)
    both = da.map_blocks(fit, columns, is_complete, **options)
    coefficients, residuals = _by_products(lhs, columns, cutoff)
    return (
        da.where(is_complete, coefficients, both[:-1]),
        da.where(is_complete[0], residuals, both[-1]),
    )


# Since 2026.12, xarray casts SciPy's result to the dtype of the input.
KEEPS_DTYPE = "dtype" in inspect.signature(internal("xarray.core.missing:_interpnd")).parameters


def _is_plain(labels: Any) -> bool:
    if labels.ndim != 1 or labels.size == 0 or labels.chunks is not None:
        return False
    return labels.dtype.kind in "iuf" and bool(np.isfinite(labels.values).all())


def _linear(x: Any, axis: int, old: Any, new: Any) -> Any:
    """The formula and the dtypes are those of SciPy's `interp1d`."""
    new = new if new.dtype.kind == "f" else new.astype(float)
    above = np.searchsorted(old, new).clip(1, old.size - 1)
    column = (slice(None), *(None,) * (x.ndim - 1 - axis))
    both = da.take(x, np.concatenate((above - 1, above)), axis=axis)  # in one pass over `x`
    low, high = da.split(both, 2, axis)
    slope = (high - low) / (old[above] - old[above - 1])[column]
    made = slope * (new - old[above - 1])[column] + low
    is_outside = (new < old[0]) | (new > old[-1])
    return da.where(is_outside[column], np.nan, made) if is_outside.any() else made


def interpolated(x: Any, labels: dict[Any, tuple[Any, Any]]) -> Any:
    """Return the variable `x` at new labels, or None to leave it to SciPy.

    `labels` has the old and the new labels of some dimensions. Each of those gets one chunk.
    """
    if x.dtype.char not in "fd" or x.ndim < 2 or x.size == 0 or not labels:
        return None
    for dim, (old, new) in labels.items():
        if not _is_plain(old) or not _is_plain(new) or new.dims[0] in {*x.dims} - {dim}:
            return None
        if old.size < 2 or not (old.values[1:] > old.values[:-1]).all():
            return None
    dims = [labels[dim][1].dims[0] if dim in labels else dim for dim in x.dims]
    if len({*dims}) < len(dims):  # points, not a grid
        return None
    data = x.data
    for dim, (old, new) in labels.items():
        data = _linear(data, x.get_axis_num(dim), old.values, new.values)
        data = data.astype(x.dtype, copy=False) if KEEPS_DTYPE else data
    chunks = tuple(
        -1 if dim in labels else chunking for dim, chunking in zip(x.dims, x.chunks, strict=True)
    )
    return type(x)(dims, data.rechunk(chunks), x.attrs)
