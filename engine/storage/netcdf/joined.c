// SPDX-License-Identifier: Apache-2.0
//
// A form starts with the number of its further integers, since the end of a layout is optional. The
// texts of the forms come first in the bytes of a recipe, so their places never have to be moved.

#include "engine/storage/netcdf/joined.h"

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/dtype.h"
#include "engine/base/saturate.h"
#include "engine/storage/zarr/zarr_meaning.h"

#define PIECE_INTEGERS(recipe) (9 + tsi_recipe_state_integers(recipe))

bool
tsi_joined_accepts(const struct tsi_entry *entry, const char *path)
{
    const tess_dtype dtype = entry->told.dtype;
    if (entry->told.is_group || entry->refusal.status != TESS_OK || entry->labels != NULL ||
        entry->padding.low_bits + entry->padding.high_bits > 0 || dtype == TESS_BOOL ||
        tsi_dtype_part(dtype) != dtype) {
        return false;
    }
    // The variable may be a link to another file.
    return strcmp(entry->is_flat ? entry->file.path : entry->layout.location.path, path) == 0;
}

struct tsi_joined_piece
tsi_joined_piece_of(const struct tsi_entry *entry)
{
    const struct tsi_location *location = &entry->layout.location;
    return (struct tsi_joined_piece){.path = entry->is_flat ? entry->file.path : location->path,
                                     .state = entry->is_flat ? entry->file.state : location->state,
                                     .offset = entry->file.offset,
                                     .meaning = tsi_zarr_meaning_of(entry)};
}

static void
pass_form(struct tsi_recipe *recipe, struct tsi_entry *form)
{
    form->is_flat = tsi_recipe_flag(recipe, form->is_flat);
    if (!form->is_flat) {
        tsi_layout_pass(recipe, &form->layout);
        form->told.dtype = form->layout.dtype;
        form->told.shape = form->layout.shape;
        return;
    }
    tsi_recipe_array(recipe, &form->told.dtype, &form->told.shape);
    form->file.is_big_endian = tsi_recipe_flag(recipe, form->file.is_big_endian);
    for (int a = 0; a < form->told.shape.ndim; a++) {
        form->file.stride[a] = tsi_recipe_number(recipe, form->file.stride[a], 0, INT64_MAX);
    }
}

static void
put_form(struct tsi_recipe *recipe, const struct tsi_entry *entry)
{
    struct tsi_entry form = *entry;
    form.layout.location = (struct tsi_location){.backend = TSI_BACKEND_FILE, .path = ""};
    const size_t start = recipe->integers.count;
    tsi_recipe_number(recipe, 0, 0, 0);
    pass_form(recipe, &form);
    if (!recipe->has_failed) {
        recipe->integers.items[start] = (int64_t)(recipe->integers.count - start - 1);
    }
}

// It is 0 if memory is out.
uint64_t
tsi_joined_form_checksum(const struct tsi_entry *entry)
{
    struct tsi_recipe recipe = {0};
    put_form(&recipe, entry);
    const uint64_t words[] = {
        tsi_checksum(recipe.integers.items, recipe.integers.count * sizeof(int64_t)),
        tsi_checksum(recipe.bytes.items, recipe.bytes.count)};
    tsi_recipe_fini(&recipe);
    return recipe.has_failed ? 0 : tsi_checksum(words, sizeof words) | 1;
}

struct tsi_layout_memory
tsi_joined_memory(const struct tsi_entry *form)
{
    return form->is_flat ? (struct tsi_layout_memory){TSI_FLAT_WORKSPACE_BYTES, 0}
                         : tsi_layout_read_memory(&form->layout);
}

// The shape of a piece as a part of the array. Returns false if it cannot have the axis.
static bool
widen(const struct tsi_joined *joined, int64_t count, tess_shape *shape)
{
    const int ndim = shape->ndim + joined->has_new_axis;
    if (joined->axis < 0 || joined->axis >= ndim || ndim > TESS_NDIM_MAX) {
        return false;
    }
    if (joined->has_new_axis) {
        int64_t *place = &shape->size[joined->axis];
        memmove(place + 1, place, (size_t)(shape->ndim - joined->axis) * sizeof *place);
        *place = count;
        shape->ndim = ndim;
    }
    return true;
}

