// SPDX-License-Identifier: Apache-2.0
//
// Points as places on one axis. The axes that are indexed together are lined up chunk by chunk,
// which moves nothing; they are cut evenly before, so that a place follows by arithmetic.

#include "engine/ops/indexing/points.h"

#include <inttypes.h>
#include <string.h>

#include "engine/base/threshold.h"
#include "engine/ops/indexing/indices_kernel.h"
#include "engine/ops/manipulation/reshape.h"

// Indices that become a part of the plan: 8 MiB of it at most.
enum { LISTED_MAX = 1 << 20 };

bool
tsi_points_check(struct tsi_builder *builder, tess_array *x, tess_array *const *indices,
                 int64_t count, int axis)
{
    if (count > x->grid.ndim - axis) {
        tsi_builder_fail(builder, x, TESS_EAXIS, "%" PRId64 " arrays of indices from axis %d on",
                         count, axis);
    }
    for (int64_t i = 0; i < count; i++) {
        const enum tsi_dtype_kind kind = tsi_dtype_kind(indices[i]->dtype);
        if (kind != TSI_KIND_SIGNED && kind != TSI_KIND_UNSIGNED) {
            tsi_builder_fail(builder, x, TESS_EDTYPE, "indices must be integers, not %s",
                             tess_dtype_name(indices[i]->dtype));
        }
    }
    return builder->failed == NULL;
}

// The elements of `indices`, repeated to the shape of `grid`, as tsi_points_read() says.
static int64_t *
read_repeated(struct tsi_builder *builder, const tess_array *indices, const struct tsi_grid *grid)
{
    const int64_t count = tsi_grid_element_count(grid);
    if (indices->kind != TSI_NODE_MEMORY || indices->kept || indices->needs_binding ||
        indices->dtype != TESS_I64 || count > tsi_threshold(LISTED_MAX)) {
        return NULL;
    }
    int64_t *list = tsi_builder_alloc(builder, count, sizeof *list);
    const int missing = grid->ndim - indices->grid.ndim;
    const int last = indices->grid.ndim - 1;
    const int64_t length = last >= 0 ? grid->axis[missing + last].size : count;
    const int64_t step =
        last >= 0 && indices->grid.axis[last].size > 1 ? indices->memory.stride[last] : 0;
    for (int64_t k = 0; k < count && list != NULL; k += length) {
        const unsigned char *at = indices->memory.data;
        int64_t rest = k / length;
        for (int a = last - 1; a >= 0; a--) {
            at += rest % indices->grid.axis[a].size * indices->memory.stride[a];
            rest /= grid->axis[missing + a].size;
        }
        for (int64_t i = 0; i < length; i++) {
            memcpy(&list[k + i], at + i * step, sizeof *list);
        }
    }
    return list;
}

int64_t *
tsi_points_read(struct tsi_builder *builder, const tess_array *indices)
{
    return read_repeated(builder, indices, &indices->grid);
}

void
tsi_points_check_bounds(struct tsi_builder *builder, tess_array *x, const tess_array *indices,
                        int axis)
{
    const int64_t size = x->grid.axis[axis].size;
    const int64_t *list = tsi_points_read(builder, indices);
    const int64_t count = list != NULL ? tsi_node_count(indices) : 0;
    for (int64_t k = 0; k < count; k++) {
        if (list[k] < -size || list[k] >= size) {
            tsi_builder_fail(builder, x, TESS_EINDEX,
                             "index %" PRId64 " is out of bounds for axis %d with size %" PRId64,
                             list[k], axis, size);
            return;
        }
    }
}

// NULL unless all indices can be read.
static const int64_t *
locate_now(struct tsi_builder *builder, const struct tsi_points *points, tess_array *const *indices,
           int count, int axis, const int64_t *cuts)
{
    const int64_t *lists[TESS_NDIM_MAX];
    for (int a = 0; a < count; a++) {
        lists[a] = read_repeated(builder, indices[a], &points->grid);
        if (lists[a] == NULL) {
            return NULL;
        }
    }
    struct tsi_error error;
    int64_t *places = tsi_builder_alloc(builder, points->count, sizeof *places);
    if (places != NULL &&
        tsi_indices_locate(places, points->count, lists, count, cuts, &error) != TESS_OK) {
        for (int a = 0; a < count; a++) {
            tsi_points_check_bounds(builder, points->cut, indices[a], axis + a);
        }
        tsi_builder_fail(builder, points->cut, TESS_EINDEX, "%s", error.text);
    }
    return places;
}

static tess_array *
locate_later(const struct tsi_points *points, tess_array *const *indices, int count,
             const int64_t *cuts)
{
    struct tsi_call_input inputs[TESS_NDIM_MAX];
    for (int a = 0; a < count; a++) {
        inputs[a] =
            tsi_call_chunks(tsi_array_rechunk(tess_cast(indices[a], TESS_I64), &points->grid));
    }
    return tsi_step_make((struct tsi_step){TSI_RUN(locate, cuts, 2 * count)}, inputs, count);
}

