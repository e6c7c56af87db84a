// SPDX-License-Identifier: Apache-2.0
//
// Reductions: the first level is fused into the tile program of the operand, further levels merge
// accumulators by a tree over the chunks.
//
// The accumulators of a first-level chunk are an array with one element a chunk on the folded axes.
// Each level of the tree takes windows of it, at most TSI_FOLD_FANIN chunks each, the last folded
// axis first, so that what is merged follows in chunk order. The tree depends on the chunk counts
// alone.
//
// A fold needs its window whole. Where that would be too much for a worker, as with long columns
// that are added up, the axes that stay are cut finer, and a move restores the user's cut. This is
// done only where every accumulator gets its elements as before, so no bit depends on it.

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/graph/session.h"
#include "engine/plan/plan_build.h"
#include "engine/program/builtin.h"

// Accumulators of a chunk that was cut finer, so that a window of them stays in the caches.
#define NARROW_BYTES ((int64_t)1 << 20)

// Chunks that an axis is cut into for that, at most.
#define NARROW_CHUNKS_MAX 65536

static double
folded_count(const struct tsi_grid *grid, uint32_t axes)
{
    double count = 1.0;
    for (int a = 0; a < grid->ndim; a++) {
        count *= (axes >> a & 1) != 0 ? (double)grid->axis[a].size : 1.0;
    }
    return count;
}

static bool
is_one_chunk(const struct tsi_grid *grid, uint32_t axes)
{
    for (int a = 0; a < grid->ndim; a++) {
        if ((axes >> a & 1) != 0 && grid->axis[a].count != 1) {
            return false;
        }
    }
    return true;
}

// The weight of each folded axis in the index that argmin and argmax tell.
static void
fill_order(const struct tsi_grid *grid, uint32_t axes, int64_t order[TESS_NDIM_MAX])
{
    int64_t weight = 1;
    for (int a = grid->ndim - 1; a >= 0; a--) {
        order[a] = (axes >> a & 1) != 0 ? weight : 0;
        weight *= (axes >> a & 1) != 0 ? grid->axis[a].size : 1;
    }
}

static void
set_name(struct tsi_plan_builder *builder, int op, const char *label, const char *site)
{
    builder->ops.items[op].label = label;
    builder->ops.items[op].site = site;
}

bool
tsi_plan_is_in_order(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    for (int i = 0; i < op->input_count; i++) {
        if (!tsi_chunk_op_is_read_in_order(&builder->ops.items[op->inputs[i].op],
                                           &op->inputs[i].map)) {
            return false;
        }
    }
    return true;
}

// The first axis from which on those that stay may be cut without a change to any bit. A chunk of
// one element on all folded axes adds nothing up. Otherwise kernels go down rows, one after the
// other however long these are; but those of variances take as many at once as a tile has.
static int
first_axis_to_narrow(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op)
{
    const struct tsi_tile_reduce *reduce = &op->tile.reduce;
    const bool is_variance =
        reduce->reduction == TSI_REDUCE_VAR || reduce->reduction == TSI_REDUCE_STD;
    for (int a = op->loop.ndim - 1; a >= 0; a--) {
        if ((reduce->axes >> a & 1) != 0 && tsi_axis_chunk_size_max(&op->loop.axis[a]) > 1) {
            return is_variance || !tsi_plan_is_in_order(builder, op) ? op->loop.ndim : a + 1;
        }
    }
    return 0;
}

// Cuts each chunk into `pieces` even ones, or fewer: tiles do not see an axis of one element.
static tess_status
split_axis(struct tsi_plan_builder *builder, struct tsi_axis *axis, int64_t pieces)
{
    int64_t *sizes = tsi_calloc((size_t)(axis->count * pieces), sizeof *sizes);
    int64_t count = 0;
    if (sizes == NULL) {
        return tsi_plan_nomem(builder);
    }
    for (int64_t i = 0; i < axis->count; i++) {
        const int64_t size = tsi_axis_chunk_size(axis, i);
        const int64_t own = tsi_number_larger(tsi_number_smaller(pieces, size / 2), 1);
        for (int64_t k = 0; k < own; k++) {
            sizes[count++] = size / own + (k < size % own);
        }
    }
    const tess_status status = tsi_axis_from_sizes(&builder->program->arena, axis->size, sizes,
                                                   count, axis, builder->error);
    tsi_free(sizes);
    return status;
}

