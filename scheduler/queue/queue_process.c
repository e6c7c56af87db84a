// SPDX-License-Identifier: Apache-2.0
//
// Processes, and the objects in their memory. A value names an object by a token, as it does a
// persisted array. Its holders are told to drop it when no value has that token any more.
//
// A holder announces an object after the result that names it, so a token that is unknown then is
// not needed. None of this is in the journal: holders repeat it to the next scheduler.

#include "engine/base/saturate.h"
#include "scheduler/queue/queue_state.h"

struct object {
    uint64_t bytes;
    TSI_VEC(uint64_t) holders; // the ids of processes, which may have left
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
        TAILQ_INIT(&process->runners);
    }
    runner->process = process;
    TAILQ_INSERT_TAIL(&process->runners, runner, of_process);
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

void
tsi_queue_process_release(struct tsi_queue *queue, uint64_t token)
{
    struct object *object = tsi_queue_find(&queue->objects, token);
    if (object == NULL) {
        return;
    }
    const struct tsi_queue_process *holder;
    for (size_t at = 0; (holder = tsi_queue_process_next(queue, token, &at)) != NULL;) {
        tell_to_drop(queue, holder, token);
    }
    tsi_map_remove(&queue->objects, token);
    free_object(object);
}

static void
remove_holder(struct object *object, uint64_t id)
{
    for (size_t i = object->holders.count; i-- > 0;) {
        if (object->holders.items[i] == id) {
            object->holders.items[i] = tsi_vec_last(&object->holders);
            object->holders.count--;
        }
    }
}

bool
tsi_queue_process_hear(struct tsi_queue *queue, const struct tsi_queue_peer *runner,
                       const struct tsi_note *note)
{
    const struct tsi_queue_process *process = runner->process;
    struct object *object = tsi_queue_find(&queue->objects, note->id);
    if (process == NULL) { // it repeats notes before it has joined, and all of them afterwards
        return true;
    }
    if (object != NULL) {
        remove_holder(object, process->id);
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
    }
    object->bytes = note->time_ns;
    return tsi_vec_push(&object->holders, process->id);
}

struct tsi_queue_process *
tsi_queue_process_next(const struct tsi_queue *queue, uint64_t token, size_t *at)
{
    const struct object *object = tsi_queue_find(&queue->objects, token);
    struct tsi_queue_process *holder = NULL;
    while (object != NULL && holder == NULL && *at < object->holders.count) {
        holder = tsi_queue_find(&queue->processes, object->holders.items[(*at)++]);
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
