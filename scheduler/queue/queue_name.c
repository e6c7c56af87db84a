// SPDX-License-Identifier: Apache-2.0
//
// Names are found by their checksum. One goes when nothing refers to it, but a function that has
// run stays, for its counters. Needs of resources may differ from call to call, so those do not.
//
// Calls of "tessera.pickled~X" prefer the runners that offer "tessera.pickled@X". Any runner takes
// them if X does not exist, or if it is a worker that has kept them waiting. Functions named
// "tessera.pickled#X" are bound (queue_near.c).

#include <stdio.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "scheduler/queue/queue_state.h"

#define PICKLED "tessera.pickled" // as in engine/task/runner.h
#define LEASE "tessera.lease:"
#define PATIENCE_NS TSI_SECOND

void
tsi_queue_name_wake(struct tsi_queue *queue, struct tsi_queue_name *name)
{
    if (!name->is_active) {
        name->is_active = true;
        TAILQ_INSERT_TAIL(&queue->active, name, of_active);
    }
}

struct tsi_queue_name *
tsi_queue_name_find(const struct tsi_queue *queue, const char *text)
{
    struct tsi_queue_name *name =
        tsi_queue_find(&queue->names, tsi_checksum(text, strlen(text) + 1) + TSI_VERB_CALL);
    return name != NULL && strcmp(name->text, text) == 0 ? name : NULL;
}

static bool
prefers_worker(const struct tsi_queue *queue, const struct tsi_queue_name *name)
{
    return name->preferred != NULL && queue->config.has_worker != NULL &&
           queue->config.has_worker(queue->config.context, name->preferred);
}

struct tsi_queue_name *
tsi_queue_name_offered(const struct tsi_queue *queue, const struct tsi_queue_name *name)
{
    char text[TSI_ORDER_NAME_MAX + 1];
    if (name->preferred == NULL) {
        return tsi_queue_name_find(queue, name->function);
    }
    snprintf(text, sizeof text, PICKLED "@%s", name->preferred);
    struct tsi_queue_name *own = tsi_queue_name_find(queue, text);
    if (own != NULL && own->runners.count > 0) {
        return own;
    }
    return prefers_worker(queue, name) ? NULL : tsi_queue_name_find(queue, PICKLED);
}

struct tsi_queue_name *
tsi_queue_name_overflow(const struct tsi_queue *queue, struct tsi_queue_name *name)
{
    if (name->impatient_ns == 0 && prefers_worker(queue, name)) {
        name->impatient_ns = queue->now_ns + PATIENCE_NS;
    }
    const bool is_due = name->impatient_ns != 0 && name->impatient_ns <= queue->now_ns;
    return is_due ? tsi_queue_name_find(queue, PICKLED) : NULL;
}

void
tsi_queue_name_free(struct tsi_queue_name *name)
{
    if (name != NULL) {
        tsi_vec_fini(&name->runners);
        tsi_vec_fini(&name->leases);
        tsi_free(name->needs);
        tsi_free(name);
    }
}

static struct tsi_queue_name *
new_name(uint8_t kind, const char *text)
{
    const size_t bytes = strlen(text) + 1;
    struct tsi_queue_name *name = tsi_calloc(1, sizeof *name + bytes);
    struct tsi_amounts needs;
    if (name == NULL) {
        return NULL;
    }
    memcpy(name->text, text, bytes);
    name->verb = kind;
    name->function =
        kind == TSI_VERB_CALL ? tsi_queue_resource_parse(name->text, &needs) : name->text;
    name->is_pickled = strncmp(name->function, PICKLED, strlen(PICKLED)) == 0;
    if (kind == TSI_VERB_CALL && name->is_pickled && name->function[strlen(PICKLED)] == '~') {
        name->preferred = name->function + strlen(PICKLED) + 1;
    }
    if (name->function == name->text) {
        name->is_bound = kind == TSI_VERB_CALL && name->is_pickled && text[strlen(PICKLED)] == '#';
        name->is_semaphore = kind == TSI_VERB_CALL && strncmp(text, LEASE, strlen(LEASE)) == 0;
        return name;
    }
    name->needs = tsi_alloc(sizeof needs);
    if (name->needs == NULL) {
        tsi_free(name);
        return NULL;
    }
    memcpy(name->needs, &needs, sizeof needs);
    return name;
}

