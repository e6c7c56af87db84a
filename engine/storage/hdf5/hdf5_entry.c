// SPDX-License-Identifier: Apache-2.0
//
// Groups and datasets of HDF5, as the library describes them.

#include "engine/storage/hdf5/hdf5_entry.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/origin.h"
#include "engine/storage/hdf5/hdf5_details.h"
#include "engine/storage/hdf5/hdf5_driver.h"
#include "engine/storage/hdf5/hdf5_layout.h"
#include "engine/storage/hdf5/hdf5_names.h"
#include "engine/storage/hdf5/hdf5_strings.h"

// A member that cannot be read is listed, and refused when it is described.
static bool
is_listed(hid_t group, const char *name)
{
    struct tsi_error *failure = &tsi_hdf5_input->failure;
    const tess_status before = failure->status;
    const hid_t member = tsi_hdf5.H5Oopen(group, name, H5P_DEFAULT);
    const H5I_type_t kind = tsi_hdf5.H5Iget_type(member);
    const bool is = member < 0 || kind == H5I_GROUP ||
                    (kind == H5I_DATASET && !tsi_hdf5_is_bare_dimension(member));
    tsi_hdf5_drop(member);
    failure->status = failure->status == TESS_EFORMAT ? before : failure->status;
    return is;
}

static tess_status
list_members(hid_t group, struct tsi_entry *entry, struct tsi_error *error)
{
    struct tsi_hdf5_names names = {0};
    tess_status status = tsi_hdf5_names_of_links(group, &names, error);
    entry->told.is_group = true;
    entry->has_order = true;
    for (size_t i = 0; i < names.list.count && status == TESS_OK; i++) {
        const char *name = names.list.items[i].text;
        const char *shown =
            strstr(name, TSI_HDF5_NO_SCALE) == name ? name + strlen(TSI_HDF5_NO_SCALE) : name;
        status = is_listed(group, name)
                     ? tsi_names_add(&entry->members, shown, strlen(shown), error)
                     : TESS_OK;
    }
    tsi_hdf5_names_fini(&names);
    return status;
}

static void
add_filter(struct tsi_entry *entry, hid_t creation, unsigned index)
{
    char name[64] = "";
    unsigned flags = 0;
    unsigned first = 0;
    size_t count = 1;
    const H5Z_filter_t number =
        tsi_hdf5.H5Pget_filter2(creation, index, &flags, &count, &first, sizeof name, name, NULL);
    if (!tsi_hdf5_layout_filter(entry, number, first) && tsi_hdf5.H5Zfilter_avail(number) <= 0) {
        tsi_error_unsupported(
            &entry->refusal, TESS_EFORMAT,
            "the filter '%s' (%d) is not supported without a plug-in of HDF5, in HDF5_PLUGIN_PATH",
            name, number);
    }
}

static void
set_chunks(struct tsi_entry *entry, hid_t creation, bool is_big_endian)
{
    hsize_t stored[H5S_MAX_RANK] = {0};
    int64_t size[TESS_NDIM_MAX];
    tsi_hdf5.H5Pget_chunk(creation, H5S_MAX_RANK, stored);
    for (int a = 0; a < TESS_NDIM_MAX; a++) {
        size[a] = (int64_t)stored[a];
    }
    tsi_hdf5_layout_chunks(entry, size, is_big_endian);
    for (int i = 0; i < tsi_hdf5.H5Pget_nfilters(creation) && entry->refusal.status == TESS_OK;
         i++) {
        add_filter(entry, creation, (unsigned)i);
    }
}

// HDF5 looks for the sources beside the name by which it opens the file, so links in that stay.
static void
set_virtual(struct tsi_entry *entry, hid_t dataset)
{
    char name[TSI_PATH_MAX] = "";
    tsi_hdf5.H5Fget_name(dataset, name, sizeof name - 1);
    const char *path =
        name[0] == '/' ? tsi_arena_strdup(&entry->arena, name) : entry->layout.location.path;
    if (path == NULL) {
        tsi_entry_no_memory(&entry->refusal);
        return;
    }
    entry->layout.location.path = path;
}

static bool
has_own_fill(hid_t creation)
{
    H5D_fill_value_t kind = H5D_FILL_VALUE_ERROR;
    tsi_hdf5.H5Pfill_value_defined(creation, &kind);
    return kind == H5D_FILL_VALUE_USER_DEFINED;
}

