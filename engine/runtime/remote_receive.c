// SPDX-License-Identifier: Apache-2.0
//
// What the scheduler says to a client.

#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/net/poll.h"
#include "engine/runtime/remote.h"

enum { MESSAGES_PER_TURN = 1000 };

// Puts the message into `out`; false if there is nobody to send it to, or no memory.
static bool
encode(struct tsi_remote *remote, struct tsi_message *message)
{
    message->epoch = remote->connection.epoch;
    message->peer = remote->peer;
    return remote->peer != 0 && !remote->lost && tsi_message_encode(message, &remote->out);
}

// A part without memory is an empty one, which the scheduler drops.
static void
send_part(struct tsi_remote *remote, const unsigned char *bytes, size_t count, bool more)
{
    zmq_msg_t frame;
    if (zmq_msg_init_size(&frame, count) == 0) {
        memcpy(zmq_msg_data(&frame), bytes, count);
    } else {
        zmq_msg_init(&frame);
    }
    tsi_net_send_part(remote->socket, NULL, &frame, more);
}

// Sends what was kept back and, if `last` is not NULL, that after it, in few messages of the
// transport.
static void
send_all(struct tsi_remote *remote, const unsigned char *last, size_t last_count)
{
    struct tsi_later_parts parts = tsi_later_parts(&remote->later, last, last_count);
    while (tsi_later_next_part(&parts)) {
        send_part(remote, parts.bytes, parts.count, parts.more);
    }
    tsi_later_clear(&remote->later);
}

void
tsi_remote_flush(struct tsi_remote *remote)
{
    if (remote->peer == 0) {
        tsi_later_clear(&remote->later);
        return;
    }
    send_all(remote, NULL, 0);
}

void
tsi_remote_send(struct tsi_remote *remote, struct tsi_message *message)
{
    if (encode(remote, message)) {
        send_all(remote, remote->out.bytes, remote->out.count);
    }
}

void
tsi_remote_send_later(struct tsi_remote *remote, struct tsi_message *message)
{
    if (encode(remote, message) &&
        !tsi_later_put(&remote->later, remote->out.bytes, remote->out.count, tsi_clock_ns())) {
        tsi_remote_send(remote, message);
    }
}

struct tsi_remote_job *
tsi_remote_job(const struct tsi_remote *remote, uint32_t number)
{
    for (size_t i = 0; i < remote->jobs.count; i++) {
        if (number != TSI_JOB_NONE && remote->jobs.items[i]->number == number) {
            return remote->jobs.items[i];
        }
    }
    return NULL;
}

bool
tsi_remote_awaits_number(const struct tsi_remote *remote)
{
    bool awaits = false;
    for (size_t i = 0; i < remote->jobs.count; i++) {
        awaits = awaits || remote->jobs.items[i]->number == 0;
    }
    return awaits;
}

static struct tsi_remote_job *
job_by_token(const struct tsi_remote *remote, uint64_t token)
{
    for (size_t i = 0; i < remote->jobs.count; i++) {
        if (remote->jobs.items[i]->token == token) {
            return remote->jobs.items[i];
        }
    }
    return NULL;
}

void
tsi_remote_end_job(struct tsi_remote *remote, struct tsi_remote_job *job, tess_status status,
                   const char *text)
{
    for (size_t i = 0; i < remote->jobs.count; i++) {
        if (remote->jobs.items[i] == job) {
            remote->jobs.items[i] = tsi_vec_last(&remote->jobs);
            remote->jobs.count--;
            break;
        }
    }
    if (job->number != 0) {
        tsi_remote_drop_copies(remote, job->number);
        tsi_remote_give_up_fetches(remote, job->number);
    }
    if (status == TESS_OK && job->future->checkpoint != NULL) {
        tsi_remote_saved(remote, job->future);
    }
    tsi_future_end(job->future, status, text);
    tsi_future_unref(job->future);
    tsi_vec_fini(&job->wanted);
    tsi_vec_fini(&job->taken);
    tsi_map_fini(&job->cuts);
    tsi_free(job->delivered);
    tsi_free(job);
}

