# SPDX-License-Identifier: Apache-2.0
"""`NUMPY` is the namespace `xp` of a program that runs in memory.

It is NumPy, with SciPy's modules, and with naive versions of the functions that neither has.
"""

import functools
import importlib

import numpy as np
import pandas as pd
from numpy.lib.stride_tricks import sliding_window_view


class Namespace:
    """A module with further names. The module is imported when it is first needed."""

    def __init__(self, module, **names):
        self._module = module
        vars(self).update(names)

    def __getattr__(self, name):
        return getattr(importlib.import_module(self._module), name)


def _moving(fold, a, window, axis):
    return fold(sliding_window_view(a, window, axis), axis=-1)


def _groupby(a, labels, name, axis, groups):
    members = [np.compress(labels == group, a, axis) for group in range(groups)]
    if not all(member.size for member in members):
        raise ValueError("the reference has no value for an empty group")
    return np.stack([getattr(np, name)(member, axis) for member in members], axis)


def _interp_along_axis(new, old, a, axis):
    return np.apply_along_axis(lambda series: np.interp(new, old, series), axis, a)


def _lstsq_along_axis(columns, a, axis):
    design = np.column_stack(np.broadcast_arrays(*columns)).astype("f8")
    if np.linalg.matrix_rank(design) < len(columns):
        raise ValueError("the fit is not unique")
    return [np.apply_along_axis(lambda series: np.linalg.lstsq(design, series)[0], axis, a)]


def _polyfit_along_axis(x, a, degree, axis):
    return _lstsq_along_axis(np.vander(x, degree + 1).T, a, axis)


def _svd_compressed(a, count, **options):
    u, s, v = np.linalg.svd(a, full_matrices=False)
    return u[:, :count], s[:count], v[:count]


def _compression_matrix(a, count, **options):
    return np.linalg.qr(a)[0].T


def _spearmanrho(x, y, axis):
    return STATS.pearsonr(STATS.rankdata(x, axis=axis), STATS.rankdata(y, axis=axis), axis=axis)


SCIPY_LINALG = Namespace("scipy.linalg")
STATS = Namespace("scipy.stats", spearmanrho=_spearmanrho)
NUMPY = Namespace(
    "numpy",
    cummax=np.maximum.accumulate,
    cummin=np.minimum.accumulate,
    groupby=_groupby,
    interp_along_axis=_interp_along_axis,
    isnull=pd.isnull,
    lstsq_along_axis=_lstsq_along_axis,
    moving_max=functools.partial(_moving, np.max),
    moving_mean=functools.partial(_moving, np.mean),
    moving_min=functools.partial(_moving, np.min),
    moving_sum=functools.partial(_moving, np.sum),
    notnull=pd.notnull,
    polyfit_along_axis=_polyfit_along_axis,
    sliding_window_view=sliding_window_view,
    linalg=Namespace(
        "numpy.linalg",
        compression_matrix=_compression_matrix,
        lu=lambda a: SCIPY_LINALG.lu(a),
        sfqr=np.linalg.qr,
        solve_triangular=lambda *args, **options: SCIPY_LINALG.solve_triangular(*args, **options),
        svd_compressed=_svd_compressed,
        tsqr=np.linalg.qr,
    ),
    ndimage=Namespace("scipy.ndimage"),
    signal=Namespace("scipy.signal"),
    special=Namespace("scipy.special"),
    stats=STATS,
)
