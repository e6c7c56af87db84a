# SPDX-License-Identifier: Apache-2.0
"""Times and 64-bit integers are neither rounded by a float nor wrapped by a sum or a difference.

Where NumPy itself would wrap, the expected values come from Python's integers.
"""

import math
from fractions import Fraction

import flox
import numpy as np
import pytest
import tessera.array as da
import xarray as xr
from numpy.testing import assert_array_equal

NAT = -(2**63)
LABELS = {
    "runs": np.arange(14) // 4,
    "mixed": np.array([0, 1, 2, 0, 1, 0, 3, 0, 1, 2, 0, 1, -1, 2]),
}


def counts(spread, has_nat):
    """Three rows of counts. Narrow ones differ only in digits that a float does not have."""
    rng = np.random.default_rng(7)
    if spread == "wide":
        values = rng.integers(NAT + 1, -NAT - 1, (3, 14), endpoint=True)
        values[0, :4] = NAT + 1, -NAT - 1, -NAT - 1, -NAT - 2
    else:
        values = rng.integers(0, 50, (3, 14)) + np.array([[2**60], [-(2**60)], [-25]])
    if has_nat:
        values[1, [1, 6]] = values[2, 8:] = NAT
    return values


def rounded(value, kind):
    return math.floor(value) if kind == "M" else math.trunc(value)


