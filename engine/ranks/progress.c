// SPDX-License-Identifier: Apache-2.0
//
// Who moves frames, and when.
//
// A caller that waits polls the links itself, which needs no system call on one host, and goes to
// sleep when nothing has moved for a while. The thread sleeps on all descriptors, and takes over
// whenever no caller polls. The last one to stop polling publishes which frames have to wake the
// thread.

#include <errno.h>
#include <sched.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <time.h>

#include "engine/base/clock.h"
#include "engine/base/thread.h"
#include "engine/ranks/state.h"

enum {
    EVENTS_MAX = 64,
    GREETING_LOOK_MS = 1000,
    KEEP_PROCESSOR_NS = 10000, // after that, a caller that polls lets other processes go first
    CALLER_SPIN_NS = 1000000,
    THREAD_SPIN_NS = 50000,
};

static void
relax(void)
{
#if defined(__x86_64__)
    __builtin_ia32_pause();
#endif
}

// True if anything moved.
static bool
take_turn(struct tsi_world *ranks)
{
    if (!ranks->has_begun || ranks->has_left) {
        return false;
    }
    bool has_moved = tsi_far_read(ranks);
    for (int rank = 0; rank < ranks->size; rank++) {
        struct tsi_peer *peer = &ranks->peers[rank];
        has_moved = (peer->near.in != NULL && tsi_ring_read(ranks, peer)) || has_moved;
        has_moved = tsi_match_give(ranks, peer) || has_moved;
    }
    if (has_moved && ranks->sleepers > 0) {
        pthread_cond_broadcast(&ranks->changed);
    }
    return has_moved;
}

static void
set_attention(struct tsi_world *ranks, enum tsi_attention attention)
{
    atomic_store(ranks->peers[ranks->rank].near.attention, attention);
}

// Publishes the attention that fits; true if there is work that nobody will announce.
static bool
hand_over(struct tsi_world *ranks)
{
    enum tsi_attention attention = ranks->pending > 0 ? TSI_ATTENTION_PENDING : TSI_ATTENTION_AWAY;
    attention = ranks->sleepers > 0 ? TSI_ATTENTION_ASLEEP : attention;
    set_attention(ranks, attention);
    for (int rank = 0; rank < ranks->size; rank++) {
        const struct tsi_peer *peer = &ranks->peers[rank];
        if (!peer->is_gone &&
            (peer->near.in != NULL ? tsi_ring_is_due(peer, attention) : tsi_far_is_due(peer))) {
            return true;
        }
    }
    return ranks->far.has_mail;
}

static void
begin_polling(struct tsi_world *ranks)
{
    if (ranks->pollers++ == 0 && !ranks->has_left) {
        set_attention(ranks, TSI_ATTENTION_POLLING);
    }
}

static void
end_polling(struct tsi_world *ranks)
{
    if (--ranks->pollers > 0 || !ranks->has_begun || ranks->has_left || !hand_over(ranks)) {
        return;
    }
    if (take_turn(ranks) && hand_over(ranks)) {
        tsi_progress_wake(ranks);
    }
}

static void
pause_polling(struct tsi_world *ranks, bool yields)
{
    pthread_mutex_unlock(&ranks->lock);
    if (yields) {
        sched_yield();
    } else {
        relax();
    }
    pthread_mutex_lock(&ranks->lock);
}

bool
tsi_progress_run(struct tsi_world *ranks,
                 bool (*is_over)(const struct tsi_world *ranks, const void *context),
                 const void *context, uint64_t patience_ns, bool spins)
{
    uint64_t moved_ns = tsi_clock_ns();
    const uint64_t until_ns = moved_ns + patience_ns;
    begin_polling(ranks);
    for (;;) {
        const bool has_moved = take_turn(ranks);
        if (is_over(ranks, context)) {
            break;
        }
        const uint64_t now_ns = tsi_clock_ns();
        if (now_ns >= until_ns) {
            break;
        }
        spins = spins || has_moved;
        moved_ns = has_moved ? now_ns : moved_ns;
        if (spins && now_ns - moved_ns < CALLER_SPIN_NS) {
            pause_polling(ranks, now_ns - moved_ns > KEEP_PROCESSOR_NS);
            continue;
        }
        ranks->sleepers++;
        end_polling(ranks);
        spins = is_over(ranks, context) ||
                tsi_thread_wait_until(&ranks->changed, &ranks->lock, until_ns);
        moved_ns = tsi_clock_ns();
        ranks->sleepers--;
        begin_polling(ranks);
    }
    end_polling(ranks);
    return is_over(ranks, context);
}

