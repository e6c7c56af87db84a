// SPDX-License-Identifier: Apache-2.0
//
// Expression nodes: what is behind a tess_array.
//
// A node is made by one call, never changes its meaning, and belongs to its session, which frees it
// when nobody needs it any more (owner.h). Shape, dtype and chunks are known when it is made. Nodes
// with equal contents are one node, so that the planner sees a shared subexpression as such by
// comparing pointers.
//
// Constructors put casts and views in as nodes of their own, so that the planner has no rules of
// NumPy to know:
//
// - The operands of a MAP all have the shape and the cut of the result, and the type in which the
//   operation computes (the condition of `where` is bool).
// - The operands of a MATMUL are [batch …, i, k] and [batch …, k, j] of the dtype of the result,
//   which is [batch …, i, j]. Their batch axes are those of the result in size and cut; one of one
//   element is one chunk. The result is cut on i as the first operand is, on j as the second; the
//   two may be cut differently on k.
// - The operand of a VIEW is what the user named, since that may be kept, now or later. It is never
//   a CONST, and a SOURCE only where a random one is repeated or kept, since making its elements
//   again and again, or in another order, costs more than reading them. All other views of these
//   are nodes of their kind. A VIEW never leaves all as it was. The optimizer merges views of
//   views (engine/optimize/views.c).
// - A MEMORY that the optimizer has reshaped has the original as its operand, to keep the lease.
// - The operand of a CAST is no CONST. Only the optimizer makes one that keeps the dtype.
// - The operands of a JOIN are VIEWs with its shape. Unlike all other views they may leave their
//   operands. An element is that of the one view that is inside there, or else the constant.
// - No operand is weak.

#ifndef TSI_GRAPH_NODE_H
#define TSI_GRAPH_NODE_H

#include <stdint.h>

#include "engine/base/dtype.h"
#include "engine/base/grid.h"
#include "engine/base/op.h"
#include "engine/base/source.h"
#include "engine/base/vec.h"
#include "engine/storage/npy/npy.h"
#include "tessera/array.h"

enum tsi_node_kind {
    TSI_NODE_CONST,    // the same element everywhere
    TSI_NODE_SOURCE,   // an element made from its index
    TSI_NODE_MEMORY,   // the caller's memory
    TSI_NODE_FILE,     // an NPY file
    TSI_NODE_ATTACHED, // what a detached compute of some session keeps; nothing else makes it
    TSI_NODE_MAP,      // an element-wise operation
    TSI_NODE_CAST,
    TSI_NODE_VIEW, // other shape or cut of the same elements
    TSI_NODE_REDUCE,
    TSI_NODE_MATMUL,
    TSI_NODE_CALL,      // a function on chunks
    TSI_NODE_SELECTION, // elements that a mask chooses, until they are counted (selection.h)
    TSI_NODE_FORGOTTEN, // kept chunks of which it is not known any more what they were made of
    TSI_NODE_JOIN,      // parts that are read where they are; only the optimizer makes it
    TSI_NODE_CARRIED,   // the result of an earlier segment of a plan; only the planner makes it
    TSI_NODE_CUT,       // the state of a loop, whose expression is in its history (cut.h)
};

// Element i of the node has the index first + Σ step[axis]·i[axis] for the source (source.h).
struct tsi_node_source {
    enum tsi_source source;
    int64_t first;
    int64_t step[TESS_NDIM_MAX];
    struct tsi_source_params params;
    // The serial of the placeholder whose value replaces the seed in a prepared compute, or 0.
    uint64_t seed_input;
};

// The caller's memory, and whom to tell when nobody reads it any more. Such nodes equal no other.
struct tsi_node_lease {
    void (*release)(void *user);
    void *user;
    bool is_own;  // the library allocated it (copy_to.c)
    bool is_copy; // of a lease in another session
    // Of the array that tess_placeholder() returned, or else zero. Its `data` is NULL, except while
    // a prepared compute runs.
    tess_dtype placeholder_dtype;
    uint64_t placeholder_serial;
    bool is_seed;                // of tess_random_seed_placeholder()
    struct tsi_node_lease *next; // of those to be told, in the session
};

struct tsi_node_memory {
    const unsigned char *data;
    int64_t stride[TESS_NDIM_MAX]; // in bytes
    struct tsi_node_lease *lease;  // NULL: nobody is told
};

// Axis a of the operand is read at offset[a] + stride[a]·i[axis[a]], or at offset[a] if axis[a] is
// −1. An axis of the result that none names repeats the operand. At most one operand axis names an
// axis. Where i[axis[a]] takes no other value than 0, or axis[a] is −1, stride[a] is 1; where it
// takes no value at all, offset[a] is 0 too.
struct tsi_node_view {
    int axis[TESS_NDIM_MAX];
    int64_t offset[TESS_NDIM_MAX];
    int64_t stride[TESS_NDIM_MAX];
};

struct tsi_node_reduce {
    enum tsi_reduction reduction;
    uint32_t axes; // of the operand, one bit each
    bool keepdims;
    double ddof;
};

