// SPDX-License-Identifier: Apache-2.0
//
// NetCDF-4 keeps the dimensions and the types of a group among its members, as dimension scales and
// committed datatypes.

#include "engine/storage/hdf5/hdf5_details.h"

#include "engine/storage/hdf5/hdf5_driver.h"
#include "engine/storage/hdf5/hdf5_names.h"
#include "engine/storage/hdf5/hdf5_strings.h"

static tess_status
add_dimension(struct tsi_hdf5_scales *scales, hid_t scale, const char *name,
              struct tsi_entry *group, struct tsi_error *error)
{
    int64_t size[H5S_MAX_RANK] = {0};
    struct tsi_entry axis = {.told.shape.ndim = 1};
    if (tsi_hdf5_sizes(scale, size, &axis.told.unlimited) < 1) {
        return TESS_OK;
    }
    axis.told.shape.size[0] = size[0];
    const tess_status status = tsi_hdf5_scales_apply(scales, scale, &axis, error);
    json_t *id = tsi_hdf5_value_of(scale, "_Netcdf4Dimid", &(tess_dtype){0});
    const struct tsi_entry_dimension dimension = {
        name, axis.told.shape.size[0], (axis.told.unlimited & 1) != 0, json_integer_value(id)};
    // The scales of plain HDF5 need not have the size of the axes that use them.
    const bool is_of_netcdf = json_is_integer(id) || tsi_hdf5_is_bare_dimension(scale);
    json_decref(id);
    tsi_arena_fini(&axis.arena);
    return status == TESS_OK && is_of_netcdf ? tsi_entry_add_dimension(group, dimension, error)
                                             : status;
}

static tess_status
add_type(hid_t type, const char *name, struct tsi_entry *group, struct tsi_error *error)
{
    struct tsi_entry member = {0};
    const tess_status status = tsi_hdf5_labels(type, &member, error);
    const char *dtype = tess_dtype_name(tsi_hdf5_dtype(type, &(bool){false}));
    json_t *description = member.labels != NULL
                              ? json_pack("{ssso}", "dtype", dtype, "labels", member.labels)
                              : json_null();
    return json_object_set_new_nocheck(group->details.types, name, description) == 0
               ? status
               : tsi_entry_no_memory(error);
}

static tess_status
list_definitions(struct tsi_hdf5_scales *scales, hid_t group, struct tsi_entry *entry,
                 struct tsi_error *error)
{
    struct tsi_error *failure = &tsi_hdf5_input->failure;
    struct tsi_hdf5_names names = {0};
    tess_status status = tsi_hdf5_names_of_links(group, &names, error);
    entry->details.types = json_object();
    for (size_t i = 0; i < names.list.count && status == TESS_OK; i++) {
        const char *name = names.list.items[i].text;
        if (names.list.items[i].address == 0) {
            continue;
        }
        const tess_status before = failure->status;
        const hid_t member = tsi_hdf5.H5Oopen(group, name, H5P_DEFAULT);
        if (tsi_hdf5.H5Iget_type(member) == H5I_DATATYPE) {
            status = add_type(member, name, entry, error);
        } else if (tsi_hdf5_is_scale(member)) {
            status = add_dimension(scales, member, name, entry, error);
        }
        tsi_hdf5_drop(member);
        // A damaged member is reported when it is described itself.
        failure->status = failure->status == TESS_EFORMAT ? before : failure->status;
    }
    tsi_hdf5_names_fini(&names);
    return status;
}

tess_status
tsi_hdf5_details_fill(struct tsi_hdf5_scales *scales, hid_t object, struct tsi_entry *entry,
                      struct tsi_error *error)
{
    if (entry->told.is_group) {
        return list_definitions(scales, object, entry, error);
    }
    if (entry->string_type.is_text) {
        tsi_hdf5_strings_read(object, entry);
    }
    return TESS_OK;
}
