// SPDX-License-Identifier: Apache-2.0
//
// The element of a given rank in each window. A sorting network has no branches, so it handles
// many neighbouring windows at once. It is built for the footprint, and reduced to the comparators
// on which that rank depends.

#include <inttypes.h>
#include <string.h>

#include "engine/base/saturate.h"
#include "engine/kernel/chosen.h"
#include "engine/ops/signal/sliding_kernel.h"

// Larger footprints use quickselect. Up to this size, a network has fewer than PAIRS_A_WIRE
// comparators for each wire.
enum { WIRES_MAX = 2048, PAIRS_A_WIRE = 32 };

// A longer window of adjacent elements is faster to keep sorted.
enum { LINE_BYTES_MAX = 400 };

enum { ELEMENTS_A_NS = 3 }; // of a window

struct work {
    const tess_task *task;
    struct tsi_sliding_selection selection; // without its tables, which each thread makes
};

static uint64_t
workspace_bytes(const tess_task *task)
{
    const uint64_t count = (uint64_t)task->inputs[1].count;
    const uint64_t network = tsi_number_smaller_u64(count, WIRES_MAX) *
                             (TSI_SLIDING_SLOT_BYTES + PAIRS_A_WIRE * sizeof(uint16_t[2]));
    return tsi_saturate_add(network, tsi_saturate_multiply(count, 2 * sizeof(int64_t)));
}

struct tsi_resources
tsi_resources_window_select(const tess_task *task)
{
    const uint64_t count = (uint64_t)task->inputs[1].count;
    return (struct tsi_resources){
        .workspace_bytes = tsi_parts_workspace_bytes(task, workspace_bytes(task)),
        .cost_ns =
            tsi_saturate_multiply((uint64_t)task->results->count, count / ELEMENTS_A_NS + 1)};
}

// Batcher's merge exchange (Knuth, The Art of Computer Programming, 5.2.2).
static int64_t
list_comparators(int64_t wires, uint16_t (*pairs)[2])
{
    int64_t top = 1;
    while (2 * top < wires) {
        top *= 2;
    }
    int64_t count = 0;
    for (int64_t bit = top; bit > 0; bit /= 2) {
        for (int64_t span = 2 * top; span > bit; span /= 2) {
            const int64_t distance = span == 2 * top ? bit : span - bit;
            for (int64_t i = 0; i + distance < wires; i++) {
                if ((i & bit) == (span == 2 * top ? 0 : bit)) {
                    pairs[count][0] = (uint16_t)i;
                    pairs[count++][1] = (uint16_t)(i + distance);
                }
            }
        }
    }
    return count;
}

static void
build_network(struct tsi_sliding_selection *selection, uint16_t (*pairs)[2])
{
    bool matters[WIRES_MAX] = {false};
    const int64_t count = list_comparators(selection->count, pairs);
    int64_t first = count;
    matters[selection->rank] = true;
    for (int64_t p = count - 1; p >= 0; p--) {
        if (matters[pairs[p][0]] || matters[pairs[p][1]]) {
            matters[pairs[p][0]] = matters[pairs[p][1]] = true;
            memmove(pairs[--first], pairs[p], sizeof *pairs);
        }
    }
    selection->pairs = pairs + first;
    selection->pair_count = count - first;
}

static int64_t
choose_rank(const tsi_window_select_parameters *given, int64_t count)
{
    if (given->percentile >= 0) {
        return given->percentile >= 100 ? count - 1
                                        : (int64_t)((double)count * given->percentile / 100);
    }
    return given->rank < 0 ? given->rank + count : given->rank;
}

static bool
is_extreme(const struct tsi_sliding_selection *selection)
{
    return selection->rank == 0 || selection->rank == selection->count - 1;
}

static void
prepare(const tess_task *task, struct tsi_sliding_selection *selection, char *memory)
{
    const tess_box *x = &task->inputs[0];
    const tess_box *footprint = &task->inputs[1];
    const int64_t slot_bytes =
        tsi_number_smaller(footprint->count, WIRES_MAX) * TSI_SLIDING_SLOT_BYTES;
    selection->work = memset(memory, 0, (size_t)slot_bytes);
    selection->offsets = (int64_t *)(memory + slot_bytes) + footprint->count;
    for (int64_t k = 0, count = 0; k < footprint->count; k++) {
        if (((const uint8_t *)footprint->data)[k] != 0) {
            selection->offsets[count++] = tsi_sliding_offset(x, footprint, k);
        }
    }
    if (is_extreme(selection)) {
        return;
    }
    const int64_t last = selection->count - 1;
    selection->stays_sorted = selection->irregular == 0 &&
                              selection->offsets[last] - selection->offsets[0] == last &&
                              last * (int64_t)tess_dtype_bytes(x->dtype) > LINE_BYTES_MAX;
    if (!selection->stays_sorted && selection->count <= WIRES_MAX) {
        build_network(selection, (void *)(selection->offsets + footprint->count));
    }
}

static void
select_runs(const void *context, struct tsi_part *part)
{
    const struct work *work = context;
    const tess_task *task = work->task;
    const struct tsi_sliding_loops *loops = TSI_CHOSEN(&tsi_isa_sliding);
    const int64_t row = tsi_sliding_row(&task->inputs[1], task->results);
    struct tsi_sliding_selection selection = work->selection;
    prepare(task, &selection, part->workspace);
    do {
        for (int64_t i = part->first, at = tsi_sliding_start(row, i); i < part->end; i++) {
            const struct tsi_sliding_run run = tsi_sliding_next(task, row, &at);
            loops->select[task->inputs->dtype](&selection, run.count, run.in, run.out);
        }
    } while (tsi_parts_next(part));
}

tess_status
tsi_function_window_select(tess_task *task)
{
    const tess_box *x = &task->inputs[0];
    const tess_box *footprint = &task->inputs[1];
    const tess_box *result = task->results;
    if (!tsi_sliding_fits(x, footprint, result) || footprint->dtype != TESS_BOOL ||
        !tsi_dtype_is_real((int)x->dtype) || result->dtype != x->dtype) {
        return tsi_function_refuse(task);
    }
    struct tsi_sliding_selection selection = {0};
    for (int64_t k = 0; k < footprint->count; k++) {
        selection.count += ((const uint8_t *)footprint->data)[k] != 0 ? 1 : 0;
    }
    selection.rank = choose_rank(TSI_PARAMETERS(window_select, task), selection.count);
    if (selection.rank < 0 || selection.rank >= selection.count) {
        return task->fail(task, TESS_EINVAL,
                          "the rank is out of range for a footprint of %" PRId64 " elements",
                          selection.count);
    }
    if (!is_extreme(&selection)) {
        selection.irregular =
            TSI_CHOSEN(&tsi_isa_sliding)->find_irregular(x->dtype, x->count, x->data);
    }
    const struct tsi_parts runs =
        tsi_sliding_runs(task, selection.count / ELEMENTS_A_NS + 1, workspace_bytes(task));
    return tsi_parts_run(task, runs, select_runs, &(struct work){task, selection});
}
