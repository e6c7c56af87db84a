// SPDX-License-Identifier: Apache-2.0
//
// Rows, or single elements, that indices name along an axis. Indices are those of the array,
// not of the box, and negative ones count from its end. There is one for each row, the same for all
// lines, or one for each element. Those for rows may be narrower integers than int64.

#include <inttypes.h>
#include <string.h>

#include "engine/base/number.h"
#include "engine/base/threshold.h"
#include "engine/function/rows.h"
#include "engine/kernel/kernel.h"

// One line: `count` rows of `width` items in order, and the rows of the box that indices name.
struct line {
    unsigned char *ordered;
    unsigned char *named;
    const int64_t *indices;
    int64_t count;
    int64_t width;
    uint64_t start; // of the box
    uint64_t length;
    uint64_t size; // of the axis
};

// The first index that is not in the box, or NULL.
TSI_ROWS_LOOP const int64_t *
copy_items(struct line line, int64_t width, bool writes, int64_t bytes)
{
    for (int64_t first = 0; first < line.count * width; first += width) {
        for (int64_t i = 0; i < width; i++) {
            const int64_t index = line.indices[first + i];
            const uint64_t row = (uint64_t)index + (index < 0 ? line.size : 0) - line.start;
            if (row >= line.length) {
                return &line.indices[first + i];
            }
            unsigned char *named = line.named + ((int64_t)row * width + i) * bytes;
            unsigned char *ordered = line.ordered + (first + i) * bytes;
            memcpy(writes ? named : ordered, writes ? ordered : named, (size_t)bytes);
        }
    }
    return NULL;
}

// Reads rows of one item. The loop for indices that are not negative takes half the instructions.
TSI_ROWS_LOOP const int64_t *
read_items(struct line line, int64_t bytes)
{
    int64_t done = 0;
#pragma GCC unroll 4
    for (; done < line.count; done++) {
        const uint64_t row = (uint64_t)line.indices[done] - line.start;
        if (row >= line.length) {
            break;
        }
        memcpy(line.ordered + done * bytes, line.named + (int64_t)row * bytes, (size_t)bytes);
    }
    line.indices += done;
    line.ordered += done * bytes;
    line.count -= done;
    return copy_items(line, 1, false, bytes);
}

// A line that fits the second cache, and of which much is named in small pieces, comes there sooner
// in its own order than in that of the indices.
static void
prefetch(const struct line *line, int64_t bytes)
{
    enum { CACHE_LINE = 64, CACHE_BYTES = 512 << 10 };
    const int64_t all = (int64_t)line->length * line->width * bytes;
    if (bytes < CACHE_LINE && all <= tsi_threshold(CACHE_BYTES) &&
        line->count * line->width >= all / CACHE_LINE) {
        for (int64_t at = 0; at < all; at += CACHE_LINE) {
            (void)((const volatile unsigned char *)line->named)[at];
        }
    }
}

static const int64_t *
copy_line(const struct line *line, bool writes, int64_t bytes)
{
    if (line->width > 1 || writes) {
        return TSI_ROWS_BY_BYTES(copy_items, bytes, *line, line->width, writes);
    }
    return TSI_ROWS_BY_BYTES(read_items, bytes, *line);
}

// Copies a line whose indices have `dtype`, and widens them a block at a time if they are narrow.
// Returns false and sets `*bad` at an index that is not in the box.
static bool
copy_blocks(struct line line, const void *indices, tess_dtype dtype, bool writes, int64_t bytes,
            int64_t *bad)
{
    enum { BLOCK = 1024 };
    int64_t wide[BLOCK];
    const int64_t count = line.count;
    prefetch(&line, bytes);
    line.indices = dtype == TESS_I64 ? indices : wide;
    for (int64_t done = 0; done < count; done += line.count) {
        if (dtype != TESS_I64) {
            line.count = tsi_number_smaller(count - done, BLOCK);
            tsi_kernel()->cast[dtype][TESS_I64](
                line.count, wide, (const char *)indices + (size_t)done * tess_dtype_bytes(dtype));
        }
        const int64_t *outside = copy_line(&line, writes, bytes);
        if (outside != NULL) {
            *bad = *outside;
            return false;
        }
        line.ordered += line.count * line.width * bytes;
    }
    return true;
}

