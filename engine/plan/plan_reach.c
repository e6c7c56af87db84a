// SPDX-License-Identifier: Apache-2.0
//
// The inputs of a fused operation. They must cover every chunk that a stage reads, halos included,
// and should cover few others: each chunk that an input names is computed and fetched.

#include <stdlib.h>

#include "engine/base/number.h"
#include "engine/plan/plan_stage.h"

static const struct tsi_map_axis only_chunk = {.axis = -1, .extent = 1};

// Whether a task computes only some of the `size` positions that a stage has along a tied axis.
// That is also so for the only task of a loop that is a slice of the stage.
static bool
is_partial(const struct tsi_stages *stages, int stage, int tie, int64_t size)
{
    const struct tsi_band_stage *halo = &stages->halos[stage];
    const struct tsi_axis *loop = &stages->loop.axis[tie];
    return loop->count > 1 || loop->size + halo->high[tie] - halo->low[tie] < size;
}

static bool
reach_axis(const struct tsi_stages *stages, int stage, const struct tsi_map_axis *rule,
           const struct tsi_axis *source, struct tsi_map_axis *reach)
{
    const struct tsi_band_stage *halo = &stages->halos[stage];
    const int tie = tsi_bands_tie(&stages->bands, stage, rule->axis);
    const int64_t size = rule->axis < 0 ? 1 : stages->ops[stage].loop.axis[rule->axis].size;
    const int64_t chunk = tsi_axis_chunk_size_max(source);
    if (tie >= 0 && is_partial(stages, stage, tie, size)) {
        // This map goes along the whole loop, even where the stage has ended.
        const int64_t beyond = tsi_number_smaller(source->size, stages->loop.axis[tie].size) - size;
        if (rule->stride == 1 && (beyond <= chunk || size == 1)) {
            *reach = (struct tsi_map_axis){.axis = tie,
                                           .offset = rule->offset + halo->low[tie],
                                           .stride = 1,
                                           .extent = halo->high[tie] - halo->low[tie] + 1};
            return true;
        }
        if (size > chunk) {
            return false;
        }
    }
    const int64_t span = rule->stride * (size - 1);
    *reach = (struct tsi_map_axis){.axis = -1,
                                   .offset = rule->offset + tsi_number_smaller(span, 0),
                                   .extent = llabs(span) + 1};
    return size == 1 || llabs(rule->stride) <= chunk;
}

// Whether several tasks each read a different part of the only chunk of an axis. The map must show
// that, or the input would look like one that is broadcast (engine/program/streams.h).
static bool
is_divided(const struct tsi_stages *stages, const struct tsi_map_axis *reach,
           const struct tsi_axis *source)
{
    return reach->axis >= 0 && (stages->bands.periodic >> reach->axis & 1) == 0 &&
           tsi_axis_chunk_size_max(&stages->loop.axis[reach->axis]) < source->size;
}

bool
tsi_stages_reach(const struct tsi_stages *stages, int stage, int k, const struct tsi_grid *source,
                 struct tsi_index_map *reach)
{
    const struct tsi_index_map *map = &stages->ops[stage].inputs[k].map;
    bool fits = true;
    reach->ndim = map->ndim;
    for (int a = 0; a < map->ndim && fits; a++) {
        const struct tsi_axis *axis = &source->axis[a];
        fits = reach_axis(stages, stage, &map->axis[a], axis, &reach->axis[a]);
        if (axis->count == 1 && !(fits && is_divided(stages, &reach->axis[a], axis))) {
            reach->axis[a] = only_chunk;
            fits = true;
        }
    }
    return fits;
}

// Widens `map` to cover `other` too, if no whole chunk lies between them.
static bool
try_widening(struct tsi_index_map *map, const struct tsi_index_map *other,
             const struct tsi_grid *source)
{
    for (int is_final = 0; is_final < 2; is_final++) {
        for (int a = 0; a < map->ndim; a++) {
            struct tsi_map_axis *rule = &map->axis[a];
            const struct tsi_map_axis *more = &other->axis[a];
            const int64_t first = tsi_number_smaller(rule->offset, more->offset);
            const int64_t end =
                tsi_number_larger(rule->offset + rule->extent, more->offset + more->extent);
            const int64_t gap = end - first - rule->extent - more->extent;
            if (is_final == 1) {
                rule->offset = first;
                rule->extent = end - first;
            } else if (rule->axis != more->axis ||
                       (gap > 0 && gap >= tsi_axis_chunk_size_max(&source->axis[a]))) {
                return false;
            }
        }
    }
    return true;
}

static bool
add_input(struct tsi_chunk_op *op, const struct tsi_input *input, const struct tsi_grid *source)
{
    for (int k = 0; k < op->input_count; k++) {
        if (op->inputs[k].op == input->op &&
            try_widening(&op->inputs[k].map, &input->map, source)) {
            return true;
        }
    }
    if (op->input_count == TSI_OP_INPUTS_MAX) {
        return false;
    }
    op->inputs[op->input_count++] = *input;
    return true;
}

// Adds `input` once for each period that the stage's positions reach, on its axes from `a` on.
static bool
add_periods(const struct tsi_stages *stages, int stage, const struct tsi_grid *source,
            struct tsi_input *input, int a, struct tsi_chunk_op *op)
{
    if (a == input->map.ndim) {
        return add_input(op, input, source);
    }
    struct tsi_map_axis *rule = &input->map.axis[a];
    if (rule->axis < 0 || (stages->bands.periodic >> rule->axis & 1) == 0) {
        return add_periods(stages, stage, source, input, a + 1, op);
    }
    const int64_t period = stages->bands.period[rule->axis];
    const int64_t low = stages->halos[stage].low[rule->axis];
    const int64_t length = stages->loop.axis[rule->axis].size + rule->extent - 1;
    const int64_t offset = rule->offset;
    bool fits = true;
    for (int64_t start = low - (low % period + period) % period; start < low + length && fits;
         start += period) {
        rule->offset = offset - start;
        if (rule->offset < source->axis[a].size && rule->offset + length > 0) {
            fits = add_periods(stages, stage, source, input, a + 1, op);
        }
    }
    rule->offset = offset;
    return fits;
}

int
tsi_stages_cover(const struct tsi_stages *stages, int stage, const struct tsi_flow *flow,
                 int source, const struct tsi_index_map *reach, struct tsi_chunk_op *op)
{
    // Several results have the chunks of their operation's array, but may have more or fewer axes.
    const struct tsi_grid *grid = &flow->ops.items[source].array;
    struct tsi_input input = {.op = (uint16_t)source, .map.ndim = grid->ndim};
    for (int a = 0; a < grid->ndim; a++) {
        input.map.axis[a] = a < reach->ndim ? reach->axis[a] : only_chunk;
    }
    if (!add_periods(stages, stage, grid, &input, 0, op)) {
        return -1;
    }
    int found = 0;
    while (found < op->input_count && op->inputs[found].op != source) {
        found++;
    }
    return found < op->input_count || add_input(op, &input, grid) ? found : -1;
}
