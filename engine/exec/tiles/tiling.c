// SPDX-License-Identifier: Apache-2.0
//
// A tile takes whole inner axes as long as they fit, and a block of the next one; axes outside are
// stepped through. So (1000000, 3) has tiles of hundreds of rows, and (1000, 1000000) tiles of a
// part of one row, and in a C-order chunk every tile is one span. Blocks are even: of 3000 elements
// a tile has 1500, not 2048 and then 952. What passes by a tile's registers must not push them out
// of the first-level cache, so a tile is the shorter the more inputs and registers there are. A sum
// of two inputs has none.
//
// An input that is dense along another axis than the last, such as a transposed one, would waste
// most of every cache line it brings in. If an input is, the tile is a rectangle with a side on
// that axis instead. Which axis an input is dense along is taken from the program, as if every
// chunk were in C order: where memory really lies must not change the order of additions.
//
// An operand's reach is found once a task, so that a load knows at each tile in how few spans its
// elements lie. Two axes of a box are one if the step of the outer is the inner's step times its
// size; the inner one must have its full size in every tile then, unless both steps are 0.

#include "engine/exec/tiles/tiling.h"

#include "engine/base/number.h"
#include "engine/program/sweep.h"

// Elements along the dense axis of an input that make good use of its cache lines.
#define DENSE_MIN 16
// The least elements of a row that is a tile by itself where rows are apart.
#define APART_ROW_MIN 256
// The side of a rectangle on the last axis, unless a short dense axis leaves room for more.
#define RECTANGLE_COLUMNS 64
// Tiles of long axes begin at multiples of this many elements of the chunk, for the sake of
// vectors.
#define ROUND_TO 16

// An even cut of `size` into blocks of at most `most`.
static int64_t
even_block(int64_t size, int64_t most)
{
    if (size <= most) {
        return size;
    }
    const int64_t count = (size + most - 1) / most;
    const int64_t block = (size + count - 1) / count;
    const int64_t rounded = (block + ROUND_TO - 1) / ROUND_TO * ROUND_TO;
    return block > ROUND_TO && rounded <= most ? rounded : block;
}

static void
choose_spans(struct tsi_tiling *tiling, int64_t elements)
{
    int64_t room = elements;
    for (int i = tiling->ndim - 1; i >= 0; i--) {
        tiling->block[i] = room == 0 ? 1 : even_block(tiling->size[i], room);
        room = tiling->block[i] == tiling->size[i] ? room / tiling->block[i] : 0;
    }
}

static void
choose_rectangle(struct tsi_tiling *tiling, int rows)
{
    const int columns = tiling->ndim - 1;
    for (int i = 0; i < tiling->ndim; i++) {
        tiling->block[i] = 1;
    }
    const int64_t widest =
        tsi_number_larger(RECTANGLE_COLUMNS, TSI_TILE_ELEMENTS / tiling->size[rows]);
    tiling->block[columns] = even_block(tiling->size[columns], widest);
    tiling->block[rows] =
        even_block(tiling->size[rows], TSI_TILE_ELEMENTS / tiling->block[columns]);
}

// The axis of the tiling along which an input is dense by the program, if it varies along the last
// one too; −1 if there is none.
static int
dense_axis(const struct tsi_run *run, const struct tsi_tiling *tiling,
           const struct tsi_input *input)
{
    const struct tsi_chunk_op *const source = &run->task->program->ops[input->op];
    const bool is_fortran = source->work == TSI_WORK_FILE && source->file.fortran_order;
    const int ndim = input->map.ndim;
    int dense = -1;
    bool has_last = false;
    for (int i = 0; i < ndim; i++) {
        const int axis = input->map.axis[is_fortran ? i : ndim - 1 - i].axis;
        if (axis < 0 || run->size[axis] <= 1) {
            continue;
        }
        for (int k = tiling->ndim - 1; k >= 0 && dense < 0; k--) {
            dense = tiling->axis[k] == axis ? k : -1;
        }
        has_last = has_last || tiling->axis[tiling->ndim - 1] == axis;
    }
    return has_last ? dense : -1;
}

// Finds the axes of which a tile has more than one index, after all blocks are chosen.
static void
find_box(struct tsi_tiling *tiling)
{
    tiling->box_ndim = 0;
    tiling->elements = 1;
    for (int i = 0; i < tiling->ndim; i++) {
        if (tiling->block[i] > 1) {
            tiling->box[tiling->box_ndim++] = i;
            tiling->elements *= tiling->block[i];
        }
    }
}

// Whether each input is broadcast along some axis, as in pairwise operations on points.
static bool
has_only_broadcasts(const struct tsi_run *run, const struct tsi_tiling *tiling)
{
    bool has = run->op->tile.source_count == 0;
    for (int i = 0; i < run->op->input_count && has; i++) {
        const struct tsi_index_map *const map = &run->op->inputs[i].map;
        int varying = 0;
        for (int k = 0; k < map->ndim; k++) {
            varying += map->axis[k].axis >= 0 && run->size[map->axis[k].axis] > 1 ? 1 : 0;
        }
        has = varying < tiling->ndim;
    }
    return has;
}

// A fold transposes tiles that have many rows and few columns. If the inputs have to be expanded
// anyway, the tile is computed in that layout from the start. The order of additions is the same.
static void
turn_short_axis(const struct tsi_run *run, struct tsi_tiling *tiling)
{
    const int rows = tiling->ndim - 2;
    const int columns = rows + 1;
    const uint32_t folded = run->op->tile.reduce.axes;
    if (run->op->tile.sink != TSI_SINK_REDUCE || tiling->box_ndim != 2 || tiling->box[0] != rows ||
        tiling->size[columns] > TSI_TILE_THIN_MAX ||
        (tiling->size[rows] - 1) % tiling->block[rows] + 1 < TSI_TILING_MANY_ROWS ||
        (folded >> tiling->axis[rows] & 1) == (folded >> tiling->axis[columns] & 1) ||
        !has_only_broadcasts(run, tiling)) {
        return;
    }
    const struct tsi_tiling plain = *tiling;
    for (int i = rows; i <= columns; i++) {
        tiling->axis[i] = plain.axis[rows + columns - i];
        tiling->size[i] = plain.size[rows + columns - i];
        tiling->block[i] = plain.block[rows + columns - i];
    }
}