// Python leaves strings to other readers, which loop for ever on a damaged heap.
static void
check_strings(hid_t dataset, hid_t type)
{
    enum { CHECKED_STRINGS_MAX = 65536 };
    const hid_t space = tsi_hdf5.H5Dget_space(dataset);
    const hssize_t count = tsi_hdf5.H5Sget_simple_extent_npoints(space);
    tsi_hdf5_drop(space);
    if (tsi_hdf5.H5Tis_variable_str(type) > 0 && count > 0 && count <= CHECKED_STRINGS_MAX &&
        tsi_hdf5.H5Dget_storage_size(dataset) > 0) {
        (void)tsi_hdf5_driver_check_values(dataset, (size_t)count, 1);
    }
}

// Only a copy needs the chunks and filters of text.
static void
describe_strings(struct tsi_entry *entry, hid_t dataset, hid_t type)
{
    tsi_hdf5_strings_describe(entry, tsi_hdf5.H5Tget_size(type));
    if (!entry->wants_details) {
        check_strings(dataset, type);
        return;
    }
    const hid_t creation = tsi_hdf5.H5Dget_create_plist(dataset);
    if (tsi_hdf5.H5Pget_layout(creation) == H5D_CHUNKED) {
        entry->layout.shape = entry->told.shape;
        set_chunks(entry, creation, false);
        (void)tsi_codecs_measure(&entry->layout.codecs, 1, NULL); // finds the compressors
    }
    tsi_hdf5_drop(creation);
}

// A dataset `is_short` if other variables have more records.
static void
set_storage(struct tsi_entry *entry, hid_t dataset, hid_t type, const struct tsi_disk_file *file,
            bool is_short)
{
    bool is_big_endian = false;
    entry->told.dtype = tsi_hdf5_dtype(type, &is_big_endian);
    if (entry->told.dtype == TESS_NONE) {
        const H5T_class_t kind = tsi_hdf5.H5Tget_class(type);
        if (kind == H5T_STRING) {
            describe_strings(entry, dataset, type);
        }
        tsi_error_unsupported(&entry->refusal, TESS_EDTYPE, "elements of %s type have no dtype",
                              kind == H5T_STRING     ? "a string"
                              : kind == H5T_COMPOUND ? "a compound"
                                                     : "its");
        return;
    }
    const hid_t creation = tsi_hdf5.H5Dget_create_plist(dataset);
    const H5D_layout_t kind = tsi_hdf5.H5Pget_layout(creation);
    const bool has_outside_files = tsi_hdf5.H5Pget_external_count(creation) != 0;
    entry->padding = tsi_hdf5_padding(type);
    const bool is_remote = tsi_hdf5_input->ranges->is_remote;
    tsi_hdf5_layout_begin(entry, is_remote ? NULL : file);
    uint64_t fill[2] = {0};
    if (tsi_hdf5.H5Pget_fill_value(creation, type, fill) >= 0) {
        tsi_hdf5_layout_fill(entry, fill, is_big_endian);
    }
    if (is_remote && (kind == H5D_VIRTUAL || has_outside_files)) {
        tsi_error_unsupported(
            &entry->refusal, TESS_EFORMAT,
            "virtual and externally stored datasets are not supported on a server");
    } else if (kind == H5D_CONTIGUOUS && !has_outside_files &&
               tsi_hdf5.H5Dget_storage_size(dataset) > 0) {
        tsi_hdf5_layout_contiguous(entry, file, (int64_t)tsi_hdf5.H5Dget_offset(dataset),
                                   is_big_endian);
    } else if (kind == H5D_CHUNKED) {
        set_chunks(entry, creation, is_big_endian);
    } else {
        tsi_hdf5_layout_pieces(entry);
    }
    if (kind == H5D_VIRTUAL && !is_remote) {
        set_virtual(entry, dataset);
    }
    tsi_hdf5_layout_end(entry, is_short && !has_own_fill(creation));
    tsi_hdf5_drop(creation);
}

// The name by which a dataset was reached may be none in its own file, so there it is looked for.
static bool
find_name(hid_t dataset, bool is_elsewhere, char name[TSI_PATH_MAX])
{
    hobj_ref_t reference = 0;
    if (!is_elsewhere) {
        return tsi_hdf5.H5Iget_name(dataset, name, TSI_PATH_MAX) > 0;
    }
    return tsi_hdf5.H5Rcreate(&reference, dataset, ".", H5R_OBJECT, -1) >= 0 &&
           tsi_hdf5.H5Rget_name(dataset, H5R_OBJECT, &reference, name, TSI_PATH_MAX) > 0;
}

