// SPDX-License-Identifier: Apache-2.0
//
// Each axis that has several chunks is tried as the slowest one, and a rehearsal judges the result.
// All piles are tried together, so many variables take no more rehearsals than one.
//
// A leader asks for its inputs, but reaches its readers only as far as they become due. The nearest
// possible leader of the last pile in a stream is therefore tried first. The earliest one is needed
// for scans, whose segments are operations of their own.
//
// An array with a single chunked axis has only one order. It still gains from leading if a reader
// takes only some of its chunks, since the other readers would wait for the rest.

#include "engine/plan/leaders.h"

#include <math.h>

#include "engine/base/memory.h"
#include "engine/base/threshold.h"

enum {
    // A pile matters if it has this many bytes, or this part of the memory. A quarter of those
    // bytes
    // is enough if the pile is also that part of the peak.
    PILE_BYTES_MIN = 256 << 20,
    PILE_ROOM_PART = 8,
    // It must also have this part of the bytes of the largest one.
    MINOR_PART = 4,
};

// Another order must leave at most this share of all piles.
static const double left_share = 0.6;

// The bits of an operation's roles: the two kinds of leaders, and an input of a later pile.
enum role { NEAREST = 1, EARLIEST = 2, FEEDER = 4 };

struct search {
    struct tsi_program *program;
    struct tsi_rehearsal *best;
    double room_bytes;
    uint8_t *roles;
    int order_count;
    bool has_earliest; // that is not also the nearest
};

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

static bool
is_persisted(const struct tsi_program *program, int op)
{
    for (int i = 0; i < program->target_count; i++) {
        if (program->targets[i].op == op) {
            return program->targets[i].mode == TSI_TARGET_KEEP;
        }
    }
    return program->ops[op].work == TSI_WORK_KEPT;
}

// Returns the largest stream of an operation, or −1 if it has none.
static int
find_main_stream(const struct search *search, int op)
{
    const struct tsi_rehearsal_op *seen = search->best->ops;
    int found = -1;
    for (int k = 0; k < search->program->ops[op].input_count; k++) {
        const int source = search->program->ops[op].inputs[k].op;
        if ((seen[op].inputs.streams >> k & 1) != 0 &&
            (found < 0 || seen[source].made_bytes > seen[found].made_bytes)) {
            found = source;
        }
    }
    return found;
}

// Goes from a pile to its source.
static void
mark_leaders(struct search *search, int pile)
{
    int nearest = -1;
    int earliest = -1;
    int line = -1; // a source with a single chunked axis
    for (int at = pile; at >= 0; at = find_main_stream(search, at)) {
        const struct tsi_chunk_op *op = &search->program->ops[at];
        if (op->leads) {
            return;
        }
        int axes[TESS_NDIM_MAX];
        const int count = list_chunked_axes(&op->loop, axes);
        const bool may_lead = search->best->ops[at].inputs.drives && tsi_chunk_op_is_computed(op);
        line = may_lead && count == 1 && op->input_count == 0 ? at : line;
        if (may_lead && count > 1) {
            nearest = nearest < 0 ? at : nearest;
            earliest = at;
            search->order_count = count > search->order_count ? count : search->order_count;
        }
    }
    if (nearest < 0 && line >= 0) {
        search->roles[line] |= NEAREST | EARLIEST;
        search->order_count = search->order_count > 0 ? search->order_count : 1;
    }
    if (nearest >= 0) {
        search->roles[nearest] |= (search->roles[pile] & FEEDER) == 0 ? NEAREST : 0;
        search->roles[earliest] |= EARLIEST;
        search->has_earliest = search->has_earliest || (search->roles[earliest] & NEAREST) == 0;
    }
}

static void
mark_candidates(struct search *search)
{
    const struct tsi_program *program = search->program;
    const struct tsi_rehearsal_op *seen = search->best->ops;
    const double large_bytes = (double)tsi_threshold(PILE_BYTES_MIN);
    const double notable_bytes = fmax(large_bytes / 4, search->best->peak_bytes / PILE_ROOM_PART);
    double least_bytes =
        fmin(fmin(large_bytes, notable_bytes), search->room_bytes / PILE_ROOM_PART);
    for (int i = 0; i < program->op_count; i++) {
        if (seen[i].held_bytes / MINOR_PART > least_bytes && !is_persisted(program, i)) {
            least_bytes = seen[i].held_bytes / MINOR_PART;
        }
    }
    for (int i = program->op_count - 1; i >= 0; i--) {
        if (seen[i].held_bytes >= least_bytes && !is_persisted(program, i)) {
            mark_leaders(search, i);
        }
        const bool feeds = (search->roles[i] & (NEAREST | FEEDER)) != 0;
        for (int k = 0; k < program->ops[i].input_count && feeds; k++) {
            search->roles[program->ops[i].inputs[k].op] |= FEEDER;
        }
    }
}

// Lets the candidates with any of `roles` lead. `order` counts the axes that have several chunks.
static void
set_order(const struct search *search, int roles, int order)
{
    for (int i = 0; i < search->program->op_count; i++) {
        struct tsi_chunk_op *op = &search->program->ops[i];
        if ((search->roles[i] & (NEAREST | EARLIEST)) != 0) {
            int axes[TESS_NDIM_MAX];
            op->leads =
                (search->roles[i] & roles) != 0 && order < list_chunked_axes(&op->loop, axes);
            op->slowest_axis = op->leads ? (uint8_t)axes[order] : 0;
        }
    }
}

// Leaves the best order in the program. Returns false when memory is out.
static bool
try_orders(const struct search *search)
{
    struct tsi_rehearsal *best = search->best;
    const double most_bytes = left_share * sum_piles(search->program, best);
    int best_role = 0;
    int best_order = 0;
    bool has_memory = true;
    for (int i = 0; i < (1 + search->has_earliest) * search->order_count && has_memory; i++) {
        const int role = i < search->order_count ? NEAREST : EARLIEST;
        struct tsi_rehearsal attempt;
        set_order(search, role, i % search->order_count);
        has_memory =
            tsi_rehearse_below(search->program, search->room_bytes, best->peak_bytes, &attempt);
        const uint64_t steps = best->steps + attempt.steps;
        if (has_memory && attempt.peak_bytes < best->peak_bytes &&
            sum_piles(search->program, &attempt) <= most_bytes) {
            const struct tsi_rehearsal worse = *best;
            *best = attempt;
            attempt = worse;
            best_role = role;
            best_order = i % search->order_count;
        }
        best->steps = steps;
        tsi_free(attempt.ops);
    }
    set_order(search, best_role, best_order);
    return has_memory;
}

bool
tsi_leaders_choose(struct tsi_program *program, double room_bytes, struct tsi_rehearsal *rehearsal)
{
    struct search search = {program, rehearsal, room_bytes,
                            .roles = tsi_calloc((size_t)program->op_count, sizeof *search.roles)};
    if (search.roles == NULL) {
        return false;
    }
    mark_candidates(&search);
    const bool has_memory = try_orders(&search);
    tsi_free(search.roles);
    return has_memory;
}
