// SPDX-License-Identifier: Apache-2.0
//
// A task does not validate the runs in its recipe, since all tasks together would take quadratic
// time. Instead, a search clamps what it finds: whatever the runs are, the cell contains the
// element and fits the task's buffers.

#include "engine/storage/edges.h"

#include <string.h>

#include "engine/base/number.h"

#define RUN_INTEGERS (sizeof(struct tsi_cell) / sizeof(int64_t))

static int64_t
count_runs_before(const struct tsi_edges *edges, int64_t end)
{
    int64_t low = 0;
    for (int64_t high = edges->run_count; low < high;) {
        const int64_t middle = (low + high) / 2;
        if (edges->runs[middle].start < end) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static int64_t
clamp(int64_t value, int64_t low, int64_t high)
{
    return tsi_number_larger(low, tsi_number_smaller(value, high));
}

struct tsi_cell
tsi_edges_find(const struct tsi_edges *edges, int64_t largest, int64_t at)
{
    struct tsi_cell first = {.size = largest};
    const int64_t count = edges != NULL ? count_runs_before(edges, at + 1) : 0;
    if (count > 0) {
        const struct tsi_cell *run = &edges->runs[count - 1];
        first = (struct tsi_cell){clamp(run->place, 0, at), clamp(run->start, 0, at),
                                  clamp(run->size, 1, largest)};
    }
    const int64_t skipped = (at - first.start) / first.size;
    return (struct tsi_cell){first.place + skipped, first.start + skipped * first.size, first.size};
}

int64_t
tsi_edges_run_length(const struct tsi_edges *edges, int64_t run)
{
    const int64_t next = run + 1 < edges->run_count ? edges->runs[run + 1].place : edges->count;
    return next - edges->runs[run].place;
}

bool
tsi_edges_agree(const struct tsi_edges *a, const struct tsi_edges *b, int64_t size)
{
    const int64_t count = count_runs_before(a, size);
    return count == count_runs_before(b, size) &&
           (count == 0 || memcmp(a->runs, b->runs, (size_t)count * sizeof *a->runs) == 0);
}

void
tsi_edges_pass(struct tsi_recipe *recipe, struct tsi_edges *edges)
{
    const tess_arguments *source = recipe->source;
    edges->run_count = tsi_recipe_number(recipe, edges->run_count, 1, INT32_MAX);
    edges->count = tsi_recipe_number(recipe, edges->count, 1, TSI_RECIPE_SIZE_MAX);
    edges->end = tsi_recipe_number(recipe, edges->end, 1, TSI_RECIPE_SIZE_MAX);
    if (source == NULL) {
        for (int64_t i = 0; i < edges->run_count; i++) {
            tsi_recipe_number(recipe, edges->runs[i].place, 0, 0);
            tsi_recipe_number(recipe, edges->runs[i].start, 0, 0);
            tsi_recipe_number(recipe, edges->runs[i].size, 0, 0);
        }
        return;
    }
    const size_t integer_count = (size_t)edges->run_count * RUN_INTEGERS;
    recipe->has_failed |= recipe->at + integer_count > source->integer_count;
    if (recipe->has_failed) {
        *edges = (struct tsi_edges){0};
        return;
    }
    edges->runs = (const struct tsi_cell *)(source->integers + recipe->at);
    recipe->at += integer_count;
}
