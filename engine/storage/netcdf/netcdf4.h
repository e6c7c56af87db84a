// SPDX-License-Identifier: Apache-2.0
//
// The schema of a new NetCDF-4 file: its groups, dimensions and variables, without any numbers.

#ifndef TSI_STORAGE_NETCDF_NETCDF4_H
#define TSI_STORAGE_NETCDF_NETCDF4_H

#include "engine/storage/entry.h"
#include "engine/storage/netcdf/netcdf4_name.h"

// What groups and variables have in common.
struct tsi_netcdf4_object {
    const char *path; // empty for the root
    const char *name; // the last part of the path
    int parent;       // the index of its group; −1 for the root
    json_t *attributes;
    // The name of a dtype, or for inherited text {"text": …} with its item of `stored_texts`.
    json_t *attribute_dtypes;
};

struct tsi_netcdf4_dimension {
    const char *name;
    int group;
    int64_t size;
    bool is_unlimited;
    int coordinate;   // the index of its variable, or −1
    bool is_declared; // by its group, and not only through a variable
};

struct tsi_netcdf4_enumeration {
    const char *name;
    int group;
    tess_dtype dtype;
    json_t *labels;
};

struct tsi_netcdf4_variable {
    struct tsi_netcdf4_object object;
    tess_dtype dtype;
    tess_shape chunk; // has the variable's number of axes, also if it stays contiguous
    int dimensions[TESS_NDIM_MAX];
    bool is_chunked; // also without an unlimited dimension
    int deflate_level;
    bool has_shuffle;
    bool has_fletcher32;
    int enumeration;          // its index, or −1
    bool has_inherited_range; // a limit of valid values comes from another array
    const void *text;         // the elements of a text variable, or NULL
    bool has_strings;         // they are pointers to strings, and not characters
};

// All zero is empty. A group comes after its parent.
struct tsi_netcdf4 {
    struct tsi_arena arena;
    TSI_VEC(struct tsi_netcdf4_object) groups;
    TSI_VEC(struct tsi_netcdf4_dimension) dimensions;
    TSI_VEC(struct tsi_netcdf4_enumeration) enumerations;
    TSI_VEC(struct tsi_netcdf4_variable) variables;
};

void tsi_netcdf4_fini(struct tsi_netcdf4 *schema);

// Whether a location ends in ".nc" or ".nc4".
bool tsi_netcdf4_is_file_name(const char *location);

// The dtype with NumPy's name `name`, or TESS_NONE if NetCDF does not have it.
tess_dtype tsi_netcdf4_dtype_called(const char *name);

// The bits of NetCDF's default fill value, or 0 if NetCDF does not have `dtype`.
uint64_t tsi_netcdf4_default_fill(tess_dtype dtype);

// Paths are in the form of tsi_dataset_name(). The schema normalizes all names that it is given.
bool tsi_netcdf4_has_variable(const struct tsi_netcdf4 *schema, const char *path);

// Returns the index of a dimension of that very group, or −1.
int tsi_netcdf4_find_dimension(const struct tsi_netcdf4 *schema, int group, const char *name);

// Finds a group, or adds it and its missing parents.
tess_status tsi_netcdf4_add_group(struct tsi_netcdf4 *schema, const char *path, int *index,
                                  struct tsi_error *error);

// Appends a variable of which only `object` is set.
tess_status tsi_netcdf4_add_variable(struct tsi_netcdf4 *schema, const char *path,
                                     struct tsi_error *error);

// Gives an axis of the last variable a dimension with the name, size and limit of `wanted`.
tess_status tsi_netcdf4_set_axis(struct tsi_netcdf4 *schema, int axis,
                                 struct tsi_netcdf4_dimension wanted, struct tsi_error *error);

// Gives the group `path` the dimensions and enumerations of a group that is being copied.
tess_status tsi_netcdf4_declare(struct tsi_netcdf4 *schema, const char *path,
                                const struct tsi_entry_details *details, struct tsi_error *error);

// Returns the index of an enumeration with this dtype and these labels, which may be NULL, or −1.
int tsi_netcdf4_find_enumeration(const struct tsi_netcdf4 *schema, tess_dtype dtype,
                                 const json_t *labels);

// Writes a schema that has a root group to the empty file `path`. Of netcdf4_create.c.
tess_status tsi_netcdf4_create(const struct tsi_netcdf4 *schema, const char *path,
                               struct tsi_error *error);

// Returns NULL if the attribute is absent or has been removed.
static inline const json_t *
tsi_netcdf4_attribute(const struct tsi_netcdf4_object *object, const char *name)
{
    const json_t *value = json_object_get(object->attributes, name);
    return json_is_null(value) ? NULL : value;
}

#endif
