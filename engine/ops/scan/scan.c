// SPDX-License-Identifier: Apache-2.0
//
// Scans along an axis that is cut.
//
// A *chain* scans one segment of the axis after the other, each from the last row of the one
// before, in one pass. That is enough where many chunks lie side by side. Otherwise all chunks are
// totalled at once, the totals go through a chain, and each chunk is scanned and lifted by the
// total before it. Either way a chunk waits only for what is before the end of its segment, and its
// last row is exactly what the next one starts from: sums of positive numbers never fall.

#include <math.h>

#include "engine/base/threshold.h"
#include "engine/ops/builder.h"
#include "engine/ops/scan/running_kernel.h"

enum {
    SEGMENTS_MAX = 1024,     // each is an operation of the plan, and is held as a whole
    SEGMENTS_USUAL = 128,    // so many are no burden to the plan
    SEGMENTS_A_ROOT = 5,     // of a long scan, for the square root of its chunks
    CHAINED_MAX = 64,        // chunks along the axis that become a segment each
    SIDE_BY_SIDE_LEAST = 8,  // chunks, for a chain to keep workers busy
    ROWS_TOTALLED_LEAST = 8, // of a chunk, for totals to be much less than the array
};

struct scan {
    struct tsi_builder *builder;
    int axis;
    enum tsi_running_op op;
};

static tess_array *
call(struct scan *scan, enum tsi_running_way way, const struct tsi_call_input *inputs, int count,
     const struct tsi_grid *grid)
{
    const struct tsi_step step = {TSI_RUN(scan, scan->axis, (int)scan->op, (int)way), .grid = grid};
    return tsi_step_make(step, inputs, count);
}

// The scan of `x`, cut as that is, in `segments` at most.
static tess_array *
chain(struct scan *scan, tess_array *x, int64_t segments)
{
    const int axis = scan->axis;
    if (!tsi_builder_ok(scan->builder, x)) {
        return x;
    }
    const struct tsi_axis *line = &x->grid.axis[axis];
    const int64_t each = (line->count - 1) / segments + 1;
    int64_t sizes[SEGMENTS_MAX];
    int64_t count = 0;
    for (int64_t c = 0; c < line->count; c += each) {
        sizes[count++] = tsi_axis_start(line, tsi_number_smaller(c + each, line->count)) -
                         tsi_axis_start(line, c);
    }
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = tsi_builder_chunks(scan->builder, sizes, count);
    tsi_chunking_split(scan->builder, &grid, UINT32_C(1) << axis, tsi_chunking_room(x));
    struct tsi_call_input inputs[2] = {tsi_call_chunks(tsi_array_rechunk(x, &grid))};
    tess_array *parts[SEGMENTS_MAX];
    for (int64_t s = 0; s < count; s++) {
        grid.axis[axis] = tsi_axis_regular(sizes[s], TESS_WHOLE_AXIS);
        inputs[0].axis[axis].offset = s;
        parts[s] = call(scan, TSI_RUNNING_ON, inputs, s > 0 ? 2 : 1, &grid);
        inputs[1] =
            tsi_call_chunks(tsi_array_slice(scan->builder, parts[s], axis, sizes[s] - 1, 1, 1));
    }
    return tsi_array_rechunk(tess_concatenate(parts, count, axis), &x->grid);
}

// A segment has as many chunks along the axis as fit into `room` elements. But each segment adds
// operations to the plan, and a job may scan each of many years separately. So in a long scan the
// number of segments grows only as fast as their length, with the square root of the chunks.
static int64_t
count_segments(const tess_array *x, int axis, int64_t room)
{
    const int64_t each = tsi_number_larger(room / tsi_grid_chunk_elements_max(&x->grid), 1);
    const int64_t wanted = (x->grid.axis[axis].count - 1) / each + 1;
    const int64_t balanced = (int64_t)(SEGMENTS_A_ROOT * sqrt((double)wanted));
    return tsi_number_smaller(tsi_number_smaller(wanted, SEGMENTS_MAX),
                              tsi_number_larger(balanced, SEGMENTS_USUAL));
}

