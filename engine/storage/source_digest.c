// SPDX-License-Identifier: Apache-2.0
//
// A recipe also says when and how a source was opened, which does not change its elements. So it is
// read and written again without those fields.

#include "engine/storage/source_digest.h"

#include <fcntl.h>
#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/excerpt.h"
#include "engine/base/hash.h"
#include "engine/storage/backend/survey.h"
#include "engine/storage/entry.h"
#include "engine/storage/netcdf/joined.h"
#include "engine/storage/npy/npy_file.h"

static void
add_bytes(uint64_t *digest, const void *data, size_t bytes)
{
    *digest = tsi_hash_add(*digest, tsi_checksum(data, bytes));
}

// Finishes the recipe.
static tess_status
add_recipe(uint64_t *digest, struct tsi_recipe *recipe, struct tsi_error *error)
{
    const bool has_failed = recipe->has_failed;
    add_bytes(digest, recipe->integers.items, recipe->integers.count * sizeof(int64_t));
    add_bytes(digest, recipe->bytes.items, recipe->bytes.count);
    tsi_recipe_fini(recipe);
    return has_failed ? tsi_entry_no_memory(error) : TESS_OK;
}

static uint64_t
digest_of(const struct tsi_object_facts *facts)
{
    const uint64_t words[] = {tsi_checksum(facts->key, strlen(facts->key)), facts->bytes,
                              facts->version};
    return tsi_checksum(words, sizeof words);
}

tess_status
tsi_source_digest_file(uint64_t *digest, const char *path, struct tsi_error *error)
{
    struct tsi_object_facts facts;
    if (!tsi_survey_file(AT_FDCWD, path, &facts)) {
        return tsi_npy_file_failed(error, "read", path);
    }
    *digest = tsi_hash_add(*digest, digest_of(&facts));
    return TESS_OK;
}

// The version of a file on a server is that of the time when it was opened. Tasks check it.
static tess_status
add_remote_file(uint64_t *digest, const struct tsi_location *location, struct tsi_error *error)
{
    const struct tsi_object_facts facts = {location->path, (uint64_t)location->file_bytes,
                                           .version = location->state.mark};
    *digest = tsi_hash_add(*digest, digest_of(&facts));
    return facts.version != 0
               ? TESS_OK
               : tsi_error_unsupported(error, TESS_EINVAL,
                                       "no version of the source %.*s is known from its server",
                                       (int)strcspn(location->path, "?"), location->path);
}

static tess_status
add_flat(uint64_t *digest, struct tsi_recipe *recipe, struct tsi_error *error)
{
    struct tsi_flat flat = {0};
    struct tsi_recipe own = {0};
    tsi_flat_pass(recipe, &flat);
    tsi_recipe_array(&own, &flat.dtype, &flat.shape);
    tsi_recipe_int(&own, flat.axis, 0, 0);
    tess_status status = flat.is_remote ? add_remote_file(digest, &flat.server, error) : TESS_OK;
    for (int64_t i = 0; i < flat.file_count && status == TESS_OK && !recipe->has_failed; i++) {
        struct tsi_flat_file file = {0};
        tsi_flat_pass_file(recipe, flat.shape.ndim, &file);
        status = flat.is_remote ? TESS_OK : tsi_source_digest_file(digest, file.path, error);
        file.state = (struct tsi_file_state){0};
        tsi_flat_pass_file(&own, flat.shape.ndim, &file);
    }
    const tess_status added = add_recipe(digest, &own, status == TESS_OK ? error : NULL);
    return status == TESS_OK ? added : status;
}

tess_status
tsi_source_digest_encoding(uint64_t *digest, const struct tsi_layout *layout,
                           struct tsi_error *error)
{
    struct tsi_layout copy = *layout;
    struct tsi_recipe recipe = {0};
    copy.location = (struct tsi_location){.path = ""};
    copy.shape = (tess_shape){.ndim = layout->shape.ndim};
    copy.name = copy.witness = "";
    copy.may_merge = false;
    copy.packing = copy.meaning = copy.write_id = 0;
    tsi_layout_pass(&recipe, &copy);
    return add_recipe(digest, &recipe, error);
}

