# SPDX-License-Identifier: Apache-2.0
"""Group-by with flox's arguments gives what a loop over the groups gives in NumPy."""

import hashlib
import itertools
import os
import subprocess
import sys
import warnings

import numpy as np
import pandas as pd
import pytest
import tessera.array as da
from flox import groupby_reduce
from places import Source
from tessera._compat.flox.functions import groupby_scan

RNG = np.random.default_rng(5)
ROWS = 600
LABELS = {
    "short runs": np.arange(ROWS) // 2,
    "runs with gaps": np.arange(ROWS) // 31 * 2,
    "long runs": np.arange(ROWS) // 290,
    "cycle of runs": np.arange(ROWS) // 15 % 6,
    "scattered": RNG.integers(-1, 40, ROWS),
    "unlabelled ends": np.r_[[-1] * 130, np.arange(370) // 50, [-1] * 100],
}
CHUNKS = [(2, 40, 33), (1, 1, 35), (2, (0, 300, 7, 0, 293), 20)]
FUNCS = ["sum", "prod", "min", "max", "mean", "var", "std", "median", "argmax", "first", "last"]


def values(dtype="f8"):
    data = RNG.normal(1, 0.1, (2, ROWS, 35))
    data[RNG.random(data.shape) < 0.02] = np.nan
    return data.astype(dtype)


def of_line(func, line):
    known = line[~np.isnan(line)] if func.startswith("nan") else line
    return known[0 if func.endswith("first") else -1] if known.size else np.nan


def by_loop(data, labels, func, count):
    """The groups of the last axis."""
    found = np.full((*data.shape[:-1], count), np.nan)
    for group in np.unique(labels[labels >= 0]):
        members = np.flatnonzero(labels == group)
        part = data[..., members].astype("f8")
        if func.endswith(("first", "last")):
            found[..., group] = np.apply_along_axis(lambda line: of_line(func, line), -1, part)
        elif func == "nanargmax":
            found[..., group] = members[np.where(np.isnan(part), -1, part).argmax(-1)]
            found[..., group][np.isnan(part).all(-1)] = 0
        else:
            with warnings.catch_warnings(action="ignore"):
                made = getattr(np, func)(part, axis=-1)
            found[..., group] = members[made] if func == "argmax" else made
    return found


@pytest.mark.sample(2)
@pytest.mark.parametrize("name", LABELS)
def test_every_statistic_of_every_pattern(name):
    labels, count = LABELS[name], LABELS[name].max() + 2
    options = {"expected_groups": np.arange(count), "fill_value": np.nan, "min_count": 0}
    for i, func in enumerate(prefix + one for one in FUNCS for prefix in ("", "nan")):
        data = values("f4" if i % 5 == 0 else "f8")
        x = da.from_array(data, CHUNKS[i % 3]).swapaxes(1, 2)
        found, groups = groupby_reduce(x, labels, func=func, **options)
        assert groups.tolist() == list(range(count))
        expected = by_loop(data.swapaxes(1, 2), labels, func, count)
        if func == "prod":  # flox fills an empty group with 1 or NaN, depending on its method
            found, expected = (np.nan_to_num(one, nan=1) for one in (found.compute(), expected))
        np.testing.assert_allclose(found, expected, 1e-5 if i % 5 == 0 else 1e-10, err_msg=func)


@pytest.mark.parametrize("name", LABELS)
def test_scans_restart_in_each_group(name):
    data, labels = values()[0].T, LABELS[name]
    series = pd.DataFrame(data.T).groupby(labels)
    x = da.from_array(data, (20, 70))
    for func, expected in [("ffill", series.ffill()), ("bfill", series.bfill())]:
        np.testing.assert_array_equal(groupby_scan(x, labels, func=func), expected.T)
    expected = pd.DataFrame(np.nan_to_num(data.T)).groupby(labels).cumsum()
    np.testing.assert_allclose(groupby_scan(x, labels, func="nancumsum"), expected.T)


def test_source_is_read_once_and_the_result_is_the_same_everywhere(anywhere):
    source = Source(values())
    labels = LABELS["cycle of runs"]
    x = da.from_array(source, CHUNKS[0]).swapaxes(1, 2)
    made = groupby_reduce(x, labels, func="nansum", min_count=2)[0]
    assert source.count == 0
    found = made.compute()
    assert source.count == (source.data.size if anywhere == "embedded" else 0)
    np.testing.assert_array_equal(found, made.compute(scheduler="threads"))
    np.testing.assert_allclose(found, by_loop(source.data.swapaxes(1, 2), labels, "nansum", 6))


def test_plan_does_not_grow_with_the_groups():
    x = da.ones((40000, 50), chunks=(100, 50)).T
    for length in (3, 30, 3000):
        made = groupby_reduce(x, np.arange(40000) // length, func="mean")[0]
        assert len(made.explain().splitlines()) < 40


@pytest.mark.parametrize(
    ("options", "error", "words"),
    [
        ({"func": "quantile"}, ValueError, "pass `q`"),
        ({"func": "quantile", "finalize_kwargs": {"q": 2}}, ValueError, "0"),
        ({"func": "sum", "method": "quick"}, ValueError, "quick"),
        ({"func": "sum", "isbin": True}, ValueError, "edges"),
        ({"func": "sum", "axis": 3}, IndexError, "3"),
    ],
)
def test_wrong_arguments_are_named(options, error, words):
    with pytest.raises(error, match=words):
        groupby_reduce(da.ones(4), [1, 0, 1, 0], **options)
    with pytest.raises(ValueError, match="does not match"):
        groupby_reduce(da.ones(4), [1, 0, 1], func="sum")


@pytest.mark.parametrize("axis", [0, 1, 2])
@pytest.mark.parametrize("dtype", ["f2", "f4", "f8"])
def test_long_variance_without_nan_keeps_its_digits(axis, dtype):
    data = (np.moveaxis(values(), 1, axis) + (1e8 if dtype == "f8" else 0)).astype(dtype)
    data[(slice(None),) * axis + (slice(70),)] = np.nan
    found = da.nanstd(da.from_array(data, 33), axis, keepdims=axis == 1, ddof=1)
    expected = np.nanstd(data.astype("f8"), axis, keepdims=axis == 1, ddof=1)
    assert found.dtype == dtype
    np.testing.assert_allclose(found, expected, 1e-3 if dtype == "f2" else 1e-6)


def test_variance_with_an_infinity_is_nan():
    assert np.isnan(groupby_reduce(da.array([1, 2, np.inf]), [0, 0, 0], func="var")[0])


def test_times_skip_or_spread_nat():
    times = np.array([5, "NaT", 9, 2, 4, "NaT"], "m8[s]")
    labels, nat = [0, 0, 0, 1, 1, 2], np.timedelta64("NaT")
    for func, expected in {
        "nanmin": [5, 2, nat],
        "min": [nat, 2, nat],
        "nanmax": [9, 4, nat],
        "nanmean": [7, 3, nat],
        "nanlast": [9, 4, nat],
    }.items():
        found = groupby_reduce(da.from_array(times, 2), labels, func=func)[0]
        np.testing.assert_array_equal(found, np.array(expected, "m8[s]"), func)


def check_wide_rows():
    """Compare sums and moments of rows that are longer than a tile; return a digest of them."""
    rng, digest = np.random.default_rng(8), hashlib.sha256()
    labels = np.repeat([0, 1, -1, 2, 0, 1], [1, 7, 2, 37, 4, 3])
    for dtype in ("f4", "f8", "i2", "u8", "bool"):
        data = (rng.random((2051, labels.size)) * 50).astype("u1" if dtype == "bool" else dtype)
        data = data > 20 if dtype == "bool" else data
        if dtype[0] == "f":
            data[rng.random(data.shape) < 0.02] = np.nan
        x = da.from_array(np.ascontiguousarray(data.T), (50, -1)).T
        for func in ("sum", "nansum", "mean", "nanmean", "var", "nanvar"):
            found = groupby_reduce(x, labels, func=func, expected_groups=np.arange(3))[0].compute()
            np.testing.assert_allclose(found, by_loop(data, labels, func, 3), 1e-6, 1e-9)
            digest.update(np.nan_to_num(found).tobytes())
    return digest.hexdigest()


def zones(rng):
    """Return a map with runs of many lengths, and with scattered and unlabelled regions."""
    lengths = np.r_[1:60, 2500, [1] * 4200, 4200, rng.integers(1, 30, 400)]
    groups = rng.integers(-1, 9, len(lengths))
    groups[lengths == 4200] = -1
    return np.repeat(groups, lengths)[: 170 * 101].reshape(170, 101)


def zonal_values(rng, dtype, shape):
    if dtype == "bool":
        return rng.random(shape) < 0.5
    if dtype[0] in "iu":
        limits = np.iinfo(dtype)
        data = rng.integers(limits.min, limits.max, shape, dtype) | 1
        data[1], data[2] = limits.max, limits.min
        return data
    data = rng.normal(1, 0.01, shape)
    data = data * np.exp(1j * rng.random(shape)) if dtype[0] == "c" else data
    data[1][rng.random(shape[1:]) < 0.3] = np.nan
    data[2, :60] = data[2, -9:] = np.nan
    return data.astype(dtype)


def of_zone(func, data, is_member):
    part = data[:, is_member]
    part = part.astype(np.result_type(part, np.float64)) if part.dtype.kind in "fc" else part
    if func.endswith(("first", "last")):
        return np.array([of_line(func, line) for line in part])
    made = getattr(np, func)(part, axis=1)
    return np.nonzero(is_member)[-1][made] if "arg" in func else made


def check_zones(dtypes=("f4", "f8")):
    """Compare the statistics of zones on the last two axes; return a digest of them."""
    rng, digest = np.random.default_rng(3), hashlib.sha256()
    labels = zones(rng)
    names = [name for name in (*FUNCS, "argmin") if name != "median"]
    for dtype in dtypes:
        data = zonal_values(rng, dtype, (3, *labels.shape))
        funcs = names + ["nan" + name for name in names if dtype[0] == "f"]
        for func, chunks in itertools.product(funcs, [-1, (2, 90, 67)]):
            x = da.from_array(data, chunks)
            found = groupby_reduce(x, labels, func=func, expected_groups=np.arange(8))[0].compute()
            expected = np.stack([of_zone(func, data, labels == i) for i in range(8)], -1)
            if found.dtype.kind in "fc":
                tolerance = max(np.finfo(found.dtype).eps, 1e-11)
                np.testing.assert_allclose(found, expected, tolerance, err_msg=func)
            else:
                np.testing.assert_array_equal(found, expected, func)
            digest.update(np.nan_to_num(found).tobytes())
    return digest.hexdigest()


@pytest.mark.parametrize("dtype", ["bool", "i1", "u2", "i4", "i8", "u8", "f2", "f4", "f8", "c16"])
def test_zonal_statistics(dtype):
    check_zones([dtype])


def test_zonal_statistics_have_the_same_bits_on_any_workers(anywhere):
    rng = np.random.default_rng(4)
    labels = zones(rng)
    x = da.from_array(zonal_values(rng, "f8", (40, *labels.shape)), (-1, 100, -1))
    for func in ("nanmean", "nanvar"):
        made = groupby_reduce(x, labels, func=func)[0]
        np.testing.assert_array_equal(made.compute(), made.compute(scheduler="synchronous"))


def test_runs_of_special_values_do_not_affect_their_neighbours():
    x = da.from_array(np.repeat([0.1, np.inf, 1e308, np.nan, -0.0], 21), -1)
    labels = np.arange(105) // 21
    for func, expected in {
        "var": [0, np.nan, 0, np.nan, 0],
        "nanvar": [0, np.nan, 0, np.nan, 0],
        "nansum": [2.1, np.inf, np.inf, 0, 0],
        "nanmin": [0.1, np.inf, 1e308, np.nan, 0],
        "nanlast": [0.1, np.inf, 1e308, np.nan, 0],
        "nanargmax": [0, 21, 42, -1, 84],
    }.items():
        np.testing.assert_allclose(da.groupby(x, labels, func, groups=5), expected, err_msg=func)


@pytest.mark.thorough
@pytest.mark.parametrize("check", [check_wide_rows, check_zones])
def test_each_instruction_set_gives_the_same_bits(check):
    code = [sys.executable, "-c", f"import test_groups; print(test_groups.{check.__name__}())"]
    path = os.pathsep.join([os.path.dirname(__file__), *sys.path])
    for isa in ("baseline", "avx2"):
        environment = os.environ | {"TESSERA_ISA": isa, "PYTHONPATH": path}
        assert subprocess.check_output(code, env=environment, text=True).strip() == check()


@pytest.mark.parametrize("shape", [(2, 48, 9001), (700, 48, 9), (1, 48, 45_001)])
@pytest.mark.parametrize("func", ["mean", "nanmean", "var", "max", "prod"])
def test_large_tasks_are_divided_into_blocks(shape, func):
    a = np.random.default_rng(0).random(shape)
    labels = np.arange(48) // 5 % 4
    expected = np.stack([getattr(np, func)(a[:, labels == i], axis=1) for i in range(4)], axis=1)
    for rows, given in (48, labels), (2, labels), (24, da.from_array(labels, 24)):
        x = da.groupby(da.from_array(a, (-1, rows, -1)), given, func, axis=1, groups=4)
        np.testing.assert_allclose(x.compute(), expected, rtol=1e-12)
