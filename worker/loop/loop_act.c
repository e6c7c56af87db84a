// SPDX-License-Identifier: Apache-2.0
//
// Carries out the actions of the core: tasks go to the pool, fetches to the data plane, reports to
// the scheduler.

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/exec/inputs/files.h"
#include "engine/program/user.h"
#include "worker/core/worker_view.h"
#include "worker/loop/loop.h"

// Times in one turn that the loop executes short tasks itself, each for the ends of those before.
enum { ROUNDS_HERE = 8 };

static void
end_run(struct tsi_worker_loop *loop, uint32_t run, tess_status status, const char *text)
{
    struct tsi_worker_event event = {.kind = TSI_WORKER_EXECUTED};
    event.executed.run = run;
    event.executed.status = status;
    event.executed.text = text;
    event.executed.is_unstarted = true;
    tsi_worker_loop_event(loop, &event);
}

static bool
touches_files(const struct tsi_program *program, const struct tsi_chunk_op *op)
{
    bool any = op->call.builtin == TSI_BUILTIN_JOIN && op->call.arguments.byte_count > 0;
    for (int i = 0; i < op->input_count; i++) {
        any = any || program->ops[op->inputs[i].op].work == TSI_WORK_FILE;
    }
    return any;
}

// False if the run has failed instead.
static bool
admit_function(struct tsi_worker_loop *loop, const struct tsi_worker_action *action)
{
    const char *refusal = tsi_warden_admit(loop, action);
    if (refusal != NULL) {
        char place[TSI_PLACE_TEXT_MAX];
        struct tsi_error error;
        tsi_chunk_op_place(&action->execute.program->ops[action->execute.op], place, sizeof place);
        tsi_error_set(&error, TESS_EMEMLIMIT, "%s: %s", place, refusal);
        end_run(loop, action->execute.run, error.status, error.text);
    }
    return refusal == NULL;
}

static void
execute(struct tsi_worker_loop *loop, const struct tsi_worker_action *action)
{
    const uint32_t run = action->execute.run;
    const size_t count = action->execute.input_count;
    struct tsi_attempts *attempts = tsi_pool_attempts(loop->pool);
    struct tsi_attempt_slot *slot =
        tsi_attempts_prepare(attempts, run, count, action->execute.excerpt_count);
    if (slot == NULL) {
        end_run(loop, run, TESS_ENOMEM, "out of memory before the task could start");
        return;
    }
    for (size_t i = 0; i < count; i++) {
        struct tsi_buf *chunk = action->execute.inputs[i];
        const bool is_lent = chunk != NULL && chunk->is_sound != NULL;
        slot->inputs[i] = (struct tsi_exec_chunk){.data = chunk != NULL ? chunk->data : NULL,
                                                  .lent = is_lent ? chunk : NULL,
                                                  .own = tsi_buf_is_own(chunk) ? chunk : NULL};
    }
    slot->program = action->execute.program;
    for (size_t i = 0; i < action->execute.excerpt_count; i++) {
        const struct tsi_worker_excerpt_input *part = &action->execute.excerpts[i];
        tsi_exec_see_excerpt(&slot->inputs[part->at], part->excerpt, &slot->program->ops[part->op],
                             part->chunk, slot->excerpt_strides[i]);
    }
    slot->op = action->execute.op;
    slot->chunk = action->execute.chunk;
    slot->output_bytes = (size_t)action->execute.output_bytes;
    const struct tsi_chunk_op *op = &slot->program->ops[slot->op];
    slot->is_checked = action->execute.is_checked;
    const bool calls_user = tsi_user_is_called(op);
    slot->may_block = calls_user || touches_files(slot->program, op);
    if (calls_user && !admit_function(loop, action)) {
        return;
    }
    if (action->execute.waits) {
        tsi_pool_start_waiting(loop->pool, run);
        return;
    }
    tsi_pool_start(loop->pool, run, slot->may_block ? UINT64_MAX : action->execute.cost_ns);
}

