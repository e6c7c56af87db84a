// SPDX-License-Identifier: Apache-2.0
//
// A resumable write is known by its fingerprint, and each step of it leaves a state from which the
// next run can continue:
//
// 1. The record is stored. Tasks then store objects and receipts.
// 2. A copy of the record, "written.json", says that all objects are done.
// 3. The write is committed like any other, by steps that can be repeated.
// 4. The record is stored as finished, and the unfinished one is removed.
//
// On a disk, a lock on the record keeps a second run out. A server has no locks that end with their
// process, so there the newest run takes over, and an older one fails at its commit. Both write the
// same bytes. A run announces itself before it looks for the finished record, and stores that
// before it looks for a newer run, so no run removes the staged chunks that another one copies.

#include "engine/storage/zarr/resume.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/log.h"
#include "engine/base/shared_fs.h"
#include "engine/storage/backend/server_fence.h"
#include "engine/storage/backend/survey.h"
#include "engine/storage/backend/tree.h"
#include "engine/storage/computes.h"
#include "engine/storage/npy/npy_file.h"
#include "engine/storage/zarr/receipts.h"
#include "engine/storage/zarr/storing.h"

// Hundreds of programs may write regions on one server, and must not all read each other's records.
#define EXAMINED_MAX 16

static bool
is_on_disk(const struct tess_storing *storing)
{
    return tsi_backend_of(&storing->location)->has_files;
}

static const char *
own_key(const struct tess_storing *storing, const char *end, char key[TSI_ZARR_RECORD_KEY_MAX])
{
    return tsi_zarr_record_key(key, TSI_ZARR_RECORD_UNFINISHED, storing->resume.record.id, end);
}

static const char *
finished_key(const struct tess_storing *storing, char key[TSI_ZARR_RECORD_KEY_MAX])
{
    return tsi_zarr_record_key(key, TSI_ZARR_RECORD_FINISHED, storing->resume.record.id, ".json");
}

static tess_status
draw(uint64_t *number, struct tsi_error *error)
{
    if (getrandom(number, sizeof *number, 0) != sizeof *number) {
        return tsi_npy_file_failed(error, "find a name for", "a write");
    }
    *number |= 1;
    return TESS_OK;
}

static tess_status
refuse_second_run(const struct tess_storing *storing, const char *what, struct tsi_error *error)
{
    return tsi_error_set(error, TESS_EIO, "another run of this write to '/%s' %s", storing->name,
                         what);
}

// Returns TESS_RUNNING if a run of that write is in progress.
static tess_status
lock_record(const struct tsi_objects *array, uint64_t id, struct tsi_file_lock *lock,
            struct tsi_error *error)
{
    char key[TSI_ZARR_RECORD_KEY_MAX];
    char path[TSI_PATH_MAX];
    const tess_status status = tsi_survey_path(
        array, tsi_zarr_record_key(key, TSI_ZARR_RECORD_UNFINISHED, id, ".json"), path, error);
    return status == TESS_OK ? tsi_file_lock_existing(lock, path, error) : status;
}

// On NFS, a record that was removed keeps its folder from being removed until it is closed.
static void
unlock_record(const struct tsi_objects *array, struct tsi_file_lock *lock)
{
    char path[TSI_PATH_MAX];
    const bool is_shared =
        lock->file.is_open && tsi_shared_fs_has_file(lock->file.descriptor, &lock->file.info);
    tsi_file_lock_give(lock);
    if (is_shared && tsi_survey_path(array, TSI_ZARR_RECORD_UNFINISHED, path, NULL) == TESS_OK) {
        (void)rmdir(path);
    }
}

// Removes the record of another write. If its client was killed, its workers may still be alive.
static tess_status
remove_interrupted(const struct tsi_objects *array, const struct tsi_zarr_record *record,
                   struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    struct tsi_file_lock lock = {0};
    struct tsi_disk_file directory = {0};
    if (!tsi_backend_of(array->location)->has_files) {
        const tess_status closed = tsi_server_fence_close(array, record->id, error);
        return closed == TESS_OK ? tsi_zarr_record_remove(array, record, error) : closed;
    }
    tess_status status = lock_record(array, record->id, &lock, error);
    if (status == TESS_RUNNING) {
        return tsi_error_set(error, TESS_EIO, "another writer is changing '/%s'", array->prefix);
    }
    status = status == TESS_OK ? tsi_survey_path(array, "", path, error) : status;
    status = status == TESS_OK ? tsi_disk_open(array->access, path, &directory, error) : status;
    status =
        status == TESS_OK ? tsi_lease_close_fence(directory.descriptor, record->id, error) : status;
    if (status == TESS_OK || status == TESS_RUNNING) {
        status = tsi_zarr_record_remove(array, record, error);
    }
    tsi_disk_close(&directory);
    unlock_record(array, &lock);
    return status;
}