// Documents and records do not count, since the layout has what matters of them. The sum does not
// depend on the order of the listing.
static void
add_object(void *sum, const struct tsi_object_facts *facts)
{
    const bool is_hidden = facts->key[0] == '.' || strstr(facts->key, "/.") != NULL;
    if (!is_hidden && strcmp(facts->key, "zarr.json") != 0) {
        *(uint64_t *)sum += digest_of(facts);
    }
}

static tess_status
add_objects(uint64_t *digest, const struct tsi_layout *layout, struct tsi_error *error)
{
    const char *path = layout->location.path;
    struct tsi_objects objects = {.location = &layout->location, .prefix = layout->name};
    uint64_t sum = 0;
    if (!tsi_objects_can_list(&objects)) {
        return tsi_error_unsupported(error, TESS_EINVAL,
                                     "the server of the source %s cannot list its chunks", path);
    }
    tess_status status = tsi_objects_open(&objects, error);
    status = status == TESS_OK
                 ? tsi_survey_folder(&objects, "", (struct tsi_surveyor){add_object, &sum}, error)
                 : status;
    tsi_objects_close(&objects);
    if (status != TESS_OK) {
        tsi_error_prefix(error, "the source %s", path);
    }
    add_bytes(digest, path, strlen(path));
    *digest = tsi_hash_add(*digest, sum);
    return status;
}

static tess_status
refuse_virtual(const char *name, const char *path, struct tsi_error *error)
{
    return tsi_error_unsupported(
        error, TESS_EINVAL,
        "the source '%s' in %s is read by the HDF5 library, and may lie in other files", name,
        path);
}

static tess_status
add_chunks(uint64_t *digest, struct tsi_recipe *recipe, struct tsi_error *error)
{
    struct tsi_layout layout = {0};
    tsi_layout_pass(recipe, &layout);
    if (recipe->has_failed) {
        return TESS_OK;
    }
    const struct tsi_backend *backend = tsi_backend_of(&layout.location);
    add_bytes(digest, layout.name, strlen(layout.name));
    add_bytes(digest, layout.shape.size, (size_t)layout.shape.ndim * sizeof(int64_t));
    const tess_status status = tsi_source_digest_encoding(digest, &layout, error);
    if (status != TESS_OK) {
        return status;
    }
    if (layout.keys == TSI_KEYS_HDF5) {
        return add_remote_file(digest, &layout.location, error);
    }
    if (layout.is_for_library) {
        return refuse_virtual(layout.name, layout.location.path, error);
    }
    return backend->is_remote || backend->has_files
               ? add_objects(digest, &layout, error)
               : tsi_source_digest_file(digest, layout.location.path, error);
}

static tess_status
add_joined(uint64_t *digest, struct tsi_recipe *recipe, struct tsi_error *error)
{
    struct tsi_joined joined = {0};
    struct tsi_joined_piece piece = {0};
    tsi_joined_pass(recipe, &joined);
    if (recipe->has_failed) {
        return TESS_OK;
    }
    add_bytes(digest, joined.name, strlen(joined.name));
    *digest = tsi_hash_add(tsi_hash_add(*digest, (uint64_t)joined.axis), joined.has_new_axis);
    tess_status status = TESS_OK;
    for (int64_t index = 0; status == TESS_OK && index < joined.shape.size[joined.axis];
         index = piece.first + piece.count) {
        struct tsi_entry form;
        if (!tsi_joined_find(&joined, *recipe, index, &piece, &form)) {
            recipe->has_failed = true;
            return TESS_OK;
        }
        *digest = tsi_hash_add(*digest, (uint64_t)piece.count);
        status = form.layout.is_for_library ? refuse_virtual(joined.name, piece.path, error)
                                            : tsi_source_digest_file(digest, piece.path, error);
    }
    return status;
}

