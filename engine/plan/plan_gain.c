// SPDX-License-Identifier: Apache-2.0
//
// Decides how many operations to fuse. Costs are counted in bytes that pass through memory. Fusing
// saves those of the arrays between the stages, and adds the work on halos, which grows with each
// step of a stencil. The length with the lowest ratio of the two costs is chosen. It ends a fused
// operation where few arrays are alive.

#include <limits.h>
#include <math.h>

#include "engine/base/number.h"
#include "engine/base/threshold.h"
#include "engine/plan/plan_stage.h"
#include "engine/program/sweep.h"

enum {
    TASK_BYTES = 16 << 10,       // take as long as scheduling a task does
    JOIN_BYTES = 1024,           // as finding the parts of a JOIN for one tile does
    SAVED_BYTES_MIN = 128 << 10, // by each task
    WINDOW_BYTES_MAX = 2 << 20,  // of a band with its halo, so that the buffers stay in the caches
    SMALL_ELEMENTS = 4096,       // a task may compute so many of a stage, whatever its chunks are
    PHASES_APART_MAX = 2,        // between the last uses of results, which are freed together
    // Starting a box or a row of a tile program takes as long as so many of its elements.
    BOX_ELEMENTS = 2400,
    ROW_ELEMENTS = 32,
};

#define RATIO_MAX 0.8

// Fusing all that is left may have a higher ratio, since a short rest would need a pass of its own.
#define WHOLE_BONUS 1.25

// An array with other chunks than the loop is a poor place to begin. The fused operation before
// would end with it and, if it is padded, have a task with a full halo for each thin margin.
#define MISFIT_PENALTY 1.5

// The costs of the stages that have been added so far, from the last one backwards.
struct tally {
    const struct tsi_stages *stages;
    const struct tsi_flow *flow;
    double tasks;
    double separate;
    double fused;
    double picked; // in addition, if there are several outputs
    int outputs;
    int first_phase; // in which an output is read for the last time
    int last_phase;
    int source_count;
    struct source {
        int op;
        double bytes;
        bool is_covered;
    } sources[2 * TSI_OP_INPUTS_MAX];
};

static double
count_bytes(const struct tsi_grid *grid, uint8_t dtype)
{
    return (double)tsi_grid_element_count(grid) * (double)tess_dtype_bytes((tess_dtype)dtype);
}

// The share of its chunks that `op` computes by itself. It passes on the others without a copy.
static double
share_computed(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    if (op->work != TSI_WORK_CALL) {
        return 1;
    }
    double share = 0;
    for (int k = 1; k < op->input_count && op->call.builtin != TSI_BUILTIN_PASS; k++) {
        const struct tsi_grid *values = &builder->ops.items[op->inputs[k].op].array;
        double touched = 1;
        for (int a = 0; a < values->ndim; a++) {
            const struct tsi_axis *axis = &values->axis[a];
            touched *= (double)(tsi_axis_find(axis, axis->size - 1) - tsi_axis_find(axis, 0) + 1) /
                       (double)axis->count;
        }
        share += touched;
    }
    return fmin(share, 1);
}

static struct source *
find_source(struct tally *tally, int op)
{
    for (int i = 0; i < tally->source_count; i++) {
        if (tally->sources[i].op == op) {
            return &tally->sources[i];
        }
    }
    tally->sources[tally->source_count] = (struct source){op, 0, true};
    return &tally->sources[tally->source_count++];
}

// Replaces a stage by its inputs among the sources. Returns the bytes that it reads.
static double
add_inputs(struct tally *tally, int index)
{
    const struct tsi_stages *stages = tally->stages;
    const struct tsi_chunk_op *op = &stages->ops[index];
    struct source *own = find_source(tally, tally->flow->order[stages->first + index - 1].op);
    double read = 0;
    tally->fused -= own->bytes;
    *own = tally->sources[--tally->source_count];
    for (int k = 0; k < op->input_count; k++) {
        struct source *source = find_source(tally, tsi_stages_origin(stages, &op->inputs[k]));
        const struct tsi_chunk_op *from = &tally->flow->builder->ops.items[source->op];
        struct tsi_index_map reach;
        bool is_first = true;
        source->is_covered =
            source->is_covered && tsi_stages_reach(stages, index, k, &from->array, &reach);
        for (int i = 0; i < k; i++) {
            is_first = is_first && tsi_stages_origin(stages, &op->inputs[i]) != source->op;
        }
        if (is_first) {
            const double bytes =
                fmin(count_bytes(&from->array, from->dtype), count_bytes(&op->loop, from->dtype));
            read += bytes;
            tally->fused += fmax(bytes - source->bytes, 0);
            source->bytes = fmax(bytes, source->bytes);
        }
    }
    return read;
}

