// SPDX-License-Identifier: Apache-2.0
//
// A file is held by a lease (lease.h), through which its replacement is written. A holder that has
// lost its lease starts again and asks for twice the term, so slow writers finish too.
//
// On a server the write is conditional on the ETag. Not every server honours that
// (conditions.h), so the threads of one process also exclude each other.

#include "engine/storage/backend/hold.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/gate.h"
#include "engine/base/number.h"
#include "engine/base/shared_fs.h"
#include "engine/storage/backend/conditions.h"
#include "engine/storage/backend/disk_write.h"
#include "engine/storage/backend/server_fence.h"
#include "engine/storage/backend/survey.h"
#include "engine/storage/lock.h"

// The first term of a lease is a second, and a millisecond more for so many bytes of the object.
#define TERM_MS 1000
#define TERM_BYTES_PER_MS 50000
#define LOSSES_MAX 10
#define PAUSE_US 1000

struct claim {
    uint64_t number;
    pthread_t thread;
};

// Under TSI_LOCK_CLAIMS. A child process finds its parent's, which have another pid in them.
static TSI_VEC(struct claim) claims;

static tess_status
refuse(const struct tsi_hold *hold, struct tsi_error *error)
{
    return tsi_error_set(error, TESS_EIO, "another writer is changing %s%s%s", hold->objects.prefix,
                         hold->objects.prefix[0] != '\0' ? "/" : "", hold->key);
}

static tess_status
lose(struct tsi_hold *hold, struct tsi_error *error)
{
    return ++hold->losses > LOSSES_MAX
               ? refuse(hold, error)
               : tsi_error_set(error, TESS_RUNNING, "the lock of %s was broken", hold->key);
}

// No lock is needed where the directory is missing, since the file is then created only if it is
// still missing; nor where this process can change nothing.
static tess_status
take_lease(struct tsi_hold *hold, struct tsi_error *error)
{
    const struct tsi_objects *objects = &hold->objects;
    const bool is_root = objects->prefix[0] == '\0';
    tess_status status = is_root ? TESS_OK
                                 : tsi_disk_find(objects->access, objects->root.descriptor,
                                                 objects->prefix, &hold->folder, error);
    const uint64_t term_ms = (TERM_MS + hold->bytes / TERM_BYTES_PER_MS) << hold->losses;
    const struct tsi_lease_request request = {
        .directory = is_root ? &objects->root : &hold->folder,
        .key = hold->key,
        .fence = objects->location->fence,
        .term_ms = (uint32_t)tsi_number_smaller_u64(term_ms, TSI_LEASE_WAIT_MS / 2),
        .displaces_twin = hold->losses == 0,
        .task = objects->task};
    hold->is_missing = true;
    if (status != TESS_OK || !request.directory->is_open) {
        return status;
    }
    status = tsi_lease_take(&hold->lease, &request, error);
    if (status != TESS_OK && status != TESS_EACCESS) {
        return status == TESS_RUNNING ? lose(hold, error) : status;
    }
    // This also ends what this host has cached of the name, before the caller reads the file.
    struct stat info;
    hold->is_missing = tsi_shared_fs_stat(request.directory->descriptor, hold->key, &info,
                                          AT_SYMLINK_NOFOLLOW) != 0 &&
                       (errno == ENOENT || errno == ENOTDIR);
    return TESS_OK;
}

static tess_status
take_array(struct tsi_hold *hold, struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    tess_status status = tsi_survey_path(&hold->objects, TSI_FILE_LOCK_OF_ARRAY, path, error);
    status = status == TESS_OK ? tsi_file_lock_make(&hold->lock, path, false, error) : status;
    hold->is_missing = false;
    return status == TESS_RUNNING ? refuse(hold, error) : status;
}

// Returns TESS_RUNNING if another thread has it, and TESS_EIO if this one does.
static tess_status
try_claim(uint64_t number)
{
    const struct claim claim = {number, pthread_self()};
    tess_status status = TESS_OK;
    tsi_lock_take(TSI_LOCK_CLAIMS);
    for (size_t i = 0; i < claims.count; i++) {
        if (claims.items[i].number == number) {
            status =
                pthread_equal(claims.items[i].thread, claim.thread) != 0 ? TESS_EIO : TESS_RUNNING;
        }
    }
    status = status == TESS_OK && !tsi_vec_push(&claims, claim) ? TESS_ENOMEM : status;
    tsi_lock_give(TSI_LOCK_CLAIMS);
    return status;
}