void
tsi_remote_lose(struct tsi_remote *remote, const char *why, bool spares_new)
{
    static const char *const events[] = {[TSI_REMOTE_SCHEDULER_GONE] = "is gone",
                                         [TSI_REMOTE_BROKEN] = "is gone or has dropped this client",
                                         [TSI_REMOTE_DROPPED] = "has dropped this client",
                                         [TSI_REMOTE_SUSPENDED] =
                                             "was disconnected from this client"};
    char text[TSI_ERROR_TEXT_MAX];
    if (remote->lost) {
        return;
    }
    tsi_remote_set_lost(remote, true);
    tsi_remote_lose_kept(remote);
    if (remote->parted_ns == 0) {
        snprintf(remote->parted_why, sizeof remote->parted_why, "%s", why);
    }
    remote->parted_ns = 0;
    snprintf(text, sizeof text, "compute: the scheduler at %s %s: %s", remote->where,
             events[remote->loss], why);
    for (size_t i = remote->jobs.count; i-- > 0;) {
        struct tsi_remote_job *job = remote->jobs.items[i];
        if (spares_new && job->number == 0 && job->life == 0 && !job->is_sent_again) {
            job->is_sent_again = true;
        } else {
            tsi_remote_end_job(remote, job, TESS_ECONNECT, text);
        }
    }
    tsi_remote_attach_fail(remote, TESS_ECONNECT, text);
}

static void
settle(struct tsi_remote *remote, tess_status status, const char *text)
{
    pthread_mutex_lock(&remote->lock);
    if (remote->settled == TESS_RUNNING) {
        remote->settled = status;
        tsi_error_set(&remote->refusal, status, "%s", text);
        pthread_cond_broadcast(&remote->settled_cond);
    }
    pthread_mutex_unlock(&remote->lock);
}

static void
accepted(struct tsi_remote *remote, const struct tsi_message *message)
{
    struct tsi_remote_job *job = job_by_token(remote, message->accepted.token);
    struct tsi_message cancel = {.type = TSI_MESSAGE_CANCEL, .job = {.job = message->accepted.job}};
    if (job == NULL) {
        if (!tsi_remote_keeps(remote, message->accepted.job)) {
            tsi_remote_send(remote, &cancel);
        }
        return;
    }
    job->number = message->accepted.job;
    tsi_future_set_job(job->future, tsi_remote_name_job(remote, job->number));
    job->future->token = job->token;
    if (job->future->detached) {
        tsi_remote_end_job(remote, job, TESS_OK, NULL);
        return;
    }
    if (job->cancelled) {
        tsi_remote_send(remote, &cancel);
    }
    tsi_remote_retell(remote, job);
}

static void
progress(struct tsi_remote *remote, const struct tsi_message *message)
{
    struct tsi_remote_job *job = tsi_remote_job(remote, message->progress.job);
    if (job == NULL) {
        return;
    }
    tsi_future_set_progress(job->future, message->progress.done, message->progress.total,
                            (int)message->progress.workers);
    if (message->progress.workers > 0) {
        job->workerless_since_ns = 0;
    } else if (job->workerless_since_ns == 0) {
        job->workerless_since_ns = tsi_clock_ns();
    }
}

static void
job_ended(struct tsi_remote *remote, const struct tsi_message *message)
{
    struct tsi_remote_job *job = message->job_ended.job != TSI_JOB_NONE
                                     ? tsi_remote_job(remote, message->job_ended.job)
                                     : job_by_token(remote, message->job_ended.token);
    if (job == NULL) {
        if (!tsi_remote_not_attached(remote, message)) {
            tsi_remote_kept_failed(remote, message);
        }
        return;
    }
    tsi_future_set_costs(job->future, &message->job_ended.costs);
    tess_status status = message->job_ended.status;
    const char *text = message->job_ended.text;
    if (status == TESS_OK && tsi_program_keeps(job->future->plan.program) &&
        !tsi_remote_persisted(remote, job)) {
        tsi_remote_release(remote, tsi_remote_name_job(remote, job->number));
        status = TESS_ENOMEM;
        text = "persist: out of memory";
    } else if (status != TESS_OK && status != TESS_ECANCELLED) {
        // It may have been submitted before it was heard that what it uses is not to be had.
        const struct tsi_error *error =
            job->life != 0 && job->life != atomic_load(&remote->life)
                ? tsi_remote_kept_lost(remote)
                : tsi_remote_kept_error(remote, job->future->plan.program);
        status = error != NULL ? error->status : status;
        text = error != NULL ? error->text : text;
    }
    tsi_remote_end_job(remote, job, status, text);
}

// The news of a worker comes again when it falls silent, wakes, or gets another limit. When the
// last worker has left, its successors are expected to have the same memory.
static void
count_workers(struct tsi_remote *remote)
{
    remote->workers = (uint32_t)remote->disks.count;
    remote->worker_threads = 0;
    for (size_t i = 0; i < remote->disks.count; i++) {
        const struct tsi_remote_disk *worker = &remote->disks.items[i];
        const uint64_t least = i > 0 ? remote->worker_bytes : 0;
        remote->worker_threads += worker->threads;
        remote->worker_bytes =
            least == 0 || (worker->memory_bytes > 0 && worker->memory_bytes < least)
                ? worker->memory_bytes
                : least;
    }
}

