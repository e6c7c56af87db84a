// SPDX-License-Identifier: Apache-2.0
//
// What the planner's files share: the program under construction, and what is known of each node.
//
// Planning has three steps. The optimizer rewrites the expressions, and lists the nodes that the
// targets need, operands first. plan_choose.c decides which of them become arrays of their
// own; all others are computed inside the tile program of whoever needs them. plan.c then emits
// operations for the chosen nodes in order: regions (plan_region.c), reductions (plan_reduce.c),
// matrix products (plan_matmul.c), calls (plan_call.c), files (plan_write.c, plan_cut.c). At last
// plan_sweep.c joins reductions of the same elements, plan_chains.c and plan_bands.c fuse
// operations, plan_split.c divides tasks that would not fit, and plan_part.c puts moves where
// chunks would be read in part. A long expression goes through all but the last two in segments
// (plan_segments.c).

#ifndef TSI_PLAN_BUILD_H
#define TSI_PLAN_BUILD_H

#include "engine/base/vec.h"
#include "engine/graph/order.h"
#include "engine/plan/division.h"
#include "engine/plan/plan.h"

// A CARRIED node is planned as a KEPT operation of this job, which no compute has.
#define TSI_PLAN_CARRIED_JOB 0

// A cut is planned as a KEPT operation whose job is this bit and the address of its node.
#define TSI_PLAN_CUT_JOB (UINT64_C(1) << 63)

// One node of the order.
struct tsi_plan_node {
    struct tess_array *array;
    int operand_count;                  // that it is computed from
    int32_t operand[TSI_OP_INPUTS_MAX]; // places of its operands in the order
    bool is_target;                     // delivered or kept
    bool is_written;                    // to a file, by a tile program of its own
    bool is_idle;                       // only idle targets depend on it
    bool chosen;                        // an array of its own
    int32_t op;                         // its operation in the program once there is one, else −1
    int32_t layers_op;                  // that makes it for calls which each read a layer, or −1
    uint32_t weight;                    // instructions at most, if it is computed in place
    uint32_t depth;                     // of the nodes that are then computed with it
    uint32_t flops;                     // cost of one element if it is computed in place
};

struct tsi_plan_builder {
    struct tsi_program *program;
    struct tsi_order order;
    TSI_VEC(struct tsi_plan_node) nodes; // one for each entry of the order
    TSI_VEC(struct tsi_chunk_op) ops;    // moved into the program at the end
    TSI_VEC(struct tess_array *) foreign;
    TSI_VEC(struct tess_array *) kept;
    struct tsi_error *error;
};

// Frees all but the lists of leaves.
void tsi_plan_builder_fini(struct tsi_plan_builder *builder);
tess_status tsi_plan_nomem(struct tsi_plan_builder *builder);
tess_status tsi_plan_too_long(struct tsi_plan_builder *builder, const struct tsi_chunk_op *op);
struct tsi_plan_node *tsi_plan_node(struct tsi_plan_builder *builder,
                                    const struct tess_array *array);

// plan.c: appends a copy of `op`, whose input k reads operation `inputs[k]`.
tess_status tsi_plan_append_renumbered(struct tsi_plan_builder *builder,
                                       const struct tsi_chunk_op *op, const uint16_t *inputs);

// plan.c: the node among `kept` that `op` reads; NULL if there is none.
struct tess_array *tsi_plan_find_kept(struct tess_array *const *kept, size_t count,
                                      const struct tsi_chunk_op *op);

// plan.c: moves the operations into the program, and numbers and validates it.
tess_status tsi_plan_finish_program(struct tsi_plan_builder *builder);

// plan.c: optimizes the expression of `roots`, which the builder's order lists, and emits and fuses
// its operations. The new roots become the arrays of `targets`. Adds the passes that changed
// something to `*passes`.
tess_status tsi_plan_expression(struct tsi_plan_builder *builder, struct tsi_plan_target *targets,
                                struct tess_array **roots, int count, uint16_t *target_ops,
                                uint32_t *passes);

