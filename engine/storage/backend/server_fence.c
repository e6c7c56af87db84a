// SPDX-License-Identifier: Apache-2.0
//
// The fence is a small object that exists while the write lasts, or its claim (claim.h). A task
// reads the ETag of its chunk, then finds the fence, and then writes on the condition of that ETag.
// The ETag is therefore from before the end of the write.
//
// Most writes create their objects. After a process has found one missing, it saves both requests
// for a second, and writes on the condition that the object is missing.

#include "engine/storage/backend/server_fence.h"

#include <stdatomic.h>
#include <string.h>
#include <time.h>

#include "engine/base/clock.h"
#include "engine/storage/backend/claim.h"
#include "engine/storage/backend/fence.h"

#define TRUST_NS TSI_SECOND

enum { SLOTS = 256, ROUNDS_MAX = 20 };

// What this process has learned of a write. It only saves requests, so writes may share a slot.
static struct memory {
    _Atomic uint64_t fence;
    _Atomic uint64_t creates_until_ns;
    _Atomic uint64_t unconditional_fence; // whose server has refused a condition that was true
    _Atomic uint64_t creating_fence;      // whose objects are all expected to be new
    _Atomic uint64_t next_check_ns;       // of that
} memories[SLOTS];

// Unlike tsi_clock_ns(), this counts the time for which the process was suspended.
static uint64_t
now_ns(void)
{
    struct timespec now = {0};
    (void)clock_gettime(CLOCK_BOOTTIME, &now);
    return (uint64_t)now.tv_sec * TSI_SECOND + (uint64_t)now.tv_nsec;
}

// Some servers forbid names that start with a dot.
static const char *
key_of(char name[TSI_FENCE_NAME_MAX], uint64_t number)
{
    return tsi_fence_name(name, number) + 1;
}

tess_status
tsi_server_fence_open(const struct tsi_objects *objects, uint64_t number, struct tsi_error *error)
{
    char name[TSI_FENCE_NAME_MAX];
    const struct tsi_span content = {(const unsigned char *)"\n", 1};
    return tsi_objects_put(objects, key_of(name, number), content, "", error);
}

tess_status
tsi_server_fence_close(const struct tsi_objects *objects, uint64_t number, struct tsi_error *error)
{
    char name[TSI_FENCE_NAME_MAX];
    return tsi_objects_put(objects, key_of(name, number), (struct tsi_span){0}, "", error);
}

// `tag` becomes "*" if the object is missing, and "" if the server gives no usable ETag.
static tess_status
read_tag(const struct tsi_objects *objects, const char *key, char tag[TSI_OBJECTS_TAG_MAX],
         struct tsi_error *error)
{
    unsigned char byte = 0;
    struct tsi_get get = {
        .key = key, .is_range = true, .may_be_short = true, .bytes = 1, .into = &byte, .tag = tag};
    tag[0] = '\0';
    const tess_status status = tsi_objects_get(objects, &get, 1, error);
    if (get.is_missing) {
        memcpy(tag, "*", sizeof "*");
    }
    return status == TESS_EFORMAT ? TESS_OK : status; // a damaged object can be replaced
}

tess_status
tsi_server_fence_check(const struct tsi_objects *objects, struct tsi_error *error)
{
    char name[TSI_FENCE_NAME_MAX];
    char tag[TSI_OBJECTS_TAG_MAX];
    if (objects->location->fence == 0) {
        return TESS_OK;
    }
    const char *key = key_of(name, objects->location->fence);
    tess_status status = read_tag(objects, key, tag, error);
    bool is_open = strcmp(tag, "*") != 0;
    if (status == TESS_OK && !is_open) {
        status = tsi_claim_admits(objects, objects->location->fence, &is_open, error);
    }
    return status == TESS_OK && !is_open
               ? tsi_error_set(error, TESS_EIO,
                               "another writer has taken over, the write has ended, or this is not "
                               "the client's server")
               : status;
}

