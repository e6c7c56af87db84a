# SPDX-License-Identifier: Apache-2.0
"""The calls for which Tessera's result is right and differs from that of Dask or its libraries.

`--verify` names these differences as likely causes, but still reports the results as different.
docs/reference/verification.md shows the same list. The names are stable, because recordings and
tests refer to them.
"""

import sys
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

Variables = Mapping[str, Any]


class KnownDifference(NamedTuple):
    """One difference, and how to recognize it in the run on Dask.

    An array is affected if it is created while one of `functions` is running, and `applies` is true
    of that function's local variables. A function is named after its top-level package.
    """

    name: str
    calls: tuple[str, ...]
    text: str
    functions: tuple[str, ...]
    applies: Callable[[Variables], bool]


def _is_masked(array: Any) -> bool:
    return type(getattr(array, "_meta", None)).__name__ == "MaskedArray"


def _reduces_times(variables: Variables) -> bool:
    return bool(variables.get("is_npdatetime"))


def _kind(variables: Variables) -> str | None:
    return getattr(getattr(variables.get("array"), "dtype", None), "kind", None)


def _selects_without_nan(variables: Variables) -> bool:
    func = str(variables.get("func"))
    if variables.get("is_bool_array"):
        return func.endswith(("min", "max", "first", "last"))
    return _kind(variables) in ("i", "u", "S", "U") and func.endswith(("first", "last"))


def _may_lose_infinity(variables: Variables) -> bool:
    names = ("nanvar", "nanstd", "nanmin", "nanmax", "median")
    return _kind(variables) == "f" and str(variables.get("func")).endswith(names)


def _may_lose_index(variables: Variables) -> bool:
    func = str(variables.get("func"))
    if _reduces_times(variables):
        return "arg" in func
    return _kind(variables) == "f" and func.startswith("arg")


def _is_complex_variance(variables: Variables) -> bool:
    return _kind(variables) == "c" and str(variables.get("func")).endswith(("var", "std"))


def _keeps_nan_with_bottleneck(variables: Variables) -> bool:
    is_on = sys.modules["xarray"].get_options()["use_bottleneck"]
    is_filled = variables.get("fillna") is not None or variables.get("rolling_agg_func")
    return is_on and not is_filled and variables.get("kwargs", {}).get("skipna") is False


def _has_running_sum(variables: Variables) -> bool:
    is_sum = getattr(variables.get("func"), "__name__", "") in ("move_mean", "move_sum")
    return is_sum and variables["self"].obj.dtype.kind == "f"


def _has_short_weights(variables: Variables) -> bool:
    dtype = getattr(variables.get("weights"), "dtype", None)
    return dtype is not None and dtype.kind in "biu" and dtype.itemsize < 8


def _has_negative_key(variables: Variables) -> bool:
    given = (variables.get(name) for name in ("depth", "axes"))
    return any(axis < 0 for x in given if isinstance(x, dict) for axis in x)


def _interpolates_floats(variables: Variables) -> bool:
    array = variables.get("a", variables.get("self"))
    return getattr(getattr(array, "dtype", None), "kind", None) == "f"


