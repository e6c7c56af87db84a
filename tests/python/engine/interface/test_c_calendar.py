# SPDX-License-Identifier: Apache-2.0
"""The functions of calendar.h beside cftime."""

import contextlib

import cftime
import numpy as np
import pytest
import xarray as xr
from c_library import DTYPES, LibraryError, Session, call
from time_spellings import DATES, MISREAD, OTHERS, TIMES, ZONES

pytestmark = pytest.mark.filterwarnings("ignore::cftime.CFWarning")

CALENDARS = [
    "standard",
    "Gregorian",
    "proleptic_gregorian",
    "julian",
    "noleap",
    "365_day",
    "all_leap",
    "366_day",
    "360_day",
]
DAYS = "days since 2000-01-01"
I64, F64 = DTYPES.index("i8"), DTYPES.index("f8")
NAT = np.iinfo("i8").min


@pytest.fixture
def c():
    with contextlib.closing(Session()) as session:
        yield session


def decode(c, times, units, calendar=None):
    dates = np.full((len(times), 7), -1, "i4")
    c.check("time_decode", c.array(times), units, calendar, dates, len(times))
    return dates.tolist()


def encode(c, dates, units, calendar=None, dtype=F64):
    return c.compute("time_encode", c, np.array(dates, "i4"), len(dates), units, calendar, dtype)


def labels(c, times, units, calendar, period):
    groups = np.array(-1)
    found = c.compute("time_labels", c.array(times), units, calendar, period, groups)
    return found.tolist(), groups


def fields(dates):
    return [
        [x.year, x.month, x.day, x.hour, x.minute, x.second, 1000 * x.microsecond] for x in dates
    ]


