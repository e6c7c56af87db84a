// SPDX-License-Identifier: Apache-2.0
//
// An operation belongs to a target if no other target needs it. The inputs that such operations
// take from shared ones count as late, so the round copies them as far as that is allowed.

#include "engine/plan/turns.h"

#include <string.h>

#include "engine/base/memory.h"

enum { UNUSED, SHARED, FIRST_TARGET };

struct share {
    int owner;
    // If it is a target, of all its operations:
    double held_bytes;
    bool reads_shared;
};

static void
claim(struct share *share, int owner)
{
    share->owner = share->owner == UNUSED || share->owner == owner ? owner : SHARED;
}

static void
find_owners(const struct tsi_program *program, struct share *shares)
{
    for (int i = 0; i < program->target_count; i++) {
        claim(&shares[program->targets[i].op], FIRST_TARGET + program->targets[i].op);
    }
    for (int i = program->op_count - 1; i >= 0; i--) {
        for (int k = 0; k < program->ops[i].input_count && shares[i].owner != UNUSED; k++) {
            claim(&shares[program->ops[i].inputs[k].op], shares[i].owner);
        }
    }
}

// The streams that an operation reads from shared ones, one bit each.
static uint64_t
find_shared_streams(const struct tsi_round *round, const struct share *shares, int op)
{
    const struct tsi_chunk_op *reader = &round->program->ops[op];
    uint64_t inputs = 0;
    for (int k = 0; k < reader->input_count; k++) {
        inputs |= (uint64_t)(shares[reader->inputs[k].op].owner == SHARED) << k;
    }
    return inputs & round->rehearsal.ops[op].inputs.streams;
}

// Returns UNUSED if no target shares a stream.
static int
choose_owner(const struct tsi_round *round, struct share *shares)
{
    const int count = round->program->op_count;
    for (int i = 0; i < count; i++) {
        if (shares[i].owner >= FIRST_TARGET) {
            struct share *target = &shares[shares[i].owner - FIRST_TARGET];
            target->held_bytes += round->rehearsal.ops[i].held_bytes;
            target->reads_shared |= find_shared_streams(round, shares, i) != 0;
        }
    }
    int best = -1;
    for (int i = 0; i < count; i++) {
        if (shares[i].reads_shared &&
            (best < 0 || shares[i].held_bytes > shares[best].held_bytes)) {
            best = i;
        }
    }
    return best < 0 ? UNUSED : FIRST_TARGET + best;
}

static void
mark_late(struct tsi_round *round, const struct share *shares, int owner)
{
    const int count = round->program->op_count;
    for (int i = 0; i < count; i++) {
        round->rehearsal.ops[i].late_inputs =
            shares[i].owner == owner ? find_shared_streams(round, shares, i) : 0;
    }
    memset(round->choices, 0, (size_t)count * sizeof *round->choices);
    tsi_round_classify_readers(round);
    for (int i = 0; i < count; i++) {
        round->choices[i].has_early_reader = round->choices[i].has_late_reader;
    }
}

bool
tsi_turns_add_copies(struct tsi_round *round, struct tsi_program *next)
{
    struct share *shares = tsi_calloc((size_t)round->program->op_count, sizeof *shares);
    if (shares == NULL) {
        return false;
    }
    find_owners(round->program, shares);
    const int owner = choose_owner(round, shares);
    if (owner != UNUSED) {
        mark_late(round, shares, owner);
    }
    tsi_free(shares);
    return owner == UNUSED || tsi_round_add_copies(round, next);
}