struct tsi_node_join {
    bool has_constant; // otherwise the operands cover all elements
    struct tsi_scalar constant;
};

// A call as a row of words (call_words.h), behind the node. The first operands are its inputs; one
// more may only be tied to it.
struct tsi_node_call {
    const int64_t *words;
    size_t word_count;
    int input_count;
};

struct tsi_node_selection {
    int axis;
    int merged; // masks of earlier selections that are part of its own
    const struct tsi_selection_rules *rules;
};

struct tsi_node_cut {
    struct tsi_history *history; // NULL if it cannot be computed
    int output;                  // its number there
    int source_count;
    struct tsi_stamp **stamps;           // one for each operand
    struct tsi_cut_functions *functions; // NULL if there are none
    // While it is cached: the digest of the stamps when it was computed, the last plan that read
    // it, and its neighbours among the cached cuts.
    uint64_t digest;
    uint64_t read_by;
    struct tess_array *newer;
    struct tess_array *older;
};

// What is known about the place of a node in the loops of the program (iteration.h).
struct tsi_node_marks {
    uint64_t step; // a hash of its source line and operation
    uint64_t role;
    uint32_t inputs;   // a bit for the step of each carried array that it is built from
    uint32_t built_in; // a round
    uint32_t used_in;  // the last round in which it was built or was an operand
    uint32_t generation;
    uint32_t begun_in; // the round that built its generation 0
    bool is_in_loop;
    bool is_reread; // it was an operand in two later rounds
    bool is_listed;
};

// What a kept node would be made again from (engine/runtime/checkpoint.c).
struct tsi_node_lineage {
    uint64_t generation; // jobs on the longest way down, its own among them
    uint32_t depth;      // of those, how many lie above the last checkpoint
    uint64_t since;      // the session's `stashed_bytes` at that checkpoint
};

// Memory with a lease that a node keeps from being given back, on the heaviest way down.
struct tsi_node_burden {
    uint64_t bytes;
    uint32_t steps;  // persists that added to it
    bool is_counted; // MEMORY: by one of these
};

#define TSI_NODE_OPERANDS_MAX (TSI_OP_INPUTS_MAX + 1)

// A node spans many cache lines, and a long expression does not fit in the cache. The fields that
// every traversal reads therefore come last, next to the operands that follow the node.
struct tess_array {
    const char *error; // "" unless failed; then it lies behind the node
    const char *site;  // "file:line", or ""
    const char *name;  // what the user called: "mean", "add", "random_normal"
    // MEMORY, FILE and a CALL without inputs: the session's when it was made. What is known by its
    // address or its path alone is another array once something was persisted, for the contents may
    // be others.
    uint64_t epoch;
    struct tsi_grid grid;
    union {
        struct tsi_scalar constant; // CONST
        struct tsi_node_source source;
        struct tsi_node_memory memory;
        struct {
            const char *path;
            struct tsi_npy_header header;
        } file;
        uint64_t token; // ATTACHED: the job's; CARRIED: its number in the segment
        enum tsi_op op; // MAP
        struct tsi_node_view view;
        struct tsi_node_reduce reduce;
        struct tsi_node_join join;
        struct tsi_node_call call;
        struct tsi_node_cut cut;
        struct tsi_node_selection selection;
    };
    // While it is kept or cached: the job that made its chunks, and the task of chunk 0.
    // transport.c relies on the first one following the union.
    uint64_t kept_job;
    uint32_t kept_base;
    uint32_t steps;               // kept nodes on the longest way down, itself among them
    uint64_t kept_token;          // by which other sessions know that job
    struct tess_array *kept_next; // in the ring of the nodes whose chunks that job keeps
    struct tsi_node_lineage lineage;

    struct tsi_node_marks marks;
    uint64_t counted_at;           // of a mask: the id of the first node after its last count, or 0
    struct tsi_premises *premises; // see premise.h; may be NULL

    // Of owner.c and intern.c.
    struct tsi_node_burden burden;
    size_t scope_entry;              // of scope.c, the last of its; 0: there is none
    struct tess_array *next;         // in the session's list, the one made before
    struct tess_array *previous;     // the one made after
    struct tess_array *next_changed; // of those that changed
    uint64_t hash;                   // of its contents
    struct tess_array *next_equal;   // another one with that hash
    uint64_t owners;                 // calls that returned it and were not made up for
    uint32_t users;                  // nodes that it is an operand of, and computes that read it
    uint32_t takers;                 // of these nodes, those that would be computed from it
    bool takes;                      // it is one of the takers of its operands
    bool is_fresh;                   // made by the call that is under way
    bool is_listed;                  // among those that changed
    bool is_cell;                    // its memory is one (cells.h)

    tess_status status;
    uint64_t serial; // unique in the process, for tess_array_id(); no result depends on it

