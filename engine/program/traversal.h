// SPDX-License-Identifier: Apache-2.0
//
// The order of a job's tasks. The scheduler activates tasks in this order, and the planner
// rehearses it to predict the memory of the job.
//
// Every task comes after its inputs. The traversal goes depth first from the targets that its
// caller opens. But as soon as a task has all its chunks of an array that drives it (streams.h), it
// is *due*: it comes next, after any other inputs that it lacks. All readers of an array therefore
// advance together, and a chunk is freed soon after it is made.
//
// An operation that *leads* does not wait to be asked. After its first task, all others that are
// wanted follow in the order that it names, and the readers that they make due come between them.

#ifndef TSI_PROGRAM_TRAVERSAL_H
#define TSI_PROGRAM_TRAVERSAL_H

#include "engine/program/streams.h"

// Callers open the next chunk of the target of which the smallest part is open. If there are more
// targets than this, they finish one after the other.
enum { TSI_TRAVERSAL_TARGETS_IN_STEP_MAX = 64 };

struct tsi_traversal;

// Whether a task needs no inputs, for example because it has run already.
typedef bool tsi_traversal_is_leaf(void *context, uint32_t op, uint32_t task);

enum tsi_traversal_step {
    TSI_TRAVERSAL_TASK,
    TSI_TRAVERSAL_END, // of the targets that are open
    TSI_TRAVERSAL_NO_MEMORY,
};

// `wanted` must outlive the traversal. `is_leaf` may be NULL. Returns NULL when memory is out.
struct tsi_traversal *tsi_traversal_new(struct tsi_wanted *wanted, tsi_traversal_is_leaf *is_leaf,
                                        void *context);
void tsi_traversal_free(struct tsi_traversal *traversal);

const struct tsi_streams_op *tsi_traversal_streams(const struct tsi_traversal *traversal);

// Adds a target to a traversal that is at its end.
void tsi_traversal_open(struct tsi_traversal *traversal, uint32_t op, uint32_t task);

// Adds the next chunk of the program's targets, in the order in which the scheduler opens them.
// Returns false if all are open or skipped.
bool tsi_traversal_open_next(struct tsi_traversal *traversal);

// Finds the next task. It stays the next one until tsi_traversal_advance() is called.
enum tsi_traversal_step tsi_traversal_peek(struct tsi_traversal *traversal, uint32_t *op,
                                           uint32_t *task);
void tsi_traversal_advance(struct tsi_traversal *traversal);

// Whether the traversal has advanced past a task.
bool tsi_traversal_has_passed(const struct tsi_traversal *traversal, uint32_t op, uint32_t task);

// Treats all tasks of an operation as passed. This makes none of their readers due.
void tsi_traversal_skip(struct tsi_traversal *traversal, uint32_t op);

#endif
