// SPDX-License-Identifier: Apache-2.0
//
// What the passes share: the traversal that replaces nodes, and constructors of nodes.
//
// Nodes never change, so a pass builds new ones. A replacement has the elements, dtype and chunks
// of the node that it replaces. Complex numbers and 16-bit floats occur only as what is stored for
// them. The `origin` of a new node gives it the name and source line that plans and errors show.
//
// When memory runs out, `failed` is set. From then on all functions that return a pointer return
// NULL without looking at their arguments, so a pass checks only before it reads a result.

#ifndef TSI_OPTIMIZE_REWRITE_H
#define TSI_OPTIMIZE_REWRITE_H

#include "engine/graph/calls/call_words.h"
#include "engine/graph/order.h"

// While a part of a loop is planned, a constant that changes between iterations is a *placeholder*:
// these bits plus a 32-bit number. They are a signalling NaN, so no arithmetic gives them. A pass
// may move a placeholder, but must not use its value.
#define TSI_PLACEHOLDER UINT64_C(0x7FF4E55E00000000)

static inline bool
tsi_rewrite_is_placeholder(struct tsi_scalar scalar)
{
    return scalar.bits >> 32 == TSI_PLACEHOLDER >> 32;
}

struct tsi_rewrite {
    struct tess_array **roots;
    int root_count;
    struct tsi_order *order;          // of the expression before the current pass
    struct tess_array **replacements; // by index in the order; NULL until the pass changes a node
    struct tsi_call_words *words;     // of the call that was read last
    const void *context;              // what the current pass has found out for its rule
    struct tsi_arena arena;
    bool changed;
    bool failed;
};

#define TSI_PASS(name, kinds) void tsi_pass_##name(struct tsi_rewrite *rewrite);
#include "engine/optimize/passes.def"
#undef TSI_PASS

void tsi_rewrite_fini(struct tsi_rewrite *rewrite);

// Returns the replacement of `x`, or NULL if the rule does not apply. `x` is a node of the order
// and no leaf. The rule builds on tsi_rewrite_result() of the nodes below it.
typedef struct tess_array *tsi_rule(struct tsi_rewrite *rewrite, struct tess_array *x);

// Applies `rule` to all nodes, inputs first, and replaces the roots.
void tsi_rewrite_apply(struct tsi_rewrite *rewrite, tsi_rule *rule);

// The same for a rule that applies only to some kinds of nodes, such as TSI_HAS(CALL).
void tsi_rewrite_apply_to(struct tsi_rewrite *rewrite, uint32_t kinds, tsi_rule *rule);

// What has replaced `x`, a node that the rule has already seen; `x` if nothing has.
struct tess_array *tsi_rewrite_result(const struct tsi_rewrite *rewrite, struct tess_array *x);

// Zeroed memory that lasts until the optimizer ends.
void *tsi_rewrite_alloc(struct tsi_rewrite *rewrite, size_t count, size_t bytes);

// The chunking of `count` elements of `axis`, as tsi_slice_axis() gives it.
struct tsi_axis tsi_rewrite_slice_axis(struct tsi_rewrite *rewrite, const struct tsi_axis *axis,
                                       int64_t start, int64_t count, int64_t step);

// The chunks `first` to `end` − 1 of `axis`, empty ones included.
struct tsi_axis tsi_rewrite_chunks(struct tsi_rewrite *rewrite, const struct tsi_axis *axis,
                                   int64_t first, int64_t end);

struct tess_array *tsi_rewrite_node(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                                    const struct tess_array *draft);

// `x` with other chunks or another shape, and with `inputs` in place of its own.
struct tess_array *tsi_rewrite_copy(struct tsi_rewrite *rewrite, const struct tess_array *x,
                                    const struct tsi_grid *grid, struct tess_array *const *inputs);

// A view of `x`. It is merged with `x` if that is a view, a constant or a source.
struct tess_array *tsi_rewrite_view(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                                    struct tess_array *x, const struct tsi_node_view *view,
                                    const struct tsi_grid *grid);

// The elements of `x` from `start` on along `axis`, as many as `cut` has and chunked by it.
struct tess_array *tsi_rewrite_run(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                                   struct tess_array *x, int axis, int64_t start,
                                   const struct tsi_axis *cut);

struct tess_array *tsi_rewrite_cast(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                                    struct tess_array *x, tess_dtype dtype);

// The elements of `x` as an array of their own, which the planner computes once for all readers.
struct tess_array *tsi_rewrite_stored(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                                      struct tess_array *x);

// `x` combined with the constant `y` by an operation that keeps the dtype.
struct tess_array *tsi_rewrite_map(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                                   enum tsi_op op, struct tess_array *x, struct tsi_scalar y);

// Whether `x` is a call of a Python function.
bool tsi_rewrite_is_python(const struct tess_array *x);

// Reads the call of `x` into `rewrite->words` and returns that. Returns NULL if `x` is not a call,
// or is persisted.
struct tsi_call_words *tsi_rewrite_read_words(struct tsi_rewrite *rewrite,
                                              const struct tess_array *x);

// The same, but also returns NULL if the call is not of `function`, or has several results.
struct tsi_call_words *tsi_rewrite_read_call(struct tsi_rewrite *rewrite,
                                             const struct tess_array *x, const char *function);

// The node of a call; for several results, the node from which they are picked. `dtypes` are those
// of the boxes of its inputs, as tsi_call_words has them; NULL means those of the arrays.
struct tess_array *tsi_rewrite_call(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                                    const struct tsi_call *call, const tess_dtype *dtypes);

#endif
