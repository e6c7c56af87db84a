// SPDX-License-Identifier: Apache-2.0
//
// NumPy's advanced indexing. A key is applied in three steps: a slice, which takes the axes of the
// key's arrays whole; a transpose, which brings those axes together where the result has the
// points; and tess_take_points() or, for a single mask, tess_compress(). Assignment reverses them.

#include "engine/graph/arguments/broadcast.h"
#include "engine/graph/constructors/selection.h"
#include "engine/ops/builder.h"
#include "engine/ops/indexing/compress.h"
#include "engine/ops/indexing/points.h"

enum { ENTRIES_MAX = 2 * TESS_NDIM_MAX };

struct key {
    tess_indices basic;
    tess_array *arrays[ENTRIES_MAX];
    int count;     // of arrays
    uint32_t axes; // of the slice, which the arrays index
    int first;     // where the result has the axes of the points
    // For each array, the first axis that it indexes, counted before the slice.
    int own_axis[ENTRIES_MAX];
};

static int
count_axes(tess_index index, tess_array *const *arrays)
{
    if (index.kind == TESS_INDEX_ARRAY) {
        return arrays[index.start]->dtype == TESS_BOOL ? arrays[index.start]->grid.ndim : 1;
    }
    return index.kind != TESS_INDEX_NEWAXIS && index.kind != TESS_INDEX_ELLIPSIS;
}

// Begins with `x`, `values` and the arrays that the key names as operands.
static bool
begin(struct tsi_builder *builder, const char *name, tess_array *x, const tess_indices *indices,
      tess_array *const *arrays, int count, tess_array *values)
{
    tess_array *operands[2 + ENTRIES_MAX] = {x, values};
    int found = 2;
    bool are_given = true;
    for (int i = 0; i < indices->count && i < ENTRIES_MAX; i++) {
        const int64_t k = indices->index[i].start;
        if (indices->index[i].kind == TESS_INDEX_ARRAY) {
            are_given = are_given && arrays != NULL && k >= 0 && k < count;
            operands[found++] = are_given ? arrays[k] : x;
        }
    }
    if (tsi_builder_begin(builder, operands, found, name) && !are_given) {
        tsi_builder_fail(builder, x, TESS_EINVAL, "TESS_BY names none of the %d arrays", count);
    }
    return builder->failed == NULL;
}

// The number of axes that an ellipsis stands for; negative after a failure.
static int
check_key(struct tsi_builder *builder, tess_array *x, const tess_indices *indices,
          tess_array *const *arrays)
{
    int left = indices->count >= 0 && indices->count <= ENTRIES_MAX ? x->grid.ndim : -1;
    int ellipses = 0;
    int added = 0;
    for (int i = 0; i < indices->count && left >= 0; i++) {
        const tess_index index = indices->index[i];
        left -= count_axes(index, arrays);
        ellipses += index.kind == TESS_INDEX_ELLIPSIS;
        added += index.kind != TESS_INDEX_ELLIPSIS && count_axes(index, arrays) == 0;
    }
    if (left < 0 || ellipses > 1 || added > TESS_NDIM_MAX) {
        tsi_builder_fail(builder, x, TESS_EINDEX, "too many %s",
                         ellipses > 1 ? "ellipses" : "indices");
        return -1;
    }
    return left;
}

// Returns the slice of `x`, and fills the key but for `first`.
static tess_array *
split_key(tess_array *x, const tess_indices *indices, tess_array *const *arrays, int left,
          struct key *key)
{
    int axis = 0;
    int own_axis = 0;
    for (int i = 0; i < indices->count; i++) {
        tess_index index = indices->index[i];
        int repeats = index.kind == TESS_INDEX_ELLIPSIS ? left : 1;
        if (index.kind == TESS_INDEX_ARRAY) {
            // A mask without axes is a mask of a new axis.
            const int taken = count_axes(index, arrays);
            tess_array *array = arrays[index.start];
            key->own_axis[key->count] = own_axis;
            key->arrays[key->count++] = taken > 0 ? array : tess_expand_dims(array, TESS_AXIS(0));
            index = taken > 0 ? TESS_WHOLE : TESS_NEWAXIS;
            repeats = taken > 0 ? taken : 1;
            key->axes |= tsi_chunking_axes(axis, repeats);
        }
        for (int k = 0; k < repeats; k++) {
            key->basic.index[key->basic.count++] =
                index.kind == TESS_INDEX_ELLIPSIS ? TESS_WHOLE : index;
            axis += index.kind != TESS_INDEX_AT;
            own_axis += index.kind != TESS_INDEX_NEWAXIS;
        }
    }
    return tess_slice(x, key->basic);
}

