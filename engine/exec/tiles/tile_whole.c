// SPDX-License-Identifier: Apache-2.0
//
// Tiles exist to keep intermediate values in the cache. A program that is one routine has none, so
// it runs row by row, straight from its inputs to its output. Each input must be dense or constant
// along the last axis. This also needs much less set-up than a pipeline, which matters for small
// boxes.

#include "engine/exec/tiles/tile_whole.h"

#include "engine/base/number.h"
#include "engine/codegen/codegen.h"
#include "engine/exec/pipeline/pipeline.h"
#include "engine/exec/threads/share.h"

enum {
    // A pipeline is faster for shorter rows, which it gathers, and prefetches if they are not
    // cached.
    CACHED_COLUMNS_MIN = 16,
    COLUMNS_MIN = 256,
    FEW_ROWS = 64,
    // The elements between two checks for cancellation.
    SPAN_MAX = 8192,
};

struct whole {
    struct tsi_formula formula;
    const struct tsi_routine *routine;
    int64_t steps;
    int count; // of the arguments
    struct tsi_x86_argument arguments[TSI_FORMULA_TERMS_MAX];
    const int64_t *strides[TSI_FORMULA_TERMS_MAX];
};

static void
add_argument(struct whole *whole, const void *address, const int64_t *stride)
{
    whole->arguments[whole->count].address = address;
    whole->strides[whole->count++] = stride;
}

// Completes the term of a load or a constant. Returns false if a routine cannot read it.
static bool
add_input(const struct tsi_run *run, const struct tsi_operand *views,
          const struct tsi_tile_instruction *instruction, struct whole *whole,
          struct tsi_formula_term *term)
{
    static const int64_t no_strides[TESS_NDIM_MAX];
    const int64_t bytes = (int64_t)tess_dtype_bytes((tess_dtype)instruction->dtype);
    const int operand = instruction->operand;
    if (instruction->code == TSI_TILE_CONST) {
        add_argument(whole, &run->op->tile.constants[operand], no_strides);
    } else if (instruction->code == TSI_TILE_LOAD && views[operand].pieces == NULL &&
               !views[operand].swapped) {
        add_argument(whole, views[operand].data, views[operand].stride);
    } else {
        return false;
    }
    const int64_t step = whole->strides[whole->count - 1][run->op->loop.ndim - 1];
    bool is_constant = true;
    for (int a = 0; a < run->op->loop.ndim; a++) {
        is_constant = is_constant && whole->strides[whole->count - 1][a] == 0;
    }
    term->kind = is_constant ? TSI_FORMULA_CONSTANT : step == 0 ? TSI_FORMULA_SCALAR : term->kind;
    return step == bytes || step == 0;
}

static bool
draft_formula(const struct tsi_run *run, const struct tsi_operand *views, bool is_cached,
              struct whole *whole)
{
    const struct tsi_tile *const tile = &run->op->tile;
    uint8_t writer[TSI_TILE_REGISTERS_MAX] = {0};
    whole->formula.count = tile->instruction_count;
    whole->formula.copies_saved = 0;
    whole->formula.is_reduced = false;
    whole->count = 0;
    int width = 0;
    for (int i = 0; i < tile->instruction_count; i++) {
        const struct tsi_tile_instruction *const instruction = &tile->instructions[i];
        const int arity = tsi_tile_arity(instruction);
        struct tsi_formula_term term = {.kind = is_cached ? TSI_FORMULA_SPAN : TSI_FORMULA_STREAM};
        const bool is_last = i == tile->instruction_count - 1;
        if (arity > 0 ? !tsi_pipeline_make_term(instruction, &width, &term)
                      : is_last || !add_input(run, views, instruction, whole, &term)) {
            return false;
        }
        for (int k = 0; k < arity; k++) {
            term.in[k] = writer[instruction->in[k]];
        }
        term.dtype = (uint8_t)tsi_pipeline_dtype(tile, i);
        term.is_output = is_last;
        whole->formula.terms[i] = term;
        writer[instruction->out] = (uint8_t)i;
    }
    // An input that nothing reads may be wider than the operations.
    return width == 0 || width == 4 || width == tsi_formula_lane_bytes(&whole->formula);
}

// Joins the last axes into rows of `*columns` elements, and returns the number of the other axes.
static int
join_axes(const struct tsi_run *run, const struct whole *whole, int64_t *columns)
{
    const int last = run->op->loop.ndim - 1;
    *columns = run->size[last];
    for (int axis = last - 1; axis >= 0; axis--) {
        for (int k = 0; k < whole->count && run->size[axis] > 1; k++) {
            if (whole->strides[k][axis] != whole->strides[k][last] * *columns) {
                return axis + 1;
            }
        }
        *columns *= run->size[axis];
    }
    return 0;
}

