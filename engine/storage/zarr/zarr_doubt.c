// SPDX-License-Identifier: Apache-2.0
//
// A record that cannot be understood covers the whole array. python/tessera/array/_base/doubts.py
// applies the same rules where zarr-python reads.

#include "engine/storage/zarr/zarr_doubt.h"

#include <stdio.h>
#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/origin.h"
#include "engine/storage/backend/survey.h"
#include "engine/storage/zarr/zarr.h"
#include "engine/storage/zarr/zarr_record.h"

// The record of a resumable call of xarray holds the metadata of all its variables.
#define RECORD_BYTES_MAX ((size_t)16 << 20)
#define SUFFIX ".json"

// The group around an array, whose records name their variables.
struct group {
    char path[TSI_PATH_MAX];
    const char *variable;
    struct tsi_location location;
    struct tsi_objects objects; // not open
};

struct reading {
    const struct tsi_objects *array;
    const struct tsi_layout *layout;
    const struct tsi_part *part;
    bool *has_found; // a record of another write, whatever it covers
};

bool
tsi_zarr_doubt_is_possible(const struct tsi_objects *array, const struct tsi_layout *layout)
{
    const struct tsi_backend *backend = tsi_backend_of(array->location);
    return (backend->has_files || backend->is_remote) && !tsi_layout_is_hdf5(layout) &&
           layout->keys != TSI_KEYS_NAME && tsi_objects_can_list(array) &&
           !array->location->forbidden_is_missing && !layout->salvages;
}

// A user may be allowed to read an array but not to list it, and a server may answer with something
// other than a listing. Any other failure may pass, and must not hide a record.
static tess_status
list_records(const struct tsi_objects *holder, struct tsi_names *names, struct tsi_error *error)
{
    const tess_status status =
        tsi_zarr_record_names(holder, TSI_ZARR_RECORD_UNFINISHED, names, error);
    if (status == TESS_OK || status == TESS_EACCESS || status == TESS_EFORMAT) {
        return TESS_OK;
    }
    tsi_error_prefix(error, "cannot look for unfinished writes (the option `salvage` skips this)");
    return status;
}

static bool
find_group(const struct tsi_objects *array, struct group *group)
{
    char *slash =
        tsi_survey_path(array, "", group->path, NULL) == TESS_OK ? strrchr(group->path, '/') : NULL;
    if (slash == NULL || slash == group->path || slash[-1] == '/') {
        return false;
    }
    *slash = '\0';
    group->variable = slash + 1;
    group->location = *array->location;
    group->location.path = group->path;
    group->location.state = (struct tsi_file_state){0};
    group->objects = (struct tsi_objects){
        .location = &group->location, .prefix = "", .access = array->access, .task = array->task};
    return true;
}

static int64_t
mark_of(const char *name)
{
    return (int64_t)(tsi_checksum(name, strlen(name)) >> 1);
}

tess_status
tsi_zarr_doubt_note(struct tsi_entry *entry, struct tsi_error *error)
{
    struct tsi_layout *layout = &entry->layout;
    const struct tsi_objects array = {.location = &layout->location, .prefix = layout->name};
    struct tsi_names names = {.arena = &entry->arena};
    struct group group;
    if (!tsi_zarr_doubt_is_possible(&array, layout)) {
        return TESS_OK;
    }
    tess_status status = list_records(&array, &names, error);
    if (status == TESS_OK && find_group(&array, &group)) {
        status = list_records(&group.objects, &names, error);
    }
    const size_t count = names.list.count;
    int64_t *marks = count > 0 ? tsi_arena_alloc(&entry->arena, count * sizeof *marks) : NULL;
    for (size_t i = 0; marks != NULL && i < count; i++) {
        marks[i] = mark_of(names.list.items[i]);
    }
    tsi_vec_fini(&names.list);
    if (count > 0 && marks == NULL) {
        return tsi_entry_no_memory(error);
    }
    layout->records.marks = marks;
    layout->records.count = count;
    return status;
}

static bool
was_noted(const struct tsi_layout *layout, const char *name)
{
    const int64_t mark = mark_of(name);
    bool was = false;
    for (uint64_t i = 0; i < layout->records.count && !was; i++) {
        was = layout->records.marks[i] == mark;
    }
    return was;
}

