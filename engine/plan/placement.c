// SPDX-License-Identifier: Apache-2.0
//
// Tasks are placed in the order of the job (engine/program/traversal.h), by the rules of
// scheduler/core/sched_place.c. A root goes to the chunks that it will be joined with, or else into
// a stripe. Any other task goes to the worker that has made most of its inputs. Time is not
// modelled, so stripes go to the workers in turn.

#include "engine/plan/placement.h"

#include <stdlib.h>

#include "engine/base/map.h"
#include "engine/base/memory.h"
#include "engine/base/saturate.h"
#include "engine/plan/stripes.h"
#include "engine/program/excerpt.h"
#include "engine/program/traversal.h"

enum {
    TASKS_MAX = 1 << 22,
    STEPS_MAX = 1 << 24, // tasks, and chunks that they read
    SHARING_TASKS_MIN = 16,
    // How far a root looks ahead: through operations, and among readers or their inputs.
    TRANSFORMS_MAX = 8,
    LOOKS_MAX = 64,
    NOWHERE = -1,
};

struct worker {
    uint64_t score; // the bytes that it has for the task that is being placed
    uint64_t tasks;
};

struct placed {
    int worker;      // plus 1, or 0 if the task has none yet
    uint32_t stripe; // the number of stripes that had begun by then
};

struct stage {
    const struct tsi_program *program;
    const struct tsi_streams_op *streams;
    struct tsi_readers readers;
    struct tsi_wanted wanted;
    struct tsi_traversal *traversal;
    struct tsi_stripes stripes;
    struct placed *tasks;
    struct tsi_map copies; // the chunks that workers have fetched whole, by task and worker
    struct worker *workers;
    int worker_count;
    int *scored; // the workers that have a score
    int scored_count;
    uint32_t stripe_count;
    uint64_t steps;
    uint64_t *fetched_bytes;
};

static const struct tsi_chunk_op *
source_of(const struct tsi_chunk_use *use)
{
    return &use->program->ops[use->program->ops[use->op].inputs[use->input].op];
}

// Each worker has one region of a persisted array. Files and the client's chunks are on no worker.
static int
find_holder(const struct stage *stage, const struct tsi_chunk_op *op, int64_t chunk)
{
    if (op->work == TSI_WORK_KEPT) {
        return (int)(chunk * stage->worker_count / op->task_count);
    }
    return tsi_chunk_op_is_computed(op) ? stage->tasks[op->task_base + chunk].worker - 1 : NOWHERE;
}

static void
add_score(struct stage *stage, int worker, uint64_t bytes)
{
    if (stage->workers[worker].score == 0) {
        stage->scored[stage->scored_count++] = worker;
    }
    stage->workers[worker].score += bytes > 0 ? bytes : 1;
}

// Returns the worker with the highest score, or with the fewest tasks among equals. Clears the
// scores.
static int
take_best(struct stage *stage)
{
    int best = NOWHERE;
    struct worker top = {0};
    while (stage->scored_count > 0) {
        const int index = stage->scored[--stage->scored_count];
        struct worker *worker = &stage->workers[index];
        if (worker->score > top.score ||
            (worker->score == top.score && worker->tasks < top.tasks)) {
            best = index;
            top = *worker;
        }
        worker->score = 0;
    }
    return best;
}

// Neither the partial result of a chain of merges nor a chunk that many tasks share attracts a
// task.
static bool
attracts(const struct stage *stage, const struct tsi_chunk_use *use)
{
    const struct tsi_streams_op *inputs = &stage->streams[use->op];
    if (stage->stripes.stripe_bytes == 0 || (inputs->streams >> use->input & 1) != 0) {
        return true;
    }
    const struct tsi_chunk_set users =
        tsi_program_users(use->program, use->op, use->input, use->source);
    return (inputs->carried >> use->input & 1) == 0 &&
           (inputs->streams == 0 || tsi_chunk_set_count(&users) <= SHARING_TASKS_MIN);
}

static int
place_by_inputs(struct stage *stage, uint32_t op, int64_t chunk)
{
    struct tsi_chunk_use use = {stage->program, op, 0, chunk, 0};
    for (; use.input < stage->program->ops[op].input_count; use.input++) {
        struct tsi_chunk_set deps = tsi_program_deps(use.program, op, use.input, chunk);
        while (tsi_chunk_set_next(&deps, &use.source)) {
            const int holder = find_holder(stage, source_of(&use), use.source);
            if (holder != NOWHERE) {
                add_score(stage, holder, attracts(stage, &use) ? tsi_excerpt_estimate(&use) : 1);
            }
        }
    }
    return take_best(stage);
}