static tess_status
take_over(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_resume *resume = &storing->resume;
    char key[TSI_ZARR_RECORD_KEY_MAX];
    if (is_on_disk(storing)) {
        const tess_status status = lock_record(&array, resume->record.id, &resume->lock, error);
        return status == TESS_RUNNING ? refuse_second_run(storing, "is in progress", error)
                                      : status;
    }
    const struct tsi_span run = {(const unsigned char *)&resume->run, sizeof resume->run};
    const tess_status status = draw(&resume->run, error);
    return status == TESS_OK
               ? tsi_objects_put(&array, own_key(storing, "/run", key), run, "", error)
               : status;
}

tess_status
tsi_resume_check_owner(const struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    char key[TSI_ZARR_RECORD_KEY_MAX];
    uint64_t run = 0;
    struct tsi_get get = {
        .key = own_key(storing, "/run", key), .bytes = sizeof run, .into = (unsigned char *)&run};
    if (is_on_disk(storing)) {
        return TESS_OK;
    }
    const tess_status status = tsi_objects_get(&array, &get, 1, error);
    return status == TESS_OK && run != storing->resume.run
               ? refuse_second_run(storing, "has taken over", error)
               : status;
}

// Removes the records that a fresh write must not inherit.
static tess_status
clear_past(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    char key[TSI_ZARR_RECORD_KEY_MAX];
    if (storing->resume.record.mode == TESS_STORE_CREATE) {
        return tsi_survey_remove(&array, TSI_ZARR_RECORD_FINISHED, error);
    }
    return storing->resume.is_outdated ? tsi_objects_put(&array, finished_key(storing, key),
                                                         (struct tsi_span){0}, "", error)
                                       : TESS_OK;
}

static tess_status
discard_record(const struct tess_storing *storing, const struct tsi_zarr_record *record,
               struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    const tess_status status = remove_interrupted(&array, record, error);
    if (status == TESS_OK) {
        tsi_log(TSI_LOG_WARNING, "write rolled back", "an interrupted write to %s/%s is discarded",
                storing->root, storing->name);
    }
    return status;
}

// Fails if one of the writes that this one discards is still running.
static tess_status
discard_interrupted(const struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    tsi_zarr_record_list records = {0};
    tess_status status = tsi_zarr_record_list_unfinished(&array, &records, error);
    for (size_t i = 0; i < records.count && status == TESS_OK; i++) {
        if (tsi_resume_discards(storing, &records.items[i])) {
            status = discard_record(storing, &records.items[i], error);
        }
    }
    tsi_vec_fini(&records);
    return status;
}

// Another run may have begun or ended since tsi_resume_find() looked.
static tess_status
look_again(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_resume *resume = &storing->resume;
    struct tsi_zarr_record finished = {0};
    char key[TSI_ZARR_RECORD_KEY_MAX];
    tess_status status =
        resume->is_outdated
            ? TESS_OK
            : tsi_zarr_record_get(&array, finished_key(storing, key), &finished, error);
    if (status == TESS_OK &&
        (finished.id != 0 || (is_on_disk(storing) && !resume->lock.file.is_open))) {
        status = refuse_second_run(storing, "has just finished", error);
    }
    status = status == TESS_OK ? tsi_resume_check_rivals(storing, error) : status;
    if (status == TESS_OK && storing->mode != TESS_STORE_REGION) {
        status = discard_interrupted(storing, error);
    }
    if (status != TESS_OK && (resume->stage == TSI_RESUME_FRESH || finished.id != 0)) {
        (void)tsi_zarr_record_remove(&array, &resume->record, NULL);
    }
    return status;
}

