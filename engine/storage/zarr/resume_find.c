// SPDX-License-Identifier: Apache-2.0
//
// Decides from the records of an array whether a resumable write begins, continues, has nothing to
// do, or is refused. Nothing here changes the store.

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/hash.h"
#include "engine/base/log.h"
#include "engine/base/map.h"
#include "engine/storage/lock.h"
#include "engine/storage/source_digest.h"
#include "engine/storage/zarr/storing.h"

// The resumable appends that this process has made or skipped since its last failure, and the
// arrays that it has written into, by key_of_array(). Under TSI_LOCK_CLAIMS.
static struct tsi_map appends;

// The arrays whose creation this process has skipped, each with the number of elements that it has
// skipped so far, plus 1. It is 0 once the process writes the array. Under TSI_LOCK_CLAIMS.
static struct tsi_map replays;

static uint64_t
add_text(uint64_t digest, const char *text)
{
    return tsi_hash_add(digest, text != NULL ? tsi_checksum(text, strlen(text)) : 0);
}

static uint64_t
key_of_array(const struct tess_storing *storing)
{
    return add_text(add_text(1, storing->root), storing->name);
}

// The attribute "history" usually has the time of the run, so it does not count.
static tess_status
add_document(uint64_t *digest, const json_t *document, struct tsi_error *error)
{
    struct tsi_arena arena = {0};
    json_t *copy = document != NULL ? json_deep_copy(document) : json_object();
    (void)json_object_del(copy, "history");
    (void)json_object_del(json_object_get(copy, "attributes"), "history");
    const char *text = copy != NULL ? tsi_json_print(&arena, copy) : NULL;
    *digest = add_text(*digest, text);
    json_decref(copy);
    tsi_arena_fini(&arena);
    return text != NULL ? TESS_OK : tsi_entry_no_memory(error);
}

// The location does not count, so a store may be moved. Nor does the start of an append.
static tess_status
find_id(struct tess_storing *storing, const tess_store_options *options, struct tsi_error *error)
{
    struct tsi_zarr_record *record = &storing->resume.record;
    const bool is_new = storing->mode <= TESS_STORE_REPLACE;
    uint64_t id = tsi_hash_add(storing->resume.expression, is_new ? 0 : (uint64_t)storing->mode);
    struct tsi_layout layout = storing->entry->layout;
    tsi_layout_forget_edges(&layout);
    tess_status status = tsi_source_digest_encoding(&id, &layout, error);
    if (is_new) {
        status = status == TESS_OK ? add_document(&id, storing->node.document, error) : status;
        status = status == TESS_OK ? add_document(&id, storing->node.attributes, error) : status;
    } else if (storing->mode == TESS_STORE_REGION) {
        id = tsi_hash_add(id, tsi_checksum(record->start, sizeof record->start));
    } else {
        id = tsi_hash_add(id, (uint64_t)(options->axis + record->shape.ndim) %
                                  (uint64_t)record->shape.ndim);
    }
    record->id = add_text(id, is_new ? NULL : options->attributes) | 1;
    return status;
}

static tess_status
refuse(const struct tess_storing *storing, const char *reason, struct tsi_error *error)
{
    return tsi_error_set(
        error, TESS_EINVAL,
        "cannot resume the unfinished write of '/%s', because %s. Nothing was "
        "changed. To start again, delete the folder '%s%s" TSI_ZARR_RECORD_UNFINISHED
        "' in the store",
        storing->name, reason, storing->name, storing->name[0] != '\0' ? "/" : "");
}

static bool
is_rival(const struct tsi_zarr_record *own, const struct tsi_zarr_record *other)
{
    if (!other->is_resumable || other->id == own->id) {
        return false;
    }
    return own->mode <= TESS_STORE_REPLACE || other->mode <= TESS_STORE_REPLACE ||
           (own->mode == TESS_STORE_APPEND && other->mode == TESS_STORE_APPEND) ||
           tsi_zarr_record_overlaps(own, other);
}

// Readers have never seen an interrupted append that starts where this one does. An overwrite that
// has to be repeated takes the writes that followed it away in any case.
bool
tsi_resume_discards(const struct tess_storing *storing, const struct tsi_zarr_record *other)
{
    const struct tsi_zarr_record *own = &storing->resume.record;
    if (!is_rival(own, other)) {
        return false;
    }
    if (storing->mode == TESS_STORE_APPEND) {
        return other->mode == TESS_STORE_APPEND &&
               memcmp(own->start, other->start, sizeof own->start) == 0;
    }
    return storing->mode == TESS_STORE_REPLACE && storing->resume.is_outdated &&
           other->mode >= TESS_STORE_REGION;
}

static tess_status
check_rivals(const struct tess_storing *storing, const tsi_zarr_record_list *records,
             struct tsi_error *error)
{
    for (size_t i = 0; i < records->count; i++) {
        if (is_rival(&storing->resume.record, &records->items[i]) &&
            !tsi_resume_discards(storing, &records->items[i])) {
            return refuse(storing,
                          "the expression, a source, an option or the release of Tessera has "
                          "changed since it began",
                          error);
        }
    }
    return TESS_OK;
}

