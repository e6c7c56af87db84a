// SPDX-License-Identifier: Apache-2.0
//
// A copy keeps chunks, shards, attributes and dimensions unless it is told otherwise, and means to
// xarray what the original does.

#include <stdlib.h>
#include <string.h>

#include "engine/format/cf.h"
#include "engine/shell/shell.h"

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

static tess_status
copy_array(struct tsi_shell *shell, const char *name, const tess_entry *entry, tess_array *x)
{
    struct tsi_cf_copy copy = {.format = shell->writing.format,
                               .is_decoded = shell->reading.decode_cf};
    tess_store_options options = shell->writing;
    tess_status status = tsi_cf_copy((const struct tsi_entry *)entry, &copy, &shell->error);
    if (status == TESS_OK) {
        options.attributes = copy.attributes;
        options.fill_value = copy.has_fill ? copy.fill : NULL;
        options.dimensions = copy.has_dimensions ? entry->dimensions : NULL;
        choose_cut(shell, entry, &options);
        status = (tess_store)(x, shell->target, name, &options);
    }
    tsi_arena_fini(&copy.arena);
    return status;
}

static bool
ends_with(const char *path, const char *ending)
{
    const char *dot = strrchr(path, '.');
    return dot != NULL && strcasecmp(dot, ending) == 0;
}

// Zarr under the name of another format would mislead.
static tess_status
check_target(struct tsi_shell *shell, const tess_entry *entry)
{
    static const char *const others[] = {".nc", ".nc4", ".h5", ".hdf5", ".npz"};
    struct stat info;
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        if (ends_with(shell->target, others[i])) {
            return tsi_error_set(&shell->error, TESS_EINVAL, "Zarr and NPY are written, not %s",
                                 others[i]);
        }
    }
    if (!ends_with(shell->target, ".npy")) {
        return TESS_OK;
    }
    if (entry->is_group) {
        return tsi_error_set(&shell->error, TESS_EINVAL,
                             "an NPY file takes one array: name it as STORE/NAME");
    }
    return shell->writing.mode == TESS_STORE_CREATE && lstat(shell->target, &info) == 0
               ? tsi_error_set(&shell->error, TESS_EINVAL, "there is %s already", shell->target)
               : TESS_OK;
}

tess_status
tsi_shell_copy(struct tsi_shell *shell, const char *name, const tess_entry *entry)
{
    const tess_status status = check_target(shell, entry);
    if (status != TESS_OK) {
        return status;
    }
    if (entry->is_group) {
        tess_store_options options = shell->writing;
        options.attributes = strcmp(entry->attributes, "{}") != 0 ? entry->attributes : NULL;
        return (tess_store_group)(shell->session, shell->target, name, &options);
    }
    if (entry->time_type != NULL) {
        return tsi_error_set(&shell->error, TESS_EDTYPE, "%s is not written", entry->time_type);
    }
    tess_array *x = (tess_dataset_array)(shell->session, shell->source, name, (tess_chunks){0});
    return ends_with(shell->target, ".npy") ? (tess_save_npy)(x, shell->target)
                                            : copy_array(shell, name, entry, x);
}
