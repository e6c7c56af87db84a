// SPDX-License-Identifier: Apache-2.0
//
// The last two steps of a long sort (fields.c). Both read sorted sequences, which they merge.

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/function/function.h"
#include "engine/ops/sort/merge_kernel.h"
#include "engine/ops/sort/ordinal_kernel.h"

enum { BOXES = 3 };

// Up to three neighbouring boxes with one row for each pile, and the records used of each row.
struct band {
    int64_t piles;
    int64_t words;
    int count;
    struct {
        struct tsi_records first_row;
        int64_t width; // words from one row to the next
    } boxes[BOXES];
};

static int64_t
last_size(const tess_box *box)
{
    return box->size[box->ndim - 1];
}

static int64_t
count_sequences(const tess_task *task)
{
    const tsi_piles_merge_parameters *given = TSI_PARAMETERS(piles_merge, task);
    const int64_t length = last_size(task->inputs) / tsi_number_larger(given->words, 1);
    return length / tsi_number_larger(given->height, 1) + 1;
}

struct tsi_resources
tsi_resources_piles_merge(const tess_task *task)
{
    const int64_t words = TSI_PARAMETERS(piles_merge, task)->words;
    return (struct tsi_resources){.workspace_bytes = tsi_merge_bytes(count_sequences(task), words)};
}

// Sorts lines that consist of sorted sequences of `height` records.
tess_status
tsi_function_piles_merge(tess_task *task)
{
    const int64_t words = TSI_PARAMETERS(piles_merge, task)->words;
    const int64_t height = TSI_PARAMETERS(piles_merge, task)->height;
    struct tsi_records in;
    struct tsi_records out;
    struct tsi_merge merge;
    if (!tsi_records_of(&task->inputs[0], words, &in) ||
        !tsi_records_of(&task->results[0], words, &out) || in.count != out.count || height < 1) {
        return tsi_function_refuse(task);
    }
    if (!tsi_merge_init(&merge, task, count_sequences(task), words)) {
        return TESS_ENOMEM;
    }
    const int64_t length = last_size(task->inputs) / words;
    for (int64_t line = 0; line < in.count; line += length) {
        for (int64_t at = 0, count; at < length; at += count) {
            count = tsi_number_smaller(height, length - at);
            tsi_merge_add(&merge,
                          (struct tsi_records){in.data + (line + at) * words, count, words});
        }
        while (merge.count > 0) {
            out.data += tsi_merge_next(&merge, out.data) * words;
        }
    }
    return TESS_OK;
}

// Adds at most `most` records of each row of `box`, from its start or from its end. Returns their
// number, or −1 if the box does not fit.
static int64_t
add_box(struct band *band, const tess_box *box, int64_t lines, int64_t most, bool from_end)
{
    struct tsi_records all;
    if (box->count == 0) {
        return 0;
    }
    if (!tsi_records_of(box, band->words, &all) || box->count / last_size(box) % lines != 0 ||
        box->count / last_size(box) / lines != band->piles) {
        return -1;
    }
    const int64_t length = last_size(box) / band->words;
    all.count = tsi_number_smaller(length, most);
    all.data += from_end ? (length - all.count) * band->words : 0;
    band->boxes[band->count].first_row = all;
    band->boxes[band->count++].width = last_size(box);
    return all.count;
}

// Writes one line of the result: the words of the merged band from number `from` on.
static void
collect_line(const struct band *band, struct tsi_merge *merge, const tess_box *result, int64_t line,
             int64_t from, int64_t flags)
{
    merge->count = 0;
    for (int b = 0; b < band->count; b++) {
        for (int64_t pile = 0; pile < band->piles; pile++) {
            struct tsi_records row = band->boxes[b].first_row;
            row.data += (line * band->piles + pile) * band->boxes[b].width;
            tsi_merge_add(merge, row);
        }
    }
    const int64_t length = last_size(result);
    for (int64_t at = -from, count; at < length; at += count) {
        count = tsi_merge_next(merge, merge->block) * band->words;
        const int64_t first = tsi_number_larger(at, 0);
        const int64_t end = tsi_number_smaller(at + count, length);
        if (first < end) {
            tsi_ordinal_write(result, line * length + first, end - first, flags,
                              merge->block + (first - at), 1);
        }
    }
}

struct tsi_resources
tsi_resources_piles_collect(const tess_task *task)
{
    const tess_box *own = &task->inputs[0];
    const int64_t piles = own->ndim > 1 ? own->size[own->ndim - 2] : 1;
    return (struct tsi_resources){.workspace_bytes = tsi_merge_bytes(
                                      piles * BOXES, TSI_PARAMETERS(piles_collect, task)->words)};
}

// The records of the result's ranks, out of a band through all piles. The band is the first input,
// and `margin` records of the boxes before it and after it.
tess_status
tsi_function_piles_collect(tess_task *task)
{
    const int64_t words = TSI_PARAMETERS(piles_collect, task)->words;
    const int64_t margin = TSI_PARAMETERS(piles_collect, task)->margin;
    const int64_t flags = TSI_PARAMETERS(piles_collect, task)->flags;
    const tess_box *own = &task->inputs[0];
    const tess_box *result = &task->results[0];
    if (own->ndim < 2 || own->count == 0 || result->ndim == 0 || result->count == 0 || margin < 0 ||
        !tsi_dtype_is_real((int)result->dtype)) {
        return tsi_function_refuse(task);
    }
    struct band band = {.piles = own->size[own->ndim - 2], .words = words};
    const int64_t lines = result->count / last_size(result);
    const int64_t middle = add_box(&band, own, lines, INT64_MAX, false);
    const int64_t before = add_box(&band, own + 1, lines, margin, true);
    const int64_t after = add_box(&band, own + 2, lines, margin, false);
    if (middle < 0 || before < 0 || after < 0) {
        return tsi_function_refuse(task);
    }
    const uint64_t top = (uint64_t)own->start[own->ndim - 1] - (uint64_t)(before * words);
    const uint64_t from = (uint64_t)result->start[result->ndim - 1] - top * (uint64_t)band.piles;
    const int64_t surplus = (before + middle + after) * words * band.piles - last_size(result);
    if (surplus < 0 || from > (uint64_t)surplus) {
        return tsi_function_refuse(task);
    }
    struct tsi_merge merge;
    if (!tsi_merge_init(&merge, task, band.piles * BOXES, words)) {
        return TESS_ENOMEM;
    }
    for (int64_t line = 0; line < lines; line++) {
        collect_line(&band, &merge, result, line, (int64_t)from, flags);
    }
    return TESS_OK;
}
