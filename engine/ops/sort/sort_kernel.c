// SPDX-License-Identifier: Apache-2.0
//
// The steps of a sort (ops/sort/fields.c), on lines of records along the last axis of their boxes.
// A record has `words` elements. Where a result has more places than
// there are records, the rest has all bits set, and so comes last in whatever sorts it next.
//
// The primitives named values_* take or give elements of any real dtype in place of records of one
// word, which saves a pass at each end of a sort.

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/function/parts.h"
#include "engine/kernel/kernel.h"
#include "engine/ops/sort/keys_kernel.h"
#include "engine/ops/sort/ordinal_kernel.h"
#include "engine/ops/sort/records_kernel.h"

// Records beyond twice those it keeps that records_least gathers before it sorts.
enum { SPARE = 256 };

enum { WORD_NS = 5 }; // to sort one

// The first of as many lines in input and result.
struct lines {
    int64_t count;
    struct tsi_records in;
    struct tsi_records out;
};

static size_t
bytes_of(struct tsi_records records)
{
    return (size_t)(records.count * records.words) * sizeof *records.data;
}

static struct tsi_records
line_at(struct tsi_records first, int64_t line)
{
    first.data += line * first.count * first.words;
    return first;
}

// As tsi_records_of(), but elements of any real dtype count as records of one word.
static bool
find_records(const tess_box *box, int64_t words, struct tsi_records *records)
{
    if (words == 1 && box->ndim > 0 && tsi_dtype_is_real((int)box->dtype)) {
        *records = (struct tsi_records){box->data, box->count, 1};
        return true;
    }
    return tsi_records_of(box, words, records);
}

// The lines are those of `plain`, the input or the result; in the other one they may be matrices.
static bool
find_lines(const tess_task *task, int64_t words, const tess_box *plain, struct lines *lines)
{
    if (!find_records(&task->inputs[0], words, &lines->in) || lines->in.count == 0 ||
        !find_records(&task->results[0], words, &lines->out) || lines->out.count == 0) {
        return false;
    }
    lines->count = plain->count / plain->size[plain->ndim - 1];
    const bool fits = lines->in.count % lines->count == 0 && lines->out.count % lines->count == 0;
    lines->in.count /= lines->count;
    lines->out.count /= lines->count;
    return fits;
}

// Workspace for `count` words.
static struct tsi_resources
words_of_workspace(int64_t count)
{
    return (struct tsi_resources){.workspace_bytes =
                                      tsi_saturate_multiply((uint64_t)count, sizeof(uint64_t))};
}

// The product of the sizes of the last `count` axes.
static int64_t
last_sizes(const tess_box *box, int count)
{
    return box->size[box->ndim - 1] * (count > 1 ? box->size[box->ndim - 2] : 1);
}

// Workspace for `count` words on each thread that shares the task.
static struct tsi_resources
words_of_threads(const tess_task *task, int64_t count)
{
    return (struct tsi_resources){.workspace_bytes = tsi_parts_workspace_bytes(
                                      task, words_of_workspace(count).workspace_bytes)};
}

struct tsi_resources
tsi_resources_records_sort(const tess_task *task)
{
    return words_of_threads(task, last_sizes(task->inputs, 1));
}

static void
sort_records(const void *context, struct tsi_part *part)
{
    const tess_task *task = context;
    const tsi_records_sort_parameters *sort = TSI_PARAMETERS(records_sort, task);
    const int64_t length = last_sizes(task->inputs, 1);
    const struct tsi_records first = {task->results->data, length / sort->words, sort->words};
    for (int64_t l = part->first; l < part->end; l++) {
        const struct tsi_records out = line_at(first, l);
        memcpy(out.data, (const uint64_t *)task->inputs->data + l * length, bytes_of(out));
        tsi_records_sort(out, part->workspace, sort->from, sort->to);
    }
}

// Puts the records of the ranks from `from` to below `to` in place.
tess_status
tsi_function_records_sort(tess_task *task)
{
    const tsi_records_sort_parameters *sort = TSI_PARAMETERS(records_sort, task);
    struct lines lines;
    if (!find_lines(task, sort->words, &task->inputs[0], &lines) ||
        lines.in.count != lines.out.count || task->inputs[0].dtype != TESS_U64 ||
        task->results[0].dtype != TESS_U64) {
        return tsi_function_refuse(task);
    }
    const struct tsi_parts parts = {lines.count, last_sizes(task->inputs, 1) * WORD_NS,
                                    bytes_of(lines.in)};
    return tsi_parts_run(task, parts, sort_records, task);
}

struct tsi_resources
tsi_resources_values_sort(const tess_task *task)
{
    return words_of_threads(task,
                            2 * tsi_number_larger(last_sizes(task->inputs, 1), TSI_ORDINAL_TILE));
}