// Opens the file that the dataset is in after all links, and finds its name there.
static tess_status
find_home(hid_t dataset, struct tsi_entry *entry, struct tsi_disk_file *file,
          struct tsi_error *error)
{
    char name[TSI_PATH_MAX];
    char resolved[TSI_PATH_MAX];
    if (tsi_hdf5_input->ranges->is_remote) {
        *file = tsi_hdf5_input->ranges->file;
        if (!find_name(dataset, false, name)) {
            return tsi_hdf5_fail(error);
        }
        entry->layout.name = tsi_arena_strdup(&entry->arena, name);
        return entry->layout.name != NULL ? TESS_OK : tsi_entry_no_memory(error);
    }
    if (tsi_hdf5.H5Fget_name(dataset, name, sizeof name) <= 0 ||
        !tsi_origin_resolve_member(name, resolved) ||
        !find_name(dataset, strcmp(resolved, entry->layout.location.path) != 0, name)) {
        return tsi_hdf5_fail(error);
    }
    const char *path = tsi_arena_strdup(&entry->arena, resolved);
    entry->layout.name = tsi_arena_strdup(&entry->arena, name);
    return path != NULL && entry->layout.name != NULL
               ? tsi_disk_open(tsi_hdf5_input->ranges->objects->access, path, file, error)
               : tsi_entry_no_memory(error);
}

static tess_status
describe_dataset(struct tsi_hdf5_scales *scales, hid_t dataset, struct tsi_entry *entry,
                 struct tsi_error *error)
{
    int64_t size[H5S_MAX_RANK] = {0};
    const int ndim = tsi_hdf5_sizes(dataset, size, &entry->told.unlimited);
    if (ndim < 0 || ndim > TESS_NDIM_MAX) {
        tsi_error_unsupported(&entry->refusal, TESS_ESHAPE, "it has no shape of at most %d axes",
                              TESS_NDIM_MAX);
        return TESS_OK;
    }
    entry->told.shape.ndim = ndim;
    memcpy(entry->told.shape.size, size, sizeof entry->told.shape.size);
    struct tsi_disk_file file = {.name = ""};
    tess_status status = find_home(dataset, entry, &file, error);
    if (status == TESS_OK) {
        struct tsi_hdf5_scales foreign = {0};
        const bool is_here = strcmp(file.name, entry->layout.location.path) == 0;
        status = tsi_hdf5_scales_apply(is_here ? scales : &foreign, dataset, entry, error);
        tsi_hdf5_scales_fini(&foreign);
    }
    if (status == TESS_OK) {
        const hid_t type = tsi_hdf5.H5Dget_type(dataset);
        set_storage(entry, dataset, type, &file,
                    memcmp(entry->told.shape.size, size, sizeof entry->told.shape.size) != 0);
        status = tsi_hdf5_labels(type, entry, error);
        tsi_hdf5_drop(type);
    }
    tsi_disk_close(&file);
    return status;
}

hid_t
tsi_hdf5_entry_open(hid_t file, const char *name)
{
    char path[TSI_PATH_MAX + sizeof TSI_HDF5_NO_SCALE];
    const char *slash = strrchr(name, '/');
    const int group_length = slash != NULL ? (int)(slash + 1 - name) : 0;
    snprintf(path, sizeof path, "%.*s" TSI_HDF5_NO_SCALE "%s", group_length, name,
             name + group_length);
    const hid_t object = tsi_hdf5.H5Oopen(file, path, H5P_DEFAULT);
    return object >= 0 ? object : tsi_hdf5.H5Oopen(file, name[0] != '\0' ? name : "/", H5P_DEFAULT);
}

tess_status
tsi_hdf5_entry_fill(struct tsi_hdf5_scales *scales, hid_t file, const char *name,
                    struct tsi_entry *entry, struct tsi_error *error)
{
    const hid_t object = tsi_hdf5_entry_open(file, name);
    if (object < 0) {
        struct tsi_error cause;
        tsi_hdf5_fail(&cause);
        // What is damaged, or is a link to nothing, must not pass for something that never was.
        if (name[0] != '\0' && tsi_hdf5.H5Lexists(file, name, H5P_DEFAULT) > 0) {
            entry->refusal = cause;
            return TESS_OK;
        }
        return (cause.is_unsupported ? tsi_error_unsupported : tsi_error_set)(
            error, TESS_EINVAL, "there is no array or group '%s' (%s)", name, cause.text);
    }
    tess_status status = tsi_hdf5_attributes(object, entry, error);
    if (status == TESS_OK) {
        status = tsi_hdf5.H5Iget_type(object) == H5I_GROUP
                     ? list_members(object, entry, error)
                     : describe_dataset(scales, object, entry, error);
    }
    if (status == TESS_OK && entry->wants_details) {
        status = tsi_hdf5_details_fill(scales, object, entry, error);
    }
    tsi_hdf5_drop(object);
    return status;
}