static tess_status
copy_named(tess_task *task, const tess_box *indices, const tess_box *ordered_box,
           const tess_box *named_box, bool writes)
{
    const int axis = tsi_function_axis(task);
    const bool is_each = indices->ndim > 1;
    const bool is_narrow = !is_each && indices->dtype >= TESS_I8 && indices->dtype <= TESS_U64;
    struct tsi_rows ordered;
    struct tsi_rows named;
    if (!tsi_rows_of(task, ordered_box, &ordered) || !tsi_rows_of(task, named_box, &named) ||
        (indices->dtype != TESS_I64 && !is_narrow) || named.length == 0 ||
        indices->count != (is_each ? ordered_box->count : ordered.length)) {
        return tsi_function_refuse(task);
    }
    const int64_t bytes = is_each ? (int64_t)tess_dtype_bytes(named_box->dtype) : named.bytes;
    struct line line = {
        .count = ordered.length,
        .width = named.bytes / bytes,
        .start = (uint64_t)named_box->start[axis],
        .length = (uint64_t)named.length,
        .size = (uint64_t)named_box->shape[axis],
    };
    for (int64_t o = 0; o < named.outer && line.count > 0; o++) {
        line.ordered = tsi_rows_at(&ordered, o, 0);
        line.named = tsi_rows_at(&named, o, 0);
        const void *own =
            is_each ? (const int64_t *)indices->data + o * line.count * line.width : indices->data;
        int64_t bad = 0;
        if (!copy_blocks(line, own, indices->dtype, writes, bytes, &bad)) {
            return task->fail(task, TESS_EINDEX,
                              "index %" PRId64 " is out of bounds for axis %d with size %" PRId64,
                              bad, axis, (int64_t)line.size);
        }
    }
    return TESS_OK;
}

// The indices give their chunks to the axis. They have one axis, or those of the result.
void
tsi_rule_gather(const void *parameters, const struct tsi_grid *const *inputs,
                struct tsi_grid *result)
{
    const int axis = ((const tsi_gather_parameters *)parameters)->axis;
    result->axis[axis] = inputs[1]->axis[inputs[1]->ndim == 1 ? 0 : axis];
}

// Inputs: elements, indices.
tess_status
tsi_function_gather(tess_task *task)
{
    return copy_named(task, &task->inputs[1], &task->results[0], &task->inputs[0], false);
}

// The list of chunks concerns only the planner (engine/base/reads.h).
tess_status
tsi_function_gather_chunks(tess_task *task)
{
    return tsi_function_gather(task);
}

// Inputs: elements, and then pairs of indices and the values that replace what these name, which
// are assigned in turn.
tess_status
tsi_function_scatter(tess_task *task)
{
    const tess_box *old = &task->inputs[0];
    const tess_box *result = &task->results[0];
    if (old->dtype != result->dtype || old->count != result->count || task->input_count % 2 == 0) {
        return tsi_function_refuse(task);
    }
    memcpy(result->data, old->data, (size_t)old->count * tess_dtype_bytes(old->dtype));
    tess_status status = TESS_OK;
    for (int i = 1; i < task->input_count && status == TESS_OK; i += 2) {
        status = copy_named(task, &task->inputs[i], &task->inputs[i + 1], result, true);
    }
    return status;
}

static void
copy_rows(const struct tsi_rows *out, int64_t to, const struct tsi_rows *in, int64_t from,
          int64_t count)
{
    for (int64_t o = 0; o < out->outer && count > 0; o++) {
        memcpy(tsi_rows_at(out, o, to), tsi_rows_at(in, o, from), (size_t)(count * out->bytes));
    }
}

// Inputs: elements, rising indices, the values that go before what these name.
tess_status
tsi_function_insert(tess_task *task)
{
    const tess_box *indices = &task->inputs[1];
    struct tsi_rows old;
    struct tsi_rows added;
    struct tsi_rows out;
    if (!tsi_rows_of(task, &task->inputs[0], &old) ||
        !tsi_rows_of(task, &task->inputs[2], &added) ||
        !tsi_rows_of(task, &task->results[0], &out) || indices->dtype != TESS_I64 ||
        indices->count != added.length || out.length != old.length + added.length) {
        return tsi_function_refuse(task);
    }
    const uint64_t start = (uint64_t)task->inputs[0].start[tsi_function_axis(task)];
    int64_t done = 0;
    for (int64_t i = 0; i < added.length; i++) {
        const int64_t row = (int64_t)(((const uint64_t *)indices->data)[i] - start);
        if (row < done || row > old.length) {
            return tsi_function_refuse(task);
        }
        copy_rows(&out, done + i, &old, done, row - done);
        copy_rows(&out, row + i, &added, i, 1);
        done = row;
    }
    copy_rows(&out, done + added.length, &old, done, old.length - done);
    return TESS_OK;
}

// A range of the input's rows. `firsts` has the first row for each chunk of the result along the
// axis, and `behind` counts the chunks on the axes behind it.
tess_status
tsi_function_rows(tess_task *task)
{
    const tsi_rows_parameters *rows = TSI_PARAMETERS(rows, task);
    struct tsi_rows in;
    struct tsi_rows out;
    if (!tsi_rows_of(task, &task->inputs[0], &in) || !tsi_rows_of(task, &task->results[0], &out) ||
        rows->behind < 1) {
        return tsi_function_refuse(task);
    }
    const int64_t first =
        rows->firsts[(uint64_t)(task->chunk / rows->behind) % (uint64_t)rows->count];
    if (first < 0 || first > in.length - out.length) {
        return tsi_function_refuse(task);
    }
    copy_rows(&out, 0, &in, first, out.length);
    return TESS_OK;
}