struct tsi_queue_name *
tsi_queue_name(struct tsi_queue *queue, uint8_t verb, const char *text)
{
    const uint8_t kind = verb == TSI_VERB_RECEIVE  ? TSI_VERB_SEND
                         : verb == TSI_VERB_LOOKUP ? TSI_VERB_PUBLISH
                                                   : verb;
    const size_t bytes = strlen(text) + 1;
    const uint64_t key = tsi_checksum(text, bytes) + kind;
    struct tsi_queue_name *name = tsi_queue_find(&queue->names, key);
    if (name != NULL) {
        // Of two names with the same 64 bits the second finds no room.
        return strcmp(name->text, text) == 0 ? name : NULL;
    }
    name = new_name(kind, text);
    if (name == NULL || !tsi_map_put(&queue->names, key, (uintptr_t)name)) {
        tsi_queue_name_free(name);
        return NULL;
    }
    name->key = key;
    if (kind == TSI_VERB_CALL && !name->is_semaphore) {
        TAILQ_INSERT_TAIL(&queue->functions, name, of_functions);
    }
    tsi_queue_name_wake(queue, name);
    return name;
}

void
tsi_queue_name_rest(struct tsi_queue *queue, struct tsi_queue_name *name)
{
    name->is_active = false;
    name->impatient_ns = 0;
    TAILQ_REMOVE(&queue->active, name, of_active);
    if (name->open > 0 || name->runners.count > 0 || name->leases.count > 0 ||
        (name->needs == NULL && (name->duration_ns > 0 || name->keeps_counts))) {
        return;
    }
    if (name->verb == TSI_VERB_CALL && !name->is_semaphore) {
        TAILQ_REMOVE(&queue->functions, name, of_functions);
    }
    tsi_map_remove(&queue->names, name->key);
    tsi_queue_name_free(name);
}

static const char *
explain_wait(const struct tsi_queue *queue, const struct tsi_queue_name *name)
{
    if (name->counts[TESS_TICKET_READY] > 0 && name->needs != NULL) {
        return tsi_queue_resource_runners(queue, name) == 0 ? "a worker with its resources"
                                                            : "its resources or a runner";
    }
    if (name->counts[TESS_TICKET_READY] > 0) {
        return tsi_queue_resource_runners(queue, name) == 0 ? "a worker that offers it"
               : name->next_start_ns > queue->now_ns        ? "its rate limit"
                                                            : "runners: all are busy";
    }
    return name->counts[TESS_TICKET_DELAYED] > 0   ? "its time, or that of a retry"
           : name->counts[TESS_TICKET_BLOCKED] > 0 ? "the results of other tasks"
                                                   : NULL;
}

bool
tsi_queue_next_function(const struct tsi_queue *queue, const void **cursor,
                        struct tsi_queue_function *function)
{
    const struct tsi_queue_name *name = *cursor;
    name = name == NULL ? TAILQ_FIRST(&queue->functions) : TAILQ_NEXT(name, of_functions);
    if (name == NULL) {
        return false;
    }
    *cursor = name;
    *function =
        (struct tsi_queue_function){.name = name->text,
                                    .waits_for = explain_wait(queue, name),
                                    .runners = tsi_queue_resource_runners(queue, name),
                                    .waiting = name->open - name->counts[TESS_TICKET_RUNNING],
                                    .running = name->counts[TESS_TICKET_RUNNING],
                                    .done = name->done,
                                    .failed = name->failed,
                                    .retried = name->retried,
                                    .ready = name->counts[TESS_TICKET_READY],
                                    .duration_ns = name->duration_ns};
    return true;
}