// Short lines are converted several at a time. Returns the number of their elements.
static int64_t
batch_of(int64_t length)
{
    return tsi_number_larger(TSI_ORDINAL_TILE / length, 1) * length;
}

static void
sort_values(const void *context, struct tsi_part *part)
{
    const tess_task *task = context;
    const int64_t flags = TSI_PARAMETERS(values_sort, task)->flags;
    const tess_box *in = &task->inputs[0];
    const int64_t length = last_sizes(in, 1);
    const int64_t batch = batch_of(length);
    uint64_t *keys = part->workspace;
    for (int64_t at = part->first * length; at < part->end * length; at += batch) {
        const int64_t count = tsi_number_smaller(batch, part->end * length - at);
        tsi_ordinal_read(in, at, count, flags, keys, 1);
        tsi_ordinal_prefetch(in, at + count);
        for (int64_t i = 0; i < count; i += length) {
            tsi_records_sort((struct tsi_records){keys + i, length, 1}, keys + batch, 0, length);
        }
        tsi_ordinal_write(&task->results[0], at, count, flags, keys, 1);
    }
}

tess_status
tsi_function_values_sort(tess_task *task)
{
    struct lines lines;
    if (!find_lines(task, 1, task->inputs, &lines) || lines.in.count != lines.out.count) {
        return tsi_function_refuse(task);
    }
    const int64_t length = lines.in.count;
    const struct tsi_parts parts = {lines.count, length * WORD_NS,
                                    (uint64_t)(batch_of(length) + length) * sizeof(uint64_t)};
    return tsi_parts_run(task, parts, sort_values, task);
}

struct tsi_resources
tsi_resources_records_deal(const tess_task *task)
{
    return words_of_workspace(last_sizes(task->results, 2));
}

// Record i of `run` goes to pile i % piles.
static void
deal_out(const uint64_t *run, int64_t piles, int64_t height, int64_t words, uint64_t *out)
{
    enum { ROWS = 64, WORD = sizeof *run };
    if (words == 1) {
        tsi_kernel_copy(piles, height, WORD, out, height * WORD, WORD, run, WORD, piles * WORD);
        return;
    }
    for (int64_t top = 0; top < height; top += ROWS) {
        const int64_t end = tsi_number_smaller(top + ROWS, height);
        for (int64_t w = 0; w < piles * words; w++) {
            uint64_t *pile = out + w / words * height * words + w % words;
            for (int64_t i = top; i < end; i++) {
                pile[i * words] = run[i * piles * words + w];
            }
        }
    }
}

// Sorts each line and deals it out to the piles along the last axis but one.
static tess_status
deal(tess_task *task, int64_t words, int64_t flags)
{
    const tess_box *result = &task->results[0];
    struct lines lines;
    if (!find_lines(task, words, &task->inputs[0], &lines) || result->dtype != TESS_U64 ||
        result->ndim < 2 || lines.out.count < lines.in.count ||
        lines.out.count % result->size[result->ndim - 2] != 0) {
        return tsi_function_refuse(task);
    }
    const int64_t piles = result->size[result->ndim - 2];
    const int64_t length = lines.in.count * words;
    struct tsi_records run = {task->take(task, bytes_of(lines.out)), lines.in.count, words};
    for (int64_t l = 0; run.data != NULL && l < lines.count; l++) {
        uint64_t *out = line_at(lines.out, l).data;
        tsi_ordinal_read(&task->inputs[0], l * length, length, flags, run.data, 1);
        memset(line_at(run, 1).data, 0xFF, bytes_of(lines.out) - bytes_of(run));
        tsi_records_sort(run, out, 0, run.count);
        deal_out(run.data, piles, lines.out.count / piles, words, out);
    }
    return TESS_OK;
}

tess_status
tsi_function_records_deal(tess_task *task)
{
    return deal(task, TSI_PARAMETERS(records_deal, task)->words, 0);
}

tess_status
tsi_function_values_deal(tess_task *task)
{
    return deal(task, 1, TSI_PARAMETERS(values_sort, task)->flags);
}

struct tsi_resources
tsi_resources_records_collect(const tess_task *task)
{
    return words_of_workspace(2 * last_sizes(task->inputs, 2));
}

