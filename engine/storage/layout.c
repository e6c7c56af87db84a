// SPDX-License-Identifier: Apache-2.0
//
// A layout comes from a document or from a program, both of strangers: the same checks hold for
// both, before any memory is asked for.

#include "engine/storage/layout.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/saturate.h"
#include "engine/storage/codec/irregular.h"
#include "engine/storage/flat.h"
#include "engine/storage/ranges.h"

// The index of such a shard has 256 MiB.
#define INNER_COUNT_MAX (INT64_C(1) << 24)

static tess_status
measure_index(struct tsi_layout *layout, struct tsi_error *error)
{
    struct tsi_codecs *codecs = &layout->index_codecs;
    if (layout->inner_count > INNER_COUNT_MAX) {
        return tsi_error_set(error, TESS_ELIMIT, "a shard has more than %" PRId64 " chunks",
                             INNER_COUNT_MAX);
    }
    const tess_status status = tsi_codecs_measure(
        codecs, (uint64_t)layout->inner_count * sizeof(struct tsi_layout_extent), error);
    if (status == TESS_OK && codecs->exact_count < codecs->count) {
        return tsi_error_set(error, TESS_EFORMAT, "'index_codecs' give no fixed size");
    }
    layout->index_bytes = layout->is_sharded ? codecs->bytes[codecs->count] : 0;
    return status;
}

tess_status
tsi_layout_measure(struct tsi_layout *layout, struct tsi_error *error)
{
    const int ndim = layout->shape.ndim;
    layout->inner_count = 1;
    layout->is_rectilinear = false;
    for (int a = 0; a < ndim; a++) {
        layout->is_rectilinear |= layout->edges[a].run_count > 0;
        layout->object[a] = layout->is_sharded ? layout->object[a] : layout->chunk[a];
        if (layout->chunk[a] < 1 || layout->object[a] < 1 ||
            layout->object[a] % layout->chunk[a] != 0) {
            return tsi_error_set(error, TESS_EFORMAT,
                                 "on axis %d chunks of %" PRId64
                                 " do not make up objects of %" PRId64,
                                 a, layout->chunk[a], layout->object[a]);
        }
        layout->inner_count =
            tsi_saturate_multiply_i64(layout->inner_count, layout->object[a] / layout->chunk[a]);
    }
    if (!tsi_flat_is_order(ndim, layout->order)) {
        return tsi_error_set(error, TESS_EFORMAT, "'order' does not have each axis once");
    }
    layout->item_bytes = tess_dtype_bytes(layout->dtype);
    const int64_t bytes =
        tsi_flat_strides(ndim, layout->chunk, layout->order, layout->item_bytes, layout->stride);
    const tess_status status = tsi_codecs_measure(&layout->codecs, (uint64_t)bytes, error);
    return status == TESS_OK ? measure_index(layout, error) : status;
}

static void
pass_codecs(struct tsi_recipe *recipe, struct tsi_codecs *codecs)
{
    codecs->count = tsi_recipe_int(recipe, codecs->count, 0, TSI_CODECS_MAX);
    for (int i = 0; i < codecs->count; i++) {
        struct tsi_codec *codec = &codecs->codec[i];
        codec->kind =
            (enum tsi_codec_kind)tsi_recipe_int(recipe, (int)codec->kind, 0, TSI_CODEC_COUNT - 1);
        codec->level = tsi_recipe_int(recipe, codec->level, INT_MIN, INT_MAX);
        codec->variant = tsi_recipe_int(recipe, codec->variant, 0, TSI_CODEC_BLOSC_COUNT - 1);
        codec->shuffle = tsi_recipe_int(recipe, codec->shuffle, 0, 2);
        codec->width = tsi_recipe_int(recipe, codec->width, 0, INT_MAX);
        codec->block_bytes = tsi_recipe_int(recipe, codec->block_bytes, 0, INT_MAX);
        codec->plain = (tess_dtype)tsi_recipe_int(recipe, (int)codec->plain, 0, UINT8_MAX);
        codec->coded = (tess_dtype)tsi_recipe_int(recipe, (int)codec->coded, 0, UINT8_MAX);
        tsi_recipe_word(recipe, &codec->scale);
        tsi_recipe_word(recipe, &codec->offset);
        if (codec->kind == TSI_CODEC_LIBTIFF) {
            codec->header = tsi_recipe_text(recipe, codec->header);
        }
    }
}

// A size of 0 announces edges. Releases that do not know them refuse such a recipe.
static void
pass_objects(struct tsi_recipe *recipe, int64_t *size, struct tsi_edges *edges)
{
    const int64_t step =
        tsi_recipe_number(recipe, edges->run_count > 0 ? 0 : *size, 0, TSI_RECIPE_SIZE_MAX);
    *size = step > 0 ? step : tsi_recipe_number(recipe, *size, 1, TSI_RECIPE_SIZE_MAX);
    if (step == 0) {
        tsi_edges_pass(recipe, edges);
    }
}

