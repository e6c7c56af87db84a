// SPDX-License-Identifier: Apache-2.0
//
// Actions to messages. Sending never blocks; a member that cannot be reached, or for which more
// waits than may, leaves in the next probe, and what was meant for it is given to others by the
// core then.

#include <errno.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "scheduler/daemon/loop.h"

#define STRANGERS_BYTES_MAX ((uint64_t)1 << 20)

// Larger programs are not copied once more to be sent together with tasks.
#define PROGRAM_BYTES_LATER ((size_t)1 << 16)

// Puts the message into `out`; false, with errno set, if it cannot be.
static bool
encode(struct tsi_loop *loop, struct tsi_message *message)
{
    message->epoch = loop->connection.epoch;
    if (!tsi_message_encode(message, &loop->out)) {
        tsi_log(TSI_LOG_ERROR, "cannot send", "%s: out of memory or too large",
                tsi_message_name(message->type));
        errno = ENOMEM;
        return false;
    }
    return true;
}

void
tsi_loop_send_stranger(struct tsi_loop *loop, const struct tsi_route *route,
                       struct tsi_message *message)
{
    if (tsi_outbox_bytes(loop->strangers) < STRANGERS_BYTES_MAX) {
        (void)(encode(loop, message) && tsi_outbox_send(loop->strangers, loop->socket, route,
                                                        loop->out.bytes, loop->out.count));
    }
}

// The member cannot be told: errno says why.
static void
give_up(struct tsi_loop *loop, struct tsi_member *member)
{
    member->leaves_by = errno == EHOSTUNREACH ? "its connection broke"
                        : errno == EAGAIN     ? "it does not read what is sent to it"
                                              : "out of memory for a message to it";
    member->leaves_ns = tsi_clock_ns();
    loop->next_heartbeat_ns = 0; // probe soon
}

// Sends what was kept back for the member and, if `last` is not NULL, that after it, in few
// messages of the transport, each of which wakes the threads on its way once.
static void
send_all(struct tsi_loop *loop, struct tsi_member *member, const unsigned char *last,
         size_t last_count)
{
    const size_t bytes_all = member->later.bytes.count + last_count;
    const struct tsi_route *route = &member->route;
    struct tsi_later_parts parts = tsi_later_parts(&member->later, last, last_count);
    if (bytes_all > 0 && member->leaves_by == NULL &&
        !tsi_outbox_has_room(member->outbox, bytes_all)) {
        errno = EAGAIN;
        give_up(loop, member);
    }
    while (member->leaves_by == NULL && tsi_later_next_part(&parts)) {
        if (!tsi_outbox_send_part(member->outbox, loop->socket, route, parts.bytes, parts.count,
                                  parts.more)) {
            give_up(loop, member);
        }
        route = parts.more ? NULL : &member->route;
    }
    tsi_later_clear(&member->later);
}

void
tsi_loop_flush(struct tsi_loop *loop)
{
    for (size_t i = 0; i < loop->members.count; i++) {
        send_all(loop, loop->members.items[i], NULL, 0);
    }
    loop->later_due_ns = 0;
}

void
tsi_loop_send(struct tsi_loop *loop, struct tsi_member *member, struct tsi_message *message)
{
    message->peer = member->peer;
    if (member->leaves_by != NULL) {
        return;
    }
    if (encode(loop, message)) {
        send_all(loop, member, loop->out.bytes, loop->out.count);
    } else {
        give_up(loop, member);
    }
}

// Returns whether the message was kept back. Otherwise it was sent, or the member is leaving.
static bool
keep_back(struct tsi_loop *loop, struct tsi_member *member, struct tsi_message *message)
{
    message->peer = member->peer;
    if (member->leaves_by != NULL) {
        return false;
    }
    if (!encode(loop, message)) {
        give_up(loop, member);
        return false;
    }
    if (!tsi_later_put(&member->later, loop->out.bytes, loop->out.count, tsi_clock_ns())) {
        send_all(loop, member, loop->out.bytes, loop->out.count);
        return false;
    }
    return true;
}

void
tsi_loop_send_later(struct tsi_loop *loop, struct tsi_member *member, struct tsi_message *message)
{
    if (keep_back(loop, member, message) &&
        (loop->later_due_ns == 0 || member->later.due_ns < loop->later_due_ns)) {
        loop->later_due_ns = member->later.due_ns;
    }
}

