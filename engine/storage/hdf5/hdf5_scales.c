// SPDX-License-Identifier: Apache-2.0
//
// A dataset refers to the scales of its axes in DIMENSION_LIST, and each scale back to its users in
// REFERENCE_LIST. A scale is its own first dimension; NetCDF numbers any further ones.
//
// A reference is an address, and the library searches the whole file for its name. Scales are
// nearly always in the group of the dataset or above it, so those groups are indexed once instead.

#include "engine/storage/hdf5/hdf5_scales.h"

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/storage/hdf5/hdf5_names.h"

// A line of REFERENCE_LIST.
struct use {
    hobj_ref_t dataset;
    int axis;
};

struct search {
    struct tsi_hdf5_scales *scales;
    hid_t dataset;
    struct tsi_entry *entry;
    bool lacks_memory;
};

void
tsi_hdf5_scales_fini(struct tsi_hdf5_scales *scales)
{
    tsi_arena_fini(&scales->arena);
    tsi_map_fini(&scales->names);
    tsi_map_fini(&scales->lengths);
    tsi_map_fini(&scales->numbers);
    tsi_map_fini(&scales->groups);
}

// The first value of a key stays. What was found out after a failed read may be incomplete.
static void
remember(struct search *search, struct tsi_map *map, uint64_t key, uint64_t value)
{
    if (tsi_hdf5_input->failure.status == TESS_OK && tsi_map_get(map, key) == NULL) {
        search->lacks_memory |= !tsi_map_put(map, key, value);
    }
}

static void
remember_name(struct search *search, uint64_t address, const char *name)
{
    const char *copy = tsi_arena_strdup(&search->scales->arena, name);
    search->lacks_memory |= copy == NULL;
    if (copy != NULL) {
        remember(search, &search->scales->names, address, (uintptr_t)copy);
    }
}

static void
remember_number(struct search *search, hid_t group, const struct tsi_hdf5_name *name)
{
    tess_dtype dtype = TESS_NONE;
    const hid_t member = tsi_hdf5.H5Oopen(group, name->text, H5P_DEFAULT);
    search->scales->lacks_numbers |= member < 0;
    json_t *number =
        tsi_hdf5_is_scale(member) ? tsi_hdf5_value_of(member, "_Netcdf4Dimid", &dtype) : NULL;
    if (json_is_integer(number)) {
        remember(search, &search->scales->numbers, (uint64_t)json_integer_value(number),
                 name->address);
    }
    json_decref(number);
    tsi_hdf5_drop(member);
}

static bool
index_group(struct search *search, hid_t group, bool wants_numbers)
{
    struct tsi_hdf5_names names = {0};
    const bool is_read = tsi_hdf5_names_of_links(group, &names, NULL) == TESS_OK;
    search->lacks_memory |= names.lacks_memory;
    for (size_t i = 0; i < names.list.count && is_read; i++) {
        const struct tsi_hdf5_name *name = &names.list.items[i];
        if (name->address != 0 && wants_numbers) {
            remember_number(search, group, name);
        } else if (name->address != 0) {
            remember_name(search, name->address, name->text);
        }
    }
    tsi_hdf5_names_fini(&names);
    return is_read;
}

// Looks `key` up in the names or the numbers, and indexes groups from the dataset's upwards until
// it is there. NULL if it is in none of them.
static const uint64_t *
look_up(struct search *search, struct tsi_map *map, uint64_t key)
{
    char path[TSI_PATH_MAX] = "";
    const bool wants_numbers = map == &search->scales->numbers;
    tsi_hdf5.H5Iget_name(search->dataset, path, sizeof path);
    for (char *slash; tsi_map_get(map, key) == NULL && (slash = strrchr(path, '/')) != NULL;) {
        *slash = '\0';
        const uint64_t mark = tsi_checksum(path, strlen(path)) + wants_numbers;
        if (tsi_map_get(&search->scales->groups, mark) != NULL) {
            continue;
        }
        const hid_t group =
            tsi_hdf5.H5Oopen(search->dataset, slash > path ? path : "/", H5P_DEFAULT);
        if (index_group(search, group, wants_numbers)) {
            remember(search, &search->scales->groups, mark, 0);
        }
        tsi_hdf5_drop(group);
    }
    return tsi_map_get(map, key);
}

static hid_t
open_at(const struct search *search, hobj_ref_t address)
{
    return tsi_hdf5.H5Rdereference2(search->dataset, H5P_DEFAULT, H5R_OBJECT, &address);
}

static void
note_damage(const char *name)
{
    struct tsi_error damage;
    tsi_error_set(&damage, TESS_EFORMAT, "its dimensions depend on %s, which is damaged", name);
    tsi_hdf5_note_failure(&damage);
}

// A reference may outlast its object. But one that still has a name must be readable.
static hid_t
open_intact(struct search *search, hobj_ref_t address)
{
    const hid_t object = open_at(search, address);
    const uint64_t *name = object < 0 ? look_up(search, &search->scales->names, address) : NULL;
    if (name != NULL && *(const char *)(uintptr_t)*name != '\0') {
        note_damage((const char *)(uintptr_t)*name);
    }
    return object;
}

static void
set_name(struct search *search, int axis, const char *name)
{
    if (name != NULL && name[0] != '\0') {
        search->entry->told.dimensions[axis] = tsi_arena_strdup(&search->entry->arena, name);
        search->lacks_memory |= search->entry->told.dimensions[axis] == NULL;
    }
}

