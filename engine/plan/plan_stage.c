// SPDX-License-Identifier: Apache-2.0
//
// Assignments and concatenations are recognized by their structure, because users can call their
// functions with any inputs.

#include "engine/plan/plan_stage.h"

#include "engine/base/number.h"
#include "engine/base/threshold.h"
#include "engine/program/product.h"

enum {
    PARTS_MAX = 12,         // of a JOIN; each divides the bands further
    BAND_BYTES = 128 << 10, // so that a few bands stay in the second-level cache
    // A long program takes time to prepare for each band, and waits little for the cache. Bands
    // therefore grow with the instructions that a stage has on average, up to a factor.
    BAND_INSTRUCTIONS = 64,
    BAND_GROWTH_MAX = 4,
    BAND_AXIS_MIN = 8, // indices of a chunk on the band axis
    // A single chunk is divided among threads if there are so many stages, and each part has so
    // many elements and rows.
    DIVIDED_STAGES_MIN = 8,
    PART_ELEMENTS_MIN = 1 << 16,
    PART_ROWS_MIN = 32,
};

// Where input `k` of an assignment or a concatenation starts on axis `a` of the result; −1 if it is
// not a box of the result.
static int64_t
find_start(const struct tsi_chunk_op *op, int k, const struct tsi_grid *part, int a)
{
    const struct tsi_map_axis *rule = &op->inputs[k].map.axis[a];
    const struct tsi_axis *whole = &op->array.axis[a];
    const struct tsi_axis *own = &part->axis[a];
    const int64_t first = -rule->offset;
    if (a >= op->loop.ndim) { // the parts of complex numbers
        return own->size == whole->size ? 0 : -1;
    }
    if (rule->axis != a || !rule->by_chunks || rule->stride != 1 || rule->extent != 1 ||
        first < 0 || own->count > whole->count - first || op->call.sources[k].origin[a] != 0 ||
        !tsi_axis_equal(&op->loop.axis[a], whole)) {
        return -1;
    }
    if (op->call.builtin != TSI_BUILTIN_PASS && k > 0) {
        const int64_t *slice =
            op->call.arguments.integers + 2 * ((int64_t)(k - 1) * op->loop.ndim + a);
        return (slice[1] == 1 || own->size == 1) && slice[0] <= whole->size - own->size ? slice[0]
                                                                                        : -1;
    }
    const int64_t start = tsi_axis_start(whole, first);
    const bool fits = own->count == whole->count
                          ? tsi_axis_equal(own, whole)
                          : op->call.builtin == TSI_BUILTIN_PASS &&
                                tsi_axis_start(whole, first + own->count) - start == own->size;
    return fits ? start : -1;
}

static bool
is_made_of_boxes(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    const bool is_assignment =
        tsi_chunk_op_calls(op, "tessera.paste") &&
        (int)op->call.arguments.integer_count == 2 * op->loop.ndim * (op->input_count - 1);
    bool is = (is_assignment || op->call.builtin == TSI_BUILTIN_PASS) && op->result_count == 0 &&
              op->input_count > 1 && op->input_count <= PARTS_MAX &&
              op->loop.ndim <= op->array.ndim;
    int64_t largest = 0;
    int64_t missing = tsi_grid_element_count(&op->array);
    for (int k = 0; k < op->input_count && is; k++) {
        const struct tsi_chunk_op *part = &builder->ops.items[op->inputs[k].op];
        is = part->dtype == op->dtype && part->array.ndim == op->array.ndim &&
             tsi_grid_element_count(&part->array) > 0;
        for (int a = 0; a < op->array.ndim && is; a++) {
            is = find_start(op, k, &part->array, a) >= 0;
        }
        largest = tsi_number_larger(largest, tsi_grid_element_count(&part->array));
        missing -= is_assignment && k > 0 ? 0 : tsi_grid_element_count(&part->array);
    }
    // A concatenation of similar parts is cheaper as it is, since it passes on their chunks.
    return is && missing == 0 && 4 * largest >= 3 * tsi_grid_element_count(&op->array);
}

// Whether a product has the same bits in bands. It adds up chunk by chunk if a block has several.
static bool
has_bands(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    bool has = tsi_product_band_rows(op, tsi_fused_product_axis(op)) > 0;
    for (int k = 0; k < op->input_count; k++) {
        const struct tsi_grid *source = &builder->ops.items[op->inputs[k].op].array;
        for (int a = 0; a < source->ndim && has; a++) {
            has = tsi_map_axis_touches_one(&op->inputs[k].map.axis[a], &op->loop, &source->axis[a]);
        }
    }
    return has;
}

