// SPDX-License-Identifier: Apache-2.0
//
// For each axis, `chunk_shapes` has either a step or a list of sizes and [size, count] pairs. Equal
// neighbours are joined, so that equal grids have equal runs however they are spelled.

#include "engine/storage/zarr/zarr_edges.h"

#include <inttypes.h>
#include <string.h>

#include "engine/base/limits.h"
#include "engine/base/number.h"

// These limits are for all axes together. So many runs take 12 MiB of a recipe.
#define EDGES_MAX (TSI_AXIS_BOUNDS_MAX - 1)
#define RUNS_MAX (INT64_C(1) << 19)

// Adds `count` cells, unless the numbers are invalid. `runs` is the memory of the edges.
static bool
add_cells(struct tsi_edges *edges, struct tsi_cell *runs, int64_t size, int64_t count)
{
    if (size < 1 || count < 1 || count > (TSI_RECIPE_SIZE_MAX - edges->end) / size) {
        return false;
    }
    if (edges->run_count == 0 || runs[edges->run_count - 1].size != size) {
        runs[edges->run_count++] = (struct tsi_cell){edges->count, edges->end, size};
    }
    edges->runs = runs;
    edges->count += count;
    edges->end += size * count;
    return true;
}

// Cells beyond the array are never decoded, so they do not count. An empty axis takes the first.
static int64_t
find_largest(const struct tsi_edges *edges, int64_t size)
{
    int64_t largest = 0;
    for (int64_t i = 0; i < edges->run_count && (i == 0 || edges->runs[i].start < size); i++) {
        largest = tsi_number_larger(largest, edges->runs[i].size);
    }
    return largest;
}

// zarr-python also accepts sizes such as 4.0 and true.
static tess_status
refuse_size(const json_t *size, int axis, struct tsi_error *error)
{
    return (json_is_real(size) || json_is_true(size) ? tsi_error_unsupported : tsi_error_set)(
        error, TESS_EFORMAT, "'chunk_shapes' has an invalid size or count on axis %d", axis);
}

static tess_status
read_axis(const json_t *value, int axis, struct tsi_entry *entry)
{
    struct tsi_layout *layout = &entry->layout;
    if (json_array_size(value) == 0) {
        layout->chunk[axis] = json_integer_value(value);
        return layout->chunk[axis] >= 1 && layout->chunk[axis] <= TSI_RECIPE_SIZE_MAX
                   ? TESS_OK
                   : refuse_size(value, axis, &entry->refusal);
    }
    struct tsi_edges edges = {0};
    struct tsi_cell *runs = tsi_arena_alloc(&entry->arena, json_array_size(value) * sizeof *runs);
    if (runs == NULL) {
        return tsi_entry_no_memory(&entry->refusal);
    }
    for (size_t i = 0; i < json_array_size(value); i++) {
        const json_t *item = json_array_get(value, i);
        const bool is_pair = json_array_size(item) == 2;
        const json_t *size = is_pair ? json_array_get(item, 0) : item;
        const int64_t count = is_pair ? json_integer_value(json_array_get(item, 1)) : 1;
        if (!add_cells(&edges, runs, json_integer_value(size), count)) {
            return refuse_size(size, axis, &entry->refusal);
        }
    }
    if (edges.end < layout->shape.size[axis]) {
        return tsi_error_set(&entry->refusal, TESS_EFORMAT,
                             "'chunk_shapes' covers %" PRId64 " of the %" PRId64
                             " elements on axis %d",
                             edges.end, layout->shape.size[axis], axis);
    }
    layout->edges[axis] = edges;
    layout->chunk[axis] = find_largest(&edges, layout->shape.size[axis]);
    return TESS_OK;
}

tess_status
tsi_zarr_edges_read(json_t *configuration, struct tsi_entry *entry)
{
    const int ndim = entry->layout.shape.ndim;
    const char *kind = tsi_json_text(configuration, "kind");
    const json_t *axes = json_object_get(configuration, "chunk_shapes");
    if (strcmp(kind, "inline") != 0) {
        return tsi_error_unsupported(
            &entry->refusal, TESS_EFORMAT,
            "the kind '%.100s' of the chunk_grid 'rectilinear' is not supported", kind);
    }
    if (!json_is_array(axes) || json_array_size(axes) != (size_t)ndim) {
        return tsi_error_set(&entry->refusal, TESS_EFORMAT,
                             "'chunk_shapes' is not a list with one item for each axis");
    }
    tess_status status = TESS_OK;
    for (int a = 0; a < ndim && status == TESS_OK; a++) {
        status = read_axis(json_array_get(axes, (size_t)a), a, entry);
    }
    return status;
}