// Whether nothing else stands between the arrays and integers of a key.
static bool
are_adjacent(const tess_indices *indices)
{
    int runs = 0;
    bool is_inside = false;
    for (int i = 0; i < indices->count; i++) {
        const int kind = indices->index[i].kind;
        runs += !is_inside && (kind == TESS_INDEX_ARRAY || kind == TESS_INDEX_AT);
        is_inside = kind == TESS_INDEX_ARRAY || kind == TESS_INDEX_AT;
    }
    return runs == 1;
}

// Moves the indexed axes of `x` together at key->first, or back from there.
static tess_array *
move_axes(tess_array *x, const struct key *key, bool is_back)
{
    const int count = __builtin_popcount(key->axes);
    tess_order order = {.ndim = x->grid.ndim};
    for (int a = 0, indexed = 0; a < order.ndim; a++) {
        const int other = a - indexed < key->first ? a - indexed : a - indexed + count;
        const int to = (key->axes >> a & 1) != 0 ? key->first + indexed++ : other;
        order.axis[is_back ? a : to] = is_back ? to : a;
    }
    return tess_transpose(x, order);
}

// Fills `key`, and returns `x` after the first two steps.
static tess_array *
prepare(struct tsi_builder *builder, tess_array *x, const tess_indices *indices,
        tess_array *const *arrays, tess_points_order order, struct key *key)
{
    if ((unsigned)order > TESS_POINTS_IN_PLACE) {
        return tsi_builder_fail(builder, x, TESS_EINVAL, "%d is not a valid order of points",
                                (int)order);
    }
    const int left = check_key(builder, x, indices, arrays);
    tess_array *part = left >= 0 ? split_key(x, indices, arrays, left, key) : builder->failed;
    for (int i = 0; i < key->count; i++) {
        tsi_builder_ok(builder, key->arrays[i]);
    }
    if (!tsi_builder_ok(builder, part) || key->count == 0) {
        return part;
    }
    const bool stays =
        order == TESS_POINTS_IN_PLACE || (order == TESS_POINTS_NUMPY && are_adjacent(indices));
    key->first = stays ? __builtin_ctz(key->axes) : 0;
    return move_axes(part, key, false);
}

static bool
is_one_mask(const struct key *key)
{
    return key->count == 1 && key->arrays[0]->dtype == TESS_BOOL &&
           tsi_node_count(key->arrays[0]) > 0;
}

// Fills in an array of indices for each indexed axis of `part`, and returns their number; 0 after a
// failure. As in NumPy, an empty axis of a mask fits any axis.
static int
find_points(struct tsi_builder *builder, tess_array *part, const struct key *key,
            tess_array **points)
{
    int count = 0;
    for (int i = 0; i < key->count; i++) {
        tess_array *array = key->arrays[i];
        if (array->dtype != TESS_BOOL) {
            points[count++] = array;
            continue;
        }
        (void)tess_nonzero(array, &points[count], array->grid.ndim);
        for (int a = 0; a < array->grid.ndim; a++, count++) {
            const int64_t size = array->grid.axis[a].size;
            if (size != 0 && size != part->grid.axis[key->first + count].size) {
                tsi_builder_fail(builder, array, TESS_EINDEX,
                                 "the mask does not match the axes that it indexes");
                return 0;
            }
        }
    }
    struct tsi_grid grid;
    struct tsi_error error;
    tess_array *bad = tsi_node_bad(points, count, builder->name); // which counts selections
    if (bad != NULL) {
        tsi_builder_ok(builder, bad);
    } else if (tsi_broadcast_grid(points, count, 0, &grid, &error) != TESS_OK) {
        tsi_builder_fail(builder, part, TESS_EINDEX, "indices of the %s", error.text);
    }
    return builder->failed == NULL ? count : 0;
}