static bool
fits_beside(const struct tsi_joined *joined, const tess_shape *shape)
{
    bool fits = shape->ndim == joined->shape.ndim;
    for (int a = 0; a < shape->ndim && fits; a++) {
        fits = a == joined->axis || shape->size[a] == joined->shape.size[a];
    }
    return fits;
}

static uint64_t
larger(uint64_t a, uint64_t b)
{
    return a > b ? a : b;
}

// Returns the place of the form, or −1 if memory is out.
static int64_t
add_form(struct tsi_joining *joining, const struct tsi_entry *entry)
{
    const uint64_t checksum = tsi_joined_form_checksum(entry);
    const uint64_t *known = tsi_map_get(&joining->places, checksum);
    if (known != NULL) {
        return (int64_t)*known;
    }
    struct tsi_joined *joined = &joining->joined;
    const struct tsi_layout_memory memory = tsi_joined_memory(entry);
    joined->memory.own_bytes = larger(joined->memory.own_bytes, memory.own_bytes);
    joined->memory.library_bytes = larger(joined->memory.library_bytes, memory.library_bytes);
    joined->chunk_bytes =
        larger(joined->chunk_bytes, entry->is_flat ? 0 : entry->layout.codecs.bytes[0]);
    const size_t place = joining->forms.integers.count;
    put_form(&joining->forms, entry);
    const bool is_added = checksum != 0 && !joining->forms.has_failed &&
                          tsi_map_put(&joining->places, checksum, place);
    return is_added ? (int64_t)place : -1;
}

tess_status
tsi_joining_add(struct tsi_joining *joining, const struct tsi_entry *entry,
                struct tsi_joined_piece piece, struct tsi_error *error)
{
    struct tsi_joined *joined = &joining->joined;
    tess_shape shape = entry->told.shape;
    if (!widen(joined, piece.count, &shape)) {
        return tsi_error_set(error, TESS_EAXIS, "'%s' of %s cannot be joined along axis %d",
                             joined->name, piece.path, joined->axis);
    }
    if (joined->piece_count == 0) {
        joined->dtype = entry->told.dtype;
        joined->shape = shape;
        joined->shape.size[joined->axis] = 0;
    }
    if (entry->told.dtype != joined->dtype) {
        return tsi_error_set(error, TESS_EDTYPE, "'%s' is %s in %s, but %s in the files before it",
                             joined->name, tess_dtype_name(entry->told.dtype), piece.path,
                             tess_dtype_name(joined->dtype));
    }
    piece.first = joined->shape.size[joined->axis];
    piece.count = shape.size[joined->axis];
    if (!fits_beside(joined, &shape) || piece.count < 0 ||
        piece.count > TSI_RECIPE_SIZE_MAX - piece.first) {
        char text[TSI_SHAPE_TEXT_MAX];
        return tsi_error_set(
            error, TESS_ESHAPE, "'%s' has the shape %s in %s, which does not fit the other files",
            joined->name, tsi_text_shape(text, shape.ndim, shape.size), piece.path);
    }
    piece.form = add_form(joining, entry);
    piece.path = tsi_arena_strdup(&joining->arena, piece.path);
    if (piece.form < 0 || piece.path == NULL || !tsi_vec_push(&joining->pieces, piece)) {
        return tsi_entry_no_memory(error);
    }
    joined->shape.size[joined->axis] += piece.count;
    joined->piece_count++;
    return TESS_OK;
}

void
tsi_joining_put(struct tsi_joining *joining, struct tsi_recipe *recipe)
{
    const struct tsi_recipe *forms = &joining->forms;
    for (size_t i = 0; i < forms->bytes.count; i++) {
        recipe->has_failed |= !tsi_vec_push(&recipe->bytes, forms->bytes.items[i]);
    }
    tsi_joined_pass(recipe, &joining->joined);
    for (size_t i = 0; i < joining->pieces.count; i++) {
        tsi_joined_pass_piece(recipe, &joining->pieces.items[i]);
    }
    for (size_t i = 0; i < forms->integers.count; i++) {
        tsi_recipe_word(recipe, &forms->integers.items[i]);
    }
}

