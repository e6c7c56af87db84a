// SPDX-License-Identifier: Apache-2.0
//
// Adding the variables of a dataset or a series to a NetCDF-4 file, and finding the coordinates
// that other variables refer to.

#include <string.h>

#include "engine/ops/io/netcdf.h"
#include "engine/ops/io/text.h"
#include "engine/ops/time/series.h"
#include "engine/storage/netcdf/netcdf4_options.h"
#include "engine/storage/netcdf/reference.h"

// These attributes of the earliest file need not hold for a whole series.
#define OUTDATED                                                                                   \
    "{\"valid_range\": null, \"valid_min\": null, \"valid_max\": null, \"actual_range\": null}"

static tess_status
copy_strings(tess_netcdf *file, const tess_dataset *dataset, const char *name)
{
    struct tsi_error error;
    struct tsi_entry *entry = tsi_text_read_variable(file->session, dataset, name, &error);
    if (entry == NULL) {
        return tsi_netcdf_remember(
            file, tsi_store_report(file->session, "netcdf_copy", error.status, &error));
    }
    const tess_netcdf_options options = tsi_netcdf4_options_like(&entry->told);
    const tess_status status =
        tess_netcdf_add_strings(file, name, entry->details.strings, &options);
    tess_entry_free(&entry->told);
    return status;
}

tess_status(tess_netcdf_copy)(tess_netcdf *file, const tess_dataset *dataset, const char *name)
{
    tess_status status = tsi_netcdf_status(file);
    if (status != TESS_OK) {
        return status;
    }
    tess_dataset undecoded;
    if (dataset != NULL) {
        undecoded = *dataset;
        undecoded.decodes_cf = false;
        dataset = &undecoded;
    }
    tess_entry *entry = NULL;
    status = tess_dataset_describe(file->session, dataset, name, &entry);
    if (status != TESS_OK) {
        return tsi_netcdf_remember(file, status);
    }
    const tess_netcdf_options options = tsi_netcdf4_options_like(entry);
    if (entry->is_group) {
        status = tess_netcdf_group(file, name, &options);
    } else if (tess_entry_has_strings(entry)) {
        status = copy_strings(file, dataset, name);
    } else {
        tess_array *x = tess_dataset_array(file->session, dataset, name, (tess_chunks){0});
        status = tsi_netcdf_add_copy(file, name, x, &options);
        tess_array_free(x);
    }
    tess_entry_free(entry);
    return status;
}

// Adds the variable `name` of all files. `entry` describes it in the earliest one.
static void
add_joined(tess_netcdf *file, const tess_series *series, const char *name, const tess_entry *entry)
{
    tess_netcdf_options options = tsi_netcdf4_options_like(entry);
    options.attributes = OUTDATED;
    if (tess_entry_has_strings(entry)) {
        tess_strings *strings = NULL;
        tsi_netcdf_remember(file, tess_series_strings(file->session, series, name, &strings));
        tess_netcdf_add_strings(file, name, strings, &options);
        tess_strings_free(strings);
    } else {
        tess_array *x = tess_series_array(file->session, series, name, (tess_chunks){0});
        tess_netcdf_add(file, name, x, &options);
        tess_array_free(x);
    }
}

// Whether each dimension that `entry` shares with the group of `object` has the same size there.
// The axis `joined` does not count.
static bool
fits(const struct tsi_netcdf4 *schema, const struct tsi_netcdf4_object *object,
     const tess_entry *entry, int joined)
{
    bool is_fitting = true;
    for (int a = 0; a < entry->shape.ndim; a++) {
        const int index =
            a != joined && entry->dimensions[a] != NULL
                ? tsi_netcdf4_find_dimension(schema, object->parent, entry->dimensions[a])
                : -1;
        is_fitting &= index < 0 || schema->dimensions.items[index].size == entry->shape.size[a];
    }
    return is_fitting;
}

// Copies the array that `object` refers to as `word`. An array of another group with other sizes
// belongs to other dimensions of the same names.
static void
copy_referenced(tess_netcdf *file, const tess_dataset *dataset, const tess_series *series,
                const struct tsi_netcdf4_object *object, const char *word)
{
    char sibling[TSI_PATH_MAX];
    char path[TSI_PATH_MAX];
    tsi_disk_join(sibling, file->schema.groups.items[object->parent].path, word, NULL);
    if (file->failure.status != TESS_OK || tsi_netcdf4_has_variable(&file->schema, sibling)) {
        return;
    }
    struct tsi_entry *entry = NULL;
    struct tsi_error error;
    const tess_status status =
        tsi_reference_find(dataset, object->path, word, path, &entry, &error);
    tsi_netcdf_remember(file, tsi_store_report(file->session, "netcdf_copy", status, &error));
    const int joined =
        entry != NULL && series != NULL
            ? tsi_series_axis(&entry->told, series->files.items[0].time->dimensions[0])
            : -1;
    if (entry != NULL && !tsi_netcdf4_has_variable(&file->schema, path) &&
        (strcmp(path, sibling) == 0 || fits(&file->schema, object, &entry->told, joined))) {
        if (joined >= 0) {
            add_joined(file, series, path, &entry->told);
        } else {
            tess_netcdf_copy(file, dataset, path);
        }
    }
    tess_entry_free((tess_entry *)entry);
    if (file->failure.status != TESS_OK) {
        tsi_error_prefix(&file->failure, "netcdf_%s_coordinates: '%s' refers to '%s'",
                         series != NULL ? "join" : "copy", object->path, path);
    }
}

// `dataset` is the earliest file of `series`, unless that is NULL.
static tess_status
add_coordinates(tess_netcdf *file, const tess_dataset *dataset, const tess_series *series)
{
    static const char *const links[] = {"coordinates", "bounds", "climatology", "grid_mapping"};
    const tess_status status =
        dataset != NULL ? tsi_netcdf_status(file) : tess_netcdf_copy(file, NULL, NULL);
    if (status != TESS_OK) {
        return status;
    }
    // The list grows, so the bounds of copied coordinates are copied too.
    for (size_t i = 0; i < file->schema.variables.count && file->failure.status == TESS_OK; i++) {
        const struct tsi_netcdf4_variable variable = file->schema.variables.items[i];
        for (int a = 0; a < variable.chunk.ndim; a++) {
            const char *name = file->schema.dimensions.items[variable.dimensions[a]].name;
            copy_referenced(file, dataset, series, &variable.object, name);
        }
        for (size_t k = 0; k < sizeof links / sizeof *links; k++) {
            char word[TSI_PATH_MAX];
            const char *list = tsi_json_text(variable.object.attributes, links[k]);
            while (tsi_reference_next(&list, word)) {
                copy_referenced(file, dataset, series, &variable.object, word);
            }
        }
    }
    return tsi_netcdf_status(file);
}

tess_status(tess_netcdf_copy_coordinates)(tess_netcdf *file, const tess_dataset *dataset)
{
    return add_coordinates(file, dataset, NULL);
}

tess_status(tess_netcdf_join_coordinates)(tess_netcdf *file, const tess_series *series)
{
    return add_coordinates(file, tess_series_first(series), series);
}
