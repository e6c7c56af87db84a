// SPDX-License-Identifier: Apache-2.0
//
// Extra threads for tasks that mostly wait for a server. They are started on demand and end when
// they are idle. While they have tasks, they and the ordinary threads share one gate, so no more
// threads compute at once than the executor was given.

#ifndef TSI_EXEC_WAITERS_H
#define TSI_EXEC_WAITERS_H

#include "engine/exec/threads/attempt.h"

struct tsi_waiters;

// Called on an extra thread after a run has ended, with no lock held.
typedef void tsi_waiters_report(void *context, uint32_t run);

// NULL when memory is out. `prepare`, unless it is NULL, is called first on each new thread.
struct tsi_waiters *tsi_waiters_new(struct tsi_attempts *attempts, int cores, void (*prepare)(void),
                                    tsi_waiters_report *report, void *context);

// Waits until the started runs have been reported; cancel them first. Accepts NULL.
void tsi_waiters_free(struct tsi_waiters *waiters);

// Executes the run, whose slot is filled in. False if there is no thread for it.
bool tsi_waiters_start(struct tsi_waiters *waiters, uint32_t run);

#endif
