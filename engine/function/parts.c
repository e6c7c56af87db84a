// SPDX-License-Identifier: Apache-2.0
//
// A step of the team's loop owns one workspace, and takes parts until none is left. The task's own
// thread takes them from the front and the helpers from the back, so they stay on separate pages.

#include "engine/function/parts.h"

#include <pthread.h>

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/base/team.h"

enum { ALIGNMENT = 64, RESULT_FRACTION = 4, HELPERS_DECLARED_MAX = 63 };

struct tsi_parts_loop {
    const tess_task *task;
    tsi_parts_work *work;
    const void *context;
    int64_t count; // of items
    int64_t size;  // the items of a part
    unsigned char *workspaces;
    uint64_t pitch_bytes;

    pthread_mutex_t lock;
    int64_t first; // of the parts that are left
    int64_t end;
};

static uint64_t
pitch_of(uint64_t bytes)
{
    return tsi_saturate_add(bytes, -bytes % ALIGNMENT);
}

uint64_t
tsi_parts_workspace_bytes(const tess_task *largest, uint64_t bytes)
{
    const tess_box *result = largest->results;
    const uint64_t spare =
        tsi_saturate_multiply((uint64_t)result->count, tess_dtype_bytes(result->dtype)) /
        RESULT_FRACTION;
    const uint64_t pitch = pitch_of(bytes);
    const uint64_t helpers = pitch > 0 ? spare / pitch : 0;
    return bytes + tsi_number_smaller_u64(helpers, HELPERS_DECLARED_MAX) * pitch;
}

bool
tsi_parts_next(struct tsi_part *part)
{
    struct tsi_parts_loop *loop = part->loop;
    if (loop->task->is_cancelled(loop->task)) {
        return false;
    }
    pthread_mutex_lock(&loop->lock);
    const bool is_left = loop->first < loop->end;
    if (is_left) {
        part->first = (part->is_from_front ? loop->first++ : --loop->end) * loop->size;
        part->end = tsi_number_smaller(part->first + loop->size, loop->count);
    }
    pthread_mutex_unlock(&loop->lock);
    return is_left;
}

static tess_status
run_parts(void *context, int64_t index, struct tsi_error *)
{
    struct tsi_parts_loop *loop = context;
    struct tsi_part part = {.loop = loop, .is_from_front = index == 0};
    if (loop->workspaces != NULL) {
        part.workspace = loop->workspaces + (uint64_t)index * loop->pitch_bytes;
    }
    while (tsi_parts_next(&part)) {
        loop->work(loop->context, &part);
    }
    return TESS_OK;
}

tess_status
tsi_parts_run(tess_task *task, struct tsi_parts parts, tsi_parts_work *work, const void *context)
{
    const uint64_t bytes = parts.workspace_bytes;
    const int64_t size = TSI_TEAM_STEP_NS / tsi_number_larger(parts.item_ns, 1) + 1;
    struct tsi_parts_loop loop = {task,
                                  work,
                                  context,
                                  parts.count,
                                  size,
                                  .pitch_bytes = pitch_of(bytes),
                                  .end = (parts.count + size - 1) / size};
    uint64_t helpers =
        (uint64_t)tsi_number_larger(tsi_number_smaller(parts.count / size, tsi_team_size()) - 1, 0);
    if (loop.pitch_bytes > 0) {
        // A program that an earlier release has stored declares only one workspace.
        const uint64_t declared = ((const struct tsi_function_task *)task)->workspace_bytes;
        helpers = tsi_number_smaller_u64(
            helpers, declared > bytes ? (declared - bytes) / loop.pitch_bytes : 0);
        loop.workspaces = task->take(task, helpers * loop.pitch_bytes + bytes);
        if (loop.workspaces == NULL) {
            return TESS_ENOMEM;
        }
    }
    pthread_mutex_init(&loop.lock, NULL);
    (void)tsi_team_for((int64_t)helpers + 1, run_parts, &loop, NULL);
    pthread_mutex_destroy(&loop.lock);
    return loop.first < loop.end ? TESS_ECANCELLED : TESS_OK;
}
