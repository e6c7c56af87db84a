// SPDX-License-Identifier: Apache-2.0
//
// Moving windows along the lines of a box.

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/function/rows.h"
#include "engine/ops/scan/running_kernel.h"

struct lines {
    bool rounds; // it adds floats
    struct tsi_running running;
    struct tsi_rows in;
    struct tsi_rows out;
};

static bool
open_lines(const tess_task *task, int op, struct lines *lines)
{
    const tess_dtype dtype = task->results[0].dtype;
    lines->rounds =
        op == TSI_RUNNING_SUM && tsi_dtype_kind(tsi_dtype_part(dtype)) == TSI_KIND_FLOAT;
    return tsi_rows_of(task, &task->inputs[0], &lines->in) &&
           tsi_rows_of(task, &task->results[0], &lines->out) &&
           tsi_running_find(op, dtype, lines->in.bytes / (int64_t)tess_dtype_bytes(dtype),
                            &lines->running) &&
           lines->in.length >= lines->out.length;
}

// Shifted copies of the line are combined, a part that fits the first cache at a time.
static void
move_short(const struct lines *lines, int64_t line, int64_t window)
{
    enum { PART = 1024 };
    const int64_t count = lines->out.length * lines->running.width;
    for (int64_t first = 0; first < count; first += PART) {
        const unsigned char *in = tsi_rows_at(&lines->in, line, 0) + first * lines->running.bytes;
        unsigned char *out = tsi_rows_at(&lines->out, line, 0) + first * lines->running.bytes;
        for (int64_t t = 1; t < window; t++) {
            tsi_running_pair(&lines->running, out, t == 1 ? in : out, in + t * lines->in.bytes,
                             tsi_number_smaller(PART, count - first));
        }
    }
}

// Scans `count` rows in the direction `step`. Floats are added in nested segments whose sums are
// then lifted, so that rounding errors grow with the logarithm of the window.
static void
scan_block(const struct lines *lines, unsigned char *out, const unsigned char *in, int64_t step,
           int64_t count)
{
    enum { FAN_IN = 32 };
    const int64_t row = step * lines->in.bytes;
    if (!lines->rounds || count <= FAN_IN) {
        tsi_running_scan(&lines->running, out, row, in, row, count, NULL);
        return;
    }
    int64_t segment = FAN_IN;
    while (segment <= (count - 1) / FAN_IN) {
        segment *= FAN_IN;
    }
    for (int64_t done = 0; done < count; done += segment) {
        const int64_t rows = tsi_number_smaller(segment, count - done);
        unsigned char *first = out + done * row;
        scan_block(lines, first, in + done * row, step, rows);
        if (done > 0) {
            tsi_running_lift(&lines->running, step > 0 ? first : first + (rows - 1) * row,
                             lines->in.bytes, first - row, rows);
        }
    }
}

// By van Herk, and Gil and Werman: in blocks as long as a window, each window is the end of one and
// the beginning of the next. Nothing is subtracted, so errors and NaN do not outlast their window.
// The first block begins at row `block`, which is 0 or before it. `work` has two lines of a window.
static void
move_long(const struct lines *lines, int64_t line, int64_t block, const struct tsi_rows *work)
{
    const struct tsi_running *running = &lines->running;
    const int64_t window = work->length;
    for (; block < lines->out.length; block += window) {
        int64_t first = tsi_number_larger(-block, 0);
        const int64_t end = tsi_number_smaller(window, lines->out.length - block);
        scan_block(lines, tsi_rows_at(work, 0, window - 1),
                   tsi_rows_at(&lines->in, line, block + window - 1), -1, window - first);
        if (first == 0) {
            memcpy(tsi_rows_at(&lines->out, line, block), work->data, (size_t)work->bytes);
            first = 1;
        }
        if (first < end) {
            scan_block(lines, tsi_rows_at(work, 1, 1),
                       tsi_rows_at(&lines->in, line, block + window), 1, end - 1);
            tsi_running_pair(running, tsi_rows_at(&lines->out, line, block + first),
                             tsi_rows_at(work, 0, first), tsi_rows_at(work, 1, first),
                             (end - first) * running->width);
        }
    }
}

struct tsi_resources
tsi_resources_moving(const tess_task *task)
{
    const tess_box *in = task->inputs;
    const int axis = tsi_function_axis(task);
    uint64_t bytes = 2 * tess_dtype_bytes(in->dtype);
    for (int a = axis; a < in->ndim; a++) {
        const int64_t size = a > axis ? in->size[a] : in->size[a] - task->results->size[a] + 1;
        bytes = tsi_saturate_multiply(bytes, (uint64_t)size);
    }
    return (struct tsi_resources){.workspace_bytes = bytes};
}

// A reduction starts at +0, so a sum is never −0.
static void
add_zero(double *sums, int64_t count)
{
    for (int64_t i = 0; i < count; i++) {
        sums[i] += 0.0;
    }
}

// The input is longer than the result by a window less one. Blocks lie where they do in the array,
// so sums have the same bits for any cut.
tess_status
tsi_function_moving(tess_task *task)
{
    enum { SHORT_MAX = 12 };
    struct lines lines;
    if (!open_lines(task, TSI_PARAMETERS(moving, task)->op, &lines) ||
        lines.in.length == lines.out.length) {
        return tsi_function_refuse(task);
    }
    const int64_t window = lines.in.length - lines.out.length + 1;
    const uint64_t start = (uint64_t)task->results[0].start[tsi_function_axis(task)];
    const struct tsi_rows work = {task->take(task, (size_t)(2 * window * lines.in.bytes)), 2,
                                  window, lines.in.bytes};
    for (int64_t o = 0; o < lines.out.outer && work.data != NULL; o++) {
        if (window <= SHORT_MAX) {
            move_short(&lines, o, window);
        } else {
            move_long(&lines, o, -(int64_t)(start % (uint64_t)window), &work);
        }
        if (TSI_PARAMETERS(moving, task)->op == TSI_RUNNING_SUM &&
            task->results->dtype == TESS_F64) {
            add_zero((void *)tsi_rows_at(&lines.out, o, 0), task->results->count / lines.out.outer);
        }
    }
    return TESS_OK;
}

// The result has one more axis behind `axis`, along which each window of the input lies.
tess_status
tsi_function_windows(tess_task *task)
{
    const int axis = tsi_function_axis(task);
    const tess_box *result = &task->results[0];
    struct tsi_function_lines in;
    struct tsi_function_lines out;
    if (!tsi_function_lines_of(&task->inputs[0], axis, &in) ||
        !tsi_function_lines_of(result, axis, &out) || task->inputs[0].dtype != result->dtype ||
        in.outer != out.outer || in.length < out.length ||
        out.inner != (in.length - out.length + 1) * in.inner) {
        return tsi_function_refuse(task);
    }
    const int64_t bytes = (int64_t)tess_dtype_bytes(result->dtype);
    const struct tsi_rows from = {task->inputs[0].data, in.outer, in.length, in.inner * bytes};
    const struct tsi_rows to = {result->data, out.outer, out.length, out.inner * bytes};
    for (int64_t o = 0; o < out.outer; o++) {
        for (int64_t k = 0; k < out.length; k++) {
            memcpy(tsi_rows_at(&to, o, k), tsi_rows_at(&from, o, k), (size_t)to.bytes);
        }
    }
    return TESS_OK;
}