def expected(name, members, kind):
    """A statistic of a list of counts."""
    known = sorted(x for x in members if x != NAT)
    if name.removeprefix("nan") == "sum":
        return sum(known) if name == "nansum" or len(known) == len(members) else NAT
    if not known or (len(known) < len(members) and not name.startswith("nan")):
        return NAT
    middle = known[(len(known) - 1) // 2 : len(known) // 2 + 1]
    used = known if name.endswith("mean") else middle
    return rounded(Fraction(sum(used), len(used)), kind)


def grouped(values, labels, func, is_lazy=False, **options):
    by = da.from_array(labels, 5) if is_lazy else labels
    x = da.from_array(values, (2, 5))
    return flox.groupby_reduce(x, by, func=func, expected_groups=np.arange(4), **options)[0]


@pytest.mark.parametrize("spread", ["narrow", "wide"])
@pytest.mark.parametrize("has_nat", [False, True])
@pytest.mark.parametrize(
    ("layout", "is_lazy"), [("runs", False), ("mixed", False), ("mixed", True)]
)
def test_grouped_statistics_of_times_are_exact(spread, has_nat, layout, is_lazy):
    values, labels = counts(spread, has_nat), LABELS[layout]
    cases = [("M", "mean"), ("m", "mean"), ("m", "median"), *[("m", "sum")] * (spread == "narrow")]
    for kind, name in [*cases, *((kind, f"nan{name}") for kind, name in cases)]:
        found = grouped(values.view(f"{kind}8[ns]"), labels, name, is_lazy)
        want = [
            [expected(name, row[labels == g].tolist(), kind) for g in range(4)] for row in values
        ]
        assert found.dtype == f"{kind}8[ns]"
        assert found.compute().view("i8").tolist() == want, name


@pytest.mark.sample(10)
@pytest.mark.parametrize("kind", "Mm")
@pytest.mark.parametrize("name", ["quantile", "nanquantile"])
@pytest.mark.parametrize(
    ("layout", "is_lazy"), [("runs", False), ("mixed", False), ("mixed", True)]
)
def test_grouped_quantiles_of_times_are_those_of_numpy(anywhere, kind, name, layout, is_lazy):
    values, labels, q = (
        counts("narrow", True).view(f"{kind}8[ns]"),
        LABELS[layout],
        [0, 0.3, 0.5, 1],
    )
    found = grouped(values, labels, name, is_lazy, finalize_kwargs={"q": q}).compute()
    for row, group in np.ndindex(3, 4):
        members = values[row, labels == group]
        members = members[~np.isnat(members)] if name == "nanquantile" else members
        want = np.quantile(members, q) if members.size else np.full(4, "NaT", values.dtype)
        assert_array_equal(found[:, row, group], want, strict=True)


@pytest.mark.parametrize("labels", [None, [0, 0, 1, 1], [0, 1, 1, 0]])
def test_a_quantile_lies_between_times_that_are_centuries_apart(labels):
    ends = np.array(["1700-01-01", "2200-01-01"], "M8[ns]")
    low, high = ends.view("i8").tolist()
    q = [0, 0.25, 0.5, 0.75, 1]
    if labels is None:
        found = da.quantile(da.from_array(ends, 1), q).compute()
    else:
        x = xr.DataArray(da.from_array(np.tile(ends, 2), 3), {"g": ("t", labels)}, "t")
        found = x.groupby("g").quantile(q).isel(g=0).values
    assert found.view("i8").tolist() == [low + (high - low) * i // 4 for i in range(5)]


@pytest.mark.parametrize("use_flox", [False, True])
def test_yearly_means_of_three_centuries_of_dates(use_flox):
    dates = np.arange("1700", "2021", dtype="M8[M]").astype("M8[ns]")
    x = xr.DataArray(da.from_array(dates, 1000), {"time": dates})
    with xr.set_options(use_flox=use_flox):
        found = x.groupby("time.year").mean().values, x.resample(time="YS").mean().values
    want = [sum(year) // 12 for year in dates.view("i8").reshape(-1, 12).tolist()]
    assert [one.view("i8").tolist() for one in found] == [want, want]


@pytest.mark.parametrize("name", ["argmin", "argmax", "nanargmin", "nanargmax"])
def test_grouped_extremes_of_times_are_found_among_close_values(name):
    values, labels = counts("narrow", True), LABELS["runs"]
    found = grouped(values.view("M8[ns]"), labels, name).compute()
    for row, group in np.ndindex(3, 4):
        places = np.flatnonzero(labels == group)
        if name.startswith("nan"):
            places = places[values[row, places] != NAT]
        find = getattr(np, name.removeprefix("nan"))
        want = places[find(values[row, places].view("M8[ns]"))] if places.size else 0
        assert found[row, group] == want


@pytest.mark.parametrize("name", ["mean", "median"])
@pytest.mark.parametrize("spread", ["narrow", "wide"])
def test_the_mean_of_long_durations_does_not_wrap(name, spread):
    values = counts(spread, True)
    found = getattr(da, name)(da.from_array(values.view("m8[ns]"), (2, 5)), axis=1).compute()
    assert found.view("i8").tolist() == [expected(name, row, "m") for row in values.tolist()]


@pytest.mark.sample(18)
@pytest.mark.parametrize("dtype", ["M8[ns]", "M8[D]", "m8[ns]"])
@pytest.mark.parametrize("axis", [None, 0, 1])
@pytest.mark.parametrize("has_nat", [False, True])
def test_masked_times_are_reduced_without_their_masked_elements(anywhere, dtype, axis, has_nat):
    values = counts("narrow", has_nat).view(dtype)[:, :7]
    mask = np.arange(21).reshape(3, 7) % 4 == 1
    mask[:, 2] = True
    x = da.ma.masked_array(da.from_array(values, (2, 3)), mask)
    lines = [(values.ravel(), mask.ravel())]
    if axis is not None:
        lines = list(zip(*(np.moveaxis(one, axis, 1) for one in (values, mask)), strict=True))
    names = ["min", "max", "ptp", "any", *["sum", "mean", "median"] * (dtype[0] == "m")]
    for name in names:
        found = np.ma.ravel(getattr(da, name)(x, axis=axis).compute())
        masks_nat = name == "mean" and axis is not None  # as numpy.ma does
        gaps = [m.all() or (masks_nat and np.isnat(line[~m]).any()) for line, m in lines]
        assert np.ma.getmaskarray(found).tolist() == gaps
        kept = [line[~m] for (line, m), is_gap in zip(lines, gaps, strict=True) if not is_gap]
        want = np.array([getattr(np, name)(line) for line in kept])
        assert_array_equal(found.compressed(), want, name, strict=True)
    for name in "argmin", "argmax":
        want = [
            0 if hidden.all() else np.flatnonzero(~hidden)[getattr(np, name)(line[~hidden])]
            for line, hidden in lines
        ]
        assert np.ravel(getattr(x, name)(axis=axis).compute()).tolist() == want


@pytest.mark.parametrize("name", ["min", "max", "nanmin", "nanmax", "sum"])
def test_reductions_of_times_take_where_and_initial(name):
    values, initial = counts("narrow", True).view("m8[ns]"), np.timedelta64(2**60 + 31, "ns")
    options = {"axis": 1, "where": np.arange(14) % 3 == 0, "initial": initial}
    found = getattr(da, name)(da.from_array(values, (2, 5)), **options)
    assert_array_equal(found.compute(), getattr(np, name)(values, **options), strict=True)
    with pytest.raises(TypeError, match="not supported for datetime64"):
        da.sum(da.from_array(values.view("M8[ns]")), where=options["where"])


@pytest.mark.parametrize(
    ("dtype", "boundary"),
    [
        ("i8", 2**62 + 1),
        ("i8", np.int64(NAT + 1)),
        ("u8", 2**64 - 1),
        ("c16", 1 + 2j),
        ("f8", 2**60),
    ],
)
def test_a_boundary_keeps_all_of_its_digits(anywhere, dtype, boundary):
    values = np.arange(12, dtype=dtype).reshape(3, 4)
    found = da.overlap.overlap(da.from_array(values), {0: 1, 1: 2}, {0: "nearest", 1: boundary})
    want = np.full((5, 8), boundary, dtype)
    want[:, 2:-2] = np.pad(values, ((1, 1), (0, 0)), "edge")
    assert_array_equal(found.compute(), want, strict=True)


def test_a_boundary_that_does_not_fit_is_refused():
    with pytest.raises(OverflowError):
        da.overlap.overlap(da.arange(4, chunks=2), 1, 2**63)


@pytest.mark.parametrize("dtype", ["i8", "u8", "i2"])
@pytest.mark.parametrize("q", [1, [0, 1]])
def test_the_quantiles_0_and_1_of_integers_are_elements(dtype, q):
    values = (np.iinfo(dtype).max - np.arange(12, dtype=dtype)).reshape(3, 4)
    found = da.quantile(da.from_array(values, 2), q, axis=0)
    assert_array_equal(found.compute(), np.quantile(values, q, axis=0), strict=True)


@pytest.mark.parametrize("dtype", ["i8", "u8"])
@pytest.mark.parametrize(("name", "exact"), [("sum", sum), ("prod", math.prod)])
def test_grouped_integers_do_not_wrap_if_the_result_is_a_float(dtype, name, exact):
    groups = [[2**62] * 5, [2**53 + 1, 1], [-(2**40) + 1, 3] if dtype == "i8" else [7, 3]]
    labels = [number for number, group in enumerate(groups) for _ in group]
    values = da.from_array(np.array([one for group in groups for one in group], dtype), chunks=2)
    x = xr.DataArray(values, dims="t", coords={"g": ("t", labels)})
    made = getattr(x.groupby("g"), name)(min_count=1)
    assert_array_equal(made.values, [float(exact(group)) for group in groups], strict=True)
