// SPDX-License-Identifier: Apache-2.0
//
// Reductions: the first level is fused into the tile program of the operand, further levels merge
// accumulators by a tree over the chunks.
//
// The accumulators of a first-level chunk are an array with one element a chunk on the folded axes.
// Each level of the tree takes windows of it, at most TSI_FOLD_FANIN chunks each, the last folded
// axis first, so that what is merged follows in chunk order. The tree depends on the chunks alone.
// Large accumulators are merged by a *chain* of folds, each of which adds a few chunks of the
// window to the result of the one before. A level then holds about one chunk instead of a whole
// window.
//
// A fold needs its window whole. Where that would be too much for a worker, as with long columns
// that are added up, the axes that stay are cut finer, and a move restores the user's cut. The
// first level itself is cut so where every accumulator gets its elements as before; elsewhere its
// accumulators are cut once they are made. So no bit depends on it.

#include <math.h>

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/base/threshold.h"
#include "engine/graph/session.h"
#include "engine/plan/plan_build.h"
#include "engine/program/builtin.h"
#include "engine/program/validate.h"

// Accumulators of a chunk that was cut finer, so that a window of them stays in the caches.
#define NARROW_BYTES tsi_threshold(1 << 20)

// To cut accumulators that are made costs a copy. It is done where a fold would have so many times
// what a task may have of chunks that it uses in part, which is most of a worker's memory.
#define COPIED_FROM 3

// Chunks that an axis is cut into for that, at most.
#define NARROW_CHUNKS_MAX 65536

static bool
is_variance(enum tsi_reduction reduction)
{
    return reduction == TSI_REDUCE_VAR || reduction == TSI_REDUCE_STD;
}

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
    for (int a = op->loop.ndim - 1; a >= 0; a--) {
        if ((reduce->axes >> a & 1) != 0 && tsi_axis_chunk_size_max(&op->loop.axis[a]) > 1) {
            return is_variance(reduce->reduction) || !tsi_plan_is_in_order(builder, op)
                       ? op->loop.ndim
                       : a + 1;
        }
    }
    return 0;
}

// The most chunks of a window that one fold of `array` takes, if each stands for `rows` folded
// elements. The partial products of a few blocks are merged at once.
static int64_t
choose_width(const struct tess_array *array, int64_t rows)
{
    enum { LARGE_ELEMENTS = 1 << 16, HUGE_ELEMENTS = 1 << 19, THIN_ROWS = 4, MOMENTS = 3 };
    const bool has_moments = array->kind == TSI_NODE_REDUCE && is_variance(array->reduce.reduction);
    const int64_t elements = tsi_saturate_multiply_i64(tsi_grid_chunk_elements_max(&array->grid),
                                                       has_moments ? MOMENTS : 1);
    const struct tsi_grid *left = &array->operand[0]->grid;
    if (elements < tsi_threshold(LARGE_ELEMENTS) || rows == 0 ||
        (array->kind == TSI_NODE_MATMUL &&
         left->axis[left->ndim - 1].size / rows <= TSI_FOLD_FANIN)) {
        return TSI_FOLD_FANIN;
    }
    if (elements < tsi_threshold(HUGE_ELEMENTS)) {
        return tsi_number_larger(4, TSI_FOLD_FANIN / rows);
    }
    return rows < THIN_ROWS ? 4 : 2;
}

// The elements of the largest chunk of `grid` along `axes`.
static int64_t
count_rows(const struct tsi_grid *grid, uint32_t axes)
{
    int64_t rows = 1;
    for (int a = 0; a < grid->ndim; a++) {
        rows = tsi_saturate_multiply_i64(
            rows, (axes >> a & 1) != 0 ? tsi_axis_chunk_size_max(&grid->axis[a]) : 1);
    }
    return rows;
}

// The chunks of accumulators that a fold over `op` has at once, its own among them.
static uint64_t
window_of(const struct tsi_chunk_op *op, uint32_t axes, int64_t most)
{
    return (uint64_t)fmin(folded_count(&op->array, axes), (double)most) + 1;
}

static bool
does_fold_fit(const struct tess_array *array, const struct tsi_chunk_op *op, uint32_t axes,
              uint64_t room_bytes)
{
    const int64_t width = choose_width(array, count_rows(&op->loop, axes));
    const int64_t most = tsi_number_smaller(width + 1, TSI_FOLD_FANIN);
    return tsi_saturate_multiply(tsi_chunk_op_bytes_max(op), window_of(op, axes, most)) <=
           room_bytes;
}

