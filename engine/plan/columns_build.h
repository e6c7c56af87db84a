// SPDX-License-Identifier: Apache-2.0
//
// Builds the program for a division into columns (columns.h).

#ifndef TSI_PLAN_COLUMNS_BUILD_H
#define TSI_PLAN_COLUMNS_BUILD_H

#include "engine/plan/round.h"

// The label of the operations that take and join columns.
extern const char tsi_columns_label[];

struct tsi_columns_role {
    bool is_inside; // a column has to make its own chunks of it
    bool is_exit;   // its tasks are shared out among the columns
    bool is_whole;  // it is read as one array
    bool is_copied;
    int axes[TESS_NDIM_MAX]; // for each axis of the pile: that of its own loop, or −1
};

struct tsi_columns {
    struct tsi_round *round;
    struct tsi_columns_role *roles;
    int pile;
    int slowest_axis;
    int leader;              // whose copies lead, or −1 if a copied operation leads already
    int cuts[TESS_NDIM_MAX]; // the number of columns along each axis of the pile
    int count;
};

static inline bool
tsi_columns_is_divided(const struct tsi_columns *columns, int op)
{
    return columns->roles[op].is_exit && columns->roles[op].is_whole;
}

// Whether the copies of an operation read copies of this input.
static inline bool
tsi_columns_copies_input(const struct tsi_columns *columns, int op, int input)
{
    const int source = columns->round->program->ops[op].inputs[input].op;
    return columns->roles[source].is_inside || tsi_round_repeats_input(columns->round, op, input);
}

// The number of operations that the program will have.
size_t tsi_columns_count_ops(const struct tsi_columns *columns);

// Fills `next->ops`, and sets the places of the round's choices. Returns false when memory is out.
bool tsi_columns_build(const struct tsi_columns *columns, struct tsi_program *next);

#endif
