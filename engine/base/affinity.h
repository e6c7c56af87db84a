// SPDX-License-Identifier: Apache-2.0
//
// The processors of new threads. A thread inherits the mask of its creator, unless the program has
// chosen processors for the session, or OpenMP has bound the creator (openmp.h).

#ifndef TSI_BASE_AFFINITY_H
#define TSI_BASE_AFFINITY_H

#include <pthread.h>
#include <sched.h>
#include <stdint.h>

#include "engine/base/error.h"

// Makes a set of `count` processors. Fails with TESS_EINVAL if this process may not use one.
tess_status tsi_affinity_make(cpu_set_t *set, const int *processors, int64_t count,
                              struct tsi_error *error);

// Chooses the processors for the threads that the calling thread creates from now on. `set` must
// stay valid until the choice is ended with NULL. An empty set chooses nothing.
void tsi_affinity_choose(const cpu_set_t *set);

// The current choice of the calling thread, or NULL.
const cpu_set_t *tsi_affinity_chosen(void);

// Sets the processors of a thread that the calling thread is about to create.
void tsi_affinity_apply(pthread_attr_t *attributes);

#endif