// The scheduler forms a stripe for each worker before those run, so it does not yet know where the
// chunks of the latest stripes will be.
static bool
is_settled(const struct stage *stage, const struct tsi_chunk_use *use)
{
    const struct tsi_chunk_op *source = source_of(use);
    return !tsi_chunk_op_is_computed(source) ||
           stage->stripe_count - stage->tasks[source->task_base + use->source].stripe >=
               stage->stripes.workers;
}

// Whether a task reads most of a chunk that lies a long lag away from another one of its array.
static bool
is_lagged(const struct stage *stage, const struct tsi_chunk_use *use, int64_t distance)
{
    return stage->stripes.stripe_bytes > 0 &&
           tsi_streams_is_lag((uint64_t)distance, stage->stripes.workers) &&
           tsi_excerpt_estimate(use) > tsi_chunk_op_bytes_max(source_of(use)) / 2;
}

// Scores the workers of the chunks that a task joins with chunk `own` of operation `own_op`. Chunks
// of that operation count only over a long lag. `is_late` tells that `own` is placed only when its
// inputs exist. Returns the lag if all tasks have it, or 0.
static int64_t
score_partners(struct stage *stage, struct tsi_chunk_use use, int own_op, int64_t own, bool is_late)
{
    const struct tsi_chunk_op *reader = &stage->program->ops[use.op];
    int64_t lag = 0;
    int looks = 0;
    for (uint64_t rest = stage->streams[use.op].streams; rest != 0; rest &= rest - 1) {
        use.input = __builtin_ctzll(rest);
        const bool is_own = reader->inputs[use.input].op == own_op;
        struct tsi_chunk_set deps = tsi_program_deps(use.program, use.op, use.input, use.chunk);
        for (; looks < LOOKS_MAX && tsi_chunk_set_next(&deps, &use.source); looks++) {
            const int64_t distance = llabs(use.source - own);
            if (is_own ? !is_lagged(stage, &use, distance) : !is_late && !is_settled(stage, &use)) {
                continue;
            }
            lag = is_own && lag == 0 ? distance : lag;
            const int holder = find_holder(stage, source_of(&use), use.source);
            if (holder != NOWHERE) {
                add_score(stage, holder, tsi_excerpt_estimate(&use));
            }
        }
    }
    stage->steps += (uint64_t)looks;
    return lag > 0 && tsi_streams_are_shifts(reader, own_op) ? lag : 0;
}

// Follows the operations that only transform a chunk, and returns the last one.
static uint32_t
skip_transforms(const struct stage *stage, uint32_t op)
{
    const struct tsi_readers *readers = &stage->readers;
    for (int i = 0; i < TRANSFORMS_MAX && readers->ranges[op].count == 1; i++) {
        const struct tsi_edge *edge = &readers->edges[readers->ranges[op].first];
        if (!edge->is_identity || stage->streams[edge->op].streams != UINT64_C(1) << edge->input) {
            break;
        }
        op = edge->op;
    }
    return op;
}

// Each stretch of `lag` chunks is dealt to all workers in the same way.
static int
deal_over_lag(const struct stage *stage, uint32_t op, int64_t chunk, int64_t lag)
{
    const double bytes = (double)lag * (double)tsi_chunk_op_bytes_max(&stage->program->ops[op]);
    const int64_t rounds = (int64_t)(bytes / stage->stripes.stripe_bytes / stage->worker_count) + 1;
    return (int)(chunk % lag * rounds % lag * stage->worker_count / lag);
}

static bool
has_computed_input(const struct tsi_program *program, uint32_t op)
{
    for (int k = 0; k < program->ops[op].input_count; k++) {
        if (tsi_chunk_op_is_computed(&program->ops[program->ops[op].inputs[k].op])) {
            return true;
        }
    }
    return false;
}

static int
place_by_partners(struct stage *stage, uint32_t op, int64_t chunk)
{
    const struct tsi_readers *readers = &stage->readers;
    const uint32_t last = skip_transforms(stage, op);
    const bool is_late = has_computed_input(stage->program, op);
    const uint32_t end = readers->ranges[last].first + readers->ranges[last].count;
    int64_t lag = 0;
    int looks = 0;
    uint32_t at = tsi_readers_next(readers, last, (uint32_t)chunk, readers->ranges[last].first);
    for (; at < end; at = tsi_readers_next(readers, last, (uint32_t)chunk, at + 1)) {
        const struct tsi_edge *edge = &readers->edges[at];
        if (__builtin_popcountll(stage->streams[edge->op].streams) < 2) {
            continue;
        }
        struct tsi_chunk_use use = {.program = stage->program, .op = edge->op};
        struct tsi_chunk_set users = tsi_program_users(use.program, use.op, edge->input, chunk);
        for (; looks < LOOKS_MAX && tsi_chunk_set_next(&users, &use.chunk); looks++) {
            const int64_t found = score_partners(stage, use, (int)last, chunk, is_late);
            lag = lag > 0 ? lag : found;
        }
    }
    const int best = take_best(stage);
    return best == NOWHERE && lag > 0 ? deal_over_lag(stage, op, chunk, lag) : best;
}