bool
tsi_points_find(struct tsi_builder *builder, tess_array *x, tess_array *const *indices, int count,
                int axis, struct tsi_points *points)
{
    tess_array *repeated[TESS_NDIM_MAX];
    struct tsi_grid grid = x->grid;
    int64_t cuts[2 * TESS_NDIM_MAX];
    for (int a = 0; a < count; a++) {
        struct tsi_axis *cut = &grid.axis[axis + a];
        *cut = count > 1 ? tsi_axis_regular(cut->size, tsi_axis_chunk_size_max(cut)) : *cut;
        cuts[2 * a] = cut->size;
        cuts[2 * a + 1] = count > 1 ? cut->step : INT64_MAX;
    }
    (void)tess_broadcast_arrays(indices, count, repeated);
    *points = (struct tsi_points){.cut = tsi_array_rechunk(x, &grid), .grid = repeated[0]->grid};
    points->line = tsi_reshape_merge_chunks(builder, points->cut, axis, count);
    if (!tsi_builder_ok(builder, repeated[0]) || !tsi_builder_ok(builder, points->line)) {
        return false;
    }
    points->count = tsi_node_count(repeated[0]);
    points->listed = locate_now(builder, points, indices, count, axis, cuts);
    if (points->count > 0 && points->line->grid.axis[axis].size == 0) {
        tsi_builder_fail(builder, x, TESS_EINDEX, "every index is out of bounds for an empty axis");
    }
    // The rows of one chunk of places are to fit a chunk.
    grid = points->line->grid;
    grid.axis[axis] = tsi_axis_regular(1, 1);
    const int64_t row = tsi_number_larger(tsi_grid_chunk_elements_max(&grid), 1);
    tsi_chunking_split(builder, &points->grid, 0, tsi_chunking_room(x) / row);
    if (points->listed == NULL) {
        points->places = locate_later(points, indices, count, cuts);
        tsi_builder_ok(builder, points->places);
    }
    return builder->failed == NULL;
}

tess_array *
tsi_points_array(struct tsi_builder *builder, const int64_t *list, struct tsi_axis cut)
{
    const struct tsi_step step = {TSI_RUN(listed, list, cut.size),
                                  .grid = &(struct tsi_grid){1, {cut}},
                                  .session = builder->session};
    return tsi_step_make(step, NULL, 0);
}

// Sorts by one digit after the other, the lowest first.
int64_t *
tsi_points_order(struct tsi_builder *builder, const int64_t *list, int64_t count)
{
    enum { DIGIT_BITS = 10, DIGITS = 1 << DIGIT_BITS };
    int64_t *order = tsi_builder_alloc(builder, count, sizeof *order);
    int64_t *spare = tsi_builder_alloc(builder, count, sizeof *spare);
    if (spare == NULL) {
        return NULL;
    }
    int64_t bits = 0;
    for (int64_t k = 0; k < count; k++) {
        order[k] = k;
        bits |= list[k];
    }
    for (int shift = 0; shift < 64 && bits >> shift != 0; shift += DIGIT_BITS) {
        int64_t next[DIGITS + 1] = {0};
        for (int64_t k = 0; k < count; k++) {
            next[(list[k] >> shift) % DIGITS + 1]++;
        }
        for (int digit = 1; digit < DIGITS; digit++) {
            next[digit] += next[digit - 1];
        }
        int64_t *sorted = spare;
        for (int64_t k = 0; k < count; k++) {
            sorted[next[(list[order[k]] >> shift) % DIGITS]++] = order[k];
        }
        spare = order;
        order = sorted;
    }
    return order;
}

struct tsi_axis
tsi_points_cut(struct tsi_builder *builder, const struct tsi_axis *line, const int64_t *list,
               int64_t count)
{
    int64_t *sizes = tsi_builder_alloc(builder, line->count, sizeof *sizes);
    for (int64_t k = 0; k < count && sizes != NULL; k++) {
        sizes[tsi_axis_find(line, tsi_number_smaller(list[k], line->size - 1))]++;
    }
    return tsi_builder_chunks(builder, sizes, line->count);
}

static struct tsi_call_input
read_places(tess_array *places, int axis)
{
    return places->grid.ndim == 1 ? tsi_step_beside(places, axis) : tsi_call_chunks(places);
}

tess_array *
tsi_points_gather(tess_array *x, tess_array *places, int axis)
{
    struct tsi_call_input inputs[] = {tsi_call_chunks(x), read_places(places, axis)};
    if (x->grid.axis[axis].count == 1) {
        inputs[0].axis[axis] = tsi_call_whole(x).axis[axis];
    }
    return tsi_step_make((struct tsi_step){TSI_RUN(gather, axis)}, inputs, 2);
}

tess_array *
tsi_points_scatter(struct tsi_builder *builder, tess_array *x, tess_array *places,
                   tess_array *values, int axis)
{
    if (!tsi_builder_ok(builder, x) || !tsi_builder_ok(builder, places)) {
        return builder->failed;
    }
    struct tsi_grid grid = x->grid;
    tsi_rule_gather(&(tsi_gather_parameters){axis},
                    (const struct tsi_grid *[]){&x->grid, &places->grid}, &grid);
    const struct tsi_call_input inputs[] = {tsi_call_chunks(x), read_places(places, axis),
                                            tsi_call_chunks(tsi_array_rechunk(values, &grid))};
    return tsi_step_make((struct tsi_step){TSI_RUN(scatter, axis)}, inputs, 3);
}
