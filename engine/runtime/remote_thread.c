// SPDX-License-Identifier: Apache-2.0
//
// The thread that owns the sockets: waits for commands, messages and chunks, and carries them out.

#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/net/poll.h"
#include "engine/net/silence.h"
#include "engine/runtime/remote.h"
#include "engine/runtime/stash.h"

enum {
    OWN_ITEMS = 3,
    TURN_MS_MAX = 200, // to look at timeouts
};

#define HEARTBEAT_NS (1 * TSI_SECOND)

// Between looks at a large copy that a worker waits for.
#define MAKING_NS (1 * TSI_MILLISECOND)

// While a machine is suspended, the scheduler's TCP doubles its pause between retransmissions up to
// this limit. After waking, the client may therefore hear nothing for as long as it slept.
#define RETRANSMISSION_MAX_NS (120 * TSI_SECOND)

// A shorter pause of this process does not explain the end of a connection.
#define LONG_PAUSE_NS (2 * TSI_SECOND)

// Counts the chunks that the job is to deliver.
static void
count_targets(struct tsi_remote_job *job, const struct tsi_program *program)
{
    job->only_delivers = true;
    for (int i = 0; i < program->target_count; i++) {
        const bool delivers = program->targets[i].mode == TSI_TARGET_DELIVER;
        job->only_delivers = job->only_delivers && delivers;
        job->left += delivers ? program->ops[program->targets[i].op].task_count : 0;
    }
}

static struct tsi_remote_job *
new_job(struct tsi_remote *remote, struct tess_future *future)
{
    struct tsi_remote_job *job = tsi_calloc(1, sizeof *job);
    if (job == NULL || !tsi_vec_push(&remote->jobs, job)) {
        tsi_free(job);
        return NULL;
    }
    // The name of the job for ever, whoever the scheduler is: nobody may have the same.
    if (getrandom(&job->token, sizeof job->token, 0) != (ssize_t)sizeof job->token) {
        job->token = tsi_clock_wall_ns() ^ (uint64_t)getpid() << 40 ^ (uintptr_t)job;
    }
    job->token &= INT64_MAX; // the other tokens name objects (engine/task/objects.h)
    job->future = future;
    job->delivered =
        tsi_calloc((size_t)future->plan.program->task_count / 64 + 1, sizeof *job->delivered);
    if (job->delivered == NULL) {
        remote->jobs.count--;
        tsi_free(job);
        return NULL;
    }
    count_targets(job, future->plan.program);
    job->started_ns = tsi_clock_ns();
    job->workerless_since_ns = future->detached ? 0 : job->started_ns;
    return job;
}

static void
submit(struct tsi_remote *remote, const struct tsi_remote_command *command)
{
    const struct tsi_error *error =
        command->life != 0 && command->life != atomic_load(&remote->life)
            ? tsi_remote_kept_lost(remote)
            : tsi_remote_kept_error(remote, command->future->plan.program);
    tsi_remote_return(remote);
    if (error != NULL) {
        tsi_future_end(command->future, error->status, error->text);
        tsi_future_unref(command->future);
        return;
    }
    struct tsi_remote_job *job = new_job(remote, command->future);
    if (job == NULL) {
        tsi_future_end(command->future, TESS_ENOMEM, "compute: out of memory");
        tsi_future_unref(command->future);
        return;
    }
    struct tsi_message message = {.type = TSI_MESSAGE_SUBMIT,
                                  .submit = {.token = job->token,
                                             .detached = command->future->detached,
                                             .bytes = command->bytes,
                                             .count = command->count}};
    job->life = command->life;
    tsi_remote_send(remote, &message); // while there is no scheduler, it is sent when one is back
}

static void
cancel(struct tsi_remote *remote, const struct tess_future *future)
{
    for (size_t i = 0; i < remote->jobs.count; i++) {
        struct tsi_remote_job *job = remote->jobs.items[i];
        if (job->future == future && !job->cancelled) {
            struct tsi_message message = {.type = TSI_MESSAGE_CANCEL, .job = {.job = job->number}};
            job->cancelled = true;
            if (remote->parted_ns != 0) {
                // Nobody claims it when the scheduler comes back.
                tsi_remote_end_job(remote, job, TESS_ECANCELLED, "compute: cancelled");
            } else if (job->number != 0) {
                tsi_remote_send(remote, &message);
            }
            return;
        }
    }
}

static void
obey(struct tsi_remote *remote, struct tsi_remote_command *command)
{
    switch (command->wish) {
    case TSI_REMOTE_SUBMIT:
        submit(remote, command);
        break;
    case TSI_REMOTE_ATTACH:
        tsi_remote_attach(remote, command->future, command->token);
        break;
    case TSI_REMOTE_CANCEL:
        cancel(remote, command->future);
        break;
    case TSI_REMOTE_RELEASE:
        tsi_remote_release(remote, command->job);
        break;
    case TSI_REMOTE_RELEASE_PART:
        tsi_remote_release_part(remote, command->job, command->base);
        break;
    case TSI_REMOTE_CLOSE:
        remote->closing = true;
        break;
    }
    tsi_free(command->bytes);
}