void
tsi_worker_loop_recall(struct tsi_worker_loop *loop, struct tsi_sequences retract)
{
    uint32_t runs[TSI_ATTEMPT_SLOTS];
    const size_t count = tsi_pool_recall(loop->pool, runs);
    for (size_t i = 0; i < count; i++) {
        if (tsi_worker_view_is_retracted(loop->core, runs[i], retract)) {
            end_run(loop, runs[i], TESS_RUNNING, NULL);
        } else {
            tsi_pool_start(loop->pool, runs[i], UINT64_MAX);
        }
    }
    for (uint32_t run = 0; run < TSI_ATTEMPT_SLOTS && tsi_pool_lacks_turn(loop->pool); run++) {
        if (tsi_worker_view_is_retracted(loop->core, run, retract)) {
            tsi_pool_give_up(loop->pool, run);
        }
    }
}

// A task that has read memory that was taken back meanwhile has read anything. The worker starts
// anew, since what it holds is not what the scheduler believes.
static void
check_lent(struct tsi_worker_loop *loop, struct tsi_attempt_slot *slot)
{
    for (size_t i = 0; i < slot->input_count; i++) {
        if (slot->inputs[i].lent == NULL || tsi_buf_is_sound(slot->inputs[i].lent)) {
            continue;
        }
        tsi_log(TSI_LOG_ERROR, "memory was taken back",
                "a chunk that another process shared is gone");
        loop->heard_ns = 0;
        tsi_buf_unref(slot->output);
        slot->output = NULL;
        tsi_error_set(&slot->error, TESS_EIO,
                      "an input was withdrawn by the process that shared it");
        return;
    }
}

void
tsi_worker_loop_collect(struct tsi_worker_loop *loop)
{
    uint32_t runs[TSI_ATTEMPT_SLOTS];
    const size_t count = tsi_pool_ended(loop->pool, runs);
    bool has_run = false;
    for (size_t i = 0; i < count; i++) {
        has_run |= tsi_pool_attempts(loop->pool)->slots[runs[i]].error.status != TESS_RUNNING;
    }
    if (has_run) {
        tsi_warden_note_ends(loop);
    }
    for (size_t i = 0; i < count; i++) {
        struct tsi_attempt_slot *slot = &tsi_pool_attempts(loop->pool)->slots[runs[i]];
        struct tsi_worker_event event = {.kind = TSI_WORKER_EXECUTED};
        check_lent(loop, slot);
        event.executed.run = runs[i];
        event.executed.status = slot->error.status;
        event.executed.handle = slot->output;
        event.executed.bytes = slot->output != NULL ? slot->output->bytes : 0;
        event.executed.duration_us = slot->duration_us;
        event.executed.checksum = slot->checksum;
        event.executed.is_unstarted = slot->lacks_output;
        event.executed.text = slot->error.status != TESS_OK ? slot->error.text : NULL;
        tsi_worker_loop_event(loop, &event);
    }
}

static void
fetch(struct tsi_worker_loop *loop, const struct tsi_worker_action *action)
{
    const tsi_key key = action->fetch.key;
    const uint32_t peer = action->fetch.peer;
    const uint64_t bytes = action->fetch.bytes;
    const bool has_started =
        loop->fetcher != NULL &&
        (action->fetch.excerpt != NULL
             ? tsi_fetcher_start_excerpt(loop->fetcher, key, peer, bytes, action->fetch.excerpt)
             : tsi_fetcher_start(loop->fetcher, key, peer, bytes, NULL));
    if (!has_started) {
        tsi_worker_loop_fetched(loop, key, peer, NULL, "out of memory for the chunk");
    }
}

static void
report_done(struct tsi_worker_loop *loop, const struct tsi_worker_action *action)
{
    tsi_vec_clear(&loop->completions);
    if (!tsi_vec_reserve(&loop->completions, action->done.count)) {
        tsi_log(TSI_LOG_ERROR, "out of memory", "%zu completions cannot be reported",
                action->done.count);
        loop->heard_ns = 0; // start anew: the scheduler will give the tasks to others
        return;
    }
    for (size_t i = 0; i < action->done.count; i++) {
        struct tsi_completion completion = action->done.items[i].completion;
        const struct tsi_buf *chunk = action->done.items[i].handle;
        completion.data =
            chunk != NULL && completion.bytes <= TSI_INLINE_BYTES_MAX ? chunk->data : NULL;
        tsi_vec_push(&loop->completions, completion);
    }
    struct tsi_message message = {
        .type = TSI_MESSAGE_DONE,
        .done = {.items = loop->completions.items, .count = loop->completions.count}};
    tsi_link_send(loop, &message);
}

