// SPDX-License-Identifier: Apache-2.0
//
// Merges tile programs over the same loop into one, in which equal values are computed once.

#ifndef TSI_PLAN_MERGER_H
#define TSI_PLAN_MERGER_H

#include "engine/plan/plan_build.h"
#include "engine/plan/plan_registers.h"

enum { TSI_MERGER_CONSTANTS_MAX = 40, TSI_MERGER_SOURCES_MAX = 64 };

// Entries beyond these counts mean nothing, so restoring earlier counts undoes later additions, and
// zeroing them starts a new merge.
struct tsi_merger_counts {
    int values;
    int inputs;
    int constants;
    int sources;
    int reused; // values other than constants that an earlier program had computed already
    int results;
    uint64_t joined;       // the inputs of JOIN instructions, one bit each
    int64_t tile_elements; // 0 while no reduction depends on it
};

struct tsi_merger {
    struct tsi_merger_counts count;
    struct tsi_plan_value values[TSI_TILE_INSTRUCTIONS_MAX];
    struct tsi_input inputs[TSI_OP_INPUTS_MAX];
    struct tsi_scalar constants[TSI_MERGER_CONSTANTS_MAX];
    struct tsi_tile_source sources[TSI_MERGER_SOURCES_MAX];
    struct tsi_tile_tap taps[TESS_RESULTS_MAX];
    struct tsi_result results[TESS_RESULTS_MAX];
};

// Adds the instructions of `op`, a TILE that stores or reduces. If `given` is not NULL, it has for
// each input the value that replaces its loads, or −1. Returns the last value of `op`. Returns −1
// if there is no room, or if a reduction needs other tiles; the counts must then be restored.
int tsi_merger_add(struct tsi_merger *merge, const struct tsi_chunk_op *op, const int *given);

// Makes the array of `op`, whose last value is `value`, the next result.
void tsi_merger_add_result(struct tsi_merger *merge, const struct tsi_chunk_op *op, int value);

// Gives the merged program to `op`, a copy of one of the results' operations. It is a sweep unless
// it only stores one array. The caller checks the number of registers. False when memory is out.
bool tsi_merger_finish(struct tsi_merger *merge, struct tsi_arena *arena, struct tsi_chunk_op *op);

// Turns `op` into the call that picks its array from the results of ops[from].
bool tsi_merger_pick(struct tsi_arena *arena, const struct tsi_chunk_op *ops, int from,
                     int64_t result, struct tsi_chunk_op *op);

#endif
