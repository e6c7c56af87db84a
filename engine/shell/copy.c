// SPDX-License-Identifier: Apache-2.0
//
// A copy keeps chunks, shards, attributes and dimensions unless it is told otherwise, and means to
// xarray what the original does.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/ops/io/text.h"
#include "engine/shell/shell.h"
#include "engine/storage/netcdf/cf.h"

static bool
is_called(const char *dimension, const char *name, size_t length)
{
    return dimension != NULL && strlen(dimension) == length && memcmp(dimension, name, length) == 0;
}

int
tsi_shell_sizes(const char *text, const tess_entry *entry, tess_chunks *chunks)
{
    const bool has_names = strchr(text, '=') != NULL;
    tess_chunks changed = *chunks;
    int used = 0;
    for (int place = 0;; place++) {
        const size_t length = strcspn(text, "=,");
        char *end = NULL;
        if (has_names && text[length] != '=') {
            return -1;
        }
        const int64_t size = strtoll(has_names ? text + length + 1 : text, &end, 10);
        if ((size < 1 && size != TESS_WHOLE_AXIS) || (*end != ',' && *end != '\0')) {
            return -1;
        }
        for (int a = 0; a < entry->shape.ndim; a++) {
            if (has_names ? is_called(entry->dimensions[a], text, length) : a == place) {
                changed.step[a] = size;
                used++;
            }
        }
        if (*end == '\0') {
            used = has_names || place + 1 == entry->shape.ndim ? used : 0;
            *chunks = used > 0 ? changed : *chunks;
            return used;
        }
        text = end + 1;
    }
}

// Automatic ones where none are stored.
static tess_chunks
steps_of(const tess_shape *stored, int ndim)
{
    tess_chunks chunks = {.ndim = ndim};
    for (int a = 0; a < ndim; a++) {
        chunks.step[a] = stored->ndim > 0 ? stored->size[a] : TESS_AUTO_CHUNK;
    }
    return chunks;
}

static void
choose_cut(struct tsi_shell *shell, const tess_entry *entry, tess_store_options *options)
{
    options->chunks = steps_of(&entry->chunks, entry->shape.ndim);
    const bool is_recut =
        shell->chunks != NULL && tsi_shell_sizes(shell->chunks, entry, &options->chunks) > 0;
    tess_chunks shards = options->chunks;
    shell->has_used_chunks |= is_recut;
    if (shell->shards != NULL && tsi_shell_sizes(shell->shards, entry, &shards) > 0) {
        shell->has_used_shards = true;
        options->shards = shards;
    } else if (entry->shards.ndim > 0 && !is_recut && options->format != 2) {
        options->shards = steps_of(&entry->shards, entry->shape.ndim);
    }
}

// Keeps the edges of a rectilinear grid, except on the axes that the flags cut anew. Format 2 and
// the chunks inside of new shards cannot have any, and get the largest size.
static tess_status
keep_edges(struct tsi_shell *shell, const tess_entry *entry, struct tsi_arena *arena,
           tess_store_options *options)
{
    const bool is_sharded = options->shards.ndim > 0;
    tess_chunks *grid = is_sharded ? &options->shards : &options->chunks;
    tess_chunks given = {0};
    if (options->format == 2 || is_sharded != (entry->shards.ndim > 0) ||
        (shell->shards != NULL && tsi_shell_sizes(shell->shards, entry, &given) > 0)) {
        return TESS_OK;
    }
    if (shell->chunks != NULL) {
        tsi_shell_sizes(shell->chunks, entry, &given);
    }
    for (int a = 0; a < entry->shape.ndim; a++) {
        const int64_t count = given.step[a] == 0 ? tess_entry_edges(entry, a, NULL, 0) : 0;
        int64_t *sizes = count > 0 ? tsi_arena_alloc(arena, (size_t)count * sizeof *sizes) : NULL;
        if (count > 0 && sizes == NULL) {
            return tsi_entry_no_memory(&shell->error);
        }
        tess_entry_edges(entry, a, sizes, count);
        grid->list[a] = sizes;
        grid->list_count[a] = count;
    }
    return TESS_OK;
}

