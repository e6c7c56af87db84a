# SPDX-License-Identifier: Apache-2.0
"""Times that do not fit 64 bits raise OverflowError. Python's integers give the expected values."""

import datetime
import itertools
import operator

import numpy as np
import pytest
import tessera.array as da
from numpy.testing import assert_array_equal

MOST, NAT = 2**63 - 1, -(2**63)
COUNTS = [0, 1, -2, 2**62, -(2**62), MOST, -MOST, NAT]
LATE = np.array(["2000-01-01", "2300-01-01"], "M8[D]")
EARLY = np.array(["2020-01-01", "2021-01-01"], "M8[ns]")


def durations(*counts, unit="ns"):
    return da.from_array(np.array(counts, "i8").view(f"m8[{unit}]"), chunks=2)


def assert_exact(x, expected):
    """None stands for NaT."""
    if any(abs(count or 0) > MOST for count in expected):
        with pytest.raises(OverflowError, match="coarser unit"):
            x.compute()
    else:
        found = np.ravel(x.compute()).view("i8").tolist()
        assert found == [NAT if count is None else count for count in expected]


@pytest.mark.parametrize("function", [operator.add, operator.sub, operator.mul])
def test_arithmetic_is_exact_or_raises(function):
    for a, b in itertools.product(COUNTS, COUNTS):
        is_factor = function is operator.mul
        expected = None if a == NAT or (b == NAT and not is_factor) else function(a, b)
        right = da.from_array(np.array([b, b])) if is_factor else durations(b)
        assert_exact(function(durations(a, a), right), [expected] * 2)
        assert_exact(function(durations(a, a), right[0]), [expected] * 2)


@pytest.mark.parametrize(
    "counts",
    [
        (MOST, 1),
        (-MOST, -1),
        (MOST, MOST, -MOST),
        (MOST,) * 4 + (4,),
        (MOST, -1, 1),
        (5, NAT, MOST),
    ],
)
def test_sums_are_exact_or_raise(counts):
    sums = [None if NAT in counts[:n] else sum(counts[:n]) for n in range(1, len(counts) + 1)]
    x = durations(*counts)
    assert_exact(x.sum(), sums[-1:])
    assert_exact(da.nansum(da.stack([x, x]), axis=1), sums[-1:] * 2)
    assert_exact(x.sum(where=np.arange(len(counts)) < 2), sums[1:2])
    assert_exact(x.cumsum(0), sums)


def test_a_mean_fits_even_if_the_sum_does_not():
    assert_exact(durations(MOST, MOST - 2, MOST - 4).mean(), [MOST - 2])


@pytest.mark.parametrize(
    "function",
    [
        lambda x: x.astype("M8[ns]"),
        lambda x: x.astype("M8[Y]").astype("M8[ns]"),
        lambda x: x.astype("M8[M]").astype("M8[ns]"),
        lambda x: x > EARLY[0],
        lambda x: x == EARLY,
        lambda x: x - EARLY,
        lambda x: x + np.timedelta64(1, "ns"),
        lambda x: da.maximum(x, EARLY),
        lambda x: da.concatenate([x, EARLY]),
        lambda x: da.stack([da.asarray(EARLY), x]),
        lambda x: da.where([True, True], x, EARLY),
        lambda x: da.isin(x, EARLY),
        lambda x: da.searchsorted(da.asarray(EARLY), x),
        lambda x: da.clip(da.asarray(EARLY), None, LATE[1]),
        lambda x: da.asarray(EARLY) < datetime.datetime(2300, 1, 1),
        lambda x: da.asarray(LATE.astype("M8[Y]"), "M8[ns]"),
        lambda x: da.full(2, np.datetime64("2300"), "M8[ns]"),
        lambda x: da.pad(da.asarray(EARLY), 1, constant_values=LATE[1]),
        lambda x: da.insert(da.asarray(EARLY), 0, LATE[1]),
        lambda x: da.arange(LATE[1], LATE[1] + np.timedelta64(1, "D"), np.timedelta64(2**45, "ns")),
        lambda x: da.diff(durations(MOST, -MOST)),
        lambda x: da.ptp(durations(MOST, -MOST)),
        lambda x: da.outer(durations(MOST), [2]),
        lambda x: da.ma.masked_array(durations(MOST, MOST, 1), [0, 0, 1]).sum(),
        lambda x: x.map_blocks(np.copy).astype("M8[ns]"),
        lambda x: x[x > LATE[0]].astype("M8[ns]"),
    ],
)
def test_every_operation_notices_an_overflow(function):
    with pytest.raises(OverflowError):
        function(da.from_array(LATE, chunks=1)).compute()


def test_an_assigned_date_must_fit():
    x = da.from_array(EARLY)
    with pytest.raises(OverflowError):
        x[0] = LATE[1]
        x.compute()


def test_elements_that_are_left_out_cannot_overflow():
    x = durations(MOST, 1)
    assert_exact(da.add(x, x, where=np.array([False, True]))[1], [2])
    hidden = da.ma.masked_array(da.stack([x, x]), [[True, True], [True, False]])
    assert (hidden.max(1) - hidden.min(1)).compute().tolist() == [None, 0]


@pytest.mark.parametrize(("old", "new"), [("D", "Y"), ("D", "M"), ("ns", "M"), ("s", "D")])
def test_the_extreme_dates_have_coarser_units(old, new):
    dates = np.array([MOST, -MOST + 2**21, 2**62 + 1, NAT]).view(f"M8[{old}]")
    assert_array_equal(da.from_array(dates).astype(f"M8[{new}]"), dates.astype(f"M8[{new}]"))


def test_months_that_do_not_fit_days_raise():
    with pytest.raises(OverflowError):
        da.from_array(np.array([2**60]).view("M8[M]")).astype("M8[D]").compute()
