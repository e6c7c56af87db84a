// SPDX-License-Identifier: Apache-2.0
//
// Processes, and the objects in their memory. A value names an object by a token, as it does a
// persisted array. Its holders are told to drop it when no value has that token any more.
//
// A holder announces an object after the result that names it, so a token that is unknown then is
// not needed. None of this is in the journal: holders repeat it to the next scheduler.

#include "engine/base/saturate.h"
#include "scheduler/queue/queue_state.h"

// A process that has left and joined again announces its objects anew.
struct holder {
    uint64_t id;
    uint32_t first_peer;
};

struct object {
    uint64_t bytes;
    uint64_t counted_bytes; // for each holder; one that cannot be copied may have no known size
    bool is_actor;
    TSI_VEC(struct holder) holders; // which may have left
};

bool
tsi_queue_process_join(struct tsi_queue *queue, struct tsi_queue_peer *runner, uint64_t id)
{
    struct tsi_queue_process *process = tsi_queue_find(&queue->processes, id);
    if (runner->process != NULL) {
        return true;
    }
    if (process == NULL) {
        process = tsi_calloc(1, sizeof *process);
        if (process == NULL || !tsi_map_put(&queue->processes, id, (uintptr_t)process)) {
            tsi_free(process);
            return false;
        }
        process->id = id;
        process->first_peer = runner->number;
        TAILQ_INIT(&process->runners);
    }
    runner->process = process;
    TAILQ_INSERT_TAIL(&process->runners, runner, of_process);
    tsi_queue_near_unbind(queue, runner);
    return true;
}

void
tsi_queue_process_leave(struct tsi_queue *queue, struct tsi_queue_peer *runner)
{
    struct tsi_queue_process *process = runner->process;
    if (process == NULL) {
        return;
    }
    TAILQ_REMOVE(&process->runners, runner, of_process);
    tsi_queue_near_leave(queue, runner);
    if (TAILQ_EMPTY(&process->runners)) {
        tsi_map_remove(&queue->processes, process->id);
        tsi_free(process);
    }
}

static void
free_object(struct object *object)
{
    tsi_vec_fini(&object->holders);
    tsi_free(object);
}

void
tsi_queue_process_fini(struct tsi_queue *queue)
{
    uint64_t key;
    uint64_t record;
    for (size_t cursor = 0; tsi_map_next(&queue->objects, &cursor, &key, &record);) {
        free_object((void *)(uintptr_t)record);
    }
    for (size_t cursor = 0; tsi_map_next(&queue->processes, &cursor, &key, &record);) {
        tsi_free((void *)(uintptr_t)record);
    }
    tsi_map_fini(&queue->objects);
    tsi_map_fini(&queue->processes);
}

// The runner that joined first is the least likely to leave before its process does.
static void
tell_to_drop(struct tsi_queue *queue, const struct tsi_queue_process *holder, uint64_t token)
{
    tsi_note_put(tsi_queue_peer_notes(queue, TAILQ_FIRST(&holder->runners)),
                 &(struct tsi_note){.kind = TSI_NOTE_OBJECT, .id = token});
}

static void
deduct(struct tsi_queue_process *holder, const struct object *object)
{
    holder->holdings.object_bytes -= object->counted_bytes;
    holder->holdings.actors -= object->is_actor ? 1 : 0;
}

void
tsi_queue_process_release(struct tsi_queue *queue, uint64_t token)
{
    struct object *object = tsi_queue_find(&queue->objects, token);
    if (object == NULL) {
        return;
    }
    struct tsi_queue_process *holder;
    for (size_t at = 0; (holder = tsi_queue_process_next(queue, token, &at)) != NULL;) {
        deduct(holder, object);
        tell_to_drop(queue, holder, token);
    }
    tsi_map_remove(&queue->objects, token);
    free_object(object);
}

static void
remove_holder(struct object *object, struct tsi_queue_process *process)
{
    for (size_t i = object->holders.count; i-- > 0;) {
        if (object->holders.items[i].id == process->id &&
            object->holders.items[i].first_peer == process->first_peer) {
            deduct(process, object);
            object->holders.items[i] = tsi_vec_last(&object->holders);
            object->holders.count--;
        }
    }
}

