// SPDX-License-Identifier: Apache-2.0
//
// NetCDF-4 is HDF5 in which each dimension is a dimension scale: its coordinate variable, or else a
// dataset without elements. Scales and variables refer to each other through attributes. The file
// records the order of creation, which NetCDF needs, but no times.
//
// The first failure is kept, and later calls with invalid handles fail harmlessly.

#include <inttypes.h>
#include <stddef.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/storage/hdf5/hdf5_attributes.h"
#include "engine/storage/hdf5/hdf5_output.h"
#include "engine/storage/netcdf/netcdf4_attributes.h"
#include "tessera/version.h"

// H5F_ACC_TRUNC, whose macro calls the library.
#define TRUNCATE 2U
#define ORDERED (H5P_CRT_ORDER_TRACKED | H5P_CRT_ORDER_INDEXED)
#define PROPERTIES "version=2,tessera=" TESS_VERSION_TEXT

// An element of REFERENCE_LIST.
struct __attribute__((packed)) user {
    hobj_ref_t dataset;
    int32_t axis;
};

struct scale {
    int id;
    hid_t dataset;
    TSI_VEC(struct user) users;
};

struct creation {
    const struct tsi_netcdf4 *schema;
    hid_t *groups;
    hid_t *variables;
    struct scale *scales;
    struct tsi_error error;
};

static hid_t
checked(struct creation *creation, hid_t result)
{
    if (creation->error.status == TESS_OK) {
        tsi_hdf5_write_check(result, &creation->error);
    }
    return result;
}

static hid_t
new_properties(hid_t kind)
{
    const hid_t properties = tsi_hdf5.H5Pcreate(kind);
    tsi_hdf5.H5Pset_obj_track_times(properties, false);
    tsi_hdf5.H5Pset_attr_creation_order(properties, ORDERED);
    if (kind != *tsi_hdf5.H5P_CLS_DATASET_CREATE_ID_g) {
        tsi_hdf5.H5Pset_link_creation_order(properties, ORDERED);
    }
    return properties;
}

static int
merged_dimension(const struct tsi_netcdf4 *schema, int index)
{
    const struct tsi_netcdf4_dimension *own = &schema->dimensions.items[index];
    int outer = -1;
    for (int group = own->group; group > 0 && outer < 0 && !own->is_declared;) {
        group = schema->groups.items[group].parent;
        outer = tsi_netcdf4_find_dimension(schema, group, own->name);
    }
    if (outer < 0) {
        return index;
    }
    const struct tsi_netcdf4_dimension *other = &schema->dimensions.items[outer];
    const bool is_shared = other->size == own->size && other->is_unlimited >= own->is_unlimited &&
                           (own->coordinate < 0 || other->is_declared);
    return is_shared ? merged_dimension(schema, outer) : index;
}

static hid_t
new_enumeration(struct creation *creation, int index)
{
    const struct tsi_netcdf4_enumeration *enumeration =
        &creation->schema->enumerations.items[index];
    const hid_t type = tsi_hdf5.H5Tenum_create(tsi_hdf5_write_type(enumeration->dtype));
    for (void *at = json_object_iter(enumeration->labels); at != NULL;
         at = json_object_iter_next(enumeration->labels, at)) {
        uint64_t value[2];
        tsi_json_element(json_object_iter_value(at), enumeration->dtype, value);
        checked(creation, tsi_hdf5.H5Tenum_insert(type, json_object_iter_key(at), value));
    }
    return type;
}

// NetCDF finds the name of a variable's type by comparing it with these.
static void
commit_enumerations(struct creation *creation)
{
    const hid_t properties = tsi_hdf5.H5Pcreate(*tsi_hdf5.H5P_CLS_DATATYPE_CREATE_ID_g);
    tsi_hdf5.H5Pset_obj_track_times(properties, false);
    for (int i = 0; i < (int)creation->schema->enumerations.count; i++) {
        const struct tsi_netcdf4_enumeration *one = &creation->schema->enumerations.items[i];
        const hid_t type = new_enumeration(creation, i);
        checked(creation, tsi_hdf5.H5Tcommit2(creation->groups[one->group], one->name, type,
                                              H5P_DEFAULT, properties, H5P_DEFAULT));
        tsi_hdf5_drop(type);
    }
    tsi_hdf5_drop(properties);
}

static void
set_filters(struct creation *creation, hid_t properties,
            const struct tsi_netcdf4_variable *variable)
{
    if (variable->has_fletcher32) {
        checked(creation, tsi_hdf5.H5Pset_fletcher32(properties));
    }
    if (variable->has_shuffle) {
        checked(creation, tsi_hdf5.H5Pset_shuffle(properties));
    }
    if (variable->deflate_level > 0) {
        checked(creation, tsi_hdf5.H5Pset_deflate(properties, (unsigned)variable->deflate_level));
    }
}

