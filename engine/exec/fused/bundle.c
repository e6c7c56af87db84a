// SPDX-License-Identifier: Apache-2.0
//
// A bundle is a wrapped buffer whose owner holds the references to its parts.

#include "engine/exec/fused/bundle.h"

#include <string.h>

#include "engine/base/memory.h"

struct bundle {
    int count;
    struct tsi_buf *parts[TESS_RESULTS_MAX];
    size_t offsets[TESS_RESULTS_MAX + 1];
};

static void
free_bundle(void *owner)
{
    struct bundle *bundle = owner;
    for (int i = 0; i < bundle->count; i++) {
        tsi_buf_unref(bundle->parts[i]);
    }
    tsi_free(bundle);
}

struct tsi_buf *
tsi_bundle_new(const struct tsi_chunk_op *op, int64_t chunk)
{
    struct bundle *bundle = tsi_calloc(1, sizeof *bundle);
    if (bundle == NULL) {
        return NULL;
    }
    bundle->count = op->result_count;
    for (int i = 0; i <= bundle->count; i++) {
        bundle->offsets[i] = tsi_chunk_op_result_offset(op, i, chunk);
    }
    struct tsi_buf *buf = tsi_buf_wrap(NULL, bundle->offsets[bundle->count], free_bundle, bundle);
    if (buf == NULL) {
        tsi_free(bundle);
        return NULL;
    }
    buf->is_adopted = true;
    return buf;
}

struct tsi_buf **
tsi_bundle_parts(const struct tsi_buf *buf)
{
    return buf != NULL && buf->on_free == free_bundle ? ((struct bundle *)buf->owner)->parts : NULL;
}

struct tsi_buf *
tsi_bundle_join(const struct tsi_buf *buf)
{
    const struct bundle *bundle = buf->owner;
    struct tsi_buf *joined = tsi_buf_new(buf->bytes);
    for (int i = 0; i < bundle->count && joined != NULL; i++) {
        const struct tsi_buf *part = bundle->parts[i];
        unsigned char *const start = joined->data + bundle->offsets[i];
        memcpy(start, part->data, part->bytes);
        memset(start + part->bytes, 0, bundle->offsets[i + 1] - bundle->offsets[i] - part->bytes);
    }
    return joined;
}

const void *
tsi_bundle_find(const struct tsi_exec_chunk *input, const struct tsi_chunk_op *op, int64_t chunk,
                int result)
{
    struct tsi_buf *const *const parts = tsi_bundle_parts(input->own);
    return parts != NULL
               ? parts[result]->data
               : (const unsigned char *)input->data + tsi_chunk_op_result_offset(op, result, chunk);
}

static unsigned char *
add_part(const struct tsi_run *run, int result, size_t bytes)
{
    struct tsi_buf **const made = run->task->made;
    *made = *made != NULL ? *made : tsi_bundle_new(run->op, run->task->chunk);
    struct tsi_buf *const part = *made != NULL ? tsi_buf_new(bytes) : NULL;
    if (part == NULL) {
        return NULL;
    }
    tsi_bundle_parts(*made)[result] = part;
    return part->data;
}

// The padding between results and between planes travels too, so it is cleared.
tess_status
tsi_bundle_place(const struct tsi_run *run, int result, const struct tsi_chunk_op *alone,
                 void **out)
{
    const struct tsi_exec_task *const task = run->task;
    const size_t bytes = tsi_chunk_op_bytes(alone, task->chunk);
    const size_t used = alone->is_planes ? 0 : bytes;
    size_t end = bytes;
    unsigned char *start = NULL;
    if (task->made != NULL) {
        start = add_part(run, result, bytes);
    } else {
        const size_t offset = tsi_chunk_op_result_offset(run->op, result, task->chunk);
        start = (unsigned char *)task->out + offset;
        end = tsi_chunk_op_result_offset(run->op, result + 1, task->chunk) - offset;
    }
    if (start == NULL) {
        return tsi_error_set(run->error, TESS_ENOMEM, "out of memory for a chunk of %zu bytes",
                             bytes);
    }
    memset(start + used, 0, end - used);
    *out = start;
    return TESS_OK;
}