// Sends the message when the core has no more actions, together with the member's others.
static void
send_in_turn(struct tsi_loop *loop, struct tsi_member *member, struct tsi_message *message)
{
    if (!member->has_news && !tsi_vec_push(&loop->news, member->peer)) {
        tsi_loop_send(loop, member, message);
        return;
    }
    member->has_news = true;
    (void)keep_back(loop, member, message);
}

static void
send_news(struct tsi_loop *loop)
{
    for (size_t i = 0; i < loop->news.count; i++) {
        struct tsi_member *member = tsi_members_by_peer(loop, loop->news.items[i]);
        if (member != NULL) {
            member->has_news = false;
            send_all(loop, member, NULL, 0);
        }
    }
    tsi_vec_clear(&loop->news);
}

static void
send_program(struct tsi_loop *loop, struct tsi_member *member,
             const struct tsi_sched_action *action)
{
    const struct tsi_daemon_job *job = tsi_jobs_by_number(loop, action->job);
    if (job != NULL) {
        struct tsi_message message = {
            .type = TSI_MESSAGE_PROGRAM,
            .program = {
                .job = action->job, .token = job->token, .bytes = job->bytes, .count = job->count}};
        // The first tasks of the job follow at once.
        if (job->count <= PROGRAM_BYTES_LATER) {
            tsi_loop_send_later(loop, member, &message);
        } else {
            tsi_loop_send(loop, member, &message);
        }
    }
}

static void
send_ready(struct tsi_loop *loop, struct tsi_member *member, const struct tsi_sched_action *action)
{
    enum { BATCH = 512 };
    struct tsi_ready_item items[BATCH];
    size_t sent = 0;
    while (sent < action->ready.count) {
        size_t count = 0;
        while (count < BATCH && sent < action->ready.count) {
            const struct tsi_sched_ready *item = &action->ready.items[sent++];
            items[count++] =
                (struct tsi_ready_item){item->task, item->peer, item->bytes, item->data};
        }
        struct tsi_message message = {
            .type = TSI_MESSAGE_READY,
            .ready = {.job = action->job,
                      .is_last = action->ready.is_last && sent == action->ready.count,
                      .costs = action->ready.costs,
                      .items = items,
                      .count = count}};
        tsi_loop_send(loop, member, &message);
    }
}

static bool
has_failed(const struct tsi_loop *loop, uint32_t number)
{
    const struct tsi_daemon_job *job = tsi_jobs_by_number(loop, number);
    return job != NULL && job->has_failed;
}

static const struct tsi_program *
program_of(const struct tsi_loop *loop, uint32_t number)
{
    const struct tsi_daemon_job *job = tsi_jobs_by_number(loop, number);
    return job != NULL ? job->program : NULL;
}

// Whether all chunks of the job together are so small that nobody misses their memory for a moment.
// The next job may need that of others at once, and have to take fresh pages for it, which costs
// many times what a message does.
static bool
is_small(const struct tsi_program *program)
{
    const uint64_t bytes_max = 65536;
    const int ops_max = 256; // since this is asked for every message that frees chunks
    uint64_t bytes = 0;
    if (program == NULL || program->op_count > ops_max) {
        return false;
    }
    for (int i = 0; i < program->op_count; i++) {
        const uint64_t chunk = tsi_chunk_op_bytes_max(&program->ops[i]);
        if (chunk > bytes_max || program->ops[i].task_count > bytes_max) {
            return false;
        }
        bytes += chunk * program->ops[i].task_count;
    }
    return bytes <= bytes_max;
}

static bool
are_of_small_job(const struct tsi_loop *loop, const struct tsi_keys *chunks)
{
    for (size_t i = 1; i < chunks->count; i++) {
        if (tsi_key_job(chunks->keys[i]) != tsi_key_job(chunks->keys[0])) {
            return false;
        }
    }
    return chunks->count > 0 && is_small(program_of(loop, tsi_key_job(chunks->keys[0])));
}

// Whether the job is nothing but chunks that its client has taken when it ends well: then it knew
// of the end before.
static bool
only_delivers(const struct tsi_loop *loop, uint32_t number)
{
    const struct tsi_program *program = program_of(loop, number);
    bool only = program != NULL;
    for (int i = 0; only && i < program->target_count; i++) {
        only = program->targets[i].mode == TSI_TARGET_DELIVER;
    }
    return only;
}