// The marks of a recipe that is read stay in its integers.
static void
pass_tail(struct tsi_recipe *recipe, struct tsi_layout *layout)
{
    uint64_t salvages = layout->salvages;
    uint64_t *const tail[] = {
        &layout->packing,      &layout->meaning,        &layout->location.state.fingerprint,
        &layout->write_id,     &layout->location.fence, &salvages,
        &layout->records.count};
    tsi_recipe_tail(recipe, tail, sizeof tail / sizeof tail[0]);
    layout->salvages = salvages != 0;
    if (recipe->source != NULL && layout->records.count > 0) {
        layout->records.marks = recipe->source->integers + recipe->at;
    }
    for (uint64_t i = 0; i < layout->records.count && !recipe->has_failed; i++) {
        tsi_recipe_number(recipe, recipe->source == NULL ? layout->records.marks[i] : 0, 0,
                          INT64_MAX);
    }
}

void
tsi_layout_pass(struct tsi_recipe *recipe, struct tsi_layout *layout)
{
    tsi_recipe_array(recipe, &layout->dtype, &layout->shape);
    tsi_objects_pass_location(recipe, &layout->location);
    layout->name = tsi_recipe_text(recipe, layout->name);
    layout->witness = tsi_recipe_text(recipe, layout->witness);
    for (int a = 0; a < layout->shape.ndim; a++) {
        layout->chunk[a] = tsi_recipe_number(recipe, layout->chunk[a], 1, TSI_RECIPE_SIZE_MAX);
        pass_objects(recipe, &layout->object[a], &layout->edges[a]);
        layout->order[a] = tsi_recipe_int(recipe, layout->order[a], 0, TESS_NDIM_MAX);
    }
    tsi_recipe_word(recipe, &layout->fill[0]);
    tsi_recipe_word(recipe, &layout->fill[1]);
    layout->keys =
        (enum tsi_layout_keys)tsi_recipe_int(recipe, (int)layout->keys, 0, TSI_KEYS_COUNT - 1);
    bool *const flags[] = {&layout->has_slashes,      &layout->is_sharded,
                           &layout->index_is_first,   &layout->is_for_library,
                           &layout->missing_is_error, &layout->keeps_fill,
                           &layout->may_merge};
    for (size_t i = 0; i < sizeof flags / sizeof flags[0]; i++) {
        *flags[i] = tsi_recipe_flag(recipe, *flags[i]);
    }
    pass_codecs(recipe, &layout->codecs);
    pass_codecs(recipe, &layout->index_codecs);
    if (layout->keys == TSI_KEYS_HDF5) {
        tsi_ranges_pass(recipe, &layout->location);
    } else {
        pass_tail(recipe, layout);
    }
    if (recipe->source != NULL && !recipe->has_failed) {
        recipe->has_failed = strchr(layout->witness, '/') != NULL ||
                             strstr(layout->witness, "..") != NULL ||
                             tsi_layout_measure(layout, NULL) != TESS_OK;
    }
}

bool
tsi_layout_is_hdf5(const struct tsi_layout *layout)
{
    return layout->location.backend == TSI_BACKEND_FILE || layout->keys == TSI_KEYS_HDF5;
}

tess_status
tsi_layout_fit(const struct tsi_layout *layout, const int64_t *size, struct tsi_layout *fitted,
               struct tsi_error *error)
{
    *fitted = *layout;
    memset(fitted->edges, 0, sizeof fitted->edges);
    memcpy(layout->is_sharded ? fitted->object : fitted->chunk, size,
           (size_t)layout->shape.ndim * sizeof *size);
    return tsi_layout_measure(fitted, error);
}

void
tsi_layout_forget_edges(struct tsi_layout *layout)
{
    for (int a = 0; a < layout->shape.ndim; a++) {
        if (layout->edges[a].run_count > 0) {
            layout->edges[a] = (struct tsi_edges){0};
            layout->object[a] = TSI_RECIPE_SIZE_MAX; // which no regular grid has
            layout->chunk[a] = layout->is_sharded ? layout->chunk[a] : layout->object[a];
        }
    }
}

struct tsi_cell
tsi_layout_object_at(const struct tsi_layout *layout, int axis, int64_t at)
{
    return tsi_edges_find(&layout->edges[axis], layout->object[axis], at);
}

int64_t
tsi_layout_object_count(const struct tsi_layout *layout, int axis)
{
    const int64_t size = layout->shape.size[axis];
    return size > 0 ? tsi_layout_object_at(layout, axis, size - 1).place + 1 : 0;
}

struct tsi_part_walk
tsi_layout_walk(const struct tsi_layout *layout, const struct tsi_part *part)
{
    return (struct tsi_part_walk){.whole = part, .cell = layout->object, .edges = layout->edges};
}

