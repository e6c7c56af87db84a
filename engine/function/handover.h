// SPDX-License-Identifier: Apache-2.0
//
// Memory that changes hands between the engine and a Python function, instead of being copied.
//
// Such a function may write to its arguments and keep them, and it allocates its results itself.
// Its large boxes may therefore have no `data`, and it reaches them by the calls below. These are
// pointers, because a process may contain several copies of the engine. Any one thread may make
// them while the task runs.

#ifndef TSI_FUNCTION_HANDOVER_H
#define TSI_FUNCTION_HANDOVER_H

#include "tessera/function.h"

// A reference to memory. `release(owner)` ends it, on any thread and at any time.
struct tsi_handover_memory {
    void *data;
    void (*release)(void *owner);
    void *owner;
};

// All of these take only boxes without `data`.
struct tsi_handover_calls {
    // Takes the memory of an input, in C order, which nobody else will read. Returns false if the
    // input has to be read instead.
    bool (*take)(tess_task *task, int input, struct tsi_handover_memory *memory);
    // Copies an input to `out` in C order. Returns false if the task is cancelled.
    bool (*read)(tess_task *task, int input, void *out);
    // Allocates the memory of a result, for the function to fill. Returns false if memory is out.
    bool (*place)(tess_task *task, int result, struct tsi_handover_memory *memory);
    // Makes `memory`, which nobody else will use, a result. Returns false, and leaves the reference
    // to the caller, if the result has to be placed instead.
    bool (*give)(tess_task *task, int result, struct tsi_handover_memory memory);
};

#endif