@pytest.mark.parametrize("calendar", CALENDARS)
@pytest.mark.parametrize("origin", ["1-1-1", "1582-10-04 18:00", "1900-02-28", "-0100-03-01"])
def test_dates_are_those_of_cftime(c, calendar, origin):
    units = f"days since {origin}"
    times = np.r_[-800:800, np.random.default_rng(0).uniform(-1e6, 1e6, 300) // 2**-10 * 2**-10]
    dates = cftime.num2date(times, units, calendar)
    assert decode(c, times, units, calendar) == fields(dates)
    np.testing.assert_array_equal(encode(c, fields(dates), units, calendar), times)
    other = "microseconds since 1970-01-01"
    found = c.compute("time_convert", c.array(times), units, calendar, other, I64)
    np.testing.assert_array_equal(found, cftime.date2num(dates, other, calendar))


@pytest.mark.parametrize("hour", [0, 6])
def test_the_default_dtype_is_that_of_cftime(c, hour):
    dates = [cftime.datetime(1999, 12, 1), cftime.datetime(2004, 2, 29, hour)]
    found = encode(c, fields(dates), DAYS, dtype=0)
    np.testing.assert_array_equal(found, cftime.date2num(dates, DAYS), strict=True)


@pytest.mark.parametrize("calendar", CALENDARS)
@pytest.mark.parametrize("year", [1, 1584, 2000])
def test_labels_follow_the_dates(c, calendar, year):
    times, units = np.arange(20_000, -20_000, -23), f"hours since {year}-01-01"
    dates = cftime.num2date(times, units, calendar)
    table = np.array(fields(dates))
    seasons = np.array([0, 0, 1, 1, 1, 2, 2, 2, 3, 3, 3, 0])
    ranks = [np.unique(table[:, :n], axis=0, return_inverse=True)[1].ravel() for n in (1, 2, 3)]
    days = np.array([x.dayofyr - 1 for x in dates])
    periods = [
        *ranks,
        seasons[table[:, 1] - 1],
        table[:, 1] - 1,
        table[:, 2] - 1,
        days,
        table[:, 3],
    ]
    for period, expected in enumerate(periods):
        assert labels(c, times, units, calendar, period) == (expected.tolist(), expected.max() + 1)


@pytest.mark.parametrize(
    ("units", "calendar"),
    [
        ("Hours Since 1990-1-1 0:0:0", "standard"),
        ("hr since 1990-01-01T06:30:00Z", "standard"),
        ("  min  since  1990-01-01 06:30:15.25 UTC ", "standard"),
        ("s since 1990-01-01 00:00:00 -06:00", "julian"),
        ("ms since 1990-01-01T00:00:00+0530", "360_day"),
        ("d since 1582-10-15 00:00 +01", "standard"),
        ("hours since 1800-01-01 00:00:0.0 0:00", "standard"),
        ("months since 0000-02-30", "360_day"),
        ("common_years since 0-1-1", "noleap"),
        ("days since 0000-02-29", "proleptic_gregorian"),
        ("seconds since 1972-01-01", "tai"),
    ],
)
@pytest.mark.parametrize("dtype", ["u1", "i4", "f4", "f8"])
def test_units_have_many_forms(c, units, calendar, dtype):
    times = np.array([0, 1 / 3, 1, 200.1]).astype(dtype)
    assert decode(c, times, units, calendar) == fields(cftime.num2date(times, units, calendar))


def test_short_forms_that_cftime_lacks(c):
    assert decode(c, [0], "days since 1992-10-8 15:15 -6:00") == [[1992, 10, 8, 21, 15, 0, 0]]
    assert decode(c, [0], "days since 1992-10-8 15") == [[1992, 10, 8, 15, 0, 0, 0]]
    assert decode(c, [10**18 + 1], "nanoseconds since 1970") == [[2001, 9, 9, 1, 46, 40, 1]]


def dates_of_xarray(units, calendar):
    try:
        (date,) = xr.coding.times.decode_cf_datetime(np.array([1]), units, calendar)
    except ValueError, TypeError, OverflowError:
        return None
    return fields([date.astype("M8[us]").item() if isinstance(date, np.datetime64) else date])


@pytest.mark.filterwarnings("ignore")
@pytest.mark.parametrize("calendar", ["standard", "proleptic_gregorian", "noleap"])
def test_a_reference_date_means_what_it_does_in_xarray_or_warns(c, capfd, calendar):
    origins = [date + time for date in DATES for time in ("", " 04:05:06", "T04:05Z")]
    origins += [DATES[0] + time for time in TIMES]
    origins += [DATES[0] + time + zone for time in ("", " 04:05:06") for zone in ZONES]
    for origin in sorted({*origins, *OTHERS} - MISREAD):
        if expected := dates_of_xarray(units := f"hours since {origin}", calendar):
            found = decode(c, [1], units, calendar)
            assert "ambiguous" in capfd.readouterr().err or found == expected, units


def test_only_ambiguous_reference_dates_warn(c, capfd):
    for origin in [
        "20010102",
        "2 Jan 2001",
        "2001-01-02_03:00:00",
        "1-1-1 00:00:0.0",
        "1800-1-1 0:0:0 0:00",
    ]:
        decode(c, [0], f"days since {origin}")
    assert not capfd.readouterr().err
    assert decode(c, [0], "days since 2000-1-1 3:00 EST") == [[2000, 1, 1, 3, 0, 0, 0]]
    assert "2000-01-01 03:00:00 UTC" in capfd.readouterr().err


@pytest.mark.parametrize("origin", sorted(MISREAD))
def test_a_reference_date_that_xarray_misreads_is_refused(c, origin):
    with pytest.raises(LibraryError, match="not of the form"):
        decode(c, [0], f"days since {origin}")


def test_rounding_errors_do_not_change_the_day(c):
    times = 31 + np.arange(-20, 20) * 1e-12
    assert decode(c, times, DAYS) == fields(cftime.num2date(times, DAYS))


@pytest.mark.parametrize(("missing", "dtype"), [(np.nan, F64), (NAT, I64)])
def test_missing_times_stay_missing(c, capfd, missing, dtype):
    assert decode(c, [missing], DAYS) == [[0] * 7]
    np.testing.assert_array_equal(encode(c, [[0] * 7], DAYS, None, dtype), [missing])
    assert labels(c, [[800, missing, 0]], DAYS, None, 0) == ([[2, -1, 0]], 3)
    assert "missing times" in capfd.readouterr().err
    assert labels(c, [], DAYS, None, 0) == ([], 0)


@pytest.mark.parametrize(
    "origin",
    [
        "",
        "0-1-1",
        "1582-10-05",
        "1582-10-14",
        "1900-2-29",
        "2000-13-1",
        "2000-1-",
        "199001",
        "2000-1-111",
        "2000-1-1 24:00",
        "2000-1-1 0:0:60",
        "2000-1-1 0:0 1:00",
        "2000-1-1 04.05.06",
        "2000-1-1 0:0 +25",
        "9" * 30,
    ],
)
def test_a_bad_reference_date_is_refused(c, origin):
    with pytest.raises(LibraryError, match=r"EINVAL time_decode: .*'days since"):
        decode(c, [0], f"days since {origin}")


def test_bad_arguments_are_refused(c):
    for message, function, *arguments in [
        ("no units", decode, [0], None),
        ("not of the form", decode, [0], "K"),
        ("need the calendar 360_day", decode, [0], "months since 2000-1-1"),
        ("'utc' is not supported", decode, [0], DAYS, "utc"),
        ("EDTYPE", decode, [True], DAYS),
        *(("EOVERFLOW", decode, [x], DAYS) for x in (np.inf, -1e36, 2**63 - 1, 2**64 - 1)),
        ("2001-02-29.* does not exist", encode, [[2001, 2, 29, 0, 0, 0, 0]], DAYS),
        ("does not exist", encode, [[-(2**31)] * 7], DAYS),
        ("int64 cannot", encode, [[2001, 1, 1, 12, 0, 0, 0]], DAYS, None, I64),
        ("int64 cannot", encode, [[2001, 1, 1, 0, 0, 0, 0]], "ns since 1-1-1", None, I64),
        ("float64 or int64", encode, [], DAYS, None, 1),
        ("not a period", labels, [0], DAYS, None, 8),
        ("ESHAPE", Session.check, "time_decode", c.array([0]), DAYS, None, None, 0),
        ("NULL", Session.check, "time_decode", c.array([0]), DAYS, None, None, 1),
        ("EINVAL", Session.check, "time_decode", None, DAYS, None, None, 1),
    ]:
        with pytest.raises(LibraryError, match=message):
            function(c, *arguments)


def test_labels_outlive_their_session_in_a_copy(c):
    with contextlib.closing(Session()) as other:
        copy = call(
            "array_copy_to",
            c,
            call("time_labels", other.array([0, 800]), DAYS, None, 0, None),
            None,
        )
    assert c.compute("positive", copy).tolist() == [0, 2]
