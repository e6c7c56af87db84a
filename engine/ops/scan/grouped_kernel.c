// SPDX-License-Identifier: Apache-2.0
//
// Scans whose rows continue from linked rows. Consecutive rows with consecutive links are computed
// together, so that narrow rows do not cost a call each.

#include "engine/ops/scan/grouped_kernel.h"

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/function/parts.h"
#include "engine/function/rows.h"
#include "engine/ops/scan/running_kernel.h"

// The lines that share one walk through the links.
enum { BATCH_LINES = 16 };

// Shorter runs of single elements are computed across those lines.
enum { RUN_MIN = 4 };

struct linked {
    struct tsi_running running;
    const int64_t *links;
    struct tsi_rows in;
    struct tsi_rows sources[TSI_LINK_ROW]; // those that do not exist have no rows
};

static bool
open_linked(const tess_task *task, struct linked *scan)
{
    const tess_box *links = &task->inputs[TSI_LINKED_LINKS];
    const tess_dtype dtype = task->results->dtype;
    struct tsi_rows *out = &scan->sources[TSI_LINK_OWN];
    bool is_valid = tsi_rows_of(task, task->results, out) &&
                    tsi_rows_of(task, &task->inputs[TSI_LINKED_ELEMENTS], &scan->in) &&
                    scan->in.length == out->length && links->dtype == TESS_I64 &&
                    links->count == out->length && task->input_count <= TSI_LINK_ROW;
    for (int i = TSI_LINKED_CARRIES; i < task->input_count && is_valid; i++) {
        is_valid = tsi_rows_of(task, &task->inputs[i], &scan->sources[i]);
    }
    scan->links = links->data;
    for (int64_t k = 0; k < out->length && is_valid; k++) {
        const int64_t source = scan->links[k] % TSI_LINK_ROW;
        const int64_t row = scan->links[k] / TSI_LINK_ROW;
        is_valid = scan->links[k] < 0
                       ? scan->links[k] == TSI_LINK_NONE
                       : row < (source == TSI_LINK_OWN ? k : scan->sources[source].length);
    }
    return is_valid &&
           tsi_running_find(TSI_PARAMETERS(scan_linked, task)->op, dtype,
                            out->bytes / (int64_t)tess_dtype_bytes(dtype), &scan->running);
}

static bool
continues_previous(const struct linked *scan, int64_t row)
{
    return scan->links[row] == (row - 1) * TSI_LINK_ROW + TSI_LINK_OWN;
}

// The rows from `row` on that either form a plain scan, or do not depend on each other.
static int64_t
count_run(const struct linked *scan, int64_t row)
{
    const int64_t link = scan->links[row];
    const int64_t step = link == TSI_LINK_NONE ? 0 : TSI_LINK_ROW;
    int64_t most = scan->in.length - row;
    if (link % TSI_LINK_ROW == TSI_LINK_OWN && !continues_previous(scan, row)) {
        most = tsi_number_smaller(most, row - link / TSI_LINK_ROW);
    }
    int64_t count = 1;
    while (count < most && scan->links[row + count] == link + count * step) {
        count++;
    }
    return count;
}

static void
scan_run(const struct linked *scan, int64_t line, int64_t row, int64_t count)
{
    const int64_t link = scan->links[row];
    const unsigned char *in = tsi_rows_at(&scan->in, line, row);
    unsigned char *out = tsi_rows_at(&scan->sources[TSI_LINK_OWN], line, row);
    if (link == TSI_LINK_NONE) {
        memcpy(out, in, (size_t)(count * scan->in.bytes));
        return;
    }
    const unsigned char *before =
        tsi_rows_at(&scan->sources[link % TSI_LINK_ROW], line, link / TSI_LINK_ROW);
    if (count > 1 && continues_previous(scan, row)) {
        tsi_running_scan(&scan->running, out, scan->in.bytes, in, scan->in.bytes, count, before);
    } else {
        tsi_running_pair(&scan->running, out, before, in, count * scan->running.width);
    }
}

// Computes one row of single elements in `count` lines, with one call.
static void
scan_across(const struct linked *scan, int64_t line, int64_t row, int64_t count)
{
    const int64_t link = scan->links[row];
    const struct tsi_rows *source = &scan->sources[link % TSI_LINK_ROW];
    tsi_running_pair_strided(&scan->running, tsi_rows_at(&scan->sources[TSI_LINK_OWN], line, row),
                             tsi_rows_at(source, line, link / TSI_LINK_ROW), source->length,
                             tsi_rows_at(&scan->in, line, row), scan->in.length, count);
}

// An item is a line.
static void
scan_lines(const void *context, struct tsi_part *part)
{
    const struct linked *scan = context;
    for (int64_t first = part->first; first < part->end; first += BATCH_LINES) {
        const int64_t end = tsi_number_smaller(first + BATCH_LINES, part->end);
        for (int64_t row = 0; row < scan->in.length;) {
            const int64_t count = count_run(scan, row);
            if (scan->running.width == 1 && count < RUN_MIN && scan->links[row] != TSI_LINK_NONE) {
                scan_across(scan, first, row++, end - first);
                continue;
            }
            for (int64_t line = first; line < end; line++) {
                scan_run(scan, line, row, count);
            }
            row += count;
        }
    }
}

tess_status
tsi_function_scan_linked(tess_task *task)
{
    struct linked scan = {0};
    if (!open_linked(task, &scan)) {
        return tsi_function_refuse(task);
    }
    const struct tsi_parts parts = {scan.in.outer, .item_ns = task->results->count / scan.in.outer};
    return tsi_parts_run(task, parts, scan_lines, &scan);
}

// A gather by one chunk of a list. It has its own name because the optimizer assumes that a gather
// uses its whole list.
tess_status
tsi_function_carry(tess_task *task)
{
    return tsi_function_gather(task);
}
