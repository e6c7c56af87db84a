// SPDX-License-Identifier: Apache-2.0
//
// The time that the threads of embedded sessions have spent on the engine's own work.

#ifndef TSI_BASE_BUSY_H
#define TSI_BASE_BUSY_H

#include <stdint.h>

// Sets whether the calling thread is busy, and returns whether it was. Threads begin idle.
bool tsi_busy_set(bool is_busy);

// The sum over all threads until now, in steps of a microsecond.
uint64_t tsi_busy_ns(void);

// In the child of a fork, which has only the calling thread.
void tsi_busy_forget_others(void);

#endif
