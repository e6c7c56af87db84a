// SPDX-License-Identifier: Apache-2.0
//
// A box that is one span of a chunk's memory is seen where it is; any other is put together from
// the chunks that it meets. Complex numbers are pairs of floats until the function sees them.

#include "engine/exec/calls/call_box.h"

#include "engine/base/number.h"
#include "engine/base/team.h"
#include "engine/base/threshold.h"
#include "engine/exec/box.h"
#include "engine/exec/threads/share.h"

// What a box and a chunk have in common.
struct part {
    const unsigned char *data;
    int64_t size[TESS_NDIM_MAX];
    int64_t stride[TESS_NDIM_MAX];
    int64_t offset; // in the box, in bytes
};

size_t
tsi_call_box_bytes(const tess_box *box)
{
    return (size_t)box->count * tess_dtype_bytes(box->dtype);
}

static void
describe(uint8_t dtype, const struct tsi_grid *grid, tess_box *box)
{
    // Functions may hand an empty box to memcpy().
    static max_align_t nothing;
    *box = (tess_box){.data = &nothing, .dtype = (tess_dtype)dtype, .ndim = grid->ndim};
    for (int a = 0; a < grid->ndim; a++) {
        box->shape[a] = grid->axis[a].size;
    }
}

static void
place_input(const struct tsi_run *run, int input, tess_box *box)
{
    const struct tsi_input *const from = &run->op->inputs[input];
    const struct tsi_chunk_op *const source = &run->task->program->ops[from->op];
    uint64_t count = 1; // may wrap before a size of 0
    describe(source->dtype, &source->array, box);
    for (int a = 0; a < box->ndim; a++) {
        box->size[a] = tsi_map_axis_box(&from->map.axis[a], &run->op->loop, run->coords,
                                        &source->array.axis[a], &box->start[a]);
        count *= (uint64_t)box->size[a];
    }
    box->count = (int64_t)count;
    // An empty chunk of the loop has no inputs. A box needs an axis of its own to be empty.
    if (run->elements == 0 && count > 0) {
        box->ndim =
            (int)tsi_number_larger(box->ndim, run->op->call.sources[input].is_complex ? 2 : 1);
        box->size[0] = 0;
        box->count = 0;
    }
}

static void
find_part(const tess_box *box, const int64_t *box_stride, const struct tsi_grid *grid,
          int64_t chunk, const struct tsi_exec_chunk *from, struct part *part)
{
    int64_t low[TESS_NDIM_MAX];
    (void)tsi_grid_box(grid, chunk, low, part->size);
    tsi_box_strides(box->ndim, part->size, tess_dtype_bytes(box->dtype), part->stride);
    part->data = from->data;
    part->offset = 0;
    for (int a = 0; a < box->ndim; a++) {
        const int64_t first = tsi_number_larger(low[a], box->start[a]);
        part->size[a] =
            tsi_number_smaller(low[a] + part->size[a], box->start[a] + box->size[a]) - first;
        part->stride[a] = from->strides != NULL ? from->strides[a] : part->stride[a];
        part->data += (first - low[a]) * part->stride[a];
        part->offset += (first - box->start[a]) * box_stride[a];
    }
}

// Bytes from which rows with gaps between them are read where they are.
#define ROW_BYTES_MIN 256

// Whether a box can lie in memory with the strides of `part`: without gaps, or else in long rows.
static bool
may_lie(const struct part *part, const tess_box *box, const int64_t *dense, bool may_have_gaps)
{
    const int64_t bytes = (int64_t)tess_dtype_bytes(box->dtype);
    bool may = (uintptr_t)part->data % (uintptr_t)bytes == 0;
    for (int a = 0; a < box->ndim && may; a++) {
        may = box->size[a] == 1 || part->stride[a] == dense[a] ||
              (may_have_gaps && dense[a] >= ROW_BYTES_MIN && part->stride[a] > 0 &&
               part->stride[a] % bytes == 0);
    }
    return may;
}

// Finds the box where its chunks hold it, and then takes them. Several chunks hold a box only as
// parts of one array of the caller's. `strides` is NULL if the box must not have gaps.
static bool
see_in_place(struct tsi_run *run, struct tsi_chunk_set set, const struct tsi_grid *grid,
             const int64_t *dense, tess_box *box, int64_t *strides)
{
    const struct tsi_exec_chunk *const chunks = run->task->chunks + run->next_chunk;
    const size_t left = run->task->chunk_count - run->next_chunk;
    struct part first = {.data = NULL};
    size_t count = 0;
    for (int64_t chunk = 0; tsi_chunk_set_next(&set, &chunk); count++) {
        struct part part;
        if (count == left || (count > 0 && (chunks[0].strides == NULL ||
                                            chunks[count].strides != chunks[0].strides))) {
            return false;
        }
        find_part(box, count > 0 ? first.stride : dense, grid, chunk, &chunks[count], &part);
        if (count == 0) {
            first = part;
        }
        if (count > 0 ? (uintptr_t)part.data != (uintptr_t)first.data + (uintptr_t)part.offset
                      : !may_lie(&part, box, dense, strides != NULL)) {
            return false;
        }
    }
    for (int a = 0; a < box->ndim && strides != NULL; a++) {
        strides[a] = box->size[a] > 1 ? first.stride[a] : dense[a];
    }
    run->next_chunk += count;
    box->data = (void *)first.data;
    return true;
}

// The least that one thread copies.
#define STEP_BYTES ((size_t)tsi_threshold(1 << 20))

struct gathering {
    const tess_box *box;
    const int64_t *stride;
    const struct tsi_chunk_set *set;
    const struct tsi_exec_chunk *chunks;
    int64_t count; // of chunks
    int64_t steps;
};

