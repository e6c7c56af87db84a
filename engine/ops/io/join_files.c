// SPDX-License-Identifier: Apache-2.0
//
// A joined array has the chunks that the concatenation of its files would have. Where the files
// disagree on another axis, the first one decides.

#include "engine/ops/io/join_files.h"

#include "engine/ops/io/store.h"

static tess_array *
array_of_form(struct tsi_join_files *join, const struct tsi_entry *entry, int64_t form)
{
    const uint64_t *known = tsi_map_get(&join->arrays, (uint64_t)form);
    if (known != NULL) {
        return (tess_array *)(uintptr_t)*known;
    }
    struct tsi_entry copy = *entry;
    struct tsi_flat flat = {
        .dtype = copy.told.dtype, .shape = copy.told.shape, .axis = -1, .file_count = 1};
    tess_session *session = join->builder->session;
    tess_array *x = copy.is_flat ? tsi_store_read_flat(session, &flat, &copy.file, join->chunks)
                                 : tsi_store_read_chunks(session, &copy.layout, join->chunks);
    return tsi_map_put(&join->arrays, (uint64_t)form, (uintptr_t)x)
               ? x
               : tsi_builder_fail(join->builder, NULL, TESS_ENOMEM, "out of memory");
}

// `grid` is that of the last piece, without the new axis.
static bool
add_chunks(const struct tsi_joining *joining, const struct tsi_grid *grid,
           struct tsi_join_files_chunks *chunks)
{
    const struct tsi_joined *joined = &joining->joined;
    const int64_t count = tsi_vec_last(&joining->pieces).count;
    for (int a = 0; a < grid->ndim && joined->piece_count == 1; a++) {
        chunks->grid.axis[a + (joined->has_new_axis && a >= joined->axis)] = grid->axis[a];
    }
    chunks->grid.ndim = joined->shape.ndim;
    const struct tsi_axis own =
        joined->has_new_axis ? tsi_axis_regular(count, count) : grid->axis[joined->axis];
    bool is_added = true;
    for (int64_t i = 0; i < own.count && count > 0 && is_added; i++) {
        is_added = tsi_vec_push(&chunks->sizes, tsi_axis_chunk_size(&own, i));
    }
    return is_added;
}

// The grain along the joined axis is only an estimate, since each file starts anew.
static void
set_grain(struct tsi_join_files *join, const struct tsi_entry *entry)
{
    const struct tsi_joined *joined = &join->joining.joined;
    int64_t flat_grain[TESS_NDIM_MAX];
    if (entry->is_flat) {
        tsi_flat_grain(&entry->file, &entry->told.shape, NULL, flat_grain);
    }
    const int64_t *grain = entry->is_flat ? flat_grain : entry->layout.chunk;
    for (int a = 0, own = 0; a < joined->shape.ndim; a++) {
        const bool is_new = joined->has_new_axis && a == joined->axis;
        const int64_t step = is_new ? 1 : grain[own];
        const int64_t size = joined->shape.size[a];
        join->grain[a] = size > 0 && size < step ? size : step;
        own += !is_new;
    }
}

void
tsi_join_files_add(struct tsi_join_files *join, const struct tsi_entry *entry,
                   struct tsi_joined_piece piece)
{
    struct tsi_builder *builder = join->builder;
    struct tsi_error error;
    if (tsi_joining_add(&join->joining, entry, piece, &error) != TESS_OK) {
        tsi_builder_fail(builder, NULL, error.status, "%s", error.text);
        return;
    }
    tess_array *x = array_of_form(join, entry, tsi_vec_last(&join->joining.pieces).form);
    if (!tsi_builder_ok(builder, x)) {
        return;
    }
    const tess_array *source = x->kind == TSI_NODE_VIEW ? x->operand[0] : x;
    if (!add_chunks(&join->joining, &source->grid, &join->read) ||
        !add_chunks(&join->joining, &x->grid, &join->result)) {
        tsi_builder_fail(builder, NULL, TESS_ENOMEM, "out of memory");
    }
    if (join->joining.pieces.count == 1) {
        set_grain(join, entry);
    }
}

static const struct tsi_grid *
finish_grid(struct tsi_join_files *join, struct tsi_join_files_chunks *chunks)
{
    chunks->grid.axis[join->joining.joined.axis] =
        chunks->sizes.count > 0
            ? tsi_builder_chunks(join->builder, chunks->sizes.items, (int64_t)chunks->sizes.count)
            : tsi_axis_regular(0, 0);
    return &chunks->grid;
}

tess_array *
tsi_join_files_array(struct tsi_join_files *join)
{
    struct tsi_builder *builder = join->builder;
    if (builder->failed != NULL) {
        return builder->failed;
    }
    const struct tsi_joined *joined = &join->joining.joined;
    struct tsi_recipe recipe = {0};
    tsi_store_put_excerpt(&recipe, joined->shape.ndim, NULL, join->grain);
    tsi_joining_put(&join->joining, &recipe);
    const tsi_read_flat_parameters parameters = {tsi_recipe_arguments(&recipe)};
    const struct tsi_step step = {&tsi_read_joined_descriptor, &parameters, .dtype = joined->dtype,
                                  .grid = finish_grid(join, &join->read),
                                  .session = builder->session};
    tess_array *x = recipe.has_failed
                        ? tsi_builder_fail(builder, NULL, TESS_ENOMEM, "out of memory")
                        : tsi_step_make(step, NULL, 0);
    tsi_recipe_fini(&recipe);
    return tsi_array_rechunk(x, finish_grid(join, &join->result));
}

void
tsi_join_files_fini(struct tsi_join_files *join)
{
    tsi_joining_fini(&join->joining);
    tsi_map_fini(&join->arrays);
    tsi_vec_fini(&join->read.sizes);
    tsi_vec_fini(&join->result.sizes);
}
