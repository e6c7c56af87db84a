// SPDX-License-Identifier: Apache-2.0
//
// The functions of tessera/calendar.h, which all go through instants. Their results are arrays in
// memory, so that indexing with them is planned as indexing with a list.

#include "engine/ops/time/times.h"

#include <inttypes.h>
#include <math.h>
#include <string.h>

#include "engine/base/log.h"
#include "engine/base/memory.h"
#include "engine/graph/lifetime/lent.h"

union number {
    double real;
    int64_t whole;
    uint64_t natural;
};

// As in cftime, a time within a microsecond of a whole second is that second, unless the unit is
// smaller than a second. A rounding error then does not move midnight into the day before.
static tsi_instant
duration_of(double time, int64_t step_ns)
{
    const double whole = trunc(time);
    const double rest_ns = (time - whole) * (double)step_ns;
    const bool is_second = step_ns >= TSI_SECOND_NS && fabs(remainder(rest_ns, 1e9)) < 1000;
    const int64_t tick_ns = is_second ? TSI_SECOND_NS : tsi_number_smaller(step_ns, 1000);
    return (tsi_instant)whole * step_ns + (tsi_instant)llrint(rest_ns / (double)tick_ns) * tick_ns;
}

// Returns false if the time is out of range.
static bool
find_instant(union number time, tess_dtype dtype, const struct tsi_units *units,
             tsi_instant *instant)
{
    if (dtype == TESS_F64 ? isnan(time.real) : dtype == TESS_I64 && time.whole == INT64_MIN) {
        *instant = TSI_INSTANT_MISSING;
        return true;
    }
    if (dtype == TESS_F64 &&
        fabs(time.real) * (double)units->step_ns > 2 * (double)TSI_INSTANT_MAX) {
        return false;
    }
    const tsi_instant steps =
        dtype == TESS_I64 ? (tsi_instant)time.whole : (tsi_instant)time.natural;
    *instant = units->origin + (dtype == TESS_F64 ? duration_of(time.real, units->step_ns)
                                                  : steps * units->step_ns);
    return *instant >= -TSI_INSTANT_MAX && *instant <= TSI_INSTANT_MAX;
}

tsi_instant *
tsi_times_read(struct tsi_builder *builder, tess_array *times, const struct tsi_units *units,
               const char *what)
{
    if (!tsi_builder_ok(builder, times)) {
        return NULL;
    }
    if (times->dtype == TESS_BOOL || tsi_dtype_part(times->dtype) != times->dtype) {
        tsi_builder_fail(builder, NULL, TESS_EDTYPE, "%s: a time cannot be %s", what,
                         tess_dtype_name(times->dtype));
        return NULL;
    }
    const enum tsi_dtype_kind kind = tsi_dtype_kind(times->dtype);
    const tess_dtype dtype = kind == TSI_KIND_FLOAT    ? TESS_F64
                             : kind == TSI_KIND_SIGNED ? TESS_I64
                                                       : TESS_U64;
    const int64_t count = tess_array_count(times);
    union number *numbers = tsi_builder_alloc(builder, count, sizeof *numbers);
    tsi_instant *instants = tsi_builder_alloc(builder, count, sizeof *instants);
    if (instants == NULL) {
        return NULL;
    }
    const tess_status status =
        (tess_compute)(tess_cast(times, dtype), numbers, (size_t)count * sizeof *numbers);
    if (status != TESS_OK) {
        tsi_builder_ok(builder, tsi_array_failure(times, status));
        return NULL;
    }
    for (int64_t i = 0; i < count; i++) {
        if (!find_instant(numbers[i], dtype, units, &instants[i])) {
            tsi_builder_fail(builder, NULL, TESS_EOVERFLOW, "%s: time %" PRId64 " is out of range",
                             what, i);
            return NULL;
        }
    }
    return instants;
}

static bool
parse(struct tsi_builder *builder, const char *text, const char *calendar, struct tsi_units *units)
{
    struct tsi_error error;
    if (tsi_units_parse(text, calendar, units, &error) != TESS_OK) {
        tsi_builder_fail(builder, NULL, error.status, "%s", error.text);
    }
    return builder->failed == NULL;
}

