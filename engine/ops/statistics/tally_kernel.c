// SPDX-License-Identifier: Apache-2.0
//
// The histogram of one box in a single pass. The bins of a tile are found and counted at once, so
// they are never stored as an array. Weights are added in the order of the elements.

#include <math.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/ops/sort/edges_kernel.h"
#include "engine/ops/sort/ordinal_kernel.h"

// With more bins than this, a task adds many chunks in sequence, so it keeps the rounding errors.
// They are added to the sums after as many elements, which is also where a task may end.
#define COMPENSATED_FROM (1 << 21)

struct compensated {
    double sum;
    double error;
};

static bool
is_compensated(const tess_box *out)
{
    return out->dtype == TESS_F64 && out->ndim > 0 && out->shape[out->ndim - 1] > COMPENSATED_FROM;
}

struct tsi_resources
tsi_resources_tally(const tess_task *task)
{
    const tsi_tally_parameters *given = TSI_PARAMETERS(tally, task);
    const tess_box *out = &task->results[0];
    const uint64_t sums = is_compensated(out) ? (uint64_t)out->size[out->ndim - 1] : 0;
    return (struct tsi_resources){.workspace_bytes = tsi_saturate_add(
                                      tsi_saturate_multiply(sums, sizeof(struct compensated)),
                                      tsi_saturate_multiply((uint64_t)given->coordinates,
                                                            tsi_edges_bytes(given->edges_max)))};
}

// The tile at element `at` of a box in `dtype`, which has 8 bytes. It is converted in `room`.
static const void *
view_tile(const tess_box *box, int64_t at, tess_dtype dtype, void *room)
{
    const int64_t count = tsi_ordinal_tile(box->count - at);
    if (box->dtype == dtype) {
        return (const uint64_t *)box->data + at;
    }
    tsi_ordinal_read_as(box, at, count, dtype, room);
    return room;
}

// The bins of a tile of points, numbered in C order; negative for points outside.
static void
find_bins(const tess_task *task, const struct tsi_edges *edges, int coordinates, int64_t at,
          int64_t *labels)
{
    const int64_t count = tsi_ordinal_tile(task->inputs[0].count - at);
    tsi_edges_find_bins(&edges[0], &task->inputs[0], at, labels);
    for (int c = 1; c < coordinates; c++) {
        int64_t bins[TSI_ORDINAL_TILE];
        const uint64_t size = (uint64_t)edges[c].count - 1;
        tsi_edges_find_bins(&edges[c], &task->inputs[2 * c], at, bins);
        for (int64_t i = 0; i < count; i++) {
            const int64_t label = (int64_t)((uint64_t)labels[i] * size + (uint64_t)bins[i]);
            labels[i] = (labels[i] | bins[i]) < 0 ? -1 : label;
        }
    }
}

// The bins that a task counts.
struct range {
    uint64_t first;
    uint64_t count;
};

// A label that is outside adds to a spare sum, which avoids a branch.
#define ADD_TILE(name, type, weight)                                                               \
    static void name(const uint64_t *labels, const type *weights, int64_t count, type sums[],      \
                     struct range range)                                                           \
    {                                                                                              \
        type spare = 0;                                                                            \
        int64_t i = 0;                                                                             \
        while (i + LINE_WORDS <= count) {                                                          \
            __builtin_prefetch((const char *)(labels + i) + AHEAD_BYTES);                          \
            __builtin_prefetch((const char *)(weights + i) + AHEAD_BYTES);                         \
            _Pragma("GCC unroll 8") for (int k = 0; k < LINE_WORDS; k++, i++)                      \
            {                                                                                      \
                *(labels[i] < range.count ? sums + labels[i] : &spare) += (weight);                \
            }                                                                                      \
        }                                                                                          \
        for (; i < count; i++) {                                                                   \
            *(labels[i] < range.count ? sums + labels[i] : &spare) += (weight);                    \
        }                                                                                          \
    }
#define LINE_WORDS 8
#define AHEAD_BYTES 2048
ADD_TILE(add_ones, uint64_t, 1)
ADD_TILE(add_integers, uint64_t, weights[i])
ADD_TILE(add_reals, double, weights[i])

