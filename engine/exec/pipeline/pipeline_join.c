// SPDX-License-Identifier: Apache-2.0
//
// Joins. Most tiles lie in one chunk of one input, and stay there if they are an aligned span. All
// others are put together: each input copies what it has of the tile, and the rest is the constant.

#include "engine/exec/pipeline/pipeline_step.h"

struct tsi_join {
    int count;
    int recent; // the part that last had a whole tile
    struct part {
        struct tsi_piece piece;
        struct tsi_reach reach;    // of the chunk that the piece is in
        struct tsi_tile_at inside; // what it has of the current tile
    } parts[];
};

tess_status
tsi_pipeline_join_begin(struct tsi_run *run, const struct tsi_tiling *tiling,
                        const struct tsi_operand *views,
                        const struct tsi_tile_instruction *instruction, struct tsi_step *step)
{
    void *memory = NULL;
    const tess_status status = tsi_run_take(
        run, sizeof(struct tsi_join) + instruction->from * sizeof(struct part), &memory);
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_join *const join = memory;
    join->count = 0;
    join->recent = 0;
    for (int i = 0; i < instruction->from; i++) {
        const struct tsi_pieces *const pieces = views[instruction->operand + i].pieces;
        if (pieces != NULL) {
            struct part *const part = &join->parts[join->count++];
            tsi_piece_first(pieces, &part->piece);
            tsi_reach_make(tiling, part->piece.stride, 0, &part->reach);
        }
    }
    step->join = join;
    step->constant = run->op->tile.constants[instruction->in[0]];
    return TESS_OK;
}

// Finds what `part` has of the tile. Returns where that is if it is in one chunk, else NULL.
static const unsigned char *
find(struct part *part, const struct tsi_tiling *tiling, const struct tsi_tile_at *inside)
{
    bool is_other = false;
    const unsigned char *const data = tsi_piece_find(&part->piece, tiling, inside, &is_other);
    if (is_other) {
        tsi_reach_make(tiling, part->piece.stride, 0, &part->reach);
    }
    return data;
}

static bool
is_aligned_span(const struct part *part, const unsigned char *data, int64_t bytes)
{
    const struct tsi_reach *const reach = &part->reach;
    return data != NULL && (uintptr_t)data % (uintptr_t)bytes == 0 &&
           (reach->ndim == 0 || (reach->ndim == 1 && reach->step[0] == bytes));
}

// Removes `part` from the box `rest`, if what remains is a box.
static void
shrink_rest(int ndim, struct tsi_tile_at *rest, const struct tsi_tile_at *part)
{
    int axis = -1;
    for (int i = 0; i < ndim; i++) {
        if (part->at[i] > rest->at[i] ||
            part->at[i] + part->count[i] < rest->at[i] + rest->count[i]) {
            if (axis >= 0) {
                return;
            }
            axis = i;
        }
    }
    if (axis < 0) {
        rest->elements = 0;
    } else if (part->at[axis] == rest->at[axis]) {
        rest->at[axis] += part->count[axis];
        rest->count[axis] -= part->count[axis];
    } else if (part->at[axis] + part->count[axis] == rest->at[axis] + rest->count[axis]) {
        rest->count[axis] -= part->count[axis];
    }
}

// Writes the constant to a span that contains all elements of the tile that no part has.
static void
fill_rest(const struct tsi_tiling *tiling, const struct tsi_tile_at *at,
          const struct tsi_step *step, unsigned char *out)
{
    struct tsi_tile_at rest = *at;
    int64_t first = 0;
    int64_t last = 0;
    for (int i = 0; i < step->join->count; i++) {
        if (step->join->parts[i].inside.elements > 0) {
            shrink_rest(tiling->ndim, &rest, &step->join->parts[i].inside);
        }
    }
    for (int i = 0; i < tiling->ndim; i++) {
        first = first * at->count[i] + rest.at[i] - at->at[i];
        last = last * at->count[i] + rest.at[i] - at->at[i] + rest.count[i] - 1;
    }
    if (rest.elements > 0) {
        tsi_kernel_fill(last + 1 - first, out + first * step->bytes, step->bytes, step->constant);
    }
}

// Returns the part that has the whole tile. If there is none, all parts know what they have of it.
static struct part *
clip_parts(const struct tsi_tiling *tiling, const struct tsi_tile_at *at, struct tsi_join *join)
{
    for (int i = 0, k = join->recent; i < join->count; i++, k = k + 1 < join->count ? k + 1 : 0) {
        struct part *const part = &join->parts[k];
        if (!tsi_pieces_clip(part->piece.pieces, tiling, at, &part->inside)) {
            part->inside.elements = 0;
        } else if (part->inside.elements == at->elements) {
            join->recent = k;
            return part;
        }
    }
    return NULL;
}

void
tsi_pipeline_join(const struct tsi_tiling *tiling, const struct tsi_tile_at *at,
                  struct tsi_step *step, void *out)
{
    struct part *const whole = clip_parts(tiling, at, step->join);
    step->value = out;
    if (whole != NULL) {
        const unsigned char *const data = find(whole, tiling, at);
        if (!step->is_direct && is_aligned_span(whole, data, step->bytes)) {
            step->value = data;
        } else {
            tsi_piece_gather(&whole->piece, tiling, at, at, out);
        }
        return;
    }
    fill_rest(tiling, at, step, out);
    for (int i = 0; i < step->join->count; i++) {
        struct part *const part = &step->join->parts[i];
        if (part->inside.elements > 0) {
            (void)find(part, tiling, &part->inside);
            tsi_piece_gather(&part->piece, tiling, at, &part->inside, out);
        }
    }
}
