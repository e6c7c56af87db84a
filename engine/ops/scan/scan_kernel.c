// SPDX-License-Identifier: Apache-2.0
//
// Scans along one axis of a box, which is read and written where it lies. The axes behind it that
// have no gaps form a row, and each index of all other axes is a line of such rows. Idle
// threads share the lines, and the strips into which wide rows are divided.

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/base/team.h"
#include "engine/function/parts.h"
#include "engine/function/rows.h"
#include "engine/ops/scan/running_kernel.h"

// The elements that are scanned at a time, while they are in the first cache.
enum { BLOCK = 1024, ELEMENT_BYTES_MAX = 16 };

// Strips begin at multiples of this, so an element has the same place in a vector loop however its
// row is divided.
enum { STRIP_BYTES = 1024 };

enum { IN, OUT, SEED, BOX_COUNT };

struct scan {
    struct tsi_running running;
    int way;
    int axis;
    int row_axis; // the first axis of a row
    int64_t length;
    int64_t lines;
    int64_t strips; // of a row
    const int64_t *size;
    unsigned char *data[BOX_COUNT]; // of the seed: its last row, or NULL
    int64_t stride[BOX_COUNT][TESS_NDIM_MAX];
};

static void
take_box(struct scan *scan, int which, const tess_box *box, const int64_t *strides)
{
    int64_t dense = (int64_t)tess_dtype_bytes(box->dtype);
    scan->data[which] = box->data;
    for (int a = box->ndim - 1; a >= 0; a--) {
        scan->stride[which][a] = strides != NULL && box->size[a] > 1 ? strides[a] : dense;
        if (scan->stride[which][a] != dense && a > scan->axis && a >= scan->row_axis) {
            scan->row_axis = a + 1;
        }
        dense *= box->size[a];
    }
}

static bool
is_beside(const tess_box *box, const tess_box *result, int axis)
{
    bool is = box->dtype == result->dtype && box->ndim == result->ndim;
    for (int a = 0; a < box->ndim && is; a++) {
        is = a == axis || box->size[a] == result->size[a];
    }
    return is;
}

static bool
open_scan(const tess_task *task, struct scan *scan)
{
    const struct tsi_function_task *own = (const struct tsi_function_task *)task;
    const tess_box *in = task->inputs;
    const tess_box *out = task->results;
    const bool has_seed = task->input_count > 1 && in[1].count > 0;
    const int axis = tsi_function_axis(task);
    if (axis < 0 || axis >= out->ndim || in->count == 0 || !is_beside(in, out, axis) ||
        (has_seed && !is_beside(&in[1], out, axis))) {
        return false;
    }
    *scan = (struct scan){.way = TSI_PARAMETERS(scan, task)->way,
                          .axis = axis,
                          .row_axis = axis + 1,
                          .length = in->size[axis],
                          .size = in->size};
    take_box(scan, IN, in, own->input_strides);
    take_box(scan, OUT, out, own->result_strides);
    if (has_seed && scan->way != TSI_RUNNING_TOTAL) {
        take_box(scan, SEED, &in[1], NULL);
        scan->data[SEED] += (in[1].size[axis] - 1) * scan->stride[SEED][axis];
    }
    int64_t width = 1;
    for (int a = scan->row_axis; a < in->ndim; a++) {
        width *= in->size[a];
    }
    scan->lines = in->count / (scan->length * width);
    return out->size[axis] == (scan->way == TSI_RUNNING_TOTAL ? 1 : scan->length) &&
           tsi_running_find(TSI_PARAMETERS(scan, task)->op, out->dtype, width, &scan->running);
}

static unsigned char *
find_line(const struct scan *scan, int which, int64_t line)
{
    unsigned char *data = scan->data[which];
    for (int a = scan->row_axis - 1; a >= 0 && data != NULL; a--) {
        if (a != scan->axis) {
            data += line % scan->size[a] * scan->stride[which][a];
            line /= scan->size[a];
        }
    }
    return data;
}

// Whether rows are single elements that follow each other. For the input this does not depend on
// where it lies, because only long rows may have gaps between them.
static bool
is_flat(const struct scan *scan, int which)
{
    return scan->running.width == 1 && scan->stride[which][scan->axis] == scan->running.bytes;
}

