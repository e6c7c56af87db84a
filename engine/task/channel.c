// SPDX-License-Identifier: Apache-2.0
//
// A note leaves at once if little is on its way. Otherwise it waits for an acknowledgement, with
// all that come meanwhile: one task has the latency of one message, and many share one.

#include "engine/task/channel.h"

#include <sys/eventfd.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/saturate.h"
#include "engine/base/thread.h"

enum { IN_FLIGHT_MAX = 2, MESSAGE_BYTES = 1 << 18 };

static bool
may_send(const struct tsi_channel *channel)
{
    return channel->sent < channel->notes.count && channel->in_flight < IN_FLIGHT_MAX;
}

static void
send_notes(struct tsi_channel *channel)
{
    while (channel->guest.peer != 0 && may_send(channel)) {
        const unsigned char *first = channel->notes.bytes + channel->sent;
        size_t count = channel->notes.count - channel->sent;
        if (count > MESSAGE_BYTES) {
            struct tsi_take take = tsi_take_of(first, count);
            struct tsi_note note;
            while (take.at - first < MESSAGE_BYTES && tsi_note_take(&take, &note)) {
            }
            count = (size_t)(take.at - first);
        }
        tsi_guest_send(&channel->guest,
                       &(struct tsi_message){.type = TSI_MESSAGE_QUEUE,
                                             .body = {.bytes = first, .count = count}});
        channel->sent += count;
        channel->in_flight++;
    }
}

static void
acknowledge(struct tsi_channel *channel, uint64_t bytes)
{
    struct tsi_put *notes = &channel->notes;
    if (bytes == 0 || bytes > channel->sent - channel->acked) {
        channel->guest.is_broken = true;
        return;
    }
    channel->acked += bytes;
    channel->in_flight--;
    if (channel->acked > notes->count / 2) {
        notes->count -= channel->acked;
        memmove(notes->bytes, notes->bytes + channel->acked, notes->count);
        channel->dropped += channel->acked;
        channel->sent -= channel->acked;
        channel->acked = 0;
    }
    if (notes->count == 0) {
        tsi_put_clear(notes);
    }
    if (channel->syncing > 0) {
        pthread_cond_broadcast(&channel->changed);
    }
}

static void
take_message(struct tsi_channel *channel, const struct tsi_message *message)
{
    if (message->type == TSI_MESSAGE_WELCOME) {
        channel->sent = channel->acked;
        channel->in_flight = 0;
        channel->alone_since_ns = 0;
        channel->has_journal = message->welcome.keeps_journal;
        channel->calls->joined(channel->context, !channel->has_joined);
        channel->has_joined = true;
    } else if (message->type == TSI_MESSAGE_QUEUE) {
        struct tsi_take take = tsi_take_of(message->body.bytes, message->body.count);
        struct tsi_note note;
        while (tsi_note_take(&take, &note)) {
            if (note.kind == TSI_NOTE_ACK) {
                acknowledge(channel, note.id);
            } else {
                channel->calls->heard(channel->context, &note);
            }
        }
        channel->guest.is_broken = channel->guest.is_broken || take.failed;
    }
}

static void *
carry(void *argument)
{
    struct tsi_channel *channel = argument;
    struct tsi_message message;
    uint64_t until_ns = UINT64_MAX;
    tsi_clock_attend();
    for (bool goes_on = true; goes_on;) {
        if (tsi_guest_wait(&channel->guest, channel->wake_fd, until_ns)) {
            (void)!read(channel->wake_fd, &(uint64_t){0}, sizeof(uint64_t));
        }
        pthread_mutex_lock(&channel->lock);
        const uint64_t now = tsi_clock_ns();
        if (!tsi_guest_is_alone(&channel->guest, now)) {
            channel->alone_since_ns = 0;
        } else if (channel->alone_since_ns == 0) {
            channel->alone_since_ns = now;
        }
        while (tsi_guest_next(&channel->guest, &message)) {
            take_message(channel, &message);
        }
        if (channel->calls->turn != NULL) {
            until_ns = channel->calls->turn(channel->context, now);
        }
        send_notes(channel);
        channel->is_woken = false;
        goes_on = !channel->is_stopping;
        pthread_mutex_unlock(&channel->lock);
    }
    tsi_clock_leave();
    tsi_guest_fini(&channel->guest);
    return NULL;
}

bool
tsi_channel_start(struct tsi_channel *channel)
{
    channel->wake_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    if (channel->wake_fd < 0) {
        return false;
    }
    tsi_thread_condition_init(&channel->changed);
    pthread_mutex_init(&channel->lock, NULL);
    channel->alone_since_ns = tsi_clock_ns();
    const bool has_started = tsi_thread_start(&channel->thread, carry, channel) == 0;
    if (!has_started) {
        tsi_channel_fini(channel);
    }
    return has_started;
}

static void
ring(struct tsi_channel *channel)
{
    channel->is_woken = true;
    (void)!write(channel->wake_fd, &(uint64_t){1}, sizeof(uint64_t));
}

void
tsi_channel_stop(struct tsi_channel *channel)
{
    pthread_mutex_lock(&channel->lock);
    channel->is_stopping = true;
    ring(channel);
    pthread_cond_broadcast(&channel->changed);
    pthread_mutex_unlock(&channel->lock);
    pthread_join(channel->thread, NULL);
}

void
tsi_channel_fini(struct tsi_channel *channel)
{
    close(channel->wake_fd);
    pthread_cond_destroy(&channel->changed);
    pthread_mutex_destroy(&channel->lock);
    tsi_free(channel->notes.bytes);
}

tess_status
tsi_channel_put(struct tsi_channel *channel, struct tsi_note note, const struct tsi_order *order,
                const tess_value *value, struct tsi_error *error)
{
    struct tsi_put *notes = &channel->notes;
    const size_t start = tsi_note_put(notes, &note);
    if (order != NULL) {
        tsi_order_put(notes, order);
    }
    const tess_status status = notes->failed   ? tsi_error_set(error, TESS_ENOMEM, "out of memory")
                               : value != NULL ? tsi_value_put(notes, value, error)
                                               : TESS_OK;
    if (status == TESS_OK) {
        tsi_note_close(notes, start);
    } else {
        notes->count = start;
        notes->failed = false;
    }
    return status;
}

bool
tsi_channel_say(struct tsi_channel *channel, uint8_t kind, uint64_t id)
{
    return tsi_channel_put(channel, (struct tsi_note){.kind = kind, .id = id}, NULL, NULL, NULL) ==
           TESS_OK;
}

void
tsi_channel_wake(struct tsi_channel *channel)
{
    if (!channel->is_woken && may_send(channel)) {
        ring(channel);
    }
}

void
tsi_channel_sleep(struct tsi_channel *channel, uint64_t until_ns)
{
    (void)tsi_thread_wait_until(&channel->changed, &channel->lock, until_ns);
}

bool
tsi_channel_sync(struct tsi_channel *channel, uint64_t patience_ns)
{
    const uint64_t goal = channel->dropped + channel->notes.count;
    uint64_t reached = channel->dropped + channel->acked;
    uint64_t until_ns = tsi_saturate_add(tsi_clock_ns(), patience_ns);
    tsi_channel_wake(channel);
    channel->syncing++;
    while (reached < goal && !channel->is_stopping && tsi_clock_ns() < until_ns) {
        tsi_channel_sleep(channel, until_ns);
        if (channel->dropped + channel->acked > reached) {
            reached = channel->dropped + channel->acked;
            until_ns = tsi_saturate_add(tsi_clock_ns(), patience_ns);
        }
    }
    channel->syncing--;
    return reached >= goal;
}
