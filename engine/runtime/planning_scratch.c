// SPDX-License-Identifier: Apache-2.0
//
// Compares what a plan will spill with the scratch space. The prediction is an estimate, so a job
// is refused only if it misses by a wide margin.

#include <stdio.h>

#include "engine/base/log.h"
#include "engine/base/saturate.h"
#include "engine/runtime/backend.h"
#include "engine/runtime/planning.h"

enum {
    REFUSAL_FACTOR = 2,
    AHEAD_PART = 4, // of the memory, which threads may fill by running ahead of the rehearsal
    SPARE_PART = 4, // of the free space, which is left for results and for errors of the estimate
};

bool
tsi_planning_has_disk_for(const struct tsi_planning *planning, uint64_t bytes)
{
    struct tsi_backend *backend = planning->session->backend;
    const struct tsi_scratch_space scratch = backend->scratch(backend);
    return !scratch.is_memory && bytes < scratch.free_bytes - scratch.free_bytes / SPARE_PART;
}

// The scheduler refuses such a plan, and suggests smaller chunks.
static bool
has_oversized_chunk(const struct tsi_planning *planning)
{
    const struct tsi_program *program = planning->plan.program;
    for (int i = 0; i < program->op_count; i++) {
        const struct tsi_chunk_op *op = &program->ops[i];
        if (tsi_chunk_op_is_computed(op) && tsi_chunk_op_bytes_max(op) > planning->room_bytes) {
            return true;
        }
    }
    return false;
}

tess_status
tsi_planning_check_scratch(const struct tsi_planning *planning)
{
    const uint64_t held_bytes =
        tsi_saturate_add(planning->memory.held_bytes, planning->room_bytes / AHEAD_PART);
    if (held_bytes <= planning->room_bytes || has_oversized_chunk(planning)) {
        return TESS_OK;
    }
    struct tsi_backend *backend = planning->session->backend;
    const struct tsi_scratch_space scratch = backend->scratch(backend);
    const uint64_t spilled_bytes = held_bytes - planning->room_bytes;
    if (spilled_bytes <= scratch.free_bytes) {
        return TESS_OK;
    }
    const bool is_refused =
        planning->memory.unavoidable_bytes / REFUSAL_FACTOR > scratch.capacity_bytes;
    char needed[TSI_BYTES_TEXT_MAX];
    char memory[TSI_BYTES_TEXT_MAX];
    char available[TSI_BYTES_TEXT_MAX];
    char text[TSI_ERROR_TEXT_MAX];
    snprintf(
        text, sizeof text,
        "the job %s about %s of scratch space besides %s of memory, but %s is available; "
        "raise the memory limit or the spill limit, or choose a spill directory with more room",
        is_refused ? "needs" : "may need", tsi_text_bytes(needed, spilled_bytes),
        tsi_text_bytes(memory, planning->room_bytes),
        tsi_text_bytes(available, scratch.free_bytes));
    if (is_refused) {
        return tsi_error_set(planning->error, TESS_EMEMLIMIT, "%s", text);
    }
    tsi_log_for_user(text);
    return TESS_OK;
}
