// SPDX-License-Identifier: Apache-2.0
//
// The data flow between finished operations, for the passes that replace several of them by one.
//
// A pass says which inputs it could fuse. The operations are then sorted so that those which such
// inputs connect, a *component*, are consecutive, and so that the iterations of an unrolled loop
// follow each other. The order is topological, so replacing any consecutive operations by one
// cannot create a cycle. The pass then appends the new operations in this order.

#ifndef TSI_PLAN_FLOW_H
#define TSI_PLAN_FLOW_H

#include "engine/graph/session.h"
#include "engine/plan/plan_build.h"

enum tsi_link {
    TSI_LINK_NONE,
    TSI_LINK_FLOW,   // the operation could be fused with this input
    TSI_LINK_SHARED, // it could be fused with other readers of this input
};

typedef enum tsi_link tsi_flow_link(const void *context, int op, int input);

struct tsi_flow_op {
    int op;
    int phase; // inputs that cannot be fused on the longest path from a leaf
    int component;
    int level;       // operations on the longest path within the phase
    int last_reader; // its position, or −1
    uint64_t links;  // the inputs of the kind TSI_LINK_FLOW, one bit each
    uint64_t shared; // those of the kind TSI_LINK_SHARED
    bool is_target;
    bool is_delayed; // to its first reader; it comes last in its level
};

struct tsi_flow {
    struct tsi_plan_builder *builder;
    int count;                 // 0 if nothing can be fused
    struct tsi_flow_op *order; // by position
    int *position;             // by operation
    int *renumbered;           // by operation: the one in `ops` that has its array
    TSI_VEC(struct tsi_chunk_op) ops;
};

// Returns false when memory is out. `flow` must be finished in either case.
bool tsi_flow_init(struct tsi_flow *flow, struct tsi_plan_builder *builder, tsi_flow_link *link,
                   const void *context);
void tsi_flow_fini(struct tsi_flow *flow);

static inline struct tsi_chunk_op *
tsi_flow_at(const struct tsi_flow *flow, int position)
{
    return &flow->builder->ops.items[flow->order[position].op];
}

// Whether the array at `position` is needed by anything at or after position `end`.
static inline bool
tsi_flow_outlives(const struct tsi_flow *flow, int position, int end)
{
    return flow->order[position].is_target || flow->order[position].last_reader >= end;
}

// The bytes that a task may need after fusion. If no worker is known yet, a small one is assumed.
static inline uint64_t
tsi_flow_room_bytes(const struct tess_session *session)
{
    return session->whole_bytes != UINT64_MAX ? session->whole_bytes : UINT64_C(64) << 20;
}

// The bytes that a task of `op` needs with its inputs, which are among `ops`. This is the largest
// figure for the first, the middle and the last task.
uint64_t tsi_flow_task_bytes(struct tsi_chunk_op *ops, const struct tsi_chunk_op *op);

// Gives the inputs of `op` their new numbers.
void tsi_flow_renumber(const struct tsi_flow *flow, struct tsi_chunk_op *op);

// Appends `op`, whose inputs have their new numbers, in place of the operation at `position`.
bool tsi_flow_append(struct tsi_flow *flow, int position, const struct tsi_chunk_op *op);

// Appends the operation at `position` unchanged.
bool tsi_flow_keep(struct tsi_flow *flow, int position);

// Appends a call that picks the array at `position` from the results of the new operation `from`.
bool tsi_flow_pick(struct tsi_flow *flow, int position, int from, int result);

// Gives the new operations to the builder, and renumbers its targets and the `count` in `ops`.
void tsi_flow_commit(struct tsi_flow *flow, uint16_t *ops, int count);

#endif