void
tsi_tiling_choose(const struct tsi_run *run, struct tsi_tiling *tiling)
{
    tiling->ndim = 0;
    for (int i = 0; i < run->op->loop.ndim; i++) {
        if (run->size[i] > 1) {
            tiling->axis[tiling->ndim] = i;
            tiling->size[tiling->ndim++] = run->size[i];
        }
    }
    choose_spans(tiling, tsi_sweep_tile_elements(run->op));
    for (int i = 0; i < run->op->input_count && !tsi_sweep_is(run->op); i++) {
        const int dense = dense_axis(run, tiling, &run->op->inputs[i]);
        if (dense >= 0 && dense != tiling->ndim - 1 &&
            tiling->block[dense] < tsi_number_smaller(DENSE_MIN, tiling->size[dense])) {
            choose_rectangle(tiling, dense);
            break;
        }
    }
    find_box(tiling);
    turn_short_axis(run, tiling);
}

void
tsi_tiling_part_rows(struct tsi_tiling *tiling)
{
    const int last = tiling->ndim - 1;
    if (last < 0 || tiling->block[last] < APART_ROW_MIN ||
        tiling->block[last] < tiling->size[last]) {
        return;
    }
    for (int i = 0; i < last; i++) {
        tiling->block[i] = 1;
    }
    find_box(tiling);
}

static void
count_indices(const struct tsi_tiling *tiling, struct tsi_tile_at *at, int axis)
{
    const int64_t count =
        tsi_number_smaller(tiling->block[axis], tiling->size[axis] - at->at[axis]);
    if (count != at->count[axis]) {
        at->elements = at->elements / at->count[axis] * count;
        at->count[axis] = count;
        at->shape++;
    }
}

void
tsi_tiling_first(const struct tsi_tiling *tiling, uint32_t last, struct tsi_tile_at *at)
{
    int used = 0;
    for (int pass = 0; pass < 2; pass++) {
        for (int i = 0; i < tiling->ndim; i++) {
            const bool is_last = (last >> tiling->axis[i] & 1) != 0;
            if (is_last == (pass == 1)) {
                at->order[used++] = i;
            }
        }
    }
    for (int i = 0; i < tiling->ndim; i++) {
        at->at[i] = at->first[i] = 0;
        at->end[i] = tiling->size[i];
        at->count[i] = tiling->block[i];
    }
    at->elements = tiling->elements;
    at->shape = 0;
}

struct tsi_sections
tsi_tiling_divide(const struct tsi_tiling *tiling, uint32_t excluded, int64_t most)
{
    enum { ENOUGH = 8 };
    struct tsi_sections sections = {.count = 1};
    int64_t best = 1;
    for (int i = 0; i < tiling->ndim && best < tsi_number_smaller(most, ENOUGH); i++) {
        const int64_t tiles = (tiling->size[i] - 1) / tiling->block[i] + 1;
        if (tiles > best && (excluded >> tiling->axis[i] & 1) == 0) {
            const int64_t each = (tiles - 1) / most + 1;
            sections = (struct tsi_sections){(tiles - 1) / each + 1, i, each * tiling->block[i]};
            best = tiles;
        }
    }
    return sections;
}

void
tsi_tiling_limit(const struct tsi_tiling *tiling, const struct tsi_sections *sections,
                 int64_t index, struct tsi_tile_at *at)
{
    if (sections->count > 1) {
        const int axis = sections->axis;
        at->at[axis] = at->first[axis] = index * sections->length;
        at->end[axis] = tsi_number_smaller(at->at[axis] + sections->length, tiling->size[axis]);
        count_indices(tiling, at, axis);
    }
}

bool
tsi_tiling_next(const struct tsi_tiling *tiling, struct tsi_tile_at *at)
{
    for (int k = tiling->ndim - 1; k >= 0; k--) {
        const int axis = at->order[k];
        at->at[axis] += tiling->block[axis];
        if (at->at[axis] < at->end[axis]) {
            count_indices(tiling, at, axis);
            return true;
        }
        at->at[axis] = at->first[axis];
        count_indices(tiling, at, axis);
    }
    return false;
}

void
tsi_reach_make(const struct tsi_tiling *tiling, const int64_t *step, uint32_t border,
               struct tsi_reach *reach)
{
    int count = 0;
    for (int i = 0; i < tiling->box_ndim; i++) {
        const int inner = tiling->box[i];
        const int64_t inner_step = step[tiling->axis[inner]];
        bool is_one = false;
        if (i > 0) {
            const int outer = tiling->box[i - 1];
            const bool is_full = tiling->block[inner] == tiling->size[inner];
            const bool is_same_side =
                (border >> tiling->axis[outer] & 1) == (border >> tiling->axis[inner] & 1);
            const int64_t run_step = is_full ? inner_step * tiling->size[inner] : 0;
            is_one =
                is_same_side && reach->step[count - 1] == run_step && (is_full || inner_step == 0);
        }
        if (is_one) {
            reach->step[count - 1] = inner_step;
            continue;
        }
        reach->first[count] = i;
        reach->step[count++] = inner_step;
    }
    reach->ndim = count;
    reach->first[count] = tiling->box_ndim;
}
