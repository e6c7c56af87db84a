// SPDX-License-Identifier: Apache-2.0
//
// An input is taken only if the driver calls its chunk spare and no other chunk shares its buffer.
// A result that is given has exactly the planned size, and counts among the pages of the process.

#include "engine/exec/calls/handover.h"

#include "engine/base/buf.h"
#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/pages.h"
#include "engine/base/reads.h"
#include "engine/exec/calls/call_box.h"
#include "engine/exec/fused/bundle.h"

// A function allocates memory that free blocks cannot serve, so those that the compute is not
// reusing would add to the peak. Mapping a block again takes a small part of this time.
#define IDLE_NS (TSI_SECOND / 4)

struct adopted {
    struct tsi_handover_memory memory;
    size_t bytes;
};

static void
release_buf(void *buf)
{
    tsi_buf_unref(buf);
}

static void
release_adopted(void *owner)
{
    struct adopted *adopted = owner;
    adopted->memory.release(adopted->memory.owner);
    tsi_pages_adopt(-(int64_t)adopted->bytes);
    tsi_free(adopted);
}

static struct tsi_buf *
adopt(struct tsi_handover_memory memory, size_t bytes)
{
    struct adopted *adopted = tsi_alloc(sizeof *adopted);
    struct tsi_buf *buf =
        adopted != NULL ? tsi_buf_wrap(memory.data, bytes, release_adopted, adopted) : NULL;
    if (buf == NULL) {
        tsi_free(adopted);
        return NULL;
    }
    *adopted = (struct adopted){memory, bytes};
    buf->is_adopted = true;
    tsi_pages_adopt((int64_t)bytes);
    return buf;
}

static struct tsi_handover_memory
reference_to(struct tsi_buf *buf)
{
    return (struct tsi_handover_memory){buf->data, release_buf, tsi_buf_ref(buf)};
}

bool
tsi_handover_is_used(const struct tsi_chunk_op *op)
{
    return op->work == TSI_WORK_CALL && op->call.builtin == TSI_BUILTIN_NONE &&
           tsi_function_is_python(op->call.function);
}

// Pages of the memory file are not taken, since a child that the function forks would lack them.
static bool
is_spare(const struct tsi_exec_chunk *chunk, const tess_box *box)
{
    uint64_t offset = 0;
    return chunk->is_spare && chunk->own != NULL && chunk->own->data == box->data &&
           chunk->own->bytes == tsi_call_box_bytes(box) &&
           atomic_load_explicit(&chunk->own->refs, memory_order_acquire) == 1 &&
           !tsi_pages_place(box->data, &offset);
}

static tess_status
find_input(struct tsi_handover *handover, int input, tess_box *box, int64_t *strides)
{
    struct tsi_run *const run = handover->run;
    const size_t first = run->next_chunk;
    const tess_status status = tsi_call_box_input(run, input, TSI_HANDOVER_BYTES_MIN, box, strides);
    handover->first_chunks[input] = first;
    handover->are_spare[input] = status == TESS_OK && run->next_chunk == first + 1 &&
                                 tsi_call_box_bytes(box) >= TSI_HANDOVER_BYTES_MIN &&
                                 is_spare(&run->task->chunks[first], box);
    if (handover->are_spare[input]) {
        box->data = NULL;
    }
    return status;
}

tess_status
tsi_handover_begin(struct tsi_handover *handover, struct tsi_run *run, tess_box *boxes,
                   int64_t *first_strides)
{
    tsi_pages_expire(IDLE_NS);
    handover->run = run;
    handover->boxes = boxes;
    handover->output = NULL;
    // Nothing may fail for lack of memory once an input is taken, since the task would run again.
    if (run->task->made != NULL && run->op->result_count > 0) {
        handover->output = tsi_bundle_new(run->op, run->task->chunk);
        if (handover->output == NULL) {
            return tsi_error_set(run->error, TESS_ENOMEM, "no memory for its results");
        }
    }
    tess_status status = TESS_OK;
    for (int i = 0; i < run->op->input_count && status == TESS_OK; i++) {
        status = find_input(handover, i, &boxes[i], i == 0 ? first_strides : NULL);
    }
    return status;
}

static struct tsi_buf **
result_of(struct tsi_handover *handover, int result)
{
    return handover->run->op->result_count > 0 ? &tsi_bundle_parts(handover->output)[result]
                                               : &handover->output;
}

static size_t
result_bytes(const struct tsi_handover *handover, int result)
{
    return tsi_call_box_bytes(&handover->boxes[handover->run->op->input_count + result]);
}

tess_status
tsi_handover_end(struct tsi_handover *handover, tess_status status)
{
    const struct tsi_run *const run = handover->run;
    if (run->task->made == NULL) {
        return status;
    }
    for (int i = 0; status == TESS_OK && (i == 0 || i < run->op->result_count); i++) {
        if (*result_of(handover, i) == NULL) {
            status = tsi_run_internal(run, "its function has left out a result");
        }
    }
    if (status == TESS_OK) {
        *run->task->made = handover->output;
    } else {
        tsi_buf_unref(handover->output);
    }
    return status;
}

bool
tsi_handover_take(struct tsi_handover *handover, int input, struct tsi_handover_memory *memory)
{
    if (!handover->are_spare[input]) {
        return false;
    }
    handover->are_spare[input] = false;
    *memory = reference_to(handover->run->task->chunks[handover->first_chunks[input]].own);
    return true;
}

bool
tsi_handover_read(struct tsi_handover *handover, int input, void *out)
{
    handover->run->next_chunk = handover->first_chunks[input];
    return tsi_call_box_copy(handover->run, input, out) == TESS_OK;
}

bool
tsi_handover_place(struct tsi_handover *handover, int result, struct tsi_handover_memory *memory)
{
    struct tsi_buf **const buf = result_of(handover, result);
    *buf = *buf != NULL ? *buf : tsi_buf_new(result_bytes(handover, result));
    if (*buf != NULL) {
        *memory = reference_to(*buf);
    }
    return *buf != NULL;
}

bool
tsi_handover_give(struct tsi_handover *handover, int result, struct tsi_handover_memory memory)
{
    struct tsi_buf **const buf = result_of(handover, result);
    if (*buf != NULL) {
        return false;
    }
    // An input that returns as a result is a buffer already.
    *buf = memory.release == release_buf ? memory.owner
                                         : adopt(memory, result_bytes(handover, result));
    return *buf != NULL;
}