    struct tess_session *session; // NULL for the two arrays that stand for NULL and for no memory
    uint64_t id;                  // 0, 1, … in the order of making
    enum tsi_node_kind kind;
    tess_dtype dtype;
    bool weak; // a scalar that takes the type of what it meets
    // A VIEW of a VIEW, or made of one: the optimizer merges such views.
    bool winds;
    // It is made of memory, a file or a function, which may give other elements the next time.
    bool may_change : 1;
    // It needs an array whose persisted values stayed in another session, so computing it fails.
    bool repeats_persist : 1;
    // It is a placeholder or is made of one, so only a prepared compute may read its elements.
    bool needs_binding : 1;
    bool has_functions;   // it is made of a call that has inputs and a tied array, or is one
    bool kept;            // a backend keeps its chunks
    bool is_cached;       // CUT: a backend keeps its chunks for as long as that is convenient
    bool is_borrowed;     // it came as a value, and is given back when nobody has it
    bool is_constant;     // MEMORY: nobody changes it
    uint32_t order_index; // in the order that listed it last (order.h)
    int operand_count;
    struct tess_array *const *operand; // behind the node; of a draft or a cut, anywhere
};

typedef TSI_VEC(struct tess_array *) tsi_node_list;

// Whether workers hold the chunks of `x` by the time that a task needs them.
static inline bool
tsi_node_has_chunks(const struct tess_array *x)
{
    return x->kept || x->kind == TSI_NODE_CARRIED || x->kind == TSI_NODE_CUT;
}

// Whether `x` is read where it is: memory, a file, or persisted chunks.
static inline bool
tsi_node_is_leaf(const struct tess_array *x)
{
    return tsi_node_has_chunks(x) || x->kind == TSI_NODE_MEMORY || x->kind == TSI_NODE_FILE ||
           x->kind == TSI_NODE_ATTACHED || x->kind == TSI_NODE_FORGOTTEN;
}

// Whether the optimizer wants the elements of `x` as an array of their own.
static inline bool
tsi_node_is_stored(const struct tess_array *x)
{
    return x->kind == TSI_NODE_CAST && x->dtype == x->operand[0]->dtype;
}

// How many of its first operands a compute of `x` reads.
static inline int
tsi_node_input_count(const struct tess_array *x)
{
    if (tsi_node_is_leaf(x)) {
        return 0;
    }
    return x->kind == TSI_NODE_CALL ? x->call.input_count : x->operand_count;
}

// Whether `x` is a call that has inputs and a tied array.
static inline bool
tsi_node_is_tied(const struct tess_array *x)
{
    return x->kind == TSI_NODE_CALL && x->call.input_count > 0 &&
           x->operand_count > x->call.input_count;
}

// Where a node that was made has its operands.
static inline struct tess_array **
tsi_node_operands(struct tess_array *node)
{
    return (struct tess_array **)(node + 1);
}

// The failed operand among `operands` if there is one, so that constructors return it: the leftmost
// failed one; a failed array that names the operand if that is NULL, or the array for NULL where no
// operand has a session; a failed array if they are of different sessions or if the session is
// closed. Selections are settled, which may fail too. NULL if all is well.
struct tess_array *tsi_node_bad(struct tess_array *const *operands, int count, const char *name);

// The failed array for a call whose operands are all numbers, which have no session.
struct tess_array *tsi_node_of_numbers(void);

// The failed array for a session in which nothing can be made: it is NULL, failed or closed. NULL
// if all is well.
struct tess_array *tsi_node_bad_session(struct tess_session *session, const char *name);

// A failed array if the bytes or the chunks of such an array do not fit int64, NULL if they do.
// tsi_node_make() asks too; constructors that put nodes in ask before, so that the message names
// them.
struct tess_array *tsi_node_too_large(struct tess_session *session, const struct tsi_grid *grid,
                                      tess_dtype dtype, const char *name);

// A failed array of `session` with the message "name: …" and the place of the call. Calls the
// session's error callback. `session` NULL gives the array that stands for NULL.
struct tess_array *tsi_node_fail(struct tess_session *session, tess_status status, const char *name,
                                 const char *format, ...) __attribute__((format(printf, 4, 5)));

// Registers `*draft` (kind, dtype, grid, operands and parameters filled; grid boundaries in any
// memory) as a node of `session`: an equal one that is there already, or a new one. A failed array
// when memory is out. What a public call returns goes through tsi_owner_give().
struct tess_array *tsi_node_make(struct tess_session *session, const struct tess_array *draft);

// The same for a node that stands for `origin`, whose place it has.
struct tess_array *tsi_node_make_for(const struct tess_array *origin,
                                     const struct tess_array *draft);

// The same for a node that equals no other.
struct tess_array *tsi_node_make_unique(struct tess_session *session,
                                        const struct tess_array *draft, const char *site);

// A view of all of `x`, which has a real dtype, that equals no other node: it can be kept while `x`
// is not.
struct tess_array *tsi_node_alias(struct tess_array *x);

// Makes a SELECTION a view of all of `same`, which the planner puts in its place. Its kind changes
// after its grid: a thread that finds it settled may ask for its shape without a lock.
void tsi_node_become(struct tess_array *node, struct tess_array *same);

// Frees the memory of a node that nobody refers to any more.
void tsi_node_free(struct tess_array *node);

// Elements, overflow-checked when the node was made.
int64_t tsi_node_count(const struct tess_array *x);

#endif
