// SPDX-License-Identifier: Apache-2.0
//
// Where results are stored. The connections of a runner have the name of its worker.

#include <string.h>

#include "engine/base/checksum.h"
#include "scheduler/core/sched_view.h"
#include "scheduler/daemon/loop.h"

static uint32_t
find_worker(const struct tsi_loop *loop, const char *name)
{
    for (size_t i = 0; i < loop->members.count; i++) {
        const struct tsi_member *member = loop->members.items[i];
        if (tsi_member_is_worker(member) && strcmp(member->name, name) == 0) {
            return member->peer;
        }
    }
    return TSI_PEER_NONE;
}

bool
tsi_locate_has_worker(void *context, const char *name)
{
    return find_worker(context, name) != TSI_PEER_NONE;
}

uint32_t
tsi_locate_digest(const struct tsi_member *member)
{
    return (uint32_t)tsi_checksum(member->name, strlen(member->name)) | 1;
}

uint32_t
tsi_locate_worker_digest(void *context, uint32_t runner)
{
    const struct tsi_member *member = tsi_members_by_peer(context, runner);
    return member != NULL ? tsi_locate_digest(member) : runner;
}

static uint32_t
worker_of(const struct tsi_loop *loop, uint32_t peer)
{
    const struct tsi_member *member = tsi_members_by_peer(loop, peer);
    return member != NULL ? find_worker(loop, member->name) : TSI_PEER_NONE;
}

struct tsi_queue_holdings
tsi_locate_holdings(const struct tsi_loop *loop, const struct tsi_member *worker)
{
    struct tsi_queue_holdings total = {0};
    struct tsi_queue_holdings own;
    uint32_t peer;
    for (size_t cursor = 0; tsi_queue_next_process(loop->tasks.queue, &cursor, &peer, &own);) {
        const struct tsi_member *runner =
            own.object_bytes > 0 ? tsi_members_by_peer(loop, peer) : NULL;
        if (runner != NULL && strcmp(runner->name, worker->name) == 0) {
            total.object_bytes += own.object_bytes;
            total.actors += own.actors;
        }
    }
    return total;
}

// Whether the program only persists a sequence of bytes that its client has.
static bool
stores_bytes(const struct tsi_program *program)
{
    const struct tsi_chunk_op *last = &program->ops[program->op_count - 1];
    bool stores = last->dtype == TESS_U8 && last->array.ndim == 1;
    for (int i = 0; stores && i < program->op_count - 1; i++) {
        stores = program->ops[i].work == TSI_WORK_FOREIGN;
    }
    return stores;
}

// The core gives the first task of every job to the same worker, so it would get all small values.
static uint32_t
take_turn(struct tsi_loop *loop)
{
    for (size_t i = 0; i < loop->members.count; i++) {
        const struct tsi_member *member = loop->members.items[loop->turn++ % loop->members.count];
        if (tsi_member_is_worker(member) &&
            tsi_sched_view_worker(loop->sched, member->peer).assigned == 0) {
            return member->peer;
        }
    }
    return TSI_PEER_NONE;
}

uint32_t
tsi_locate_home(struct tsi_loop *loop, const struct tsi_daemon_job *job)
{
    const struct tsi_program *program = job->program;
    if (!tsi_program_keeps(program) || !stores_bytes(program)) {
        return TSI_PEER_NONE;
    }
    const uint32_t own = worker_of(loop, job->client);
    const bool is_one_chunk = program->ops[program->op_count - 1].task_count == 1;
    return own == TSI_PEER_NONE && is_one_chunk ? take_turn(loop) : own;
}

// The workers of an array's chunks, and then those that have the token's value as an object.
static void
put_holders(const struct tsi_loop *loop, uint64_t token, struct tsi_put *answer)
{
    const struct tsi_daemon_job *job = tsi_jobs_by_token(loop, token);
    const struct tsi_chunk_op *op = job != NULL && job->program->target_count > 0
                                        ? &job->program->ops[job->program->targets[0].op]
                                        : NULL;
    uint32_t count = op != NULL ? op->task_count : 0;
    for (size_t at = 0; tsi_queue_next_holder(loop->tasks.queue, token, &at) != 0;) {
        count++;
    }
    tsi_put_u32(answer, count);
    for (uint32_t i = 0; op != NULL && i < op->task_count; i++) {
        tsi_put_u32(answer, tsi_sched_view_holder(loop->sched, job->number, op->task_base + i));
    }
    uint32_t runner;
    for (size_t at = 0; (runner = tsi_queue_next_holder(loop->tasks.queue, token, &at)) != 0;) {
        tsi_put_u32(answer, worker_of(loop, runner));
    }
}

void
tsi_locate_answer(const struct tsi_loop *loop, const struct tsi_question *question,
                  struct tsi_put *answer)
{
    struct tsi_take take = tsi_take_of(question->bytes, question->count);
    while (tsi_take_left(&take) >= sizeof(uint64_t) && answer->count <= TESS_VALUE_BYTES_MAX) {
        const uint64_t id = tsi_take_u64(&take);
        if (question->what == TSI_ASK_HOLDERS) {
            put_holders(loop, id, answer);
        } else {
            tsi_put_u32(answer, 1);
            tsi_put_u32(answer, worker_of(loop, tsi_queue_maker(loop->tasks.queue, id)));
        }
    }
}