static void
send_ended(struct tsi_loop *loop, struct tsi_member *member, const struct tsi_sched_action *action)
{
    struct tsi_message message = {.type = TSI_MESSAGE_JOB_ENDED,
                                  .job_ended = {.job = action->job,
                                                .status = action->ended.status,
                                                .text = action->ended.text,
                                                .costs = action->ended.costs}};
    if (action->ended.status == TESS_OK && only_delivers(loop, action->job) &&
        is_small(program_of(loop, action->job))) {
        tsi_loop_send_later(loop, member, &message);
    } else {
        tsi_loop_send(loop, member, &message);
    }
}

// Workers that ask a client for its memory are sent away until it knows the job's number.
static void
send_accepted(struct tsi_loop *loop, struct tsi_member *member, struct tsi_message *message)
{
    const struct tsi_daemon_job *job = tsi_jobs_by_token(loop, message->accepted.token);
    if (job != NULL && is_small(job->program)) {
        tsi_loop_send_later(loop, member, message);
    } else {
        tsi_loop_send(loop, member, message);
    }
}

static void
act_for_client(struct tsi_loop *loop, struct tsi_member *member,
               const struct tsi_sched_action *action)
{
    struct tsi_message message = {.type = TSI_MESSAGE_NONE};
    switch (action->kind) {
    case TSI_SCHED_JOB_ACCEPTED:
        message.type = TSI_MESSAGE_ACCEPTED;
        message.accepted.token = action->accepted.token;
        message.accepted.job = action->job;
        send_accepted(loop, member, &message);
        break;
    case TSI_SCHED_TARGETS_READY:
        send_ready(loop, member, action);
        break;
    case TSI_SCHED_JOB_PROGRESS:
        message.type = TSI_MESSAGE_PROGRESS;
        message.progress.job = action->job;
        message.progress.done = action->progress.tasks_done;
        message.progress.total = action->progress.tasks_total;
        message.progress.workers = (uint32_t)action->progress.workers;
        tsi_loop_send(loop, member, &message);
        break;
    case TSI_SCHED_JOB_ENDED:
        send_ended(loop, member, action);
        break;
    default:
        break;
    }
}

static void
log_aside(const struct tsi_loop *loop, const struct tsi_member *member)
{
    const struct tsi_sched_worker_view view = tsi_sched_view_worker(loop->sched, member->peer);
    tsi_log(TSI_LOG_WARNING, "worker set aside", "peer=%u name=%s host=%s seconds=%.0f why=%s",
            member->peer, member->name, view.host, (double)view.aside_ns / TSI_SECOND,
            view.why_aside);
}

static void
act_for_worker(struct tsi_loop *loop, struct tsi_member *member,
               const struct tsi_sched_action *action)
{
    struct tsi_message message = {.type = TSI_MESSAGE_NONE};
    switch (action->kind) {
    case TSI_SCHED_SEND_PROGRAM:
        send_program(loop, member, action);
        return;
    case TSI_SCHED_ASSIGN:
        message.type = TSI_MESSAGE_ASSIGN;
        message.assign = action->assign;
        break;
    case TSI_SCHED_RETRACT:
        message.type = TSI_MESSAGE_RETRACT;
        message.retract = action->retract;
        break;
    case TSI_SCHED_FREE:
        message.type = TSI_MESSAGE_FREE;
        message.keys = action->free;
        if (are_of_small_job(loop, &action->free)) {
            tsi_loop_send_later(loop, member, &message);
        } else {
            send_in_turn(loop, member, &message); // an assignment usually follows
        }
        return;
    case TSI_SCHED_COPY:
        message.type = TSI_MESSAGE_COPY;
        message.copy = action->copy;
        break;
    case TSI_SCHED_DROP_JOB:
        message.type = TSI_MESSAGE_DROP_JOB;
        message.job.job = action->job;
        message.job.has_failed = has_failed(loop, action->job);
        if (is_small(program_of(loop, action->job))) {
            tsi_loop_send_later(loop, member, &message);
            return;
        }
        break;
    case TSI_SCHED_WORKER_DRAINED:
        message.type = TSI_MESSAGE_DRAINED;
        break;
    case TSI_SCHED_WORKER_SILENT:
        tsi_members_tell_silence(loop, member, action->is_silent);
        return;
    case TSI_SCHED_WORKER_ASIDE:
        log_aside(loop, member);
        return;
    default:
        return;
    }
    tsi_loop_send(loop, member, &message);
}