// plan_segments.c: the same for an expression that is divided.
tess_status tsi_plan_segments(struct tsi_plan_builder *builder, const struct tsi_division *division,
                              const struct tsi_plan_target *targets, uint16_t *target_ops,
                              uint32_t *passes);

// plan_order.c: fills `nodes` from the order, and marks the targets.
tess_status tsi_plan_order(struct tsi_plan_builder *builder, const struct tsi_plan_target *targets,
                           int count);

// plan_weigh.c: fills `weight`, `depth` and `flops` of a node from those of its operands, and
// chooses nodes below it until its tile program is short enough.
tess_status tsi_plan_weigh(struct tsi_plan_builder *builder, struct tsi_plan_node *node);

// plan_choose.c: fills `chosen`, and weighs all nodes.
tess_status tsi_plan_choose(struct tsi_plan_builder *builder);

// plan.c: appends a copy of `op`. Fails with TESS_ELIMIT if the program is full.
tess_status tsi_plan_append(struct tsi_plan_builder *builder, const struct tsi_chunk_op *op);

// plan.c: the operation that reads the leaf `array` in place, its number in `*op`.
tess_status tsi_plan_leaf(struct tsi_plan_builder *builder, struct tess_array *array, int *op);

// plan.c: a fresh operation in the list, its number in `*op`; dtype, grids and names filled.
tess_status tsi_plan_add_op(struct tsi_plan_builder *builder, enum tsi_work work,
                            const struct tess_array *origin, const struct tsi_grid *loop,
                            const struct tsi_grid *array, int *op);

// A copy of `inputs` in the program's arena, given to operation `op`.
tess_status tsi_plan_set_inputs(struct tsi_plan_builder *builder, int op,
                                const struct tsi_input *inputs, int count);

// plan_region.c: a tile program that computes `array` over `loop` (the grid of a shape equal to
// that of `array`), as operation `*op`. The sink is STORE; the caller changes it as it needs.
tess_status tsi_plan_region(struct tsi_plan_builder *builder, const struct tess_array *array,
                            const struct tsi_grid *loop, int *op);

// The instructions and joined inputs of that tile program, given the nodes that are chosen so far;
// TSI_PLAN_TOO_MANY if it cannot have that many.
#define TSI_PLAN_TOO_MANY 256u
tess_status tsi_plan_count_values(struct tsi_plan_builder *builder, const struct tess_array *array,
                                  uint32_t *count);

// The map by which a loop over the elements of `array` reads its base in `*base`: the array itself
// if it is chosen, else what it is a view of. Loop axis of axis i of `array` is axes[i].
struct tsi_index_map tsi_plan_view_map(struct tsi_plan_builder *builder, struct tess_array *array,
                                       const int *axes, struct tess_array **base);

// plan_reduce.c, plan_matmul.c, plan_call.c: the operations of a chosen node; the last one holds
// its array.
tess_status tsi_plan_reduce(struct tsi_plan_builder *builder, const struct tess_array *array,
                            int *op);
tess_status tsi_plan_call(struct tsi_plan_builder *builder, const struct tess_array *array,
                          int *op);
tess_status tsi_plan_matmul(struct tsi_plan_builder *builder, const struct tess_array *array,
                            int *op);

// plan_reduce.c: folds the accumulators of operation `partial` over the loop axes in `axes` to one,
// and makes them the elements of `array`.
tess_status tsi_plan_fold(struct tsi_plan_builder *builder, int partial, uint32_t axes,
                          double folded, double ddof, const struct tess_array *array, int *op);

// plan_reduce.c: whether a TILE goes through all its inputs in their own order of axes.
bool tsi_plan_is_in_order(const struct tsi_plan_builder *builder, const struct tsi_chunk_op *op);

// plan_sweep.c: makes one sweep of reductions that make or read the same elements, where a task
// then has no more than `room_bytes`. Operations get other numbers by that; those of nodes follow.
tess_status tsi_plan_sweep(struct tsi_plan_builder *builder, uint64_t room_bytes);

