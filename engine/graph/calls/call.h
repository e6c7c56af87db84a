// SPDX-License-Identifier: Apache-2.0
//
// Calls: arrays that a function makes chunk by chunk (tessera/function.h).
//
// A call has one task for each chunk of its *loop*, a grid of the caller's choice. Task c makes
// chunk c, in C order, of each result; so a result has any grid with as many chunks as the loop. Of
// each input a task gets one box, which follows from its place in the loop by one rule an axis.
// Boxes are cut to the input and may be empty; all are where the loop's chunk is empty. The engine
// puts together what lies in several chunks, and counts the memory for that.
//
// Inputs and results may be complex, and their boxes are so then. For float16 and bfloat16 the
// library's functions get boxes of float32, and twice the workspace, unless the call keeps them.

#ifndef TSI_GRAPH_CALL_H
#define TSI_GRAPH_CALL_H

#include "engine/base/reads.h"
#include "engine/graph/node.h"
#include "tessera/function.h"

struct tsi_call_input {
    struct tess_array *array;
    struct tsi_map_axis axis[TESS_NDIM_MAX]; // for each axis of `array`
    int64_t origin[TESS_NDIM_MAX];           // the index that boxes call 0
};

struct tsi_call_result {
    tess_dtype dtype;
    struct tsi_grid grid;
};

// Everything is copied, so it may lie in any memory.
struct tsi_call {
    const char *name;     // what the user called, for messages and plans: a literal
    const char *function; // the name of a primitive (describe.h) or of a user's function
    const char *label;    // what plans show in place of `function`; may be NULL
    struct tsi_grid loop;
    const struct tsi_call_input *inputs;
    int input_count; // 0 to TESS_INPUTS_MAX
    const struct tsi_call_result *results;
    int result_count; // 1 to TESS_RESULTS_MAX; of several, each is copied once more
    tess_arguments arguments;
    uint64_t workspace_bytes; // that the largest task takes by task->take()
    uint64_t cost_ns;         // of the largest task; 0: a guess by its elements
    bool uses_blas;           // so that room is kept for the library
    bool waits;               // mostly for a server, so that a task does not count as a busy thread
    bool is_sliceable;        // the function makes any box on the axes of its loop
    bool keeps_halves;        // the function takes boxes of float16 and bfloat16
    struct tess_array *tied;  // as tess_apply has it
};

// `x` read by a loop that has its shape: the task's own elements, however `x` is cut.
struct tsi_call_input tsi_call_elements(struct tess_array *x);

// `x` read by a loop that has as many chunks on each axis: the chunk at the task's place.
struct tsi_call_input tsi_call_chunks(struct tess_array *x);

// All of `x` for every task.
struct tsi_call_input tsi_call_whole(struct tess_array *x);

// A grid with one element for each chunk of `grid`: a loop without empty chunks.
struct tsi_grid tsi_call_units(const struct tsi_grid *grid);

// A result as tasks store it: a complex one as its pairs.
struct tsi_call_result tsi_call_stored(const struct tsi_call_result *result);

// Makes the call's results and returns the first; `results` may be NULL if there is one. This is
// as a public call: failed inputs are handed on, and the caller or its scope owns each result once.
struct tess_array *tsi_call_make(struct tess_session *session, const struct tsi_call *call,
                                 struct tess_array **results);

// The same within another public call: the results get no owner.
void tsi_call_nodes(struct tess_session *session, const struct tsi_call *call,
                    struct tess_array *made[TESS_RESULTS_MAX]);

#endif
