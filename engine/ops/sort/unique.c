// SPDX-License-Identifier: Apache-2.0
//
// Most arrays whose different elements are asked for have few, which one sweep finds
// (ops/sort/distinct_kernel.c). It gives up early where they are many; then the array is sorted and
// kept, and the *heads* are selected: the elements that differ from the one before.

#include "engine/graph/dtypes/complex.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/ops/sort/fields.h"

// Elements of a task for each different one that it has a place for.
#define ELEMENTS_A_PLACE (TSI_DISTINCT_WORDS * TSI_STEP_FANIN)

static tess_array *
select_where(tess_array *x, tess_array *mask)
{
    tess_array *chosen = tess_compress(x, mask, 0);
    tess_array *bad = tsi_node_bad(&chosen, 1, "unique"); // which counts them
    return bad != NULL ? tsi_owner_give(bad) : chosen;
}

static tess_array *
sweep(tess_array *x, int64_t *places)
{
    struct tsi_grid grid = x->grid;
    const int64_t elements = tsi_chunking_elements(x, tsi_node_count(x), 1);
    tsi_chunking_fit(&grid, UINT32_MAX, elements);
    *places = elements / ELEMENTS_A_PLACE + 2;
    const int64_t words = *places * TSI_DISTINCT_WORDS;
    const struct tsi_grid tables = {1,
                                    {tsi_axis_regular(tsi_grid_chunk_count(&grid) * words, words)}};
    const struct tsi_step each = {TSI_RUN(distinct, 0), .grid = &tables, .loop = &grid};
    const struct tsi_step merge = {TSI_RUN(distinct_merge, 0)};
    const struct tsi_call_input input = tsi_step_cut(x, &grid);
    return tsi_step_tree(merge, tsi_step_make(each, &input, 1), 0, 1);
}

// False if there are too many, or several NaN that have to stay apart.
static bool
find_few(tess_array *x, bool equal_nan, bool wants_all, tess_array **results)
{
    int64_t places;
    int64_t count = 0;
    const struct tsi_fields table = {.count = TSI_DISTINCT_WORDS};
    tess_array *records = tsi_array_persist(sweep(x, &places));
    tess_array *values = tsi_fields_values(&table, records, TSI_DISTINCT_VALUE, x->dtype);
    tess_array *first = tsi_fields_values(&table, records, TSI_DISTINCT_FIRST, TESS_U64);
    tess_array *counts = tsi_fields_values(&table, records, TSI_DISTINCT_COUNT, TESS_U64);
    tess_array *taken = tess_count_nonzero(counts, TESS_AXES_ALL);
    if (!equal_nan) {
        tess_array *merged = tess_logical_and(tess_isnan(values),
                                              tess_greater(counts, tess_scalar_int(x->session, 1)));
        taken =
            tess_where(tess_any(merged, TESS_AXES_ALL), tess_scalar_int(x->session, places), taken);
    }
    tess_array *bad = tsi_array_compute(taken, &count);
    if (bad == NULL && count == places) {
        return false;
    }
    results[TESS_UNIQUE_VALUES] = bad != NULL ? bad : tsi_array_range(values, -1, 0, count);
    if (wants_all) {
        results[TESS_UNIQUE_INDEX] = tess_cast(tsi_array_range(first, -1, 0, count), TESS_I64);
        results[TESS_UNIQUE_INVERSE] = tess_searchsorted(results[TESS_UNIQUE_VALUES], x, false);
        results[TESS_UNIQUE_COUNTS] = tess_cast(tsi_array_range(counts, -1, 0, count), TESS_I64);
    }
    return true;
}

static tess_array *
find_heads(tess_array *sorted, bool equal_nan)
{
    if (sorted->status != TESS_OK) {
        return sorted;
    }
    tess_array *before = tsi_array_range(sorted, -1, 0, -1);
    tess_array *differs = tess_not_equal(tsi_array_range(sorted, -1, 1, INT64_MAX), before);
    if (equal_nan) {
        differs = tess_logical_and(differs, tess_logical_not(tess_isnan(before)));
    }
    tess_array *first = tess_ones(sorted->session, TESS_SHAPE(1), TESS_CHUNKS_NONE, TESS_BOOL);
    return tsi_array_rechunk(tsi_array_join(first, differs, 0), &sorted->grid);
}