static void
advance(struct whole *whole, int axis, int64_t indices)
{
    for (int k = 0; k < whole->count && indices != 0; k++) {
        whole->arguments[k].address =
            (const unsigned char *)whole->arguments[k].address + indices * whole->strides[k][axis];
    }
}

// Computes `rows` along `axis`, or one row if that is −1, from the current addresses on.
static tess_status
run_plane(const struct tsi_run *run, const struct tsi_routine *routine, struct whole *whole,
          int axis, int64_t columns)
{
    const int last = run->op->loop.ndim - 1;
    const int64_t rows = axis < 0 ? 1 : run->size[axis];
    const int64_t batch = columns > SPAN_MAX / 2 ? 1 : SPAN_MAX / columns;
    struct tsi_routine_box box = {.planes = 1, .is_apart = true};
    for (int k = 0; k < whole->count; k++) {
        whole->arguments[k] = tsi_routine_argument(&box, whole->arguments[k].address,
                                                   axis < 0 ? 0 : whole->strides[k][axis], 0);
        whole->arguments[k].ahead = routine->ahead_bytes;
    }
    for (int64_t row = 0, column = 0;;) {
        const tess_status status = tsi_run_check(run);
        if (status != TESS_OK) {
            return status;
        }
        box.rows = tsi_number_smaller(rows - row, batch);
        box.columns = tsi_number_smaller(columns - column, SPAN_MAX);
        tsi_routine_run(routine, &box, whole->arguments);
        const int64_t next = columns - column > SPAN_MAX ? column + SPAN_MAX : 0;
        advance(whole, last, next - column);
        column = next;
        if (column == 0 && row + box.rows == rows) {
            advance(whole, axis, -row);
            return TESS_OK;
        }
        advance(whole, axis, column == 0 ? box.rows : 0);
        row += column == 0 ? box.rows : 0;
    }
}

// The last of the `outer` axes has the rows of a plane.
static tess_status
run_planes(const struct tsi_run *run, const struct tsi_routine *routine, struct whole *whole,
           int outer, int64_t columns)
{
    int64_t at[TESS_NDIM_MAX] = {0};
    tess_status status;
    while ((status = run_plane(run, routine, whole, outer - 1, columns)) == TESS_OK) {
        int axis = outer - 2;
        for (; axis >= 0 && ++at[axis] == run->size[axis]; axis--) {
            advance(whole, axis, 1 - at[axis]);
            at[axis] = 0;
        }
        if (axis < 0) {
            break;
        }
        advance(whole, axis, 1);
    }
    return status;
}

static tess_status
run_step(struct tsi_run *run, void *context, int64_t index)
{
    struct whole whole = *(const struct whole *)context;
    int64_t first = 0;
    int64_t columns = 0;
    const int axis = tsi_share_limit(run, index, whole.steps, &first);
    advance(&whole, axis, first);
    const int outer = join_axes(run, &whole, &columns);
    return run->elements > 0 ? run_planes(run, whole.routine, &whole, outer, columns) : TESS_OK;
}

tess_status
tsi_tile_whole_store(struct tsi_run *run, const struct tsi_operand *views, void *out,
                     const int64_t *stride, bool is_cached, int64_t steps, bool *is_done)
{
    const int count = run->op->tile.instruction_count;
    const int last = run->op->loop.ndim - 1;
    // A narrow box at the edge of a band counts as a row, so that it shares the routine of the
    // band.
    const int64_t elements =
        last < 1
            ? run->elements
            : tsi_number_larger(run->elements, tsi_axis_chunk_size_max(&run->op->loop.axis[last]));
    struct whole whole;
    int64_t columns = 0;
    *is_done = false;
    if (last < 0 || count > TSI_FORMULA_TERMS_MAX || !tsi_codegen_is_wanted(elements) ||
        stride[last] != (int64_t)tess_dtype_bytes(tsi_pipeline_dtype(&run->op->tile, count - 1)) ||
        !draft_formula(run, views, is_cached, &whole)) {
        return TESS_OK;
    }
    add_argument(&whole, out, stride);
    const int outer = join_axes(run, &whole, &columns);
    if (columns < tsi_number_larger(count, is_cached ? CACHED_COLUMNS_MIN : COLUMNS_MIN) &&
        run->elements > FEW_ROWS * columns) {
        return TESS_OK;
    }
    const bool is_fixed = steps == 1 && run->elements > FEW_ROWS * columns;
    tsi_formula_fix_columns(&whole.formula, is_fixed ? columns : 0);
    whole.routine = tsi_codegen_find(&whole.formula, elements);
    whole.steps = steps;
    *is_done = whole.routine != NULL;
    if (whole.routine == NULL) {
        return TESS_OK;
    }
    return steps == 1 ? run_planes(run, whole.routine, &whole, outer, columns)
                      : tsi_share_run(run, steps, run_step, &whole);
}