static tess_status
gather_step(struct tsi_run *run, void *context, int64_t index)
{
    const struct gathering *const work = context;
    const tess_box *const box = work->box;
    const int64_t first = tsi_team_border(work->count, 1, index, work->steps);
    const int64_t end = tsi_team_border(work->count, 1, index + 1, work->steps);
    struct tsi_chunk_set set = *work->set;
    tess_status status = TESS_OK;
    for (int64_t i = 0, chunk = 0; i < end && status == TESS_OK && tsi_chunk_set_next(&set, &chunk);
         i++) {
        if (i >= first) {
            struct part part;
            find_part(box, work->stride, set.grid, chunk, &work->chunks[i], &part);
            tsi_box_copy(box->ndim, part.size, tess_dtype_bytes(box->dtype),
                         (unsigned char *)box->data + part.offset, work->stride, part.data,
                         part.stride);
            status = tsi_run_check(run);
        }
    }
    return status;
}

// Gives a box its elements: in `out`, or anywhere if that is NULL.
static tess_status
fill(struct tsi_run *run, int input, void *out, size_t deferred_bytes, tess_box *box,
     int64_t *strides)
{
    const struct tsi_input *const from = &run->op->inputs[input];
    const struct tsi_grid *const grid = &run->task->program->ops[from->op].array;
    const size_t bytes = tess_dtype_bytes(box->dtype);
    int64_t stride[TESS_NDIM_MAX];
    if (strides != NULL) {
        tsi_box_strides(box->ndim, box->size, bytes, strides);
    }
    if (box->count == 0) {
        return TESS_OK;
    }
    tsi_box_strides(box->ndim, box->size, bytes, stride);
    struct tsi_chunk_set set =
        tsi_index_map_deps(&from->map, &run->op->loop, grid, run->task->chunk);
    if (out == NULL && see_in_place(run, set, grid, stride, box, strides)) {
        return TESS_OK;
    }
    const int64_t count = tsi_chunk_set_count(&set);
    const int64_t steps = tsi_number_smaller(tsi_number_smaller(count, tsi_team_size()),
                                             (int64_t)(tsi_call_box_bytes(box) / STEP_BYTES));
    struct gathering work = {
        box, stride, &set, run->task->chunks + run->next_chunk, count, tsi_number_larger(steps, 1)};
    run->next_chunk += (size_t)count;
    box->data = out;
    if (run->next_chunk > run->task->chunk_count) {
        return tsi_run_internal(run, "a chunk that it reads is missing");
    }
    if (tsi_call_box_bytes(box) >= deferred_bytes) {
        return TESS_OK;
    }
    const tess_status status =
        out == NULL ? tsi_run_take(run, tsi_call_box_bytes(box), &box->data) : TESS_OK;
    return status == TESS_OK ? tsi_share_run(run, work.steps, gather_step, &work) : status;
}

static void
join_pairs(tess_box *box)
{
    box->dtype = box->dtype == TESS_F32 ? TESS_C64 : TESS_C128;
    box->ndim--;
    box->count /= 2;
}

static void
name_halves(tess_box *box, uint32_t half)
{
    if (box->dtype == TESS_U16 && half != TSI_CALL_U16) {
        box->dtype = half == TSI_CALL_F16 ? TESS_F16 : TESS_BF16;
    }
}

tess_status
tsi_call_box_input(struct tsi_run *run, int input, size_t deferred_bytes, tess_box *box,
                   int64_t *strides)
{
    const struct tsi_call_source *const source = &run->op->call.sources[input];
    place_input(run, input, box);
    const tess_status status = fill(run, input, NULL, deferred_bytes, box, strides);
    for (int a = 0; a < box->ndim; a++) {
        box->start[a] -= source->origin[a];
    }
    name_halves(box, source->half);
    if (source->is_complex) {
        join_pairs(box);
    }
    return status;
}

tess_status
tsi_call_box_copy(struct tsi_run *run, int input, void *out)
{
    tess_box box;
    place_input(run, input, &box);
    return fill(run, input, out, SIZE_MAX, &box, NULL);
}

void
tsi_call_box_result(const struct tsi_run *run, int result, void *out, tess_box *box)
{
    const struct tsi_chunk_op *const op = run->op;
    const struct tsi_grid *const grid =
        op->result_count > 0 ? &op->results[result].grid : &op->array;
    describe(op->result_count > 0 ? op->results[result].dtype : op->dtype, grid, box);
    box->count = tsi_grid_box(grid, run->task->chunk, box->start, box->size);
    box->data = out == NULL ? NULL
                            : (unsigned char *)out +
                                  tsi_chunk_op_result_offset(op, result, run->task->chunk);
    name_halves(box, op->call.half_results >> 2 * result & 3);
    if ((op->call.complex_results >> result & 1) != 0) {
        join_pairs(box);
    }
}

tess_status
tsi_call_box_pass(struct tsi_run *run)
{
    unsigned char *out = run->task->out;
    size_t left = tsi_chunk_op_bytes(run->op, run->task->chunk);
    bool fits = true;
    for (int i = 0; i < run->op->input_count && fits; i++) {
        tess_box box;
        place_input(run, i, &box);
        fits =
            tsi_call_box_bytes(&box) <= left && (uintptr_t)out % tess_dtype_bytes(box.dtype) == 0;
        if (fits) {
            const tess_status status = fill(run, i, out, SIZE_MAX, &box, NULL);
            if (status != TESS_OK) {
                return status;
            }
            out += tsi_call_box_bytes(&box);
            left -= tsi_call_box_bytes(&box);
        }
    }
    return fits && left == 0 ? TESS_OK
                             : tsi_error_set(run->error, TESS_EPROTOCOL,
                                             "its inputs and its result differ in size");
}
