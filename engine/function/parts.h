// SPDX-License-Identifier: Apache-2.0
//
// Lets idle threads share a kernel whose work consists of independent items, such as lines. The
// items are divided into parts in the same way for any number of threads. Each thread that takes
// part has a workspace of its own, so the declared workspace limits their number.

#ifndef TSI_FUNCTION_PARTS_H
#define TSI_FUNCTION_PARTS_H

#include "engine/function/function.h"

// What one thread works on.
struct tsi_part {
    int64_t first; // of its items
    int64_t end;
    void *workspace; // aligned to 64 bytes
    // The rest is private.
    struct tsi_parts_loop *loop;
    bool is_from_front;
};

// It may run on any thread, so it must not call the task's take() or fail().
typedef void tsi_parts_work(const void *context, struct tsi_part *part);

// Moves on to another part, with the same workspace. Returns false if there is none. Only work that
// is costly to set up needs to call this.
bool tsi_parts_next(struct tsi_part *part);

struct tsi_parts {
    int64_t count;            // of items
    int64_t item_ns;          // an estimate of the time for one
    uint64_t workspace_bytes; // of one thread
};

// The workspace to declare if each thread needs `bytes`. It exceeds `bytes` by at most a quarter of
// the first result.
uint64_t tsi_parts_workspace_bytes(const tess_task *largest, uint64_t bytes);

// Calls `work` for all parts. If they need a workspace, the kernel must not take any other. Fails
// with TESS_ENOMEM or TESS_ECANCELLED.
tess_status tsi_parts_run(tess_task *task, struct tsi_parts parts, tsi_parts_work *work,
                          const void *context);

#endif