// Cuts the axes of `op` that stay, from `first` on, until a fold over it is small.
static tess_status
narrow(struct tsi_plan_builder *builder, struct tsi_chunk_op *op, uint32_t axes, int first,
       uint64_t room_bytes)
{
    const int64_t most = tsi_number_smaller(
        NARROW_BYTES, tsi_number_larger((int64_t)(room_bytes / window_of(op, axes, TSI_FOLD_FANIN)),
                                        NARROW_BYTES / 16));
    // Tiles do not see an axis of one element, and fold a few columns in another order than many.
    const int64_t least = first > 0 ? TSI_TILE_THIN_MAX + 1 : 2;
    tess_status status = TESS_OK;
    for (int a = first; a < op->loop.ndim && status == TESS_OK; a++) {
        const int64_t pieces =
            tsi_number_smaller(((int64_t)tsi_chunk_op_bytes_max(op) - 1) / most + 1,
                               NARROW_CHUNKS_MAX / op->loop.axis[a].count);
        if ((axes >> a & 1) == 0 && pieces > 1) {
            status = tsi_plan_split_axis(builder, &op->loop.axis[a], pieces, least);
            op->array.axis[a] = op->loop.axis[a];
        }
    }
    return status;
}

// Chunks that are one element thick along the folded axis would each become accumulators that are
// larger than they are. The first level then takes as many of them as a fold would, and adds them
// in the same order. Variances are merged by another formula, so they do not qualify.
static void
take_thin_chunks_together(struct tsi_plan_builder *builder, const struct tess_array *array,
                          struct tsi_chunk_op *op)
{
    enum { ROW_MIN = 4096, FLOPS_MAX = 8, TASKS_OF_THREAD = 4 };
    const struct tsi_node_reduce *reduce = &array->reduce;
    const struct tsi_plan_node *operand = tsi_plan_node(builder, array->operand[0]);
    const bool has_many_tasks = tsi_grid_chunk_count(&op->loop) / TSI_FOLD_FANIN / TASKS_OF_THREAD >
                                array->session->threads;
    if (__builtin_popcount(reduce->axes) != 1 || is_variance(reduce->reduction) ||
        (!operand->chosen && operand->flops > FLOPS_MAX && !has_many_tasks)) {
        return;
    }
    const int folded = __builtin_ctz(reduce->axes);
    struct tsi_axis *axis = &op->loop.axis[folded];
    int64_t row = 1;
    for (int a = folded + 1; a < op->loop.ndim; a++) {
        row *= tsi_axis_chunk_size_min(&op->loop.axis[a]);
    }
    uint64_t element_bytes = sizeof(double);
    for (int i = 0; i < op->input_count; i++) {
        const tess_dtype dtype = (tess_dtype)builder->ops.items[op->inputs[i].op].dtype;
        element_bytes += TSI_FOLD_FANIN * tess_dtype_bytes(dtype);
    }
    const uint64_t window_bytes =
        tsi_saturate_multiply((uint64_t)tsi_grid_chunk_elements_max(&op->loop), element_bytes);
    const bool fits = window_bytes / 2 <= array->session->whole_bytes ||
                      tsi_plan_reads_in_place(builder, array, op);
    if (fits && row >= tsi_threshold(ROW_MIN) && axis->size > 1 && axis->count == axis->size &&
        tsi_axis_chunk_size_max(axis) == 1 && tsi_plan_is_in_order(builder, op)) {
        *axis = tsi_axis_regular(axis->size, tsi_number_smaller(axis->size, TSI_FOLD_FANIN));
    }
}

// Whether the result is the same in any order of folding.
static bool
is_exact(const struct tess_array *array)
{
    const enum tsi_reduction reduction = array->reduce.reduction;
    const tess_dtype dtype = array->operand[0]->dtype;
    return tsi_dtype_kind(dtype) != TSI_KIND_FLOAT && !is_variance(reduction) &&
           reduction != TSI_REDUCE_MEAN;
}