bool
tsi_stage_is_possible(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    if (op->work == TSI_WORK_CALL) {
        return is_made_of_boxes(builder, op);
    }
    bool is = tsi_fused_is_stage(op);
    for (int k = 0; k < op->input_count && is; k++) {
        is = builder->ops.items[op->inputs[k].op].work != TSI_WORK_FILE;
    }
    if (is && op->work == TSI_WORK_MATMUL) {
        return has_bands(builder, op);
    }
    return is && (op->tile.sink == TSI_SINK_STORE || tsi_plan_is_in_order(builder, op));
}

// The last assignment counts, so the inputs are reversed.
static void
make_join(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op,
          struct tsi_tile_instruction *join, struct tsi_chunk_op *stage)
{
    static struct tsi_scalar unused;
    *join = (struct tsi_tile_instruction){
        .code = TSI_TILE_JOIN, .dtype = op->dtype, .from = (uint8_t)op->input_count};
    stage->work = TSI_WORK_TILE;
    stage->loop = op->array;
    stage->call = (struct tsi_work_call){0};
    stage->tile = (struct tsi_tile){.instruction_count = 1,
                                    .constant_count = 1,
                                    .register_count = 1,
                                    .instructions = join,
                                    .constants = &unused};
    for (int k = 0; k < op->input_count; k++) {
        struct tsi_input *input = &stage->inputs[op->input_count - 1 - k];
        input->op = op->inputs[k].op;
        input->map.ndim = op->array.ndim;
        for (int a = 0; a < op->array.ndim; a++) {
            const int64_t start = find_start(op, k, &builder->ops.items[input->op].array, a);
            input->map.axis[a] =
                (struct tsi_map_axis){.axis = a, .offset = -start, .stride = 1, .extent = 1};
        }
    }
}

// A single row, such as the values of a boundary, reads at a fixed index. As an offset from its own
// index, this says which task needs the row.
static void
tie_single_rows(const struct tsi_chunk_op *stage, struct tsi_index_map *map)
{
    uint32_t named = 0;
    for (int a = 0; a < map->ndim; a++) {
        named |= map->axis[a].axis < 0 ? 0 : UINT32_C(1) << map->axis[a].axis;
    }
    for (int a = 0; a < map->ndim && map->ndim == stage->loop.ndim; a++) {
        if (map->axis[a].axis < 0 && stage->loop.axis[a].size == 1 && (named >> a & 1) == 0) {
            map->axis[a].axis = a;
            map->axis[a].stride = 1;
        }
    }
}

// Adds the stage for `position`, whose inputs start at `used`.
static void
add_stage(struct tsi_stages *stages, const struct tsi_flow *flow, int position, int end, int used)
{
    const int index = position - stages->first + 1;
    const struct tsi_chunk_op *op = tsi_flow_at(flow, position);
    struct tsi_chunk_op *stage = &stages->ops[index];
    *stage = *op;
    stage->inputs = &stages->inputs[used];
    if (op->work == TSI_WORK_CALL) {
        make_join(flow->builder, op, &stages->joins[index], stage);
    }
    for (int k = 0; k < op->input_count; k++) {
        struct tsi_input *input = &stage->inputs[k];
        if (op->work != TSI_WORK_CALL) {
            *input = op->inputs[k];
        }
        if (op->work == TSI_WORK_TILE && (flow->order[position].links >> k & 1) != 0) {
            tie_single_rows(stage, &input->map);
        }
        stages->origins[used + k] = input->op;
        input->op = (uint16_t)tsi_number_larger(flow->position[input->op] - stages->first + 1, 0);
    }
    stages->halos[index] = (struct tsi_band_stage){
        .is_output = position == end - 1 || tsi_flow_outlives(flow, position, end),
        .shift = &stages->shifts[used]};
}

// The outermost axis that is long enough, or −1. Bands along the last axis would be transposed.
static int
choose_band_axis(const struct tsi_grid *loop)
{
    int first = -1;
    for (int a = 0; a < loop->ndim && a < TSI_FUSED_AXES_MAX; a++) {
        const int64_t size = tsi_axis_chunk_size_max(&loop->axis[a]);
        if (size >= BAND_AXIS_MIN && a < loop->ndim - 1) {
            return a;
        }
        first = first < 0 && size > 1 ? a : first;
    }
    const bool is_flat = first >= 0 && tsi_axis_chunk_size_max(&loop->axis[first]) < BAND_AXIS_MIN;
    return is_flat ? -1 : first;
}

// The elements of a chunk that pass through the cache. Folding rows keeps none but the results, and
// may repeat those of its inputs, as pairwise distances do.
static int64_t
count_cached(const struct tsi_stages *stages, const struct tsi_flow *flow,
             const struct tsi_chunk_op *op)
{
    const int64_t all = tsi_grid_chunk_elements_max(&op->loop);
    if (!tsi_fused_may_fold_rows(op)) {
        return all;
    }
    int64_t most = tsi_grid_chunk_elements_max(&op->array);
    for (int k = 0; k < op->input_count; k++) {
        const struct tsi_chunk_op *source =
            &flow->builder->ops.items[tsi_stages_origin(stages, &op->inputs[k])];
        most = tsi_number_larger(most, tsi_grid_chunk_elements_max(&source->array));
    }
    return tsi_number_smaller(most, all);
}