// A whole block of a flat line is scanned in parts side by side, which are then lifted in turn.
static void
scan_flat_block(const struct tsi_running *running, unsigned char *out, const unsigned char *in,
                int64_t count, const unsigned char *seed)
{
    enum { PART = BLOCK / TSI_RUNNING_LINES };
    const int64_t bytes = running->bytes;
    unsigned char *outs[TSI_RUNNING_LINES];
    const unsigned char *ins[TSI_RUNNING_LINES];
    if (count < BLOCK) {
        tsi_running_scan(running, out, bytes, in, bytes, count, seed);
        return;
    }
    for (int64_t i = 0; i < TSI_RUNNING_LINES; i++) {
        outs[i] = out + i * PART * bytes;
        ins[i] = in + i * PART * bytes;
    }
    tsi_running_scan_lines(running, outs, ins, PART, NULL);
    for (int i = 0; i < TSI_RUNNING_LINES; i++) {
        if (seed != NULL) {
            tsi_running_lift(running, outs[i], bytes, seed, PART);
        }
        seed = outs[i] + (PART - 1) * bytes;
    }
}

// A total is computed exactly as the last element of the line is before it is lifted.
static void
scan_flat_line(const struct scan *scan, unsigned char *out, const unsigned char *in,
               const unsigned char *seed)
{
    alignas(ELEMENT_BYTES_MAX) unsigned char block[BLOCK * ELEMENT_BYTES_MAX];
    alignas(ELEMENT_BYTES_MAX) unsigned char last[ELEMENT_BYTES_MAX];
    const int64_t bytes = scan->running.bytes;
    const int64_t step = scan->stride[OUT][scan->axis];
    const bool is_total = scan->way == TSI_RUNNING_TOTAL;
    for (int64_t done = 0; done < scan->length; done += BLOCK) {
        const int64_t count = tsi_number_smaller(BLOCK, scan->length - done);
        unsigned char *to = is_total || step != bytes ? block : out + done * bytes;
        scan_flat_block(&scan->running, to, in + done * bytes, count, done > 0 ? last : NULL);
        memcpy(is_total && done + count == scan->length ? out : last, to + (count - 1) * bytes,
               (size_t)bytes);
        if (seed != NULL) {
            tsi_running_lift(&scan->running, to, bytes, seed, count);
        }
        for (int64_t i = 0; i < count && !is_total && step != bytes; i++) {
            memcpy(out + (done + i) * step, block + i * bytes, (size_t)bytes);
        }
    }
}

// A block of rows is lifted once the next one has been scanned from its last row.
static void
scan_line(const struct scan *scan, unsigned char *out, const unsigned char *in,
          const unsigned char *seed)
{
    const int64_t in_step = scan->stride[IN][scan->axis];
    const int64_t step = scan->way == TSI_RUNNING_TOTAL ? 0 : scan->stride[OUT][scan->axis];
    if (scan->way != TSI_RUNNING_LIFTED || seed == NULL) {
        tsi_running_scan(&scan->running, out, step, in, in_step, scan->length, seed);
        return;
    }
    const int64_t rows = tsi_number_larger(BLOCK / scan->running.width, 1);
    for (int64_t done = 0; done < scan->length + rows; done += rows) {
        if (done < scan->length) {
            tsi_running_scan(&scan->running, out + done * step, step, in + done * in_step, in_step,
                             tsi_number_smaller(rows, scan->length - done),
                             done > 0 ? out + (done - 1) * step : NULL);
        }
        if (done > 0) {
            tsi_running_lift(&scan->running, out + (done - rows) * step, step, seed,
                             tsi_number_smaller(rows, scan->length - (done - rows)));
        }
    }
}