// Short rows of the caller's memory are read slowly, so an exact reduction takes them whole if
// enough tasks remain. Its last level restores the chunks of the result.
static void
take_whole_rows(struct tsi_plan_builder *builder, const struct tess_array *array,
                struct tsi_chunk_op *op)
{
    enum { ROW_BYTES_MAX = 2048, TASKS_MIN = 8, ELEMENTS_MIN = 1 << 18 };
    const int last = op->loop.ndim - 1;
    if (last < 1 || op->input_count == 0 || !is_exact(array) ||
        tsi_grid_chunk_elements_max(&op->loop) < tsi_threshold(ELEMENTS_MIN) ||
        !tsi_plan_reads_in_place(builder, array, op)) {
        return;
    }
    struct tsi_grid wide = op->loop;
    wide.axis[last] = tsi_axis_regular(wide.axis[last].size, TESS_WHOLE_AXIS);
    const int64_t bytes =
        (int64_t)tess_dtype_bytes((tess_dtype)builder->ops.items[op->inputs[0].op].dtype);
    if (tsi_axis_chunk_size_max(&op->loop.axis[last]) * bytes <= ROW_BYTES_MAX &&
        tsi_grid_chunk_count(&wide) >= TASKS_MIN && !is_one_chunk(&wide, array->reduce.axes) &&
        (uint64_t)tsi_grid_chunk_elements_max(&wide) <=
            array->session->whole_bytes / sizeof(double)) {
        op->loop.axis[last] = op->array.axis[last] = wide.axis[last];
    }
}

tess_status
tsi_plan_reduce(struct tsi_plan_builder *builder, const struct tess_array *array, int *op)
{
    const struct tess_array *operand = array->operand[0];
    const struct tsi_node_reduce *reduce = &array->reduce;
    const double folded = folded_count(&operand->grid, reduce->axes);
    const double ddof = reduce->ddof;

    tess_status status = tsi_plan_region(builder, operand, &operand->grid, op);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_chunk_op *first = &builder->ops.items[*op];
    take_thin_chunks_together(builder, array, first);
    take_whole_rows(builder, array, first);
    const bool finish = is_one_chunk(&first->loop, reduce->axes);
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
            first->array.axis[a] = tsi_axis_regular(first->loop.axis[a].count, 1);
        }
    }
    const uint64_t room_bytes = array->session->whole_bytes;
    if (!does_fold_fit(array, first, reduce->axes, room_bytes)) {
        status =
            narrow(builder, first, reduce->axes, first_axis_to_narrow(builder, first), room_bytes);
    }
    return status != TESS_OK ? status
                             : tsi_plan_fold(builder, *op, reduce->axes, folded, ddof, array, op);
}

// The fan-in of each folded axis for one level: as much as possible of the last axis first. A
// chain goes along one axis only.
static void
choose_fanin(const struct tsi_grid *grid, uint32_t axes, int64_t width,
             int64_t fanin[TESS_NDIM_MAX])
{
    int64_t budget = TSI_FOLD_FANIN;
    for (int a = TESS_NDIM_MAX - 1; a >= 0; a--) {
        fanin[a] = 1;
        if (a < grid->ndim && (axes >> a & 1) != 0) {
            fanin[a] = grid->axis[a].count < budget ? grid->axis[a].count : budget;
            budget = width < TSI_FOLD_FANIN && fanin[a] > 1 ? 1 : budget / fanin[a];
        }
    }
}

// A call of `builtin` over `loop` that makes accumulators like those that it reads.
static tess_status
add_level(struct tsi_plan_builder *builder, enum tsi_builtin builtin,
          const struct tsi_input *inputs, int count, const struct tsi_grid *loop,
          const struct tess_array *origin, int *op)
{
    const tess_status status = tsi_plan_add_op(builder, TSI_WORK_CALL, origin, loop, loop, op);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_chunk_op *level = &builder->ops.items[*op];
    tsi_builtin_set(level, builtin, (tess_arguments){0});
    level->dtype = builder->ops.items[inputs->op].dtype;
    level->is_planes = true;
    level->plane_reduction = builder->ops.items[inputs->op].plane_reduction;
    return tsi_plan_set_inputs(builder, *op, inputs, count);
}

// Cuts the accumulators of operation `*op` into parts.
static tess_status
part_level(struct tsi_plan_builder *builder, uint32_t axes, const struct tess_array *origin,
           int *op)
{
    struct tsi_chunk_op parts = builder->ops.items[*op];
    const struct tsi_input input = {(uint16_t)*op, tsi_index_map_identity(&parts.array)};
    parts.loop = parts.array;
    const tess_status status = narrow(builder, &parts, axes, 0, origin->session->whole_bytes);
    return status != TESS_OK || tsi_grid_equal(&parts.array, &builder->ops.items[*op].array)
               ? status
               : add_level(builder, TSI_BUILTIN_PART, &input, 1, &parts.array, origin, op);
}