tess_status
tsi_resume_check_rivals(const struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    tsi_zarr_record_list records = {0};
    tess_status status = tsi_zarr_record_list_unfinished(&array, &records, error);
    status = status == TESS_OK ? check_rivals(storing, &records, error) : status;
    tsi_vec_fini(&records);
    return status;
}

// Whether the array has the size that it had before the append, or the size after it.
static bool
has_size(const struct tess_storing *storing, const struct tsi_zarr_record *record, int axis,
         bool after)
{
    const int64_t size = storing->entry->told.shape.size[axis];
    return after ? size >= record->start[axis] + record->shape.size[axis]
                 : size == record->start[axis];
}

// Compares the array with what the interrupted run has left.
static tess_status
find_stage(struct tess_storing *storing, int axis, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_resume *resume = &storing->resume;
    struct tsi_zarr_record written;
    char key[TSI_ZARR_RECORD_KEY_MAX];
    tsi_zarr_record_key(key, TSI_ZARR_RECORD_UNFINISHED, resume->record.id, "/written.json");
    const tess_status status = tsi_zarr_record_get(&array, key, &written, error);
    if (status != TESS_OK) {
        return status;
    }
    const bool is_written = written.id != 0;
    const tess_store_mode mode = resume->record.mode;
    resume->record.stored_bytes = is_written ? written.stored_bytes : -1;
    resume->stage = is_written ? TSI_RESUME_WRITTEN : TSI_RESUME_INTERRUPTED;
    if (is_written &&
        (mode == TESS_STORE_APPEND ? has_size(storing, &resume->record, axis, true)
                                   : mode == TESS_STORE_CREATE && storing->old.is_array)) {
        resume->stage = TSI_RESUME_PUBLISHED;
        return TESS_OK;
    }
    // On a server, the commit of a replacement begins by removing the old document.
    const bool may_be_gone = is_written && tsi_backend_of(&storing->location)->is_remote;
    const bool is_changed =
        (mode == TESS_STORE_APPEND && !has_size(storing, &resume->record, axis, false)) ||
        (mode == TESS_STORE_CREATE && storing->old.is_array) ||
        (mode == TESS_STORE_REPLACE && !storing->old.is_array && !may_be_gone);
    return is_changed ? refuse(storing, "another writer has changed the array", error) : TESS_OK;
}

// The second of two equal appends could not be told from a repetition of the first.
static tess_status
note_append(const struct tess_storing *storing, struct tsi_error *error)
{
    const uint64_t key =
        add_text(add_text(storing->resume.record.id, storing->root), storing->name);
    tsi_lock_take(TSI_LOCK_CLAIMS);
    const bool is_repeated = tsi_map_get(&appends, key) != NULL;
    const bool is_noted = tsi_map_put(&appends, key, 0);
    tsi_lock_give(TSI_LOCK_CLAIMS);
    if (is_repeated && storing->resume.stage == TSI_RESUME_FINISHED) {
        return tsi_error_set(error, TESS_EINVAL,
                             "this process has already appended the same array to '/%s', and a "
                             "resumable append is applied only once; to repeat it, append without "
                             "resuming",
                             storing->name);
    }
    return is_noted ? TESS_OK : tsi_entry_no_memory(error);
}

static uint64_t
element_count(const tess_shape *shape)
{
    uint64_t count = 1;
    for (int a = 0; a < shape->ndim; a++) {
        count *= (uint64_t)shape->size[a];
    }
    return count;
}

// A program that has been edited must not append after the elements that it no longer appends.
static tess_status
follow_replay(const struct tess_storing *storing, struct tsi_error *error)
{
    const uint64_t key = key_of_array(storing);
    const bool is_append = storing->mode == TESS_STORE_APPEND;
    const bool is_skipped = storing->resume.stage == TSI_RESUME_FINISHED;
    tsi_lock_take(TSI_LOCK_CLAIMS);
    const uint64_t *known = tsi_map_get(&replays, key);
    const uint64_t before = !is_append ? 1 : known != NULL ? *known : 0;
    const bool is_astray = is_append && before != 0 && storing->resume.stage == TSI_RESUME_FRESH &&
                           before - 1 != element_count(&storing->entry->told.shape);
    const uint64_t after =
        is_skipped && before != 0 ? before + element_count(&storing->resume.record.shape) : 0;
    const bool is_noted = is_astray || tsi_map_put(&replays, key, after);
    tsi_lock_give(TSI_LOCK_CLAIMS);
    if (is_astray) {
        return tsi_error_set(error, TESS_EINVAL,
                             "cannot append to '/%s', because an earlier run has appended other "
                             "elements after the writes that this one has skipped. Nothing was "
                             "changed. To start again, overwrite the array without resuming",
                             storing->name);
    }
    if (is_skipped) {
        tsi_log(TSI_LOG_WARNING, "write skipped", "an earlier run has finished this write to %s/%s",
                storing->root, storing->name);
    }
    return is_noted ? TESS_OK : tsi_entry_no_memory(error);
}

