// SPDX-License-Identifier: Apache-2.0
//
// What is less than a value in a sorted array is the sum of what is less in each of its chunks. So
// each chunk of the values is looked up in each chunk of the sorted array, as long as either has
// few. Where both have many, they are sorted together instead.

#include "engine/ops/sort/search_kernel.h"

#include "engine/base/threshold.h"
#include "engine/graph/dtypes/complex.h"
#include "engine/ops/sort/fields.h"

// Records of the sorted array that one task looks through.
#define SORTED_MAX tsi_threshold(1 << 19)
// Lookups of an element that take about as long as sorting it twice.
#define LOOKUPS_MAX 16

static tess_array *
pack_keys(tess_array *x, const struct tsi_grid *grid, int64_t *words)
{
    struct tsi_fields table = {0};
    tsi_fields_add_key(&table, x, false);
    *words = tsi_fields_words(&table);
    return tsi_fields_pack(&table, grid);
}

static tess_array *
look_up(tess_array *sorted, const struct tsi_grid *parts, tess_array *values,
        enum tsi_search search)
{
    if (values->status != TESS_OK) {
        return values;
    }
    int64_t words;
    struct tsi_grid grid = values->grid;
    tsi_chunking_fit(&grid, UINT32_MAX, tsi_chunking_elements(values, 0, 1));
    struct tsi_call_input inputs[2];
    inputs[0] = tsi_call_chunks(pack_keys(values, &grid, &words));
    inputs[1] = tsi_call_chunks(pack_keys(sorted, parts, &words));
    for (int a = 0; a < grid.ndim; a++) {
        inputs[0].axis[a].axis++;
    }
    grid = tsi_chunking_replace(&grid, 0, 0, tsi_axis_regular(parts->axis[0].count, 1));
    const struct tsi_step step = {TSI_RUN(records_search, words, (int)search), .grid = &grid};
    tess_array *found = tsi_step_make(step, inputs, 2);
    return grid.axis[0].count == 1 ? tess_squeeze(found, TESS_AXIS(0))
                                   : tess_sum(found, TESS_AXIS(0));
}

// Real numbers are looked up as they are if one task holds all of `sorted`. Each task prepares
// its own table of them, so it takes at least as many values.
static tess_array *
look_up_values(tess_array *sorted, tess_array *values, enum tsi_search search)
{
    struct tsi_grid grid = values->grid;
    if (tsi_grid_chunk_elements_max(&grid) < tsi_node_count(sorted)) {
        tsi_chunking_fit(&grid, UINT32_MAX, tsi_node_count(sorted));
    }
    const struct tsi_call_input inputs[] = {tsi_call_chunks(tsi_array_rechunk(values, &grid)),
                                            tsi_call_whole(tess_rechunk(sorted, TESS_CHUNKS_NONE))};
    const struct tsi_step step = {TSI_RUN(values_search, (int)search),
                                  .dtype = search == TSI_SEARCH_MATCH ? TESS_BOOL : TESS_I64};
    return tsi_step_make(step, inputs, 2);
}

// The sort is stable, so of equal elements those come first that are joined first.
static tess_array *
sort_together(tess_array *sorted, tess_array *values, bool right)
{
    tess_array *flat = tess_ravel(values);
    tess_array *parts[2] = {right ? sorted : flat, right ? flat : sorted};
    const int64_t seam = tess_array_count(parts[0]);
    tess_array *order = tess_argsort(tess_concatenate(parts, 2, 0), 0, false);
    tess_array *in_first = tess_less(order, tess_scalar_int(sorted->session, seam));
    tess_array *passed =
        tsi_fields_arrange(tess_cumsum(right ? in_first : tess_logical_not(in_first), 0), order);
    return tess_reshape(tsi_array_range(passed, -1, right ? seam : 0, right ? INT64_MAX : seam),
                        tess_array_shape(values));
}

// Both have one dtype. A match is any number above 0.
static tess_array *
search_in(tess_array *sorted, tess_array *values, enum tsi_search search)
{
    if (sorted->status != TESS_OK || values->status != TESS_OK) {
        return sorted->status != TESS_OK ? sorted : values;
    }
    const int64_t length = tsi_node_count(sorted);
    if (length == 0 || tsi_node_count(values) == 0) {
        return tsi_array_full(values, &values->grid, TESS_I64, 0);
    }
    tess_array *found;
    if (length <= SORTED_MAX && !tsi_complex_is(values)) {
        found = look_up_values(sorted, values, search);
    } else if (length / SORTED_MAX < LOOKUPS_MAX ||
               tsi_node_count(values) / SORTED_MAX < LOOKUPS_MAX) {
        const struct tsi_grid parts = {1, {tsi_axis_regular(length, SORTED_MAX)}};
        const bool is_usual = values->grid.ndim > 0 && values->grid.ndim <= TSI_ARRAY_NDIM_USUAL;
        found =
            tess_reshape(look_up(sorted, &parts, is_usual ? values : tess_ravel(values), search),
                         tess_array_shape(values));
    } else {
        found = sort_together(sorted, values, search != TSI_SEARCH_LESS);
        if (search == TSI_SEARCH_MATCH) {
            found = tess_subtract(found, sort_together(sorted, values, false));
        }
    }
    return tsi_array_rechunk(found, &values->grid);
}

TSI_BUILD(searchsorted, tess_array *sorted, tess_array *values, bool right)
{
    const tess_dtype dtype = tess_dtype_promote(sorted->dtype, values->dtype);
    if (sorted->grid.ndim != 1) {
        return tsi_node_fail(sorted->session, TESS_ESHAPE, "searchsorted",
                             "the sorted array has %d axes, not one axis", sorted->grid.ndim);
    }
    return search_in(tess_cast(sorted, dtype), tess_cast(values, dtype),
                     right ? TSI_SEARCH_NOT_GREATER : TSI_SEARCH_LESS);
}

// Signed integers and uint64 would meet in float64, which loses digits. They are compared by their
// bits instead, which say the same of both where the highest is not set.
TSI_BUILD(isin, tess_array *x, tess_array *others)
{
    const tess_dtype common = tess_dtype_promote(x->dtype, others->dtype);
    const bool by_bits = common == TESS_F64 && tsi_dtype_kind(x->dtype) != TSI_KIND_FLOAT &&
                         tsi_dtype_kind(others->dtype) != TSI_KIND_FLOAT;
    const tess_dtype dtype = by_bits ? TESS_I64 : common;
    tess_array *values = tess_cast(x, dtype);
    tess_array *sorted = tess_sort(tess_ravel(tess_cast(others, dtype)), 0, false);
    tess_array *found = search_in(sorted, values, TSI_SEARCH_MATCH);
    if (!by_bits && tsi_dtype_kind(tsi_dtype_part(x->dtype)) != TSI_KIND_FLOAT) {
        return tess_cast(found, TESS_BOOL);
    }
    tess_array *never = by_bits ? tess_less(values, tess_scalar_int(x->session, 0)) : tess_isnan(x);
    return tess_logical_and(found, tess_logical_not(never));
}