// The last part of the path of `object`, which is kept in `path`.
static const char *
last_name(hid_t object, char path[TSI_PATH_MAX])
{
    path[0] = '\0';
    tsi_hdf5.H5Iget_name(object, path, TSI_PATH_MAX);
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

static const char *
name_at(struct search *search, hobj_ref_t address)
{
    if (look_up(search, &search->scales->names, address) == NULL) {
        char path[TSI_PATH_MAX];
        const hid_t scale = open_at(search, address);
        remember_name(search, address, last_name(scale, path));
        tsi_hdf5_drop(scale);
    }
    const uint64_t *name = tsi_map_get(&search->scales->names, address);
    return name != NULL ? (const char *)(uintptr_t)*name : NULL;
}

// Makes `*size` that of `axis` of `dataset` if this is greater.
static void
raise_size(hid_t dataset, int axis, int64_t *size)
{
    int64_t sizes[H5S_MAX_RANK];
    uint32_t unlimited = 0;
    if (axis >= 0 && axis < tsi_hdf5_sizes(dataset, sizes, &unlimited) && sizes[axis] > *size) {
        *size = sizes[axis];
    }
}

static int64_t
longest_use(struct search *search, hid_t scale)
{
    const hid_t type = tsi_hdf5.H5Tcreate(H5T_COMPOUND, sizeof(struct use));
    tsi_hdf5.H5Tinsert(type, "dataset", offsetof(struct use, dataset), *tsi_hdf5.H5T_STD_REF_OBJ_g);
    tsi_hdf5.H5Tinsert(type, "dimension", offsetof(struct use, axis), *tsi_hdf5.H5T_NATIVE_INT_g);
    const struct tsi_hdf5_values values = tsi_hdf5_read_values(scale, "REFERENCE_LIST", type);
    const struct use *uses = values.data;
    int64_t size = 0;
    raise_size(scale, 0, &size);
    for (size_t i = 0; i < values.count; i++) {
        const hid_t user = open_intact(search, uses[i].dataset);
        raise_size(user, uses[i].axis, &size);
        tsi_hdf5_drop(user);
    }
    tsi_hdf5_drop_values(&values);
    return size;
}

static void
set_length(struct search *search, int axis, hobj_ref_t address)
{
    struct tsi_map *lengths = &search->scales->lengths;
    int64_t *size = &search->entry->told.shape.size[axis];
    if ((search->entry->told.unlimited >> axis & 1) == 0) {
        return;
    }
    if (tsi_map_get(lengths, address) == NULL) {
        const hid_t scale = open_intact(search, address);
        const bool is_of_netcdf =
            tsi_hdf5.H5Aexists(scale, "_Netcdf4Dimid") > 0 || tsi_hdf5_is_bare_dimension(scale);
        remember(search, lengths, address, is_of_netcdf ? (uint64_t)longest_use(search, scale) : 0);
        tsi_hdf5_drop(scale);
    }
    const uint64_t *longest = tsi_map_get(lengths, address);
    *size = longest != NULL && (int64_t)*longest > *size ? (int64_t)*longest : *size;
}

static void
set_scale(struct search *search, int axis, hobj_ref_t address)
{
    set_length(search, axis, address);
    set_name(search, axis, name_at(search, address));
}

static void
set_own_scale(struct search *search)
{
    char path[TSI_PATH_MAX];
    hobj_ref_t own = 0;
    tess_dtype dtype = TESS_NONE;
    json_t *numbers = tsi_hdf5_value_of(search->dataset, "_Netcdf4Coordinates", &dtype);
    if (tsi_hdf5.H5Rcreate(&own, search->dataset, ".", H5R_OBJECT, -1) >= 0) {
        set_length(search, 0, own);
    }
    set_name(search, 0, last_name(search->dataset, path));
    for (int a = 1; a < search->entry->told.shape.ndim; a++) {
        const json_t *number = json_array_get(numbers, (size_t)a);
        const uint64_t *address =
            json_is_integer(number)
                ? look_up(search, &search->scales->numbers, (uint64_t)json_integer_value(number))
                : NULL;
        if (address != NULL) {
            set_scale(search, a, *address);
        } else if (json_is_integer(number) && search->scales->lacks_numbers) {
            note_damage("another variable");
        }
    }
    json_decref(numbers);
}

tess_status
tsi_hdf5_scales_apply(struct tsi_hdf5_scales *scales, hid_t dataset, struct tsi_entry *entry,
                      struct tsi_error *error)
{
    struct search search = {.scales = scales, .dataset = dataset, .entry = entry};
    const int ndim = entry->told.shape.ndim;
    tess_dtype dtype = TESS_NONE;
    json_t *labels = tsi_hdf5_value_of(dataset, "DIMENSION_LABELS", &dtype);
    const struct tsi_hdf5_values values = tsi_hdf5_read_values(
        dataset, "DIMENSION_LIST", tsi_hdf5.H5Tvlen_create(*tsi_hdf5.H5T_STD_REF_OBJ_g));
    const hvl_t *lists = values.data;
    for (int a = 0; a < ndim; a++) {
        set_name(&search, a,
                 json_string_value(ndim == 1 ? labels : json_array_get(labels, (size_t)a)));
        if ((size_t)a < values.count && lists[a].len > 0) {
            set_scale(&search, a, *(const hobj_ref_t *)lists[a].p);
        }
    }
    tsi_hdf5_drop_values(&values);
    json_decref(labels);
    if (ndim > 0 && tsi_hdf5_is_scale(dataset)) {
        set_own_scale(&search);
    }
    return search.lacks_memory ? tsi_entry_no_memory(error) : TESS_OK;
}