// The records of the result's ranks, out of a band through all piles. Only stored programs call
// this; new ones use piles_collect.
tess_status
tsi_function_records_collect(tess_task *task)
{
    const tess_box *band = &task->inputs[0];
    const tess_box *result = &task->results[0];
    struct lines lines;
    if (!find_lines(task, TSI_PARAMETERS(records_collect, task)->words, result, &lines) ||
        band->dtype != TESS_U64 || result->dtype != TESS_U64 || band->ndim < 2 ||
        lines.in.count < lines.out.count) {
        return tsi_function_refuse(task);
    }
    const uint64_t above =
        (uint64_t)band->start[band->ndim - 1] * (uint64_t)band->size[band->ndim - 2];
    const uint64_t from =
        ((uint64_t)result->start[result->ndim - 1] - above) / (uint64_t)lines.in.words;
    if (from > (uint64_t)(lines.in.count - lines.out.count)) {
        return tsi_function_refuse(task);
    }
    struct tsi_records room = lines.in;
    room.data = task->take(task, 2 * bytes_of(room));
    for (int64_t l = 0; room.data != NULL && l < lines.count; l++) {
        memcpy(room.data, line_at(lines.in, l).data, bytes_of(room));
        tsi_records_sort(room, line_at(room, 1).data, 0, room.count);
        memcpy(line_at(lines.out, l).data, room.data + (int64_t)from * room.words,
               bytes_of(lines.out));
    }
    return TESS_OK;
}

// The records that find_least() holds, and as many for sorting them.
static struct tsi_resources
room_for_least(const tess_task *task, int64_t words)
{
    return words_of_workspace(2 * (2 * last_sizes(task->results, 1) + SPARE * words));
}

// Whether `count` words of records certainly have none that is less than `bar`, which may be NULL.
static bool
has_none_less(const uint64_t *records, int64_t count, int64_t words, const uint64_t *bar)
{
    return bar != NULL && words == 1 && tsi_keys()->range(records, count).least >= *bar;
}

// Gathers in `room` what is less than the last of the best so far, and sorts when that is full.
// The line has `count` records from element `first` of the box on.
static void
find_least(const tess_box *box, int64_t first, int64_t count, int64_t flags, struct tsi_records out,
           struct tsi_records room)
{
    enum { GROUP = 64 }; // records that are ruled out together
    const int64_t words = out.words;
    const int64_t step = TSI_ORDINAL_TILE / words;
    uint64_t *scratch = line_at(room, 1).data;
    struct tsi_records best = {room.data, 0, words};
    const uint64_t *bar = NULL;
    memset(best.data, 0xFF, bytes_of(out));
    for (int64_t at = 0; at < count; at += step) {
        uint64_t tile[TSI_ORDINAL_TILE];
        const int64_t size = tsi_number_smaller(step, count - at) * words;
        tsi_ordinal_read(box, first + at * words, size, flags, tile, 1);
        tsi_ordinal_prefetch(box, first + at * words + size);
        if (has_none_less(tile, size, words, bar)) {
            continue;
        }
        for (const uint64_t *record = tile; record < tile + size; record += words) {
            const int64_t done = record - tile;
            if (done % GROUP == 0 && done + GROUP <= size &&
                has_none_less(record, GROUP, words, bar)) {
                record += GROUP - 1;
                continue;
            }
            if (bar != NULL && !tsi_records_less(record, bar, words)) {
                continue;
            }
            tsi_records_copy(best.data + best.count++ * words, record, words);
            if (best.count == room.count) {
                tsi_records_sort(best, scratch, out.count - 1, out.count);
                best.count = out.count;
                bar = best.data + (out.count - 1) * words;
            }
        }
    }
    tsi_records_sort(best, scratch, 0, best.count);
    memcpy(out.data, best.data, bytes_of(out));
}

// The least records of each line, sorted.
static tess_status
keep_least(tess_task *task, int64_t words, int64_t flags)
{
    struct lines lines;
    if (!find_lines(task, words, &task->results[0], &lines) || task->results[0].dtype != TESS_U64) {
        return tsi_function_refuse(task);
    }
    struct tsi_records room = {NULL, 2 * lines.out.count + SPARE, words};
    room.data = task->take(task, 2 * bytes_of(room));
    for (int64_t l = 0; room.data != NULL && l < lines.count; l++) {
        find_least(&task->inputs[0], l * lines.in.count * words, lines.in.count, flags,
                   line_at(lines.out, l), room);
    }
    return TESS_OK;
}

struct tsi_resources
tsi_resources_records_least(const tess_task *task)
{
    return room_for_least(task, TSI_PARAMETERS(records_least, task)->words);
}

tess_status
tsi_function_records_least(tess_task *task)
{
    return keep_least(task, TSI_PARAMETERS(records_least, task)->words, 0);
}

struct tsi_resources
tsi_resources_values_least(const tess_task *task)
{
    return room_for_least(task, 1);
}

tess_status
tsi_function_values_least(tess_task *task)
{
    return keep_least(task, 1, TSI_PARAMETERS(values_sort, task)->flags);
}
