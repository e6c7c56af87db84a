// SPDX-License-Identifier: Apache-2.0
//
// A record contains no time and no name of a host, so equal writes leave equal stores.

#include "engine/storage/zarr/zarr_record.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/origin.h"
#include "engine/storage/backend/survey.h"
#include "engine/storage/zarr/zarr.h"

#define DATASET_PREFIX "dataset-" // of the finished calls of xarray
#define SUFFIX ".json"
#define RECORD_BYTES_MAX ((size_t)1 << 20)
// Another writer removes the folder of records when it finds that empty, perhaps just after this
// one has entered it.
#define DISK_ATTEMPTS 16

static const char *const modes[] = {[TESS_STORE_CREATE] = "create",
                                    [TESS_STORE_REPLACE] = "replace",
                                    [TESS_STORE_REGION] = "region",
                                    [TESS_STORE_APPEND] = "append"};

const char *
tsi_zarr_record_key(char key[TSI_ZARR_RECORD_KEY_MAX], const char *folder, uint64_t id,
                    const char *end)
{
    snprintf(key, TSI_ZARR_RECORD_KEY_MAX, "%s/%016" PRIx64 "%s", folder, id, end);
    return key;
}

static bool
parse_numbers(const json_t *list, int count, int64_t *numbers)
{
    bool is_valid = json_is_array(list) && json_array_size(list) == (size_t)count;
    for (int a = 0; a < count && is_valid; a++) {
        const json_t *number = json_array_get(list, (size_t)a);
        numbers[a] = json_integer_value(number);
        is_valid = json_is_integer(number) && numbers[a] >= 0 && numbers[a] <= TSI_RECIPE_SIZE_MAX;
    }
    return is_valid;
}

static tess_status
parse(const json_t *document, const char *key, struct tsi_zarr_record *record,
      struct tsi_error *error)
{
    const json_t *version = json_object_get(document, "version");
    const json_t *stored_bytes = json_object_get(document, "stored_bytes");
    const size_t ndim = json_array_size(json_object_get(document, "shape"));
    if (json_is_integer(version) && json_integer_value(version) != TSI_ZARR_RECORD_VERSION) {
        return tsi_error_set(error, TESS_EVERSION, "%s is from another release of Tessera", key);
    }
    int mode = TESS_STORE_APPEND;
    while (mode >= 0 && strcmp(modes[mode], tsi_json_text(document, "mode")) != 0) {
        mode--;
    }
    *record = (struct tsi_zarr_record){
        .id = strtoull(tsi_json_text(document, "id"), NULL, 16),
        .is_resumable = json_is_true(json_object_get(document, "resumable")),
        .mode = mode >= 0 ? (tess_store_mode)mode : TESS_STORE_CREATE,
        .shape.ndim = ndim <= TESS_NDIM_MAX ? (int)ndim : 0,
        .stored_bytes = json_is_integer(stored_bytes) ? json_integer_value(stored_bytes) : -1};
    const bool is_valid =
        json_is_integer(version) && mode >= 0 && record->id != 0 &&
        parse_numbers(json_object_get(document, "shape"), record->shape.ndim, record->shape.size) &&
        parse_numbers(json_object_get(document, "start"), record->shape.ndim, record->start);
    return is_valid ? TESS_OK : tsi_error_set(error, TESS_EFORMAT, "%s is damaged", key);
}

tess_status
tsi_zarr_record_get(const struct tsi_objects *array, const char *key,
                    struct tsi_zarr_record *record, struct tsi_error *error)
{
    struct tsi_get get = {.key = key, .bytes = RECORD_BYTES_MAX};
    json_t *document = NULL;
    record->id = 0;
    tess_status status = tsi_objects_get(array, &get, 1, error);
    if (status == TESS_OK && !get.is_missing) {
        status = tsi_json_parse((struct tsi_span){get.into, get.bytes}, key, &document, error);
        status = status == TESS_OK ? parse(document, key, record, error) : status;
    }
    json_decref(document);
    tsi_free(get.into);
    return status;
}