static void
set_fill(struct creation *creation, hid_t properties, hid_t type,
         const struct tsi_netcdf4_variable *variable)
{
    uint64_t fill[2];
    const json_t *mask = json_object_get(variable->object.attributes, "_FillValue");
    if (json_is_null(mask) || !tsi_json_element(mask, variable->dtype, fill)) {
        fill[0] = tsi_netcdf4_default_fill(variable->dtype);
    }
    checked(creation, tsi_hdf5.H5Pset_fill_value(properties, type, fill));
}

static void
set_text_fill(struct creation *creation, hid_t properties, hid_t type,
              const struct tsi_netcdf4_variable *variable)
{
    const json_t *mask = json_object_get(variable->object.attribute_dtypes, "_FillValue");
    const void *fill = tsi_strings_of_json(json_object_get(mask, "text")).data;
    if (fill == NULL && variable->has_strings) {
        return; // the default is empty too, and takes no object in the heap for each element
    }
    fill = fill != NULL ? fill : "";
    checked(creation, tsi_hdf5.H5Pset_fill_value(
                          properties, type, variable->has_strings ? (const void *)&fill : fill));
}

static hid_t
create_dataset(struct creation *creation, const char *name, hid_t type,
               const struct tsi_netcdf4_variable *variable)
{
    const struct tsi_netcdf4 *schema = creation->schema;
    const int ndim = variable->chunk.ndim;
    hsize_t size[TESS_NDIM_MAX] = {0};
    hsize_t limit[TESS_NDIM_MAX] = {0};
    hsize_t chunk[TESS_NDIM_MAX] = {0};
    bool is_chunked = false;
    for (int a = 0; a < ndim; a++) {
        const struct tsi_netcdf4_dimension *dimension =
            &schema->dimensions.items[merged_dimension(schema, variable->dimensions[a])];
        size[a] = (hsize_t)dimension->size;
        limit[a] = dimension->is_unlimited ? H5S_UNLIMITED : size[a];
        chunk[a] = tsi_number_smaller_u64((uint64_t)variable->chunk.size[a], limit[a]);
        is_chunked |= variable->is_chunked || dimension->is_unlimited;
    }
    const hid_t space = tsi_hdf5.H5Screate_simple(ndim, size, limit);
    const hid_t properties = new_properties(*tsi_hdf5.H5P_CLS_DATASET_CREATE_ID_g);
    (variable->text != NULL ? set_text_fill : set_fill)(creation, properties, type, variable);
    if (is_chunked) {
        checked(creation, tsi_hdf5.H5Pset_chunk(properties, ndim, chunk));
        set_filters(creation, properties, variable);
    } else if (!variable->has_strings) {
        tsi_hdf5.H5Pset_fill_time(properties, H5D_FILL_TIME_NEVER); // every element is written
    }
    const hid_t dataset =
        checked(creation, tsi_hdf5.H5Dcreate2(creation->groups[variable->object.parent], name, type,
                                              space, H5P_DEFAULT, properties, H5P_DEFAULT));
    tsi_hdf5_drop(properties);
    tsi_hdf5_drop(space);
    return dataset;
}

// The library takes kilobytes for each chunk of one call, so it gets a few rows of them at a time.
static void
write_text(struct creation *creation, hid_t dataset, hid_t type,
           const struct tsi_netcdf4_variable *variable)
{
    hsize_t start[H5S_MAX_RANK] = {0};
    hsize_t size[H5S_MAX_RANK] = {1};
    const hid_t space = tsi_hdf5.H5Dget_space(dataset);
    const bool has_axes = tsi_hdf5.H5Sget_simple_extent_dims(space, size, NULL) > 0;
    const hsize_t end = tsi_hdf5.H5Sget_simple_extent_npoints(space) > 0 ? size[0] : 0;
    for (; start[0] < end && creation->error.status == TESS_OK; start[0] += size[0]) {
        if (has_axes) {
            size[0] = tsi_number_smaller_u64(
                end - start[0], tsi_saturate_multiply(64, (uint64_t)variable->chunk.size[0]));
            checked(creation,
                    tsi_hdf5.H5Sselect_hyperslab(space, H5S_SELECT_SET, start, NULL, size, NULL));
        }
        checked(creation,
                tsi_hdf5.H5Dwrite(dataset, type, space, space, H5P_DEFAULT, variable->text));
    }
    tsi_hdf5_drop(space);
}

