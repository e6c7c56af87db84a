// SPDX-License-Identifier: Apache-2.0
//
// One attempt at a task: room for the output, the task itself, and what went
// wrong. The clock is read when a task ends, which is when the next one begins. Reading it takes as
// long as a tiny task, so as long as the processor's count has hardly gone on it is left for later:
// the tasks that ended meanwhile took equal parts.

#include "engine/exec/threads/attempt.h"

#include "engine/base/check.h"
#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/machine.h"
#include "engine/base/memory.h"
#include "engine/base/text.h"

// How long a thread gathers ends. Longer tasks than this are told of one by one.
#define GATHER_NS 100000

// What ends within so many ticks, some microseconds at most, is timed together.
#define TICKS_TOGETHER 8192

void
tsi_attempts_init(struct tsi_attempts *attempts, struct tsi_files *files)
{
    attempts->files = files;
    tsi_discards_init(&attempts->discards);
}

void
tsi_attempts_fini(struct tsi_attempts *attempts)
{
    tsi_discards_fini(&attempts->discards);
    for (uint32_t i = 0; i < attempts->used_count; i++) {
        tsi_free(attempts->slots[i].inputs);
        tsi_free(attempts->slots[i].excerpt_strides);
        tsi_buf_unref(attempts->slots[i].place); // of a run that was never begun
    }
}

struct tsi_attempt_slot *
tsi_attempts_prepare(struct tsi_attempts *attempts, uint32_t run, size_t input_count,
                     size_t excerpt_count)
{
    struct tsi_attempt_slot *slot = &attempts->slots[run];
    tsi_discards_publish(&attempts->discards);
    if (run >= attempts->used_count) {
        attempts->used_count = run + 1;
    }
    if (input_count > slot->input_capacity) {
        struct tsi_exec_chunk *inputs = tsi_realloc(slot->inputs, input_count, sizeof *inputs);
        if (inputs == NULL) {
            return NULL;
        }
        slot->inputs = inputs;
        slot->input_capacity = input_count;
    }
    if (excerpt_count > slot->excerpt_capacity) {
        void *strides =
            tsi_realloc(slot->excerpt_strides, excerpt_count, sizeof *slot->excerpt_strides);
        if (strides == NULL) {
            return NULL;
        }
        slot->excerpt_strides = strides;
        slot->excerpt_capacity = excerpt_count;
    }
    slot->input_count = input_count;
    slot->output = NULL;
    slot->place = NULL;
    slot->mark = NULL;
    slot->is_apart = false;
    slot->is_made = false;
    slot->hands_over = false;
    slot->is_checked = false;
    slot->lacks_output = false;
    slot->checksum = 0;
    atomic_store_explicit(&slot->cancelled, false, memory_order_relaxed);
    return slot;
}

void
tsi_attempts_start(struct tsi_attempts *attempts, uint32_t run)
{
    const bool is_put = tsi_ring_put(&attempts->ring, run);
    TSI_CHECK(is_put); // a run is in the ring once
}

void
tsi_attempts_cancel(struct tsi_attempts *attempts)
{
    for (uint32_t i = 0; i < attempts->used_count; i++) {
        atomic_store(&attempts->slots[i].cancelled, true);
    }
}

// No memory for the output: says how much, and where addresses are limited, what is left of them.
static void
fail_output(struct tsi_attempt_slot *slot)
{
    char place[256];
    char left[TSI_BYTES_TEXT_MAX];
    char all[TSI_BYTES_TEXT_MAX];
    const uint64_t limit = tsi_machine_addresses();
    tsi_chunk_op_place(&slot->program->ops[slot->op], place, sizeof place);
    if (limit == UINT64_MAX) {
        tsi_error_set(&slot->error, TESS_ENOMEM, "%s: out of memory for a chunk of %zu bytes",
                      place, slot->output_bytes);
        return;
    }
    tsi_error_set(&slot->error, TESS_ENOMEM,
                  "%s: out of memory for a chunk of %zu bytes, and %s are left of the limit of %s "
                  "(ulimit -v)",
                  place, slot->output_bytes, tsi_text_bytes(left, tsi_machine_addresses_left()),
                  tsi_text_bytes(all, limit));
}