// Begins the operation `name`, and returns the instants of its operand, or NULL.
static tsi_instant *
begin(struct tsi_builder *builder, const char *name, tess_array *times, const char *text,
      const char *calendar, struct tsi_units *units)
{
    return tsi_builder_begin(builder, &times, 1, name) && parse(builder, text, calendar, units)
               ? tsi_times_read(builder, times, units, text)
               : NULL;
}

// Returns an array that owns `*numbers`, for the caller to fill unless the builder has failed.
static tess_array *
new_result(struct tsi_builder *builder, tess_dtype dtype, tess_shape shape, int64_t count,
           union number **numbers)
{
    *numbers = tsi_calloc((size_t)count + 1, sizeof **numbers);
    if (*numbers == NULL) {
        return tsi_builder_fail(builder, NULL, TESS_ENOMEM, "out of memory");
    }
    tess_array *result = tsi_lent_adopt(builder->session, *numbers, dtype, shape, TESS_CHUNKS_AUTO);
    *numbers = tsi_builder_ok(builder, result) ? *numbers : NULL;
    return result;
}

// Returns false if `dtype` cannot represent the time.
static bool
find_time(tsi_instant instant, const struct tsi_units *units, tess_dtype dtype, union number *time)
{
    const bool is_missing = instant == TSI_INSTANT_MISSING;
    const tsi_instant whole = (instant - units->origin) / units->step_ns;
    const tsi_instant rest_ns = (instant - units->origin) % units->step_ns;
    if (dtype == TESS_F64) {
        time->real =
            is_missing ? (double)NAN : (double)whole + (double)rest_ns / (double)units->step_ns;
        return true;
    }
    time->whole = is_missing ? INT64_MIN : (int64_t)whole;
    return is_missing || (rest_ns == 0 && whole > INT64_MIN && whole <= INT64_MAX);
}

static tess_dtype
choose_dtype(const tsi_instant *instants, int64_t count, const struct tsi_units *units)
{
    for (int64_t i = 0; i < count; i++) {
        if (instants[i] == TSI_INSTANT_MISSING ||
            !find_time(instants[i], units, TESS_I64, &(union number){0})) {
            return TESS_F64;
        }
    }
    return TESS_I64;
}

static tess_array *
encode(struct tsi_builder *builder, const tsi_instant *instants, tess_shape shape, int64_t count,
       const struct tsi_units *units, tess_dtype dtype)
{
    dtype = dtype != TESS_NONE ? dtype : choose_dtype(instants, count, units);
    if (dtype != TESS_F64 && dtype != TESS_I64) {
        return tsi_builder_fail(builder, NULL, TESS_EDTYPE, "the dtype must be float64 or int64");
    }
    union number *times = NULL;
    tess_array *result = new_result(builder, dtype, shape, count, &times);
    for (int64_t i = 0; i < count && times != NULL; i++) {
        if (!find_time(instants[i], units, dtype, &times[i])) {
            return tsi_builder_fail(builder, NULL, TESS_EDTYPE,
                                    "int64 cannot represent time %" PRId64 " in these units", i);
        }
    }
    return result;
}

static tess_array *
encode_dates(struct tsi_builder *builder, const tess_date *dates, int64_t count,
             const struct tsi_units *units, tess_dtype dtype)
{
    if (count < 0 || (dates == NULL && count > 0)) {
        return tsi_builder_fail(builder, NULL, TESS_EINVAL,
                                "the count is negative, or the dates are NULL");
    }
    tsi_instant *instants = tsi_builder_alloc(builder, count, sizeof *instants);
    for (int64_t i = 0; i < count && instants != NULL; i++) {
        const tess_date date = dates[i];
        if (memcmp(&date, &(tess_date){0}, sizeof date) == 0) {
            instants[i] = TSI_INSTANT_MISSING;
        } else if (!tsi_calendar_instant(units->calendar, date, &instants[i])) {
            return tsi_builder_fail(
                builder, NULL, TESS_EINVAL,
                "%04d-%02d-%02d %02d:%02d:%02d.%09d does not exist in the calendar %s", date.year,
                date.month, date.day, date.hour, date.minute, date.second, date.nanosecond,
                tsi_units_calendar_name(units->calendar));
        }
    }
    return instants != NULL ? encode(builder, instants, TESS_SHAPE(count), count, units, dtype)
                            : NULL;
}