void
tsi_joining_fini(struct tsi_joining *joining)
{
    tsi_vec_fini(&joining->pieces);
    tsi_recipe_fini(&joining->forms);
    tsi_map_fini(&joining->places);
    tsi_arena_fini(&joining->arena);
}

static uint64_t
pass_bytes(struct tsi_recipe *recipe, uint64_t bytes)
{
    return (uint64_t)tsi_recipe_number(recipe, (int64_t)bytes, 0, TSI_RECIPE_SIZE_MAX);
}

void
tsi_joined_pass(struct tsi_recipe *recipe, struct tsi_joined *joined)
{
    tsi_recipe_array(recipe, &joined->dtype, &joined->shape);
    joined->axis = tsi_recipe_int(recipe, joined->axis, 0, joined->shape.ndim - 1);
    joined->has_new_axis = tsi_recipe_flag(recipe, joined->has_new_axis);
    joined->name = tsi_recipe_text(recipe, joined->name);
    joined->piece_count = tsi_recipe_number(recipe, joined->piece_count, 1, INT32_MAX);
    joined->memory.own_bytes = pass_bytes(recipe, joined->memory.own_bytes);
    joined->memory.library_bytes = pass_bytes(recipe, joined->memory.library_bytes);
    joined->chunk_bytes = pass_bytes(recipe, joined->chunk_bytes);
}

void
tsi_joined_pass_piece(struct tsi_recipe *recipe, struct tsi_joined_piece *piece)
{
    piece->path = tsi_recipe_text(recipe, piece->path);
    tsi_recipe_state(recipe, &piece->state);
    tsi_recipe_word(recipe, &piece->state.fingerprint);
    piece->offset = tsi_recipe_number(recipe, piece->offset, 0, INT64_MAX);
    tsi_recipe_word(recipe, &piece->identity);
    tsi_recipe_word(recipe, &piece->meaning);
    piece->member_count = tsi_recipe_number(recipe, piece->member_count, -1, INT64_MAX);
    piece->first = tsi_recipe_number(recipe, piece->first, 0, TSI_RECIPE_SIZE_MAX);
    piece->count = tsi_recipe_number(recipe, piece->count, 0, TSI_RECIPE_SIZE_MAX);
    piece->form = tsi_recipe_number(recipe, piece->form, 0, INT32_MAX);
}

static bool
take_form(const struct tsi_joined *joined, struct tsi_recipe recipe,
          const struct tsi_joined_piece *piece, struct tsi_entry *form)
{
    recipe.at += (size_t)joined->piece_count * PIECE_INTEGERS(&recipe) + (size_t)piece->form;
    const size_t count = (size_t)tsi_recipe_number(&recipe, 0, 0, INT32_MAX);
    tess_arguments own = *recipe.source;
    if (recipe.has_failed || count > own.integer_count - recipe.at) {
        return false;
    }
    own.integer_count = recipe.at + count;
    recipe.source = &own;
    *form = (struct tsi_entry){0};
    pass_form(&recipe, form);
    tess_shape shape = form->told.shape;
    form->file.offset = piece->offset;
    const bool has_place =
        form->is_flat
            ? tsi_flat_end(&form->file, shape.ndim, shape.size, 0) <= TSI_RECIPE_SIZE_MAX
            : form->layout.location.backend == TSI_BACKEND_FILE && !form->layout.is_sharded;
    return !recipe.has_failed && has_place && form->told.dtype == joined->dtype &&
           widen(joined, piece->count, &shape) && fits_beside(joined, &shape) &&
           shape.size[joined->axis] == piece->count;
}

bool
tsi_joined_find(const struct tsi_joined *joined, struct tsi_recipe rows, int64_t index,
                struct tsi_joined_piece *piece, struct tsi_entry *form)
{
    for (int64_t low = 0, high = joined->piece_count; low < high;) {
        const int64_t middle = (low + high) / 2;
        struct tsi_recipe row = rows;
        row.at += (size_t)middle * PIECE_INTEGERS(&rows);
        tsi_joined_pass_piece(&row, piece);
        if (row.has_failed) {
            return false;
        }
        if (index >= piece->first && index < piece->first + piece->count) {
            return take_form(joined, rows, piece, form);
        }
        high = index < piece->first ? middle : high;
        low = index < piece->first ? low : middle + 1;
    }
    return false;
}