// The passes of passes.def that fuse operations, within the memory that `session` allows a task.
// Operations get other numbers by that; those of the targets and the `count` in `ops` follow.
tess_status tsi_plan_chains(struct tsi_plan_builder *builder, const struct tess_session *session,
                            uint16_t *ops, int count, bool *has_changed);
tess_status tsi_plan_bands(struct tsi_plan_builder *builder, const struct tess_session *session,
                           uint16_t *ops, int count, bool *has_changed);
tess_status tsi_plan_chain_folds(struct tsi_plan_builder *builder,
                                 const struct tess_session *session, uint16_t *ops, int count,
                                 bool *has_changed);

// plan_cut.c: whether the TILE `op` for `array` reads only memory of the caller's that is in this
// process, so that a task may read any number of chunks at no cost.
bool tsi_plan_reads_in_place(const struct tsi_plan_builder *builder, const struct tess_array *array,
                             const struct tsi_chunk_op *op);

// plan_cut.c: gives such an operation chunks that suit the caller's result, which has none. Nothing
// reads the operation, and it may get another number.
tess_status tsi_plan_cut_result(struct tsi_plan_builder *builder, const struct tess_array *array,
                                int *number);

// plan_cut.c: `axis` cut at every `every`-th of its boundaries.
tess_status tsi_plan_coarsen(struct tsi_plan_builder *builder, const struct tsi_axis *axis,
                             int64_t every, struct tsi_axis *coarse);

// plan_cut.c: cuts each chunk into `pieces` even ones, or into fewer so that each has `least`
// elements.
tess_status tsi_plan_split_axis(struct tsi_plan_builder *builder, struct tsi_axis *axis,
                                int64_t pieces, int64_t least);

// plan_cut.c: the chunks of `own` for tasks that write them, without empty ones; an array without
// elements is one chunk.
tess_status tsi_plan_cut(struct tsi_plan_builder *builder, const struct tsi_grid *own,
                         struct tsi_grid *grid);

// What one task that writes may take.
struct tsi_plan_room {
    uint64_t chunks; // of the array's own that it reads
    uint64_t bytes;  // of the file, where that is more than one chunk
};

// plan_cut.c: the same cut so that each writes longer spans of the file, if there is room for that.
// `wide` may point into `own`.
tess_status tsi_plan_widen(struct tsi_plan_builder *builder, const struct tsi_grid *own,
                           size_t element_bytes, const struct tsi_plan_room *room,
                           struct tsi_grid *wide);

// What a task may have as a whole though it uses only a part of it.
struct tsi_plan_parts {
    uint64_t whole_bytes; // of all its inputs together; UINT64_MAX: any
    uint64_t part_bytes;  // that parts of a chunk should have at least
    uint64_t room_bytes;  // that the slabs and blocks of a shuffle may have
    bool is_local;        // the caller's memory is read where it is
    bool is_apart;        // chunks may have to cross a network
};

// moves.c: makes `*move` give the array of ops[source] the chunks of `grid`. False when memory
// is out.
bool tsi_plan_move(struct tsi_arena *arena, const struct tsi_chunk_op *ops, int source,
                   const struct tsi_grid *grid, struct tsi_chunk_op *move);

// plan_part.c: puts moves where operations read chunks in part. Operations get other numbers by
// that; those of the targets and the `count` in `ops` follow.
tess_status tsi_plan_part(struct tsi_plan_builder *builder, const struct tsi_plan_parts *parts,
                          uint16_t *ops, int count);

// plan_split.c: divides the tasks that need more than `limit_bytes`, where no bit depends on that.
// Operations are renumbered as by tsi_plan_part().
tess_status tsi_plan_split(struct tsi_plan_builder *builder, uint64_t limit_bytes, uint16_t *ops,
                           int count);

// plan_write.c: writes `array` to the file of `target`; `*op` is the operation that commits it.
tess_status tsi_plan_write(struct tsi_plan_builder *builder, const struct tsi_plan_target *target,
                           int *op);

#endif