tess_status
tsi_source_digest_section(uint64_t *digest, const struct tsi_section *section,
                          const tess_arguments *arguments, struct tsi_error *error)
{
    const struct tsi_chunk_table *table = &section->table;
    struct tsi_recipe recipe = {.source = arguments};
    struct tsi_layout layout = {0};
    const size_t excerpt_count = TSI_EXCERPT_INTEGERS(tsi_recipe_int(&recipe, 0, 0, TESS_NDIM_MAX));
    recipe.at = excerpt_count;
    tsi_section_pass(&recipe, "", &layout);
    if (recipe.has_failed) {
        return tsi_error_unsupported(error, TESS_EINVAL, "the layout of a table is not known");
    }
    add_bytes(digest, arguments->integers, excerpt_count * sizeof(int64_t));
    add_bytes(digest, layout.shape.size, (size_t)layout.shape.ndim * sizeof(int64_t));
    add_bytes(digest, table->rows.items, table->rows.count * sizeof *table->rows.items);
    add_bytes(digest, table->bytes.items, table->bytes.count);
    tess_status status = tsi_source_digest_encoding(digest, &layout, error);
    for (size_t i = 0; i < table->files.count && status == TESS_OK; i++) {
        const struct tsi_location file = {.path = tsi_section_name(section, i),
                                          .state = table->files.items[i].state,
                                          .file_bytes = table->files.items[i].bytes};
        status = file.path[0] == '/' ? tsi_source_digest_file(digest, file.path, error)
                                     : add_remote_file(digest, &file, error);
    }
    return status;
}

// Whether a call reads elements that lie in their files as they are.
static bool
is_flat(const char *function, struct tsi_recipe recipe)
{
    if (strcmp(function, TSI_EXCERPT_PREFIX "joined") != 0) {
        return strcmp(function, TSI_EXCERPT_PREFIX "flat") == 0;
    }
    struct tsi_joined joined = {0};
    struct tsi_joined_piece piece;
    struct tsi_entry form;
    tsi_joined_pass(&recipe, &joined);
    return !recipe.has_failed && tsi_joined_find(&joined, recipe, 0, &piece, &form) && form.is_flat;
}

// Fingerprints are stored. The grain of flat elements is only an estimate of cost, so it counts
// as 1.
static void
add_excerpt(uint64_t *digest, const char *function, const struct tsi_recipe *recipe)
{
    struct {
        int64_t ndim;
        struct tsi_excerpt_axis axis[TESS_NDIM_MAX];
    } excerpt = {0};
    const size_t bytes = recipe->at * sizeof(int64_t);
    memcpy(&excerpt, recipe->source->integers, bytes);
    const bool has_estimate = is_flat(function, *recipe);
    for (int a = 0; a < TESS_NDIM_MAX && has_estimate; a++) {
        excerpt.axis[a].grain = 1;
    }
    add_bytes(digest, &excerpt, bytes);
}

static const struct {
    const char *function;
    tess_status (*add)(uint64_t *digest, struct tsi_recipe *recipe, struct tsi_error *error);
} readers[] = {{TSI_EXCERPT_PREFIX "flat", add_flat},
               {TSI_EXCERPT_PREFIX "chunks", add_chunks},
               {TSI_EXCERPT_PREFIX "joined", add_joined}};

tess_status
tsi_source_digest_read(uint64_t *digest, const char *function, const tess_arguments *arguments,
                       struct tsi_error *error)
{
    struct tsi_recipe recipe = {.source = arguments};
    recipe.at = TSI_EXCERPT_INTEGERS(tsi_recipe_int(&recipe, 0, 0, TESS_NDIM_MAX));
    for (size_t i = 0; i < sizeof readers / sizeof *readers; i++) {
        if (strcmp(function, readers[i].function) == 0 && recipe.at <= arguments->integer_count) {
            add_excerpt(digest, function, &recipe);
            const tess_status status = readers[i].add(digest, &recipe, error);
            if (!recipe.has_failed) {
                return status;
            }
        }
    }
    return tsi_error_unsupported(error, TESS_EINVAL, "the sources of %s are not known", function);
}
