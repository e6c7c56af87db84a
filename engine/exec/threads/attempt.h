// SPDX-License-Identifier: Apache-2.0
//
// What the threads of every runtime do with tasks. A task that is to be executed is described in a
// *slot*, whose number is that of the worker core's run, and its number goes into a ring. Threads
// take numbers from the ring without a lock, execute one task after the other, and gather how they
// ended, so that whoever drives the core hears of many small tasks at once.

#ifndef TSI_EXEC_ATTEMPT_H
#define TSI_EXEC_ATTEMPT_H

#include <assert.h>

#include "engine/base/buf.h"
#include "engine/base/error.h"
#include "engine/base/gate.h"
#include "engine/base/limits.h"
#include "engine/base/ring.h"
#include "engine/exec/exec.h"
#include "engine/exec/threads/discards.h"

enum {
    TSI_ATTEMPT_SLOTS = TSI_THREADS_MAX + TSI_RUNS_AHEAD,
    // Ends that a thread gathers at most.
    TSI_ATTEMPT_BATCH = 128,
};

static_assert((int)TSI_ATTEMPT_SLOTS <= (int)TSI_RING_CAPACITY, "there is room for all runs");

// What a thread writes into the mark of a slot.
enum tsi_attempt_mark { TSI_ATTEMPT_OUTSIDE, TSI_ATTEMPT_INSIDE, TSI_ATTEMPT_CRASHED };

// From its start until its end is told, a slot is the thread's that took its number, but for
// `cancelled`. What every task needs comes first.
struct tsi_attempt_slot {
    const struct tsi_program *program;
    int64_t chunk;
    size_t output_bytes;
    struct tsi_buf *place; // where the output goes, a reference; NULL: memory of its own
    struct tsi_exec_chunk *inputs;
    size_t input_count;
    size_t input_capacity;
    int64_t (*excerpt_strides)[TESS_NDIM_MAX];
    size_t excerpt_capacity;
    struct tsi_buf *output; // how it ended: this, the duration, the error
    uint64_t checksum;      // of the output if `is_checked` is set, and otherwise 0
    uint32_t duration_us;
    int op;
    void *reader;      // the driver's: the job, if it must not end before this run
    atomic_int *mark;  // likewise: says whether a thread is executing it; may be NULL
    bool may_block;    // likewise: there is no telling how long it takes
    bool is_long;      // likewise: it is expected to take long
    bool is_apart;     // the place is a part of a larger array, with the strides below
    bool is_made;      // the place holds the output already
    bool hands_over;   // the task allocates its output (tsi_exec_hands_over())
    bool is_checked;   // not together with `is_apart`
    bool lacks_output; // there was no memory for it, so the task was not called
    atomic_bool cancelled;
    struct tsi_error error; // its text is set if its status is not TESS_OK
    int64_t place_strides[TESS_NDIM_MAX];
};

struct tsi_attempts {
    struct tsi_ring ring;
    struct tsi_discards discards;
    struct tsi_files *files;
    // While extra threads have runs (waiters.h), every task passes through the gate.
    atomic_int waiting_count;
    struct tsi_gate *gate;
    uint32_t used_count; // later slots were never prepared, and their pages are left untouched
    struct tsi_attempt_slot slots[TSI_ATTEMPT_SLOTS];
};

// `attempts` must be zeroed.
void tsi_attempts_init(struct tsi_attempts *attempts, struct tsi_files *files);
// Frees what the slots have of their own; nothing is executed any more.
void tsi_attempts_fini(struct tsi_attempts *attempts);

// The slot of a run, with room for inputs and for the strides of those that are excerpts, for the
// caller to fill in; NULL when memory is out.
struct tsi_attempt_slot *tsi_attempts_prepare(struct tsi_attempts *attempts, uint32_t run,
                                              size_t input_count, size_t excerpt_count);
// Gives it to the threads. One caller at a time.
void tsi_attempts_start(struct tsi_attempts *attempts, uint32_t run);
// Makes all that is executed, or was given to the threads, end soon.
void tsi_attempts_cancel(struct tsi_attempts *attempts);

// Executes the task of a slot, which need not be one of the runs, and sets its output and error.
void tsi_attempt_slot_execute(struct tsi_attempt_slot *slot, struct tsi_files *files);

// Executes a run on an extra thread, and notes how long it took.
void tsi_attempts_execute_waiting(struct tsi_attempts *attempts, uint32_t run);

// Sets the mark of the slot that the calling thread executes, if there is one, to
// TSI_ATTEMPT_CRASHED. For a signal handler.
void tsi_attempts_mark_crash(void);

// What one thread executed and has not told of.
struct tsi_attempt_batch {
    size_t count;
    size_t timed;        // of them, how long they took is known
    uint64_t first_ns;   // when it began
    uint64_t last_ns;    // when the last one that was timed ended
    uint64_t last_ticks; // likewise
    uint32_t runs[TSI_ATTEMPT_BATCH];
};

void tsi_attempt_batch_begin(struct tsi_attempt_batch *batch);
// Takes the next run, if there is one and the batch is neither full nor old.
bool tsi_attempt_batch_take(const struct tsi_attempt_batch *batch, struct tsi_attempts *attempts,
                            uint32_t *run);
void tsi_attempt_batch_execute(struct tsi_attempt_batch *batch, struct tsi_attempts *attempts,
                               uint32_t run);

// Notes how long all of them took; before anybody is told.
void tsi_attempt_batch_end(struct tsi_attempt_batch *batch, struct tsi_attempts *attempts);

#endif