// Merges the windows that `input` has along `axis`, `width` chunks at a time.
static tess_status
add_chain(struct tsi_plan_builder *builder, struct tsi_input input, int axis, int64_t width,
          const struct tsi_grid *loop, const struct tess_array *origin, int *op)
{
    struct tsi_map_axis *rule = &input.map.axis[axis];
    rule->by_chunks = true;
    rule->extent = width;
    tess_status status = add_level(builder, TSI_BUILTIN_FOLD, &input, 1, loop, origin, op);
    for (rule->offset = width; rule->offset < rule->stride && status == TESS_OK;
         rule->offset += width) {
        rule->extent = tsi_number_smaller(width, rule->stride - rule->offset);
        const struct tsi_input inputs[] = {{(uint16_t)*op, tsi_index_map_identity(loop)}, input};
        status = add_level(builder, TSI_BUILTIN_FOLD, inputs, 2, loop, origin, op);
    }
    return status;
}

// One level of the tree over operation `*op`.
static tess_status
fold_level(struct tsi_plan_builder *builder, uint32_t axes, int64_t width,
           const struct tess_array *origin, int *op)
{
    struct tsi_grid loop = builder->ops.items[*op].array;
    struct tsi_input input = {(uint16_t)*op, tsi_index_map_identity(&loop)};
    int64_t fanin[TESS_NDIM_MAX];
    int chained = -1;
    choose_fanin(&loop, axes, width, fanin);
    for (int a = 0; a < loop.ndim; a++) {
        if ((axes >> a & 1) != 0) {
            loop.axis[a] = tsi_axis_regular((loop.axis[a].count + fanin[a] - 1) / fanin[a], 1);
            input.map.axis[a].stride = fanin[a];
            input.map.axis[a].extent = fanin[a];
            chained = fanin[a] > width + 1 ? a : chained;
        }
    }
    return chained >= 0 ? add_chain(builder, input, chained, width, &loop, origin, op)
                        : add_level(builder, TSI_BUILTIN_FOLD, &input, 1, &loop, origin, op);
}

// Gives the results of the last fold `*op` the cut of its loop, whose axes are theirs but for those
// of one element, and moves them to the cut of `array`.
static tess_status
restore_cut(struct tsi_plan_builder *builder, const struct tess_array *array, int *op)
{
    struct tsi_chunk_op *last = &builder->ops.items[*op];
    for (int a = 0, b = 0; a < last->loop.ndim; a++) {
        if (!tsi_axis_is_unit(&last->loop.axis[a], 1)) {
            while (tsi_axis_is_unit(&last->array.axis[b], 1)) {
                b++;
            }
            last->array.axis[b++] = last->loop.axis[a];
        }
    }
    tsi_plan_node(builder, array)->op = *op; // so the region is one load of it
    return tsi_plan_region(builder, array, &array->grid, op);
}

tess_status
tsi_plan_fold(struct tsi_plan_builder *builder, int partial, uint32_t axes, double folded,
              double ddof, const struct tess_array *array, int *op)
{
    struct tsi_arena *arena = &builder->program->arena;
    const double reals[] = {folded, ddof};
    const uint64_t room_bytes = tsi_saturate_multiply(array->session->whole_bytes, COPIED_FROM);
    *op = partial;
    tess_status status = does_fold_fit(array, &builder->ops.items[partial], axes, room_bytes)
                             ? TESS_OK
                             : part_level(builder, axes, array, op);
    int64_t width = choose_width(array, count_rows(&builder->ops.items[partial].loop, axes));
    while (status == TESS_OK && !is_one_chunk(&builder->ops.items[*op].array, axes)) {
        status = fold_level(builder, axes, width, array, op);
        // Later levels have few tasks, so their steps may be small.
        width = choose_width(array, TSI_FOLD_FANIN) < TSI_FOLD_FANIN ? 1 : TSI_FOLD_FANIN;
    }
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_chunk_op *last = &builder->ops.items[*op];
    last->is_planes = false;
    last->dtype = (uint8_t)array->dtype;
    last->call.arguments.reals = tsi_arena_copy(arena, reals, sizeof reals);
    last->call.arguments.real_count = 2;
    if (last->call.arguments.reals == NULL || !tsi_grid_copy(arena, &array->grid, &last->array)) {
        return tsi_plan_nomem(builder);
    }
    return tsi_grid_chunk_count(&last->loop) == tsi_grid_chunk_count(&last->array)
               ? TESS_OK
               : restore_cut(builder, array, op);
}
