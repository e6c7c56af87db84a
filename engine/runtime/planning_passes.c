// SPDX-License-Identifier: Apache-2.0
//
// Decides which stores a job may read more than once, and has its program divided into passes.
// A write that reads its own target has already been staged (engine/ops/io/store_write.c).

#include "engine/runtime/backend.h"
#include "engine/runtime/planning.h"

static bool
may_read_again(void *context, const struct tsi_chunk_op *read, uint64_t spilled_bytes)
{
    const struct tsi_planning *planning = context;
    const int64_t choice = planning->session->options.remote_data;
    if (!read->call.waits || choice == TESS_REMOTE_REREAD) {
        return true;
    }
    return choice == TESS_REMOTE_AUTO && !tsi_planning_has_disk_for(planning, spilled_bytes);
}

// Replaces the number of a target's operation in the list `before` by its present one.
static void
renumber(const struct tsi_program *program, const struct tsi_target *before, uint16_t *op)
{
    for (int i = 0; i < program->target_count; i++) {
        if (before[i].op == *op) {
            *op = program->targets[i].op;
            return;
        }
    }
}

tess_status
tsi_planning_divide(struct tsi_planning *planning)
{
    struct tsi_program *program = planning->plan.program;
    struct tsi_backend *backend = planning->session->backend;
    const struct tsi_target *before = program->targets;
    const struct tsi_passes_options options = {planning->room_bytes, may_read_again, planning,
                                               backend->crew(backend).is_apart};
    if (planning->room_bytes > 0 && !tsi_passes_divide(program, &options, &planning->memory)) {
        return tsi_planning_nomem(planning);
    }
    if (program->targets == before) {
        return TESS_OK;
    }
    for (int i = 0; i < planning->own_count + planning->choice.cut_count; i++) {
        renumber(program, before, &planning->plan.target_ops[i]);
    }
    for (size_t i = 0; planning->job != NULL && i < planning->job->keeps.count; i++) {
        renumber(program, before, &planning->job->keeps.items[i].op);
    }
    return TESS_OK;
}
