// SPDX-License-Identifier: Apache-2.0
//
// The worker daemon's threads: they execute what the loop gives them, and a descriptor wakes the
// loop when there is something to collect.

#ifndef TSI_WORKER_LOOP_POOL_H
#define TSI_WORKER_LOOP_POOL_H

#include "engine/exec/threads/attempt.h"
#include "worker/loop/interpreter.h"

struct tsi_pool;

// NULL if not all threads start. A thread calls `rest`, unless that is NULL, when no task is left
// to start. With an `interpreter`, the functions of users take turns with its calls.
struct tsi_pool *tsi_pool_new(int threads, struct tsi_files *files, void (*rest)(void),
                              const struct tsi_interpreter *interpreter);
void tsi_pool_free(struct tsi_pool *pool); // cancels what runs; what is not collected is dropped

// The slots of the runs, to be prepared and read by the loop alone.
struct tsi_attempts *tsi_pool_attempts(struct tsi_pool *pool);

// Gives a run to the threads; `cost_ns` is how long it is expected to take, UINT64_MAX if it may
// wait for something.
void tsi_pool_start(struct tsi_pool *pool, uint32_t run, uint64_t cost_ns);

// Gives a run that waits for a server to an extra thread, or else as above.
void tsi_pool_start_waiting(struct tsi_pool *pool, uint32_t run);

// Executes what was started since the threads were woken, in the thread of the loop, if all of them
// sleep and it takes less time than to wake one. True if there is something to collect.
bool tsi_pool_run_here(struct tsi_pool *pool);

// Wakes threads for what was started since the last call. `has_more` says that the worker has
// assignments that have not started.
void tsi_pool_wake(struct tsi_pool *pool, bool has_more);

// The runs that ended since the last call, oldest first; how many.
size_t tsi_pool_ended(struct tsi_pool *pool, uint32_t runs[TSI_ATTEMPT_SLOTS]);

// Adds to them the ends that threads had gathered before they began a task that may block.
void tsi_pool_take_exposed(struct tsi_pool *pool);

// Takes back all runs that no thread has begun, oldest first; how many.
size_t tsi_pool_recall(struct tsi_pool *pool, uint32_t runs[TSI_ATTEMPT_SLOTS]);

// If the run still waits for its turn, it ends with TESS_RUNNING instead, unless it is cancelled.
void tsi_pool_give_up(struct tsi_pool *pool, uint32_t run);

// Whether some run waits for its turn.
bool tsi_pool_lacks_turn(const struct tsi_pool *pool);

// The flag by which the Python function of a run goes on although the run is cancelled.
atomic_bool *tsi_pool_may_finish(struct tsi_pool *pool, uint32_t run);

// Readable while there are ended runs.
int tsi_pool_fd(const struct tsi_pool *pool);

#endif
