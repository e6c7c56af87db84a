// SPDX-License-Identifier: Apache-2.0
//
// The clocks, for drivers and tools. The cores have none: time comes to them inside events.
//
// tsi_clock_ns() measures *attended* time, in which the process could have heard its peers. It
// stands still while the machine is suspended and, if a thread attends, while the process is
// stopped or starved. Every timeout uses it, so no process takes its own pause for the silence of
// another. Its values mean nothing to other processes.

#ifndef TSI_BASE_CLOCK_H
#define TSI_BASE_CLOCK_H

#include <stdint.h>

#define TSI_SECOND UINT64_C(1000000000)
#define TSI_MILLISECOND UINT64_C(1000000)

// Nanoseconds since some fixed moment; never goes back.
uint64_t tsi_clock_ns(void);

// Between these calls, the calling thread promises to read tsi_clock_ns() several times a second. A
// longer gap between the readings of all threads is then a pause, and counts as one second. The
// calls nest, and a child of fork() starts without any promise.
void tsi_clock_attend(void);
void tsi_clock_leave(void);

// The time that tsi_clock_ns() has left out so far. Only differences are meaningful, and they are
// exact to a millisecond.
uint64_t tsi_clock_missed_ns(void);

// Nanoseconds since 1970, for logs and names.
uint64_t tsi_clock_wall_ns(void);

// Whole milliseconds from `now` to `until`, for poll() and its like: 0 if that is over. While
// a thread attends, the result is short enough to keep its promise, so callers wait in a loop.
int tsi_clock_wait_ms(uint64_t now, uint64_t until);

// A count that goes on with time, to see cheaply that hardly any has passed: a step is at most a
// nanosecond where the processor counts, which it does for a part of what the clock costs.
static inline uint64_t
tsi_clock_ticks(void)
{
#if defined(__x86_64__)
    return __builtin_ia32_rdtsc();
#else
    return tsi_clock_ns();
#endif
}

#endif
