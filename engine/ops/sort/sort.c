// SPDX-License-Identifier: Apache-2.0
//
// Sorts, whole and in part: each moves its axis to the end, sorts a table (fields.h) and takes the
// values or the indices out of it. An index as the last word of a record is what makes a sort
// stable.

#include <inttypes.h>

#include "engine/graph/dtypes/complex.h"
#include "engine/ops/sort/fields.h"

struct options {
    int axis;
    bool wants_indices;
    bool descending;
    bool is_top;       // the ranks from `to` on are dropped
    bool is_partition; // the ranks follow from `kth`
    int64_t from;      // the ranks that have to be in place
    int64_t to;
    const int64_t *kth;
    int64_t kth_count;
};

static tess_array *
to_end(tess_array *x, int axis)
{
    const bool has_many = x->grid.ndim > TSI_ARRAY_NDIM_USUAL;
    return tess_moveaxis(has_many ? tsi_array_lines(x, axis, 1) : x,
                         TESS_ORDER(has_many ? 1 : axis), TESS_ORDER(-1));
}

static tess_array *
from_end(tess_array *x, int axis, const struct tsi_grid *grid)
{
    x = tess_moveaxis(x, TESS_ORDER(-1), TESS_ORDER(grid->ndim > TSI_ARRAY_NDIM_USUAL ? 1 : axis));
    return tsi_array_rechunk(tess_reshape(x, tsi_grid_shape(grid)), grid);
}

static tess_array *
find_ranks(tess_array *x, struct options *options)
{
    const int64_t length = x->grid.axis[options->axis].size;
    if (options->kth_count < 0 || (options->kth == NULL && options->kth_count > 0)) {
        return TSI_ARRAY_FAIL(x, TESS_EINVAL, "there is no list of %" PRId64 " indices",
                              options->kth_count);
    }
    options->from = length;
    // As in NumPy, any place will do for an empty array.
    for (int64_t i = 0; i < options->kth_count && tsi_grid_element_count(&x->grid) > 0; i++) {
        const int64_t rank = options->kth[i] < 0 ? options->kth[i] + length : options->kth[i];
        if (rank < 0 || rank >= length) {
            return TSI_ARRAY_FAIL(
                x, TESS_EINDEX, "index %" PRId64 " is out of bounds for axis %d with size %" PRId64,
                options->kth[i], options->axis, length);
        }
        options->from = rank < options->from ? rank : options->from;
        options->to = rank < options->to ? options->to : rank + 1;
    }
    return NULL;
}

static tess_array *
sort_last_axis(tess_array *x, const struct options *options)
{
    if (!options->wants_indices && !options->is_top && !options->is_partition &&
        !tsi_complex_is(x)) {
        return tsi_fields_sort_values(x, options->descending);
    }
    struct tsi_fields table = {.has_index = options->wants_indices};
    if (options->wants_indices || tsi_complex_is(x)) {
        tsi_fields_add_key(&table, x, options->descending);
    }
    const int values =
        options->wants_indices ? 0 : tsi_fields_add_values(&table, x, options->descending);
    tess_array *records = options->is_top ? tsi_fields_least(&table, options->to)
                                          : tsi_fields_sort(&table, options->from, options->to);
    tess_array *sorted = options->wants_indices
                             ? tsi_fields_index(&table, records)
                             : tsi_fields_values(&table, records, values, x->dtype);
    return options->is_top ? tsi_array_range(sorted, -1, 0, options->to) : sorted;
}

static tess_array *
sort(tess_array *x, struct options options)
{
    tess_array *bad = options.is_partition ? find_ranks(x, &options) : NULL;
    if (bad != NULL) {
        return bad;
    }
    struct tsi_grid grid = x->grid;
    struct tsi_axis *line = &grid.axis[options.axis];
    if (options.is_top) {
        options.to = options.to < line->size ? options.to : line->size;
        *line = tsi_axis_regular(options.to, tsi_axis_chunk_size_max(line));
    }
    if (tsi_grid_element_count(&grid) == 0) {
        return tsi_array_full(x, &grid, options.wants_indices ? TESS_I64 : x->dtype, 0);
    }
    return from_end(sort_last_axis(to_end(x, options.axis), &options), options.axis, &grid);
}

TSI_BUILD(sort, tess_array *x, int axis, bool descending)
{
    return sort(x, (struct options){axis, .descending = descending, .to = INT64_MAX});
}

TSI_BUILD(argsort, tess_array *x, int axis, bool descending)
{
    return sort(x, (struct options){axis, .wants_indices = true, .descending = descending,
                                    .to = INT64_MAX});
}

TSI_BUILD(partition, tess_array *x, const int64_t *kth, int64_t count, int axis)
{
    return sort(x, (struct options){axis, .is_partition = true, .kth = kth, .kth_count = count});
}

TSI_BUILD(argpartition, tess_array *x, const int64_t *kth, int64_t count, int axis)
{
    return sort(x, (struct options){axis, .wants_indices = true, .is_partition = true, .kth = kth,
                                    .kth_count = count});
}

static int64_t
magnitude(int64_t k)
{
    return k >= 0 ? k : k == INT64_MIN ? INT64_MAX : -k;
}

TSI_BUILD(topk, tess_array *x, int64_t k, int axis)
{
    return sort(x, (struct options){axis, .descending = k > 0, .is_top = true, .to = magnitude(k)});
}

TSI_BUILD(argtopk, tess_array *x, int64_t k, int axis)
{
    return sort(x, (struct options){axis, .wants_indices = true, .descending = k > 0,
                                    .is_top = true, .to = magnitude(k)});
}

// Of more keys than a table has room for, the first ones are replaced by the ranks that they give.
static tess_array *
order_by_keys(tess_array *const *keys, int count, int axis)
{
    const int room = (TESS_INPUTS_MAX - 1) / TSI_FIELDS_OF_KEY_MAX;
    tess_array *order = NULL;
    for (int done = 0; done < count;) {
        const int taken = count - done < room ? count - done : room;
        struct tsi_fields table = {.has_index = true};
        for (int k = done + taken - 1; k >= done; k--) {
            tsi_fields_add_key(&table, to_end(keys[k], axis), false);
        }
        if (order != NULL) {
            tsi_fields_add_key(&table, tess_argsort(order, -1, false), false);
        }
        order = tsi_fields_index(&table, tsi_fields_sort(&table, 0, INT64_MAX));
        done += taken;
    }
    return order;
}

TSI_BUILD(lexsort, tess_array *const *keys, int count, int axis)
{
    const struct tsi_grid *grid = &keys[0]->grid;
    tess_array *bad = NULL;
    for (int k = 1; k < count && bad == NULL; k++) {
        bad = tsi_array_bad_shape(keys[k], grid, "lexsort", "some keys");
    }
    if (bad != NULL) {
        return bad;
    }
    return tsi_node_count(keys[0]) == 0 ? tsi_array_full(keys[0], grid, TESS_I64, 0)
                                        : from_end(order_by_keys(keys, count, axis), axis, grid);
}
