// SPDX-License-Identifier: Apache-2.0
//
// Grouping along the last axes, where neighbouring elements often have the same label, as the cells
// of a county or the hours of a day do. Each run of equal labels is reduced in registers, and
// updates the state of its group once.

#ifndef TSI_OPS_STATISTICS_GROUP_RUNS_KERNEL_H
#define TSI_OPS_STATISTICS_GROUP_RUNS_KERNEL_H

#include "engine/ops/statistics/group_states_kernel.h"

// The number of labels that are divided into runs at a time.
#define TSI_GROUP_SPAN 2048
// Runs that are shorter than this on average cost more than their single elements.
#define TSI_GROUP_RUN_MIN 8

struct tsi_group_run {
    int64_t start; // within the span
    int64_t length;
    int64_t slot; // of the group's state
};

// The runs in a span of labels, without those whose group the task does not have.
struct tsi_group_runs {
    const tess_box *labels;
    uint64_t first_group;
    uint64_t groups;
    int64_t start;
    int64_t length;
    int64_t count;
    struct tsi_group_run run[TSI_GROUP_SPAN / TSI_GROUP_RUN_MIN];
};

struct tsi_group_runs_loops {
    // Moves to the span from `start` on, and lists its runs. If they are too short or the span is
    // empty, it lists none and returns false.
    bool (*find)(struct tsi_group_runs *runs, int64_t start);

    // Merges the runs into `states`. The span's first element has the index `at` in `x`.
    void (*merge)(const struct tsi_group_rule *rule, const struct tsi_group_runs *runs,
                  const tess_box *x, int64_t at, struct states states);
};

extern const struct tsi_group_runs_loops tsi_group_runs_loops_baseline, tsi_group_runs_loops_avx2,
    tsi_group_runs_loops_avx512;

#endif
