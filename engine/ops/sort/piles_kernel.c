// SPDX-License-Identifier: Apache-2.0
//
// The last two steps of a long sort (fields.c). Both read sorted sequences, which they merge.

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/function/parts.h"
#include "engine/ops/sort/merge_kernel.h"
#include "engine/ops/sort/ordinal_kernel.h"

enum { BOXES = 3 };
enum { WORD_NS = 4 }; // to merge one

// Each piece of a band merges one margin in vain, so it is this many margins high.
enum { PIECE_MARGINS = 32 };

// Up to three neighbouring boxes with one row for each pile, and the records used of each row.
struct band {
    int64_t piles;
    int64_t words;
    int count;
    struct {
        struct tsi_records first_row;
        int64_t top;   // the height in the band at which that row begins
        int64_t width; // words from one row to the next
    } boxes[BOXES];
    const tess_task *task;
    int64_t height; // of all boxes
    int64_t from;   // the word of the merged band with which a line of the result begins
    int64_t pieces; // into which such a line is divided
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
    return (struct tsi_resources){.workspace_bytes = tsi_parts_workspace_bytes(
                                      task, tsi_merge_bytes(count_sequences(task), words))};
}

static void
merge_lines(const void *context, struct tsi_part *part)
{
    const tess_task *task = context;
    const int64_t words = TSI_PARAMETERS(piles_merge, task)->words;
    const int64_t height = TSI_PARAMETERS(piles_merge, task)->height;
    const int64_t length = last_size(task->inputs) / words;
    uint64_t *in = (uint64_t *)task->inputs->data + part->first * length * words;
    uint64_t *out = (uint64_t *)task->results->data + part->first * length * words;
    struct tsi_merge merge;
    tsi_merge_init(&merge, part->workspace, count_sequences(task), words);
    for (int64_t line = part->first; line < part->end; line++) {
        for (int64_t at = 0, count; at < length; at += count, in += count * words) {
            count = tsi_number_smaller(height, length - at);
            tsi_merge_add(&merge, (struct tsi_records){in, count, words});
        }
        while (merge.count > 0) {
            out += tsi_merge_next(&merge, out) * words;
        }
    }
}

// Sorts lines that consist of sorted sequences of `height` records.
tess_status
tsi_function_piles_merge(tess_task *task)
{
    const int64_t words = TSI_PARAMETERS(piles_merge, task)->words;
    const int64_t height = TSI_PARAMETERS(piles_merge, task)->height;
    struct tsi_records in;
    struct tsi_records out;
    if (!tsi_records_of(&task->inputs[0], words, &in) ||
        !tsi_records_of(&task->results[0], words, &out) || in.count != out.count || height < 1) {
        return tsi_function_refuse(task);
    }
    const int64_t length = in.count > 0 ? last_size(task->inputs) : 1;
    const struct tsi_parts lines = {task->inputs->count / length, length * WORD_NS,
                                    tsi_merge_bytes(count_sequences(task), words)};
    return tsi_parts_run(task, lines, merge_lines, task);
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
    band->boxes[band->count].top = band->height;
    band->height += all.count;
    band->boxes[band->count++].width = last_size(box);
    return all.count;
}

// Adds the piles of a line, without their first `top` records.
static void
add_piles(const struct band *band, struct tsi_merge *merge, int64_t line, int64_t top)
{
    for (int b = 0; b < band->count; b++) {
        const struct tsi_records first = band->boxes[b].first_row;
        const int64_t skipped = tsi_number_larger(top - band->boxes[b].top, 0);
        for (int64_t pile = 0; pile < band->piles && skipped < first.count; pile++) {
            uint64_t *row = first.data + (line * band->piles + pile) * band->boxes[b].width;
            tsi_merge_add(merge, (struct tsi_records){row + skipped * band->words,
                                                      first.count - skipped, band->words});
        }
    }
}