static bool
may_wait(const tess_task *task, uint64_t start_ns)
{
    return (task == NULL || !task->is_cancelled(task)) &&
           tsi_clock_ns() - start_ns < TSI_LEASE_WAIT_MS * TSI_MILLISECOND;
}

static tess_status
take_remote(struct tsi_hold *hold, const char *path, bool waits, struct tsi_error *error)
{
    const struct tsi_location *location = hold->objects.location;
    char url[TSI_PATH_MAX];
    tess_status status = tsi_disk_join(url, location->path, path, error);
    if (status != TESS_OK) {
        return status;
    }
    const uint64_t words[] = {tsi_checksum(url, strlen(url)), location->choice.endpoint,
                              (uint64_t)getpid()};
    const uint64_t claim = tsi_checksum(words, sizeof words) | 1;
    const uint64_t start_ns = tsi_clock_ns();
    tsi_gate_pause();
    while ((status = try_claim(claim)) == TESS_RUNNING && waits &&
           may_wait(hold->objects.task, start_ns)) {
        usleep(PAUSE_US);
    }
    tsi_gate_resume();
    if (status != TESS_OK) {
        return status != TESS_ENOMEM ? refuse(hold, error)
                                     : tsi_error_set(error, status, "out of memory");
    }
    unsigned char byte = 0;
    struct tsi_get get = {
        .key = hold->key, .is_range = true, .bytes = 1, .into = &byte, .tag = hold->tag};
    hold->claim = claim;
    hold->tag[0] = '\0';
    status = tsi_objects_get(&hold->objects, &get, 1, error);
    hold->is_missing = get.is_missing;
    if (hold->is_missing) {
        memcpy(hold->tag, "*", sizeof "*");
    }
    return status;
}

tess_status
tsi_hold_take(struct tsi_hold *hold, const struct tsi_objects *objects, const char *key, bool waits,
              struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    hold->objects = *objects;
    hold->key = key;
    const tess_status status = tsi_disk_join(path, objects->prefix, key, error);
    if (status != TESS_OK) {
        return status;
    }
    if (tsi_backend_of(objects->location)->is_remote) {
        return take_remote(hold, path, waits, error);
    }
    return waits ? take_lease(hold, error) : take_array(hold, error);
}

// A deletion through a lock that is gone looks like that of a missing file.
static tess_status
put_under_hold(struct tsi_hold *hold, const char *key, struct tsi_span content, const char *tag,
               struct tsi_error *error)
{
    if (!hold->lease.is_taken) {
        return tsi_objects_put(&hold->objects, key, content, tag, error);
    }
    const tess_status status =
        tsi_disk_put_through(&hold->objects, hold->lease.lock, key, content, tag, error);
    return (status != TESS_OK || content.data == NULL) && tsi_lease_is_lost(&hold->lease)
               ? lose(hold, error)
               : status;
}

tess_status
tsi_hold_put(struct tsi_hold *hold, struct tsi_span content, struct tsi_error *error)
{
    if (hold->is_missing && content.data == NULL) {
        return TESS_OK;
    }
    const char *tag = hold->is_missing ? "*" : "";
    if (tsi_backend_of(hold->objects.location)->is_remote) {
        // A server that refuses the tag which it goes on giving cannot compare tags.
        tag = strcmp(hold->tag, hold->refused_tag) != 0 && content.data != NULL ? hold->tag : "";
        memcpy(hold->refused_tag, hold->tag, sizeof hold->tag);
        const tess_status status = tsi_server_fence_check(&hold->objects, error);
        if (status != TESS_OK || content.data != NULL) {
            return status == TESS_OK
                       ? tsi_conditions_put(&hold->objects, hold->key, content, tag, error)
                       : status;
        }
    }
    return put_under_hold(hold, hold->key, content, tag, error);
}

tess_status
tsi_hold_put_beside(struct tsi_hold *hold, const char *key, struct tsi_span content,
                    struct tsi_error *error)
{
    return put_under_hold(hold, key, content, "", error);
}

void
tsi_hold_give(struct tsi_hold *hold)
{
    tsi_lease_give(&hold->lease);
    tsi_disk_close(&hold->folder);
    tsi_file_lock_give(&hold->lock);
    if (hold->claim == 0) {
        return;
    }
    tsi_lock_take(TSI_LOCK_CLAIMS);
    for (size_t i = 0; i < claims.count; i++) {
        if (claims.items[i].number == hold->claim) {
            const struct claim last = tsi_vec_pop(&claims);
            claims.items[i] = last;
        }
    }
    if (claims.count == 0) {
        tsi_vec_fini(&claims);
    }
    tsi_lock_give(TSI_LOCK_CLAIMS);
    hold->claim = 0;
}