// Scans TSI_RUNNING_LINES flat lines, each element by element.
static void
scan_lines(const struct scan *scan, int64_t line)
{
    alignas(ELEMENT_BYTES_MAX) unsigned char blocks[TSI_RUNNING_LINES][BLOCK * ELEMENT_BYTES_MAX];
    const int64_t bytes = scan->running.bytes;
    const bool is_total = scan->way == TSI_RUNNING_TOTAL;
    unsigned char *outs[TSI_RUNNING_LINES];
    const unsigned char *ins[TSI_RUNNING_LINES];
    const unsigned char *seeds[TSI_RUNNING_LINES];
    for (int i = 0; i < TSI_RUNNING_LINES; i++) {
        outs[i] = is_total ? blocks[i] : find_line(scan, OUT, line + i);
        ins[i] = find_line(scan, IN, line + i);
        seeds[i] = find_line(scan, SEED, line + i);
    }
    const bool goes_on = scan->way == TSI_RUNNING_ON && seeds[0] != NULL;
    tsi_running_scan_lines(&scan->running, outs, ins, scan->length, goes_on ? seeds : NULL);
    for (int i = 0; i < TSI_RUNNING_LINES; i++) {
        if (is_total) {
            memcpy(find_line(scan, OUT, line + i), outs[i] + (scan->length - 1) * bytes,
                   (size_t)bytes);
        } else if (!goes_on && seeds[i] != NULL) {
            tsi_running_lift(&scan->running, outs[i], bytes, seeds[i], scan->length);
        }
    }
}

// An item is a group of TSI_RUNNING_LINES lines.
static void
scan_groups(const void *context, struct tsi_part *part)
{
    const struct scan *scan = context;
    const int64_t end = tsi_number_smaller(part->end * TSI_RUNNING_LINES, scan->lines);
    int64_t line = part->first * TSI_RUNNING_LINES;
    for (; line + TSI_RUNNING_LINES <= end; line += TSI_RUNNING_LINES) {
        scan_lines(scan, line);
    }
    for (; line < end; line++) {
        scan_line(scan, find_line(scan, OUT, line), find_line(scan, IN, line),
                  find_line(scan, SEED, line));
    }
}

static bool
is_in_blocks(const struct scan *scan)
{
    return is_flat(scan, IN) && scan->way != TSI_RUNNING_ON && scan->length >= BLOCK;
}

// Whole rows are read faster than strips, so rows are divided only for threads that neither other
// lines nor other chunks can occupy. Columns are independent, so the result stays the same.
static int64_t
count_strips(const struct scan *scan, const tess_box *in)
{
    int64_t threads = tsi_team_size() / scan->lines;
    for (int a = 0; a < in->ndim; a++) {
        if (a != scan->axis || scan->way != TSI_RUNNING_ON) {
            threads /= tsi_number_larger(in->shape[a] / in->size[a], 1);
        }
    }
    const int64_t most = scan->running.width * scan->running.bytes / STRIP_BYTES;
    return tsi_number_larger(tsi_number_smaller(threads, most), 1);
}

// The first column of a strip, or the end of the row.
static int64_t
find_strip(const struct scan *scan, int64_t strip)
{
    if (strip == 0 || strip >= scan->strips) {
        return strip == 0 ? 0 : scan->running.width;
    }
    const int64_t step = STRIP_BYTES / scan->running.bytes;
    return scan->running.width / step * strip / scan->strips * step;
}

// An item is a strip of a line.
static void
scan_strips(const void *context, struct tsi_part *part)
{
    const struct scan *scan = context;
    struct scan narrow = *scan;
    int64_t first = find_strip(scan, part->first % scan->strips);
    for (int64_t line = part->first / scan->strips; line * scan->strips < part->end; line++) {
        const int64_t at = first * scan->running.bytes;
        const unsigned char *seed = find_line(scan, SEED, line);
        narrow.running.width = find_strip(scan, part->end - line * scan->strips) - first;
        (is_in_blocks(scan) ? scan_flat_line : scan_line)(&narrow, find_line(scan, OUT, line) + at,
                                                          find_line(scan, IN, line) + at,
                                                          seed != NULL ? seed + at : NULL);
        first = 0;
    }
}

// Inputs: elements, and perhaps what is before them, whose last row counts.
tess_status
tsi_function_scan(tess_task *task)
{
    struct scan scan;
    if (!open_scan(task, &scan)) {
        return tsi_function_refuse(task);
    }
    const bool is_side_by_side = !is_in_blocks(&scan) && is_flat(&scan, IN) && is_flat(&scan, OUT);
    scan.strips = count_strips(&scan, task->inputs);
    const int64_t count =
        is_side_by_side ? (scan.lines - 1) / TSI_RUNNING_LINES + 1 : scan.lines * scan.strips;
    const struct tsi_parts parts = {count, .item_ns = task->inputs->count / count};
    return tsi_parts_run(task, parts, is_side_by_side ? scan_groups : scan_strips, &scan);
}