// Returns the time that a new file of the array gets, which on NFS is not that of this host; or 0.
static int64_t
read_clock_of_files(const struct tsi_objects *array)
{
    char name[TSI_PATH_MAX];
    char path[TSI_PATH_MAX];
    struct tsi_object_facts facts = {0};
    if (tsi_disk_temporary(name, "", NULL) != TESS_OK ||
        tsi_survey_path(array, name, path, NULL) != TESS_OK) {
        return 0;
    }
    const int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    if (file >= 0) {
        close(file);
        (void)tsi_survey_file(AT_FDCWD, path, &facts);
        (void)unlink(path);
    }
    return facts.modified_ns;
}

tess_status
tsi_resume_start(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_resume *resume = &storing->resume;
    const bool is_fresh = resume->stage == TSI_RESUME_FRESH;
    char key[TSI_ZARR_RECORD_KEY_MAX];
    if (resume->expression == 0 || resume->stage == TSI_RESUME_FINISHED) {
        return TESS_OK;
    }
    storing->entry->layout.write_id = resume->record.id;
    own_key(storing, ".json", resume->key);
    tess_status status =
        is_fresh ? tsi_zarr_record_put(&array, resume->key, &resume->record, false, error)
                 : TESS_OK;
    status = status == TESS_OK ? take_over(storing, error) : status;
    status = status == TESS_OK ? look_again(storing, error) : status;
    if (status == TESS_OK && is_on_disk(storing) && !is_fresh) {
        resume->begun_ns = read_clock_of_files(&array);
    }
    if (status != TESS_OK || !is_fresh) {
        return status;
    }
    status = tsi_objects_put(&array, own_key(storing, "/written.json", key), (struct tsi_span){0},
                             "", error);
    return status == TESS_OK ? clear_past(storing, error) : status;
}

tess_status
tsi_resume_mark(struct tess_storing *storing, const tess_shape *shape, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_zarr_record *record = &storing->resume.record;
    if (storing->zip[0] != '\0' || !tsi_objects_can_list(&array)) {
        return TESS_OK;
    }
    storing->resume.computes = tsi_computes_count();
    *record = (struct tsi_zarr_record){.mode = storing->mode, .shape = *shape, .stored_bytes = -1};
    memcpy(record->start, storing->start, sizeof record->start);
    if (storing->mode != TESS_STORE_REGION) {
        return TESS_OK;
    }
    record->has_owner = true;
    const tess_status status = draw(&record->id, error);
    return status == TESS_OK
               ? tsi_zarr_record_put(&array, own_key(storing, ".json", storing->resume.key), record,
                                     true, error)
               : status;
}

tess_status
tsi_resume_staging(const struct tess_storing *storing, char name[TSI_PATH_MAX],
                   struct tsi_error *error)
{
    char key[TSI_ZARR_RECORD_KEY_MAX];
    return tsi_disk_join(name, storing->name, own_key(storing, "/new", key), error);
}

tess_status
tsi_resume_sibling(const struct tess_storing *storing, char path[TSI_PATH_MAX],
                   struct tsi_error *error)
{
    char name[TSI_ZARR_RECORD_KEY_MAX];
    const char *last = strrchr(storing->path, '/');
    snprintf(name, sizeof name, ".%016" PRIx64 TSI_DISK_TEMPORARY_END,
             storing->resume.record.id ^ tsi_checksum(last, strlen(last)));
    char parent[TSI_PATH_MAX];
    snprintf(parent, sizeof parent, "%.*s/.", (int)(last - storing->path), storing->path);
    return tsi_disk_join(path, parent, name, error);
}

struct sweep {
    const char *path;
    int64_t before_ns;
};

static void
remove_temporary(void *context, const struct tsi_object_facts *facts)
{
    const struct sweep *sweep = context;
    const char *dot = strrchr(facts->key, '.');
    char path[TSI_PATH_MAX];
    if (dot != NULL && strcmp(dot, TSI_DISK_TEMPORARY_END) == 0 &&
        (facts->key[0] == '.' || strstr(facts->key, "/.") != NULL) &&
        facts->modified_ns <= sweep->before_ns && strcmp(facts->key, TSI_FILE_LOCK_OF_ARRAY) != 0 &&
        tsi_disk_join(path, sweep->path, facts->key, NULL) == TESS_OK) {
        (void)unlink(path);
    }
}

