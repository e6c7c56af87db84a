// SPDX-License-Identifier: Apache-2.0
//
// A file is held by flock(), which ends with its process and leaves nothing in the store. Writers
// replace files, so a lock counts only if the locked file still has the name. A missing file cannot
// be locked: it is created only if it is still missing.
//
// On a server the write is conditional on the ETag. Not every server honours that
// (conditions.h), so the threads of one process also exclude each other.

#include "engine/storage/backend/hold.h"

#include <errno.h>
#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/gate.h"
#include "engine/base/log.h"
#include "engine/storage/backend/conditions.h"
#include "engine/storage/lock.h"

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

// A file system without locks is written without them.
static bool
lock_file(struct tsi_disk_file *file, bool waits)
{
    const int how = LOCK_EX | (waits ? 0 : LOCK_NB);
    int result = 0;
    while ((result = flock(file->descriptor, how)) != 0 && errno == EINTR) {
    }
    if (result != 0 && errno == EBADF) {
        // NFS locks only files that are open for writing.
        char link[TSI_ACCESS_LINK_MAX];
        const int writable = open(tsi_access_link(link, file->descriptor), O_RDWR | O_CLOEXEC);
        if (writable >= 0) {
            close(file->descriptor);
            file->descriptor = writable;
            result = flock(writable, how);
        }
    }
    if (result == 0 || errno == EWOULDBLOCK) {
        return result == 0;
    }
    static atomic_bool has_warned;
    if (!atomic_exchange(&has_warned, true)) {
        tsi_log(TSI_LOG_WARNING, "no file locks",
                "cannot lock %s; concurrent writers to this store may lose each other's changes",
                file->name);
    }
    return true;
}

static tess_status
take_file(struct tsi_hold *hold, const char *path, bool waits, struct tsi_error *error)
{
    const int directory = hold->objects.root.descriptor;
    for (;; tsi_hold_give(hold)) {
        struct stat now;
        const tess_status status =
            tsi_disk_find(hold->objects.access, directory, path, &hold->file, error);
        hold->file.name = hold->key;
        hold->is_missing = !hold->file.is_open;
        if (hold->is_missing) {
            return status;
        }
        if (!lock_file(&hold->file, waits)) {
            return refuse(hold, error);
        }
        if (fstatat(directory, path, &now, 0) == 0 && now.st_ino == hold->file.info.st_ino) {
            return TESS_OK;
        }
    }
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
    tsi_gate_pause();
    while ((status = try_claim(claim)) == TESS_RUNNING && waits) {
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
    return tsi_backend_of(objects->location)->is_remote ? take_remote(hold, path, waits, error)
                                                        : take_file(hold, path, waits, error);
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
        if (content.data != NULL) {
            return tsi_conditions_put(&hold->objects, hold->key, content, tag, error);
        }
    }
    return tsi_objects_put(&hold->objects, hold->key, content, tag, error);
}

void
tsi_hold_give(struct tsi_hold *hold)
{
    if (hold->file.is_open) {
        // A child process may have a copy of the descriptor, so closing it is not enough.
        (void)flock(hold->file.descriptor, LOCK_UN);
        tsi_disk_close(&hold->file);
    }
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
