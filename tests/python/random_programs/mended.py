# SPDX-License-Identifier: Apache-2.0
"""flox in memory, without the mistakes that `tessera._verify.known` lists.

A program that calls flox itself cannot switch it off. Here flox still does the grouping, but it gets
floats in place of the elements that it mishandles.
"""

import contextlib
from unittest import mock

import flox
import flox.xarray
import numpy as np

HUGE = 1e300  # stands in for infinity
groupby_reduce, groupby_scan = flox.groupby_reduce, flox.groupby_scan


def _of_times(x, by, func, options):
    ticks, is_date = x.view("i8"), x.dtype.kind == "M"
    origin = ticks.max() if is_date else 0
    numbers = np.where(np.isnat(x), np.nan, ticks - origin)
    func = "nanmax" if func == "max" else func  # NaT is the smallest time for flox
    made, *labels = groupby_reduce(numbers, *by, func=func, **options)
    if func == "count":
        return made, *labels
    whole = np.nan_to_num(np.floor(made) if is_date else made).astype("i8") + origin
    return np.where(np.isnan(made), np.array("NaT", x.dtype), whole.view(x.dtype)), *labels


def _with_infinities(x, by, func, options):
    made, *labels = groupby_reduce(x, *by, func=func, **options)
    if func.endswith(("var", "std")):
        # Of a group with enough members, the mean is infinite or NaN only if a member is.
        mean = groupby_reduce(x, *by, func=func[:-3] + "mean", **options | {"finalize_kwargs": {}})
        return np.where(np.isfinite(mean[0]), made, np.nan).astype(made.dtype), *labels
    finite = np.clip(x.astype("f8"), -HUGE, HUGE)
    found = groupby_reduce(finite, *by, func=func, **options | {"dtype": None})[0]
    # flox also gives NaN for a finite median whose neighbour is infinite.
    return np.where(abs(found) > HUGE / 4, found * np.inf, found).astype(made.dtype), *labels


def _index(x, by, func, options):
    if x.dtype.kind in "mM":
        x = np.where(np.isnat(x), np.nan, x.view("i8") - x.view("i8").max())
    if func.startswith("arg"):  # NaN is beyond all numbers
        beyond = 2 * HUGE if func == "argmax" else -2 * HUGE
        x = np.where(np.isnan(x), beyond, np.clip(x.astype("f8"), -HUGE, HUGE))
    return groupby_reduce(x, *by, func=func, **options)


def _complex_spread(x, by, func, options):
    x = np.where(np.isnan(x), complex(np.nan, np.nan), x)
    real, *labels = groupby_reduce(x.real, *by, func=func, **options)
    imaginary = groupby_reduce(x.imag, *by, func=func, **options)[0]
    return real + imaginary if func.endswith("var") else np.hypot(real, imaginary), *labels


def _reduce(x, *by, func, **options):
    kind, name = x.dtype.kind, func.removeprefix("nan")
    if kind in "fmM" and name.startswith("arg"):
        return _index(x, by, func, options)
    if kind == "c" and name in ("var", "std"):
        return _complex_spread(x, by, func, options)
    if kind in "mM" and name in ("count", "sum", "mean", "median", "quantile", "min", "max"):
        return _of_times(x, by, func, options)
    if kind == "f" and name in ("var", "std", "median", "min", "max") and np.isinf(x).any():
        return _with_infinities(x, by, func, options)
    if kind == "b" and name in ("min", "max", "first", "last"):
        x = x.astype("f4")
    return groupby_reduce(x, *by, func=func, **options)


def _scan(x, *by, func, **options):
    """flox subtracts the sums of earlier groups, which passes their NaT and infinities on."""
    if func != "nancumsum" or len(by) > 1 or np.ndim(by[0]) > 1:
        return groupby_scan(x, *by, func=func, **options)
    made = np.nancumsum(x, -1)
    for label in np.unique(by[0]):
        made[..., by[0] == label] = np.nancumsum(x[..., by[0] == label], -1)
    return made


@contextlib.contextmanager
def mended_flox():
    with (
        mock.patch.object(flox, "groupby_reduce", _reduce),
        mock.patch.object(flox, "groupby_scan", _scan),
        mock.patch.object(flox.xarray, "groupby_reduce", _reduce),
    ):
        yield
