// SPDX-License-Identifier: Apache-2.0
//
// Times in the CF conventions: dates, and labels for grouping.
//
//     int64_t groups;
//     tess_array *months =
//         tess_time_labels(times, "days since 1850-01-01", "noleap", TESS_PERIOD_MONTH, &groups);
//     tess_array *means = tess_groupby(x, months, 0, groups, TESS_STATISTIC_MEAN, true, 0);
//
// `units` and `calendar` are the attributes of a time coordinate, and a NULL calendar is
// "standard". docs/guide/time-series.md lists the accepted forms. Dates are in UTC, and agree with
// those of cftime, unless a warning says that the units are ambiguous. NaN and INT64_MIN are
// missing times.
//
// These functions are meant for coordinates: they compute `times` immediately, and hold it and
// their result in the memory of this process. They fail as tess_compute() does, and with:
//
// - TESS_EINVAL: the units or the calendar are not understood, or a date does not exist.
// - TESS_EDTYPE: the times are bool or complex.
// - TESS_EOVERFLOW: a time is more than about a billion years from year 0.

#ifndef TESSERA_CALENDAR_H
#define TESSERA_CALENDAR_H

#include "tessera/array.h"

// A date and a time of day. All fields of a missing date are 0.
typedef struct tess_date {
    int year;  // in the standard and Julian calendars, the year before 1 is −1
    int month; // from 1
    int day;   // from 1
    int hour;
    int minute;
    int second;
    int nanosecond;
} tess_date;

// What the times in a group have in common. Labels count from 0.
typedef enum tess_period {
    TESS_PERIOD_YEAR,        // consecutive years, from that of the earliest time
    TESS_PERIOD_YEAR_MONTH,  // consecutive months, from that of the earliest time
    TESS_PERIOD_DATE,        // consecutive days, from that of the earliest time
    TESS_PERIOD_SEASON,      // 4 groups: DJF, MAM, JJA and SON
    TESS_PERIOD_MONTH,       // 12 groups, from January
    TESS_PERIOD_DAY,         // the day of the month: 31 groups, or 30 in the calendar 360_day
    TESS_PERIOD_DAY_OF_YEAR, // a group for each day of the calendar's longest year
    TESS_PERIOD_HOUR,        // 24 groups
} tess_period;

TESS_BEGIN

// Writes the dates of `times` to `dates`, in C order. Integers are decoded exactly. Floats are
// rounded to microseconds, unless their unit is smaller. Fails with TESS_ESHAPE unless `times` has
// `count` elements.
TESS_NODISCARD TESS_API tess_status tess_time_decode(tess_array *times, const char *units,
                                                     const char *calendar, tess_date *dates,
                                                     int64_t count);

// Returns the vector of the times of `count` dates. `dtype` is TESS_F64, TESS_I64 or TESS_NONE,
// which selects int64 if all times are whole numbers in its range, and float64 otherwise. Fails
// with TESS_EDTYPE for other dtypes, and if TESS_I64 cannot represent a time exactly.
TESS_API tess_array *tess_time_encode(tess_session *session, const tess_date *dates, int64_t count,
                                      const char *units, const char *calendar, tess_dtype dtype);

// Returns `times` in the units `new_units` of the same calendar. `dtype` is as in
// tess_time_encode().
TESS_API tess_array *tess_time_convert(tess_array *times, const char *units, const char *calendar,
                                       const char *new_units, tess_dtype dtype);

// Returns the group of each time as int64, for tess_groupby() and tess_take(). A missing time logs
// a warning and has the label −1, which tess_groupby() ignores, but tess_take() counts from the
// end. Unless `groups` is NULL, it receives the number of groups, or 0 on failure.
TESS_API tess_array *tess_time_labels(tess_array *times, const char *units, const char *calendar,
                                      tess_period period, int64_t *groups);

TESS_END

#define tess_time_decode(...) TESS_SITED_STATUS((tess_time_decode)(__VA_ARGS__))
#define tess_time_encode(...) TESS_SITED_ARRAY((tess_time_encode)(__VA_ARGS__))
#define tess_time_convert(...) TESS_SITED_ARRAY((tess_time_convert)(__VA_ARGS__))
#define tess_time_labels(...) TESS_SITED_ARRAY((tess_time_labels)(__VA_ARGS__))

#endif
