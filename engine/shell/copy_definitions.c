// SPDX-License-Identifier: Apache-2.0
//
// A group of NetCDF defines dimensions and types, whether or not a variable uses them. Zarr has
// only the names of each array's axes. The user has chosen that format, so what it cannot record
// about dimensions is a note and not a failure.

#include <stdio.h>
#include <string.h>

#include "engine/ops/io/netcdf.h"
#include "engine/shell/shell.h"
#include "engine/storage/dataset.h"

// Links can make groups contain themselves.
#define VISITS_MAX 100000
#define DEPTH_MAX 32

// Removes the dimensions that the arrays at or below `name` use from the object `unused`.
static void
remove_used(const tess_dataset *source, const char *name, int depth, int *visits, json_t *unused)
{
    struct tsi_entry *entry = NULL;
    if (json_object_size(unused) > 0 && depth < DEPTH_MAX && ++*visits < VISITS_MAX &&
        tsi_dataset_describe(source, name, &entry, &(struct tsi_error){0}) == TESS_OK) {
        for (int a = 0; a < entry->told.shape.ndim; a++) {
            json_object_del(unused, entry->told.dimensions[a]);
        }
        for (int64_t i = 0; i < entry->told.member_count; i++) {
            char path[TSI_PATH_MAX];
            if (tsi_disk_join(path, name, entry->told.members[i], NULL) == TESS_OK) {
                remove_used(source, path, depth + 1, visits, unused);
            }
        }
    }
    tess_entry_free((tess_entry *)entry);
}

static void
tell_loss_in_zarr(const struct tsi_shell *shell, const char *name,
                  const struct tsi_entry_details *details)
{
    json_t *unused = json_object();
    for (size_t i = 0; i < details->dimensions.count; i++) {
        json_object_set_new(unused, details->dimensions.items[i].name, json_null());
    }
    remove_used(shell->source, name, 0, &(int){0}, unused);
    for (size_t i = 0; i < details->dimensions.count; i++) {
        const struct tsi_entry_dimension *dimension = &details->dimensions.items[i];
        if (json_object_get(unused, dimension->name) != NULL) {
            fprintf(stderr,
                    "tessera-store: /%s: note: Zarr does not record the unused dimension '%s'\n",
                    name, dimension->name);
        } else if (dimension->is_unlimited) {
            fprintf(stderr,
                    "tessera-store: /%s: note: Zarr does not record that '%s' is unlimited\n", name,
                    dimension->name);
        }
    }
    json_decref(unused);
}

static void
tell_omitted_types(const char *name, json_t *types)
{
    for (void *at = json_object_iter(types); at != NULL; at = json_object_iter_next(types, at)) {
        if (json_is_null(json_object_iter_value(at))) {
            fprintf(stderr,
                    "tessera-store: /%s: note: the definition of the type '%s' is not copied\n",
                    name, json_object_iter_key(at));
        }
    }
}

tess_status
tsi_shell_copy_definitions(struct tsi_shell *shell, const char *name, const tess_entry *entry)
{
    if (!entry->is_group || !tsi_dataset_is_netcdf(shell->source)) {
        return TESS_OK;
    }
    struct tsi_entry *group = NULL;
    struct tsi_error error;
    tess_status status = tsi_dataset_inspect(shell->source, name, &group, &error);
    if (status == TESS_OK) {
        tell_omitted_types(name, group->details.types);
        if (shell->netcdf != NULL) {
            status = tsi_netcdf4_declare(&shell->netcdf->schema, name, &group->details, &error);
        } else {
            tell_loss_in_zarr(shell, name, &group->details);
        }
    }
    tess_entry_free((tess_entry *)group);
    if (status != TESS_OK && shell->netcdf != NULL) {
        shell->netcdf->failure = error; // a file without this group must not be saved
    }
    return status != TESS_OK ? tsi_error_copy(&shell->error, &error) : TESS_OK;
}
