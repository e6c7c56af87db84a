// SPDX-License-Identifier: Apache-2.0
//
// Each group has its own dimensions here. Those that equal one of an enclosing group are merged
// when the file is created, so the order in which variables are added does not matter.

#include "engine/storage/netcdf/netcdf4.h"

#include <inttypes.h>
#include <string.h>

static void
fini_object(const struct tsi_netcdf4_object *object)
{
    json_decref(object->attributes);
    json_decref(object->attribute_dtypes);
}

void
tsi_netcdf4_fini(struct tsi_netcdf4 *schema)
{
    for (size_t i = 0; i < schema->groups.count; i++) {
        fini_object(&schema->groups.items[i]);
    }
    for (size_t i = 0; i < schema->variables.count; i++) {
        fini_object(&schema->variables.items[i].object);
    }
    for (size_t i = 0; i < schema->enumerations.count; i++) {
        json_decref(schema->enumerations.items[i].labels);
    }
    tsi_vec_fini(&schema->enumerations);
    tsi_vec_fini(&schema->groups);
    tsi_vec_fini(&schema->dimensions);
    tsi_vec_fini(&schema->variables);
    tsi_arena_fini(&schema->arena);
}

bool
tsi_netcdf4_is_file_name(const char *location)
{
    const char *dot = strrchr(location, '.');
    return dot != NULL && (strcasecmp(dot, ".nc") == 0 || strcasecmp(dot, ".nc4") == 0);
}

tess_dtype
tsi_netcdf4_dtype_called(const char *name)
{
    for (tess_dtype dtype = TESS_I8; dtype < TESS_DTYPE_COUNT; dtype++) {
        if (strcmp(name, tess_dtype_name(dtype)) == 0) {
            return dtype;
        }
    }
    return TESS_NONE;
}

uint64_t
tsi_netcdf4_default_fill(tess_dtype dtype)
{
    static const uint64_t bits[TESS_DTYPE_COUNT] = {
        [TESS_I8] = 0x81,
        [TESS_U8] = 0xFF,
        [TESS_I16] = 0x8001,
        [TESS_U16] = 0xFFFF,
        [TESS_I32] = 0x80000001,
        [TESS_U32] = 0xFFFFFFFF,
        [TESS_I64] = 0x8000000000000002,
        [TESS_U64] = 0xFFFFFFFFFFFFFFFE,
        [TESS_F32] = 0x7CF00000,
        [TESS_F64] = 0x479E000000000000,
    };
    return (unsigned)dtype < TESS_DTYPE_COUNT ? bits[dtype] : 0;
}

bool
tsi_netcdf4_has_variable(const struct tsi_netcdf4 *schema, const char *path)
{
    char normal[TSI_PATH_MAX];
    path = tsi_netcdf4_normalize(normal, path, NULL) == TESS_OK ? normal : path;
    bool has = false;
    for (size_t i = 0; i < schema->variables.count && !has; i++) {
        has = strcmp(schema->variables.items[i].object.path, path) == 0;
    }
    return has;
}

static int
find_group(const struct tsi_netcdf4 *schema, const char *path)
{
    int index = (int)schema->groups.count - 1;
    while (index >= 0 && strcmp(schema->groups.items[index].path, path) != 0) {
        index--;
    }
    return index;
}

int
tsi_netcdf4_find_dimension(const struct tsi_netcdf4 *schema, int group, const char *name)
{
    const struct tsi_netcdf4_dimension *all = schema->dimensions.items;
    int index = (int)schema->dimensions.count - 1;
    while (index >= 0 && (all[index].group != group || strcmp(all[index].name, name) != 0)) {
        index--;
    }
    return index;
}

// Sets all but the attributes.
static tess_status
place_object(struct tsi_netcdf4 *schema, const char *path, struct tsi_netcdf4_object *object,
             struct tsi_error *error)
{
    const char *slash = strrchr(path, '/');
    const int length = slash != NULL ? (int)(slash - path) : 0;
    const char *parent = tsi_arena_printf(&schema->arena, "%.*s", length, path);
    object->path = tsi_arena_strdup(&schema->arena, path);
    if (parent == NULL || object->path == NULL) {
        return tsi_entry_no_memory(error);
    }
    object->name = object->path + length + (slash != NULL);
    if (tsi_netcdf4_check_name(object->name, error) != TESS_OK) {
        return TESS_EINVAL;
    }
    return find_group(schema, path) >= 0 || tsi_netcdf4_has_variable(schema, path)
               ? tsi_error_set(error, TESS_EINVAL, "the file already has '%s'", path)
               : tsi_netcdf4_add_group(schema, parent, &object->parent, error);
}

static tess_status
init_attributes(struct tsi_netcdf4_object *object, struct tsi_error *error)
{
    object->attributes = json_object();
    object->attribute_dtypes = json_object();
    return object->attributes != NULL && object->attribute_dtypes != NULL
               ? TESS_OK
               : tsi_entry_no_memory(error);
}

tess_status
tsi_netcdf4_add_group(struct tsi_netcdf4 *schema, const char *path, int *index,
                      struct tsi_error *error)
{
    char normal[TSI_PATH_MAX];
    if (tsi_netcdf4_normalize(normal, path, error) != TESS_OK) {
        return TESS_EINVAL;
    }
    *index = find_group(schema, normal);
    if (*index >= 0) {
        return TESS_OK;
    }
    struct tsi_netcdf4_object group = {"", "", .parent = -1};
    const tess_status status =
        path[0] != '\0' ? place_object(schema, normal, &group, error) : TESS_OK;
    if (status != TESS_OK) {
        return status;
    }
    *index = (int)schema->groups.count;
    return tsi_vec_push(&schema->groups, group)
               ? init_attributes(&tsi_vec_last(&schema->groups), error)
               : tsi_entry_no_memory(error);
}

