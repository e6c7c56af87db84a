// SPDX-License-Identifier: Apache-2.0
//
// One instruction of a tile program, made ready: what the files of the pipeline share.

#ifndef TSI_EXEC_PIPELINE_STEP_H
#define TSI_EXEC_PIPELINE_STEP_H

#include "engine/base/buf.h"
#include "engine/exec/inputs/pieces.h"
#include "engine/exec/pipeline/pipeline.h"

// Steps that are no instruction's own (pipeline_thin.c).
enum {
    TSI_STEP_WIDEN = TSI_TILE_CODE_COUNT, // repeats the thin value in[0] along the last axis
    TSI_STEP_INTERLEAVE,                  // a `where` that alternates between two thin values
};

// What each tile needs is in the first two lines of the cache: between two tiles their elements go
// through it.
struct tsi_step {
    alignas(TSI_BUF_ALIGN) uint8_t code;
    uint8_t bytes; // of one element of the value
    uint8_t dtype;
    uint8_t term; // its place in the formula that is being drafted
    bool is_direct;
    bool is_thin;     // it has one element for all indices of the last axis
    bool is_kept;     // in a register of its own that may still hold the value of an earlier tile
    bool is_filled;   // it does
    bool is_absorbed; // a copy that is omitted, or a product that the reduction does
    bool is_compiled; // a segment does its work
    bool is_stored;   // its value is needed as a tile in memory
    bool is_apart;    // it must not use the planner's register
    bool is_rows;     // a load that may leave the rows of a tile where they are
    bool in_rows;     // it did: `value` is rows with the step of the reach
    uint32_t shape;   // of the tile that filled it
    int in[3];        // steps; −1 beyond the arity
    int widened;      // the step that repeats a thin value; −1 if none does
    void *buffer;
    const void *value;
    tsi_kernel_map *map;               // NULL for all but maps
    const struct tsi_segment *segment; // the generated code that ends with this step, or NULL
    tsi_kernel_cast *cast;             // NULL for a cast that changes nothing
    tsi_kernel_source *source;
    const struct tsi_source_params *params;
    const int64_t *step; // along the loop axes: bytes of a view, indices of a source
    int64_t first;       // index of a source at the first element of the loop chunk
    int64_t filled;      // what the value shows: its address or its first index
    int64_t ahead; // where rows of the next tile are, from those of this one; 0 if memory knows
    int use_count;
    int last_use; // the last step that reads the value; the number of instructions if the sink does
    int overwritten_at; // the next step that writes its register, or the number of instructions
    const struct tsi_operand *view;
    struct tsi_piece *piece; // instead of `view` for what lies in several chunks
    struct tsi_join *join;
    struct tsi_scalar constant;
    struct tsi_reach reach; // the only field that is not cleared at first
};

// What each tile needs done, in the order of the steps. What that takes is in one line of the
// cache where it can be: the elements of each tile push out what lies around, and every line of it
// is waited for.
struct tsi_pipeline_call {
    // Of whole tiles; NULL for all that is not such a map.
    alignas(TSI_BUF_ALIGN) tsi_kernel_map *map;
    union {
        struct {
            void *out;                  // NULL: where a direct pipeline writes
            const void *const *from[3]; // the operands: `in` here, or the value of a load
            const void *in[3];          // NULL beyond the arity
        } map;
        struct {
            struct tsi_step *step;     // tsi_pipeline_step() does it
            const unsigned char *data; // unless all tiles are spans that a load leaves where they
            const int64_t *stride;     // are, from `data` on; NULL otherwise
        } step;
    } of;
};

// What the thin steps of a pipeline go by: tiles without the last axis.
struct tsi_thin {
    uint64_t steps; // one bit each
    uint64_t widened;
    uint64_t interleaving;
    int axis;                     // of the tiling: the last, or the one before it
    struct tsi_pipeline pipeline; // has the same steps
    struct tsi_tiling tiling;
    struct tsi_tile_at at;
};

// Whether step `index` is an instruction that is this map.
static inline bool
tsi_pipeline_is_map(const struct tsi_tile *tile, int index, enum tsi_op op)
{
    return index < tile->instruction_count && tile->instructions[index].code == TSI_TILE_MAP &&
           tile->instructions[index].operand == op;
}