// Cuts the first level finer if a fold would have more than `room_bytes`, and `result` with it.
static tess_status
narrow(struct tsi_plan_builder *builder, struct tsi_chunk_op *op, uint64_t room_bytes,
       struct tsi_grid *result)
{
    const uint32_t axes = op->tile.reduce.axes;
    const int64_t tasks = tsi_grid_chunk_count(&op->loop) / tsi_grid_chunk_count(result);
    const uint64_t window = (uint64_t)tsi_number_smaller(tasks, TSI_FOLD_FANIN) + 1;
    if (tsi_saturate_multiply(tsi_chunk_op_bytes_max(op), window) <= room_bytes) {
        return TESS_OK;
    }
    const int64_t most = tsi_number_smaller(
        NARROW_BYTES, tsi_number_larger((int64_t)(room_bytes / window), NARROW_BYTES / 16));
    tess_status status = TESS_OK;
    for (int a = first_axis_to_narrow(builder, op); a < op->loop.ndim && status == TESS_OK; a++) {
        const int64_t pieces =
            tsi_number_smaller(((int64_t)tsi_chunk_op_bytes_max(op) - 1) / most + 1,
                               NARROW_CHUNKS_MAX / op->loop.axis[a].count);
        const int dropped =
            result->ndim == op->loop.ndim ? 0 : __builtin_popcount(axes & ((UINT32_C(1) << a) - 1));
        if ((axes >> a & 1) == 0 && pieces > 1) {
            status = split_axis(builder, &op->loop.axis[a], pieces);
            result->axis[a - dropped] = op->array.axis[a] = op->loop.axis[a];
        }
    }
    return status;
}

// The tree over the first level `*op`.
static tess_status
plan_tree(struct tsi_plan_builder *builder, const struct tess_array *array, double folded, int *op)
{
    struct tsi_grid cut = array->grid;
    tess_status status =
        narrow(builder, &builder->ops.items[*op], array->session->whole_bytes, &cut);
    if (status == TESS_OK) {
        status =
            tsi_plan_fold(builder, *op, array->reduce.axes, folded, array->reduce.ddof, array, op);
    }
    if (status != TESS_OK || tsi_grid_equal(&cut, &array->grid)) {
        return status;
    }
    if (!tsi_grid_copy(&builder->program->arena, &cut, &builder->ops.items[*op].array)) {
        return tsi_plan_nomem(builder);
    }
    tsi_plan_node(builder, array)->op = *op; // so the region is one load of it
    return tsi_plan_region(builder, array, &array->grid, op);
}

tess_status
tsi_plan_reduce(struct tsi_plan_builder *builder, const struct tess_array *array, int *op)
{
    const struct tess_array *operand = array->operand[0];
    const struct tsi_node_reduce *reduce = &array->reduce;
    const bool finish = is_one_chunk(&operand->grid, reduce->axes);
    const double folded = folded_count(&operand->grid, reduce->axes);
    const double ddof = reduce->ddof;

    tess_status status = tsi_plan_region(builder, operand, &operand->grid, op);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_chunk_op *first = &builder->ops.items[*op];
    struct tsi_tile_reduce *sink = &first->tile.reduce;
    first->tile.sink = TSI_SINK_REDUCE;
    *sink = (struct tsi_tile_reduce){.reduction = (uint8_t)reduce->reduction,
                                     .dtype = (uint8_t)operand->dtype,
                                     .finish = finish,
                                     .axes = reduce->axes,
                                     .folded = folded,
                                     .ddof = ddof};
    fill_order(&operand->grid, reduce->axes, sink->order);

    const bool fused = tsi_plan_node(builder, operand)->op < 0;
    const char *label =
        fused ? tsi_arena_printf(&builder->program->arena, "%s+%s", first->label, array->name)
              : tsi_arena_strdup(&builder->program->arena, array->name);
    const char *site = tsi_arena_strdup(&builder->program->arena, array->site);
    if (label == NULL || site == NULL) {
        return tsi_plan_nomem(builder);
    }
    set_name(builder, *op, label, site);
    if (finish) {
        first->dtype = (uint8_t)array->dtype;
        return tsi_grid_copy(&builder->program->arena, &array->grid, &first->array)
                   ? TESS_OK
                   : tsi_plan_nomem(builder);
    }
    first->is_planes = true;
    first->plane_reduction = reduce->reduction;
    for (int a = 0; a < operand->grid.ndim; a++) {
        if ((reduce->axes >> a & 1) != 0) {
            first->array.axis[a] = tsi_axis_regular(operand->grid.axis[a].count, 1);
        }
    }
    return plan_tree(builder, array, folded, op);
}