DIFFERENCES = (
    KnownDifference(
        "exact-percentile",
        ("dask.array.percentile",),
        "For an array with one axis, Dask approximates the percentiles from those of the chunks. "
        "Tessera's are exact.",
        ("dask.percentile",),
        lambda variables: getattr(variables.get("a"), "ndim", None) == 1,
    ),
    KnownDifference(
        "quantile-infinity",
        ("quantile", "nanquantile"),
        "NumPy's interpolation gives NaN for a quantile next to an infinity. Tessera gives an "
        "element.",
        ("dask.quantile", "dask.nanquantile", "xarray.quantile"),
        _interpolates_floats,
    ),
    KnownDifference(
        "negative-axis-key",
        ("map_overlap", "dask.array.coarsen"),
        "Dask ignores a negative axis among the keys of `depth` or `axes`. Tessera counts it from "
        "the end.",
        ("dask.map_overlap", "dask.coarsen"),
        _has_negative_key,
    ),
    KnownDifference(
        "rolling-ddof",
        ("rolling().var", "rolling().std"),
        "When xarray uses bottleneck, it ignores `ddof`. Tessera obeys it.",
        ("xarray._bottleneck_reduce",),
        lambda variables: bool(variables.get("kwargs", {}).get("ddof")),
    ),
    KnownDifference(
        "rolling-skipna",
        ("rolling().var", "rolling().std", "rolling().median"),
        "When bottleneck is switched on, xarray ignores `skipna=False`, or takes its own padding "
        "for NaN. Tessera gives NaN for just those windows that contain NaN.",
        ("xarray._array_reduce",),
        _keeps_nan_with_bottleneck,
    ),
    KnownDifference(
        "rolling-infinity",
        ("rolling().sum", "rolling().mean"),
        "bottleneck's running sum turns NaN for the rest of a line that contains an infinity. "
        "In Tessera, that affects only the windows that contain it.",
        ("xarray._bottleneck_reduce",),
        _has_running_sum,
    ),
    KnownDifference(
        "flox-nat",
        ("flox.groupby_reduce", "groupby", "resample"),
        "If a group contains NaT, flox reduces it as if it were the smallest integer. "
        "Tessera skips or propagates it, as with NaN. flox also rounds times to floats.",
        ("flox.groupby_reduce",),
        _reduces_times,
    ),
    KnownDifference(
        "flox-empty-group",
        ("groupby", "resample"),
        "flox casts the NaN of an empty group to `True` in the extremes and the first and last "
        "elements of booleans, and to a number or a text in the first and last elements of integers "
        "and strings. Tessera gives NaN.",
        ("flox.groupby_reduce",),
        _selects_without_nan,
    ),
    KnownDifference(
        "flox-infinity",
        ("flox.groupby_reduce", "groupby", "resample"),
        "If a group contains an infinity, flox can give 0 or infinity as its variance, and NaN as "
        "its median or extreme. Its `cumsum` also spoils later groups. "
        "Tessera's results are those of xarray without flox.",
        ("flox.groupby_reduce",),
        _may_lose_infinity,
    ),
    KnownDifference(
        "flox-index",
        ("flox.groupby_reduce",),
        "flox's `argmin` and `argmax` give an arbitrary index for a group that contains NaN, and a "
        "time in place of an index for times. Tessera gives the index that NumPy gives.",
        ("flox.groupby_reduce",),
        _may_lose_index,
    ),
    KnownDifference(
        "flox-complex-variance",
        ("flox.groupby_reduce", "groupby", "resample"),
        "flox squares complex deviations instead of their absolute values. "
        "Tessera's variance is real, as NumPy's is.",
        ("flox.groupby_reduce",),
        _is_complex_variance,
    ),
    KnownDifference(
        "flox-cancellation",
        ("flox.groupby_scan", "groupby().cumsum"),
        "flox takes the cumulative sum of all groups and subtracts that of the earlier ones, so "
        "small numbers are lost after large ones. Tessera adds each group separately.",
        ("flox.groupby_scan",),
        lambda variables: _kind(variables) == "f" and "cumsum" in str(variables.get("func")),
    ),
    KnownDifference(
        "masked-median",
        ("dask.array.median",),
        "Dask's median of a masked array counts the masked elements. Tessera leaves them out.",
        ("dask.median",),
        lambda variables: _is_masked(variables.get("a")),
    ),
    KnownDifference(
        "masked-unique",
        ("dask.array.unique",),
        "Dask's `unique` returns the values that lie under a mask. "
        "Tessera returns one masked element for all of them, as NumPy does.",
        ("dask.unique",),
        lambda variables: _is_masked(variables.get("ar")),
    ),
    KnownDifference(
        "masked-padding",
        ("dask.array.pad",),
        "If a statistic has only masked elements, Dask pads with the value under its mask. "
        "Tessera's padding is masked there.",
        ("dask.pad_stats",),
        lambda variables: _is_masked(variables.get("array")),
    ),
    KnownDifference(
        "masked-matmul",
        ("dask.array.matmul", "@"),
        "NumPy's `matmul` multiplies the values under the masks, and joins the masks as if it worked "
        "element by element. Tessera leaves masked factors out, as `numpy.ma.dot` does.",
        ("dask.matmul",),
        lambda variables: _is_masked(variables.get("a")) or _is_masked(variables.get("b")),
    ),
    KnownDifference(
        "masked-push",
        ("dask.array.push",),
        "Without a limit, Dask carries forward the values under a mask, and drops the mask of all "
        "chunks but the first. Tessera keeps the mask, and carries only what is not masked.",
        ("dask.push",),
        lambda variables: _is_masked(variables.get("array")),
    ),
    KnownDifference(
        "histogram-weights",
        ("dask.array.histogram",),
        "NumPy adds the weights of a chunk in their own dtype, so booleans saturate and short "
        "integers wrap around. Tessera's sums have 64 bits.",
        ("dask.histogram",),
        _has_short_weights,
    ),
    KnownDifference(
        "interpolated-strings",
        ("interpolate_na",),
        "xarray's `interpolate_na` cuts each string to its first character. Tessera keeps them whole.",
        ("xarray.interp_na",),
        lambda variables: variables["self"].dtype.kind in "SU",
    ),
)
BY_NAME = {difference.name: difference for difference in DIFFERENCES}
