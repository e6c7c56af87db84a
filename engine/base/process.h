// SPDX-License-Identifier: Apache-2.0
//
// The processes that another one has started, as /proc shows them.

#ifndef TSI_BASE_PROCESS_H
#define TSI_BASE_PROCESS_H

#include <stddef.h>
#include <sys/types.h>

// Fills `found` with the children of `root`, their children and so on, parents first. Returns how
// many there are, up to `capacity`.
size_t tsi_process_descendants(pid_t root, pid_t *found, size_t capacity);

// Kills all descendants of `root`, including those in other process groups and sessions.
void tsi_process_kill_descendants(pid_t root);

#endif
