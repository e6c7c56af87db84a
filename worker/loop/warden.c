// SPDX-License-Identifier: Apache-2.0
//
// The warden looks ten times a second, and only while tasks or calls may run or memory is watched.
//
// A thread cannot be ended from outside. A function that ignores the end of its job therefore costs
// a restart of the worker, and with it all chunks. That is done only if the thread is missed, if
// nothing is lost by it, or if the function keeps the worker over its memory limit.

#include "worker/loop/warden.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/reads.h"
#include "worker/core/worker_view.h"
#include "worker/loop/loop.h"

#define LOOK_NS (100 * TSI_MILLISECOND)
#define BLOCKED_NS (500 * TSI_MILLISECOND)

// How long a function may go on after the end of its job; less if it has too much memory.
#define PATIENCE_NS (4 * TSI_SECOND)
#define SHORT_PATIENCE_NS (1500 * TSI_MILLISECOND)

enum { OUTWAIT_STEP_MS = 5 };

bool
tsi_warden_init(struct tsi_worker_loop *loop)
{
    struct tsi_marks *shared = loop->options->marks;
    loop->warden.marks = shared != NULL ? shared : tsi_calloc(1, sizeof *shared);
    tsi_warden_memory_init(loop);
    return loop->warden.marks != NULL;
}

void
tsi_warden_fini(struct tsi_worker_loop *loop)
{
    if (loop->options->marks == NULL) {
        tsi_free(loop->warden.marks);
    }
}

const char *
tsi_warden_admit(struct tsi_worker_loop *loop, const struct tsi_worker_action *action)
{
    struct tsi_warden_memory *memory = &loop->warden.memory;
    const uint32_t run = action->execute.run;
    struct tsi_mark *mark = &loop->warden.marks->runs[run];
    const struct tsi_chunk_op *op = &action->execute.program->ops[action->execute.op];
    // All Python functions have the same few names in the engine.
    const char *name = tsi_function_is_python(op->call.function) ? op->label : op->call.function;
    const size_t length = strnlen(name, sizeof mark->function - 1);
    mark->key = tsi_key_of(action->execute.job, action->execute.task);
    mark->chunk = action->execute.chunk;
    memcpy(mark->function, name, length);
    mark->function[length] = '\0';
    tsi_pool_attempts(loop->pool)->slots[run].mark = &mark->state;
    loop->warden.cancelled_ns[run] = 0;
    if (memory->job != action->execute.job) {
        memory->job = action->execute.job;
        memory->before_bytes = memory->outside_bytes;
    }
    memory->has_functions = memory->is_recent = true;
    return memory->guilty_job == memory->job ? memory->verdict : NULL;
}

static void
tell_blocked(struct tsi_worker_loop *loop, bool is_blocked)
{
    if (loop->warden.is_blocked != is_blocked && loop->peer != 0) {
        struct tsi_message message = {.type = TSI_MESSAGE_BLOCKED, .is_blocked = is_blocked};
        loop->warden.is_blocked = is_blocked;
        tsi_link_send(loop, &message);
    }
}

void
tsi_warden_note_ends(struct tsi_worker_loop *loop)
{
    loop->warden.full_since_ns = 0;
    tell_blocked(loop, false);
}

bool
tsi_warden_restart(struct tsi_worker_loop *loop, const char *reason, bool blames)
{
    if (!loop->options->is_watched || !loop->options->restart || loop->stopping) {
        return false;
    }
    snprintf(loop->warden.marks->reason, sizeof loop->warden.marks->reason, "%s", reason);
    loop->warden.is_abandoning = true;
    loop->leaves_unseen = blames;
    tsi_worker_loop_fail(loop, TSI_WORKER_END_BROKEN, TESS_ELOST, "worker restarts", reason);
    return true;
}

struct tsi_interpreter_calls
tsi_warden_calls(const struct tsi_worker_loop *loop)
{
    const struct tsi_interpreter *interpreter = loop->options->interpreter;
    return interpreter != NULL ? interpreter->look() : (struct tsi_interpreter_calls){0};
}

void
tsi_warden_spare(struct tsi_worker_loop *loop, uint32_t job)
{
    for (uint32_t run = 0; run < TSI_ATTEMPT_SLOTS && loop->options->interpreter != NULL; run++) {
        if (tsi_warden_is_inside(&loop->warden, run) &&
            tsi_key_job(loop->warden.marks->runs[run].key) == job) {
            *tsi_pool_may_finish(loop->pool, run) = true;
        }
    }
}

// An interpreter that runs calls has their results, and whatever they have set up.
static bool
has_something_to_lose(const struct tsi_worker_loop *loop)
{
    const struct tsi_worker_runners *runners = &loop->options->children;
    return !tsi_worker_view_is_spare(loop->core) || loop->options->interpreter != NULL ||
           (runners->count > 0 && runners->are_busy(runners->context));
}

