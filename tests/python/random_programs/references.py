# SPDX-License-Identifier: Apache-2.0
"""`NUMPY` is the namespace `xp` of a program that runs in memory.

It is NumPy, with SciPy's modules, and with naive versions of the functions that neither has.
"""

import functools
import importlib
import itertools

import numpy as np
import pandas as pd
import xarray as xr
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


def unique_of_masked(a):
    """NumPy sorts masked elements among NaN and the largest integers, and then repeats those."""
    made = np.ma.concatenate([np.unique(np.ma.compressed(a)), a[np.ma.getmaskarray(a)][:1]])
    made.fill_value = getattr(a, "fill_value", None)
    return made


def _statistic_of_masked(block, mode, axes):
    if mode != "mean":
        return getattr(block, mode[:3])(axes, keepdims=True)
    count = block.count(axes, keepdims=True)
    mean = block.filled(0).sum(axes, keepdims=True, dtype=np.result_type(block, float)) / count
    return np.rint(mean) if block.dtype.kind in "iu" else mean


def pad_of_masked(a, width, mode="constant", **options):
    """Masks are copied with their elements. A statistic leaves masked elements out."""
    a, is_statistic = np.ma.asarray(a), mode in ("maximum", "mean", "minimum")
    data, hidden = np.pad(a.data, width, mode, **options), np.ma.getmaskarray(a)
    if not is_statistic:
        mask = np.pad(hidden, width, "constant" if mode == "linear_ramp" else mode)
        return np.ma.masked_array(data, mask, fill_value=a.fill_value)
    (before, after), length = np.broadcast_to(width, 2), options.get("stat_length", max(a.shape))
    sources = slice(length), slice(None), slice(-length, None)
    for sides in itertools.product(range(3), repeat=a.ndim):
        if axes := tuple(axis for axis, side in enumerate(sides) if side != 1):
            ends = [(0, before, before + size, before + size + after) for size in a.shape]
            target = tuple(slice(*own[i : i + 2]) for own, i in zip(ends, sides, strict=True))
            data[target] = _statistic_of_masked(a[tuple(sources[i] for i in sides)], mode, axes)
    return np.ma.masked_array(data, np.pad(hidden, width, "minimum", **options))


def tensordot_of_masked(a, b, axes):
    """This is `numpy.ma.dot` for any axes. A masked factor is 0, even beside an infinity."""
    pairs = np.tensordot(~np.ma.getmaskarray(a), ~np.ma.getmaskarray(b), axes)
    return np.ma.masked_array(np.tensordot(np.ma.filled(a, 0), np.ma.filled(b, 0), axes), ~pairs)


def matmul_of_masked(a, b):
    """This is `numpy.ma.dot` for stacks of matrices."""
    if not (np.ma.is_masked(a) or np.ma.is_masked(b)):
        return a @ b
    pairs = ~np.ma.getmaskarray(a) @ ~np.ma.getmaskarray(b)
    return np.ma.masked_array(np.ma.filled(a, 0) @ np.ma.filled(b, 0), ~pairs)


def on_objects(a, call):
    """Apply `call` to an object of xarray, with its strings as objects meanwhile."""
    ds = a if hasattr(a, "data_vars") else a.to_dataset(name="the array")
    kinds = {name: x.dtype.kind for name, x in ds.items() if x.dtype.kind in "SU"}
    made = call(ds.assign({name: ds[name].astype(object) for name in kinds}))
    made = made.assign({name: made[name].astype(kind) for name, kind in kinds.items()})
    return made if ds is a else made["the array"].rename(a.name)


def push_of_masked(a, n, axis):
    """Fill NaN from the last element that is neither NaN nor masked, one step after another."""
    if not np.ma.isMaskedArray(a) or (n is not None and n < a.shape[axis] - 1):
        raise ValueError("this is the reference only for masked arrays without a limit")
    made = a.copy()
    steps, last = (
        np.moveaxis(made.data, axis, 0),
        np.array("nan" if a.dtype.kind == "f" else "NaT", a.dtype),
    )
    for i, is_hidden in enumerate(np.moveaxis(np.ma.getmaskarray(a), axis, 0)):
        steps[i] = last = np.where(is_hidden | np.isnan(steps[i]), last, steps[i])
    return made


def windows_keeping_nan(windows, name, **options):
    """Obey `skipna=False` and `ddof` where xarray passes its windows to bottleneck."""
    if hasattr(windows, "rollings"):
        made = getattr(windows, name)(**options)
        for key, own in windows.rollings.items():
            made[key] = made[key].copy(data=windows_keeping_nan(own, name, **options).data)
        return made
    made, a = getattr(windows, name)(**options), windows.obj
    is_short = windows.ndim == 1 and windows.window[0] <= a.sizes[windows.dim[0]]
    if not (xr.get_options()["use_bottleneck"] and is_short and a.dtype.kind in "biuf"):
        return made
    size = {windows.dim[0]: windows.window[0]}
    floats = a.astype(float).rolling(size, windows.min_periods, windows.center[0])
    with xr.set_options(use_bottleneck=False):
        skipping = getattr(floats, name)(**options | {"skipna": True})
    gaps = a.isnull().rolling(size, center=windows.center[0]).construct("_", fill_value=False)
    return made.copy(data=skipping.where(~gaps.any("_")).data.astype(made.dtype))


