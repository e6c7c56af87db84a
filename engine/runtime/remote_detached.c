// SPDX-License-Identifier: Apache-2.0
//
// Jobs whose chunks stay with the workers for this session: those that it keeps, and detached ones
// of other sessions that it asks for. A detached job may fail after it was attached to, when nobody
// waits for it; then the reason is kept with it, and whoever uses its chunks gets that.

#include <stdio.h>

#include "engine/base/memory.h"
#include "engine/program/codec.h"
#include "engine/runtime/remote.h"

#define LOSS(why)                                                                                  \
    {                                                                                              \
        why,                                                                                       \
        {                                                                                          \
            .status = TESS_ELOST,                                                                  \
            .text = "compute: " why ", and the chunks are lost; " TSI_PERSIST_AGAIN                \
        }                                                                                          \
    }

static const struct {
    const char *why;
    struct tsi_error error;
} losses[] = {
    [TSI_REMOTE_SCHEDULER_GONE] =
        LOSS("the scheduler that held a persisted array of this session is gone"),
    [TSI_REMOTE_BROKEN] = LOSS("the scheduler that held a persisted array of this session is gone "
                               "or has dropped this client"),
    [TSI_REMOTE_DROPPED] = LOSS("the scheduler has dropped this client with its persisted arrays"),
    [TSI_REMOTE_SUSPENDED] =
        LOSS("this client lost its connection and its persisted arrays while it was suspended"),
};

const char *
tsi_remote_why_lost(const struct tsi_remote *remote)
{
    return losses[remote->loss].why;
}

const struct tsi_error *
tsi_remote_kept_lost(const struct tsi_remote *remote)
{
    return &losses[remote->loss].error;
}

uint64_t
tsi_remote_name_job(const struct tsi_remote *remote, uint32_t number)
{
    return (uint64_t)(atomic_load(&remote->life) - 1) << 32 | number;
}

bool
tsi_remote_has_lost(const struct tsi_remote *remote, uint64_t job)
{
    return job >> 32 != atomic_load(&remote->life) - 1;
}

bool
tsi_remote_number_kept(const struct tsi_remote *remote, struct tsi_program *program, uint32_t *life)
{
    const uint32_t now = atomic_load(&remote->life);
    *life = 0;
    for (int i = 0; i < program->op_count; i++) {
        struct tsi_chunk_op *op = &program->ops[i];
        if (op->work != TSI_WORK_KEPT) {
            continue;
        }
        if (tsi_remote_has_lost(remote, op->kept.job)) {
            return false;
        }
        op->kept.job &= UINT32_MAX;
        *life = now;
    }
    return true;
}

struct tsi_remote_kept *
tsi_remote_find_kept(const struct tsi_remote *remote, uint32_t number)
{
    for (size_t i = 0; i < remote->kept.count; i++) {
        if (remote->kept.items[i].number == number) {
            return &remote->kept.items[i];
        }
    }
    return NULL;
}

bool
tsi_remote_keeps(const struct tsi_remote *remote, uint32_t number)
{
    return tsi_remote_find_kept(remote, number) != NULL;
}

bool
tsi_remote_keep(struct tsi_remote *remote, uint32_t number, uint64_t token)
{
    return tsi_remote_keeps(remote, number) ||
           tsi_vec_push(&remote->kept,
                        ((struct tsi_remote_kept){.number = number, .token = token}));
}

void
tsi_remote_forget(struct tsi_remote *remote, uint32_t number)
{
    struct tsi_remote_kept *kept = tsi_remote_find_kept(remote, number);
    if (kept != NULL) {
        tsi_remote_drop_stashes(remote, kept);
        tsi_free(kept->error);
        *kept = tsi_vec_last(&remote->kept);
        remote->kept.count--;
    }
}

void
tsi_remote_lose_kept(struct tsi_remote *remote)
{
    atomic_fetch_add(&remote->life, 1);
    while (remote->kept.count > 0) {
        tsi_remote_forget(remote, remote->kept.items[0].number);
    }
}

// A job that a scheduler does not know any more has no number there.
static struct tsi_remote_kept *
find_ended(const struct tsi_remote *remote, const struct tsi_message *message)
{
    for (size_t i = 0; i < remote->kept.count; i++) {
        struct tsi_remote_kept *kept = &remote->kept.items[i];
        if (message->job_ended.job == TSI_JOB_NONE ? kept->token == message->job_ended.token
                                                   : kept->number == message->job_ended.job) {
            return kept;
        }
    }
    return NULL;
}

