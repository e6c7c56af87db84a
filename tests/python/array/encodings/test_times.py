# SPDX-License-Identifier: Apache-2.0
"""datetime64 and timedelta64, with NumPy as the oracle."""

import datetime
import itertools
import operator

import numpy as np
import pandas as pd
import pytest
import tessera
import tessera.array as da
import zarr
from chunk_functions import chosen, copied
from places import Source

UNITS = ("Y", "M", "3M", "W", "D", "h", "15m", "s", "ms", "us", "ns")
RNG = np.random.default_rng(5)


def times(dtype, shape=(5, 7), limit=10**6):
    made = RNG.integers(-limit, limit, shape).astype(dtype)
    made[RNG.random(shape) < 0.15] = "NaT"
    return made


DATES, OTHER_DATES, DELTAS, OTHER_DELTAS = map(times, ("M8[s]", "M8[m]", "m8[ms]", "m8[s]"))
DATES[0], DELTAS[0], OTHER_DELTAS[1, :3] = np.arange(7) % 3, np.arange(7) - 4, 0


def lazy(x, chunks=(2, 3)):
    return da.from_array(x, chunks[: x.ndim]) if isinstance(x, np.ndarray) else x


def check(got, want):
    if isinstance(want, (tuple, list)):
        for pair in zip(got, want, strict=True):
            check(*pair)
        return
    assert type(got) is da.Array
    assert (got.dtype, got.shape) == (want.dtype, want.shape)
    np.testing.assert_array_equal(got.compute(), want, strict=True)


def agree(function, *operands):
    """The function gives NumPy's result, or raises TypeError as NumPy does."""
    try:
        with np.errstate(all="ignore"):
            want = function(*operands)
    except TypeError:
        with pytest.raises(TypeError):
            function(*map(lazy, operands))
    else:
        check(function(*map(lazy, operands)), want)


@pytest.mark.parametrize("kind", ["M8", "m8"])
def test_units_are_converted(kind):
    for old, new in itertools.product(UNITS, repeat=2):
        data = times(f"{kind}[{old}]", (9,), 250 if old in UNITS[:4] else 10**5)
        if {old, new} & set(UNITS[:3]) and kind == "m8" and "ns" in (old, new):
            continue  # NumPy's factor overflows
        agree(operator.methodcaller("astype", f"{kind}[{new}]"), data)


def test_every_day_of_eight_centuries_falls_into_its_month():
    days = np.arange("-0100", "0700", dtype="M8[D]")
    check(da.from_array(days, 10**5).astype("M8[M]"), days.astype("M8[M]"))
    months = np.unique(days.astype("M8[M]"))
    check(da.from_array(months).astype("M8[D]"), months.astype("M8[D]"))


@pytest.mark.parametrize("dtype", ["i8", "u1", "f8", "f4", "?", "M8[s]", "m8[D]", "m8", "U25", str])
def test_casts_to_and_from_other_kinds(dtype):
    for data in (DATES, DELTAS):
        agree(operator.methodcaller("astype", dtype), data)


def test_numbers_become_times():
    for data in (np.array([1.9, -1.9, np.nan, np.inf], "f4"), np.int8([-3, 4]), np.array([True])):
        agree(operator.methodcaller("astype", "m8[h]"), data)
    for dtype in ("i8", "f8", "i4", "m8[D]"):
        agree(operator.methodcaller("view", dtype), DATES)
    agree(operator.methodcaller("view", "M8[ns]"), np.arange(6))


BINARY = "add subtract multiply divide floor_divide remainder divmod minimum maximum fmin fmax"
COMPARING = "equal not_equal less less_equal greater greater_equal"


@pytest.mark.parametrize("name", [*BINARY.split(), *COMPARING.split(), "power", "hypot"])
def test_operations_of_two_operands(name):
    integers = RNG.integers(-3, 4, (5, 7)).astype("i2")
    floats = np.array([0.5, -2.25, 0, np.nan, np.inf, 3, 1e30])
    scalars = (3, -1.5, np.datetime64("1970-01-02"), np.timedelta64(7, "m"), np.timedelta64("NaT"))
    for x in (DATES, DELTAS):
        for y in (OTHER_DATES, OTHER_DELTAS, integers, floats, *scalars):
            agree(getattr(np, name), x, y)
            agree(getattr(np, name), y, x)