static json_t *
list_of(const int64_t *numbers, int count)
{
    json_t *list = json_array();
    for (int a = 0; a < count; a++) {
        if (json_array_append_new(list, json_integer(numbers[a])) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

// NULL when memory is out.
static const char *
print(struct tsi_arena *arena, const struct tsi_zarr_record *record)
{
    char id[sizeof "0123456789abcdef"];
    snprintf(id, sizeof id, "%016" PRIx64, record->id);
    json_t *document =
        json_pack("{si ss sb ss so so so}", "version", TSI_ZARR_RECORD_VERSION, "id", id,
                  "resumable", record->is_resumable, "mode", modes[record->mode], "start",
                  list_of(record->start, record->shape.ndim), "shape",
                  list_of(record->shape.size, record->shape.ndim), "stored_bytes",
                  record->stored_bytes >= 0 ? json_integer(record->stored_bytes) : json_null());
    const bool is_made =
        document != NULL &&
        (!record->has_owner ||
         json_object_update_new(document, json_pack("{ss sI}", "owner", "engine", "process",
                                                    (json_int_t)tsi_origin_process())) == 0);
    const char *text = is_made ? tsi_json_print(arena, document) : NULL;
    json_decref(document);
    return text;
}

tess_status
tsi_zarr_record_put(const struct tsi_objects *array, const char *key,
                    const struct tsi_zarr_record *record, bool replaces, struct tsi_error *error)
{
    const bool is_on_disk = tsi_backend_of(array->location)->has_files;
    struct tsi_arena arena = {0};
    const char *text = print(&arena, record);
    tess_status status = text != NULL ? TESS_EIO : tsi_entry_no_memory(error);
    for (int i = 0; text != NULL && status == TESS_EIO && i < (is_on_disk ? DISK_ATTEMPTS : 1);
         i++) {
        const struct tsi_span content = {(const unsigned char *)text, strlen(text)};
        status = tsi_objects_put(array, key, content, replaces ? "" : "*", error);
    }
    tsi_arena_fini(&arena);
    return status == TESS_RUNNING ? TESS_OK : status;
}

static bool
is_record(const char *name)
{
    const char *dot = strrchr(name, '.');
    return dot != NULL && strcmp(dot, SUFFIX) == 0;
}

tess_status
tsi_zarr_record_names(const struct tsi_objects *array, const char *folder, struct tsi_names *names,
                      struct tsi_error *error)
{
    const bool is_on_disk = tsi_backend_of(array->location)->has_files;
    const size_t first = names->list.count;
    char path[TSI_PATH_MAX];
    tess_status status = is_on_disk ? tsi_survey_path(array, folder, path, error) : TESS_OK;
    if (status == TESS_OK && is_on_disk) {
        status = access(path, F_OK) == 0 ? tsi_disk_list(path, names, error) : TESS_OK;
        status = status == TESS_EIO && access(path, F_OK) != 0 ? TESS_OK : status;
    } else if (status == TESS_OK) {
        status = tsi_objects_list(array, folder, names, error);
    }
    size_t kept = first;
    for (size_t i = first; i < names->list.count; i++) {
        if (is_record(names->list.items[i])) {
            names->list.items[kept++] = names->list.items[i];
        }
    }
    names->list.count = kept;
    return status;
}

static tess_status
list_records(const struct tsi_objects *array, const char *folder, tsi_zarr_record_list *records,
             struct tsi_error *error)
{
    struct tsi_arena arena = {0};
    struct tsi_names names = {.arena = &arena};
    tess_status status = tsi_zarr_record_names(array, folder, &names, error);
    for (size_t i = 0; i < names.list.count && status == TESS_OK; i++) {
        char key[TSI_PATH_MAX];
        struct tsi_zarr_record record = {0};
        if (strncmp(names.list.items[i], DATASET_PREFIX, strlen(DATASET_PREFIX)) == 0) {
            continue;
        }
        status = tsi_disk_join(key, folder, names.list.items[i], error);
        status = status == TESS_OK ? tsi_zarr_record_get(array, key, &record, error) : status;
        if (status == TESS_OK && record.id != 0 && !tsi_vec_push(records, record)) {
            status = tsi_entry_no_memory(error);
        }
    }
    tsi_vec_fini(&names.list);
    tsi_arena_fini(&arena);
    return status;
}

tess_status
tsi_zarr_record_list_unfinished(const struct tsi_objects *array, tsi_zarr_record_list *records,
                                struct tsi_error *error)
{
    return list_records(array, TSI_ZARR_RECORD_UNFINISHED, records, error);
}

tess_status
tsi_zarr_record_list_finished(const struct tsi_objects *array, tsi_zarr_record_list *records,
                              struct tsi_error *error)
{
    return list_records(array, TSI_ZARR_RECORD_FINISHED, records, error);
}

// The record goes last, so that an interrupted removal leaves no state without one.
tess_status
tsi_zarr_record_remove(const struct tsi_objects *array, const struct tsi_zarr_record *record,
                       struct tsi_error *error)
{
    char key[TSI_ZARR_RECORD_KEY_MAX];
    char path[TSI_PATH_MAX];
    tess_status status =
        record->is_resumable
            ? tsi_survey_remove(
                  array, tsi_zarr_record_key(key, TSI_ZARR_RECORD_UNFINISHED, record->id, ""),
                  error)
            : TESS_OK;
    tsi_zarr_record_key(key, TSI_ZARR_RECORD_UNFINISHED, record->id, SUFFIX);
    status =
        status == TESS_OK ? tsi_objects_put(array, key, (struct tsi_span){0}, "", error) : status;
    if (tsi_backend_of(array->location)->has_files &&
        tsi_survey_path(array, TSI_ZARR_RECORD_UNFINISHED, path, NULL) == TESS_OK) {
        (void)rmdir(path);
    }
    return status;
}

bool
tsi_zarr_record_overlaps(const struct tsi_zarr_record *a, const struct tsi_zarr_record *b)
{
    bool does = true;
    for (int i = 0; i < a->shape.ndim && i < b->shape.ndim; i++) {
        does = does && a->start[i] < b->start[i] + b->shape.size[i] &&
               b->start[i] < a->start[i] + a->shape.size[i];
    }
    return does;
}

bool
tsi_zarr_record_covers(const struct tsi_zarr_record *outer, const struct tsi_zarr_record *inner)
{
    bool does = outer->shape.ndim == inner->shape.ndim;
    for (int a = 0; a < outer->shape.ndim && does; a++) {
        does = outer->start[a] <= inner->start[a] &&
               inner->start[a] + inner->shape.size[a] <= outer->start[a] + outer->shape.size[a];
    }
    return does;
}

// Whether the record of a dataset at `path` is about the variable `name`, or does not say.
static bool
concerns(const char *path, const char *name)
{
    json_error_t error;
    json_t *record = json_load_file(path, 0, &error);
    const json_t *variables = json_object_get(record, "variables");
    const bool does =
        strcmp(tsi_json_text(record, "mode"), "dataset") == 0 &&
        (json_object_size(variables) == 0 || json_object_get(variables, name) != NULL);
    json_decref(record);
    return does;
}

// Cuts `path` off before its last name, and returns whether a record of that group is about it.
static bool
is_unfinished_variable(char *path, struct tsi_arena *arena)
{
    char folder[TSI_PATH_MAX];
    char *slash = strrchr(path, '/');
    if (slash == NULL) {
        return false;
    }
    *slash = '\0';
    struct tsi_names names = {.arena = arena};
    const bool is_listed =
        tsi_disk_join(folder, path, TSI_ZARR_RECORD_UNFINISHED, NULL) == TESS_OK &&
        access(folder, F_OK) == 0 && tsi_disk_list(folder, &names, NULL) == TESS_OK;
    bool is = false;
    for (size_t i = 0; is_listed && i < names.list.count && !is; i++) {
        char record[TSI_PATH_MAX];
        is = is_record(names.list.items[i]) &&
             tsi_disk_join(record, folder, names.list.items[i], NULL) == TESS_OK &&
             concerns(record, slash + 1);
    }
    tsi_vec_fini(&names.list);
    return is;
}

const char *
tsi_zarr_record_describe(const struct tsi_objects *objects, const char *name,
                         struct tsi_arena *arena)
{
    const struct tsi_backend *backend = tsi_backend_of(objects->location);
    struct tsi_location location = *objects->location;
    struct tsi_objects node = *objects;
    struct tsi_names names = {.arena = arena};
    char path[TSI_PATH_MAX];
    location.attempts = 1; // a bucket that cannot be listed must not delay its readers
    node.location = &location;
    node.prefix = name;
    const bool is_listed =
        (backend->has_files || backend->is_remote) && tsi_objects_can_list(objects) &&
        !location.forbidden_is_missing &&
        tsi_zarr_record_names(&node, TSI_ZARR_RECORD_UNFINISHED, &names, NULL) == TESS_OK;
    const bool has_some = is_listed && names.list.count > 0;
    tsi_vec_fini(&names.list);
    if (tsi_survey_path(&node, "", path, NULL) != TESS_OK ||
        !(has_some || (backend->has_files && is_unfinished_variable(path, arena)))) {
        return NULL;
    }
    return tsi_arena_printf(arena, TSI_ENTRY_DOUBT "its folder " TSI_ZARR_RECORD_UNFINISHED, path);
}
