// SPDX-License-Identifier: Apache-2.0
//
// Whoever holds the lock writes all blocks whose turn has come. Other threads leave a copy of their
// block and go on. When memory for copies runs out they wait for the lock instead, so a slow disk
// slows the compute down.

#include "engine/storage/reorder.h"

#include <fcntl.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

#include "engine/storage/entry.h"
#include "engine/storage/npy/npy_file.h"

// The backlog that one arrival writes at most, since its thread may also serve the network.
#define TURN_BYTES ((size_t)128 << 20)

struct slot {
    atomic_bool has_arrived;
    atomic_bool is_waiting; // the other fields are set
    size_t bytes;
    unsigned char *copy; // NULL if the block is in the spool
    int64_t offset;
};

struct lane {
    void *context;
    struct slot *slots;
    int64_t count;
    int64_t written;
};

struct tsi_reorder {
    tsi_reorder_write *write;
    const char *path;
    size_t memory_bytes;
    TSI_VEC(struct lane) lanes;
    pthread_mutex_t lock; // of `written` and of what follows
    int spool;
    int64_t spool_bytes;
    struct tsi_error failure;
};

static atomic_size_t copied_bytes;

struct tsi_reorder *
tsi_reorder_new(tsi_reorder_write *write, const char *path, size_t memory_bytes)
{
    struct tsi_reorder *reorder = tsi_alloc(sizeof *reorder);
    if (reorder != NULL) {
        *reorder = (struct tsi_reorder){write, path, memory_bytes, .spool = -1};
        pthread_mutex_init(&reorder->lock, NULL);
    }
    return reorder;
}

static void
drop_copy(struct slot *slot)
{
    if (slot->copy != NULL) {
        tsi_free(slot->copy);
        slot->copy = NULL;
        copied_bytes -= slot->bytes;
    }
}

void
tsi_reorder_free(struct tsi_reorder *reorder)
{
    if (reorder == NULL) {
        return;
    }
    for (size_t i = 0; i < reorder->lanes.count; i++) {
        const struct lane *lane = &reorder->lanes.items[i];
        for (int64_t k = lane->written; k < lane->count; k++) {
            drop_copy(&lane->slots[k]);
        }
        tsi_free(lane->slots);
    }
    if (reorder->spool >= 0) {
        close(reorder->spool);
    }
    pthread_mutex_destroy(&reorder->lock);
    tsi_vec_fini(&reorder->lanes);
    tsi_free(reorder);
}

int
tsi_reorder_add_lane(struct tsi_reorder *reorder, int64_t count, void *context)
{
    const struct lane lane = {context, tsi_calloc((size_t)count, sizeof(struct slot)), count, 0};
    if (lane.slots == NULL || !tsi_vec_push(&reorder->lanes, lane)) {
        tsi_free(lane.slots);
        return -1;
    }
    return (int)reorder->lanes.count - 1;
}

// Returns NULL at the end, and after a failure.
static struct lane *
next_lane(const struct tsi_reorder *reorder)
{
    struct lane *next = NULL;
    double least = 1;
    for (size_t i = 0; i < reorder->lanes.count && reorder->failure.status == TESS_OK; i++) {
        struct lane *lane = &reorder->lanes.items[i];
        const double share = ((double)lane->written + 0.5) / (double)lane->count;
        if (share < least) {
            least = share;
            next = lane;
        }
    }
    return next;
}

static void
put_in_memory(const struct tsi_reorder *reorder, struct slot *slot, const unsigned char *data)
{
    const bool fits =
        atomic_fetch_add(&copied_bytes, slot->bytes) + slot->bytes <= reorder->memory_bytes;
    slot->copy = fits ? tsi_alloc(slot->bytes) : NULL;
    if (slot->copy == NULL) {
        copied_bytes -= slot->bytes;
        return;
    }
    memcpy(slot->copy, data, slot->bytes);
    slot->is_waiting = true;
}