// If the indexed axes are neighbours, the points are taken where those axes were and then moved.
// That transposes the result, which is usually much smaller than `part`.
static tess_array *
take_points(tess_array *part, const struct key *key, tess_array *const *points, int count)
{
    const int own = __builtin_ctz(key->axes);
    if (own == key->first || key->axes != tsi_chunking_axes(own, count)) {
        return tess_take_points(part, points, count, key->first);
    }
    tess_array *taken = tess_take_points(move_axes(part, key, true), points, count, own);
    if (taken->status != TESS_OK) {
        return taken;
    }
    const int added = taken->grid.ndim - (part->grid.ndim - count);
    const struct key result = {.axes = tsi_chunking_axes(own, added), .first = key->first};
    return move_axes(taken, &result, false);
}

// Returns `result`. An index that is out of bounds is reported with the axis that it has in `x`,
// and not with the one that it has after slicing and transposing.
static tess_array *
report_bounds(struct tsi_builder *builder, tess_array *x, const struct key *key, tess_array *result)
{
    for (int i = 0; i < key->count && result->status == TESS_EINDEX; i++) {
        if (key->arrays[i]->dtype != TESS_BOOL) {
            tsi_points_check_bounds(builder, x, key->arrays[i], key->own_axis[i]);
        }
    }
    return result;
}

// Whether the key is nothing but a mask that was selected together with `x`, and needs no count.
static bool
is_mask_of_selection(const tess_array *x, const tess_indices *indices, tess_array *const *arrays,
                     int count)
{
    return indices->count == 1 && indices->index[0].kind == TESS_INDEX_ARRAY &&
           indices->index[0].start == 0 && arrays != NULL && count == 1 &&
           tsi_compress_may_merge(x, arrays[0], 0);
}

tess_array *(tess_getitem)(tess_array *x, tess_indices indices, tess_array *const *arrays,
                           int count, tess_points_order order)
{
    struct tsi_builder builder;
    struct key key = {0};
    tess_array *points[TESS_NDIM_MAX];
    if ((unsigned)order <= TESS_POINTS_IN_PLACE &&
        is_mask_of_selection(x, &indices, arrays, count)) {
        return (tess_compress)(x, arrays[0], 0);
    }
    const bool ok = begin(&builder, "getitem", x, &indices, arrays, count, x);
    tess_array *part = ok ? prepare(&builder, x, &indices, arrays, order, &key) : builder.failed;
    if (!tsi_builder_ok(&builder, part) || key.count == 0) {
        return tsi_builder_end(&builder, part);
    }
    if (is_one_mask(&key)) {
        return tsi_builder_end(&builder, tess_compress(part, key.arrays[0], key.first));
    }
    count = find_points(&builder, part, &key, points);
    part = count > 0 ? take_points(part, &key, points, count) : builder.failed;
    return tsi_builder_end(&builder, report_bounds(&builder, x, &key, part));
}

tess_array *(tess_setitem)(tess_array *x, tess_indices indices, tess_array *const *arrays,
                           int count, tess_array *values, tess_points_order order)
{
    struct tsi_builder builder;
    struct key key = {0};
    tess_array *points[TESS_NDIM_MAX];
    // tess_assign_mask() may not have to count a selection.
    const bool ok = begin(&builder, "setitem", x, &indices, arrays, count,
                          tsi_selection_is(values) ? values->operand[0] : values);
    tess_array *part = ok ? prepare(&builder, x, &indices, arrays, order, &key) : builder.failed;
    if (!tsi_builder_ok(&builder, part)) {
        return tsi_builder_end(&builder, NULL);
    }
    if (is_one_mask(&key)) {
        values = move_axes(tess_assign_mask(part, key.arrays[0], values, key.first), &key, true);
    } else if (key.count > 0) {
        count = find_points(&builder, part, &key, points);
        values = tess_put_points(part, points, count, values, key.first);
        values = move_axes(report_bounds(&builder, x, &key, values), &key, true);
    }
    return tsi_builder_end(&builder, tess_assign(x, key.basic, values));
}
