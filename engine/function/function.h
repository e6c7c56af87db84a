// SPDX-License-Identifier: Apache-2.0
//
// The functions that calls may name: the library's primitives (descriptor.h), and those that were
// registered.

#ifndef TSI_FUNCTION_FUNCTION_H
#define TSI_FUNCTION_FUNCTION_H

#include "engine/base/error.h"
#include "engine/base/origin.h"
#include "engine/function/descriptor.h"

// What the library's own functions have of a task beside what all have: each tess_task is the
// first member of one.
struct tsi_function_task {
    tess_task task;
    struct tsi_error *error;    // that task.fail() sets; never NULL
    const char *const *allowed; // the directories that files may be in, resolved; NULL: any
    int allowed_count;
    const struct tsi_origin *origin;         // of the job; may be NULL
    const struct tsi_descriptor *descriptor; // of a primitive
    const void *parameters;
    // The strides in bytes of the first input and the first result; NULL means C order. Only
    // functions that tsi_function_takes_strides() get any, and they are positive multiples of the
    // size of an element.
    const int64_t *input_strides;
    const int64_t *result_strides;
    const struct tsi_handover_calls *handover; // for Python functions (handover.h)
    uint64_t workspace_bytes;                  // as declared
};

// The parameters of a task of the primitive `name` or of one of its siblings.
#define TSI_PARAMETERS(name, task)                                                                 \
    ((const tsi_##name##_parameters *)((const struct tsi_function_task *)(task))->parameters)

// The strides of a box in bytes: those that are `given`, or C order if that is NULL.
void tsi_function_strides(const tess_box *box, const int64_t *given, int64_t *strides);

// Whether the first result is a large part of the caller's array. No task reads it, so it is best
// written with non-temporal stores.
bool tsi_function_is_streamed(const tess_task *task);

// The parameter of kind AXIS.
int tsi_function_axis(const tess_task *task);

// Fails the task with TESS_EPROTOCOL: its boxes or arguments are none that the library makes.
tess_status tsi_function_refuse(tess_task *task);

// Whether an input has the dtype and the sizes of the first result.
bool tsi_function_is_like_result(const tess_task *task, const tess_box *input);

// How far an input of tsi_step_broadcast() advances for each element of the result: 1 or 0. It is
// −1 if the input does not fit the result, or has another dtype.
static inline int64_t
tsi_function_step(const tess_task *task, int input, tess_dtype dtype)
{
    const tess_box *box = &task->inputs[input];
    return box->dtype != dtype                  ? -1
           : box->count == task->results->count ? 1
           : box->count == 1                    ? 0
                                                : -1;
}

// Copies the last input to the result, as a step of a chain does if it has nothing to merge. The
// primitive must not take strides.
tess_status tsi_function_keep_last(tess_task *task);

// A box as lines along one axis: element k of line (o, i) is number (o·length + k)·inner + i.
struct tsi_function_lines {
    int64_t outer;
    int64_t length;
    int64_t inner;
};

// False if the box has no such axis.
bool tsi_function_lines_of(const tess_box *box, int64_t axis, struct tsi_function_lines *lines);

bool tsi_function_exists(const char *name);
bool tsi_function_takes_strides(const char *name);

// Fails with TESS_EINVAL, and says how a function is made known.
tess_status tsi_function_fail_missing(const char *name, struct tsi_error *error);

// Runs the function `name`, if there is one and its descriptor allows the task.
tess_status tsi_function_run(const char *name, struct tsi_function_task *task);

#endif
