// SPDX-License-Identifier: Apache-2.0
//
// Messages to events. What a frame says is checked here only as far as the core does not: who it is
// from, and whether that one may say such a thing. Frames that break a rule are dropped and
// counted.

#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/program/codec.h"
#include "scheduler/daemon/loop.h"

enum { MESSAGES_PER_TURN = 1000 };

void
tsi_loop_event(struct tsi_loop *loop, struct tsi_sched_event *event)
{
    event->now_ns = tsi_clock_ns();
    tsi_recorder_event(loop->recorder, event);
    tsi_sched_step(loop->sched, event);
}

void
tsi_loop_refuse_job(struct tsi_loop *loop, uint32_t peer, uint64_t token, tess_status status,
                    const char *text)
{
    struct tsi_member *member = tsi_members_by_peer(loop, peer);
    struct tsi_message message = {
        .type = TSI_MESSAGE_JOB_ENDED,
        .job_ended = {.job = TSI_JOB_NONE, .token = token, .status = status, .text = text}};
    if (member != NULL) {
        tsi_loop_send(loop, member, &message);
    }
}

static void
refuse_job(struct tsi_loop *loop, const struct tsi_member *member, uint64_t token,
           tess_status status, const char *text)
{
    tsi_loop_refuse_job(loop, member->peer, token, status, text);
}

static struct tsi_daemon_job *
keep_job(struct tsi_loop *loop, const struct tsi_message *message)
{
    struct tsi_daemon_job *job = tsi_calloc(1, sizeof *job);
    unsigned char *bytes = tsi_alloc(message->submit.count + 1);
    if (job == NULL || bytes == NULL) {
        tsi_free(job);
        tsi_free(bytes);
        return NULL;
    }
    memcpy(bytes, message->submit.bytes, message->submit.count);
    job->bytes = bytes;
    job->count = message->submit.count;
    job->token = message->submit.token;
    job->detached = message->submit.detached;
    job->start_ns = tsi_clock_ns();
    job->number = loop->next_job;
    return tsi_jobs_add(loop, job) ? job : NULL;
}

// A client that has not heard how its job ended.
static void
tell_past(struct tsi_loop *loop, const struct tsi_member *member, uint64_t token)
{
    for (size_t i = 0; i < loop->past.count; i++) {
        const struct tsi_past_job *past = &loop->past.items[i];
        if (past->token != token) {
            continue;
        }
        const bool is_lost = past->status == TESS_OK && past->kept;
        refuse_job(
            loop, member, token, is_lost ? TESS_ELOST : past->status,
            is_lost ? "compute: the chunks that the job had persisted were released, because its "
                      "client did not come back in time"
            : past->text != nullptr ? past->text
                                    : tess_status_text(past->status));
        return;
    }
    refuse_job(loop, member, token, TESS_ECONNECT,
               "compute: the scheduler was started again and does not know the job: it has no "
               "journal, or another one");
}

// The job is the member's from here on; it hears all that there is to tell of it. One that is sent
// again after its submission is not attached to its client by that.
static void
claim(struct tsi_loop *loop, struct tsi_member *member, uint64_t token, bool is_attached)
{
    // What happened before in this turn may have ended the job: then that is what there is to tell.
    tsi_loop_act(loop);
    struct tsi_daemon_job *job = tsi_jobs_by_token(loop, token);
    if (job == NULL) {
        tell_past(loop, member, token);
        return;
    }
    if (job->is_shared) {
        (void)tsi_shared_lend(job, member->peer);
        return;
    }
    // While its session was away, after a restart, another one may have attached to it.
    if (tsi_detached_is_gone(loop, member, job) ||
        (is_attached && tsi_detached_is_taken(loop, member, job))) {
        return;
    }
    tsi_log(TSI_LOG_INFO, "job claimed", "job=%u client=%u", job->number, member->peer);
    job->client = member->peer;
    job->keeper = member->peer;
    job->attached = is_attached ? member->peer : 0;
    struct tsi_sched_event event = {.kind = TSI_SCHED_JOB_CLAIMED, .peer = member->peer};
    event.job.job = job->number;
    if (!job->pending) {
        tsi_loop_event(loop, &event);
    }
}

void
tsi_loop_admit_job(struct tsi_loop *loop, struct tsi_daemon_job *job)
{
    struct tsi_sched_event event = {.kind = TSI_SCHED_JOB_SUBMITTED, .peer = job->client};
    event.job_submitted.token = job->token;
    event.job_submitted.program = job->program;
    event.job_submitted.detached = job->detached;
    event.job_submitted.job = job->number;
    event.job_submitted.home = tsi_locate_home(loop, job);
    tsi_watch_begin_job(&loop->watch, job);
    tsi_loop_event(loop, &event);
}