static tess_status
copy_array(struct tsi_shell *shell, const char *name, const struct tsi_entry *entry)
{
    struct tsi_cf_copy copy = {.format = shell->writing.format,
                               .is_decoded =
                                   shell->reading.decode_cf && !tsi_cf_is_exact_time(entry),
                               .has_labels = entry->labels != NULL};
    const bool needs_plain = copy.is_decoded != shell->reading.decode_cf;
    tess_store_options options = shell->writing;
    tess_status status = tsi_cf_copy(entry, &copy, &shell->error);
    if (status == TESS_OK) {
        options.attributes = copy.attributes;
        options.fill_value = copy.has_fill ? copy.fill : NULL;
        options.dimensions = copy.has_dimensions ? entry->told.dimensions : NULL;
        options.nested_keys = entry->layout.keys == TSI_KEYS_PLAIN && entry->layout.has_slashes;
        choose_cut(shell, &entry->told, &options);
        status = keep_edges(shell, &entry->told, &copy.arena, &options);
    }
    if (status == TESS_OK) {
        tess_array *x =
            (tess_dataset_array)(shell->session, needs_plain ? shell->plain_source : shell->source,
                                 name, (tess_chunks){0});
        status = (tess_store)(x, shell->target, name, &options);
    }
    tsi_arena_fini(&copy.arena);
    return status;
}

// Text is written in one step, so a resumed copy has either all of it or none.
static tess_status
store_strings(struct tsi_shell *shell, const char *name, const struct tsi_entry *entry)
{
    tess_strings strings = *entry->details.strings;
    tess_store_options options = shell->writing;
    options.like = &entry->told;
    options.resume = false;
    options.nested_keys = entry->layout.keys == TSI_KEYS_PLAIN && entry->layout.has_slashes;
    choose_cut(shell, &entry->told, &options);
    if (shell->writing.resume && options.mode == TESS_STORE_CREATE &&
        tsi_shell_has_same_strings(shell, name)) {
        return TESS_OK;
    }
    if (strings.kind == TESS_STRINGS_UNICODE && !tsi_strings_are_utf8(&strings)) {
        fprintf(stderr, "tessera-store: /%s: note: the strings are not UTF-8, and become bytes\n",
                name);
        strings.kind = TESS_STRINGS_BYTES;
    }
    return (tess_store_strings)(shell->session, &strings, shell->target, name, &options);
}

static void
leave_out(struct tsi_shell *shell, const char *name, const char *attribute, const char *reason)
{
    fprintf(stderr, "tessera-store: /%s: left out: the attribute '%s', %s\n", name, attribute,
            reason);
    shell->has_left_out = true;
}

// Without --overwrite a group keeps the attributes that it has, and gets the others.
static tess_status
copy_group(struct tsi_shell *shell, const char *name, const struct tsi_entry *entry)
{
    tess_store_options options = shell->writing;
    const bool has_attributes = json_object_size(entry->attributes) > 0;
    struct tsi_entry *old = has_attributes && options.mode == TESS_STORE_CREATE
                                ? tsi_shell_describe_target(shell, name)
                                : NULL;
    options.attributes = has_attributes ? entry->told.attributes : NULL;
    if (old != NULL) {
        const bool is_merged = json_object_update_missing(old->attributes, entry->attributes) == 0;
        for (void *at = json_object_iter(entry->attributes); at != NULL && is_merged;
             at = json_object_iter_next(entry->attributes, at)) {
            const char *key = json_object_iter_key(at);
            if (json_equal(json_object_iter_value(at), json_object_get(old->attributes, key)) ==
                0) {
                leave_out(shell, name, key, "which has another value in the target");
            }
        }
        options.attributes = is_merged ? tsi_json_print(&old->arena, old->attributes) : NULL;
    }
    const tess_status status =
        has_attributes && options.attributes == NULL
            ? tsi_entry_no_memory(&shell->error)
            : (tess_store_group)(shell->session, shell->target, name, &options);
    tess_entry_free((tess_entry *)old);
    return status;
}

static void
tell_omissions(struct tsi_shell *shell, const char *name, const struct tsi_entry *entry)
{
    for (void *at = json_object_iter(entry->attribute_dtypes); at != NULL;
         at = json_object_iter_next(entry->attribute_dtypes, at)) {
        if (json_is_null(json_object_iter_value(at))) {
            leave_out(shell, name, json_object_iter_key(at), "which is neither numbers nor text");
        }
    }
    for (size_t i = 0; i < json_array_size(entry->enum_attributes); i++) {
        fprintf(stderr, "tessera-store: /%s: left out: the labels of the attribute '%s'\n", name,
                json_string_value(json_array_get(entry->enum_attributes, i)));
        shell->has_left_out = true;
    }
}