void
tsi_layout_key(const struct tsi_layout *layout, const int64_t *place, char key[TSI_LAYOUT_KEY_MAX])
{
    const bool is_scalar = layout->keys != TSI_KEYS_NAME && layout->shape.ndim == 0;
    int length = snprintf(key, TSI_LAYOUT_KEY_MAX, "%s",
                          layout->keys == TSI_KEYS_C ? "c"
                          : is_scalar                ? "0"
                                                     : "");
    for (int a = 0; a < layout->shape.ndim && layout->keys != TSI_KEYS_NAME; a++) {
        length += snprintf(key + length, (size_t)(TSI_LAYOUT_KEY_MAX - length), "%s%" PRId64,
                           length == 0           ? ""
                           : layout->has_slashes ? "/"
                                                 : ".",
                           place[a]);
    }
}

int64_t
tsi_layout_inner(const struct tsi_layout *layout, const int64_t *place)
{
    int64_t inner = 0;
    for (int a = 0; a < layout->shape.ndim; a++) {
        inner = inner * (layout->object[a] / layout->chunk[a]) + place[a];
    }
    return inner;
}

bool
tsi_layout_is_chunk(const struct tsi_layout *layout, const struct tsi_part *part)
{
    return memcmp(part->size, layout->chunk, (size_t)part->ndim * sizeof part->size[0]) == 0 &&
           tsi_part_lies_as(part, layout->stride);
}

void
tsi_layout_load(const struct tsi_layout *layout, const struct tsi_part *part,
                const unsigned char *chunk)
{
    tsi_part_load(part, chunk + tsi_part_offset(part, layout->stride), layout->stride);
}

size_t
tsi_layout_used_bytes(const struct tsi_layout *layout, const int64_t *start)
{
    size_t end = layout->item_bytes;
    for (int a = 0; a < layout->shape.ndim; a++) {
        const int64_t left = layout->shape.size[a] - start[a];
        const int64_t inside = left < layout->chunk[a] ? left : layout->chunk[a];
        end += (size_t)((inside - 1) * layout->stride[a]);
    }
    return end;
}

// A part that spans most of its chunk takes all of it, because only whole chunks are cached.
struct tsi_blocks_request
tsi_layout_request(const struct tsi_layout *layout, const struct tsi_part *part)
{
    const size_t first = (size_t)tsi_part_offset(part, layout->stride);
    size_t bytes = layout->item_bytes;
    for (int a = 0; a < part->ndim; a++) {
        bytes += (size_t)((part->size[a] - 1) * part->step[a] * layout->stride[a]);
    }
    if (layout->is_sharded || tsi_blocks_usual_bytes(&layout->codecs) == 0 ||
        bytes > layout->codecs.bytes[0] / 4 * 3) {
        return (struct tsi_blocks_request){0};
    }
    return (struct tsi_blocks_request){{first, first + bytes}, layout->codecs.bytes[0]};
}

bool
tsi_layout_grain(const struct tsi_layout *layout, int64_t *grain)
{
    const bool has_bands = tsi_backend_of(&layout->location)->has_files && !layout->is_sharded &&
                           !layout->is_rectilinear;
    const int64_t block_bytes = has_bands ? (int64_t)tsi_blocks_usual_bytes(&layout->codecs) : 0;
    bool is_even = true;
    memcpy(grain, layout->chunk, sizeof layout->chunk);
    for (int i = 0; i < layout->shape.ndim && block_bytes > 0; i++) {
        const int a = layout->order[i];
        const int64_t count = (block_bytes + layout->stride[a] - 1) / layout->stride[a];
        // A part is one range of its chunk, so only the slowest axis of several indices is cut.
        if (layout->chunk[a] > count) {
            grain[a] = count;
            is_even = count * layout->stride[a] % block_bytes == 0 && layout->chunk[a] % count == 0;
        }
        if (layout->chunk[a] > 1) {
            break;
        }
    }
    return is_even;
}

tess_status
tsi_layout_look_up(const struct tsi_layout *layout, const unsigned char *index, int64_t inner,
                   uint64_t end, struct tsi_layout_extent *extent, struct tsi_error *error)
{
    memcpy(extent, index + (size_t)inner * sizeof *extent, sizeof *extent);
    if (extent->offset == UINT64_MAX && extent->bytes == UINT64_MAX) {
        *extent = (struct tsi_layout_extent){0};
        return TESS_OK;
    }
    if (extent->bytes == 0 || extent->bytes > tsi_irregular_bytes_max(&layout->codecs) ||
        tsi_saturate_add(extent->offset, extent->bytes) > end) {
        return tsi_error_set(error, TESS_EFORMAT,
                             "damaged: the index has %" PRIu64 " bytes at %" PRIu64
                             " for chunk %" PRId64,
                             extent->bytes, extent->offset, inner);
    }
    return TESS_OK;
}