static hid_t
create_text(struct creation *creation, const char *name,
            const struct tsi_netcdf4_variable *variable)
{
    const hid_t type =
        variable->has_strings ? tsi_netcdf4_string_type() : tsi_hdf5.H5Tcopy(*tsi_hdf5.H5T_C_S1_g);
    const hid_t dataset = create_dataset(creation, name, type, variable);
    write_text(creation, dataset, type, variable);
    tsi_hdf5_drop(type);
    return dataset;
}

static void
create_variable(struct creation *creation, int index)
{
    const struct tsi_netcdf4 *schema = creation->schema;
    const struct tsi_netcdf4_variable *variable = &schema->variables.items[index];
    const int namesake =
        tsi_netcdf4_find_dimension(schema, variable->object.parent, variable->object.name);
    const bool is_renamed = namesake >= 0 && schema->dimensions.items[namesake].coordinate != index;
    char name[sizeof TSI_HDF5_NO_SCALE + TSI_NETCDF4_NAME_MAX];
    snprintf(name, sizeof name, "%s%s", is_renamed ? TSI_HDF5_NO_SCALE : "", variable->object.name);
    const hid_t enumeration =
        variable->enumeration >= 0 ? new_enumeration(creation, variable->enumeration) : 0;
    const hid_t type = enumeration != 0 ? enumeration : tsi_hdf5_write_type(variable->dtype);
    creation->variables[index] = variable->text != NULL
                                     ? create_text(creation, name, variable)
                                     : create_dataset(creation, name, type, variable);
    tsi_netcdf4_put_all(creation->variables[index], &variable->object, enumeration,
                        &creation->error);
    tsi_hdf5_drop(enumeration);
}

static void
create_scale(struct creation *creation, int index, int id)
{
    const struct tsi_netcdf4_dimension *dimension = &creation->schema->dimensions.items[index];
    struct scale *scale = &creation->scales[index];
    char label[TSI_NETCDF4_NAME_MAX + 1];
    if (dimension->coordinate >= 0) {
        scale->dataset = creation->variables[dimension->coordinate];
        snprintf(label, sizeof label, "%s", dimension->name);
    } else {
        const struct tsi_netcdf4_variable bare = {
            {.parent = dimension->group}, TESS_F32, {1, {1}}, .dimensions = {index}};
        scale->dataset =
            create_dataset(creation, dimension->name, tsi_hdf5_write_type(bare.dtype), &bare);
        snprintf(label, sizeof label, TSI_HDF5_BARE_DIMENSION ".%10" PRId64, dimension->size);
    }
    scale->id = id;
    tsi_netcdf4_put_chars(scale->dataset, "CLASS", "DIMENSION_SCALE", sizeof "DIMENSION_SCALE",
                          &creation->error);
    tsi_netcdf4_put_chars(scale->dataset, "NAME", label, strlen(label) + 1, &creation->error);
    tsi_netcdf4_put(scale->dataset, "_Netcdf4Dimid", *tsi_hdf5.H5T_NATIVE_INT_g, TSI_NETCDF4_SCALAR,
                    &id, &creation->error);
}

static hobj_ref_t
reference_to(struct creation *creation, hid_t dataset)
{
    hobj_ref_t reference = 0;
    checked(creation, tsi_hdf5.H5Rcreate(&reference, dataset, ".", H5R_OBJECT, -1));
    return reference;
}

// A scale cannot have scales of its own, so only these numbers name its further dimensions.
static void
number_dimensions(struct creation *creation, hid_t dataset,
                  const struct tsi_netcdf4_variable *variable)
{
    int ids[TESS_NDIM_MAX];
    for (int a = 0; a < variable->chunk.ndim; a++) {
        ids[a] = creation->scales[merged_dimension(creation->schema, variable->dimensions[a])].id;
    }
    tsi_netcdf4_put(dataset, "_Netcdf4Coordinates", *tsi_hdf5.H5T_NATIVE_INT_g,
                    (size_t)variable->chunk.ndim, ids, &creation->error);
}

static void
attach_scales(struct creation *creation, hid_t dataset, const struct tsi_netcdf4_variable *variable)
{
    const int ndim = variable->chunk.ndim;
    const bool is_scale = ndim > 0 && creation->scales[variable->dimensions[0]].dataset == dataset;
    if (ndim > (is_scale ? 1 : 0)) {
        number_dimensions(creation, dataset, variable);
    }
    if (ndim == 0 || is_scale) {
        return;
    }
    hobj_ref_t references[TESS_NDIM_MAX];
    hvl_t lists[TESS_NDIM_MAX];
    for (int a = 0; a < ndim; a++) {
        struct scale *scale =
            &creation->scales[merged_dimension(creation->schema, variable->dimensions[a])];
        const struct user user = {reference_to(creation, dataset), a};
        references[a] = reference_to(creation, scale->dataset);
        lists[a] = (hvl_t){1, &references[a]};
        if (!tsi_vec_push(&scale->users, user)) {
            tsi_entry_no_memory(&creation->error);
        }
    }
    const hid_t type = tsi_hdf5.H5Tvlen_create(*tsi_hdf5.H5T_STD_REF_OBJ_g);
    tsi_netcdf4_put(dataset, "DIMENSION_LIST", type, (size_t)ndim, lists, &creation->error);
    tsi_hdf5_drop(type);
}

