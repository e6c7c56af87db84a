// SPDX-License-Identifier: Apache-2.0
//
// A tile is seen as few axes, each kept or folded: neighbours of one kind are one axis. Then the
// two innermost axes are what a kernel takes:
//
//   … folded, kept     down: rows are folded into consecutive accumulators
//   … kept, folded     across: each row is folded into its accumulator, if these are consecutive
//   otherwise          one row at a time
//
// Rows of a few elements would cost more to begin and to end than to fold. They are transposed
// first, and folded down. Likewise, a few columns of many rows are transposed and folded across.
//
// and the others are looped over. Accumulators of a chunk are in C order of its kept axes, so those
// of the last kept axis are always consecutive. Every accumulator gets its elements in the C order
// of the tiles and, inside a tile, of the elements; both follow from the sizes of the loop chunk,
// not from where memory lies.
//
// argmin and argmax tell an index that must grow by a fixed step along an axis of the tile. Folded
// neighbours where it does not are kept apart.

#include "engine/exec/reductions/tile_fold.h"

// Columns from which rows are folded across.
#define LONG_ROW 16
// Columns up to which many rows are transposed rather than folded down.
#define FEW_COLUMNS TSI_TILE_THIN_MAX

int64_t
tsi_tile_fold_count(const struct tsi_run *run)
{
    int64_t count = 1;
    for (int i = 0; i < run->op->loop.ndim; i++) {
        count *= (run->op->tile.reduce.axes >> i & 1) != 0 ? 1 : run->size[i];
    }
    return count;
}

// Sets the kernels that take tiles of this type.
static void
choose_takers(const struct tsi_run *run, struct tsi_tile_fold *fold, tess_dtype dtype)
{
    const uint8_t reduction = fold->reduce->reduction;
    const bool is_sum = reduction == TSI_REDUCE_SUM || reduction == TSI_REDUCE_MEAN;
    fold->taker = &run->kernel->reduction[reduction][dtype];
    fold->rows = is_sum && run->kernel->sum[dtype].down != NULL ? &run->kernel->sum[dtype] : NULL;
    fold->element_bytes = (int64_t)tess_dtype_bytes(dtype);
    fold->has_call = false;
}

void
tsi_tile_fold_shorten(const struct tsi_run *run, struct tsi_tile_fold *fold, tess_dtype dtype,
                      int lanes)
{
    choose_takers(run, fold, dtype);
    fold->lanes = lanes;
}

tess_status
tsi_tile_fold_detach(struct tsi_run *run, struct tsi_tile_fold *fold)
{
    return fold->tiling != NULL && fold->reach.ndim > 1
               ? tsi_run_take(run, (size_t)fold->tiling->elements * sizeof(uint64_t), &fold->turned)
               : TESS_OK;
}

tess_status
tsi_tile_fold_make(struct tsi_run *run, const struct tsi_tiling *tiling, void *memory,
                   struct tsi_tile_fold *fold)
{
    const struct tsi_tile_reduce *const reduce = &run->op->tile.reduce;
    const bool is_told = tsi_reduction_tells_index((enum tsi_reduction)reduce->reduction);
    const struct tsi_acc_layout layout =
        tsi_acc_layout((enum tsi_reduction)reduce->reduction, (tess_dtype)reduce->dtype);
    int64_t step[TESS_NDIM_MAX];
    int64_t count = 1;
    fold->reduce = reduce;
    fold->kernel = &run->kernel->reduction[reduce->reduction][reduce->dtype];
    choose_takers(run, fold, (tess_dtype)reduce->dtype);
    fold->tiling = tiling;
    fold->axes = reduce->axes;
    fold->first = 0;
    fold->lanes = 0;
    if (fold->kernel->down == NULL || fold->kernel->across == NULL) {
        return tsi_run_internal(run, "there is no such reduction");
    }
    for (int i = run->op->loop.ndim - 1; i >= 0; i--) {
        const bool is_folded = (reduce->axes >> i & 1) != 0;
        fold->acc_step[i] = is_folded ? 0 : count;
        fold->order_step[i] = is_folded && is_told ? reduce->order[i] : 0;
        fold->first += fold->order_step[i] * run->start[i];
        step[i] = is_folded ? fold->order_step[i] : count;
        count *= is_folded ? 1 : run->size[i];
    }
    fold->accumulators = count;
    fold->turned = NULL;
    fold->sections.count = 1;
    fold->partials = NULL;
    if (tiling != NULL) {
        tsi_reach_make(tiling, step, reduce->axes, &fold->reach);
    }
    for (int i = 0; i < TSI_ACC_PLANES_MAX; i++) {
        fold->plane_bytes[i] = i < layout.planes ? tess_dtype_bytes(layout.dtype[i]) : 0;
    }
    if (memory != NULL) {
        tsi_run_planes(&layout, count, memory, fold->planes);
        fold->kernel->start(count, fold->planes);
    }
    return tsi_tile_fold_detach(run, fold);
}

// One call of a kernel: rows × columns elements at `x`, folded into accumulators from `acc` on.
static void
fold_rows(const struct tsi_tile_fold *fold, tsi_kernel_fold *kernel, int64_t rows, int64_t columns,
          const unsigned char *x, int64_t acc, const struct tsi_fold_index *index)
{
    void *planes[TSI_ACC_PLANES_MAX];
    for (int i = 0; i < TSI_ACC_PLANES_MAX; i++) {
        planes[i] = fold->plane_bytes[i] == 0
                        ? NULL
                        : (unsigned char *)fold->planes[i] + (size_t)acc * fold->plane_bytes[i];
    }
    kernel(rows, columns, x, planes, index);
}