static bool
is_size(const json_t *number)
{
    const json_int_t value = json_integer_value(number);
    return json_is_integer(number) && value >= 0 && value <= TSI_RECIPE_SIZE_MAX;
}

// Whether the part has an element of `box`, whose lists have axis `a` at `place[a]`. Without
// `place` they have the order of the array.
static bool
meets(const struct tsi_part *part, const json_t *box, const int *place)
{
    const json_t *starts = json_object_get(box, "start");
    const json_t *sizes = json_object_get(box, "shape");
    if (json_array_size(starts) != (size_t)part->ndim) {
        return true;
    }
    for (int a = 0; a < part->ndim; a++) {
        const size_t at = (size_t)(place != NULL ? place[a] : a);
        if (!is_size(json_array_get(starts, at)) || !is_size(json_array_get(sizes, at))) {
            return true;
        }
        const int64_t low = json_integer_value(json_array_get(starts, at)) - part->start[a];
        const int64_t end = low + json_integer_value(json_array_get(sizes, at));
        const int64_t first = low > 0 ? (low + part->step[a] - 1) / part->step[a] : 0;
        if (first >= part->size[a] || first * part->step[a] >= end) {
            return false;
        }
    }
    return true;
}

// The box of a variable has its dimensions in the order of their names.
static bool
meets_variable(const struct reading *reading, const json_t *box)
{
    const int ndim = reading->part->ndim;
    if (ndim < 2) {
        return meets(reading->part, box, NULL);
    }
    struct tsi_zarr_node node = {0};
    struct tsi_error error;
    struct tsi_objects root = *reading->array;
    root.prefix = "";
    (void)tsi_zarr_fetch(&root, reading->array->prefix, &node, &error);
    const json_t *names = node.format == 2 ? json_object_get(node.attributes, "_ARRAY_DIMENSIONS")
                                           : json_object_get(node.document, "dimension_names");
    int place[TESS_NDIM_MAX] = {0};
    bool has_names = true;
    for (int a = 0; a < ndim; a++) {
        for (int b = 0; b < ndim && has_names; b++) {
            const char *own = json_string_value(json_array_get(names, (size_t)a));
            const char *other = json_string_value(json_array_get(names, (size_t)b));
            has_names = own != NULL && other != NULL;
            place[a] += has_names && strcmp(other, own) < (b < a ? 1 : 0);
        }
    }
    tsi_zarr_node_fini(&node);
    return !has_names || meets(reading->part, box, place);
}

// Whether the part reaches beyond the shape that `variable` has in the `documents` of a record.
static bool
is_appended(const struct tsi_part *part, const json_t *documents, const char *variable)
{
    char key[TSI_PATH_MAX];
    const char *text = NULL;
    for (int i = 0; i < 2 && text == NULL; i++) {
        if (tsi_disk_join(key, variable, i == 0 ? "zarr.json" : ".zarray", NULL) == TESS_OK) {
            text = json_string_value(json_object_get(documents, key));
        }
    }
    struct tsi_zarr_node node = {0};
    struct tsi_error error;
    int64_t size[TESS_NDIM_MAX];
    bool is = text == NULL || tsi_zarr_node_of_text(text, &node, &error) != TESS_OK ||
              tsi_zarr_sizes(node.document, "shape", part->ndim, size, &error) != TESS_OK;
    for (int a = 0; a < part->ndim && !is; a++) {
        is = part->start[a] + (part->size[a] - 1) * part->step[a] >= size[a];
    }
    tsi_zarr_node_fini(&node);
    return is;
}

static bool
dataset_covers(const struct reading *reading, const json_t *record, const char *variable)
{
    const json_t *variables = json_object_get(record, "variables");
    for (size_t i = 0; i < json_array_size(variables); i++) {
        const char *name = json_string_value(json_array_get(variables, i));
        if (name != NULL && strcmp(name, variable) == 0) {
            return is_appended(reading->part, json_object_get(record, "documents"), variable);
        }
    }
    if (json_object_size(variables) > 0) {
        const json_t *box = json_object_get(variables, variable);
        return box != NULL && meets_variable(reading, box);
    }
    // In a group that was there before, the variables of a resumable call have records of their
    // own.
    return !json_is_array(variables) && !json_is_false(json_object_get(record, "is_new"));
}