static void
sweep_up(const struct tsi_objects *array, int64_t before_ns)
{
    char path[TSI_PATH_MAX];
    struct sweep sweep = {path, before_ns};
    if (tsi_survey_path(array, "", path, NULL) == TESS_OK) {
        (void)tsi_survey_folder(array, "", (struct tsi_surveyor){remove_temporary, &sweep}, NULL);
    }
}

// A new array that is committed without running its tasks is only defined, and has no stored size.
static tess_status
measure_result(const struct tsi_layout *layout, struct tsi_zarr_record *record,
               struct tsi_error *error)
{
    struct tsi_object_facts total;
    bool has_run = true;
    tess_status status = tsi_receipts_measure(layout, record, &total, error);
    if (status == TESS_OK && total.bytes == 0 && record->mode <= TESS_STORE_REPLACE) {
        status = tsi_receipts_exist(layout, record, &has_run, error);
    }
    record->stored_bytes = has_run ? (int64_t)total.bytes : -1;
    return status;
}

tess_status
tsi_resume_seal(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    const struct tsi_layout *layout = &storing->entry->layout;
    struct tsi_resume *resume = &storing->resume;
    char key[TSI_ZARR_RECORD_KEY_MAX];
    if (resume->expression == 0 || resume->stage > TSI_RESUME_WRITTEN) {
        return TESS_OK;
    }
    tess_status status = tsi_resume_check_owner(storing, error);
    if (status == TESS_OK && resume->stage < TSI_RESUME_WRITTEN) {
        status = measure_result(layout, &resume->record, error);
        status = status == TESS_OK
                     ? tsi_zarr_record_put(&array, own_key(storing, "/written.json", key),
                                           &resume->record, true, error)
                     : status;
    }
    if (status != TESS_OK || storing->scratch[0] == '\0' || !is_on_disk(storing)) {
        return status;
    }
    // Receipts and temporary files must not move into the array with the staged chunks.
    const struct tsi_objects staged = {.location = &layout->location, .prefix = ""};
    if (resume->stage != TSI_RESUME_FRESH) {
        sweep_up(&staged, INT64_MAX);
    }
    return tsi_survey_remove(&staged, TSI_ZARR_RECORD_UNFINISHED, error);
}

tess_status
tsi_resume_put_finished(const struct tess_storing *storing, const char *name,
                        struct tsi_error *error)
{
    struct tsi_objects array = storing->objects;
    struct tsi_zarr_record record = storing->resume.record;
    char key[TSI_ZARR_RECORD_KEY_MAX];
    array.prefix = name;
    record.mode = record.mode == TESS_STORE_REPLACE ? TESS_STORE_CREATE : record.mode;
    return tsi_zarr_record_put(&array, finished_key(storing, key), &record, true, error);
}

// Removes the locks of killed writers.
static void
sweep_locks(const struct tsi_objects *array)
{
    char path[TSI_PATH_MAX];
    struct tsi_disk_file directory = {0};
    struct tsi_file_lock lock = {0};
    if (tsi_survey_path(array, TSI_FILE_LOCK_OF_ARRAY, path, NULL) == TESS_OK &&
        tsi_shared_fs_exists(AT_FDCWD, path)) {
        (void)tsi_file_lock_make(&lock, path, false, NULL);
        tsi_file_lock_give(&lock);
    }
    if (tsi_survey_path(array, "", path, NULL) == TESS_OK &&
        tsi_disk_open(array->access, path, &directory, NULL) == TESS_OK) {
        tsi_lease_break_all(directory.descriptor);
    }
    tsi_disk_close(&directory);
}

// Removes the temporary files of killed writers, unless they may be those of another write.
static void
sweep_in_place(const struct tess_storing *storing)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    tsi_zarr_record_list records = {0};
    const bool is_alone =
        tsi_zarr_record_list_unfinished(&array, &records, NULL) == TESS_OK &&
        (records.count == 0 ||
         (records.count == 1 && records.items[0].id == storing->resume.record.id));
    if (is_alone) {
        sweep_up(&array, storing->resume.begun_ns);
        sweep_locks(&array);
    }
    tsi_vec_fini(&records);
}