tess_status
tsi_netcdf4_add_variable(struct tsi_netcdf4 *schema, const char *path, struct tsi_error *error)
{
    struct tsi_netcdf4_variable variable = {.enumeration = -1};
    char normal[TSI_PATH_MAX];
    tess_status status = tsi_netcdf4_normalize(normal, path, error);
    status = status == TESS_OK ? place_object(schema, normal, &variable.object, error) : status;
    if (status != TESS_OK) {
        return status;
    }
    return tsi_vec_push(&schema->variables, variable)
               ? init_attributes(&tsi_vec_last(&schema->variables).object, error)
               : tsi_entry_no_memory(error);
}

// Finds the dimension with the group and the name of `wanted`, or adds it.
static tess_status
add_dimension(struct tsi_netcdf4 *schema, struct tsi_netcdf4_dimension wanted, int *index,
              struct tsi_error *error)
{
    char name[TSI_PATH_MAX];
    if (tsi_netcdf4_normalize(name, wanted.name, error) != TESS_OK ||
        tsi_netcdf4_check_name(name, error) != TESS_OK) {
        return TESS_EINVAL;
    }
    *index = tsi_netcdf4_find_dimension(schema, wanted.group, name);
    if (*index >= 0) {
        return TESS_OK;
    }
    *index = (int)schema->dimensions.count;
    wanted.name = tsi_arena_strdup(&schema->arena, name);
    wanted.coordinate = -1;
    wanted.is_unlimited |= wanted.size == 0;
    return wanted.name != NULL && tsi_vec_push(&schema->dimensions, wanted)
               ? TESS_OK
               : tsi_entry_no_memory(error);
}

tess_status
tsi_netcdf4_set_axis(struct tsi_netcdf4 *schema, int axis, struct tsi_netcdf4_dimension wanted,
                     struct tsi_error *error)
{
    struct tsi_netcdf4_variable *variable = &tsi_vec_last(&schema->variables);
    int index = 0;
    wanted.group = variable->object.parent;
    const tess_status status = add_dimension(schema, wanted, &index, error);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_netcdf4_dimension *dimension = &schema->dimensions.items[index];
    if (dimension->size != wanted.size) {
        return tsi_error_set(error, TESS_ESHAPE,
                             "axis %d has size %" PRId64
                             ", but the dimension '%s' has size %" PRId64,
                             axis, wanted.size, wanted.name, dimension->size);
    }
    variable->dimensions[axis] = index;
    dimension->is_unlimited |= wanted.is_unlimited;
    if (axis == 0 && strcmp(variable->object.name, dimension->name) == 0) {
        dimension->coordinate = (int)schema->variables.count - 1;
    }
    return TESS_OK;
}

static tess_status
add_enumeration(struct tsi_netcdf4 *schema, int group, const char *given, const json_t *type,
                struct tsi_error *error)
{
    char name[TSI_PATH_MAX];
    if (tsi_netcdf4_normalize(name, given, error) != TESS_OK ||
        tsi_netcdf4_check_name(name, error) != TESS_OK) {
        return TESS_EINVAL;
    }
    const struct tsi_netcdf4_enumeration enumeration = {
        tsi_arena_strdup(&schema->arena, name), group,
        tsi_netcdf4_dtype_called(tsi_json_text(type, "dtype")), json_object_get(type, "labels")};
    if (enumeration.name == NULL || !tsi_vec_push(&schema->enumerations, enumeration)) {
        return tsi_entry_no_memory(error);
    }
    json_incref(enumeration.labels);
    return TESS_OK;
}

tess_status
tsi_netcdf4_declare(struct tsi_netcdf4 *schema, const char *path,
                    const struct tsi_entry_details *details, struct tsi_error *error)
{
    int group = 0;
    tess_status status = tsi_netcdf4_add_group(schema, path, &group, error);
    for (size_t i = 0; i < details->dimensions.count && status == TESS_OK; i++) {
        const struct tsi_entry_dimension *one = &details->dimensions.items[i];
        const struct tsi_netcdf4_dimension wanted = {one->name, group, one->size, one->is_unlimited,
                                                     .is_declared = true};
        status = add_dimension(schema, wanted, &(int){0}, error);
    }
    for (void *at = json_object_iter(details->types); at != NULL && status == TESS_OK;
         at = json_object_iter_next(details->types, at)) {
        if (!json_is_null(json_object_iter_value(at))) {
            status = add_enumeration(schema, group, json_object_iter_key(at),
                                     json_object_iter_value(at), error);
        }
    }
    return status;
}

int
tsi_netcdf4_find_enumeration(const struct tsi_netcdf4 *schema, tess_dtype dtype,
                             const json_t *labels)
{
    for (size_t i = 0; i < schema->enumerations.count; i++) {
        const struct tsi_netcdf4_enumeration *one = &schema->enumerations.items[i];
        if (one->dtype == dtype && json_equal(one->labels, labels) != 0) {
            return (int)i;
        }
    }
    return -1;
}