// The indices come before the values in a record, so that the first zero stands for both.
static void
find_many(tess_array *x, bool equal_nan, tess_array **results)
{
    tess_session *session = x->session;
    const int64_t count = tsi_node_count(x);
    tess_array *flat = tess_ravel(x);
    tess_array *places = tess_arange(session, 0, count, 1, TESS_CHUNKS_AUTO, TESS_I64);
    struct tsi_fields table = {0};
    tsi_fields_add_key(&table, flat, false);
    const int index = tsi_fields_add_values(&table, places, false);
    const bool has_zeros = tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT;
    const int values = has_zeros ? tsi_fields_add_values(&table, flat, false) : 0;
    tess_array *records = tsi_array_persist(tsi_fields_sort(&table, 0, INT64_MAX));
    tess_array *sorted = tsi_fields_values(&table, records, values, x->dtype);
    tess_array *order = tsi_fields_values(&table, records, index, TESS_I64);
    tess_array *heads = find_heads(sorted, equal_nan);
    tess_array *numbers = tess_subtract(tess_cumsum(heads, 0), tess_scalar_int(session, 1));
    tess_array *end = tess_full_int(session, TESS_SHAPE(1), TESS_CHUNKS_NONE, TESS_I64, count);
    results[TESS_UNIQUE_VALUES] = select_where(sorted, heads);
    results[TESS_UNIQUE_INDEX] = select_where(order, heads);
    results[TESS_UNIQUE_INVERSE] = tsi_array_rechunk(
        tess_reshape(tsi_fields_arrange(numbers, order), tess_array_shape(x)), &x->grid);
    results[TESS_UNIQUE_COUNTS] = tess_diff(tsi_array_join(tess_flatnonzero(heads), end, 0), 1, 0);
}

static void
unique(tess_array *x, bool equal_nan, bool wants_all, tess_array **results)
{
    if (tsi_node_count(x) == 0) {
        const struct tsi_grid none = {1, {tsi_axis_regular(0, TESS_WHOLE_AXIS)}};
        for (int r = 0; r < TESS_UNIQUE_RESULTS; r++) {
            results[r] = tsi_array_full(x, r == TESS_UNIQUE_INVERSE ? &x->grid : &none,
                                        r == TESS_UNIQUE_VALUES ? x->dtype : TESS_I64, 0);
        }
        return;
    }
    if (!tsi_complex_is(x) && find_few(x, equal_nan, wants_all, results)) {
        return;
    }
    if (wants_all) {
        find_many(x, equal_nan, results);
        return;
    }
    tess_array *sorted = tsi_array_persist(tess_sort(tess_ravel(x), 0, false));
    results[TESS_UNIQUE_VALUES] = select_where(sorted, find_heads(sorted, equal_nan));
}

TSI_BUILD(unique, tess_array *x, bool equal_nan)
{
    tess_array *results[TESS_UNIQUE_RESULTS];
    unique(x, equal_nan, false, results);
    return results[TESS_UNIQUE_VALUES];
}

tess_status(tess_unique_all)(tess_array *x, bool equal_nan,
                             tess_array *results[TESS_UNIQUE_RESULTS])
{
    if (results == NULL) {
        return TESS_EINVAL;
    }
    struct tsi_builder builder;
    if (tsi_builder_begin(&builder, &x, 1, "unique_all")) {
        unique(x, equal_nan, true, results);
    }
    return tsi_builder_end_all(&builder, results, TESS_UNIQUE_RESULTS);
}

// The elements of the set `x` that are in the set `y`, or that are not.
static tess_array *
sift(tess_array *x, tess_array *y, bool inside)
{
    tess_array *found = tess_isin(x, y);
    return select_where(x, tsi_array_persist(inside ? found : tess_logical_not(found)));
}

TSI_BUILD(union1d, tess_array *x, tess_array *y)
{
    return tess_unique(tsi_array_join(tess_unique(x, true), tess_unique(y, true), 0), true);
}

TSI_BUILD(intersect1d, tess_array *x, tess_array *y)
{
    return tess_cast(sift(tess_unique(x, true), tess_unique(y, true), true),
                     tess_dtype_promote(x->dtype, y->dtype));
}

TSI_BUILD(setdiff1d, tess_array *x, tess_array *y)
{
    return sift(tess_unique(x, true), tess_unique(y, true), false);
}

TSI_BUILD(setxor1d, tess_array *x, tess_array *y)
{
    x = tess_unique(x, true);
    y = tess_unique(y, true);
    return tess_sort(tsi_array_join(sift(x, y, false), sift(y, x, false), 0), 0, false);
}