tess_status
tsi_zarr_edges_check(const struct tsi_layout *layout, struct tsi_error *error)
{
    int64_t count = 0;
    int64_t run_count = 0;
    for (int a = 0; a < layout->shape.ndim; a++) {
        const struct tsi_edges *edges = &layout->edges[a];
        count += edges->count;
        run_count += edges->run_count;
        if (count > EDGES_MAX || run_count > RUNS_MAX) {
            return tsi_error_set(error, TESS_ELIMIT,
                                 "a rectilinear grid may list at most %" PRId64
                                 " sizes, in %" PRId64 " runs of equal ones",
                                 EDGES_MAX, RUNS_MAX);
        }
        for (int64_t i = 0; i < edges->run_count && layout->is_sharded; i++) {
            if (edges->runs[i].size % layout->chunk[a] != 0) {
                return tsi_error_set(error, TESS_EFORMAT,
                                     "on axis %d chunks of %" PRId64
                                     " do not make up a shard of %" PRId64,
                                     a, layout->chunk[a], edges->runs[i].size);
            }
        }
    }
    return TESS_OK;
}

// A new shard is rounded up to whole chunks.
static tess_status
extend_axis(struct tsi_entry *entry, int axis, int64_t size, struct tsi_error *error)
{
    struct tsi_edges *edges = &entry->layout.edges[axis];
    const int64_t unit = entry->layout.is_sharded ? entry->layout.chunk[axis] : 1;
    const size_t bytes = (size_t)edges->run_count * sizeof *edges->runs;
    struct tsi_cell *runs = tsi_arena_alloc(&entry->arena, bytes + sizeof *runs);
    if (runs == NULL) {
        return tsi_entry_no_memory(error);
    }
    memcpy(runs, edges->runs, bytes);
    return add_cells(edges, runs, (size - edges->end + unit - 1) / unit * unit, 1)
               ? TESS_OK
               : tsi_error_set(error, TESS_ELIMIT, "axis %d is too long", axis);
}

tess_status
tsi_zarr_edges_cover(struct tsi_entry *entry, const tess_shape *shape, struct tsi_error *error)
{
    struct tsi_layout *layout = &entry->layout;
    int64_t *largest = layout->is_sharded ? layout->object : layout->chunk;
    tess_status status = TESS_OK;
    for (int a = 0; a < shape->ndim && status == TESS_OK; a++) {
        const int64_t size = shape->size[a];
        if (layout->edges[a].run_count > 0) {
            status = layout->edges[a].end < size ? extend_axis(entry, a, size, error) : TESS_OK;
            largest[a] = find_largest(&layout->edges[a], size);
        }
    }
    status = status == TESS_OK ? tsi_layout_measure(layout, error) : status;
    return status == TESS_OK ? tsi_zarr_edges_check(layout, error) : status;
}

// Takes both references, and returns the list, or NULL when memory is out.
static json_t *
append_item(json_t *list, json_t *item)
{
    if (json_array_append_new(list, item) != 0) {
        json_decref(list);
        return NULL;
    }
    return list;
}

static json_t *
append_run(json_t *list, json_int_t size, json_int_t count)
{
    return append_item(list, count > 1 ? json_pack("[II]", size, count) : json_integer(size));
}

tess_status
tsi_zarr_edges_update(json_t *document, const struct tsi_layout *layout, int axis,
                      struct tsi_error *error)
{
    const struct tsi_edges *edges = &layout->edges[axis];
    if (edges->run_count == 0) {
        return TESS_OK;
    }
    json_t *list = json_array();
    for (int64_t i = 0; i < edges->run_count; i++) {
        list = append_run(list, edges->runs[i].size, tsi_edges_run_length(edges, i));
    }
    const json_t *grid = json_object_get(json_object_get(document, "chunk_grid"), "configuration");
    return json_array_set_new(json_object_get(grid, "chunk_shapes"), (size_t)axis, list) == 0
               ? TESS_OK
               : tsi_entry_no_memory(error);
}

static json_t *
encode_sizes(const int64_t *sizes, int64_t count)
{
    json_t *list = json_array();
    for (int64_t first = 0, end = 1; end <= count; end++) {
        if (end == count || sizes[end] != sizes[first]) {
            list = append_run(list, sizes[first], end - first);
            first = end;
        }
    }
    return list;
}

json_t *
tsi_zarr_edges_new(const tess_chunks *wish, const tess_shape *steps)
{
    json_t *axes = json_array();
    for (int a = 0; a < steps->ndim; a++) {
        axes = append_item(axes, wish->list[a] != NULL
                                     ? encode_sizes(wish->list[a], wish->list_count[a])
                                     : json_integer(steps->size[a]));
    }
    return json_pack("{ss s{ss so}}", "name", "rectilinear", "configuration", "kind", "inline",
                     "chunk_shapes", axes);
}

int64_t(tess_entry_edges)(const tess_entry *entry, int axis, int64_t *sizes, int64_t capacity)
{
    if (entry == NULL || entry->refusal != NULL || axis < 0 || axis >= entry->shape.ndim) {
        return 0;
    }
    const struct tsi_edges *edges = &((const struct tsi_entry *)entry)->layout.edges[axis];
    for (int64_t i = 0, run = 0; sizes != NULL && i < capacity && i < edges->count; i++) {
        run += run + 1 < edges->run_count && edges->runs[run + 1].place == i;
        sizes[i] = edges->runs[run].size;
    }
    return edges->count;
}