static void
hear(struct tsi_world *ranks, uint64_t word)
{
    const enum tsi_source source = (enum tsi_source)(word >> 32);
    const int index = (int)(word & UINT32_MAX);
    eventfd_t count;
    if (source == TSI_SOURCE_BELL) {
        (void)eventfd_read(ranks->bell, &count);
    } else if (source < TSI_SOURCE_INBOX) {
        tsi_near_hear(ranks, source, index);
    } else {
        tsi_far_hear(ranks, source, index);
    }
}

// Polls while frames move and no caller does it.
static void
work(struct tsi_world *ranks)
{
    uint64_t moved_ns = 0;
    do {
        moved_ns = take_turn(ranks) ? tsi_clock_ns() : moved_ns;
        pause_polling(ranks, false);
    } while (ranks->pollers == 1 && ranks->pending > 0 && !ranks->has_left &&
             tsi_clock_ns() - moved_ns < THREAD_SPIN_NS);
}

static int
wait_attentively(const struct tsi_world *ranks, struct epoll_event events[EVENTS_MAX])
{
    tsi_clock_attend();
    const int timeout_ms = tsi_clock_wait_ms(0, GREETING_LOOK_MS * TSI_MILLISECOND);
    const int count = epoll_wait(ranks->epoll, events, EVENTS_MAX, timeout_ms);
    tsi_clock_leave();
    return count;
}

static void *
run_thread(void *context)
{
    struct tsi_world *ranks = context;
    struct epoll_event events[EVENTS_MAX];
    pthread_mutex_lock(&ranks->lock);
    while (!ranks->has_left) {
        const bool awaits_greetings = tsi_far_check_greetings(ranks);
        pthread_mutex_unlock(&ranks->lock);
        const int count = awaits_greetings ? wait_attentively(ranks, events)
                                           : epoll_wait(ranks->epoll, events, EVENTS_MAX, -1);
        pthread_mutex_lock(&ranks->lock);
        begin_polling(ranks);
        for (int i = 0; i < count; i++) {
            hear(ranks, events[i].data.u64);
        }
        pthread_cond_broadcast(&ranks->changed);
        work(ranks);
        end_polling(ranks);
    }
    pthread_mutex_unlock(&ranks->lock);
    return NULL;
}

bool
tsi_progress_watch(struct tsi_world *ranks, int file, enum tsi_source source, int index)
{
    struct epoll_event event = {.events = EPOLLIN,
                                .data.u64 = (uint64_t)source << 32 | (uint32_t)index};
    return epoll_ctl(ranks->epoll, EPOLL_CTL_ADD, file, &event) == 0;
}

void
tsi_progress_forget(struct tsi_world *ranks, int file)
{
    (void)epoll_ctl(ranks->epoll, EPOLL_CTL_DEL, file, NULL);
}

void
tsi_progress_wake(struct tsi_world *ranks)
{
    (void)eventfd_write(ranks->bell, 1);
}

tess_status
tsi_progress_open(struct tsi_world *ranks, struct tsi_error *error)
{
    pthread_mutex_init(&ranks->lock, NULL);
    tsi_thread_condition_init(&ranks->changed);
    ranks->epoll = epoll_create1(EPOLL_CLOEXEC);
    ranks->bell = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    return tsi_progress_watch(ranks, ranks->bell, TSI_SOURCE_BELL, 0)
               ? TESS_OK
               : tsi_error_set(error, TESS_EIO, "cannot wait for ranks: %s", strerror(errno));
}

// Signals are left to the threads of the program.
tess_status
tsi_progress_start_thread(struct tsi_world *ranks, struct tsi_error *error)
{
    const int result = tsi_thread_start(&ranks->thread, run_thread, ranks);
    ranks->has_thread = result == 0;
    return result == 0
               ? TESS_OK
               : tsi_error_set(error, TESS_ENOMEM, "cannot start a thread: %s", strerror(result));
}