// The rows of a tile of a pipeline with a split, and the elements of each.
static inline int64_t
tsi_pipeline_rows(const struct tsi_pipeline *pipeline, const struct tsi_tile_at *at)
{
    int64_t rows = 1;
    for (int i = 0; i < pipeline->split; i++) {
        rows *= at->count[pipeline->tiling->box[i]];
    }
    return rows;
}

// Does a step. `out` is for a direct one.
void tsi_pipeline_step(const struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                       struct tsi_step *step, void *out);

// Makes one of the calls of a tile.
static inline void
tsi_pipeline_do(const struct tsi_pipeline *pipeline, const struct tsi_pipeline_call *call,
                const struct tsi_tile_at *at, void *out)
{
    if (call->map != NULL) {
        void *const to = call->of.map.out != NULL ? call->of.map.out : out;
        call->map(at->elements, to, *call->of.map.from[0], *call->of.map.from[1],
                  *call->of.map.from[2]);
    } else if (call->of.step.data != NULL) {
        call->of.step.step->value =
            call->of.step.data + tsi_tiling_offset(pipeline->tiling, at, call->of.step.stride);
    } else if (pipeline->thin != NULL && call->of.step.step->is_thin) {
        tsi_pipeline_step(&pipeline->thin->pipeline, &pipeline->thin->at, call->of.step.step, NULL);
    } else {
        tsi_pipeline_step(pipeline, at, call->of.step.step, out);
    }
}

// Makes all calls of a tile, and prefetches the next tile of the pipeline's streams between them.
void tsi_pipeline_run_prefetching(struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                                  void *out);

// Does step `index`, a load, of whose tiles the values are to be at `out` if they are not seen
// where they are.
void tsi_pipeline_load(const struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                       struct tsi_step *step, void *out);

// Readies a step for a JOIN instruction, and does it for one tile.
tess_status tsi_pipeline_join_begin(struct tsi_run *run, const struct tsi_tiling *tiling,
                                    const struct tsi_operand *views,
                                    const struct tsi_tile_instruction *instruction,
                                    struct tsi_step *step);
void tsi_pipeline_join(const struct tsi_tiling *tiling, const struct tsi_tile_at *at,
                       struct tsi_step *step, void *out);

// Sets `thin` of a pipeline, whose steps are not made yet, if some of them are to be thin.
tess_status tsi_pipeline_find_thin(struct tsi_run *run, const struct tsi_operand *views,
                                   struct tsi_pipeline *pipeline);

// Once the steps are made, adds those that widen values or turns them into interleaving ones.
tess_status tsi_pipeline_add_widening(struct tsi_run *run, struct tsi_pipeline *pipeline);

// Moves the thin steps to the tile `at`.
void tsi_pipeline_follow(struct tsi_thin *thin, const struct tsi_tile_at *at);

// Does a step of the kind TSI_STEP_WIDEN or TSI_STEP_INTERLEAVE.
void tsi_pipeline_widen(const struct tsi_pipeline *pipeline, struct tsi_step *step, void *out);

// Copies a tile's elements from `data` to the dense span `out`.
void tsi_pipeline_copy(const struct tsi_tiling *tiling, const struct tsi_tile_at *at,
                       const struct tsi_step *step, const unsigned char *data, void *out);

// Leaves the whole program to the pipeline's reduction, if that can read its load in place.
void tsi_pipeline_find_in_place(const struct tsi_tile *tile, struct tsi_pipeline *pipeline);

// Chooses the split, and the loads that leave their rows where they are.
void tsi_pipeline_keep_rows(struct tsi_pipeline *pipeline);

// Whether all tiles of `step` are spans of a load that stay where they are.
bool tsi_pipeline_is_span(const struct tsi_tiling *tiling, const struct tsi_step *step);

// Whether the value of a step is at one place in all tiles.
static inline bool
tsi_pipeline_is_settled(const struct tsi_step *step)
{
    return step->code != TSI_TILE_LOAD && step->code != TSI_TILE_JOIN && !step->is_direct;
}

// Replaces runs of steps by generated code where that pays. Registers are placed afterwards.
tess_status tsi_pipeline_compile(struct tsi_run *run, struct tsi_pipeline *pipeline);
void tsi_pipeline_run_segment(const struct tsi_pipeline *pipeline, const struct tsi_tile_at *at,
                              const struct tsi_segment *segment, void *out);

#endif
