// SPDX-License-Identifier: Apache-2.0
//
// Interpolation in a table that each task holds whole. Several elements are searched for in step,
// without branches, so that their loads overlap. The bits are those of the composition in interp.c.
// If each series has its own table, a search starts where the previous one ended.

#include <math.h>

#include "engine/base/number.h"
#include "engine/function/parts.h"
#include "engine/ops/statistics/batch_kernel.h"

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

// Returns how many places are at most `x`. The search starts at the previous result, `hint`. It
// probes the same places as numpy.interp, so the two agree even if a table is unsorted or has NaN.
static inline int64_t
count_places(const double *places, int64_t count, double x, int64_t hint)
{
    enum { SCANNED_MAX = 4, NEARBY = 8 };
    int64_t low = 1;
    if (count <= SCANNED_MAX) {
        while (low < count && places[low] <= x) {
            low++;
        }
        return low;
    }
    const int64_t at = tsi_number_larger(tsi_number_smaller(hint - 1, count - 3), 1);
    int64_t high = at - 1;
    if (x < places[at] && x < places[high]) {
        low = at > NEARBY && places[at - NEARBY] <= x ? at - NEARBY : 0;
    } else {
        for (int64_t i = at; i <= at + 2; i++) {
            if (x < places[i]) {
                return i;
            }
        }
        low = at + 2;
        high = at + NEARBY + 1 < count && x < places[at + NEARBY] ? at + NEARBY : count;
    }
    while (low < high) {
        const int64_t middle = (low + high) / 2;
        const bool is_above = places[middle] <= x;
        low = is_above ? middle + 1 : low;
        high = is_above ? high : middle;
    }
    return low;
}

// The inputs of interp_series. Those for the left and the right end are optional.
enum { POINTS, PLACES, VALUES, MASK, ENDS };

enum { WORKSPACE_WORDS = 2 };

static void
interpolate_series(const tess_task *task, const struct tsi_batch_series *inputs, double *result,
                   void *workspace)
{
    double *places = workspace;
    const int64_t count = tsi_batch_read(&inputs[PLACES], inputs[MASK].data, places);
    double *values = places + count;
    tsi_batch_read(&inputs[VALUES], inputs[MASK].data, values);
    double left = values[0];
    double right = values[count > 0 ? count - 1 : 0];
    if (TSI_PARAMETERS(interp_series, task)->has_left) {
        tsi_batch_read(&inputs[ENDS], NULL, &left);
    }
    if (TSI_PARAMETERS(interp_series, task)->has_right) {
        tsi_batch_read(&inputs[task->input_count - 1], NULL, &right);
    }
    const int64_t length = tsi_batch_read(&inputs[POINTS], NULL, result);
    for (int64_t i = 0, next = 0; i < length; i++) {
        const double x = result[i];
        if (count == 0 || (isnan(x) && count > 1)) {
            result[i] = NAN;
        } else if (x > places[count - 1]) {
            next = count;
            result[i] = right;
        } else {
            next = x < places[0] ? 0 : count_places(places, count, x, next);
            result[i] =
                next == 0 ? left : straight(places, values, next - 1, next - (next == count), x);
        }
    }
}

static int
count_inputs(const tess_task *task)
{
    const tsi_interp_series_parameters *ends = TSI_PARAMETERS(interp_series, task);
    return ENDS + ends->has_left + ends->has_right;
}

struct tsi_resources
tsi_resources_interp_series(const tess_task *largest)
{
    return tsi_batch_resources(largest, count_inputs(largest), WORKSPACE_WORDS);
}

tess_status
tsi_function_interp_series(tess_task *task)
{
    bool is_valid =
        task->input_count == count_inputs(task) && tsi_batch_has_mask(task, MASK, PLACES, MASK) &&
        tsi_batch_length(task, &task->inputs[POINTS]) == tsi_batch_length(task, task->results);
    for (int i = ENDS; is_valid && i < task->input_count; i++) {
        is_valid = tsi_batch_length(task, &task->inputs[i]) == 1;
    }
    return is_valid ? tsi_batch_run(task, interpolate_series, WORKSPACE_WORDS)
                    : tsi_function_refuse(task);
}