void
tsi_resume_forget_appends(void)
{
    tsi_lock_take(TSI_LOCK_CLAIMS);
    tsi_map_fini(&appends);
    appends = (struct tsi_map){0};
    tsi_lock_give(TSI_LOCK_CLAIMS);
}

// A process that writes into an array and then overwrites it is not repeating an earlier run.
static bool
overwrites_own_changes(const struct tess_storing *storing)
{
    tsi_lock_take(TSI_LOCK_CLAIMS);
    const uint64_t *is_changed = tsi_map_get(&appends, key_of_array(storing));
    const bool overwrites =
        storing->mode == TESS_STORE_REPLACE && is_changed != NULL && *is_changed != 0;
    tsi_lock_give(TSI_LOCK_CLAIMS);
    return overwrites;
}

static tess_status
note_change(const struct tess_storing *storing, struct tsi_error *error)
{
    tsi_lock_take(TSI_LOCK_CLAIMS);
    const bool is_noted =
        tsi_map_put(&appends, key_of_array(storing), storing->mode >= TESS_STORE_REGION);
    tsi_lock_give(TSI_LOCK_CLAIMS);
    return is_noted ? TESS_OK : tsi_entry_no_memory(error);
}

static bool
is_result_gone(const struct tess_storing *storing, const struct tsi_zarr_record *finished, int axis)
{
    if (finished->mode == TESS_STORE_APPEND) {
        return !has_size(storing, finished, axis, true);
    }
    return finished->mode <= TESS_STORE_REPLACE &&
           (!storing->old.is_array || overwrites_own_changes(storing));
}

static tess_status
decide(struct tess_storing *storing, const tsi_zarr_record_list *unfinished, int axis,
       struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_resume *resume = &storing->resume;
    const struct tsi_zarr_record *own = NULL;
    bool has_resumable = false;
    for (size_t i = 0; i < unfinished->count; i++) {
        own = unfinished->items[i].id == resume->record.id ? &unfinished->items[i] : own;
        has_resumable |= unfinished->items[i].is_resumable;
    }
    struct tsi_zarr_record finished;
    char key[TSI_ZARR_RECORD_KEY_MAX];
    tsi_zarr_record_key(key, TSI_ZARR_RECORD_FINISHED, resume->record.id, ".json");
    tess_status status = tsi_zarr_record_get(&array, key, &finished, error);
    const struct tsi_zarr_record *found = finished.id != 0 ? &finished : own;
    const size_t shape_bytes = (size_t)resume->record.shape.ndim * sizeof(int64_t);
    if (status == TESS_OK && found != NULL &&
        (found->id != resume->record.id || found->shape.ndim != resume->record.shape.ndim ||
         memcmp(found->shape.size, resume->record.shape.size, shape_bytes) != 0)) {
        return tsi_error_set(error, TESS_EFORMAT, "the record of the write to '/%s' is damaged",
                             storing->name);
    }
    if (status == TESS_OK && finished.id != 0) {
        resume->is_outdated = is_result_gone(storing, &finished, axis);
        status = resume->is_outdated
                     ? TESS_OK
                     : tsi_resume_check_result(storing, &finished, key, has_resumable, error);
    }
    if (status == TESS_OK && finished.id != 0 && !resume->is_outdated) {
        resume->record = finished;
        resume->stage = TSI_RESUME_FINISHED;
        return TESS_OK;
    }
    status = status == TESS_OK ? check_rivals(storing, unfinished, error) : status;
    if (status != TESS_OK || own == NULL) {
        return status;
    }
    resume->record = *own;
    return find_stage(storing, axis, error);
}

tess_status
tsi_resume_find(struct tess_storing *storing, const tess_shape *shape,
                const tess_store_options *options, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_zarr_record *record = &storing->resume.record;
    const int axis = options->axis < 0 ? options->axis + shape->ndim : options->axis;
    if (storing->zip[0] != '\0' || !tsi_objects_can_list(&array)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "only a write to a directory or to a bucket can be resumed");
    }
    *record = (struct tsi_zarr_record){
        .is_resumable = true, .mode = storing->mode, .shape = *shape, .stored_bytes = -1};
    memcpy(record->start, storing->start, sizeof record->start);
    if (storing->mode <= TESS_STORE_REPLACE) {
        record->mode = storing->old.is_array ? TESS_STORE_REPLACE : TESS_STORE_CREATE;
    }
    tsi_zarr_record_list unfinished = {0};
    tess_status status = find_id(storing, options, error);
    status =
        status == TESS_OK ? tsi_zarr_record_list_unfinished(&array, &unfinished, error) : status;
    status = status == TESS_OK ? decide(storing, &unfinished, axis, error) : status;
    tsi_vec_fini(&unfinished);
    status = status == TESS_OK ? note_change(storing, error) : status;
    if (status == TESS_OK && storing->mode != TESS_STORE_REGION) {
        status = follow_replay(storing, error);
    }
    return status == TESS_OK && storing->mode == TESS_STORE_APPEND ? note_append(storing, error)
                                                                   : status;
}
