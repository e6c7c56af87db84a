// SPDX-License-Identifier: Apache-2.0
//
// Scans within groups, without reordering the array.
//
// The axis is divided into segments, and each is an operation of the plan. A row continues from the
// result of the previous member of its group. The rows that one segment needs from an earlier one
// are copied into a *carry*, so at most one row of each group waits in memory. Members are combined
// strictly in their order, so the segments do not affect the result.

#include "engine/ops/indexing/points.h"
#include "engine/ops/scan/grouped_kernel.h"
#include "engine/ops/scan/running_kernel.h"
#include "engine/ops/statistics/group.h"

enum {
    SEGMENTS_MAX = 1024,
    CARRIES_MAX = 1280, // of all segments; each is an operation too
};

struct chain {
    struct tsi_builder *builder;
    int axis;
    struct tsi_axis segments;
    const int64_t *previous; // for each row, the previous member of its group, or −1
    int64_t *links;          // for each row
    int64_t *first_carry;    // for each segment, and for the end
    int64_t *carry_sources;  // for each carry, the segment that it is taken from
    int64_t *carry_sizes;
};

static int64_t *
find_previous(struct tsi_builder *builder, const int64_t *labels, int64_t count)
{
    const int64_t *order = tsi_points_order(builder, labels, count);
    int64_t *previous = tsi_builder_alloc(builder, count, sizeof *previous);
    for (int64_t k = 0; k < count && previous != NULL; k++) {
        previous[order[k]] = k > 0 && labels[order[k - 1]] == labels[order[k]] ? order[k - 1] : -1;
    }
    return previous;
}

// Finds the links and the carries of a segment. Returns false if there are too many carries.
static bool
link_segment(const struct chain *chain, int64_t segment)
{
    const int64_t start = tsi_axis_start(&chain->segments, segment);
    const int64_t stop = tsi_axis_start(&chain->segments, segment + 1);
    const int64_t first = chain->first_carry[segment];
    int64_t end = first;
    for (int64_t k = start; k < stop; k++) {
        const int64_t row = chain->previous[k];
        if (row < 0 || row >= start) {
            chain->links[k] = row < 0 ? TSI_LINK_NONE : (row - start) * TSI_LINK_ROW + TSI_LINK_OWN;
            continue;
        }
        const int64_t source = tsi_axis_find(&chain->segments, row);
        int64_t carry = first;
        while (carry < end && chain->carry_sources[carry] != source) {
            carry++;
        }
        const int64_t input = TSI_LINKED_CARRIES + carry - first;
        if (carry == CARRIES_MAX || input == TSI_LINK_ROW) {
            return false;
        }
        if (carry == end) {
            chain->carry_sources[end] = source;
            chain->carry_sizes[end++] = 0;
        }
        chain->links[k] = chain->carry_sizes[carry]++ * TSI_LINK_ROW + input;
    }
    chain->first_carry[segment + 1] = end;
    return true;
}

// Makes a segment of every `each` chunks. Returns false if there are too many carries.
static bool
link_segments(struct chain *chain, const struct tsi_axis *line, int64_t each)
{
    int64_t sizes[SEGMENTS_MAX];
    int64_t count = 0;
    for (int64_t c = 0; c < line->count; c += each) {
        sizes[count++] = tsi_axis_start(line, tsi_number_smaller(c + each, line->count)) -
                         tsi_axis_start(line, c);
    }
    chain->segments = tsi_builder_chunks(chain->builder, sizes, count);
    for (int64_t segment = 0; segment < chain->segments.count; segment++) {
        if (!link_segment(chain, segment)) {
            return false;
        }
    }
    return true;
}

// Returns a list with a chunk for each carry: its rows, counted from the start of their segment.
static tess_array *
list_carried_rows(const struct chain *chain)
{
    struct tsi_builder *builder = chain->builder;
    const struct tsi_axis carries =
        tsi_builder_chunks(builder, chain->carry_sizes, chain->first_carry[chain->segments.count]);
    int64_t *rows = tsi_builder_alloc(builder, carries.size, sizeof *rows);
    if (rows == NULL) {
        return builder->failed;
    }
    for (int64_t k = 0; k < chain->segments.size; k++) {
        const int64_t input = chain->links[k] % TSI_LINK_ROW;
        if (input >= TSI_LINKED_CARRIES) {
            const int64_t carry =
                chain->first_carry[tsi_axis_find(&chain->segments, k)] + input - TSI_LINKED_CARRIES;
            rows[tsi_axis_start(&carries, carry) + chain->links[k] / TSI_LINK_ROW] =
                chain->previous[k] - tsi_axis_start(&chain->segments, chain->carry_sources[carry]);
        }
    }
    return tsi_points_array(builder, rows, carries);
}

static tess_array *
take_carry(const struct chain *chain, tess_array *source, tess_array *rows, int64_t carry)
{
    struct tsi_grid grid = source->grid;
    grid.axis[chain->axis] = tsi_axis_regular(chain->carry_sizes[carry], TESS_WHOLE_AXIS);
    struct tsi_call_input inputs[] = {tsi_call_chunks(source), tsi_step_beside(rows, chain->axis)};
    inputs[1].axis[0].offset = carry;
    return tsi_step_make((struct tsi_step){TSI_RUN(carry, chain->axis), .grid = &grid}, inputs, 2);
}

