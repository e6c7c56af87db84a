// SPDX-License-Identifier: Apache-2.0
//
// Each axis that has several chunks is tried as the slowest one, and a rehearsal judges the result.
// All candidates are tried together, so many variables take no more rehearsals than one.

#include "engine/plan/leaders.h"

#include <math.h>

#include "engine/base/memory.h"
#include "engine/base/number.h"

enum {
    // A pile matters if it has this many bytes, or this part of the memory.
    PILE_BYTES_MIN = 256 << 20,
    PILE_ROOM_PART = 8,
    // Candidates hold at least this part of the largest pile.
    MINOR_PART = 4,
};

// Another order must leave at most this share of all piles.
static const double left_share = 0.6;

// Returns the number of axes with several chunks, and lists them in `axes`.
static int
list_chunked_axes(const struct tsi_grid *grid, int axes[TESS_NDIM_MAX])
{
    int count = 0;
    for (int a = 0; a < grid->ndim; a++) {
        if (grid->axis[a].count > 1) {
            axes[count++] = a;
        }
    }
    return count;
}

static double
sum_piles(const struct tsi_program *program, const struct tsi_rehearsal *rehearsal)
{
    double bytes = 0;
    for (int i = 0; i < program->op_count; i++) {
        bytes += rehearsal->ops[i].held_bytes;
    }
    return bytes;
}

// Fills `is_candidate`, and returns the number of orders to try. `is_candidate` begins as true for
// the operations that are persisted, whose piles no order can shrink.
static int
find_candidates(const struct tsi_program *program, const struct tsi_rehearsal *rehearsal,
                double room_bytes, bool *is_candidate)
{
    double least_bytes = fmin(PILE_BYTES_MIN, room_bytes / PILE_ROOM_PART);
    for (int i = 0; i < program->op_count; i++) {
        is_candidate[i] = !is_candidate[i] && tsi_chunk_op_is_computed(&program->ops[i]);
        if (is_candidate[i]) {
            least_bytes = fmax(least_bytes, rehearsal->ops[i].held_bytes / MINOR_PART);
        }
    }
    int orders = 0;
    for (int i = 0; i < program->op_count; i++) {
        int axes[TESS_NDIM_MAX];
        const int count = list_chunked_axes(&program->ops[i].loop, axes);
        is_candidate[i] = is_candidate[i] && count > 1 && !program->ops[i].leads &&
                          rehearsal->ops[i].inputs.drives &&
                          rehearsal->ops[i].held_bytes >= least_bytes;
        orders = is_candidate[i] ? (int)tsi_number_larger(orders, count) : orders;
    }
    return orders;
}

// `order` counts the axes that have several chunks. With −1, no candidate leads.
static void
set_order(struct tsi_program *program, const bool *is_candidate, int order)
{
    for (int i = 0; i < program->op_count; i++) {
        struct tsi_chunk_op *op = &program->ops[i];
        if (is_candidate[i]) {
            int axes[TESS_NDIM_MAX];
            const int count = list_chunked_axes(&op->loop, axes);
            op->leads = order >= 0 && order < count;
            op->slowest_axis = op->leads ? (uint8_t)axes[order] : 0;
        }
    }
}

bool
tsi_leaders_choose(struct tsi_program *program, double room_bytes, struct tsi_rehearsal *rehearsal)
{
    bool *is_candidate = tsi_calloc((size_t)program->op_count, sizeof *is_candidate);
    if (is_candidate == NULL) {
        return false;
    }
    for (int i = 0; i < program->target_count; i++) {
        is_candidate[program->targets[i].op] = program->targets[i].mode == TSI_TARGET_KEEP;
    }
    const int orders = find_candidates(program, rehearsal, room_bytes, is_candidate);
    const double most_bytes = left_share * sum_piles(program, rehearsal);
    int best = -1;
    bool has_memory = true;
    for (int order = 0; order < orders && has_memory; order++) {
        struct tsi_rehearsal attempt;
        set_order(program, is_candidate, order);
        has_memory = tsi_rehearse(program, room_bytes, &attempt);
        const uint64_t steps = rehearsal->steps + attempt.steps;
        if (has_memory && attempt.peak_bytes < rehearsal->peak_bytes &&
            sum_piles(program, &attempt) <= most_bytes) {
            const struct tsi_rehearsal worse = *rehearsal;
            *rehearsal = attempt;
            attempt = worse;
            best = order;
        }
        rehearsal->steps = steps;
        tsi_free(attempt.ops);
    }
    set_order(program, is_candidate, best);
    tsi_free(is_candidate);
    return has_memory;
}