// With many bins, nearly every addition misses the cache. The elements in the task's range of bins
// are therefore listed first, so that their sums can be prefetched.
#define ADD_SCATTERED(name, type, sum_type, add)                                                   \
    static void name(const uint64_t *labels, const type *weights, int64_t count, sum_type sums[],  \
                     struct range range)                                                           \
    {                                                                                              \
        uint16_t inside[TSI_ORDINAL_TILE] = {0};                                                   \
        const int64_t found = list_inside(labels, count, range, inside);                           \
        for (int64_t k = 0; k < found + AHEAD_SUMS; k++) {                                         \
            if (k < found) {                                                                       \
                __builtin_prefetch(sums + (labels[inside[k]] - range.first), 1);                   \
                __builtin_prefetch((const char *)(weights + inside[k]) + 2 * AHEAD_BYTES);         \
            }                                                                                      \
            if (k >= AHEAD_SUMS) {                                                                 \
                const int64_t i = inside[k - AHEAD_SUMS];                                          \
                const uint64_t bin = labels[i] - range.first;                                      \
                (add);                                                                             \
            }                                                                                      \
        }                                                                                          \
    }
#define AHEAD_SUMS 32
#define CACHED_BINS_MAX tsi_threshold(1 << 20)

static int64_t
list_inside(const uint64_t *labels, int64_t count, struct range range, uint16_t *inside)
{
    int64_t found = 0;
#pragma GCC unroll 8
    for (int64_t i = 0; i < count; i++) {
        inside[found] = (uint16_t)i;
        found += labels[i] - range.first < range.count;
    }
    return found;
}

static inline void
add_exactly(struct compensated *to, double x)
{
    const double sum = to->sum + x;
    const double taken = sum - to->sum;
    to->error += (to->sum - (sum - taken)) + (x - taken);
    to->sum = sum;
}

ADD_SCATTERED(scatter_ones, uint64_t, uint64_t, sums[bin]++)
ADD_SCATTERED(scatter_integers, uint64_t, uint64_t, sums[bin] += weights[i])
ADD_SCATTERED(scatter_reals, double, double, sums[bin] += weights[i])
ADD_SCATTERED(scatter_exactly, double, struct compensated, add_exactly(&sums[bin], weights[i]))

// The error of an infinite sum is NaN.
static double
settle(struct compensated x)
{
    return isnan(x.error) ? x.sum : x.sum + x.error;
}

static void
add_tile(const uint64_t *labels, int64_t count, const tess_box *weights, int64_t at,
         const tess_box *out, struct compensated *exact)
{
    union {
        uint64_t integers[TSI_ORDINAL_TILE];
        double reals[TSI_ORDINAL_TILE];
    } room;
    const struct range bins = {(uint64_t)out->start[out->ndim - 1], (uint64_t)out->count};
    const bool are_few = bins.first == 0 && out->shape[out->ndim - 1] <= CACHED_BINS_MAX;
    if (weights == NULL) {
        (are_few ? add_ones : scatter_ones)(labels, labels, count, out->data, bins);
    } else if (exact != NULL) {
        scatter_exactly(labels, view_tile(weights, at, TESS_F64, &room), count, exact, bins);
    } else if (out->dtype == TESS_I64) {
        (are_few ? add_integers : scatter_integers)(labels, view_tile(weights, at, TESS_I64, &room),
                                                    count, out->data, bins);
    } else {
        (are_few ? add_reals : scatter_reals)(labels, view_tile(weights, at, TESS_F64, &room),
                                              count, out->data, bins);
    }
}

// Counts all elements, starting from the sums in `before` unless that is NULL.
static tess_status
add_all(tess_task *task, const struct tsi_edges *edges, const tess_box *weights,
        const double *before)
{
    const int coordinates = TSI_PARAMETERS(tally, task)->coordinates;
    const tess_box *first = &task->inputs[0];
    const tess_box *out = &task->results[0];
    const int64_t exact_count = is_compensated(out) ? out->count : 0;
    struct compensated *exact = NULL;
    if (exact_count > 0) {
        exact = task->take(task, (size_t)exact_count * sizeof *exact);
        if (exact == NULL) {
            return TESS_ENOMEM;
        }
    } else if (before != NULL && out->count > 0) {
        memcpy(out->data, before, (size_t)out->count * sizeof(uint64_t));
    } else {
        memset(out->data, 0, (size_t)out->count * sizeof(uint64_t));
    }
    for (int64_t i = 0; i < exact_count; i++) {
        exact[i] = (struct compensated){before != NULL ? before[i] : 0, 0};
    }
    for (int64_t at = 0; at < first->count; at += TSI_ORDINAL_TILE) {
        int64_t room[TSI_ORDINAL_TILE];
        for (int64_t i = 0; at > 0 && at % COMPENSATED_FROM == 0 && i < exact_count; i++) {
            exact[i] = (struct compensated){settle(exact[i]), 0};
        }
        if (coordinates > 0) {
            find_bins(task, edges, coordinates, at, room);
        }
        add_tile(coordinates > 0 ? (const void *)room : view_tile(first, at, TESS_I64, room),
                 tsi_ordinal_tile(first->count - at), weights, at, out, exact);
    }
    for (int64_t i = 0; i < exact_count; i++) {
        ((double *)out->data)[i] = settle(exact[i]);
    }
    return TESS_OK;
}

