// SPDX-License-Identifier: Apache-2.0
//
// A lock is a fence (fence.h) whose name is derived from the key. A writer prepares a directory
// that contains its *token*, an empty file, and renames the directory to that name. This succeeds
// only if the name is free or has an empty directory, which is thereby removed. A lock is never
// renamed again, so its holder can write through it for exactly as long as nobody else has it.
//
// Breaking a lock is therefore always safe, and the term only avoids wasted work. A waiting writer
// measures the term on its own clock, from the moment at which it first sees the token.
//
// While a worker wants a lock, a copy of its token is in the fence of its write. The client finds
// the locks of suspended workers by these copies.

#include "engine/storage/backend/lease.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/gate.h"
#include "engine/base/number.h"
#include "engine/base/shared_fs.h"
#include "engine/storage/npy/npy_file.h"

#define LOCK_END ".lock" TSI_DISK_TEMPORARY_END
#define ENTERING (O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC)

enum { PAUSE_US_MIN = 100, PAUSE_US_MAX = 20000 };

// A token has four hexadecimal fields: the lock, the fence, a random number and the term.
enum { DIGITS = 16, FENCE_AT = 17, TERM_AT = 51, TOKEN_LENGTH = 59, TOKEN_MAX = 64 };

static bool
is_token(const char *name)
{
    return strlen(name) == TOKEN_LENGTH && strspn(name, "0123456789abcdef-") == TOKEN_LENGTH;
}

static uint64_t
field_of(const char *token, int at)
{
    return strtoull(token + at, NULL, 16);
}

static void
name_lock(char name[40], const char *digits)
{
    snprintf(name, 40, ".%.*s" LOCK_END, DIGITS, digits);
}

static void
note_token(void *token, const char *name)
{
    if (is_token(name)) {
        memcpy(token, name, TOKEN_LENGTH + 1);
    }
}

// Returns a descriptor of the lock, or −1 with errno. `token` is "" if the lock has none.
static int
open_lock(int directory, const char *name, char token[TOKEN_MAX])
{
    const int lock = tsi_shared_fs_open(directory, name, ENTERING, 0, NULL);
    token[0] = '\0';
    if (lock >= 0) {
        tsi_fence_list(lock, note_token, token);
    }
    return lock;
}

