// SPDX-License-Identifier: Apache-2.0
//
// One round of the division into passes (passes.h). From the rehearsal of a program, it derives the
// next one, in which some readers have their own copies of the operations that they wait for.

#ifndef TSI_PLAN_ROUND_H
#define TSI_PLAN_ROUND_H

#include "engine/plan/passes.h"
#include "engine/plan/rehearsal.h"

// A pass costs time, so it must save this part of the memory.
enum { TSI_ROUND_GAIN_PART = 4 };

struct tsi_round_op {
    double repeat_ns;  // to make its array again, with the inputs that are copied for that
    double kept_bytes; // of the other inputs, which are held instead
    bool has_late_reader;
    bool has_timely_reader; // or it is a target
    bool has_early_reader;  // whose results pile up, and which counts as late
    int reader;             // the operation that reads it: 0 for none, −1 for several
    int last_reader;
    bool is_target;
    bool may_repeat;    // at any cost
    bool is_repeatable; // at a cost below that of spilling it
    bool is_relieved;   // its late readers get the copy
    bool is_used[2];    // the original and the copy
    uint16_t place[2];
};

struct tsi_round {
    const struct tsi_passes_options *options;
    struct tsi_arena *arena;
    struct tsi_program *program;
    struct tsi_rehearsal rehearsal;
    struct tsi_round_op *choices;
    double room_bytes;
    uint16_t source_count;
    int separations;       // since the last gain
    bool has_new_columns;  // that no rehearsal has judged yet
    bool declines_columns; // since some have gained nothing
};

// Whether an operation piles up enough chunks to be worth a pass, while the memory is exceeded.
bool tsi_round_is_burden(const struct tsi_round *round, int op);

// Whether most of an array is held at one time.
bool tsi_round_is_held_whole(const struct tsi_round *round, int op);

// Whether a copy of operation `op` reads a copy of this input.
bool tsi_round_repeats_input(const struct tsi_round *round, int op, int input);

// Fills the zeroed `choices` with the kinds of readers that each operation has.
void tsi_round_classify_readers(const struct tsi_round *round);

// An array that only has late readers is not made early if that takes more memory than it frees.
// Returns whether the program has changed.
bool tsi_round_defer_growth(const struct tsi_round *round);

// Builds the program with the copies. It has no operations if there are no copies, or too many.
// Returns false when memory is out.
bool tsi_round_add_copies(struct tsi_round *round, struct tsi_program *next);

#endif
