// SPDX-License-Identifier: Apache-2.0
//
// When a chunk is needed next.
//
// Of tasks that are here it is known: they run by rank. Later ones follow from the program. The
// scheduler goes through the targets in order, so the tasks of an operation come about in the order
// of their chunks, each operation at its own pace; the highest chunk that was assigned here tells
// how far one is. A chunk whose next user is far ahead of that, as a part of the operation, is
// needed late; one whose users are all behind, or that has none, such as a kept one, is needed last
// of all. It is a guess, on which only time depends.

#include "engine/program/move.h"
#include "worker/core/worker_state.h"

// Later than all tasks that are here: from here on by distance, up to UINT64_MAX for never.
#define LATER (UINT64_MAX - UINT32_MAX)

// The first task of `op` from `frontier` on that reads `chunk` of `source` by `input`, or
// UINT32_MAX if there is none.
static uint32_t
find_user(const struct tsi_chunk_op *op, const struct tsi_input *input,
          const struct tsi_chunk_op *source, int64_t chunk, int64_t frontier)
{
    struct tsi_chunk_set users = tsi_index_map_users(&input->map, &op->loop, &source->array, chunk);
    int64_t next = 0;
    tsi_chunk_set_skip(&users, frontier);
    return tsi_chunk_set_next(&users, &next) && op->task_count > 0 ? (uint32_t)next : UINT32_MAX;
}

// How far ahead the task `next` of `op` is, as a part of the operation in 1/2³².
static uint32_t
distance_to(const struct tsi_chunk_op *op, uint32_t next, int64_t frontier)
{
    if (next == UINT32_MAX) {
        return UINT32_MAX;
    }
    // An operation that has not begun belongs to a later pass than those that have.
    const double part = ((double)(next - frontier) / (double)op->task_count + (frontier == 0)) / 2;
    return part < 1 ? (uint32_t)(part * (double)UINT32_MAX) : UINT32_MAX;
}

// Whether operation `user` runs out of turn, as soon as `source` has made its inputs (move.h).
static bool
is_moved_at_once(const struct tsi_program *program, int source, int user)
{
    return program->ops[source].work != TSI_WORK_KEPT && tsi_chunk_op_is_cut(program, user);
}

// The distance over all operations of a job that read `chunk` of operation `source`. `found` is the
// result of the last search for a user of this chunk in this job. It holds until that user is
// assigned, so a shuffle's many parts are not looked up again whenever room is needed.
static uint32_t
distance_in(const struct tsi_worker_job *job, uint32_t source, uint32_t chunk,
            struct tsi_worker_user *found)
{
    const struct tsi_program *program = job->program;
    const struct tsi_readers *readers = &job->readers;
    const uint32_t end = readers->ranges[source].first + readers->ranges[source].count;
    uint32_t least = UINT32_MAX;
    uint32_t at = tsi_readers_next(readers, source, chunk, readers->ranges[source].first);
    for (; at < end; at = tsi_readers_next(readers, source, chunk, at + 1)) {
        const struct tsi_edge *edge = &readers->edges[at];
        const struct tsi_chunk_op *op = &program->ops[edge->op];
        if (is_moved_at_once(program, (int)source, edge->op)) {
            return 0;
        }
        const int64_t frontier = job->needs[edge->op].frontier;
        if (found->edge != at + 1 || found->task < frontier) {
            found->edge = at + 1;
            found->task =
                find_user(op, &op->inputs[edge->input], &program->ops[source], chunk, frontier);
        }
        const uint32_t distance = distance_to(op, found->task, frontier);
        least = distance < least ? distance : least;
    }
    return least;
}

// The same over the operations of `job` that stand for the kept chunks of another job.
static uint32_t
distance_as_kept(const struct tsi_worker_job *job, tsi_key key)
{
    const struct tsi_alias *aliases = NULL;
    const uint32_t count = tsi_readers_aliases(&job->readers, key, &aliases);
    uint32_t least = UINT32_MAX;
    for (uint32_t i = 0; i < count; i++) {
        struct tsi_worker_user found = {0};
        const uint32_t distance =
            distance_in(job, aliases[i].op, (uint32_t)(key - aliases[i].first), &found);
        least = distance < least ? distance : least;
    }
    return least;
}

// Most jobs never spill, so their readers are found only now. Without memory for that, or without
// a program, a job counts as reading nothing.
static bool
find_readers(struct tsi_worker_job *job)
{
    return job->program != NULL &&
           (job->readers.program != NULL || tsi_readers_init(&job->readers, job->program));
}

static uint64_t
later(const struct tsi_worker *worker, struct tsi_worker_chunk *chunk)
{
    uint32_t least = UINT32_MAX;
    const struct tsi_program *program = chunk->job->program;
    const uint32_t task = tsi_key_task(chunk->key);
    if (chunk->excerpt == NULL && find_readers(chunk->job) && task < program->task_count) {
        const int op = tsi_program_op_of(program, task);
        if (chunk->job->needs[op].is_delivered) {
            return LATER; // the client takes it as soon as it can
        }
        least = distance_in(chunk->job, (uint32_t)op, task - program->ops[op].task_base,
                            &chunk->next_user);
    }
    // The list starts with the newest jobs, and may end with thousands that only hold chunks.
    size_t left = worker->kept_readers;
    for (struct tsi_worker_job *job = worker->job_list; left > 0; job = job->next) {
        left -= job->reads_kept ? 1 : 0;
        if (job->reads_kept && job != chunk->job && find_readers(job)) {
            const uint32_t distance = distance_as_kept(job, chunk->key);
            least = distance < least ? distance : least;
        }
    }
    return LATER + least;
}

uint64_t
tsi_worker_next_use(const struct tsi_worker *worker, struct tsi_worker_chunk *chunk)
{
    // Else tasks here and peers that want the same room in turn could keep it from each other.
    if (chunk->demanded && chunk->state == TSI_WORKER_HELD &&
        worker->now_ns < chunk->stays_until_ns) {
        return 0;
    }
    uint64_t first = UINT64_MAX;
    for (const struct tsi_worker_input *use = chunk->users; use != NULL; use = use->next) {
        const uint64_t priority = tsi_worker_task_priority(use->task);
        first = priority < first ? priority : first;
    }
    if (first < LATER) {
        return first;
    }
    return chunk->demanded ? LATER : later(worker, chunk);
}