// The scheduler drops a program when its job has ended. One of a scheduler that was lost may be
// that of a job that goes on elsewhere, whose files are not to be touched.
static void
release_program(struct tsi_worker_loop *loop, const struct tsi_program *program)
{
    const uint64_t key = (uint64_t)(uintptr_t)program;
    const uint64_t *peer = tsi_map_get(&loop->programs, key);
    if (peer != NULL && loop->peer != 0 && *peer == loop->peer) {
        tsi_files_remove_temporaries(loop->files, program);
    }
    tsi_map_remove(&loop->programs, key);
    tsi_program_free((struct tsi_program *)(uintptr_t)program);
}

static void
act(struct tsi_worker_loop *loop, const struct tsi_worker_action *action)
{
    struct tsi_message message = {.type = TSI_MESSAGE_NONE};
    switch (action->kind) {
    case TSI_WORKER_EXECUTE:
        execute(loop, action);
        break;
    case TSI_WORKER_CANCEL_RUN:
        atomic_store(&tsi_pool_attempts(loop->pool)->slots[action->cancel_run.run].cancelled, true);
        tsi_pool_give_up(loop->pool, action->cancel_run.run);
        break;
    case TSI_WORKER_FETCH:
        fetch(loop, action);
        break;
    case TSI_WORKER_RELEASE_CHUNK:
        tsi_discards_add(&tsi_pool_attempts(loop->pool)->discards, action->release_chunk.handle);
        break;
    case TSI_WORKER_RELEASE_PROGRAM:
        release_program(loop, action->release_program.program);
        break;
    case TSI_WORKER_SPILL:
        tsi_spill_write(loop->spill, action->spill.request, action->spill.handle);
        break;
    case TSI_WORKER_LOAD:
        tsi_spill_read(loop->spill, action->load.request, action->load.extent, action->load.offset,
                       action->load.bytes);
        break;
    case TSI_WORKER_RELEASE_EXTENT:
        tsi_spill_release(loop->spill, action->release_extent.extent);
        break;
    case TSI_WORKER_REPORT_DONE:
        report_done(loop, action);
        break;
    case TSI_WORKER_REPORT_DROPPED:
        message.type = TSI_MESSAGE_DROPPED;
        message.keys = action->dropped;
        tsi_link_send(loop, &message);
        break;
    case TSI_WORKER_REPORT_ENDED:
        message.type = TSI_MESSAGE_ENDED;
        message.ended = action->ended;
        if (action->ended.end == TSI_ATTEMPT_REFUSED) {
            tsi_warden_memory_yield(loop);
        }
        tsi_link_send(loop, &message);
        break;
    case TSI_WORKER_REPORT_COPIED:
        message.type = TSI_MESSAGE_COPIED;
        message.keys = action->copied;
        tsi_link_send(loop, &message);
        break;
    case TSI_WORKER_REPORT_HELD:
        tsi_link_send_held(loop, &action->held);
        break;
    }
}

// Tells the core what chunks may take, if that has changed with the blocks that they are in.
static void
fit_room(struct tsi_worker_loop *loop)
{
    if (tsi_room_fit(&loop->room)) {
        struct tsi_worker_event event = {.kind = TSI_WORKER_LIMITED};
        event.limited.memory_bytes = loop->room.chunk_bytes_now;
        tsi_worker_loop_event(loop, &event);
    }
}

void
tsi_worker_loop_act(struct tsi_worker_loop *loop)
{
    struct tsi_worker_action action;
    bool goes_on = loop->core != NULL;
    for (int rounds = 0; goes_on; rounds++) {
        fit_room(loop);
        while (tsi_worker_loop_poll(loop, &action)) {
            act(loop, &action);
        }
        goes_on = rounds < ROUNDS_HERE && loop->pool != NULL && tsi_pool_run_here(loop->pool);
        if (goes_on) {
            tsi_worker_loop_collect(loop);
        }
    }
    tsi_recorder_flush(loop->recorder);
    if (loop->pool != NULL && loop->core != NULL) {
        const struct tsi_worker_stats stats = tsi_worker_stats(loop->core);
        tsi_pool_wake(loop->pool, stats.assignments > stats.running);
    }
    if (loop->core != NULL) {
        tsi_meter_look(loop);
    }
}
