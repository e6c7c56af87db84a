// SPDX-License-Identifier: Apache-2.0
//
// The rules resemble TCP's congestion control. A reply that comes about as soon as the quickest one
// has not been queued, so the window triples with each round of such replies. Slower replies add
// one request per round, because they may only be larger objects. A reply that has used much of its
// timeout takes one away, and a sign of overload halves the window.

#include "engine/storage/backend/window.h"

#include "engine/base/clock.h"

#define GROWTH 3
// How much later than twice the quickest reply another still counts as prompt.
#define JITTER_NS (25 * TSI_MILLISECOND)
// Waits above these fractions of the timeout stop the growth, and shrink the window.
#define SLOW_PART 8
#define LATE_PART 4
// For so long after an overload, the window grows only slowly.
#define CAUTION_NS (10 * TSI_SECOND)
#define MEMORY_NS (60 * TSI_SECOND)

void
tsi_window_resume(struct tsi_window *window, uint64_t idle_ns)
{
    const bool is_known = window->size > 0 && idle_ns < MEMORY_NS;
    *window = (struct tsi_window){.size = is_known ? window->size : TSI_WINDOW_FIRST,
                                  .cut_ns = window->cut_ns};
}

bool
tsi_window_has_room(const struct tsi_window *window, int limit)
{
    return window->open_count < window->size && (limit <= 0 || window->open_count < limit);
}

void
tsi_window_open(struct tsi_window *window)
{
    if (++window->open_count > window->peak_count) {
        window->peak_count = window->open_count;
    }
}

void
tsi_window_close(struct tsi_window *window)
{
    window->open_count--;
}

// Replies say nothing about a window that is much larger than the part that is in use.
static void
grow(struct tsi_window *window, int count)
{
    for (int i = 0; i < count; i++) {
        window->size += window->size < TSI_WINDOW_MAX && window->size < GROWTH * window->peak_count;
    }
    window->credit = 0;
}

void
tsi_window_note_reply(struct tsi_window *window, struct tsi_window_reply reply, uint64_t now_ns)
{
    uint64_t *least_ns = &window->least_ns[reply.is_missing];
    if (*least_ns == 0 || reply.waited_ns < *least_ns) {
        *least_ns = reply.waited_ns + 1;
    }
    if (reply.waited_ns > reply.timeout_ns / LATE_PART) {
        // A server that needs so long for every request is not helped by getting fewer.
        const bool was_queued = reply.waited_ns > *least_ns + *least_ns / 2;
        window->size -= window->size > (was_queued ? 1 + reply.ahead_count / 2 : TSI_WINDOW_FIRST);
        return;
    }
    if (reply.waited_ns > reply.timeout_ns / SLOW_PART) {
        return;
    }
    const bool is_cautious = window->cut_ns != 0 && now_ns < window->cut_ns + CAUTION_NS;
    if (reply.waited_ns <= 2 * *least_ns + JITTER_NS && !is_cautious) {
        grow(window, GROWTH - 1);
    } else if (++window->credit >= window->size) {
        grow(window, 1);
    }
}

void
tsi_window_note_overload(struct tsi_window *window, uint64_t sent_ns, uint64_t now_ns)
{
    // Requests from before the last cut show the same overload again.
    if (sent_ns > window->cut_ns) {
        window->size = (window->size + 1) / 2;
        window->credit = 0;
        window->cut_ns = now_ns;
    }
}