def extreme_of_masked_times(name, a, **options):
    """NumPy does not skip NaT in a masked array."""
    made = getattr(np, name)(np.ma.filled(a, np.array("NaT", a.dtype)), **options)
    return np.ma.masked_array(made, np.ma.getmaskarray(a).all(**options))


def transform_with_nan(name, a, length, axis, **options):
    """Each result depends on its whole line. An FFT may skip terms whose factor is 0."""
    made = getattr(np.fft, name)(a, length, axis, **options)
    return np.where(np.isnan(made).any(axis, keepdims=True), np.nan, made)


def quantiles_of_nothing(name, a, q, **options):
    """NumPy drops the axis of `q` if the array is empty."""
    made = getattr(np, name)(a, q, **options)
    return made if a.size else np.broadcast_to(made, np.shape(q) + np.shape(made))


def insert_into_nothing(a, at, values, axis):
    """Dask gives the common dtype, as Dask mode does, but fails if the array is empty."""
    dtype = a.dtype if a.size else np.result_type(a, np.asarray(values))
    return np.insert(a.astype(dtype), at, values, axis)


def large_i0(a):
    half = np.exp(abs(a) / 2)
    return NUMPY.special.i0e(a) * half * half


def norm_of_durations(a, order, axis):
    """NumPy converts durations to floats, and NaT to a number."""
    if order == 0:
        return (a != np.zeros((), a.dtype)).astype(a.dtype).sum(axis)
    return {1: np.sum, np.inf: np.max}[order](abs(a), axis)


def saturated(values, dtype):
    """Move floats into the range of an integer dtype, as a cast does with a direct import."""
    if np.dtype(dtype).kind not in "iu" or np.asarray(values).dtype.kind != "f":
        return values
    limits = np.iinfo(dtype)
    return np.clip(values, float(limits.min), float(limits.max))


def _cumulative(name, a, **options):
    """NumPy's function ignores masks, unlike its `cumsum` and `cumprod`."""
    function = getattr(np, f"cumulative_{name}")
    if not np.ma.isMaskedArray(a):
        return function(a, **options)
    made = function(a.filled(int(name == "prod")), **options)
    mask = np.zeros(made.shape, bool)
    mask[tuple(slice(new - old, None) for new, old in zip(made.shape, a.shape, strict=True))] = (
        a.mask
    )
    return np.ma.masked_array(made, mask)


def _correlation(name, a, weights, *args, **options):
    """Tessera's filters choose a dtype that holds their result, as their manual says.

    SciPy gets a copy, because it misreads some arrays that have a stride of 0.
    """
    output = np.result_type(a.dtype, np.asarray(weights).dtype)
    return getattr(NDIMAGE, name)(a.copy(), weights, *args, output=output, **options)


def _smoothing(function, a, *args, **options):
    return function(a.astype(float) if a.dtype.kind in "biu" else a, *args, **options)


def _uniform_filter1d(a, size, axis, **options):
    """SciPy's running sum would pass NaN and infinities on to the rest of a line."""
    if np.isfinite(a).all():
        return NDIMAGE.uniform_filter1d(a, size, axis, **options)
    return NDIMAGE.correlate1d(a, np.ones(size) / size, axis, **options)


def _uniform_filter(a, size, **options):
    for axis in range(a.ndim):
        a = _uniform_filter1d(a, size, axis, **options)
    return a


def _ranking(name, a, *args, **options):
    """SciPy's result is undefined if there is NaN. Here a window that contains it gives NaN."""
    function, is_nan = getattr(NDIMAGE, name), np.isnan(a)
    if not is_nan.any():
        return function(a, *args, **options)
    spread = NDIMAGE.maximum_filter1d if name.endswith("1d") else NDIMAGE.maximum_filter
    window = args[1:] if name in ("percentile_filter", "rank_filter") else args
    made = function(np.where(is_nan, 0, a), *args, **options)
    return np.where(spread(is_nan, *window, **options), np.nan, made)


CORRELATIONS = "convolve convolve1d correlate correlate1d"
RANKINGS = """maximum_filter maximum_filter1d median_filter minimum_filter minimum_filter1d
    percentile_filter rank_filter"""
NDIMAGE = Namespace("scipy.ndimage")
SCIPY_LINALG = Namespace("scipy.linalg")
STATS = Namespace("scipy.stats", spearmanrho=_spearmanrho)
NUMPY = Namespace(
    "numpy",
    cummax=np.maximum.accumulate,
    cummin=np.minimum.accumulate,
    cumulative_prod=functools.partial(_cumulative, "prod"),
    cumulative_sum=functools.partial(_cumulative, "sum"),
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
    ndimage=Namespace(
        "scipy.ndimage",
        gaussian_filter=lambda *args, **more: _smoothing(NDIMAGE.gaussian_filter, *args, **more),
        uniform_filter=functools.partial(_smoothing, _uniform_filter),
        uniform_filter1d=_uniform_filter1d,
        **{name: functools.partial(_correlation, name) for name in CORRELATIONS.split()},
        **{name: functools.partial(_ranking, name) for name in RANKINGS.split()},
    ),
    signal=Namespace("scipy.signal"),
    special=Namespace("scipy.special"),
    stats=STATS,
)