static void
end_function(struct tsi_worker_loop *loop, uint32_t run, bool is_urgent)
{
    char place[128];
    char reason[256];
    const struct tsi_attempt_slot *slot = &tsi_pool_attempts(loop->pool)->slots[run];
    if (!is_urgent && has_something_to_lose(loop)) {
        return;
    }
    tsi_chunk_op_place(&slot->program->ops[slot->op], place, sizeof place);
    snprintf(reason, sizeof reason, "%s does not stop, though its job has ended", place);
    if (!tsi_warden_restart(loop, reason, false) && !loop->warden.has_told) {
        loop->warden.has_told = true;
        tsi_log(TSI_LOG_WARNING, "thread is held", "%s", reason);
    }
}

static void
watch_cancelled(struct tsi_worker_loop *loop, uint64_t now_ns)
{
    struct tsi_warden *warden = &loop->warden;
    const bool is_over = warden->memory.looks_over > 0;
    const uint64_t patience_ns =
        loop->options->interpreter != NULL ? TSI_INTERPRETER_PATIENCE_NS : PATIENCE_NS;
    for (uint32_t run = 0; run < TSI_ATTEMPT_SLOTS && !loop->stopping; run++) {
        uint64_t *since_ns = &warden->cancelled_ns[run];
        if (!tsi_warden_is_inside(warden, run) ||
            (*tsi_pool_may_finish(loop->pool, run) && !is_over) ||
            !tsi_pool_attempts(loop->pool)->slots[run].cancelled) {
            *since_ns = 0;
        } else if (*since_ns == 0) {
            *since_ns = now_ns;
        } else if (now_ns - *since_ns > (is_over ? SHORT_PATIENCE_NS : patience_ns)) {
            end_function(loop, run, is_over || warden->is_blocked);
        }
    }
}

static void
end_stuck_calls(struct tsi_worker_loop *loop)
{
    static const char reason[] =
        "a cancelled call does not stop, and keeps all others from running";
    if (!tsi_warden_restart(loop, reason, false) && !loop->warden.has_told) {
        loop->warden.has_told = true;
        tsi_log(TSI_LOG_WARNING, "thread is held", "%s", reason);
    }
}

static bool
has_work(const struct tsi_worker_loop *loop)
{
    const struct tsi_warden_memory *memory = &loop->warden.memory;
    return (memory->is_held && (memory->has_functions || loop->options->children.count > 0)) ||
           loop->options->interpreter != NULL || tsi_worker_stats(loop->core).running > 0;
}

void
tsi_warden_look(struct tsi_worker_loop *loop, uint64_t now_ns)
{
    struct tsi_warden *warden = &loop->warden;
    if (now_ns < warden->next_look_ns) {
        return;
    }
    warden->next_look_ns = now_ns + LOOK_NS;
    if (!has_work(loop)) {
        return;
    }
    tsi_pool_take_exposed(loop->pool);
    const struct tsi_interpreter_calls calls = tsi_warden_calls(loop);
    const bool is_left_to_calls =
        calls.has_all_turns && (warden->is_blocked || tsi_pool_lacks_turn(loop->pool));
    if (!tsi_worker_view_is_full(loop->core) && !is_left_to_calls) {
        warden->full_since_ns = 0;
    } else if (warden->full_since_ns == 0) {
        warden->full_since_ns = now_ns;
    }
    tell_blocked(loop, warden->full_since_ns != 0 && now_ns - warden->full_since_ns >= BLOCKED_NS);
    watch_cancelled(loop, now_ns);
    if (calls.is_stuck) {
        end_stuck_calls(loop);
    }
    tsi_warden_memory_look(loop, now_ns);
}

uint64_t
tsi_warden_deadline(const struct tsi_worker_loop *loop)
{
    return has_work(loop) ? loop->warden.next_look_ns : UINT64_MAX;
}

static bool
lets_tasks_finish(const struct tsi_worker_loop *loop)
{
    return loop->options->interpreter != NULL && loop->end == TSI_WORKER_END_ORDERLY;
}

void
tsi_warden_dismiss(const struct tsi_worker_loop *loop)
{
    if (lets_tasks_finish(loop)) {
        loop->options->interpreter->dismiss(TSI_INTERPRETER_FINISH_NS);
    }
}

static uint64_t
last_patience_ns(const struct tsi_worker_loop *loop, uint32_t run)
{
    if (!lets_tasks_finish(loop)) {
        return SHORT_PATIENCE_NS;
    }
    const bool may_finish = *tsi_pool_may_finish(loop->pool, run);
    return (may_finish ? TSI_INTERPRETER_FINISH_NS : 0) + TSI_INTERPRETER_CLEANUP_NS;
}

bool
tsi_warden_outwait(struct tsi_worker_loop *loop)
{
    struct tsi_warden *warden = &loop->warden;
    const uint64_t start_ns = tsi_clock_ns();
    if (warden->marks == NULL || loop->options->is_hosted) {
        return true;
    }
    warden->marks->is_ending = !warden->is_abandoning;
    for (uint32_t run = 0; run < TSI_ATTEMPT_SLOTS; run++) {
        while (tsi_warden_is_inside(warden, run) && !warden->is_abandoning) {
            tsi_clock_attend();
            poll(NULL, 0, OUTWAIT_STEP_MS);
            tsi_clock_leave();
            warden->is_abandoning = tsi_clock_ns() > start_ns + last_patience_ns(loop, run);
        }
    }
    return !warden->is_abandoning;
}