// Removes the records of interrupted writes whose elements this one has all written. A server
// cannot tell whether a resumable write is still running.
static void
remove_superseded(const struct tess_storing *storing)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_arena arena = {0};
    struct tsi_names names = {.arena = &arena};
    (void)tsi_zarr_record_names(&array, TSI_ZARR_RECORD_UNFINISHED, &names, NULL);
    for (size_t i = 0; i < names.list.count && (is_on_disk(storing) || i < EXAMINED_MAX); i++) {
        char key[TSI_PATH_MAX];
        struct tsi_zarr_record record = {0};
        if (tsi_disk_join(key, TSI_ZARR_RECORD_UNFINISHED, names.list.items[i], NULL) == TESS_OK &&
            tsi_zarr_record_get(&array, key, &record, NULL) == TESS_OK && record.id != 0 &&
            record.mode >= TESS_STORE_REGION && (is_on_disk(storing) || !record.is_resumable) &&
            tsi_zarr_record_covers(&storing->resume.record, &record)) {
            (void)(record.is_resumable ? remove_interrupted
                                       : tsi_zarr_record_remove)(&array, &record, NULL);
        }
    }
    tsi_vec_fini(&names.list);
    tsi_arena_fini(&arena);
}

static tess_status
finish(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    const struct tsi_resume *resume = &storing->resume;
    char sibling[TSI_PATH_MAX];
    tess_status status = TESS_OK;
    if (resume->stage != TSI_RESUME_FINISHED) {
        status = tsi_resume_put_finished(storing, storing->name, error);
        status = status == TESS_OK ? tsi_resume_check_owner(storing, error) : status;
    } else if (storing->path[0] != '\0' && tsi_resume_sibling(storing, sibling, NULL) == TESS_OK) {
        tsi_tree_remove(sibling);
    }
    if (status == TESS_OK && is_on_disk(storing) && resume->stage != TSI_RESUME_FRESH &&
        resume->stage != TSI_RESUME_FINISHED) {
        sweep_in_place(storing);
    }
    return status == TESS_OK ? tsi_zarr_record_remove(&array, &resume->record, error) : status;
}

tess_status
tsi_resume_end(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_resume *resume = &storing->resume;
    tess_status status = TESS_OK;
    // An exchange has taken all records away with the old directory.
    if (resume->expression != 0 && !storing->was_exchanged) {
        status = finish(storing, error);
    } else if (storing->mode <= TESS_STORE_REPLACE && is_on_disk(storing) &&
               !storing->was_exchanged) {
        (void)tsi_survey_remove(&array, TSI_ZARR_RECORD_FINISHED, NULL);
        (void)tsi_survey_remove(&array, TSI_ZARR_RECORD_UNFINISHED, NULL);
    }
    if (status == TESS_OK &&
        (is_on_disk(storing) ? storing->mode >= TESS_STORE_REGION
                             : storing->mode == TESS_STORE_REGION) &&
        resume->stage != TSI_RESUME_FINISHED) {
        if (resume->record.id != 0 && !resume->record.is_resumable) {
            (void)tsi_zarr_record_remove(&array, &resume->record, NULL);
        }
        remove_superseded(storing);
    }
    resume->has_ended = status == TESS_OK;
    unlock_record(&array, &resume->lock);
    return status;
}

// Without a compute, no task can have changed the region. Otherwise the record stays without its
// owner, unless another write has covered it.
static void
leave_region(const struct tsi_objects *array, const struct tsi_resume *resume)
{
    struct tsi_zarr_record stored = {0};
    struct tsi_error error;
    if (resume->computes == tsi_computes_count()) {
        (void)tsi_zarr_record_remove(array, &resume->record, NULL);
    } else if (tsi_zarr_record_get(array, resume->key, &stored, &error) == TESS_OK &&
               stored.id != 0) {
        stored.has_owner = false;
        (void)tsi_zarr_record_put(array, resume->key, &stored, true, &error);
    }
}

void
tsi_resume_release(struct tess_storing *storing)
{
    const struct tsi_objects array = tsi_storing_array(storing);
    struct tsi_resume *resume = &storing->resume;
    if (resume->record.id != 0 && !resume->record.is_resumable && !resume->has_ended) {
        leave_region(&array, resume);
    }
    if (resume->key[0] != '\0' && resume->record.is_resumable && !resume->has_ended) {
        tsi_resume_forget_appends();
    }
    unlock_record(&array, &resume->lock);
}
