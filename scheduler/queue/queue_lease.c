// SPDX-License-Identifier: Apache-2.0
//
// Leases of semaphores. A call of "tessera.lease:NAME" is answered by the queue itself. Its two
// arguments are a request and an integer:
//
//     ACQUIRE, the most leases    true, as soon as there are fewer; the lease has the call's id
//     TRY, the most leases        the same, or false at once
//     RELEASE, an id              whether that lease has ended
//     COUNT, 0                    the number of leases
//
// A lease also ends with the connection of its caller, so leases are not in the journal. Callers
// give the requests that do not wait a higher priority than ACQUIRE.

#include "scheduler/queue/queue_state.h"

enum request { ACQUIRE, TRY, RELEASE, COUNT };

static bool
take_integer(struct tsi_take *take, uint64_t *value)
{
    const bool is_integer = tsi_take_u8(take) == TESS_VALUE_INT;
    *value = tsi_take_u64(take);
    return is_integer && !take->failed;
}

static void
answer(struct tsi_queue *queue, struct tsi_queue_task *task, tess_value_kind kind, int64_t number)
{
    const tess_value value = {.kind = kind, .integer = number};
    struct tsi_put *put = &queue->scratch;
    tsi_queue_task_end(queue, task,
                       tsi_value_put(put, &value, NULL) == TESS_OK
                           ? (struct tsi_note){.bytes = put->bytes, .count = put->count}
                           : tsi_note_failure(0, TESS_ENOMEM, "the scheduler is out of memory"));
    tsi_put_clear(put);
}

static void
remove_lease(struct tsi_queue_name *name, size_t at)
{
    name->leases.count--;
    memmove(name->leases.items + at, name->leases.items + at + 1,
            (name->leases.count - at) * sizeof *name->leases.items);
}

static bool
release(struct tsi_queue_name *name, uint64_t id)
{
    size_t at = 0;
    while (at < name->leases.count && name->leases.items[at].id != id) {
        at++;
    }
    const bool exists = at < name->leases.count;
    if (exists) {
        remove_lease(name, at);
    }
    return exists;
}

static void
grant(struct tsi_queue *queue, struct tsi_queue_name *name, struct tsi_queue_task *task)
{
    struct tsi_queue_peer *caller = tsi_queue_find(&queue->peers, task->watcher);
    if (caller == NULL) {
        tsi_queue_task_end(queue, task,
                           tsi_note_failure(0, TESS_ECONNECT, "its caller was not connected"));
    } else if (!tsi_vec_push(&name->leases, ((struct tsi_queue_lease){task->id, caller->number}))) {
        tsi_queue_task_end(queue, task,
                           tsi_note_failure(0, TESS_ENOMEM, "the scheduler is out of memory"));
    } else {
        caller->has_leased = true;
        answer(queue, task, TESS_VALUE_BOOL, 1);
    }
}

// Returns false if the task has to wait.
static bool
serve(struct tsi_queue *queue, struct tsi_queue_name *name, struct tsi_queue_task *task)
{
    struct tsi_take take = tsi_take_of(task->value.bytes, task->value.count);
    uint64_t request = 0;
    uint64_t number = 0;
    if (tsi_take_u8(&take) != TESS_VALUE_LIST || tsi_take_u32(&take) != 2 ||
        !take_integer(&take, &request) || !take_integer(&take, &number) || request > COUNT) {
        tsi_queue_task_end(queue, task,
                           tsi_note_failure(0, TESS_EINVAL, "it is no request for a lease"));
    } else if (request == RELEASE) {
        answer(queue, task, TESS_VALUE_BOOL, release(name, number) ? 1 : 0);
    } else if (request == COUNT) {
        answer(queue, task, TESS_VALUE_INT, (int64_t)name->leases.count);
    } else if (name->leases.count < number) {
        grant(queue, name, task);
    } else if (request == TRY) {
        answer(queue, task, TESS_VALUE_BOOL, 0);
    } else {
        return false;
    }
    return true;
}

void
tsi_queue_lease_serve(struct tsi_queue *queue, struct tsi_queue_name *name)
{
    while (name->ready != NULL && serve(queue, name, tsi_queue_first(name->ready))) {
    }
}

void
tsi_queue_lease_leave(struct tsi_queue *queue, uint32_t peer)
{
    uint64_t key;
    uint64_t record;
    for (size_t cursor = 0; tsi_map_next(&queue->names, &cursor, &key, &record);) {
        struct tsi_queue_name *name = (void *)(uintptr_t)record;
        for (size_t i = name->leases.count; i-- > 0;) {
            if (name->leases.items[i].holder == peer) {
                remove_lease(name, i);
                tsi_queue_name_wake(queue, name);
            }
        }
    }
}