static void
submit(struct tsi_loop *loop, struct tsi_member *member, const struct tsi_message *message)
{
    struct tsi_error error;
    struct tsi_program *program = NULL;
    if (tsi_jobs_by_token(loop, message->submit.token) != NULL) {
        claim(loop, member, message->submit.token, false); // it was sent before, and is sent again
        return;
    }
    if (loop->draining) {
        refuse_job(loop, member, message->submit.token, TESS_ECONNECT,
                   "the scheduler is shutting down and takes no more jobs");
        return;
    }
    if (tsi_program_decode(message->submit.bytes, message->submit.count, &program, &error) !=
        TESS_OK) {
        tsi_error_prefix(&error, "the scheduler cannot read the program");
        refuse_job(loop, member, message->submit.token, error.status, error.text);
        return;
    }
    if (tsi_detached_is_too_large(loop, member, message, program)) {
        tsi_program_free(program);
        return;
    }
    struct tsi_daemon_job *job = keep_job(loop, message);
    if (job == NULL) {
        tsi_program_free(program);
        refuse_job(loop, member, message->submit.token, TESS_ENOMEM,
                   "the scheduler is out of memory");
        return;
    }
    job->program = program;
    job->client = member->peer;
    job->keeper = member->peer;
    job->pending = loop->has_journal;
    loop->next_job++;
    if (!job->pending) {
        tsi_loop_admit_job(loop, job);
    }
}

static void
taken(struct tsi_loop *loop, const struct tsi_member *member, const struct tsi_message *message)
{
    struct tsi_daemon_job *job = tsi_jobs_by_number(loop, message->taken.job);
    struct tsi_sched_event event = {.kind = TSI_SCHED_TARGETS_TAKEN, .peer = member->peer};
    event.targets_taken.job = message->taken.job;
    event.targets_taken.tasks = message->taken.tasks;
    event.targets_taken.count = message->taken.count;
    if (job != NULL && job->client == member->peer) {
        tsi_journal_note_taken(loop, job, message->taken.tasks, message->taken.count);
    }
    tsi_loop_event(loop, &event);
}

static void
release(struct tsi_loop *loop, const struct tsi_member *member, uint32_t number)
{
    struct tsi_daemon_job *job = tsi_jobs_by_number(loop, number);
    struct tsi_sched_event event = {.kind = TSI_SCHED_JOB_RELEASED, .peer = member->peer};
    event.job.job = number;
    if (job != NULL && job->is_shared) {
        tsi_shared_return(loop, job, member->peer);
    } else {
        tsi_loop_event(loop, &event);
    }
}

static void
amend(struct tsi_loop *loop, struct tsi_member *member, const struct tsi_message *message)
{
    struct tsi_daemon_job *job = tsi_jobs_by_token(loop, message->amend.token);
    if (job == NULL || job->pending) {
        struct tsi_message gone = {.type = TSI_MESSAGE_GONE,
                                   .job_ended = {.token = message->amend.token, .text = ""}};
        tsi_loop_send(loop, member, &gone);
        return;
    }
    struct tsi_sched_event event = {.kind = TSI_SCHED_JOB_AMENDED, .peer = member->peer};
    event.job_amended.job = job->number;
    event.job_amended.amendment = message->amend.amendment;
    job->keeper = member->peer;
    tsi_loop_event(loop, &event);
}

// False if a client may not send this.
static bool
from_client(struct tsi_loop *loop, struct tsi_member *member, const struct tsi_message *message)
{
    struct tsi_sched_event event = {.peer = member->peer};
    switch (message->type) {
    case TSI_MESSAGE_SUBMIT:
        submit(loop, member, message);
        return true;
    case TSI_MESSAGE_CLAIM:
        claim(loop, member, message->claim.token, true);
        return true;
    case TSI_MESSAGE_ATTACH:
        tsi_detached_attach(loop, member, message->claim.token);
        return true;
    case TSI_MESSAGE_CANCEL:
        event.kind = TSI_SCHED_JOB_CANCELLED;
        event.job.job = message->job.job;
        break;
    case TSI_MESSAGE_RELEASE:
        release(loop, member, message->job.job);
        return true;
    case TSI_MESSAGE_AMEND:
        amend(loop, member, message);
        return true;
    case TSI_MESSAGE_TAKEN:
        taken(loop, member, message);
        return true;
    case TSI_MESSAGE_ENDED: // a chunk that it cannot fetch
        if (message->ended.end != TSI_ATTEMPT_FETCH_FAILED) {
            return false;
        }
        if (member->unreached != message->ended.peer) {
            member->unreached = message->ended.peer;
            tsi_log(TSI_LOG_WARNING, "client cannot fetch", "peer=%u from=%u %s", member->peer,
                    message->ended.peer, message->ended.text);
        }
        event.kind = TSI_SCHED_ATTEMPT_ENDED;
        event.attempt = message->ended;
        break;
    default:
        return false;
    }
    tsi_loop_event(loop, &event);
    return true;
}