// On a server, the chunks of a replacement are copied over the old ones once all are stored.
static bool
is_being_copied(const struct tsi_objects *array, const char *key)
{
    char copy[TSI_PATH_MAX];
    struct tsi_zarr_record record = {0};
    struct tsi_error error;
    snprintf(copy, sizeof copy, "%.*s/written" SUFFIX, (int)(strlen(key) - strlen(SUFFIX)), key);
    return tsi_backend_of(array->location)->is_remote &&
           (tsi_zarr_record_get(array, copy, &record, &error) != TESS_OK || record.id != 0);
}

// `variable` is NULL for a record of the array itself.
static bool
covers(const struct reading *reading, const json_t *record, const char *key, const char *variable)
{
    const char *mode = tsi_json_text(record, "mode");
    if (json_integer_value(json_object_get(record, "version")) != TSI_ZARR_RECORD_VERSION) {
        return true;
    }
    if (variable != NULL) {
        return strcmp(mode, "dataset") == 0 && dataset_covers(reading, record, variable);
    }
    if (strcmp(mode, "create") == 0 || strcmp(mode, "replace") == 0) {
        return is_being_copied(reading->array, key);
    }
    return meets(reading->part, record, NULL);
}

static bool
may_be_own(const struct reading *reading, const json_t *record, const char *name)
{
    const uint64_t client = tsi_origin_client(reading->array->access.origin);
    const json_t *process = json_object_get(record, "process");
    // The jobs and records of 0.6.0, which a journal may bring back, name no process.
    const bool is_of_client = client != 0 ? (uint64_t)json_integer_value(process) == client
                                          : json_object_get(record, "owner") != nullptr;
    return is_of_client && !was_noted(reading->layout, name);
}

static tess_status
check_record(const struct reading *reading, const struct tsi_objects *holder, const char *name,
             const char *variable, struct tsi_error *error)
{
    char key[TSI_PATH_MAX];
    char path[TSI_PATH_MAX];
    struct tsi_get get = {.key = key, .bytes = RECORD_BYTES_MAX};
    json_t *record = NULL;
    tess_status status = tsi_disk_join(key, TSI_ZARR_RECORD_UNFINISHED, name, error);
    status = status == TESS_OK ? tsi_survey_path(holder, key, path, error) : status;
    status = status == TESS_OK ? tsi_objects_get(holder, &get, 1, error) : status;
    if (status == TESS_OK && !get.is_missing) {
        struct tsi_error ignored;
        (void)tsi_json_parse((struct tsi_span){get.into, get.bytes}, key, &record, &ignored);
        const bool counts = !may_be_own(reading, record, name);
        *reading->has_found = *reading->has_found || counts;
        if (counts && covers(reading, record, key, variable)) {
            status = tsi_error_set(error, TESS_EFORMAT, TSI_ENTRY_DOUBT "%s", "this part", path);
        }
    }
    json_decref(record);
    tsi_free(get.into);
    return status;
}

// `holder` is opened only if it has records.
static tess_status
check_records(const struct reading *reading, struct tsi_objects holder, const char *variable,
              struct tsi_error *error)
{
    struct tsi_arena arena = {0};
    struct tsi_names names = {.arena = &arena};
    tess_status status = list_records(&holder, &names, error);
    const bool opens = status == TESS_OK && variable != NULL && names.list.count > 0;
    status = opens ? tsi_objects_open(&holder, error) : status;
    for (size_t i = 0; i < names.list.count && status == TESS_OK; i++) {
        status = check_record(reading, &holder, names.list.items[i], variable, error);
    }
    if (opens) {
        tsi_objects_close(&holder);
    }
    tsi_vec_fini(&names.list);
    tsi_arena_fini(&arena);
    return status;
}

tess_status
tsi_zarr_doubt_check(const struct tsi_objects *array, const struct tsi_layout *layout,
                     const struct tsi_part *part, bool *has_records, struct tsi_error *error)
{
    const struct reading reading = {array, layout, part, has_records};
    struct group group;
    *has_records = false;
    if (!tsi_zarr_doubt_is_possible(array, layout)) {
        return TESS_OK;
    }
    const tess_status status = check_records(&reading, *array, NULL, error);
    return status == TESS_OK && find_group(array, &group)
               ? check_records(&reading, group.objects, group.variable, error)
               : status;
}
