// SPDX-License-Identifier: Apache-2.0
//
// Where the chunks of a future's targets go in the caller's process: to its memory, or to sinks.

#include "engine/base/memory.h"
#include "engine/base/sink.h"
#include "engine/runtime/future.h"
#include "engine/runtime/scatter.h"

void
tsi_future_link_targets(struct tess_future *future)
{
    enum { SEARCHED_MAX = 16 };
    if (future->target_count <= SEARCHED_MAX) {
        return;
    }
    const int op_count = future->plan.program->op_count;
    int *links = tsi_calloc((size_t)op_count + (size_t)future->target_count, sizeof *links);
    if (links == NULL) {
        return;
    }
    for (int op = 0; op < op_count; op++) {
        links[op] = -1;
    }
    for (int i = future->target_count - 1; i >= 0; i--) {
        links[op_count + i] = links[future->plan.target_ops[i]];
        links[future->plan.target_ops[i]] = i;
    }
    future->target_links = links;
}

// Returns the next target of `op` after `last`, which is −1 at first; −1 if there is none.
static int
next_target(const struct tess_future *future, int op, int last)
{
    if (future->target_links != NULL) {
        return future->target_links[last < 0 ? op : future->plan.program->op_count + last];
    }
    for (int i = last + 1; i < future->target_count; i++) {
        if (future->plan.target_ops[i] == op) {
            return i;
        }
    }
    return -1;
}

bool
tsi_future_has_target(const struct tess_future *future, int op)
{
    return next_target(future, op, -1) >= 0;
}

// Where chunks that `op` makes may be written in place; NULL if nowhere, or to several outputs.
static void *
find_output(const struct tess_future *future, int op)
{
    void *found = NULL;
    for (int i = next_target(future, op, -1); i >= 0; i = next_target(future, op, i)) {
        if (future->outputs[i].sink != NULL) {
            return NULL;
        }
        if (future->outputs[i].out != NULL) {
            if (found != NULL || future->outputs[i].strides != NULL ||
                (future->cares != NULL && future->cares[i].comes_whole)) {
                return NULL;
            }
            found = future->outputs[i].out;
        }
    }
    return found;
}

void *
tsi_future_place(const struct tess_future *future, int op)
{
    const struct tsi_chunk_op *source = &future->plan.program->ops[op];
    void *out = find_output(future, op);
    return (uintptr_t)out % tess_dtype_bytes((tess_dtype)source->dtype) == 0 ? out : NULL;
}

static bool
deliver_to_sink(struct tess_future *future, struct tess_sink *sink,
                const struct tsi_chunk_op *source, int64_t chunk, const void *data)
{
    struct tsi_error error;
    tess_box box = {
        .data = (void *)data, .dtype = (tess_dtype)source->dtype, .ndim = source->array.ndim};
    box.count = tsi_grid_box(&source->array, chunk, box.start, box.size);
    for (int a = 0; a < box.ndim; a++) {
        box.shape[a] = source->array.axis[a].size;
    }
    if (sink->take(sink, &box, &error) == TESS_OK) {
        return true;
    }
    pthread_mutex_lock(&future->lock);
    if (future->error.status == TESS_OK) {
        future->error = error;
    }
    pthread_mutex_unlock(&future->lock);
    return false;
}

bool
tsi_future_deliver(struct tess_future *future, int op, int64_t chunk, const void *data,
                   size_t bytes, struct tsi_helper *helper)
{
    const struct tsi_chunk_op *source = &future->plan.program->ops[op];
    if (bytes != tsi_chunk_op_bytes(source, chunk)) {
        return false;
    }
    for (int i = next_target(future, op, -1); i >= 0; i = next_target(future, op, i)) {
        struct tess_sink *sink = future->outputs[i].sink;
        if (sink != NULL && !deliver_to_sink(future, sink, source, chunk, data)) {
            return false;
        }
        if (future->outputs[i].out != NULL) {
            tsi_scatter_chunk(&source->array, chunk, tess_dtype_bytes((tess_dtype)source->dtype),
                              data, future->outputs[i].out, future->outputs[i].strides, helper);
        }
    }
    return true;
}