// What a worker has of earlier jobs. It drops those that are not known.
static void
holds(struct tsi_loop *loop, struct tsi_member *member, const struct tsi_message *message)
{
    const struct tsi_task_range *ranges = message->holds.ranges;
    for (size_t i = 0; i < message->holds.count; i++) {
        const struct tsi_holding *holding = &message->holds.items[i];
        const struct tsi_daemon_job *job = tsi_jobs_by_number(loop, holding->job);
        struct tsi_sched_event event = {.kind = TSI_SCHED_WORKER_HOLDS, .peer = member->peer};
        event.holds.job = holding->job;
        event.holds.ranges = ranges;
        event.holds.count = holding->range_count;
        ranges += holding->range_count;
        if (job != NULL && !job->pending && job->token == holding->token) {
            tsi_loop_event(loop, &event);
        } else {
            struct tsi_message drop = {.type = TSI_MESSAGE_DROP_JOB, .job = {.job = holding->job}};
            tsi_loop_send(loop, member, &drop);
        }
    }
    if (message->holds.count > 0) {
        tsi_log(TSI_LOG_INFO, "worker holds chunks", "peer=%u jobs=%zu ranges=%zu", member->peer,
                message->holds.count, message->holds.range_count);
    }
}

// False if a worker may not send this.
static bool
from_worker(struct tsi_loop *loop, struct tsi_member *member, const struct tsi_message *message)
{
    struct tsi_sched_event event = {.peer = member->peer};
    switch (message->type) {
    case TSI_MESSAGE_DONE:
        event.kind = TSI_SCHED_TASKS_DONE;
        event.done = message->done;
        tsi_watch_done(&loop->watch, member, &message->done);
        break;
    case TSI_MESSAGE_ENDED:
        event.kind = TSI_SCHED_ATTEMPT_ENDED;
        event.attempt = message->ended;
        break;
    case TSI_MESSAGE_COPIED:
        event.kind = TSI_SCHED_COPIED;
        event.copied = message->keys;
        break;
    case TSI_MESSAGE_DROPPED:
        event.kind = TSI_SCHED_DROPPED;
        event.dropped = message->keys;
        break;
    case TSI_MESSAGE_BLOCKED:
        event.kind = TSI_SCHED_WORKER_BLOCKED;
        event.is_blocked = message->is_blocked;
        break;
    case TSI_MESSAGE_LIMITED:
        event.kind = TSI_SCHED_WORKER_LIMITED;
        event.worker_limited.memory_bytes = message->limited.memory_bytes;
        tsi_members_set_limit(loop, member, message->limited.memory_bytes);
        break;
    case TSI_MESSAGE_HOLDS:
        holds(loop, member, message);
        return true;
    case TSI_MESSAGE_VITALS:
        return tsi_watch_vitals(&loop->watch, member, message);
    case TSI_MESSAGE_ANSWER:
        return tsi_operate_hear(loop, member, &message->body);
    case TSI_MESSAGE_DRAINING:
        event.kind = TSI_SCHED_WORKER_DRAINING;
        tsi_log(TSI_LOG_INFO, "worker drains", "peer=%u name=%s", member->peer, member->name);
        break;
    default:
        return false;
    }
    tsi_loop_event(loop, &event);
    return true;
}

// False if a guest may not send this.
static bool
from_guest(struct tsi_loop *loop, struct tsi_member *member, const struct tsi_message *message)
{
    if (message->type == TSI_MESSAGE_ASK && message->question.what >= TSI_ASK_SCHEDULER_LOG) {
        return tsi_operate_ask(loop, member, &message->question);
    }
    if (message->type == TSI_MESSAGE_ASK && message->question.what >= TSI_ASK_CANCEL_JOB) {
        tsi_stop_ask(loop, member, &message->question);
        return true;
    }
    if (message->type == TSI_MESSAGE_ASK) {
        tsi_watch_ask(loop, member, message->question);
        return true;
    }
    return message->type == TSI_MESSAGE_QUEUE && tsi_tasks_receive(loop, member, &message->body);
}