static tess_array *
label(struct tsi_builder *builder, tess_array *times, const tsi_instant *instants,
      enum tsi_calendar calendar, tess_period period, int64_t *groups)
{
    if ((unsigned)period > TESS_PERIOD_HOUR) {
        return tsi_builder_fail(builder, NULL, TESS_EINVAL, "%d is not a period", (int)period);
    }
    const int64_t count = tess_array_count(times);
    tsi_instant earliest = TSI_INSTANT_MAX;
    bool has_missing = false;
    for (int64_t i = 0; i < count; i++) {
        has_missing |= instants[i] == TSI_INSTANT_MISSING;
        earliest =
            instants[i] != TSI_INSTANT_MISSING && instants[i] < earliest ? instants[i] : earliest;
    }
    if (has_missing) {
        tsi_log(TSI_LOG_WARNING, "missing times",
                "their label is -1, which tess_groupby() skips, but tess_take() reads as the last "
                "group");
    }
    *groups = tsi_calendar_cycle(calendar, period);
    const int64_t first = *groups == 0 ? tsi_calendar_label(calendar, period, earliest) : 0;
    union number *labels = NULL;
    tess_array *result = new_result(builder, TESS_I64, tess_array_shape(times), count, &labels);
    for (int64_t i = 0; i < count && labels != NULL; i++) {
        labels[i].whole = instants[i] != TSI_INSTANT_MISSING
                              ? tsi_calendar_label(calendar, period, instants[i]) - first
                              : -1;
        *groups = tsi_number_larger(*groups, labels[i].whole + 1);
    }
    return result;
}

tess_status(tess_time_decode)(tess_array *times, const char *units, const char *calendar,
                              tess_date *dates, int64_t count)
{
    struct tsi_builder builder;
    struct tsi_units parsed;
    const tsi_instant *instants = begin(&builder, "time_decode", times, units, calendar, &parsed);
    if (instants != NULL && count != tess_array_count(times)) {
        tsi_builder_fail(&builder, times, TESS_ESHAPE, "there is room for %" PRId64 " dates",
                         count);
    } else if (instants != NULL && dates == NULL && count > 0) {
        tsi_builder_fail(&builder, times, TESS_EINVAL, "the dates are NULL");
    } else {
        for (int64_t i = 0; i < count && instants != NULL; i++) {
            dates[i] = instants[i] != TSI_INSTANT_MISSING
                           ? tsi_calendar_date(parsed.calendar, instants[i])
                           : (tess_date){0};
        }
    }
    return tsi_builder_end_all(&builder, NULL, 0);
}

tess_array *(tess_time_encode)(tess_session *session, const tess_date *dates, int64_t count,
                               const char *units, const char *calendar, tess_dtype dtype)
{
    struct tsi_builder builder;
    struct tsi_units parsed;
    const bool ok = tsi_builder_begin_in(&builder, session, "time_encode") &&
                    parse(&builder, units, calendar, &parsed);
    return tsi_builder_end(&builder,
                           ok ? encode_dates(&builder, dates, count, &parsed, dtype) : NULL);
}

tess_array *(tess_time_convert)(tess_array *times, const char *units, const char *calendar,
                                const char *new_units, tess_dtype dtype)
{
    struct tsi_builder builder;
    struct tsi_units parsed;
    const tsi_instant *instants = begin(&builder, "time_convert", times, units, calendar, &parsed);
    if (instants == NULL || !parse(&builder, new_units, calendar, &parsed)) {
        return tsi_builder_end(&builder, NULL);
    }
    return tsi_builder_end(&builder, encode(&builder, instants, tess_array_shape(times),
                                            tess_array_count(times), &parsed, dtype));
}

tess_array *(tess_time_labels)(tess_array *times, const char *units, const char *calendar,
                               tess_period period, int64_t *groups)
{
    struct tsi_builder builder;
    struct tsi_units parsed;
    int64_t found = 0;
    const tsi_instant *instants = begin(&builder, "time_labels", times, units, calendar, &parsed);
    tess_array *labels =
        instants != NULL ? label(&builder, times, instants, parsed.calendar, period, &found) : NULL;
    if (groups != NULL) {
        *groups = builder.failed == NULL ? found : 0;
    }
    return tsi_builder_end(&builder, labels);
}
