# SPDX-License-Identifier: Apache-2.0
"""xarray's `polyfit`, as an expression of the engine."""

import functools
from typing import Any

import numpy as np

import tessera.array as da
from tessera._graph.collections import is_expression
from tessera._util.thresholds import threshold
from tessera.array._base.calls import make

TERMS_MAX = 12  # of the engine's fit
POINTS_MAX = threshold(2**21)  # likewise
CONDITION_MAX = 1e10  # beyond which our fits and NumPy's differ in the sixth digit
THICK_ROWS_MIN = threshold(16)  # of a chunk whose product is much smaller than itself


def _of_block(lhs: Any, rcond: float | None, block: Any) -> Any:
    """The coefficients of each column, with its residual below them."""
    from xarray.core.nputils import _nanpolyfit_1d, least_squares

    columns = block.reshape(len(block), -1)
    both, has_gaps = np.empty((lhs.shape[1] + 1, columns.shape[1])), np.isnan(columns).any(0)
    both[:, ~has_gaps] = np.vstack(least_squares(lhs, columns[:, ~has_gaps], rcond, skipna=True))
    for i in np.flatnonzero(has_gaps):  # for which xarray passes `rcond` on only with Dask
        both[:, i] = _nanpolyfit_1d(columns[:, i], lhs, rcond=rcond)
    return both.reshape(len(both), *block.shape[1:])


def _of_incomplete(lhs: Any, rcond: float | None, block: Any, is_complete: Any) -> Any:
    """Like `_of_block`, but with NaN for the columns that are complete or have no values."""
    columns = block.reshape(len(block), -1)
    both = np.full((lhs.shape[1] + 1, columns.shape[1]), np.nan)
    chosen = np.flatnonzero(~is_complete)
    if (chosen := chosen[~np.isnan(columns[:, chosen]).all(0)]).size:
        both[:, chosen] = _of_block(lhs, rcond, columns[:, chosen])
    return both.reshape(len(both), *block.shape[1:])


def _by_products(lhs: Any, rhs: Any, cutoff: float) -> tuple[Any, Any]:
    """Project onto an orthonormal basis, so that the condition does not amplify the residuals."""
    basis, values, right = np.linalg.svd(lhs, full_matrices=False)
    is_used = values > cutoff * values[0]
    basis, inverse = basis * is_used, right.conj().T / np.where(is_used, values, np.inf)
    weights = da.tensordot(da.asarray(basis.conj().T).rechunk((-1, rhs.chunks[0])), rhs, 1)
    weights = da.where(da.isfinite(weights), weights, np.nan)  # as LAPACK's coefficients are
    coefficients = da.tensordot(da.asarray(inverse).rechunk(-1), weights, 1)
    fitted = da.tensordot(da.asarray(basis).rechunk((rhs.chunks[0], -1)), weights, 1)
    residuals = (abs(fitted - rhs) ** 2).sum(0)
    is_truncated = len(lhs) > lhs.shape[1] and values[-1] <= cutoff * values[0]
    return coefficients, residuals * np.nan if is_truncated else residuals  # NumPy has none then


def _is_overdetermined(lhs: Any, cutoff: float) -> bool:
    values = np.linalg.svd(lhs, compute_uv=False)
    return len(lhs) > lhs.shape[1] and bool(values[-1] > max(cutoff, 1 / CONDITION_MAX) * values[0])


def _in_one_pass(lhs: Any, rhs: Any, cutoff: float, skipna: bool) -> tuple[Any, Any]:
    """Fit series that span several chunks, without bringing those together."""
    terms = lhs.shape[1]
    is_used = None if skipna else da.asarray(True)
    columns = [da.asarray(column) for column in lhs.T.copy()]
    fields = make.lstsq_along_axis(columns, rhs, 0, None, is_used, cutoff)
    fields = fields.rechunk((-1, *rhs.chunks[1:]))
    residuals, rank, points = (fields[terms + i] for i in range(3))
    is_sound = (rank == terms) | (points == 0)
    coefficients = make.warn_unless(
        fields[:terms], is_sound, "polyfit: the fit of a series may be poorly conditioned"
    )
    return coefficients, da.where((rank == terms) & (points > terms), residuals, np.nan)


def least_squares(lhs: Any, rhs: Any, rcond: float | None, skipna: bool) -> tuple[Any, Any]:
    """Return the coefficients and residuals of a fit along the first axis of `rhs`.

    With `skipna`, each column that lacks values is a problem of its own.
    """
    cutoff = np.finfo(float).eps * len(lhs) if rcond is None else rcond
    is_regular = is_expression(rhs) and rhs.dtype.kind != "c" and _is_overdetermined(lhs, cutoff)
    is_thin = rhs.numblocks[0] > 1 and (skipna or rhs.chunksize[0] < THICK_ROWS_MIN)
    if (
        is_regular
        and is_thin
        and lhs.shape[1] <= TERMS_MAX
        and len(lhs) <= POINTS_MAX
        and cutoff >= 0
    ):
        return _in_one_pass(lhs, rhs, cutoff, skipna)
    if not skipna:
        return _by_products(lhs, rhs, cutoff)
    others = dict.fromkeys(range(1, rhs.ndim), "auto")
    columns = rhs if rhs.numblocks[0] == 1 else rhs.rechunk({0: -1} | others)
    options: dict[str, Any] = {"dtype": float, "chunks": ((lhs.shape[1] + 1,), *columns.chunks[1:])}
    if not is_regular:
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
