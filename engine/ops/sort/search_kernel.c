// SPDX-License-Identifier: Apache-2.0
//
// Where elements lie among sorted others. The binary searches of a tile go in step and without
// branches, so that they wait for memory together. Real numbers are found faster, by
// edges_kernel.h.

#include "engine/ops/sort/search_kernel.h"

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/function/function.h"
#include "engine/ops/sort/edges_kernel.h"
#include "engine/ops/sort/ordinal_kernel.h"
#include "engine/ops/sort/records_kernel.h"

// Up to so many candidates, comparing with each is faster than a search.
#define MATCHED_MAX 8

// For each of `wanted`, how many of `sorted` are less, or with `or_equal` not greater.
static void
count_before(struct tsi_records sorted, struct tsi_records wanted, bool or_equal, int64_t *places)
{
    const int64_t words = sorted.words;
    memset(places, 0, (size_t)wanted.count * sizeof *places);
    for (int64_t left = sorted.count; left > 0; left /= 2) {
        const int64_t half = left - left / 2;
        const uint64_t *middle = sorted.data + (half - 1) * words;
        for (int64_t i = 0; words == 1 && i < wanted.count; i++) {
            const uint64_t key = middle[places[i]];
            places[i] += half & -(int64_t)(or_equal ? key <= wanted.data[i] : key < wanted.data[i]);
        }
        for (int64_t i = 0; words > 1 && i < wanted.count; i++) {
            const uint64_t *a = middle + places[i] * words;
            const uint64_t *b = wanted.data + i * words;
            const bool is_before =
                or_equal ? !tsi_records_less(b, a, words) : tsi_records_less(a, b, words);
            places[i] += is_before ? half : 0;
        }
    }
}

// Inputs: the records to look for, the sorted ones.
tess_status
tsi_function_records_search(tess_task *task)
{
    const int64_t words = TSI_PARAMETERS(records_search, task)->words;
    const int search = TSI_PARAMETERS(records_search, task)->search;
    const tess_box *out = &task->results[0];
    struct tsi_records wanted;
    struct tsi_records sorted;
    if (!tsi_records_of(&task->inputs[0], words, &wanted) || wanted.count != out->count ||
        !tsi_records_of(&task->inputs[1], words, &sorted) || out->dtype != TESS_I64) {
        return tsi_function_refuse(task);
    }
    for (int64_t at = 0; at < wanted.count; at += TSI_ORDINAL_TILE) {
        const struct tsi_records tile = {wanted.data + at * words,
                                         tsi_ordinal_tile(wanted.count - at), words};
        int64_t *places = (int64_t *)out->data + at;
        count_before(sorted, tile, search == TSI_SEARCH_NOT_GREATER, places);
        for (int64_t i = 0; search == TSI_SEARCH_MATCH && i < tile.count; i++) {
            places[i] =
                places[i] < sorted.count &&
                !tsi_records_less(tile.data + i * words, sorted.data + places[i] * words, words);
        }
    }
    return TESS_OK;
}

struct tsi_resources
tsi_resources_find_bin(const tess_task *task)
{
    return (struct tsi_resources){.workspace_bytes = tsi_edges_bytes(task->inputs[1].count)};
}

// Inputs: elements, and edges of their dtype.
static tess_status
find_bins(tess_task *task, bool has_cells)
{
    const int search = TSI_PARAMETERS(bin, task)->search;
    const tess_box *x = &task->inputs[0];
    const tess_box *out = &task->results[0];
    if (out->dtype != TESS_I64 || out->count != x->count) {
        return tsi_function_refuse(task);
    }
    struct tsi_edges edges;
    const tess_status status = tsi_edges_init(
        &edges, task, x, &task->inputs[1],
        search == TSI_SEARCH_MATCH ? TSI_EDGES_RISING : TSI_EDGES_MONOTONIC, has_cells);
    for (int64_t at = 0; status == TESS_OK && at < x->count; at += TSI_ORDINAL_TILE) {
        uint64_t keys[TSI_ORDINAL_TILE];
        int64_t *places = (int64_t *)out->data + at;
        const bool falls = (edges.flags & TSI_ORDINAL_FALLING) != 0;
        if (search == TSI_SEARCH_MATCH) {
            tsi_edges_find_bins(&edges, x, at, places);
        } else {
            tsi_edges_count(&edges, x, at, (search != TSI_SEARCH_LESS) != falls, keys, places);
        }
    }
    return status;
}

tess_status
tsi_function_find_bin(tess_task *task)
{
    return find_bins(task, true);
}

struct tsi_resources
tsi_resources_bin(const tess_task *task)
{
    return (struct tsi_resources){.workspace_bytes =
                                      (uint64_t)task->inputs[1].count * sizeof(uint64_t)};
}

// Only stored programs call this, and they declare no workspace for cells.
tess_status
tsi_function_bin(tess_task *task)
{
    return find_bins(task, false);
}

static void
match_tile(const struct tsi_edges *edges, const tess_box *x, int64_t at, uint8_t *restrict found)
{
    uint64_t keys[TSI_ORDINAL_TILE];
    int64_t places[TSI_ORDINAL_TILE];
    const int64_t count = tsi_ordinal_tile(x->count - at);
    const int64_t last = edges->count - 1;
    if (edges->count <= MATCHED_MAX) {
        tsi_ordinal_read(x, at, count, edges->flags, keys, 1);
        tsi_ordinal_prefetch(x, at + count);
        tsi_keys()->match(keys, count, edges->keys, edges->count, found);
        return;
    }
    tsi_edges_count(edges, x, at, false, keys, places);
    for (int64_t i = 0; i < count; i++) {
        found[i] = edges->keys[places[i] < last ? places[i] : last] == keys[i];
    }
}

// Inputs: elements, and sorted ones of their dtype. A match is a bool.
tess_status
tsi_function_values_search(tess_task *task)
{
    const int search = TSI_PARAMETERS(bin, task)->search;
    const tess_box *x = &task->inputs[0];
    const tess_box *out = &task->results[0];
    if (out->dtype != (search == TSI_SEARCH_MATCH ? TESS_BOOL : TESS_I64) ||
        task->inputs[1].dtype != x->dtype || out->count != x->count) {
        return tsi_function_refuse(task);
    }
    struct tsi_edges edges;
    const tess_status status =
        tsi_edges_init(&edges, task, x, &task->inputs[1], TSI_EDGES_UNCHECKED, true);
    for (int64_t at = 0; status == TESS_OK && at < x->count; at += TSI_ORDINAL_TILE) {
        uint64_t keys[TSI_ORDINAL_TILE];
        if (search == TSI_SEARCH_MATCH) {
            match_tile(&edges, x, at, (uint8_t *)out->data + at);
        } else {
            tsi_edges_count(&edges, x, at, search != TSI_SEARCH_LESS, keys,
                            (int64_t *)out->data + at);
        }
    }
    return status;
}
