// SPDX-License-Identifier: Apache-2.0
//
// A copy to NetCDF describes each group and array in turn, and writes the whole file at the end.

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/ops/io/netcdf.h"
#include "engine/shell/shell.h"
#include "engine/storage/dataset.h"
#include "engine/storage/netcdf/cf.h"
#include "engine/storage/netcdf/netcdf4_options.h"

// Zlib takes the place of the compressors that NetCDF does not always have.
static int
choose_level(const struct tsi_shell *shell, const struct tsi_entry *entry)
{
    const tess_store_options *writing = &shell->writing;
    if (shell->has_level) {
        return writing->level;
    }
    if (writing->codecs != NULL && strcmp(writing->codecs, "none") == 0) {
        return 0;
    }
    const struct tsi_codecs *codecs = &entry->layout.codecs;
    const int level = entry->told.deflate_level;
    return level != 0 ? level : writing->codecs != NULL || codecs->exact_count < codecs->count;
}

// A source that is a single array is called by the last part of its location, without an ending.
static const char *
name_of_root(const tess_dataset *source, char out[TSI_PATH_MAX])
{
    const char *path = source->inner[0] != '\0' ? source->inner : source->path;
    const char *name = strrchr(path, '/') != NULL ? strrchr(path, '/') + 1 : path;
    snprintf(out, TSI_PATH_MAX, "%.*s", (int)strcspn(name, path == source->path ? ".?" : ""), name);
    return out;
}

static tess_status
add_array(struct tsi_shell *shell, const tess_dataset *source, const char *name,
          const tess_entry *entry)
{
    char root[TSI_PATH_MAX];
    const char *path = name[0] != '\0' ? name : name_of_root(source, root);
    const struct tsi_entry *whole = (const struct tsi_entry *)entry;
    tess_netcdf_options options = tsi_netcdf4_options_like(entry);
    options.deflate_level = tsi_netcdf4_takes_filters(entry) ? choose_level(shell, whole) : 0;
    if (shell->chunks != NULL && tsi_shell_sizes(shell->chunks, entry, &options.chunks) > 0) {
        options.chunks.ndim = entry->shape.ndim;
        shell->has_used_chunks = true;
    }
    if (whole->details.strings != NULL) {
        return (tess_netcdf_add_strings)(shell->netcdf, path, whole->details.strings, &options);
    }
    tess_array *x = (tess_dataset_array)(shell->session, source, name, (tess_chunks){0});
    options.dtype = tsi_dtype_is_half(tess_array_dtype(x)) ? TESS_F32 : TESS_NONE;
    return tsi_netcdf_add_copy(shell->netcdf, path, x, &options);
}

tess_status
tsi_shell_add_to_netcdf(struct tsi_shell *shell, const char *name, const tess_entry *entry)
{
    if (entry->is_group) {
        return (tess_netcdf_group)(shell->netcdf, name, TESS_NETCDF(.like = entry));
    }
    if (tsi_dtype_part(entry->dtype) != entry->dtype) {
        return tsi_error_set(&shell->error, TESS_EDTYPE, "left out: NetCDF has no %s",
                             tess_dtype_name(entry->dtype));
    }
    if (!shell->reading.decode_cf || !tsi_cf_is_exact_time((const struct tsi_entry *)entry)) {
        return add_array(shell, shell->source, name, entry);
    }
    tess_entry *plain = NULL;
    tess_status status = (tess_dataset_describe)(shell->session, shell->plain_source, name, &plain);
    status = status == TESS_OK ? add_array(shell, shell->plain_source, name, plain) : status;
    tess_entry_free(plain);
    return status;
}