static bool
create_empty(int directory, const char *name)
{
    const int file = openat(directory, name, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    return file >= 0 && close(file) == 0;
}

static int
home_of(const struct tsi_lease *lease)
{
    return lease->fence >= 0 ? lease->fence : lease->parent;
}

static tess_status
fail_to_lock(const struct tsi_lease *lease, const char *key, struct tsi_error *error)
{
    const bool is_swept = lease->fence < 0 && (errno == ENOENT || errno == ESTALE);
    const tess_status status = tsi_npy_file_failed(error, "lock", key);
    return is_swept ? TESS_RUNNING : status;
}

static tess_status
prepare(struct tsi_lease *lease, const struct tsi_lease_request *request, struct tsi_error *error)
{
    char name[TSI_PATH_MAX];
    const tess_status status = tsi_disk_temporary(name, "", error);
    if (status != TESS_OK) {
        return status;
    }
    snprintf(lease->token, sizeof lease->token, "%016" PRIx64 "-%016" PRIx64 "-%.*s-%08" PRIx32,
             tsi_checksum(request->key, strlen(request->key)), request->fence, DIGITS, name + 1,
             request->term_ms);
    name_lock(lease->name, lease->token);
    name_lock(lease->draft, name + 1);
    if (request->fence != 0) {
        lease->fence = tsi_fence_enter(lease->parent, tsi_fence_name(name, request->fence), error);
        if (lease->fence < 0 || !create_empty(lease->fence, lease->token)) {
            return lease->fence < 0 ? TESS_EIO : fail_to_lock(lease, request->key, error);
        }
    }
    if (!tsi_fence_make(home_of(lease), request->directory->info.st_mode, lease->draft)) {
        const bool is_denied = errno == EACCES || errno == EROFS || errno == EPERM;
        tsi_npy_file_failed(error, "lock", request->key);
        return is_denied && lease->fence < 0 ? TESS_EACCESS : TESS_EIO;
    }
    lease->lock = openat(home_of(lease), lease->draft, ENTERING);
    return lease->lock >= 0 && create_empty(lease->lock, lease->token)
               ? TESS_OK
               : fail_to_lock(lease, request->key, error);
}

// The holder that a waiting writer has seen last.
struct rival {
    char token[TOKEN_MAX];
    uint64_t since_ns;
};

static bool
is_overdue(const struct rival *rival, const struct tsi_lease_request *request)
{
    if (rival->token[0] == '\0') {
        return tsi_clock_ns() - rival->since_ns > request->term_ms * TSI_MILLISECOND;
    }
    const bool is_twin = request->fence != 0 && field_of(rival->token, FENCE_AT) == request->fence;
    return (is_twin && request->displaces_twin) ||
           tsi_clock_ns() - rival->since_ns > field_of(rival->token, TERM_AT) * TSI_MILLISECOND;
}

static tess_status
break_if_overdue(const struct tsi_lease *lease, const struct tsi_lease_request *request,
                 struct rival *rival, struct tsi_error *error)
{
    char token[TOKEN_MAX];
    const int lock = open_lock(lease->parent, lease->name, token);
    if (lock < 0) {
        return errno == ENOENT || errno == ESTALE ? TESS_OK
                                                  : tsi_npy_file_failed(error, "open", lease->name);
    }
    if (strcmp(token, rival->token) != 0) {
        memcpy(rival->token, token, sizeof token);
        rival->since_ns = tsi_clock_ns();
    }
    const tess_status status = is_overdue(rival, request)
                                   ? tsi_fence_remove(lease->parent, lease->name, lock, NULL, error)
                                   : TESS_OK;
    close(lock);
    return status;
}

static bool
try_lock(struct tsi_lease *lease)
{
    lease->is_taken = renameat(home_of(lease), lease->draft, lease->parent, lease->name) == 0;
    return lease->is_taken;
}

static tess_status
wait_for_lock(struct tsi_lease *lease, const struct tsi_lease_request *request,
              struct tsi_error *error)
{
    const uint64_t start_ns = tsi_clock_ns();
    struct rival rival = {.since_ns = start_ns};
    for (int64_t pause_us = PAUSE_US_MIN; !try_lock(lease);
         pause_us = tsi_number_smaller(2 * pause_us, PAUSE_US_MAX)) {
        if (errno != ENOTEMPTY && errno != EEXIST) {
            return fail_to_lock(lease, request->key, error);
        }
        if (request->task != NULL && request->task->is_cancelled(request->task)) {
            return tsi_error_set(error, TESS_ECANCELLED, "cancelled");
        }
        if (tsi_clock_ns() - start_ns > TSI_LEASE_WAIT_MS * TSI_MILLISECOND) {
            return tsi_error_set(error, TESS_EIO, "other writers have held %s for %d seconds",
                                 request->key, TSI_LEASE_WAIT_MS / 1000);
        }
        const tess_status status = break_if_overdue(lease, request, &rival, error);
        if (status != TESS_OK) {
            return status;
        }
        usleep((useconds_t)pause_us);
    }
    return TESS_OK;
}

tess_status
tsi_lease_take(struct tsi_lease *lease, const struct tsi_lease_request *request,
               struct tsi_error *error)
{
    *lease = (struct tsi_lease){
        .is_begun = true, .parent = request->directory->descriptor, .fence = -1, .lock = -1};
    tess_status status = prepare(lease, request, error);
    if (status != TESS_OK || try_lock(lease)) {
        return status;
    }
    tsi_gate_pause();
    status = wait_for_lock(lease, request, error);
    tsi_gate_resume();
    return status;
}

bool
tsi_lease_is_lost(const struct tsi_lease *lease)
{
    char token[TOKEN_MAX] = "";
    tsi_fence_list(lease->lock, note_token, token);
    return strcmp(token, lease->token) != 0;
}

// If the lock has another holder by now, it is not empty and therefore stays.
void
tsi_lease_give(struct tsi_lease *lease)
{
    if (!lease->is_begun) {
        return;
    }
    if (lease->lock >= 0) {
        (void)unlinkat(lease->lock, lease->token, 0);
        close(lease->lock);
    }
    (void)(lease->is_taken ? unlinkat(lease->parent, lease->name, AT_REMOVEDIR)
                           : unlinkat(home_of(lease), lease->draft, AT_REMOVEDIR));
    if (lease->fence >= 0) {
        (void)unlinkat(lease->fence, lease->token, 0);
        close(lease->fence);
    }
    *lease = (struct tsi_lease){0};
}

// A lock without a token may be the same one, if another writer has begun to break it.
static tess_status
break_lock_of(int directory, const char *wanted, struct tsi_error *error)
{
    char name[40];
    char token[TOKEN_MAX];
    name_lock(name, wanted);
    const int lock = open_lock(directory, name, token);
    if (lock < 0) {
        return errno == ENOENT || errno == ESTALE ? TESS_OK
                                                  : tsi_npy_file_failed(error, "open", name);
    }
    const tess_status status = token[0] == '\0' || strcmp(token, wanted) == 0
                                   ? tsi_fence_remove(directory, name, lock, NULL, error)
                                   : TESS_OK;
    close(lock);
    return status;
}

tess_status
tsi_lease_close_fence(int directory, uint64_t number, struct tsi_error *error)
{
    char name[TSI_FENCE_NAME_MAX];
    struct tsi_arena arena = {0};
    struct tsi_names evicted = {.arena = &arena};
    tess_status status = tsi_fence_close(directory, tsi_fence_name(name, number), &evicted, error);
    for (size_t i = 0; i < evicted.list.count && status == TESS_OK; i++) {
        if (is_token(evicted.list.items[i])) {
            status = break_lock_of(directory, evicted.list.items[i], error);
        }
    }
    tsi_vec_fini(&evicted.list);
    tsi_arena_fini(&arena);
    return status;
}

static void
break_if_lock(void *directory, const char *name)
{
    if (name[0] == '.' && strlen(name) > DIGITS && strcmp(name + 1 + DIGITS, LOCK_END) == 0) {
        (void)tsi_fence_close(*(const int *)directory, name, NULL, NULL);
    }
}

void
tsi_lease_break_all(int directory)
{
    tsi_fence_list(directory, break_if_lock, &directory);
}
