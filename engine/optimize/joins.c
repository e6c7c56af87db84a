// SPDX-License-Identifier: Apache-2.0
//
// Lets tile programs read the parts of a join where they are, as they read views.
//
// A join that is a call hands on chunks that already exist, but it has to copy slices, constants
// and the caller's memory first. If those are at least half of it, the call becomes a JOIN node
// (node.h). Each part is then a view that is extended over the whole join, and that counts only
// where it stays inside its operand. That is exact for a slice that reaches the end of its operand
// wherever it has a neighbour, as the slices of `roll` do. Any other part is stored first.

#include "engine/graph/constructors/view.h"
#include "engine/optimize/join_calls.h"

#include <stdckdint.h>

// Every task looks at all parts, and each of them takes an input of a tile program.
enum { PIECES_MAX = 12 };

struct piece {
    struct tess_array *base;
    struct tsi_node_view view;
};

struct fusion {
    int count;
    struct piece pieces[PIECES_MAX];
    bool has_constant;
    struct tsi_scalar constant;
};

// Where a part lies in its join.
struct position {
    const struct tsi_grid *grid; // of the join
    int axis;
    int64_t start;
    int64_t end;
};

// The indices below `size` for which `view` stays inside axis `a` of `base`: `*first` to `*end`.
static void
find_inside(const struct piece *piece, int a, int64_t size, int64_t *first, int64_t *end)
{
    const struct tsi_map_axis rule = {.offset = piece->view.offset[a],
                                      .stride =
                                          piece->view.axis[a] >= 0 ? piece->view.stride[a] : 0};
    tsi_map_axis_clip(&rule, 0, size, piece->base->grid.axis[a].size, first, end);
}

// Moves a piece of a part to its place in the join. False if it would then cover other parts too.
// `*is_empty` is set if it covers nothing.
static bool
extend(struct piece *piece, const struct position *position, bool *is_empty)
{
    bool is_exact = false;
    *is_empty = false;
    for (int a = 0; a < piece->base->grid.ndim; a++) {
        const int axis = piece->view.axis[a];
        int64_t first = 0;
        int64_t end = 0;
        int64_t reach = 0;
        if (axis == position->axis) {
            if (ckd_mul(&reach, piece->view.stride[a], position->grid->axis[axis].size) ||
                reach > TSI_MAP_NUMBER_MAX / 4 || reach < -TSI_MAP_NUMBER_MAX / 4) {
                return false;
            }
            piece->view.offset[a] -= piece->view.stride[a] * position->start;
        }
        find_inside(piece, a, axis >= 0 ? position->grid->axis[axis].size : 1, &first, &end);
        *is_empty = *is_empty || first >= end;
        is_exact = is_exact ||
                   (axis == position->axis && first >= position->start && end <= position->end);
    }
    return is_exact || *is_empty;
}

static bool
add_piece(struct fusion *fusion, struct piece piece, const struct position *position)
{
    bool is_empty = false;
    const bool is_file = piece.base->kind == TSI_NODE_FILE && !piece.base->kept;
    if (is_file || fusion->count == PIECES_MAX || !extend(&piece, position, &is_empty)) {
        return false;
    }
    fusion->pieces[fusion->count] = piece;
    fusion->count += !is_empty;
    return true;
}

static bool
add_constant(struct fusion *fusion, struct tsi_scalar constant)
{
    const bool agrees = !fusion->has_constant || fusion->constant.bits == constant.bits;
    fusion->has_constant = true;
    fusion->constant = constant;
    return agrees;
}

// Adds the pieces of a JOIN that is seen through `view`.
static bool
add_join(struct fusion *fusion, const struct tess_array *join, const struct tsi_node_view *view,
         const struct position *position)
{
    bool fits = !join->join.has_constant || add_constant(fusion, join->join.constant);
    for (int i = 0; i < join->operand_count && fits; i++) {
        const struct tess_array *inner = join->operand[i];
        const struct piece piece = {
            inner->operand[0], tsi_view_compose(&inner->view, inner->operand[0]->grid.ndim, view)};
        fits = add_piece(fusion, piece, position);
    }
    return fits;
}

// Adds a part so that it need not be stored. If that is not possible, nothing changes.
static bool
add_in_place(struct fusion *fusion, struct tess_array *part, const struct position *position)
{
    const bool is_view = part->kind == TSI_NODE_VIEW && !part->kept;
    const struct piece piece = {is_view ? part->operand[0] : part,
                                is_view ? part->view : tsi_view_identity(part->grid.ndim)};
    const enum tsi_node_kind kind = piece.base->kept ? TSI_NODE_ATTACHED : piece.base->kind;
    struct fusion more = *fusion;
    bool fits = false;
    if (kind == TSI_NODE_CONST) {
        fits = add_constant(&more, piece.base->constant);
    } else if (kind == TSI_NODE_JOIN) {
        fits = add_join(&more, piece.base, &piece.view, position);
    } else if (is_view || kind == TSI_NODE_MEMORY) {
        fits = add_piece(&more, piece, position);
    }
    if (fits) {
        *fusion = more;
    }
    return fits;
}

static struct tess_array *
make_join(struct tsi_rewrite *rewrite, const struct tess_array *x, const struct fusion *fusion)
{
    struct tess_array *views[PIECES_MAX];
    struct tess_array draft = {
        .name = x->name, .kind = TSI_NODE_VIEW, .dtype = x->dtype, .grid = x->grid};
    draft.operand_count = 1;
    for (int i = 0; i < fusion->count; i++) {
        draft.operand = &fusion->pieces[i].base;
        draft.view = fusion->pieces[i].view;
        views[i] = tsi_rewrite_node(rewrite, x, &draft);
    }
    draft.kind = TSI_NODE_JOIN;
    draft.operand_count = fusion->count;
    draft.operand = views;
    draft.join = (struct tsi_node_join){fusion->has_constant, fusion->constant};
    return tsi_rewrite_node(rewrite, x, &draft);
}

static struct tess_array *
fuse(struct tsi_rewrite *rewrite, struct tess_array *x)
{
    const int axis = x->operand_count <= PIECES_MAX ? tsi_join_calls_axis(rewrite, x) : -1;
    if (axis < 0 || tsi_node_count(x) == 0) {
        return NULL;
    }
    struct fusion fusion = {0};
    struct position position = {&x->grid, axis, 0, 0};
    int64_t saved = 0;
    for (int i = 0; i < x->operand_count; i++) {
        struct tess_array *part = tsi_rewrite_result(rewrite, x->operand[i]);
        const struct piece stored = {part, tsi_view_identity(part->grid.ndim)};
        position.start = position.end;
        position.end += part->grid.axis[axis].size;
        if (add_in_place(&fusion, part, &position)) {
            saved += position.end - position.start;
        } else if (!add_piece(&fusion, stored, &position)) {
            return NULL;
        }
    }
    return saved >= position.end - saved ? make_join(rewrite, x, &fusion) : NULL;
}

void
tsi_pass_joins(struct tsi_rewrite *rewrite)
{
    tsi_rewrite_apply_to(rewrite, TSI_HAS(CALL), fuse);
}
