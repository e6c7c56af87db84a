// SPDX-License-Identifier: Apache-2.0
//
// The system clocks in nanoseconds. None can fail on a system where this library runs.
//
// Attended time is the monotonic clock minus the pauses. Whichever thread reads it first after a
// pause subtracts that pause, so no thread ever sees the jump. The usual reading writes nothing.

#include "engine/base/clock.h"

#include <limits.h>
#include <pthread.h>
#include <stdatomic.h>
#include <time.h>

// The most that the clock advances between two readings. It is no less than the interval of
// heartbeats, so that a process whose turns are slow still sends one in each turn.
#define STEP_MAX_NS TSI_SECOND

// How far `seen_ns` may lag behind the latest reading.
#define GRAIN_NS (50 * TSI_MILLISECOND)

enum { ATTENTIVE_WAIT_MS = 250 };

static atomic_int attendants;
static _Atomic uint64_t paused_ns;
static _Atomic uint64_t seen_ns; // a recent reading

static uint64_t
read_clock(clockid_t clock)
{
    struct timespec now = {0};
    clock_gettime(clock, &now);
    return (uint64_t)now.tv_sec * TSI_SECOND + (uint64_t)now.tv_nsec;
}

uint64_t
tsi_clock_ns(void)
{
    for (;;) {
        uint64_t paused = paused_ns;
        const bool is_attended = attendants > 0;
        const uint64_t now = read_clock(CLOCK_MONOTONIC) - paused;
        uint64_t seen = seen_ns;
        if (is_attended && now > seen + STEP_MAX_NS + GRAIN_NS) {
            atomic_compare_exchange_strong(&paused_ns, &paused,
                                           paused + (now - seen - STEP_MAX_NS));
        } else if (paused == paused_ns && (now < seen + GRAIN_NS ||
                                           atomic_compare_exchange_strong(&seen_ns, &seen, now))) {
            return now;
        }
    }
}

static void
forget_attendants(void)
{
    attendants = 0;
}

static void
watch_forks(void)
{
    (void)pthread_atfork(NULL, NULL, forget_attendants);
}

void
tsi_clock_attend(void)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, watch_forks);
    (void)tsi_clock_ns(); // the time until now was no pause
    attendants++;
}

void
tsi_clock_leave(void)
{
    (void)tsi_clock_ns(); // a pause may just have ended
    // The promise may have been made before a fork.
    int count = attendants;
    while (count > 0 && !atomic_compare_exchange_weak(&attendants, &count, count - 1)) {
    }
}

uint64_t
tsi_clock_missed_ns(void)
{
    // The reading is repeated if the thread was interrupted between the two clocks.
    for (;;) {
        const uint64_t before = tsi_clock_ns();
        const uint64_t real = read_clock(CLOCK_BOOTTIME);
        if (tsi_clock_ns() - before < TSI_MILLISECOND) {
            return real - before;
        }
    }
}

uint64_t
tsi_clock_wall_ns(void)
{
    return read_clock(CLOCK_REALTIME);
}

int
tsi_clock_wait_ms(uint64_t now, uint64_t until)
{
    const uint64_t ms = until <= now ? 0 : (until - now - 1) / TSI_MILLISECOND + 1;
    const int most = attendants > 0 ? ATTENTIVE_WAIT_MS : INT_MAX;
    return ms < (uint64_t)most ? (int)ms : most;
}
