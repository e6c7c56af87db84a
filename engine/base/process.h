// SPDX-License-Identifier: Apache-2.0
//
// The processes that another one has started, as /proc shows them.

#ifndef TSI_BASE_PROCESS_H
#define TSI_BASE_PROCESS_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "engine/base/vec.h"

// Fills `found` with the children of `root`, their children and so on, parents first. Returns how
// many there are, up to `capacity`.
size_t tsi_process_descendants(pid_t root, pid_t *found, size_t capacity);

// Kills all descendants of `root`, including those in other process groups and sessions.
void tsi_process_kill_descendants(pid_t root);

typedef TSI_VEC(pid_t) tsi_process_list;

// Appends the processes that a thread of this process has started. Finds none on a kernel that does
// not list the children of threads.
void tsi_process_list_children_of_thread(pid_t thread, tsi_process_list *found);

// Returns the process for whose end a thread of this process is waiting in a system call. Returns 0
// if the thread does something else or waits for any child, or if the kernel does not tell.
pid_t tsi_process_awaited_by_thread(pid_t thread);

// A process and its descendants, except those that belong to another family.
struct tsi_process_family {
    pid_t head;
    uint32_t count; // of processes
    // Resident anonymous memory. Pages that a fork shares count once; mapped files and memory files
    // do not count.
    uint64_t bytes;
    uint64_t cpu_ns; // including that of children that have ended
};

// Measures families, given their heads. The first head must be an ancestor of the others.
void tsi_process_measure(struct tsi_process_family *families, size_t count);

#endif
