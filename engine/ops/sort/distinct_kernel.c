// SPDX-License-Identifier: Apache-2.0
//
// The different elements of a box, as long as they are few: a hash table that stops when it has as
// many as the result has places. So a full result says that there may be more, and whatever is
// merged with it is full too. Results are sorted records (records_kernel.h), with zeros behind
// them. As long as the keys stay in a narrow range, they are counted without hashing.

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/function/function.h"
#include "engine/ops/sort/keys_kernel.h"
#include "engine/ops/sort/ordinal_kernel.h"
#include "engine/ops/sort/records_kernel.h"

// Slots for each place, so that a key is mostly at its first; they are a quarter of a record each.
#define SPREAD 8

struct table {
    struct tsi_records found;
    int64_t places;
    uint64_t *slots; // 0, or one more than the number of a record
};

struct tsi_resources
tsi_resources_distinct(const tess_task *task)
{
    return (struct tsi_resources){.workspace_bytes = (uint64_t)task->results->count /
                                                     TSI_DISTINCT_WORDS * SPREAD *
                                                     sizeof(uint64_t)};
}

static tess_status
open_table(tess_task *task, struct table *table)
{
    if (!tsi_records_of(&task->results[0], TSI_DISTINCT_WORDS, &table->found) ||
        table->found.count == 0 || table->found.count > UINT32_MAX / SPREAD) {
        (void)tsi_function_refuse(task);
        return TESS_EPROTOCOL;
    }
    table->places = table->found.count;
    table->found.count = 0;
    const size_t column_bytes = (size_t)table->places * sizeof(uint64_t);
    table->slots = task->take(task, SPREAD * column_bytes);
    if (table->slots == NULL) {
        return TESS_ENOMEM;
    }
    memset(table->slots, 0, SPREAD * column_bytes);
    memset(table->found.data, 0, TSI_DISTINCT_WORDS * column_bytes);
    return TESS_OK;
}

static bool
has_room(const struct table *table)
{
    return table->found.count < table->places;
}

// The record of `key`; a new one counts nothing yet.
static inline uint64_t *
find_record(struct table *table, uint64_t key)
{
    const uint64_t slots = SPREAD * (uint64_t)table->places;
    uint64_t at = ((key ^ key >> 32) * UINT64_C(0x9E3779B97F4A7C15) >> 32) * slots >> 32;
    for (; table->slots[at] != 0; at = at + 1 < slots ? at + 1 : 0) {
        uint64_t *record = table->found.data + (table->slots[at] - 1) * TSI_DISTINCT_WORDS;
        if (record[TSI_DISTINCT_KEY] == key) {
            return record;
        }
    }
    uint64_t *record = table->found.data + table->found.count++ * TSI_DISTINCT_WORDS;
    table->slots[at] = (uint64_t)table->found.count;
    record[TSI_DISTINCT_KEY] = key;
    return record;
}

static void
note_first(uint64_t *record, const tess_box *x, int64_t at)
{
    record[TSI_DISTINCT_FIRST] = tsi_ordinal_place(x, at);
    tsi_ordinal_read(x, at, 1, 0, &record[TSI_DISTINCT_VALUE], 1);
}

// Uses the slots as the counts of a range of keys around the first one. Stops at a tile with keys
// outside of that range, and returns where it starts.
static int64_t
count_directly(struct table *table, const tess_box *x, uint64_t *base)
{
    const uint64_t size = SPREAD * (uint64_t)table->places;
    uint64_t *counts = table->slots;
    tsi_ordinal_read(x, 0, 1, TSI_ORDINAL_ONE_ZERO, base, 1);
    const uint64_t least = *base > size / 2 ? *base - size / 2 : 0;
    *base = least;
    for (int64_t at = 0; at < x->count; at += TSI_ORDINAL_TILE) {
        uint64_t keys[TSI_ORDINAL_TILE];
        const int64_t count = tsi_ordinal_tile(x->count - at);
        tsi_ordinal_read(x, at, count, TSI_ORDINAL_ONE_ZERO, keys, 1);
        tsi_ordinal_prefetch(x, at + count);
        const struct tsi_keys_range range = tsi_keys()->range(keys, count);
        if (range.least < least || range.most - least >= size) {
            return at;
        }
        for (int64_t i = 0; i < count; i++) {
            if (__builtin_expect(counts[keys[i] - least]++ == 0, 0)) {
                uint64_t *record = table->found.data + table->found.count++ * TSI_DISTINCT_WORDS;
                record[TSI_DISTINCT_KEY] = keys[i];
                note_first(record, x, at + i);
                if (!has_room(table)) {
                    return x->count;
                }
            }
        }
    }
    return x->count;
}