static tess_array *
scan_segments(const struct chain *chain, tess_array *x, enum tsi_running_op op)
{
    struct tsi_builder *builder = chain->builder;
    const int axis = chain->axis;
    const int64_t count = chain->segments.count;
    struct tsi_grid grid = x->grid;
    grid.axis[axis] = chain->segments;
    tsi_chunking_split(builder, &grid, UINT32_C(1) << axis, tsi_chunking_room(x));
    tess_array *rows = chain->first_carry[count] > 0 ? list_carried_rows(chain) : NULL;
    struct tsi_call_input *inputs = tsi_builder_alloc(builder, TSI_LINK_ROW, sizeof *inputs);
    if (inputs == NULL) {
        return builder->failed;
    }
    inputs[TSI_LINKED_ELEMENTS] = tsi_call_chunks(tsi_array_rechunk(x, &grid));
    inputs[TSI_LINKED_LINKS] =
        tsi_step_beside(tsi_points_array(builder, chain->links, chain->segments), axis);
    tess_array *parts[SEGMENTS_MAX];
    for (int64_t s = 0; s < count; s++) {
        int input_count = TSI_LINKED_CARRIES;
        for (int64_t c = chain->first_carry[s]; c < chain->first_carry[s + 1]; c++) {
            inputs[input_count++] =
                tsi_call_chunks(take_carry(chain, parts[chain->carry_sources[c]], rows, c));
        }
        grid.axis[axis] =
            tsi_axis_regular(tsi_axis_chunk_size(&chain->segments, s), TESS_WHOLE_AXIS);
        inputs[TSI_LINKED_ELEMENTS].axis[axis].offset = s;
        inputs[TSI_LINKED_LINKS].axis[0].offset = s;
        const struct tsi_step step = {TSI_RUN(scan_linked, axis, (int)op), .grid = &grid};
        parts[s] = tsi_step_make(step, inputs, input_count);
    }
    return tess_concatenate(parts, count, axis);
}

static tess_array *
scan_groups(struct tsi_builder *builder, tess_array *x, const int64_t *labels, int axis,
            enum tsi_running_op op)
{
    if (!tsi_builder_ok(builder, x)) {
        return builder->failed;
    }
    const struct tsi_axis line = tsi_chunking_split_axis(builder, &x->grid.axis[axis], INT64_MAX);
    struct chain chain = {builder, axis, .previous = find_previous(builder, labels, line.size)};
    chain.links = tsi_builder_alloc(builder, line.size, sizeof(int64_t));
    chain.first_carry = tsi_builder_alloc(builder, SEGMENTS_MAX + 1, sizeof(int64_t));
    chain.carry_sources = tsi_builder_alloc(builder, CARRIES_MAX, sizeof(int64_t));
    chain.carry_sizes = tsi_builder_alloc(builder, CARRIES_MAX, sizeof(int64_t));
    if (builder->failed != NULL) {
        return builder->failed;
    }
    // Several segments are held at once, so each aims at half the size of a usual chunk.
    const int64_t wanted = tsi_node_count(x) / (tsi_chunking_room(x) / 2 + 1) + 1;
    int64_t each = tsi_number_larger(line.count / wanted, (line.count - 1) / SEGMENTS_MAX + 1);
    while (!link_segments(&chain, &line, each)) {
        each += (each + 1) / 2;
    }
    return tsi_array_rechunk(scan_segments(&chain, x, op), &x->grid);
}

// A transposed array is scanned in the order in which it is stored.
static tess_array *
scan_as_stored(struct tsi_builder *builder, tess_array *x, const int64_t *labels, int axis,
               enum tsi_running_op op, bool skip_nan)
{
    const bool is_float = tsi_dtype_kind(tsi_dtype_part(x->dtype)) == TSI_KIND_FLOAT;
    const tess_dtype dtype =
        is_float ? x->dtype : tsi_reduction_result_dtype(TSI_REDUCE_SUM, x->dtype);
    if (tsi_node_count(x) == 0) {
        return tess_cast(x, dtype);
    }
    const tess_order order = tsi_group_stored_order(x);
    tess_order back = {.ndim = order.ndim};
    for (int a = 0; a < order.ndim; a++) {
        back.axis[order.axis[a]] = a;
    }
    x = tess_transpose(x, order);
    if (skip_nan && op != TSI_RUNNING_FILL) {
        x = tsi_array_replace_nan(x, x, op == TSI_RUNNING_PROD ? 1 : 0);
    }
    x = scan_groups(builder, tess_cast(x, tsi_dtype_wide(dtype)), labels, back.axis[axis], op);
    return tess_transpose(tess_cast(x, dtype), back);
}

TSI_BUILD(groupby_scan, tess_array *x, const int64_t *labels, int64_t count, int axis,
          tess_statistic statistic, bool skip_nan)
{
    if (count != tsi_array_size(x, axis)) {
        return tsi_builder_fail(builder, x, TESS_ESHAPE, "axis %d needs one label for each index",
                                axis);
    }
    for (int64_t k = 0; k < count; k++) {
        if (labels == NULL || labels[k] < 0) {
            return tsi_builder_fail(builder, x, TESS_EINVAL, "the labels are NULL or negative");
        }
    }
    if (statistic == TESS_STATISTIC_SUM || statistic == TESS_STATISTIC_PROD) {
        const bool is_sum = statistic == TESS_STATISTIC_SUM;
        return scan_as_stored(builder, x, labels, axis, is_sum ? TSI_RUNNING_SUM : TSI_RUNNING_PROD,
                              skip_nan);
    }
    if (statistic != TESS_STATISTIC_LAST) {
        return tsi_builder_fail(builder, x, TESS_EINVAL,
                                "the statistic must be a sum, a product or the last element");
    }
    tess_array *bad = tsi_array_bad_complex(x, builder->name);
    if (bad != NULL) {
        return bad;
    }
    return skip_nan && tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT
               ? scan_as_stored(builder, x, labels, axis, TSI_RUNNING_FILL, true)
               : tess_cast(x, x->dtype);
}