// Rows of few columns, folded as few rows of many columns.
static void
fold_turned(const struct tsi_tile_fold *fold, const struct tsi_tile_call *call,
            const unsigned char *x, int64_t acc, const struct tsi_fold_index *index)
{
    const int64_t bytes = fold->element_bytes;
    const struct tsi_fold_index turned = {index->first, index->column_step, index->row_step};
    if (call->columns > 1) {
        tsi_kernel_copy(call->columns, call->rows, (size_t)bytes, fold->turned, call->rows * bytes,
                        bytes, x, bytes, call->columns * bytes);
        x = fold->turned;
    }
    fold_rows(fold, call->is_across ? fold->taker->down : fold->taker->across, call->columns,
              call->rows, x, acc, &turned);
}

static void
find_rows(const struct tsi_tile_fold *fold, const struct tsi_tile_at *at,
          struct tsi_tile_call *call)
{
    const struct tsi_reach *const reach = &fold->reach;
    const int last = reach->ndim - 1;
    *call = (struct tsi_tile_call){
        .kernel = fold->taker->across, .rows = 1, .columns = 1, .is_across = true};
    if (last < 0) {
        return;
    }
    call->columns = tsi_reach_size(fold->tiling, reach, at, last);
    call->outer = (uint8_t)last;
    if (tsi_tile_fold_is_folded(fold, last)) {
        call->column_step = reach->step[last];
        if (last > 0 && !tsi_tile_fold_is_folded(fold, last - 1) && reach->step[last - 1] == 1) {
            call->rows = tsi_reach_size(fold->tiling, reach, at, last - 1);
            call->outer = (uint8_t)(last - 1);
        }
        call->is_turned = call->rows > 1 && call->columns < LONG_ROW;
        return;
    }
    call->is_across = false;
    call->kernel = fold->taker->down;
    if (last > 0 && tsi_tile_fold_is_folded(fold, last - 1)) {
        call->rows = tsi_reach_size(fold->tiling, reach, at, last - 1);
        call->row_step = reach->step[last - 1];
        call->is_turned = call->columns <= FEW_COLUMNS && call->rows >= TSI_TILING_MANY_ROWS;
        call->outer = (uint8_t)(last - 1);
    }
}

static __attribute__((noinline)) void
find_call(struct tsi_tile_fold *fold, const struct tsi_tile_at *at)
{
    struct tsi_tile_call *const call = &fold->call;
    find_rows(fold, at, call);
    if (fold->lanes > 0 && call->columns > fold->lanes) {
        call->columns = fold->lanes + call->columns % fold->lanes;
    }
    call->column_bytes = call->columns * fold->element_bytes;
    if (call->outer == 0 && !call->is_turned && fold->rows != NULL) {
        call->in_place = call->is_across ? fold->rows->across : fold->rows->down;
    }
    fold->has_call = true;
    fold->call_shape = at->shape;
}

static inline const struct tsi_tile_call *
call_for(struct tsi_tile_fold *fold, const struct tsi_tile_at *at)
{
    if (!fold->has_call || fold->call_shape != at->shape) {
        find_call(fold, at);
    }
    return &fold->call;
}

bool
tsi_tile_fold_rows(struct tsi_tile_fold *fold, const struct tsi_tile_at *at,
                   struct tsi_kernel_rows rows, int split)
{
    const struct tsi_tile_call *const call = call_for(fold, at);
    const struct tsi_reach *const reach = &fold->reach;
    if (call->in_place == NULL || (split >= 0 && (reach->ndim != 2 || reach->first[1] != split))) {
        return false;
    }
    rows.step = split >= 0 ? rows.step : call->column_bytes;
    call->in_place(call->rows, call->columns, &rows, tsi_tile_fold_sums(fold, at));
    return true;
}

void
tsi_tile_fold_take(struct tsi_tile_fold *fold, const struct tsi_tile_at *at, const void *x)
{
    const struct tsi_reach *const reach = &fold->reach;
    int64_t size[TESS_NDIM_MAX];
    int64_t place[TESS_NDIM_MAX];
    if (fold->rows != NULL &&
        tsi_tile_fold_rows(fold, at, (struct tsi_kernel_rows){.data = x, .factor = 1}, -1)) {
        return;
    }
    const struct tsi_tile_call call = *call_for(fold, at);
    for (int i = 0; i < call.outer; i++) {
        size[i] = tsi_reach_size(fold->tiling, reach, at, i);
        place[i] = 0;
    }
    int64_t acc = tsi_tiling_offset(fold->tiling, at, fold->acc_step);
    struct tsi_fold_index index = {
        .first = fold->first + tsi_tiling_offset(fold->tiling, at, fold->order_step),
        .row_step = call.row_step,
        .column_step = call.column_step,
    };
    const unsigned char *from = x;
    const int64_t taken = call.rows * call.columns * fold->element_bytes;
    for (;;) {
        if (call.is_turned) {
            fold_turned(fold, &call, from, acc, &index);
        } else {
            fold_rows(fold, call.kernel, call.rows, call.columns, from, acc, &index);
        }
        from += taken;
        int i = call.outer - 1;
        for (; i >= 0; i--) {
            int64_t *const moved = tsi_tile_fold_is_folded(fold, i) ? &index.first : &acc;
            *moved += reach->step[i];
            if (++place[i] < size[i]) {
                break;
            }
            *moved -= reach->step[i] * size[i];
            place[i] = 0;
        }
        if (i < 0) {
            return;
        }
    }
}