def test_unlike_kinds_are_unequal():
    for other in (np.nan, 3, "1970-01-01", DELTAS[0]):
        agree(operator.eq, DATES, other)
        agree(operator.ne, DATES, other)


def test_operations_of_one_operand():
    for name in [
        "negative",
        "positive",
        "abs",
        "sign",
        "isnat",
        "isnan",
        "isfinite",
        "isinf",
        "sqrt",
        "floor",
        "invert",
    ]:
        agree(getattr(np, name), DATES)
        agree(getattr(np, name), DELTAS)
    check(da.isnull(lazy(DATES)), np.isnat(DATES))
    with pytest.raises(TypeError, match="isnat"):
        da.isnat(da.ones(3))


def test_scalars_of_python_and_pandas():
    x, stamp = lazy(DATES), pd.Timestamp("1970-01-03 00:00:00.000000007")
    check(x - datetime.datetime(1970, 1, 2, 3), DATES - np.datetime64("1970-01-02T03", "us"))
    check(datetime.timedelta(hours=1) + x, DATES + np.timedelta64(3600 * 10**6, "us"))
    check(x > datetime.date(1970, 1, 2), np.datetime64("1970-01-02") < DATES)
    check(stamp - x, stamp.to_numpy() - DATES)
    check(stamp < x, stamp.to_numpy() < DATES)
    check(x + pd.Timedelta(5, "ns"), DATES + np.timedelta64(5, "ns"))
    check(
        da.where(x < stamp, x, pd.NaT),
        np.where(stamp.to_numpy() > DATES, DATES, np.datetime64("NaT")),
    )
    with pytest.raises(TypeError, match="time zone"):
        x - stamp.tz_localize("UTC")


@pytest.mark.filterwarnings("ignore:All-NaN")
@pytest.mark.parametrize("axis", [None, 0, -1])
def test_reductions_and_scans(axis):
    names = "min max nanmin nanmax argmin argmax nanargmax sum nansum mean ptp any all prod std"
    for name in (*names.split(), "cumsum", "count_nonzero", "sort"):
        for data in (DATES, DELTAS, DELTAS[:1]):
            agree(lambda x, name=name: getattr(np, name)(x, axis=axis), data)
    agree(lambda x: x.mean(axis, keepdims=True), DELTAS[:1, :4])


@pytest.mark.filterwarnings("ignore:All-NaN")
@pytest.mark.parametrize("axis", [None, 0, 1])
def test_medians_and_quantiles(axis):
    for data in (DATES, DELTAS, DELTAS[:1, :6]):
        agree(lambda x: np.median(x, axis, keepdims=True), data)
        agree(lambda x: np.quantile(x, [0, 0.3, 0.75, 1], axis), data)
        agree(lambda x: np.nanpercentile(x, 40, axis), data)
    agree(lambda x: np.nanmedian(x), DELTAS)


def test_sorting_and_searching():
    line, wanted = np.sort(DATES.ravel()), np.append(DATES[:2].ravel(), OTHER_DATES[0])
    agree(lambda x: np.argsort(x, kind="stable"), DATES)
    agree(lambda x: np.unique(x, True, True, True), DATES)
    for function in (np.searchsorted, np.isin, np.union1d, np.intersect1d, np.setdiff1d):
        agree(function, line, wanted)
    agree(lambda x, v: np.searchsorted(x, v, "right"), line, OTHER_DATES)
    agree(lambda x: np.diff(x, 2, axis=0), DATES)
    agree(lambda x: np.clip(x, np.datetime64("1970-01-01"), np.datetime64("1970-01-02")), DATES)
    agree(lambda x, y: np.where(x > y, x, y), DATES, OTHER_DATES)
    check(da.push(lazy(DATES), axis=0), pd.DataFrame(DATES).ffill().to_numpy())