// Until the scheduler has answered the hello there is nobody to send a command to, but closing is
// heard.
static bool
next_command(struct tsi_remote *remote, struct tsi_remote_command *command)
{
    const bool is_settled =
        remote->peer != 0 || remote->lost || remote->closing || remote->parted_ns != 0;
    pthread_mutex_lock(&remote->lock);
    const bool found = remote->commands.count > 0 &&
                       (is_settled || remote->commands.items[0].wish == TSI_REMOTE_CLOSE);
    if (found) {
        *command = remote->commands.items[0];
        remote->commands.count--;
        memmove(&remote->commands.items[0], &remote->commands.items[1],
                remote->commands.count * sizeof *command);
    }
    pthread_mutex_unlock(&remote->lock);
    return found;
}

static void
take_commands(struct tsi_remote *remote)
{
    uint64_t count;
    struct tsi_remote_command command;
    (void)!read(remote->wake_fd, &count, sizeof count);
    while (next_command(remote, &command)) {
        obey(remote, &command);
    }
}

static int
wait_ms(const struct tsi_remote *remote, uint64_t now)
{
    if (remote->socket == NULL) {
        return TURN_MS_MAX;
    }
    uint64_t until =
        tsi_poll_deadline(remote->server, remote->fetcher, now + TURN_MS_MAX * TSI_MILLISECOND);
    until =
        remote->later.due_ns != 0 && remote->later.due_ns < until ? remote->later.due_ns : until;
    for (size_t i = 0; i < remote->copies.count; i++) {
        if (remote->copies.items[i].made != NULL && now + MAKING_NS < until) {
            until = now + MAKING_NS;
        }
    }
    return tsi_clock_wait_ms(now, until);
}

static void
wait_for_events(struct tsi_remote *remote)
{
    zmq_pollitem_t items[OWN_ITEMS + TSI_POLL_CHUNKS_MAX];
    int count = 0;
    items[count++] = (zmq_pollitem_t){.fd = remote->wake_fd, .events = ZMQ_POLLIN};
    if (remote->socket == NULL) {
        zmq_poll(items, count, TURN_MS_MAX);
        return;
    }
    items[count++] = (zmq_pollitem_t){.socket = remote->monitor, .events = ZMQ_POLLIN};
    items[count++] = (zmq_pollitem_t){.socket = remote->socket, .events = ZMQ_POLLIN};
    count += tsi_poll_chunks(remote->server, remote->fetcher, items + count);
    zmq_poll(items, count, wait_ms(remote, tsi_clock_ns()));
    // A connection that never was there is tried again by the transport; one that was is the
    // scheduler's end, once what it had said before is heard.
    int refusals = 0;
    remote->broke =
        items[1].revents != 0 && tsi_net_broke(remote->monitor, &refusals) && remote->peer != 0;
    atomic_fetch_add(&remote->refusals, refusals);
}

static void
note_pause(struct tsi_remote *remote)
{
    const uint64_t missed_ns = tsi_clock_missed_ns();
    if (missed_ns > remote->missed_ns + LONG_PAUSE_NS) {
        remote->pause_ns = missed_ns - remote->missed_ns;
        remote->woke_ns = tsi_clock_ns();
    }
    remote->missed_ns = missed_ns;
}

// Whether the scheduler has not been heard since a long pause. What arrived during the pause is
// read just after it, and does not count.
static bool
is_waking(const struct tsi_remote *remote)
{
    return remote->pause_ns != 0 && remote->heard_ns < remote->woke_ns + HEARTBEAT_NS;
}

static void
part_broken(struct tsi_remote *remote)
{
    char why[sizeof remote->parted_why];
    if (!is_waking(remote)) {
        tsi_remote_part(remote, TSI_REMOTE_BROKEN, "its connection broke");
        return;
    }
    snprintf(why, sizeof why, "this process was suspended for about %.0f seconds",
             (double)(remote->pause_ns + TSI_SECOND) / (double)TSI_SECOND);
    tsi_remote_part(remote, TSI_REMOTE_SUSPENDED, why);
}

static void
abandon(struct tsi_remote *remote, struct tsi_remote_job *job, tess_status status, const char *text)
{
    struct tsi_message message = {.type = TSI_MESSAGE_CANCEL, .job = {.job = job->number}};
    tsi_remote_send(remote, &message);
    tsi_remote_end_job(remote, job, status, text);
}

