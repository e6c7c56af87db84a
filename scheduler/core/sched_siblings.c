// SPDX-License-Identifier: Apache-2.0
//
// A *sink* makes almost nothing of a chunk, as a write or the first step of a reduction does, so it
// costs no memory to run it early. Operations that pass chunks on one to one form a *family*. The
// sinks of a family are siblings if they follow the same *barrier*, which is the last operation
// before them whose tasks gather several chunks of an input. Otherwise one sink could need all
// chunks of another, as in `(a - a.mean()).sum()`.

#include "scheduler/core/sched_siblings.h"

#include "scheduler/core/sched_job.h"
#include "scheduler/core/sched_walk.h"

enum { SINK_SHRINKS_BY = 64 };

#define NONE UINT32_MAX

struct member {
    uint32_t parent;    // towards the root of its family
    uint32_t barrier;   // the number of that operation plus 1, or 0
    uint32_t last_sink; // of the family, if this is its root
    bool is_sink;
};

static uint32_t
root_of(struct member *members, uint32_t op)
{
    while (members[op].parent != op) {
        op = members[op].parent = members[members[op].parent].parent;
    }
    return op;
}

// It judges by a task in the middle, since those at the edges may read less.
static bool
gathers(const struct tsi_sched_job *job, uint32_t op)
{
    struct tsi_sched_walk walk;
    uint32_t dep = 0;
    int left = job->program->ops[op].input_count;
    tsi_sched_walk_deps(&walk, job, op, job->ops[op].base + job->ops[op].count / 2);
    while (left >= 0 && tsi_sched_walk_next_dep(&walk, &dep)) {
        left--;
    }
    return left < 0;
}

static void
join_inputs(const struct tsi_sched_job *job, struct member *members, uint32_t op)
{
    const struct tsi_sched_op *info = &job->ops[op];
    const struct tsi_chunk_op *chunk_op = &job->program->ops[op];
    struct member *member = &members[op];
    *member = (struct member){.parent = op, .last_sink = NONE};
    if (info->count == 0 || !tsi_sched_op_runs(info)) {
        return;
    }
    if (gathers(job, op)) {
        member->barrier = op + 1;
        return;
    }
    for (int k = 0; k < chunk_op->input_count; k++) {
        const uint32_t from = chunk_op->inputs[k].op;
        const struct tsi_sched_op *input = &job->ops[from];
        if (members[from].barrier > member->barrier) {
            member->barrier = members[from].barrier;
        }
        if (job->identity_inputs[info->input_first + (uint32_t)k] && input->count == info->count &&
            tsi_sched_op_runs(input) && !members[from].is_sink) {
            members[root_of(members, from)].parent = op;
            member->is_sink |= info->shrinks && !info->cuts &&
                               info->bytes_max <= input->bytes_max / SINK_SHRINKS_BY;
        }
    }
}

bool
tsi_sched_siblings_find(struct tsi_sched_job *job)
{
    const uint32_t count = (uint32_t)job->program->op_count;
    struct member *members = tsi_calloc(count, sizeof *members);
    if (members == NULL) {
        return false;
    }
    for (uint32_t op = 0; op < count; op++) {
        join_inputs(job, members, op);
    }
    for (uint32_t op = 0; op < count; op++) {
        job->ops[op].sibling = op;
        if (!members[op].is_sink) {
            continue;
        }
        uint32_t *last = &members[root_of(members, op)].last_sink;
        if (*last != NONE && members[*last].barrier == members[op].barrier) {
            job->ops[op].sibling = job->ops[*last].sibling;
            job->ops[*last].sibling = op;
        }
        *last = op;
    }
    tsi_free(members);
    return true;
}