static int
choose_worker(struct stage *stage, uint32_t op, int64_t chunk)
{
    const int worker = stage->streams[op].is_root ? place_by_partners(stage, op, chunk)
                                                  : place_by_inputs(stage, op, chunk);
    if (worker != NOWHERE) {
        return worker;
    }
    stage->stripe_count += tsi_stripes_add(&stage->stripes, op);
    return (int)((stage->stripe_count - 1) % stage->stripes.workers);
}

// A worker keeps a whole chunk for later tasks, and drops an excerpt. Returns false when memory is
// out.
static bool
fetch(struct stage *stage, const struct tsi_chunk_use *use, int worker)
{
    const struct tsi_chunk_op *source = source_of(use);
    const int holder = find_holder(stage, source, use->source);
    const uint64_t key = (source->task_base + (uint64_t)use->source) << 32 | (uint64_t)worker;
    if (holder == NOWHERE || holder == worker || tsi_map_get(&stage->copies, key) != NULL) {
        return true;
    }
    struct tsi_excerpt excerpt;
    const bool is_excerpt = tsi_excerpt_find(use, &excerpt);
    const uint64_t bytes = is_excerpt ? excerpt.bytes : tsi_chunk_op_bytes(source, use->source);
    stage->fetched_bytes[use->op] = tsi_saturate_add(stage->fetched_bytes[use->op], bytes);
    return is_excerpt || tsi_map_put(&stage->copies, key, 1);
}

static bool
play_task(struct stage *stage, uint32_t op, uint32_t task)
{
    const struct tsi_chunk_op *maker = &stage->program->ops[op];
    struct tsi_chunk_use use = {stage->program, op, 0, task - maker->task_base, 0};
    tsi_stripes_visit(&stage->stripes, op);
    const int worker = choose_worker(stage, op, use.chunk);
    stage->tasks[task] = (struct placed){worker + 1, stage->stripe_count};
    stage->workers[worker].tasks++;
    for (; use.input < maker->input_count; use.input++) {
        struct tsi_chunk_set deps = tsi_program_deps(use.program, op, use.input, use.chunk);
        for (; tsi_chunk_set_next(&deps, &use.source); stage->steps++) {
            if (!fetch(stage, &use, worker)) {
                return false;
            }
        }
    }
    return true;
}

static bool
play(struct stage *stage)
{
    for (; stage->steps < STEPS_MAX; stage->steps++) {
        uint32_t op = 0;
        uint32_t task = 0;
        const enum tsi_traversal_step step = tsi_traversal_peek(stage->traversal, &op, &task);
        if (step != TSI_TRAVERSAL_TASK) {
            if (step == TSI_TRAVERSAL_NO_MEMORY || !tsi_traversal_open_next(stage->traversal)) {
                return step == TSI_TRAVERSAL_END;
            }
        } else if (!tsi_chunk_op_is_computed(&stage->program->ops[op]) ||
                   play_task(stage, op, task)) {
            tsi_traversal_advance(stage->traversal);
        } else {
            return false;
        }
    }
    return false;
}

static bool
set_stage(struct stage *stage, const struct tsi_estimate_crew *crew)
{
    const struct tsi_program *program = stage->program;
    if (!tsi_readers_init(&stage->readers, program) ||
        !tsi_wanted_init(&stage->wanted, &stage->readers)) {
        return false;
    }
    stage->traversal = tsi_traversal_new(&stage->wanted, NULL, NULL);
    stage->tasks = tsi_calloc((size_t)program->task_count + 1, sizeof *stage->tasks);
    stage->workers = tsi_calloc((size_t)crew->workers, sizeof *stage->workers);
    stage->scored = tsi_calloc((size_t)crew->workers, sizeof *stage->scored);
    if (stage->traversal == NULL || stage->tasks == NULL || stage->workers == NULL ||
        stage->scored == NULL) {
        return false;
    }
    stage->streams = tsi_traversal_streams(stage->traversal);
    stage->stripes = tsi_stripes_of(program, stage->streams, crew);
    return true;
}

bool
tsi_placement_rehearse(const struct tsi_program *program, const struct tsi_estimate_crew *crew,
                       uint64_t *fetched_bytes)
{
    struct stage stage = {
        .program = program, .worker_count = crew->workers, .fetched_bytes = fetched_bytes};
    const bool is_done =
        program->task_count <= TASKS_MAX && set_stage(&stage, crew) && play(&stage);
    tsi_traversal_free(stage.traversal);
    tsi_wanted_fini(&stage.wanted);
    tsi_readers_fini(&stage.readers);
    tsi_map_fini(&stage.copies);
    tsi_free(stage.tasks);
    tsi_free(stage.workers);
    tsi_free(stage.scored);
    return is_done;
}