// The first message of a connection, or one that is not understood.
static bool
from_stranger(struct tsi_loop *loop, const struct tsi_route *route,
              const struct tsi_message *message, const struct tsi_error *error)
{
    if (error->status == TESS_EVERSION && message->type == TSI_MESSAGE_HELLO) {
        tsi_members_refuse(loop, route, &message->hello, error->text);
        return true;
    }
    if (error->status == TESS_OK && message->type == TSI_MESSAGE_RELAY) {
        return tsi_relaying_receive(loop, route, message);
    }
    if (error->status == TESS_OK && message->type == TSI_MESSAGE_OBITUARY) {
        tsi_members_bury(loop, &message->obituary);
        return true;
    }
    if (error->status != TESS_OK || message->type != TSI_MESSAGE_HELLO) {
        return false;
    }
    // It would not obey this scheduler. Whether there really is a newer one is for the connection
    // file to say, which is read at each probe: nobody's word alone ends a scheduler.
    if (message->epoch > loop->connection.epoch) {
        struct tsi_message refusal = {
            .type = TSI_MESSAGE_REFUSE,
            .refuse = {.status = TESS_ELOST, .text = "this scheduler has a lower epoch"}};
        tsi_loop_send_stranger(loop, route, &refusal);
        return true;
    }
    tsi_members_join(loop, route, &message->hello);
    return true;
}

static bool
from_member(struct tsi_loop *loop, struct tsi_member *member, const struct tsi_message *message)
{
    if (message->epoch != loop->connection.epoch || message->peer != member->peer) {
        return false;
    }
    tsi_members_confirm(loop, member);
    if (message->type == TSI_MESSAGE_GOODBYE) {
        tsi_members_leave(loop, member, true, "goodbye");
        return true;
    }
    if (member->role == TSI_ROLE_WORKER) {
        struct tsi_sched_event heard = {.kind = TSI_SCHED_WORKER_HEARD, .peer = member->peer};
        tsi_loop_event(loop, &heard);
    }
    if (message->type == TSI_MESSAGE_HEARTBEAT) {
        return true;
    }
    if (member->role == TSI_ROLE_GUEST) {
        return from_guest(loop, member, message);
    }
    return member->role == TSI_ROLE_WORKER ? from_worker(loop, member, message)
                                           : from_client(loop, member, message);
}

// What was damaged was left out by the decoder, and will be fetched.
static void
count_damage(struct tsi_loop *loop, const struct tsi_message *message)
{
    if (message->damaged > 0) {
        loop->damaged += message->damaged;
        tsi_log(TSI_LOG_WARNING, "damaged chunks", "type=%s peer=%u count=%u",
                tsi_message_name(message->type), message->peer, message->damaged);
    }
}

// Every frame is told at the level of debugging; warnings become fewer the more there are.
static void
drop_frame(struct tsi_loop *loop, const struct tsi_message *message, const char *why)
{
    const uint64_t count = ++loop->bad_frames;
    const bool is_power = (count & (count - 1)) == 0;
    tsi_log(is_power ? TSI_LOG_WARNING : TSI_LOG_DEBUG, "dropped a frame",
            "type=%s peer=%u bad_frames=%llu %s", tsi_message_name(message->type), message->peer,
            (unsigned long long)count, why);
}

static void
take_frame(struct tsi_loop *loop, const struct tsi_route *route, zmq_msg_t *frame)
{
    struct tsi_error error = {.status = TESS_OK};
    struct tsi_message message;
    const tess_status status = tsi_message_decode(zmq_msg_data(frame), zmq_msg_size(frame),
                                                  &loop->scratch, &message, &error);
    error.status = status;
    count_damage(loop, &message);
    struct tsi_member *member =
        tsi_net_is_own_route(route) ? tsi_members_by_route(loop, route) : NULL;
    const bool is_new = member == NULL || message.type == TSI_MESSAGE_HELLO;
    const bool ok = tsi_net_is_own_route(route) &&
                    (is_new ? from_stranger(loop, route, &message, &error)
                            : status == TESS_OK && from_member(loop, member, &message));
    if (!ok) {
        drop_frame(loop, &message, status != TESS_OK ? error.text : "out of place");
        member = tsi_net_is_own_route(route) ? tsi_members_by_route(loop, route) : NULL;
        if (member != NULL && status != TESS_OK) {
            tsi_members_count_bad(loop, member);
        }
    }
}

void
tsi_loop_receive(struct tsi_loop *loop)
{
    for (int i = 0; i < MESSAGES_PER_TURN; i++) {
        struct tsi_route route;
        zmq_msg_t frames[TSI_NET_FRAMES_MAX];
        const int count = tsi_net_receive(loop->socket, &route, frames, TSI_NET_FRAMES_MAX);
        if (count == 0) {
            loop->read_all_ns = tsi_clock_ns();
            return;
        }
        for (int k = 0; k < count; k++) {
            take_frame(loop, &route, &frames[k]);
        }
        tsi_net_close_frames(frames, count);
    }
}
