// SPDX-License-Identifier: Apache-2.0
//
// Interpolation in a table that each task holds whole. Several elements are searched for in step,
// without branches, so that their loads overlap. The bits are those of the composition in interp.c.

#include <math.h>

#include "engine/function/parts.h"

enum { TOGETHER = 8, ELEMENT_NS = 4 };

// The line through the points `low` and `high` at `x`.
static inline double
straight(const double *places, const double *values, int64_t low, int64_t high, double x)
{
    if (x == places[low] || values[low] == values[high]) {
        return values[low];
    }
    const double slope = (values[high] - values[low]) / (places[high] - places[low]);
    const double found = slope * (x - places[low]) + values[low];
    return isnan(found) ? slope * (x - places[high]) + values[high] : found;
}

static inline __attribute__((always_inline)) void
interpolate(const tess_box *table, int count, const double *x, double *out)
{
    const double *places = table[0].data;
    int64_t low[TOGETHER] = {0};
    for (int64_t left = table->count; left > 1; left -= left / 2) {
#pragma GCC unroll 8
        for (int i = 0; i < count; i++) {
            const int64_t middle = low[i] + left / 2;
            low[i] = places[middle] <= x[i] ? middle : low[i];
        }
    }
    for (int i = 0; i < count; i++) {
        const int64_t high = low[i] + (places[low[i]] <= x[i] && low[i] + 1 < table->count);
        // As in NumPy, a table of one point has its value even at NaN.
        out[i] = isnan(x[i]) && table->count > 1
                     ? x[i]
                     : straight(places, table[1].data, low[i], high, x[i]);
    }
}

static void
interpolate_part(const void *context, struct tsi_part *part)
{
    const tess_task *task = context;
    const double *in = task->inputs->data;
    double *out = task->results->data;
    int64_t i = part->first;
    for (; i + TOGETHER <= part->end; i += TOGETHER) {
        interpolate(task->inputs + 1, TOGETHER, in + i, out + i);
    }
    for (; i < part->end; i++) {
        interpolate(task->inputs + 1, 1, in + i, out + i);
    }
}

// The inputs are x, the places in ascending order, and their values.
tess_status
tsi_function_interp(tess_task *task)
{
    const tess_box *x = task->inputs;
    const tess_box *table = task->inputs + 1;
    if (x->dtype != TESS_F64 || table[0].dtype != TESS_F64 || table[1].dtype != TESS_F64 ||
        task->results->dtype != TESS_F64 || task->results->count != x->count ||
        table[0].count != table[1].count || table->count == 0) {
        return tsi_function_refuse(task);
    }
    return tsi_parts_run(task, (struct tsi_parts){x->count, .item_ns = ELEMENT_NS},
                         interpolate_part, task);
}