void
tsi_remote_kept_failed(struct tsi_remote *remote, const struct tsi_message *message)
{
    struct tsi_remote_kept *kept = find_ended(remote, message);
    if (kept == NULL || message->job_ended.status == TESS_OK || kept->error != NULL) {
        return;
    }
    // One that came back without its journal knows none of them, and gives their numbers to others.
    if (message->job_ended.job == TSI_JOB_NONE && message->job_ended.status == TESS_ECONNECT) {
        tsi_remote_lose_kept(remote);
        return;
    }
    // Without memory for it the scheduler says that there is no such job.
    kept->error = tsi_alloc(sizeof *kept->error);
    if (kept->error != NULL) {
        tsi_error_set(kept->error, message->job_ended.status, "%s", message->job_ended.text);
    }
}

const struct tsi_error *
tsi_remote_kept_error(const struct tsi_remote *remote, const struct tsi_program *program)
{
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        const struct tsi_remote_kept *kept =
            op->work == TSI_WORK_KEPT ? tsi_remote_find_kept(remote, (uint32_t)op->kept.job) : NULL;
        if (kept != NULL && kept->error != NULL) {
            return kept->error;
        }
    }
    return NULL;
}

static void
ask(struct tsi_remote *remote, uint64_t token)
{
    struct tsi_message message = {.type = TSI_MESSAGE_ATTACH, .claim = {.token = token}};
    tsi_remote_send(remote, &message); // while there is no scheduler, it is sent when one is back
}

void
tsi_remote_attach(struct tsi_remote *remote, struct tess_future *future, uint64_t token)
{
    const struct tsi_remote_attach wanted = {token, future};
    tsi_remote_return(remote);
    if (!tsi_vec_push(&remote->attaches, wanted)) {
        tsi_future_end(future, TESS_ENOMEM, "out of memory");
        tsi_future_unref(future);
        return;
    }
    ask(remote, token);
}

void
tsi_remote_attach_again(struct tsi_remote *remote)
{
    for (size_t i = 0; i < remote->attaches.count; i++) {
        ask(remote, remote->attaches.items[i].token);
    }
}

// Takes one that was asked for off the list; NULL if there is none.
static struct tess_future *
take(struct tsi_remote *remote, uint64_t token)
{
    for (size_t i = 0; i < remote->attaches.count; i++) {
        struct tess_future *future = remote->attaches.items[i].future;
        if (remote->attaches.items[i].token == token) {
            remote->attaches.items[i] = tsi_vec_last(&remote->attaches);
            remote->attaches.count--;
            return future;
        }
    }
    return NULL;
}

void
tsi_remote_attach_fail(struct tsi_remote *remote, tess_status status, const char *text)
{
    while (remote->attaches.count > 0) {
        struct tess_future *future = take(remote, remote->attaches.items[0].token);
        tsi_future_end(future, status, text);
        tsi_future_unref(future);
    }
}

void
tsi_remote_attached(struct tsi_remote *remote, const struct tsi_message *message)
{
    struct tsi_error error = {.status = TESS_OK};
    struct tess_future *future = take(remote, message->program.token);
    if (future == NULL) {
        return;
    }
    tess_status status = tsi_program_decode(message->program.bytes, message->program.count,
                                            &future->plan.program, &error);
    if (status == TESS_OK &&
        !tsi_remote_keep(remote, message->program.job, message->program.token)) {
        status = tsi_error_set(&error, TESS_ENOMEM, "out of memory");
    }
    if (status == TESS_OK) { // it may be one that this session has published and released
        tsi_remote_find_kept(remote, message->program.job)->is_released = false;
    }
    tsi_future_set_job(future, tsi_remote_name_job(remote, message->program.job));
    tsi_future_end(future, status, error.text);
    tsi_future_unref(future);
}

bool
tsi_remote_not_attached(struct tsi_remote *remote, const struct tsi_message *message)
{
    struct tess_future *future =
        message->job_ended.job == TSI_JOB_NONE ? take(remote, message->job_ended.token) : NULL;
    if (future == NULL) {
        return false;
    }
    tsi_future_end(
        future, message->job_ended.status != TESS_OK ? message->job_ended.status : TESS_EPROTOCOL,
        message->job_ended.text);
    tsi_future_unref(future);
    return true;
}