// The fan-in of each folded axis for one level: as much as possible of the last axis first.
static void
choose_fanin(const struct tsi_grid *grid, uint32_t axes, int64_t fanin[TESS_NDIM_MAX])
{
    int64_t budget = TSI_FOLD_FANIN;
    for (int a = TESS_NDIM_MAX - 1; a >= 0; a--) {
        fanin[a] = 1;
        if (a < grid->ndim && (axes >> a & 1) != 0) {
            fanin[a] = grid->axis[a].count < budget ? grid->axis[a].count : budget;
            budget /= fanin[a];
        }
    }
}

// One level of the tree over operation `source`.
static tess_status
fold_level(struct tsi_plan_builder *builder, int source, uint32_t axes,
           const struct tess_array *origin, int *op)
{
    const struct tsi_chunk_op below = builder->ops.items[source];
    struct tsi_grid loop = below.array;
    int64_t fanin[TESS_NDIM_MAX];
    struct tsi_input input = {.op = (uint16_t)source, .map = tsi_index_map_identity(&below.array)};
    choose_fanin(&below.array, axes, fanin);
    for (int a = 0; a < loop.ndim; a++) {
        if ((axes >> a & 1) != 0) {
            const int64_t count = below.array.axis[a].count;
            loop.axis[a] = tsi_axis_regular((count + fanin[a] - 1) / fanin[a], 1);
            input.map.axis[a].stride = fanin[a];
            input.map.axis[a].extent = fanin[a];
        }
    }
    const tess_status status = tsi_plan_add_op(builder, TSI_WORK_CALL, origin, &loop, &loop, op);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_chunk_op *fold = &builder->ops.items[*op];
    tsi_builtin_set(fold, TSI_BUILTIN_FOLD, (tess_arguments){0});
    fold->dtype = below.dtype;
    fold->is_planes = true;
    fold->plane_reduction = below.plane_reduction;
    return tsi_plan_set_inputs(builder, *op, &input, 1);
}

tess_status
tsi_plan_fold(struct tsi_plan_builder *builder, int partial, uint32_t axes, double folded,
              double ddof, const struct tess_array *array, int *op)
{
    struct tsi_arena *arena = &builder->program->arena;
    const double reals[] = {folded, ddof};
    *op = partial;
    do {
        const tess_status status = fold_level(builder, *op, axes, array, op);
        if (status != TESS_OK) {
            return status;
        }
    } while (!is_one_chunk(&builder->ops.items[*op].array, axes));
    struct tsi_chunk_op *last = &builder->ops.items[*op];
    last->is_planes = false;
    last->dtype = (uint8_t)array->dtype;
    last->call.arguments.reals = tsi_arena_copy(arena, reals, sizeof reals);
    last->call.arguments.real_count = 2;
    return last->call.arguments.reals != NULL && tsi_grid_copy(arena, &array->grid, &last->array)
               ? TESS_OK
               : tsi_plan_nomem(builder);
}