def test_creation():
    day, hours = np.datetime64("2020-02-27"), np.timedelta64(7, "h")
    for args in (
        (day, day + 9),
        (day, day + 3, hours),
        (day + 3, day, -hours),
        (5 * hours,),
        (day, 4),
    ):
        check(da.arange(*args, chunks=4), np.arange(*args))
    check(
        da.arange("2020-01", "2020-03", dtype="M8[D]"),
        np.arange("2020-01", "2020-03", dtype="M8[D]"),
    )
    check(da.full((3, 2), day, chunks=2), np.full((3, 2), day))
    check(da.full(3, "NaT", "m8[s]"), np.full(3, "NaT", "m8[s]"))
    check(da.zeros_like(lazy(DATES)), np.zeros_like(DATES))
    check(da.ones(3, "m8[D]"), np.ones(3, "m8[D]"))
    check(da.asarray(["2001-01-01", "NaT"], "M8[h]"), np.array(["2001-01-01", "NaT"], "M8[h]"))
    check(da.from_array(DATES.astype(">M8[s]").T), DATES.T)
    check(da.from_array(Source(DATES), 3), DATES)
    assert da.empty(4, "M8[ns]").dtype == "M8[ns]"
    assert lazy(DATES)[0, 1].item() == datetime.datetime(1970, 1, 1, 0, 0, 1)


@pytest.mark.direct  # Dask mode leaves some of these calls to Dask
def test_an_operation_without_a_rule_raises():
    x = lazy(DELTAS)
    for refused in (
        da.fft.fft,
        da.cumprod,
        da.histogram,
        da.around,
        lambda x: x @ x.T,
        da.arange(5).take,
    ):
        with pytest.raises((TypeError, IndexError)):
            refused(x)


def test_a_view_and_its_integers_stay_apart(anywhere):
    x = lazy(DATES).persist()
    got = tessera.compute({"times": x, "counts": x.view("i8"), "selected": x[x > x[0, 0]]})[0]
    np.testing.assert_array_equal(got["times"], DATES, strict=True)
    np.testing.assert_array_equal(got["counts"], DATES.view("i8"), strict=True)
    np.testing.assert_array_equal(got["selected"], DATES[DATES[0, 0] < DATES], strict=True)
    assert x.name != x.view("i8").name


def test_functions_take_and_return_times(anywhere):
    x = lazy(DATES)
    check(da.map_blocks(chosen, da.isnat(x), x[:1], x), np.where(np.isnat(DATES), DATES[:1], DATES))
    check(da.blockwise(copied, "ij", x, "ij"), DATES)
    ends = np.pad(DATES, ((1, 1), (0, 0)), constant_values=np.datetime64("NaT"))
    check(da.overlap.overlap(x.rechunk({0: -1}), (1, 0), np.datetime64("NaT")), ends)
    check(x.map_overlap(copied, 1, boundary=np.datetime64("NaT")), DATES)
    np.testing.assert_array_equal(x.map_blocks(copied, dtype="M8[D]").compute(), DATES, strict=True)


@pytest.mark.parametrize("zarr_format", [2, 3])
def test_zarr_is_exchanged_with_zarr_python(tmp_path, zarr_format, anywhere):
    for i, data in enumerate((DATES, times("m8[15m]"))):
        ours, theirs = tmp_path / f"ours{i}", tmp_path / f"theirs{i}"
        lazy(data).to_zarr(ours, zarr_format=zarr_format)
        np.testing.assert_array_equal(zarr.open_array(ours)[...], data, strict=True)
        zarr.create_array(theirs, data=data, chunks=(3, 3), zarr_format=zarr_format)
        check(da.from_zarr(theirs), data)
    hours = times("m8[h]", (2, 7))
    lazy(hours).to_zarr(theirs, append_axis=0)
    np.testing.assert_array_equal(zarr.open_array(theirs)[5:], hours)
    for unfit in (DATES, DELTAS):
        with pytest.raises(TypeError):
            lazy(unfit).to_zarr(theirs, region=slice(5))


def test_no_date_is_among_numbers():
    dates, numbers = np.array([0, 1], "M8[s]"), [0, 1, np.nan]
    for invert in False, True:
        assert da.isin(da.asarray(dates), numbers, invert=invert).compute().tolist() == [invert] * 2