// No chunk of `x` is empty along the axis.
static tess_array *
scan_dense(struct scan *scan, tess_array *x)
{
    const struct tsi_axis *line = &x->grid.axis[scan->axis];
    const int64_t beside = tsi_grid_chunk_count(&x->grid) / line->count;
    const int64_t room = tsi_chunking_room(x);
    const int64_t parts = tsi_node_count(x) / room + 1;
    const int64_t segments =
        parts <= tsi_threshold(CHAINED_MAX)
            ? parts
            : tsi_number_larger(count_segments(x, scan->axis, room), tsi_threshold(CHAINED_MAX));
    if (line->count <= (beside >= SIDE_BY_SIDE_LEAST ? tsi_threshold(CHAINED_MAX) : 2)) {
        return chain(scan, x, line->count);
    }
    if (segments == 1) {
        return chain(scan, x, 1);
    }
    if (line->size / line->count < ROWS_TOTALLED_LEAST) {
        // A segment is held in the old chunks and the new, both before and after it is scanned.
        const int64_t shorter =
            tsi_number_smaller(count_segments(x, scan->axis, room / 4), SEGMENTS_USUAL);
        return chain(scan, x, tsi_number_larger(segments, shorter));
    }
    struct tsi_call_input inputs[2] = {tsi_call_chunks(x)};
    struct tsi_grid grid = x->grid;
    grid.axis[scan->axis] = tsi_axis_regular(line->count, 1);
    inputs[1] =
        tsi_call_chunks(chain(scan, call(scan, TSI_RUNNING_TOTAL, inputs, 1, &grid), segments));
    inputs[1].axis[scan->axis].offset = -1;
    return call(scan, TSI_RUNNING_LIFTED, inputs, 2, &x->grid);
}

static tess_array *
scan_any(struct scan *scan, tess_array *x)
{
    struct tsi_builder *builder = scan->builder;
    const enum tsi_dtype_kind kind = tsi_dtype_kind(tsi_dtype_part(x->dtype));
    const bool widens = scan->op <= TSI_RUNNING_PROD && kind != TSI_KIND_FLOAT;
    const tess_dtype dtype =
        widens ? tsi_reduction_result_dtype(TSI_REDUCE_SUM, x->dtype) : x->dtype;
    if (scan->op > TSI_RUNNING_PROD && tsi_dtype_part(dtype) != dtype) {
        return tsi_builder_fail(builder, x, TESS_EDTYPE, "not defined for %s",
                                tess_dtype_name(dtype));
    }
    if (tsi_node_count(x) == 0 || (scan->op == TSI_RUNNING_FILL && kind != TSI_KIND_FLOAT)) {
        return tess_cast(x, dtype);
    }
    tess_array *dense = tsi_array_rechunk_axis(
        builder, tess_cast(x, tsi_dtype_wide(dtype)), scan->axis,
        tsi_chunking_split_axis(builder, &x->grid.axis[scan->axis], INT64_MAX));
    return tsi_builder_ok(builder, dense)
               ? tsi_array_rechunk(tess_cast(scan_dense(scan, dense), dtype), &x->grid)
               : dense;
}

TSI_BUILD(cumsum, tess_array *x, int axis)
{
    return scan_any(&(struct scan){builder, axis, TSI_RUNNING_SUM}, x);
}

TSI_BUILD(cumprod, tess_array *x, int axis)
{
    return scan_any(&(struct scan){builder, axis, TSI_RUNNING_PROD}, x);
}

TSI_BUILD(cummin, tess_array *x, int axis)
{
    return scan_any(&(struct scan){builder, axis, TSI_RUNNING_MIN}, x);
}

TSI_BUILD(cummax, tess_array *x, int axis)
{
    return scan_any(&(struct scan){builder, axis, TSI_RUNNING_MAX}, x);
}

TSI_BUILD(fill_forward, tess_array *x, int axis)
{
    return scan_any(&(struct scan){builder, axis, TSI_RUNNING_FILL}, x);
}

TSI_BUILD(nancumsum, tess_array *x, int axis)
{
    return tess_cumsum(tsi_array_replace_nan(x, x, 0), axis);
}

TSI_BUILD(nancumprod, tess_array *x, int axis)
{
    return tess_cumprod(tsi_array_replace_nan(x, x, 1), axis);
}

TSI_BUILD(nancummin, tess_array *x, int axis)
{
    tess_array *least = tess_cummin(tsi_array_replace_nan(x, x, INFINITY), axis);
    return tess_fill_forward(tsi_array_replace_nan(least, x, NAN), axis);
}

TSI_BUILD(nancummax, tess_array *x, int axis)
{
    tess_array *most = tess_cummax(tsi_array_replace_nan(x, x, -INFINITY), axis);
    return tess_fill_forward(tsi_array_replace_nan(most, x, NAN), axis);
}