// Readies what slot->error.status then says: TESS_OK if there is a task to run, with memory for its
// output. False if nothing is to be run.
static bool
prepare_task(struct tsi_attempt_slot *slot, struct tsi_files *files, struct tsi_exec_task *task)
{
    *task = (struct tsi_exec_task){.program = slot->program,
                                   .op = slot->op,
                                   .chunk = slot->chunk,
                                   .chunks = slot->inputs,
                                   .chunk_count = slot->input_count,
                                   .cancelled = &slot->cancelled,
                                   .files = files};
    if (slot->program->lacking != NULL) {
        tsi_buf_unref(slot->place);
        slot->place = NULL;
        tsi_exec_fail_lacking(slot->program, &slot->error);
        return false;
    }
    // What is there already is copied to its part of an array by non-temporal stores, by whoever
    // delivers.
    struct tsi_buf *made = slot->is_made                           ? slot->place
                           : slot->place == NULL || slot->is_apart ? tsi_exec_find_made(task)
                                                                   : NULL;
    slot->error.status = TESS_OK;
    if (made != NULL) {
        slot->output = tsi_buf_ref(made);
        tsi_buf_unref(slot->place);
        slot->place = NULL;
        return false;
    }
    if (slot->hands_over) {
        task->made = &slot->output;
        return true;
    }
    slot->output = slot->place != NULL ? slot->place : tsi_buf_new(slot->output_bytes);
    slot->place = NULL;
    if (slot->output == NULL) {
        slot->lacks_output = true;
        fail_output(slot);
        return false;
    }
    task->out = slot->output->data;
    task->out_strides = slot->is_apart ? slot->place_strides : NULL;
    return true;
}

static void
end_task(struct tsi_attempt_slot *slot, tess_status status)
{
    slot->error.status = status;
    if (status != TESS_OK) {
        tsi_buf_unref(slot->output);
        slot->output = NULL;
    }
}

static thread_local atomic_int *volatile own_mark;

void
tsi_attempts_mark_crash(void)
{
    if (own_mark != NULL) {
        *own_mark = TSI_ATTEMPT_CRASHED;
    }
}

void
tsi_attempt_slot_execute(struct tsi_attempt_slot *slot, struct tsi_files *files)
{
    struct tsi_exec_task task;
    if (!prepare_task(slot, files, &task)) {
        return;
    }
    if (slot->mark != NULL) {
        own_mark = slot->mark;
        atomic_store_explicit(slot->mark, TSI_ATTEMPT_INSIDE, memory_order_release);
    }
    end_task(slot, tsi_exec_run(&task, &slot->error));
    if (slot->mark != NULL) {
        atomic_store_explicit(slot->mark, TSI_ATTEMPT_OUTSIDE, memory_order_release);
        own_mark = NULL;
    }
}

// Takes the checksum while the output is still in the caches.
static void
execute(struct tsi_attempts *attempts, uint32_t run)
{
    struct tsi_attempt_slot *slot = &attempts->slots[run];
    tsi_discards_free(&attempts->discards);
    tsi_attempt_slot_execute(slot, attempts->files);
    if (slot->is_checked && slot->output != NULL) {
        slot->checksum = tsi_checksum(slot->output->data, slot->output_bytes) | 1;
    }
}

static void
execute_in_gate(struct tsi_attempts *attempts, uint32_t run, bool is_extra)
{
    tsi_gate_enter(attempts->gate, is_extra, &attempts->slots[run].cancelled);
    execute(attempts, run);
    tsi_gate_leave();
}

void
tsi_attempts_execute_waiting(struct tsi_attempts *attempts, uint32_t run)
{
    const uint64_t start = tsi_clock_ns();
    execute_in_gate(attempts, run, true);
    attempts->slots[run].duration_us = (uint32_t)((tsi_clock_ns() - start) / 1000);
}

void
tsi_attempt_batch_begin(struct tsi_attempt_batch *batch)
{
    batch->count = 0;
    batch->timed = 0;
    batch->first_ns = tsi_clock_ns();
    batch->last_ns = batch->first_ns;
    batch->last_ticks = tsi_clock_ticks();
}

void
tsi_attempt_batch_end(struct tsi_attempt_batch *batch, struct tsi_attempts *attempts)
{
    if (batch->timed == batch->count) {
        return;
    }
    const uint64_t now = tsi_clock_ns();
    const uint64_t each = (now - batch->last_ns) / (batch->count - batch->timed);
    for (; batch->timed < batch->count; batch->timed++) {
        attempts->slots[batch->runs[batch->timed]].duration_us = (uint32_t)(each / 1000);
    }
    batch->last_ns = now;
    batch->last_ticks = tsi_clock_ticks();
}

bool
tsi_attempt_batch_take(const struct tsi_attempt_batch *batch, struct tsi_attempts *attempts,
                       uint32_t *run)
{
    return batch->count < TSI_ATTEMPT_BATCH && batch->last_ns - batch->first_ns < GATHER_NS &&
           tsi_ring_take(&attempts->ring, run);
}

void
tsi_attempt_batch_execute(struct tsi_attempt_batch *batch, struct tsi_attempts *attempts,
                          uint32_t run)
{
    if (atomic_load_explicit(&attempts->waiting_count, memory_order_relaxed) > 0) {
        execute_in_gate(attempts, run, false);
    } else {
        execute(attempts, run);
    }
    batch->runs[batch->count++] = run;
    if (tsi_clock_ticks() - batch->last_ticks >= TICKS_TOGETHER) {
        tsi_attempt_batch_end(batch, attempts);
    }
}
