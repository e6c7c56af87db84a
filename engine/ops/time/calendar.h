// SPDX-License-Identifier: Apache-2.0
//
// The arithmetic of the CF calendars. An *instant* counts nanoseconds from the start of year 0 of
// its calendar, so it is exact in every unit. No calendar here has leap seconds.

#ifndef TSI_OPS_TIME_CALENDAR_H
#define TSI_OPS_TIME_CALENDAR_H

#include "tessera/calendar.h"

__extension__ typedef __int128 tsi_instant __attribute__((aligned(8)));

#define TSI_SECOND_NS INT64_C(1000000000)
#define TSI_DAY_NS (86400 * TSI_SECOND_NS)
// Within this distance of 0, the year fits in an int.
#define TSI_INSTANT_MAX ((tsi_instant)TSI_DAY_NS * 366 * 1000000000)
#define TSI_INSTANT_MISSING (-4 * TSI_INSTANT_MAX)

enum tsi_calendar {
    TSI_CALENDAR_STANDARD, // Julian until 4 October 1582, and Gregorian from the next day, the 15th
    TSI_CALENDAR_GREGORIAN,
    TSI_CALENDAR_TAI, // has the Gregorian dates, but its clock differs from UTC
    TSI_CALENDAR_JULIAN,
    TSI_CALENDAR_365,
    TSI_CALENDAR_366,
    TSI_CALENDAR_360,
};

// Returns false if the calendar has no such date.
bool tsi_calendar_instant(enum tsi_calendar calendar, tess_date date, tsi_instant *instant);

tess_date tsi_calendar_date(enum tsi_calendar calendar, tsi_instant instant);

// The number of labels of a period that recurs, or 0 for consecutive periods.
int64_t tsi_calendar_cycle(enum tsi_calendar calendar, tess_period period);

// The label of an instant. Consecutive periods count from year 0.
int64_t tsi_calendar_label(enum tsi_calendar calendar, tess_period period, tsi_instant instant);

#endif