// Moves the counts of count_directly() to the records, and makes the slots a hash table of these.
static void
start_hashing(struct table *table, uint64_t base)
{
    const int64_t count = table->found.count;
    for (int64_t i = 0; i < count; i++) {
        uint64_t *record = table->found.data + i * TSI_DISTINCT_WORDS;
        record[TSI_DISTINCT_COUNT] = table->slots[record[TSI_DISTINCT_KEY] - base];
        table->slots[record[TSI_DISTINCT_KEY] - base] = 0;
    }
    for (table->found.count = 0; table->found.count < count;) {
        find_record(table,
                    table->found.data[table->found.count * TSI_DISTINCT_WORDS + TSI_DISTINCT_KEY]);
    }
}

tess_status
tsi_function_distinct(tess_task *task)
{
    const tess_box *x = &task->inputs[0];
    struct table table;
    if (!tsi_dtype_is_real((int)x->dtype)) {
        return tsi_function_refuse(task);
    }
    const tess_status status = open_table(task, &table);
    if (status != TESS_OK) {
        return status;
    }
    uint64_t base = 0;
    const int64_t counted = x->count > 0 ? count_directly(&table, x, &base) : 0;
    start_hashing(&table, base);
    for (int64_t at = counted; at < x->count && has_room(&table); at += TSI_ORDINAL_TILE) {
        uint64_t keys[TSI_ORDINAL_TILE];
        const int64_t count = tsi_ordinal_tile(x->count - at);
        tsi_ordinal_read(x, at, count, TSI_ORDINAL_ONE_ZERO, keys, 1);
        for (int64_t i = 0; i < count && has_room(&table); i++) {
            uint64_t *record = find_record(&table, keys[i]);
            if (record[TSI_DISTINCT_COUNT]++ == 0) {
                note_first(record, x, at + i);
            }
        }
    }
    tsi_records_sort(table.found, table.slots, 0, table.found.count);
    return TESS_OK;
}

tess_status
tsi_function_distinct_merge(tess_task *task)
{
    struct tsi_records in;
    struct table table;
    if (!tsi_records_of(&task->inputs[0], TSI_DISTINCT_WORDS, &in)) {
        return tsi_function_refuse(task);
    }
    const tess_status status = open_table(task, &table);
    if (status != TESS_OK) {
        return status;
    }
    for (int64_t i = 0; i < in.count && has_room(&table); i++) {
        const uint64_t *other = in.data + i * TSI_DISTINCT_WORDS;
        if (other[TSI_DISTINCT_COUNT] == 0) {
            continue;
        }
        uint64_t *record = find_record(&table, other[TSI_DISTINCT_KEY]);
        if (record[TSI_DISTINCT_COUNT] == 0 ||
            other[TSI_DISTINCT_FIRST] < record[TSI_DISTINCT_FIRST]) {
            record[TSI_DISTINCT_FIRST] = other[TSI_DISTINCT_FIRST];
            record[TSI_DISTINCT_VALUE] = other[TSI_DISTINCT_VALUE];
        }
        record[TSI_DISTINCT_COUNT] += other[TSI_DISTINCT_COUNT];
    }
    tsi_records_sort(table.found, table.slots, 0, table.found.count);
    return TESS_OK;
}