// Inputs: each coordinate followed by its edges, or the labels if there are no coordinates; and
// then the weights, if there are any. A last input with more axes than the first has sums to
// continue from.
tess_status
tsi_function_tally(tess_task *task)
{
    const int coordinates = TSI_PARAMETERS(tally, task)->coordinates;
    const tess_box *first = &task->inputs[0];
    const tess_box *out = &task->results[0];
    if (coordinates < 0 || coordinates > task->input_count / 2 || out->ndim < 1) {
        return tsi_function_refuse(task);
    }
    const int used = coordinates > 0 ? 2 * coordinates : 1;
    const tess_box *last = &task->inputs[task->input_count - 1];
    const bool continues = task->input_count > used && last->ndim > first->ndim;
    const tess_box *weights = task->input_count - continues > used ? &task->inputs[used] : NULL;
    if (!tsi_dtype_is_real((int)first->dtype) ||
        (continues && (last->dtype != out->dtype || last->count != out->count)) ||
        (out->dtype != TESS_I64 && (out->dtype != TESS_F64 || weights == NULL)) ||
        (weights != NULL &&
         (!tsi_dtype_is_real((int)weights->dtype) || weights->count != first->count))) {
        return tsi_function_refuse(task);
    }
    struct tsi_edges edges[TESS_INPUTS_MAX / 2];
    for (int c = 0; c < coordinates; c++) {
        const tess_box *x = &task->inputs[2 * c];
        const tess_status status =
            x->count == first->count
                ? tsi_edges_init(&edges[c], task, x, x + 1, TSI_EDGES_RISING, true)
                : tsi_function_refuse(task);
        if (status != TESS_OK) {
            return status;
        }
    }
    return add_all(task, edges, weights, continues ? last->data : NULL);
}

// Row `row` of a box whose rows have `length` elements.
static tess_box
row_of(const tess_box *box, int64_t row, int64_t length)
{
    char *data = (char *)box->data + row * length * (int64_t)tess_dtype_bytes(box->dtype);
    return (tess_box){data, box->dtype, 1, length, .size = {length}, .shape = {length}};
}

// Inputs: the labels, and the weights if there are any. Each row has its own bins.
tess_status
tsi_function_tally_rows(tess_task *task)
{
    const tess_box *x = &task->inputs[0];
    const tess_box *weights = task->input_count > 1 ? &task->inputs[1] : NULL;
    const tess_box *out = &task->results[0];
    if (x->ndim < 1 || out->ndim < 1 || out->count == 0 || !tsi_dtype_is_real((int)x->dtype) ||
        out->dtype != (weights != NULL ? TESS_F64 : TESS_I64) ||
        (weights != NULL &&
         (!tsi_dtype_is_real((int)weights->dtype) || weights->count != x->count))) {
        return out->count == 0 ? TESS_OK : tsi_function_refuse(task);
    }
    const int64_t length = x->size[x->ndim - 1];
    const int64_t bins = out->size[out->ndim - 1];
    if (tsi_saturate_multiply_i64(out->count / bins, length) != x->count) {
        return tsi_function_refuse(task);
    }
    memset(out->data, 0, (size_t)out->count * sizeof(uint64_t));
    for (int64_t row = 0; row < out->count / bins && length > 0; row++) {
        const tess_box labels = row_of(x, row, length);
        const tess_box addends = row_of(weights != NULL ? weights : x, row, length);
        const tess_box sums = row_of(out, row, bins);
        for (int64_t at = 0; at < length; at += TSI_ORDINAL_TILE) {
            int64_t room[TSI_ORDINAL_TILE];
            add_tile(view_tile(&labels, at, TESS_I64, room), tsi_ordinal_tile(length - at),
                     weights != NULL ? &addends : NULL, at, &sums, NULL);
        }
    }
    return TESS_OK;
}