// Computes wait for an unresponsive scheduler as long as for one that restarts. The connection and
// the persisted arrays outlast them.
static void
watch_silence(struct tsi_remote *remote, uint64_t now)
{
    char text[TSI_ERROR_TEXT_MAX];
    const uint64_t backoff_ns =
        is_waking(remote) ? tsi_number_smaller_u64(remote->pause_ns, RETRANSMISSION_MAX_NS) : 0;
    const struct tsi_silence silence = {remote->place, remote->insecure, &remote->connection,
                                        remote->heard_ns + TSI_SILENCE_NS + backoff_ns};
    if (remote->peer == 0 || remote->lost || now <= silence.since_ns) {
        return;
    }
    if (tsi_silence_is_final(silence, now, &remote->next_try_ns)) {
        tsi_remote_part(remote, TSI_REMOTE_SCHEDULER_GONE, "it is silent");
        return;
    }
    if (remote->return_timeout_ns < 0 ||
        now - silence.since_ns <= (uint64_t)remote->return_timeout_ns) {
        return;
    }
    snprintf(text, sizeof text, "compute: the scheduler at %s has not responded for %.0f seconds",
             remote->where, (double)(now - remote->heard_ns) / (double)TSI_SECOND);
    for (size_t i = remote->jobs.count; i-- > 0;) {
        struct tsi_remote_job *job = remote->jobs.items[i];
        if (now > job->started_ns + (uint64_t)remote->return_timeout_ns) {
            abandon(remote, job, TESS_ECONNECT, text);
        }
    }
    tsi_remote_attach_fail(remote, TESS_ECONNECT, text);
}

// `now` is from before the last messages were taken in: nobody is blamed for a silence in which
// this thread was busy, as with a large copy.
static void
watch_time(struct tsi_remote *remote, uint64_t now)
{
    if (remote->later.due_ns != 0 && now >= remote->later.due_ns) {
        tsi_remote_flush(remote);
    }
    watch_silence(remote, now);
    tsi_stash_room_look(remote->backend.room, now);
    if (now >= remote->next_heartbeat_ns && remote->peer != 0 && !remote->lost) {
        struct tsi_message message = {.type = TSI_MESSAGE_HEARTBEAT};
        remote->next_heartbeat_ns = now + HEARTBEAT_NS;
        tsi_remote_send(remote, &message);
    }
    for (size_t i = remote->jobs.count; i-- > 0;) {
        struct tsi_remote_job *job = remote->jobs.items[i];
        // A scheduler that has workers and has not read the job yet is only slow or stopped.
        if (job->number == 0 && job->workerless_since_ns != 0 && remote->workers > 0) {
            job->workerless_since_ns = now;
        }
        if (remote->worker_timeout_ns < 0 || job->workerless_since_ns == 0 ||
            remote->parted_ns != 0 ||
            now < job->workerless_since_ns + (uint64_t)remote->worker_timeout_ns) {
            continue;
        }
        char text[TSI_ERROR_TEXT_MAX];
        snprintf(
            text, sizeof text,
            "compute: the scheduler at %s has had no workers for %.1f seconds; start some with "
            "tessera-worker",
            remote->where, (double)(now - job->workerless_since_ns) / (double)TSI_SECOND);
        abandon(remote, job, TESS_EWORKERS, text);
    }
}

static void
close_down(struct tsi_remote *remote)
{
    struct tsi_message goodbye = {.type = TSI_MESSAGE_GOODBYE};
    struct tsi_remote_command command;
    while (next_command(remote, &command)) {
        if (command.wish == TSI_REMOTE_SUBMIT || command.wish == TSI_REMOTE_ATTACH) {
            tsi_future_end(command.future, TESS_ECLOSED, "compute: the session was closed");
            tsi_future_unref(command.future);
            tsi_free(command.bytes);
        }
    }
    tsi_remote_attach_fail(remote, TESS_ECLOSED, "the session was closed");
    while (remote->jobs.count > 0) {
        struct tsi_remote_job *job = tsi_vec_last(&remote->jobs);
        tsi_remote_end_job(remote, job, TESS_ECLOSED, "compute: the session was closed");
    }
    tsi_remote_send(remote, &goodbye);
}

void *
tsi_remote_thread(void *argument)
{
    struct tsi_remote *remote = argument;
    tsi_clock_attend();
    remote->heard_ns = tsi_clock_ns();
    remote->missed_ns = tsi_clock_missed_ns();
    tsi_remote_say_hello(remote);
    while (!remote->closing) {
        wait_for_events(remote);
        const uint64_t now = tsi_clock_ns();
        take_commands(remote);
        if (remote->socket != NULL) {
            tsi_remote_receive(remote);
        }
        note_pause(remote);
        if (remote->broke) {
            remote->broke = false;
            part_broken(remote);
        }
        tsi_remote_seek(remote, tsi_clock_ns());
        if (remote->socket != NULL) {
            tsi_server_turn(remote->server);
            tsi_fetcher_turn(remote->fetcher, tsi_clock_ns());
            tsi_remote_gather(remote);
        }
        watch_time(remote, now);
    }
    tsi_clock_leave();
    close_down(remote);
    return NULL;
}
