// SPDX-License-Identifier: Apache-2.0
//
// Which chunks a Python function may take and overwrite (engine/function/handover.h).
//
// A chunk is spare if one task in the whole program reads it. The last of several readers is not
// enough, since an earlier one runs again if its output is lost. The only reader never sees the
// chunk twice: if it fails, the job ends, and if it succeeds, the chunk is freed before anything is
// assigned, so a recomputation makes it anew. That does not hold on a cluster, where a task may be
// assigned again while it runs, or for a reader with retries.

#include "engine/exec/calls/handover.h"
#include "engine/runtime/local.h"

static bool
is_target(const struct tsi_program *program, int op)
{
    for (int i = 0; i < program->target_count; i++) {
        if (program->targets[i].op == op) {
            return true;
        }
    }
    return false;
}

static bool
has_one_reader(const struct tsi_readers *readers, int op, uint32_t chunk)
{
    const struct tsi_program *program = readers->program;
    const struct tsi_edge_range *range = &readers->ranges[op];
    int64_t count = 0;
    for (uint32_t at = tsi_readers_next(readers, (uint32_t)op, chunk, range->first);
         at < range->first + range->count && count <= 1;
         at = tsi_readers_next(readers, (uint32_t)op, chunk, at + 1)) {
        const struct tsi_edge *edge = &readers->edges[at];
        const struct tsi_chunk_op *reader = &program->ops[edge->op];
        const struct tsi_chunk_set users = tsi_index_map_users(
            &reader->inputs[edge->input].map, &reader->loop, &program->ops[op].array, chunk);
        count += tsi_chunk_set_count(&users);
    }
    return count == 1;
}

static bool
is_spare(struct tsi_local_job *job, tsi_key key)
{
    const struct tsi_program *program = job->plan.program;
    if (tsi_key_job(key) != job->number ||
        (job->readers.program == NULL && !tsi_readers_init(&job->readers, program))) {
        return false;
    }
    const int op = tsi_program_op_of(program, tsi_key_task(key));
    return has_one_reader(&job->readers, op, tsi_key_task(key) - program->ops[op].task_base) &&
           !is_target(program, op);
}

void
tsi_local_hand_over(struct tsi_local_job *job, struct tsi_attempt_slot *slot, const tsi_key *keys)
{
    const struct tsi_chunk_op *op = &job->plan.program->ops[slot->op];
    slot->hands_over = tsi_exec_hands_over(op, slot->output_bytes);
    if (!tsi_handover_is_used(op)) {
        return;
    }
    for (size_t i = 0; i < slot->input_count; i++) {
        struct tsi_exec_chunk *input = &slot->inputs[i];
        input->is_spare = op->retries == 0 && input->own != NULL &&
                          input->own->bytes >= TSI_HANDOVER_BYTES_MIN && is_spare(job, keys[i]);
    }
}