// The core gave the worker up: it is told, in case it still hears, and forgotten.
static void
drop_worker(struct tsi_loop *loop, struct tsi_member *member, const char *text)
{
    struct tsi_message message = {.type = TSI_MESSAGE_REFUSE,
                                  .refuse = {.status = TESS_ELOST, .text = text}};
    tsi_loop_send(loop, member, &message);
    tsi_members_leave(loop, member, false, text);
}

// Notes what becomes of a job, whether its client is still there or not.
static void
follow_job(struct tsi_loop *loop, const struct tsi_sched_action *action)
{
    struct tsi_daemon_job *job =
        action->kind == TSI_SCHED_JOB_ENDED ? tsi_jobs_by_number(loop, action->job) : NULL;
    if (job != NULL && !job->ended) {
        const tess_status status = action->ended.status;
        job->ended = true;
        job->has_failed =
            status != TESS_OK && status != TESS_ECANCELLED && status != TESS_EMEMLIMIT;
        tsi_job_log_end(&loop->job_log, job, action->ended.status, action->ended.costs.tasks_run,
                        action->ended.text);
        if (!only_delivers(loop, job->number)) { // its client waits for this end, and may look
            tsi_job_log_flush(&loop->job_log);
        }
        tsi_detached_note_end(job, action->ended.status, action->ended.text);
        if (action->ended.status == TESS_OK) {
            tsi_journal_note_ended(loop, job);
        }
    }
    if (action->kind == TSI_SCHED_JOB_DROPPED) {
        tsi_log(TSI_LOG_DEBUG, "job dropped", "job=%u", action->job);
    }
}

// Its client holds on to copies for a job that kept chunks, until it hears this.
static void
send_gone(struct tsi_loop *loop, const struct tsi_daemon_job *job,
          const struct tsi_sched_action *action)
{
    struct tsi_member *member = tsi_members_by_peer(loop, job->keeper);
    if (member == NULL || !job->ended || job->detached || !tsi_program_keeps(job->program)) {
        return;
    }
    struct tsi_message message = {
        .type = TSI_MESSAGE_GONE,
        .job_ended = {.job = job->number,
                      .token = job->token,
                      .status = action->program.status,
                      .text = action->program.text != NULL ? action->program.text : ""}};
    tsi_loop_send_later(loop, member, &message);
}

static void
act(struct tsi_loop *loop, const struct tsi_sched_action *action)
{
    follow_job(loop, action);
    tsi_watch_action(&loop->watch, action);
    if (action->kind == TSI_SCHED_JOB_DROPPED) {
        struct tsi_daemon_job *job = tsi_jobs_by_number(loop, action->job);
        if (job != NULL) {
            if (!job->ended) { // its client left before it could be told
                tsi_job_log_end(&loop->job_log, job, action->program.status,
                                action->program.tasks_run, NULL);
            } else if (job->detached && action->program.status != TESS_OK) {
                tsi_log(TSI_LOG_INFO, "result dropped", "status=%s job=%u",
                        tess_status_name(action->program.status), job->number);
            }
            if (job->is_shared) {
                tsi_detached_note_end(
                    job, action->program.status,
                    "chunks of the array were lost with a worker, and their inputs are gone");
            }
            send_gone(loop, job, action);
            tsi_journal_note_dropped(loop, job, action->program.status);
            tsi_jobs_free(loop, job);
        }
        return;
    }
    struct tsi_member *member = tsi_members_by_peer(loop, action->peer);
    if (member == NULL) {
        return;
    }
    if (action->kind == TSI_SCHED_DROP_WORKER) {
        drop_worker(loop, member, action->drop_worker.text);
    } else if (member->role == TSI_ROLE_WORKER) {
        act_for_worker(loop, member, action);
    } else {
        act_for_client(loop, member, action);
    }
}

static bool
poll_core(struct tsi_loop *loop, struct tsi_sched_action *action)
{
    const uint64_t now = tsi_clock_ns();
    const bool any = tsi_sched_poll(loop->sched, now, action);
    tsi_recorder_poll(loop->recorder, loop->sched, now, any ? action : NULL);
    return any;
}

void
tsi_loop_act(struct tsi_loop *loop)
{
    struct tsi_sched_action action;
    char text[TSI_ERROR_TEXT_MAX];
    while (poll_core(loop, &action)) {
        tsi_stop_explain(loop, &action);
        tsi_listen_explain(loop, &action, text);
        act(loop, &action);
    }
    send_news(loop);
    tsi_job_log_flush(&loop->job_log);
    tsi_recorder_flush(loop->recorder);
}
