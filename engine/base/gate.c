// SPDX-License-Identifier: Apache-2.0
//
// A returned permit is handed directly to the first thread of a queue, so no thread starves. The
// two queues take turns; otherwise a task that frees memory would wait behind all that fill it.

#include "engine/base/gate.h"

#include <time.h>

#include "engine/base/clock.h"
#include "engine/base/thread.h"

// How often a queued thread checks whether it was cancelled.
#define CHECK_NS (50 * TSI_MILLISECOND)
#define STUCK_NS TSI_SECOND

struct tsi_gate_ticket {
    struct tsi_gate_ticket *next;
    pthread_cond_t changed;
    bool is_admitted;
};

static thread_local struct {
    struct tsi_gate *gate;
    const atomic_bool *cancelled;
    bool is_extra;
    int pauses;
} entered;

void
tsi_gate_init(struct tsi_gate *gate, int permits)
{
    *gate = (struct tsi_gate){.free = permits};
    pthread_mutex_init(&gate->lock, NULL);
}

void
tsi_gate_fini(struct tsi_gate *gate)
{
    pthread_mutex_destroy(&gate->lock);
}

static void
admit(struct tsi_gate *gate, struct tsi_gate_queue *queue, struct tsi_gate_ticket *ticket)
{
    struct tsi_gate_ticket *before = NULL;
    for (struct tsi_gate_ticket *at = queue->first; at != ticket; at = at->next) {
        before = at;
    }
    *(before != NULL ? &before->next : &queue->first) = ticket->next;
    queue->last = queue->last == ticket ? before : queue->last;
    gate->free--;
    gate->moved_ns = tsi_clock_ns();
    ticket->is_admitted = true;
    pthread_cond_signal(&ticket->changed);
}

static void
wait_in_queue(struct tsi_gate *gate)
{
    struct tsi_gate_queue *queue = &gate->queues[entered.is_extra];
    struct tsi_gate_ticket ticket = {.next = NULL};
    const uint64_t start = tsi_clock_ns();
    tsi_thread_condition_init(&ticket.changed);
    *(queue->last != NULL ? &queue->last->next : &queue->first) = &ticket;
    queue->last = &ticket;
    while (!ticket.is_admitted) {
        const uint64_t now = tsi_clock_ns();
        const uint64_t since = gate->moved_ns > start ? gate->moved_ns : start;
        if (atomic_load(entered.cancelled) || (entered.is_extra && now - since > STUCK_NS)) {
            admit(gate, queue, &ticket);
        } else {
            (void)tsi_thread_wait_until(&ticket.changed, &gate->lock, now + CHECK_NS);
        }
    }
    // NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): admit() has unlinked the ticket
    pthread_cond_destroy(&ticket.changed);
}

static void
take_permit(struct tsi_gate *gate)
{
    pthread_mutex_lock(&gate->lock);
    if (gate->free > 0) {
        gate->free--;
    } else {
        wait_in_queue(gate);
    }
    pthread_mutex_unlock(&gate->lock);
}

static void
return_permit(struct tsi_gate *gate)
{
    pthread_mutex_lock(&gate->lock);
    const int side = gate->queues[gate->turn].first != NULL ? gate->turn : 1 - gate->turn;
    if (++gate->free > 0 && gate->queues[side].first != NULL) {
        gate->turn = 1 - side;
        admit(gate, &gate->queues[side], gate->queues[side].first);
    }
    pthread_mutex_unlock(&gate->lock);
}

void
tsi_gate_enter(struct tsi_gate *gate, bool is_extra, const atomic_bool *cancelled)
{
    entered.gate = gate;
    entered.cancelled = cancelled;
    entered.is_extra = is_extra;
    take_permit(gate);
}

bool
tsi_gate_try(struct tsi_gate *gate)
{
    pthread_mutex_lock(&gate->lock);
    const bool is_free = gate->free > 0;
    gate->free -= is_free ? 1 : 0;
    pthread_mutex_unlock(&gate->lock);
    entered.gate = is_free ? gate : NULL;
    return is_free;
}

void
tsi_gate_leave(void)
{
    if (entered.gate != NULL) {
        return_permit(entered.gate);
        entered.gate = NULL;
    }
}

void
tsi_gate_pause(void)
{
    if (entered.gate != NULL && entered.pauses++ == 0) {
        return_permit(entered.gate);
    }
}

void
tsi_gate_resume(void)
{
    if (entered.gate != NULL && --entered.pauses == 0) {
        take_permit(entered.gate);
    }
}