static void
put_in_spool(struct tsi_reorder *reorder, struct slot *slot, const unsigned char *data)
{
    char name[TSI_PATH_MAX];
    struct tsi_error *error = &reorder->failure;
    if (reorder->spool < 0 && tsi_disk_temporary(name, reorder->path, error) == TESS_OK) {
        reorder->spool = open(name, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (reorder->spool < 0 || unlink(name) != 0) {
            tsi_npy_file_failed(error, "create", name);
        }
    }
    slot->offset = reorder->spool_bytes;
    reorder->spool_bytes += (int64_t)slot->bytes;
    slot->is_waiting =
        error->status == TESS_OK && tsi_npy_file_write(reorder->spool, reorder->path, slot->offset,
                                                       data, slot->bytes, error) == TESS_OK;
}

static bool
take_from_spool(struct tsi_reorder *reorder, struct slot *slot)
{
    slot->copy = tsi_alloc(slot->bytes);
    if (slot->copy == NULL) {
        tsi_entry_no_memory(&reorder->failure);
        return false;
    }
    copied_bytes += slot->bytes;
    const tess_status status = tsi_npy_file_read(reorder->spool, reorder->path, slot->offset,
                                                 slot->copy, slot->bytes, &reorder->failure);
    // A file system without holes gets the space back when the spool is closed.
    (void)!fallocate(reorder->spool, FALLOC_FL_PUNCH_HOLE | FALLOC_FL_KEEP_SIZE, slot->offset,
                     (off_t)slot->bytes);
    return status == TESS_OK;
}

// Writes the blocks that are due, up to about `budget` bytes. Returns the rest of the budget.
static size_t
write_waiting(struct tsi_reorder *reorder, size_t budget)
{
    while (budget > 0) {
        struct lane *lane = next_lane(reorder);
        if (lane == NULL || !lane->slots[lane->written].is_waiting) {
            break;
        }
        struct slot *slot = &lane->slots[lane->written++];
        if (slot->copy != NULL || take_from_spool(reorder, slot)) {
            reorder->write(lane->context, (struct tsi_span){slot->copy, slot->bytes},
                           &reorder->failure);
        }
        budget -= slot->bytes < budget ? slot->bytes : budget;
        drop_copy(slot);
    }
    return budget;
}

static tess_status
unlock(struct tsi_reorder *reorder, struct tsi_error *error)
{
    const tess_status status =
        reorder->failure.status != TESS_OK ? tsi_error_copy(error, &reorder->failure) : TESS_OK;
    pthread_mutex_unlock(&reorder->lock);
    return status;
}

// Writes a block without copying it. Returns false if it is early.
static bool
write_if_due(struct tsi_reorder *reorder, struct lane *lane, int64_t index, struct tsi_span block)
{
    if (next_lane(reorder) != lane || lane->written != index) {
        return false;
    }
    lane->written++;
    reorder->write(lane->context, block, &reorder->failure);
    return true;
}

tess_status
tsi_reorder_put(struct tsi_reorder *reorder, int lane, int64_t index, struct tsi_span block,
                struct tsi_error *error)
{
    struct lane *own = &reorder->lanes.items[lane];
    struct slot *slot = &own->slots[index];
    if (atomic_exchange(&slot->has_arrived, true)) {
        return TESS_OK;
    }
    if (pthread_mutex_trylock(&reorder->lock) == 0) {
        if (write_if_due(reorder, own, index, block)) {
            write_waiting(reorder, TURN_BYTES);
            return unlock(reorder, error);
        }
        pthread_mutex_unlock(&reorder->lock);
    }
    slot->bytes = block.bytes;
    put_in_memory(reorder, slot, block.data);
    if ((slot->is_waiting ? pthread_mutex_trylock : pthread_mutex_lock)(&reorder->lock) != 0) {
        return TESS_OK;
    }
    const size_t budget = write_waiting(reorder, TURN_BYTES);
    if (!slot->is_waiting && !write_if_due(reorder, own, index, block)) {
        put_in_spool(reorder, slot, block.data);
    }
    write_waiting(reorder, budget);
    return unlock(reorder, error);
}

tess_status
tsi_reorder_finish(struct tsi_reorder *reorder, struct tsi_error *error)
{
    pthread_mutex_lock(&reorder->lock);
    write_waiting(reorder, SIZE_MAX);
    if (next_lane(reorder) != NULL) {
        tsi_error_set(&reorder->failure, TESS_EINVAL, "some chunks have not been computed");
    }
    return unlock(reorder, error);
}