// The loop axes along which a JOIN within a longer program changes from one part to another.
static uint32_t
find_joined_axes(const struct tsi_chunk_op *op)
{
    uint32_t axes = 0;
    for (int i = 0; i < op->tile.instruction_count - 1; i++) {
        const struct tsi_tile_instruction *join = &op->tile.instructions[i];
        for (int k = 0; join->code == TSI_TILE_JOIN && k < join->from; k++) {
            const struct tsi_index_map *map = &op->inputs[join->operand + k].map;
            for (int a = 0; a < map->ndim; a++) {
                const struct tsi_map_axis *rule = &map->axis[a];
                axes |= rule->axis >= 0 && rule->offset != 0 ? UINT32_C(1) << rule->axis : 0;
            }
        }
    }
    return axes;
}

// The work that a stage has only if it is fused, in elements: its halo, which makes it `repeats`
// times as large, and the boxes into which its JOINs divide each band
// (engine/exec/fused/banding.c).
static double
count_extra_elements(const struct tsi_stages *stages, const struct tsi_chunk_op *op, double repeats)
{
    const uint32_t joined = find_joined_axes(op);
    const int last = op->loop.ndim - 1;
    const double elements = (double)tsi_grid_element_count(&op->loop);
    double rows = elements / (double)op->loop.axis[last].size;
    double bands = 1;
    double boxes = 1;
    for (int a = 0; a <= last; a++) {
        const struct tsi_axis *axis = &op->loop.axis[a];
        const bool is_banded = a == stages->fused.band_axis;
        const double parts = is_banded ? ceil((double)axis->size / (double)stages->fused.band_rows)
                                       : (double)axis->count;
        // Both ends of the axis have a box of their own, and so have the halos beyond them.
        const double edges = (joined >> a & 1) == 0 ? 0 : axis->count > 1 ? 6 : 2;
        bands *= parts;
        boxes *= parts + edges;
        rows *= a == last ? (repeats - 1) * parts + edges : 1;
    }
    return (repeats - 1) * elements + (boxes - bands) * (double)tsi_threshold(BOX_ELEMENTS) +
           rows * ROW_ELEMENTS;
}

// Adds the cost of the halo of a stage. Returns false if the stage is too large for one task.
static bool
add_halo(struct tally *tally, int index)
{
    const struct tsi_stages *stages = tally->stages;
    const struct tsi_chunk_op *op = &stages->ops[index];
    const struct tsi_band_stage *halo = &stages->halos[index];
    double box = 1;
    double repeats = 1;
    double window = (double)tess_dtype_bytes((tess_dtype)op->dtype);
    for (int a = 0; a < op->loop.ndim && op->work == TSI_WORK_TILE; a++) {
        const int64_t extent = tsi_bands_extent(&stages->loop, &stages->fused, index, a);
        const bool is_tied = (stages->bands.tied >> a & 1) != 0;
        const int64_t width = is_tied ? halo->high[a] - halo->low[a] : 0;
        box *= (double)tsi_number_smaller(extent, op->loop.axis[a].size);
        window *=
            (double)(a == stages->fused.band_axis ? stages->fused.band_rows + width / 2 : extent);
        if (is_tied) {
            const struct tsi_axis *axis = &stages->loop.axis[a];
            const int64_t borders = axis->count - 1 + (stages->bands.periodic >> a & 1);
            repeats *= 1 + (double)borders * (double)width / (double)axis->size;
        }
    }
    if (op->work == TSI_WORK_TILE && op->loop.ndim > 0) {
        tally->fused += count_extra_elements(stages, op, repeats) * tsi_chunk_op_flops(op) / 2;
    }
    return window <= WINDOW_BYTES_MAX &&
           box <= 2 * (double)tsi_grid_chunk_elements_max(&op->loop) + SMALL_ELEMENTS;
}

// The work that an operation has only if it is not fused: it looks for the parts of its JOINs at
// each tile, whereas a stage does so once for a whole box.
static double
count_join_bytes(const struct tsi_chunk_op *op)
{
    int joins = 0;
    for (int i = 0; i < op->tile.instruction_count; i++) {
        joins += op->tile.instructions[i].code == TSI_TILE_JOIN;
    }
    return joins == 0 ? 0
                      : (double)joins * JOIN_BYTES * (double)tsi_grid_element_count(&op->loop) /
                            (double)tsi_sweep_tile_elements(op);
}

