// SPDX-License-Identifier: Apache-2.0
//
// Makes a Python function on chunks or a pickled call end soon after its task was cancelled.

#ifndef TSI_PY_INTERRUPT_H
#define TSI_PY_INTERRUPT_H

#include "python/core/py.h"

// After Python.h, which has to be the first.
#include <sys/queue.h>

#include "engine/base/process.h"

enum tsi_py_interrupt_kind { TSI_PY_INTERRUPT_FUNCTION, TSI_PY_INTERRUPT_CALL };

struct tsi_py_interruptible {
    LIST_ENTRY(tsi_py_interruptible) link;
    enum tsi_py_interrupt_kind kind;
    bool (*must_stop)(const void *task);
    const void *task;
    unsigned long thread; // as Python calls it
    pid_t thread_id;      // as the kernel does
    int looks;            // at which the task was cancelled
    bool was_raised;
    tsi_process_list earlier; // children that the thread had before the task
    tsi_process_list spared;  // children of the task that its last interruption has left alive
};

void tsi_py_interrupt_init(void);

// The calling thread, which holds the GIL, begins and ends the function of `task`.
void tsi_py_interrupt_enter(struct tsi_py_interruptible *one, enum tsi_py_interrupt_kind kind,
                            bool (*must_stop)(const void *task), const void *task);
void tsi_py_interrupt_leave(struct tsi_py_interruptible *one);

// For how long an interruption has been waiting for the GIL; 0 if none is.
uint64_t tsi_py_interrupt_wait_ns(void);

// Whether the exit of Python has stopped a function for good. Its thread cannot be joined.
bool tsi_py_interrupt_has_frozen(void);

#endif