static void
tell_cut_texts(const char *name, const struct tsi_entry *entry)
{
    for (void *at = json_object_iter(entry->stored_texts); at != NULL;
         at = json_object_iter_next(entry->stored_texts, at)) {
        const char *text = json_string_value(json_object_iter_value(at));
        size_t length = json_string_length(json_object_iter_value(at));
        while (length > 0 && text[length - 1] == '\0') {
            length--;
        }
        if (length > 0 && strlen(text) < length) {
            fprintf(
                stderr,
                "tessera-store: /%s: note: the attribute '%s' has null bytes, and is shortened\n",
                name, json_object_iter_key(at));
        }
    }
}

// JSON has no float32, and the dtype of the packing attributes decides that of the decoded values.
static void
tell_wider_decoding(const struct tsi_shell *shell, const char *name, const struct tsi_entry *entry)
{
    struct tsi_cf cf;
    if (!entry->told.is_group && !shell->reading.decode_cf &&
        tsi_cf_read(entry, &cf, NULL) == TESS_OK && (cf.has_scale || cf.has_offset) &&
        cf.decoded == TESS_F32) {
        fprintf(stderr,
                "tessera-store: /%s: note: the copy decodes as float64 and not as float32, because "
                "Zarr does not record the dtype of scale_factor and add_offset\n",
                name);
    }
}

// The user has asked for a format without metadata, so this is no failure.
static void
tell_loss_in_npy(const struct tsi_shell *shell, const char *name, const struct tsi_entry *entry)
{
    struct tsi_cf cf;
    const bool is_packed =
        !shell->reading.decode_cf && tsi_cf_read(entry, &cf, NULL) == TESS_OK &&
        (cf.mask_count > 0 || cf.has_scale || cf.has_offset || cf.meant != entry->told.dtype);
    if (is_packed || entry->labels != NULL || json_object_size(tsi_entry_shown(entry)) > 0) {
        fprintf(stderr, "tessera-store: /%s: note: NPY holds no attributes or labels%s\n", name,
                is_packed ? "; the values stay masked or packed unless you pass --decode-cf" : "");
    }
}

static tess_status
copy_strings(struct tsi_shell *shell, const char *name)
{
    struct tsi_error error;
    struct tsi_entry *entry = tsi_text_read_variable(shell->session, shell->source, name, &error);
    if (entry == NULL) {
        return tsi_error_set(&shell->error, error.status, "left out: %s", error.text);
    }
    if (shell->netcdf == NULL) {
        tell_cut_texts(name, entry);
    }
    const tess_status status = shell->netcdf != NULL
                                   ? tsi_shell_add_to_netcdf(shell, name, &entry->told)
                                   : store_strings(shell, name, entry);
    tess_entry_free(&entry->told);
    return status;
}

tess_status
tsi_shell_copy(struct tsi_shell *shell, const char *name, const tess_entry *entry)
{
    const struct tsi_entry *whole = (const struct tsi_entry *)entry;
    if (entry->time_type != NULL) {
        return tsi_error_set(&shell->error, TESS_EDTYPE, "%s is not written", entry->time_type);
    }
    if (tsi_shell_writes_npy(shell)) {
        tell_loss_in_npy(shell, name, whole);
        return (tess_save_npy)((tess_dataset_array)(shell->session, shell->source, name,
                                                    (tess_chunks){0}),
                               shell->target);
    }
    tell_omissions(shell, name, whole);
    if (tess_entry_has_strings(entry)) {
        return copy_strings(shell, name);
    }
    const tess_status status = tsi_shell_copy_definitions(shell, name, entry);
    if (status != TESS_OK) {
        return status;
    }
    if (shell->netcdf != NULL) {
        return tsi_shell_add_to_netcdf(shell, name, entry);
    }
    tell_cut_texts(name, whole);
    tell_wider_decoding(shell, name, whole);
    return (entry->is_group ? copy_group : copy_array)(shell, name, whole);
}
