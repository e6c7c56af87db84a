// SPDX-License-Identifier: Apache-2.0
//
// What the functions of a group-by and their caller agree on.
//
// A group's *state* has up to three words, each in a plane of its own. An array of states is one of
// uint64 with the axes before the labels', one with the planes of each task, one of groups, and the
// axes after the labels'.

#ifndef TSI_OPS_STATISTICS_GROUP_KERNEL_H
#define TSI_OPS_STATISTICS_GROUP_KERNEL_H

#include "engine/function/function.h"
#include "tessera/statistics.h"

union tsi_group_word {
    uint64_t whole;
    double real;
};

enum tsi_group_merge {
    TSI_GROUP_ADD_WHOLE,
    TSI_GROUP_MULTIPLY_WHOLE,
    TSI_GROUP_ADD_REAL,
    TSI_GROUP_MULTIPLY_REAL,
    TSI_GROUP_MULTIPLY_COMPLEX,
    TSI_GROUP_ADD_COUNTED,
    TSI_GROUP_MOMENTS,
    TSI_GROUP_LEAST
};

struct tsi_group_rule {
    int64_t statistic;
    tess_dtype dtype;
    bool skips_nan;
    int planes;
    enum tsi_group_merge merge;
    union tsi_group_word nothing; // each word of the state of no elements
    int key_plane;                // of TSI_GROUP_LEAST; the place is in the other one
    int64_t key_flags;
};

// What the parameters of a task say; false if that is no rule.
bool tsi_group_rule_read(const tess_task *task, struct tsi_group_rule *rule);

// 0 for a statistic that has no state.
int tsi_group_planes(int64_t statistic, tess_dtype dtype);

// A range of the indices before the groups' axis, and a range of the columns after it.
struct tsi_group_block {
    int64_t outer;
    int64_t outer_end;
    int64_t column;
    int64_t columns;
};

typedef void tsi_group_step(const void *context, struct tsi_group_block block);

// Calls `step`, possibly on other threads, for blocks that cover `lines`. Their length is the
// number of elements that a column costs. The blocks do not depend on the number of threads.
tess_status tsi_group_blocks_run(struct tsi_function_lines lines, tsi_group_step *step,
                                 const void *context);

#endif