static void
list_users(struct creation *creation)
{
    const hid_t type = tsi_hdf5.H5Tcreate(H5T_COMPOUND, sizeof(struct user));
    tsi_hdf5.H5Tinsert(type, "dataset", 0, *tsi_hdf5.H5T_STD_REF_OBJ_g);
    tsi_hdf5.H5Tinsert(type, "dimension", offsetof(struct user, axis), *tsi_hdf5.H5T_NATIVE_INT_g);
    for (size_t i = 0; i < creation->schema->dimensions.count; i++) {
        struct scale *scale = &creation->scales[i];
        if (scale->users.count > 0) {
            tsi_netcdf4_put(scale->dataset, "REFERENCE_LIST", type, scale->users.count,
                            scale->users.items, &creation->error);
        }
        tsi_vec_fini(&scale->users);
    }
    tsi_hdf5_drop(type);
}

static void
create_objects(struct creation *creation)
{
    const struct tsi_netcdf4 *schema = creation->schema;
    const hid_t properties = new_properties(*tsi_hdf5.H5P_CLS_GROUP_CREATE_ID_g);
    for (size_t i = 0; i < schema->groups.count; i++) {
        const struct tsi_netcdf4_object *group = &schema->groups.items[i];
        if (i > 0) {
            creation->groups[i] =
                checked(creation, tsi_hdf5.H5Gcreate2(creation->groups[group->parent], group->name,
                                                      H5P_DEFAULT, properties, H5P_DEFAULT));
        }
        tsi_netcdf4_put_all(creation->groups[i], group, 0, &creation->error);
    }
    tsi_hdf5_drop(properties);
    commit_enumerations(creation);
    for (int i = 0; i < (int)schema->variables.count; i++) {
        create_variable(creation, i);
    }
    // CDO expects the dimensions of the root to have the first ids.
    for (int group = 0, id = 0; group < (int)schema->groups.count; group++) {
        for (int i = 0; i < (int)schema->dimensions.count; i++) {
            if (schema->dimensions.items[i].group == group && merged_dimension(schema, i) == i) {
                create_scale(creation, i, id++);
            }
        }
    }
    for (size_t i = 0; i < schema->variables.count; i++) {
        attach_scales(creation, creation->variables[i], &schema->variables.items[i]);
    }
    list_users(creation);
}

static void
create_file(struct creation *creation, const char *path)
{
    const hid_t properties = new_properties(*tsi_hdf5.H5P_CLS_FILE_CREATE_ID_g);
    const hid_t access = tsi_hdf5_output_access();
    tsi_hdf5.H5Pset_libver_bounds(access, H5F_LIBVER_V18, H5F_LIBVER_V18);
    const hid_t file = checked(creation, tsi_hdf5.H5Fcreate(path, TRUNCATE, properties, access));
    tsi_hdf5_drop(access);
    tsi_hdf5_drop(properties);
    if (file >= 0) {
        creation->groups[0] = file;
        tsi_netcdf4_put_chars(file, "_NCProperties", PROPERTIES, strlen(PROPERTIES),
                              &creation->error);
        create_objects(creation);
        tsi_hdf5_write_close(file, creation->error.status == TESS_OK ? &creation->error : NULL);
    }
}

tess_status
tsi_netcdf4_create(const struct tsi_netcdf4 *schema, const char *path, struct tsi_error *error)
{
    struct creation creation = {.schema = schema,
                                .groups = tsi_calloc(schema->groups.count, sizeof(hid_t)),
                                .variables = tsi_calloc(schema->variables.count + 1, sizeof(hid_t)),
                                .scales =
                                    tsi_calloc(schema->dimensions.count + 1, sizeof(struct scale))};
    if (creation.groups == NULL || creation.variables == NULL || creation.scales == NULL) {
        tsi_entry_no_memory(&creation.error);
    } else if (tsi_hdf5_enter(NULL, &creation.error) == TESS_OK) {
        create_file(&creation, path);
        tsi_hdf5_leave(TESS_OK, NULL);
    }
    tsi_free(creation.groups);
    tsi_free(creation.variables);
    tsi_free(creation.scales);
    return creation.error.status != TESS_OK ? tsi_error_copy(error, &creation.error) : TESS_OK;
}
