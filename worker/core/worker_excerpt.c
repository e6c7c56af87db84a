// SPDX-License-Identifier: Apache-2.0
//
// Records of excerpts (engine/program/excerpt.h). Such a record is fetched, counted and spilled
// like that of a chunk. But it belongs to one task, has a key that no job has, and is never known
// to the scheduler.
//
// A chunk on disk is read in sections, so a small excerpt of it costs more than its bytes. Once the
// excerpts of a chunk have cost a part of its size, the whole chunk is read instead.

#include "worker/core/worker_state.h"

enum {
    DISK_PART = 4,
    // The earlier inputs of a task among which an equal excerpt is looked for.
    DOUBLES_LOOKED_FOR = 256,
};

static const struct tsi_chunk_op *
source_of(const struct tsi_worker_task *task, const struct tsi_worker_input *input)
{
    const struct tsi_chunk_op *ops = task->job->program->ops;
    return &ops[ops[task->op].inputs[input->index].op];
}

bool
tsi_worker_excerpt_find(const struct tsi_worker_task *task, const struct tsi_worker_input *input,
                        struct tsi_excerpt *excerpt)
{
    const struct tsi_chunk_use use = {task->job->program, (uint32_t)task->op, input->index,
                                      task->chunk, input->source};
    return tsi_excerpt_find(&use, excerpt);
}

// Returns NULL when memory is out.
static struct tsi_worker_chunk *
new_excerpt(struct tsi_worker *worker, const struct tsi_worker_task *task,
            const struct tsi_worker_input *input, tsi_key whole, const struct tsi_excerpt *box)
{
    if (!tsi_worker_pool_reserve(&worker->excerpt_pool, 1)) {
        return NULL;
    }
    tsi_key key = 0;
    while (key == 0 || tsi_worker_chunk_find(worker, key) != NULL) {
        key = tsi_key_of(TSI_JOB_NONE, ++worker->excerpt_number);
    }
    struct tsi_worker_chunk *chunk = tsi_worker_chunk_new(worker, key, task->job);
    if (chunk != NULL) {
        chunk->bytes = box->bytes;
        chunk->excerpt = tsi_worker_pool_take(&worker->excerpt_pool);
        chunk->excerpt->box = *box;
        chunk->excerpt->request.whole = whole;
        chunk->excerpt->read_from = NULL;
        tsi_excerpt_pattern(box, source_of(task, input), input->source,
                            &chunk->excerpt->request.pattern);
    }
    return chunk;
}

// Whether an earlier input of the task reads the same array.
static bool
repeats_source(const struct tsi_worker_task *task, const struct tsi_worker_input *input)
{
    const struct tsi_chunk_op *ops = task->job->program->ops;
    for (int k = 0; k < input->index; k++) {
        if (tsi_chunk_op_has_same_chunks(&ops[ops[task->op].inputs[k].op],
                                         source_of(task, input))) {
            return true;
        }
    }
    return false;
}

struct tsi_worker_chunk *
tsi_worker_excerpt_add(struct tsi_worker *worker, const struct tsi_worker_task *task,
                       const struct tsi_worker_input *input, tsi_key whole,
                       const struct tsi_excerpt *box)
{
    const size_t looks = repeats_source(task, input) ? DOUBLES_LOOKED_FOR : 0;
    for (size_t i = 0; i < task->inputs.count && i < looks; i++) {
        struct tsi_worker_chunk *other = task->inputs.items[task->inputs.count - 1 - i].chunk;
        if (other->excerpt != NULL && other->excerpt->request.whole == whole &&
            tsi_excerpt_equal(&other->excerpt->box, box)) {
            return other;
        }
    }
    return new_excerpt(worker, task, input, whole, box);
}

static bool
find_run(const struct tsi_worker_input *use, struct tsi_excerpt *box)
{
    return tsi_worker_excerpt_find(use->task, use, box) &&
           tsi_excerpt_make_contiguous(box, source_of(use->task, use), use->source);
}

struct tsi_worker_input *
tsi_worker_excerpt_choose(const struct tsi_worker *worker, const struct tsi_worker_chunk *chunk,
                          struct tsi_excerpt *box)
{
    struct tsi_worker_input *first = NULL;
    uint64_t cost = chunk->excerpts_cost;
    if (!chunk->known || chunk->demanded || chunk->copying) {
        return NULL;
    }
    for (struct tsi_worker_input *use = chunk->users; use != NULL; use = use->next) {
        struct tsi_excerpt own;
        if (!find_run(use, &own)) {
            return NULL;
        }
        cost += own.bytes + worker->section_bytes;
        if (cost > chunk->bytes / DISK_PART) {
            return NULL;
        }
        if (first == NULL ||
            tsi_worker_task_priority(use->task) < tsi_worker_task_priority(first->task)) {
            first = use;
            *box = own;
        }
    }
    return first;
}

struct tsi_worker_chunk *
tsi_worker_excerpt_split(struct tsi_worker *worker, struct tsi_worker_chunk *whole,
                         const struct tsi_worker_input *use, const struct tsi_excerpt *box)
{
    struct tsi_worker_task *task = use->task;
    struct tsi_worker_chunk *part = new_excerpt(worker, task, use, whole->key, box);
    if (part == NULL) {
        return NULL;
    }
    part->excerpt->read_from = whole;
    whole->pins++;
    whole->excerpt_reads++;
    whole->excerpts_cost += box->bytes + worker->section_bytes;
    for (struct tsi_worker_input *at = whole->users, *next = NULL; at != NULL; at = next) {
        struct tsi_excerpt own;
        next = at->next;
        if (at->task == task && find_run(at, &own) && tsi_excerpt_equal(&own, box)) {
            tsi_worker_input_unlink(at);
            at->chunk = part;
            tsi_worker_input_link(at, task);
            whole->pins--;
            part->pins++;
        }
    }
    if (whole->users == NULL) {
        tsi_worker_chunk_call_off(worker, whole);
    }
    tsi_worker_chunk_load(worker, part, tsi_worker_task_priority(task));
    return part;
}

void
tsi_worker_excerpt_end_read(struct tsi_worker *worker, struct tsi_worker_chunk *part)
{
    struct tsi_worker_chunk *whole = part->excerpt->read_from;
    part->excerpt->read_from = NULL;
    whole->excerpt_reads--;
    tsi_worker_chunk_unpin(worker, whole);
}