static void
take_news(struct tsi_remote *remote, const struct tsi_peer_news *news)
{
    pthread_mutex_lock(&remote->lock);
    tsi_remote_note_disk(remote, news);
    count_workers(remote);
    pthread_cond_broadcast(&remote->settled_cond);
    if (news->is_there && news->threads > 0) {
        remote->has_far_worker = remote->has_far_worker || strcmp(news->host, remote->host) != 0;
        remote->has_private_worker = remote->has_private_worker || !news->shares_memory;
    }
    pthread_mutex_unlock(&remote->lock);
    if (news->is_there) {
        tsi_fetcher_meet(remote->fetcher, news, strcmp(news->host, remote->host) == 0, true);
    } else {
        tsi_fetcher_peer_gone(remote->fetcher, news->peer);
    }
}

static void
take_message(struct tsi_remote *remote, const struct tsi_message *message)
{
    struct tsi_remote_job *job;
    switch (message->type) {
    case TSI_MESSAGE_ACCEPTED:
        accepted(remote, message);
        break;
    case TSI_MESSAGE_PROGRAM:
        tsi_remote_attached(remote, message);
        break;
    case TSI_MESSAGE_READY:
        job = tsi_remote_job(remote, message->ready.job);
        if (job != NULL) {
            job->workerless_since_ns = 0;
            tsi_remote_ready(remote, job, message);
        }
        break;
    case TSI_MESSAGE_PROGRESS:
        progress(remote, message);
        break;
    case TSI_MESSAGE_JOB_ENDED:
        job_ended(remote, message);
        break;
    case TSI_MESSAGE_GONE:
        tsi_remote_gone(remote, message);
        break;
    case TSI_MESSAGE_PEER:
        take_news(remote, &message->news);
        break;
    case TSI_MESSAGE_RELAY:
        tsi_poll_relayed(remote->server, remote->fetcher, &message->relayed);
        break;
    case TSI_MESSAGE_HEARTBEAT: // the first one comes after the news of all who are there
        pthread_mutex_lock(&remote->lock);
        remote->knows_workers = true;
        pthread_cond_broadcast(&remote->settled_cond);
        pthread_mutex_unlock(&remote->lock);
        break;
    case TSI_MESSAGE_GOODBYE:
        tsi_remote_part(remote, TSI_REMOTE_SCHEDULER_GONE, "it was stopped");
        break;
    default:
        break;
    }
}

static void
take_any(struct tsi_remote *remote, const struct tsi_message *message)
{
    remote->heard_ns = tsi_clock_ns();
    if (message->type == TSI_MESSAGE_WELCOME && remote->peer == 0) {
        if (!tsi_remote_welcomed(remote, message)) {
            return;
        }
        struct tsi_message heartbeat = {.type = TSI_MESSAGE_HEARTBEAT};
        tsi_remote_send(remote, &heartbeat); // whoever knows its number is a member
        settle(remote, TESS_OK, "");
    } else if (message->type == TSI_MESSAGE_REFUSE && message->refuse.status == TESS_ELOST &&
               (remote->may_return || remote->peer != 0)) {
        tsi_remote_part(remote, TSI_REMOTE_DROPPED, message->refuse.text);
    } else if (message->type == TSI_MESSAGE_REFUSE) {
        settle(remote, message->refuse.status, message->refuse.text);
        tsi_remote_lose(remote, message->refuse.text, false);
    } else if (remote->peer != 0 && message->peer == remote->peer &&
               message->epoch == remote->connection.epoch) {
        take_message(remote, message);
    }
}

static void
take_frame(struct tsi_remote *remote, zmq_msg_t *frame)
{
    struct tsi_error error = {.status = TESS_OK};
    struct tsi_message message;
    const tess_status status = tsi_message_decode(zmq_msg_data(frame), zmq_msg_size(frame),
                                                  &remote->scratch, &message, &error);
    if (status == TESS_OK || (status == TESS_EVERSION && message.type == TSI_MESSAGE_REFUSE)) {
        take_any(remote, &message);
    }
}

void
tsi_remote_receive(struct tsi_remote *remote)
{
    for (int i = 0; i < MESSAGES_PER_TURN && remote->socket != NULL && !remote->lost; i++) {
        zmq_msg_t frames[TSI_NET_FRAMES_MAX];
        const int count = tsi_net_receive(remote->socket, NULL, frames, TSI_NET_FRAMES_MAX);
        if (count == 0) {
            return;
        }
        for (int k = 0; k < count && remote->socket != NULL && !remote->lost; k++) {
            take_frame(remote, &frames[k]);
        }
        tsi_net_close_frames(frames, count);
    }
}