bool
tsi_queue_process_hear(struct tsi_queue *queue, const struct tsi_queue_peer *runner,
                       const struct tsi_note *note)
{
    struct tsi_queue_process *process = runner->process;
    struct object *object = tsi_queue_find(&queue->objects, note->id);
    if (process == NULL) { // it repeats notes before it has joined, and all of them afterwards
        return true;
    }
    if (object != NULL) {
        remove_holder(object, process);
    }
    if (note->number == 0) {
        return true;
    }
    if (tsi_map_get(&queue->kept, note->id) == NULL) {
        tell_to_drop(queue, process, note->id);
        return true;
    }
    if (object == NULL) {
        object = tsi_calloc(1, sizeof *object);
        if (object == NULL || !tsi_map_put(&queue->objects, note->id, (uintptr_t)object)) {
            tsi_free(object);
            return false;
        }
        object->counted_bytes = note->time_ns < TSI_OBJECT_ACTOR ? note->time_ns : 1;
        object->is_actor = note->time_ns == TSI_OBJECT_ACTOR;
    }
    object->bytes = object->is_actor ? 1 : note->time_ns;
    if (!tsi_vec_push(&object->holders, ((struct holder){process->id, process->first_peer}))) {
        return false;
    }
    process->holdings.object_bytes += object->counted_bytes;
    process->holdings.actors += object->is_actor ? 1 : 0;
    return true;
}

bool
tsi_queue_next_process(const struct tsi_queue *queue, size_t *cursor, uint32_t *peer,
                       struct tsi_queue_holdings *holdings)
{
    uint64_t key;
    uint64_t record;
    if (!tsi_map_next(&queue->processes, cursor, &key, &record)) {
        return false;
    }
    const struct tsi_queue_process *process = (void *)(uintptr_t)record;
    *peer = TAILQ_FIRST(&process->runners)->number;
    *holdings = process->holdings;
    return true;
}

struct tsi_queue_process *
tsi_queue_process_next(const struct tsi_queue *queue, uint64_t token, size_t *at)
{
    const struct object *object = tsi_queue_find(&queue->objects, token);
    struct tsi_queue_process *holder = NULL;
    while (object != NULL && holder == NULL && *at < object->holders.count) {
        const struct holder next = object->holders.items[(*at)++];
        holder = tsi_queue_find(&queue->processes, next.id);
        holder = holder != NULL && holder->first_peer == next.first_peer ? holder : NULL;
    }
    return holder;
}

uint32_t
tsi_queue_next_holder(const struct tsi_queue *queue, uint64_t token, size_t *at)
{
    const struct tsi_queue_process *holder = tsi_queue_process_next(queue, token, at);
    return holder != NULL ? TAILQ_FIRST(&holder->runners)->number : 0;
}

static void
weigh_value(struct tsi_queue *queue, const struct tsi_queue_value *value, bool is_bound,
            struct tsi_queue_process **first)
{
    struct tsi_take take = tsi_take_of(value->bytes, value->count);
    uint64_t token;
    while (value->has_kept && tsi_value_next(&take, TESS_VALUE_KEPT, &token)) {
        const struct object *object = tsi_queue_find(&queue->objects, token);
        struct tsi_queue_process *holder;
        for (size_t at = 0; (holder = tsi_queue_process_next(queue, token, &at)) != NULL;) {
            if (holder->weighing != queue->weighings) {
                holder->weighing = queue->weighings;
                holder->weight = 0;
                holder->next_weighed = *first;
                *first = holder;
            }
            holder->weight = tsi_saturate_add(holder->weight, object->bytes);
        }
        if (is_bound) {
            return;
        }
    }
}

struct tsi_queue_process *
tsi_queue_process_weigh(struct tsi_queue *queue, const struct tsi_queue_task *task)
{
    struct tsi_queue_process *first = NULL;
    queue->weighings++;
    weigh_value(queue, &task->value, task->name->is_bound, &first);
    for (size_t i = 0; i < task->input_count && !task->name->is_bound; i++) {
        weigh_value(queue, &task->inputs[i].input->value, false, &first);
    }
    return first;
}