// Writes the words from `start` to below `stop` of a line of the result. As at the start of a band,
// the records that lie more than a margin earlier in their piles have lower ranks.
static void
collect_range(const struct band *band, void *workspace, int64_t line, int64_t start, int64_t stop)
{
    const tsi_piles_collect_parameters *given = TSI_PARAMETERS(piles_collect, band->task);
    const tess_box *result = band->task->results;
    const int64_t layer = band->piles * band->words;
    const int64_t top = tsi_number_larger((band->from + start) / layer - given->margin, 0);
    struct tsi_merge merge;
    tsi_merge_init(&merge, workspace, band->piles * BOXES, band->words);
    add_piles(band, &merge, line, top);
    for (int64_t at = top * layer - band->from, count; at < stop; at += count) {
        count = tsi_merge_next(&merge, merge.block) * band->words;
        const int64_t first = tsi_number_larger(at, start);
        const int64_t end = tsi_number_smaller(at + count, stop);
        if (first < end) {
            tsi_ordinal_write(result, line * last_size(result) + first, end - first, given->flags,
                              merge.block + (first - at), 1);
        }
    }
}

static void
collect_pieces(const void *context, struct tsi_part *part)
{
    const struct band *band = context;
    const int64_t length = last_size(band->task->results);
    const int64_t size = length / band->pieces;
    for (int64_t line = part->first / band->pieces; line * band->pieces < part->end; line++) {
        const int64_t first = tsi_number_larger(part->first - line * band->pieces, 0);
        const int64_t end = part->end - line * band->pieces;
        collect_range(band, part->workspace, line, first * size,
                      end < band->pieces ? end * size : length);
    }
}

struct tsi_resources
tsi_resources_piles_collect(const tess_task *task)
{
    const tess_box *own = &task->inputs[0];
    const int64_t piles = own->ndim > 1 ? own->size[own->ndim - 2] : 1;
    const uint64_t bytes =
        tsi_merge_bytes(piles * BOXES, TSI_PARAMETERS(piles_collect, task)->words);
    return (struct tsi_resources){.workspace_bytes = tsi_parts_workspace_bytes(task, bytes)};
}

// The records of the result's ranks, out of a band through all piles. The band is the first input,
// and `margin` records of the boxes before it and after it.
tess_status
tsi_function_piles_collect(tess_task *task)
{
    const int64_t words = TSI_PARAMETERS(piles_collect, task)->words;
    const int64_t margin = TSI_PARAMETERS(piles_collect, task)->margin;
    const tess_box *own = &task->inputs[0];
    const tess_box *result = &task->results[0];
    if (own->ndim < 2 || own->count == 0 || result->ndim == 0 || result->count == 0 || margin < 0 ||
        !tsi_dtype_is_real((int)result->dtype)) {
        return tsi_function_refuse(task);
    }
    struct band band = {.piles = own->size[own->ndim - 2], .words = words, .task = task};
    const int64_t lines = result->count / last_size(result);
    const int64_t before = add_box(&band, own + 1, lines, margin, true);
    const int64_t middle = add_box(&band, own, lines, INT64_MAX, false);
    const int64_t after = add_box(&band, own + 2, lines, margin, false);
    if (middle < 0 || before < 0 || after < 0) {
        return tsi_function_refuse(task);
    }
    const uint64_t top = (uint64_t)own->start[own->ndim - 1] - (uint64_t)(before * words);
    const uint64_t from = (uint64_t)result->start[result->ndim - 1] - top * (uint64_t)band.piles;
    const int64_t surplus = band.height * words * band.piles - last_size(result);
    if (surplus < 0 || from > (uint64_t)surplus) {
        return tsi_function_refuse(task);
    }
    band.from = (int64_t)from;
    band.pieces = tsi_number_larger(middle / PIECE_MARGINS / tsi_number_larger(margin, 1), 1);
    const struct tsi_parts pieces = {lines * band.pieces, last_size(result) / band.pieces * WORD_NS,
                                     tsi_merge_bytes(band.piles * BOXES, words)};
    return tsi_parts_run(task, pieces, collect_pieces, &band);
}
