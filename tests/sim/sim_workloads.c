// SPDX-License-Identifier: Apache-2.0
//
// The session owns all arrays.

#include "tests/sim/sim_workloads.h"

static int64_t
count_steps(const tess_array *x)
{
    return tess_array_shape(x).size[0];
}

// Each group has `run` steps in a row, and then waits for its next turn.
static tess_array *
group_means(tess_array *x, int64_t run, int64_t groups)
{
    static int64_t labels[SIM_WORKLOAD_STEPS_MAX];
    for (int64_t i = 0; i < count_steps(x); i++) {
        labels[i] = i / run % groups;
    }
    return tess_groupby_list(x, labels, 0, groups, TESS_STATISTIC_MEAN, true, 0);
}

// Takes step i / run * stride for each i below `count`, wrapping around.
static tess_array *
take_steps(tess_array *x, int64_t count, int64_t stride, int64_t run)
{
    static int64_t steps[SIM_WORKLOAD_STEPS_MAX];
    for (int64_t i = 0; i < count; i++) {
        steps[i] = i / run * stride % count_steps(x);
    }
    return tess_take(x,
                     tess_from_memory(tess_array_session(x), steps, TESS_I64, TESS_SHAPE(count),
                                      NULL, TESS_CHUNKS_NONE),
                     0);
}

static tess_array *
mean(tess_array *x)
{
    return tess_nanmean(x, TESS_AXIS(0));
}

static tess_array *
deviation(tess_array *x)
{
    return tess_std(x, TESS_AXIS(0), 0);
}

static tess_array *
moments(tess_array *x)
{
    return tess_add(mean(tess_multiply(x, x)), tess_add(deviation(x), tess_max(x, TESS_AXES_ALL)));
}

static tess_array *
months(tess_array *x)
{
    return group_means(x, 30, 12);
}

static tess_array *
days(tess_array *x)
{
    return group_means(x, 1, 100);
}

static tess_array *
anomaly(tess_array *x)
{
    return tess_subtract(x, mean(x));
}

static tess_array *
three_passes(tess_array *x)
{
    return tess_divide(anomaly(x), tess_max(anomaly(x), TESS_AXES_ALL));
}

static tess_array *
monthly_anomaly(tess_array *x)
{
    return tess_subtract(x, take_steps(months(x), count_steps(x), 1, 30));
}

static tess_array *
lagged(tess_array *x)
{
    const int64_t lag = count_steps(x) / 3;
    return tess_subtract(tess_slice(x, TESS_INDEX(TESS_RANGE(lag, TESS_OPEN, 1))),
                         tess_slice(x, TESS_INDEX(TESS_RANGE(0, -lag, 1))));
}

static tess_array *
changes(tess_array *x)
{
    return tess_subtract(tess_slice(x, TESS_INDEX(TESS_RANGE(1, TESS_OPEN, 1))),
                         tess_slice(x, TESS_INDEX(TESS_RANGE(0, -1, 1))));
}

static tess_array *
largest_changes(tess_array *x)
{
    return tess_max(changes(x), TESS_AXIS(1) | TESS_AXIS(2));
}

static tess_array *
scan(tess_array *x)
{
    return tess_add(tess_cumsum(x, 0), x);
}

static tess_array *
backward_scan(tess_array *x)
{
    return tess_flip(tess_cummax(tess_flip(x, TESS_AXIS(0)), 0), TESS_AXIS(0));
}

static tess_array *
rolling(tess_array *x)
{
    return mean(tess_rolling(x, TESS_STATISTIC_MEAN, 5, 0, true, 5));
}

static tess_array *
reordered(tess_array *x)
{
    const tess_chunks maps = TESS_CHUNKS(1, TESS_WHOLE_AXIS, TESS_WHOLE_AXIS);
    return tess_rechunk(take_steps(x, count_steps(x), 8209, 1), maps);
}

static tess_array *
thinned(tess_array *x)
{
    const tess_indices every = TESS_INDEX(TESS_RANGE(1, TESS_OPEN, 1), TESS_RANGE(1, TESS_OPEN, 8),
                                          TESS_RANGE(-2, TESS_OPEN, -8));
    return tess_rechunk(tess_slice(tess_cumsum(x, 2), every), TESS_CHUNKS(500, 64, 64));
}

static tess_array *
median(tess_array *x)
{
    return tess_median(x, TESS_AXIS(0));
}

static tess_array *
above_median(tess_array *x)
{
    return tess_sum(tess_greater(x, median(x)), TESS_AXIS(0));
}

static tess_array *
smoothed_months(tess_array *x)
{
    return months(tess_rolling(x, TESS_STATISTIC_MEAN, 5, 0, true, 5));
}

static tess_array *
years(tess_array *x)
{
    return group_means(x, 365, count_steps(x) / 365 + 1);
}

const struct sim_workload sim_workloads[] = {
    {"mean", mean, 1, 0, false},
    {"deviation", deviation, 1, 0, false},
    {"moments", moments, 1, 0, false},
    {"months", months, 1, 0, false},
    {"days", days, 1, 0, false},
    {"anomaly", anomaly, 2, 0, false},
    {"three_passes", three_passes, 3, 0, false},
    {"monthly_anomaly", monthly_anomaly, 2, 0, false},
    {"lagged", lagged, 2, 0, false},
    {"scan", scan, 2, 0, false},
    {"backward_scan", backward_scan, 2, 0, false},
    {"rolling", rolling, 1, 0, false},
    {"reordered", reordered, 1, 0, false},
    {"thinned", thinned, 1, 0, false},
    {"smoothed_months", smoothed_months, 1, 0, false},
    {"years", years, 1, 0, false},
    {"median", median, 1, 1, false},
    {"above_median", above_median, 2, 1, false},
    {"tiled_changes", changes, 1, 0, true},
    {"tiled_largest_changes", largest_changes, 1, 0, true},
    {"tiled_anomaly", anomaly, 1, 0, true},
};

const size_t sim_workload_count = sizeof sim_workloads / sizeof *sim_workloads;