// `refused` has the condition that the server has refused in the last round, and gets this one's.
static tess_status
look_and_put(const struct tsi_objects *objects, const char *key, struct tsi_span content,
             char refused[TSI_OBJECTS_TAG_MAX], struct tsi_error *error)
{
    const uint64_t fence = objects->location->fence;
    struct memory *memory = &memories[fence / 2 % SLOTS];
    const uint64_t start_ns = now_ns();
    char tag[TSI_OBJECTS_TAG_MAX] = "";
    tess_status status = atomic_load(&memory->unconditional_fence) != fence
                             ? read_tag(objects, key, tag, error)
                             : TESS_OK;
    const bool is_missing = strcmp(tag, "*") == 0;
    if (status != TESS_OK || (is_missing && content.data == NULL)) {
        return status;
    }
    status = tsi_server_fence_check(objects, error);
    if (status != TESS_OK) {
        return status;
    }
    if (tag[0] != '\0' && strcmp(tag, refused) == 0) {
        // A server may know conditional uploads and no conditional removals.
        if (content.data != NULL) {
            atomic_store(&memory->unconditional_fence, fence);
        }
        tag[0] = '\0';
    }
    atomic_store(&memory->fence, fence);
    atomic_store(&memory->creates_until_ns, strcmp(tag, "*") == 0 ? start_ns + TRUST_NS : 0);
    memcpy(refused, tag, sizeof tag);
    return tsi_objects_put(objects, key, content, tag, error);
}

// A large object is not sent on the chance that it is new.
static bool
expects_creation(uint64_t fence, struct tsi_span content)
{
    const struct memory *memory = &memories[fence / 2 % SLOTS];
    return content.data != NULL && content.bytes <= TSI_OBJECTS_PART_BYTES_MIN &&
           atomic_load(&memory->fence) == fence &&
           now_ns() < atomic_load(&memory->creates_until_ns);
}

void
tsi_server_fence_expect_creations(uint64_t number)
{
    struct memory *memory = &memories[number / 2 % SLOTS];
    atomic_store(&memory->next_check_ns, now_ns() + TRUST_NS);
    atomic_store(&memory->creating_fence, number);
}

// Returns TESS_RUNNING if the object exists. One task a second looks whether the write may go on.
static tess_status
create(const struct tsi_objects *objects, const char *key, struct tsi_span content,
       struct tsi_error *error)
{
    struct memory *memory = &memories[objects->location->fence / 2 % SLOTS];
    const uint64_t start_ns = now_ns();
    uint64_t due_ns = atomic_load(&memory->next_check_ns);
    const bool checks =
        start_ns >= due_ns &&
        atomic_compare_exchange_strong(&memory->next_check_ns, &due_ns, start_ns + TRUST_NS);
    tess_status status = checks ? tsi_server_fence_check(objects, error) : TESS_OK;
    status = status == TESS_OK ? tsi_objects_put(objects, key, content, "*", error) : status;
    if (status != TESS_OK) {
        atomic_store(&memory->creating_fence, 0);
    }
    return status;
}

tess_status
tsi_server_fence_put(const struct tsi_objects *objects, const char *key, struct tsi_span content,
                     struct tsi_error *error)
{
    const uint64_t fence = objects->location->fence;
    if (fence == 0 || !tsi_backend_of(objects->location)->is_remote) {
        return tsi_objects_put(objects, key, content, "", error);
    }
    struct tsi_objects lenient = *objects;
    char refused[TSI_OBJECTS_TAG_MAX] = "";
    tess_status status = TESS_RUNNING;
    lenient.may_ignore_condition = true;
    if (content.data != NULL && atomic_load(&memories[fence / 2 % SLOTS].creating_fence) == fence) {
        status = create(&lenient, key, content, error);
    } else if (expects_creation(fence, content)) {
        status = tsi_objects_put(&lenient, key, content, "*", error);
    }
    for (int round = 0; status == TESS_RUNNING && round < ROUNDS_MAX; round++) {
        status = look_and_put(&lenient, key, content, refused, error);
    }
    return status == TESS_RUNNING
               ? tsi_error_set(error, TESS_EIO, "other writers keep changing %s", key)
               : status;
}