static void
choose_bands(struct tsi_stages *stages, const struct tsi_flow *flow)
{
    struct tsi_fused *fused = &stages->fused;
    int64_t elements = 1;
    int64_t multiple = 1;
    int64_t bytes = 1;
    int64_t instructions = 0;
    for (int i = 1; i < fused->inner.op_count; i++) {
        const struct tsi_chunk_op *op = &stages->ops[i];
        elements = tsi_number_larger(elements, count_cached(stages, flow, op));
        bytes = tsi_number_larger(bytes, (int64_t)tess_dtype_bytes((tess_dtype)op->dtype));
        instructions += op->tile.instruction_count;
        if (op->work == TSI_WORK_MATMUL) {
            multiple =
                tsi_number_larger(multiple, tsi_product_band_rows(op, tsi_fused_product_axis(op)));
        }
    }
    fused->band_axis =
        elements > tsi_threshold(TSI_STAGE_UNBANDED_MAX) ? choose_band_axis(&stages->loop) : -1;
    fused->band_rows = 1;
    if (fused->band_axis >= 0) {
        const int64_t row =
            elements / tsi_axis_chunk_size_max(&stages->loop.axis[fused->band_axis]);
        // A product reads its matrix in place, so its band needs no buffer.
        const int64_t growth = tsi_number_smaller(
            1 + (multiple > 1) + instructions / BAND_INSTRUCTIONS / (fused->inner.op_count - 1),
            BAND_GROWTH_MAX);
        fused->band_rows =
            tsi_number_larger(growth * tsi_threshold(BAND_BYTES) / bytes / row / multiple, 1) *
            multiple;
    }
}

// Only stages that store have the same bits in any chunks.
static void
divide_among_threads(struct tsi_stages *stages)
{
    const int count = stages->fused.inner.op_count;
    const int a = stages->fused.band_axis;
    bool may = a >= 0 && count > DIVIDED_STAGES_MIN && tsi_grid_chunk_count(&stages->loop) == 1;
    int64_t elements = 0;
    for (int i = 1; i < count && may; i++) {
        const struct tsi_chunk_op *op = &stages->ops[i];
        may = op->work == TSI_WORK_TILE && op->tile.sink == TSI_SINK_STORE;
        elements = tsi_number_larger(elements, tsi_grid_element_count(&op->loop));
    }
    const int64_t size = may ? stages->loop.axis[a].size : 0;
    const int64_t parts = tsi_number_smaller(
        stages->threads,
        tsi_number_smaller(size / PART_ROWS_MIN, elements / tsi_threshold(PART_ELEMENTS_MIN)));
    if (parts < 2) {
        return;
    }
    stages->loop.axis[a] = tsi_axis_regular(size, (size - 1) / parts + 1);
    for (int i = 1; i < count; i++) {
        struct tsi_chunk_op *op = &stages->ops[i];
        const struct tsi_axis own = tsi_axis_regular(a < op->loop.ndim ? op->loop.axis[a].size : 0,
                                                     stages->loop.axis[a].step);
        if (tsi_bands_share_borders(&own, &stages->loop.axis[a])) {
            op->loop.axis[a] = op->array.axis[a] = own;
        }
    }
}

int
tsi_stages_fill(struct tsi_stages *stages, const struct tsi_flow *flow, int first, int end)
{
    stages->first = end;
    for (int inputs = 0; stages->first > first && end - stages->first < TSI_FUSED_STAGES_MAX;
         stages->first--) {
        inputs += tsi_flow_at(flow, stages->first - 1)->input_count;
        if (inputs >= TSI_STAGE_INPUTS_MAX) {
            break;
        }
    }
    for (int i = stages->first, used = 0; i < end; used += tsi_flow_at(flow, i++)->input_count) {
        add_stage(stages, flow, i, end, used);
    }
    const struct tsi_chunk_op *last = &stages->ops[end - stages->first];
    stages->loop = last->loop;
    if (last->work == TSI_WORK_MATMUL) {
        stages->loop.ndim = 1;
        stages->loop.axis[0] = last->loop.axis[tsi_fused_product_axis(last)];
    }
    stages->bands = (struct tsi_bands){.stages = stages->halos};
    stages->fused =
        (struct tsi_fused){.inner = {.op_count = end - stages->first + 1, .ops = stages->ops},
                           .source_count = 1,
                           .bands = &stages->bands};
    choose_bands(stages, flow);
    divide_among_threads(stages);
    return tsi_bands_find_halos(&stages->loop, &stages->fused, &stages->bands);
}