static void
add_stage(struct tally *tally, int index, const bool *is_picked)
{
    const int position = tally->stages->first + index - 1;
    const struct tsi_flow_op *entry = &tally->flow->order[position];
    const struct tsi_chunk_op *op = tsi_flow_at(tally->flow, position);
    const double written = count_bytes(&op->array, op->dtype);
    tally->separate +=
        share_computed(tally->flow->builder, op) * (add_inputs(tally, index) + written) +
        (double)tsi_threshold(TASK_BYTES) * (double)tsi_grid_chunk_count(&op->loop) +
        count_join_bytes(op);
    if (!tally->stages->halos[index].is_output) {
        return;
    }
    tally->outputs++;
    // An output is copied from its buffer. That counts if the whole chunk is in the cache anyway.
    tally->fused += tally->stages->fused.band_axis < 0 ? 3 * written : written;
    if (is_picked[entry->op]) {
        tally->picked += 2 * written + (double)tsi_threshold(TASK_BYTES) * tally->tasks;
    } else if (entry->last_reader >= 0) {
        const int phase = tally->flow->order[entry->last_reader].phase;
        tally->first_phase = (int)tsi_number_smaller(tally->first_phase, phase);
        tally->last_phase = (int)tsi_number_larger(tally->last_phase, phase);
    }
}

static bool
is_within_limits(const struct tally *tally)
{
    return tally->outputs <= TESS_RESULTS_MAX && tally->source_count <= TSI_OP_INPUTS_MAX &&
           tally->last_phase - tally->first_phase <= PHASES_APART_MAX;
}

static bool
are_sources_covered(const struct tally *tally)
{
    bool are = true;
    for (int i = 0; i < tally->source_count; i++) {
        are = are && tally->sources[i].is_covered;
    }
    return are;
}

// Whether a source could be a stage too, and has other chunks than the loop has or had before it
// was divided among threads. `first` is the first stage that keeps the rules.
static bool
leaves_misfit(const struct tally *tally, int first)
{
    const struct tsi_stages *stages = tally->stages;
    const int last = stages->first + stages->fused.inner.op_count - 2;
    const int64_t undivided = tsi_grid_chunk_count(&tsi_flow_at(tally->flow, last)->loop);
    bool does = false;
    for (int i = 0; i < tally->source_count && !does; i++) {
        const int position = tally->flow->position[tally->sources[i].op];
        if (tally->flow->order[position].component == tally->flow->order[last].component &&
            (first == 1 || position >= stages->first + first - 1)) {
            const int64_t chunks = tsi_grid_chunk_count(&tsi_flow_at(tally->flow, position)->array);
            does = chunks != undivided && (double)chunks != tally->tasks;
        }
    }
    return does;
}

int
tsi_stages_choose(const struct tsi_stages *stages, const struct tsi_flow *flow, int first,
                  const bool *is_picked)
{
    const double tasks = (double)tsi_grid_chunk_count(&stages->loop);
    struct tally tally = {.stages = stages,
                          .flow = flow,
                          .tasks = tasks,
                          .fused = (double)tsi_threshold(TASK_BYTES) * tasks,
                          .first_phase = INT_MAX};
    int best = stages->fused.inner.op_count;
    double best_ratio = INFINITY;
    const bool is_whole = stages->first == 0 || flow->order[stages->first - 1].component !=
                                                    flow->order[stages->first].component;
    for (int i = best - 1; i >= first && add_halo(&tally, i); i--) {
        add_stage(&tally, i, is_picked);
        if (!is_within_limits(&tally)) {
            break;
        }
        const double cost = tally.fused + (tally.outputs > 1 ? tally.picked : 0);
        const double ratio =
            cost / tally.separate * (leaves_misfit(&tally, first) ? MISFIT_PENALTY : 1);
        const double bonus = i == 1 && is_whole ? WHOLE_BONUS : 1;
        if (ratio <= bonus * best_ratio && cost <= RATIO_MAX * tally.separate &&
            tally.separate - cost >= (double)tsi_threshold(SAVED_BYTES_MIN) * tasks &&
            are_sources_covered(&tally)) {
            best = i;
            best_ratio = ratio;
        }
    }
    return best;
}
