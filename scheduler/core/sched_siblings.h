// SPDX-License-Identifier: Apache-2.0
//
// Operations that consume the same chunks, such as the writes of `a * 2` and `a + b`. If one of
// them ran to its end before the other began, all chunks of `a` would wait for the second. So the
// tasks of siblings that have the same number are activated together.

#ifndef TSI_SCHED_SIBLINGS_H
#define TSI_SCHED_SIBLINGS_H

#include <stdbool.h>

struct tsi_sched_job;

// Sets `sibling` of all operations, once `shrinks` is known. Returns false when memory is out.
bool tsi_sched_siblings_find(struct tsi_sched_job *job);

#endif
