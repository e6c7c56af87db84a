// SPDX-License-Identifier: Apache-2.0
//
// The meaning of the `units` and `calendar` attributes of a time coordinate.

#ifndef TSI_OPS_TIME_UNITS_H
#define TSI_OPS_TIME_UNITS_H

#include "engine/base/error.h"
#include "engine/ops/time/calendar.h"

// The time t is the instant `origin` + t * `step_ns`.
struct tsi_units {
    enum tsi_calendar calendar;
    int64_t step_ns;
    tsi_instant origin;
};

// A NULL calendar is the standard one. Fails with TESS_EINVAL.
tess_status tsi_units_parse(const char *text, const char *calendar, struct tsi_units *units,
                            struct tsi_error *error);

// The usual name of a calendar.
const char *tsi_units_calendar_name(enum tsi_calendar calendar);

#endif
