// SPDX-License-Identifier: Apache-2.0
//
// Who needs a node, and the end of those that nobody needs.
//
// Equal expressions are one node, so it has as many *owners* as calls returned it, of which
// tess_array_free() makes up for one, and *users*: nodes whose operand it is, and computes that
// read its memory. Without either it goes, and so does what only it needed.
//
// A node whose chunks are kept is not computed from its operands, unless they are given back. So
// some users do not *take* from a node, and if none does and it has no owner, its own kept chunks
// are of no use and are given back.
//
// A public call that returns an array ends with tsi_owner_give(). What it made on the way and did
// not need goes then. A call that forgets this loses no memory that is in use: what it made is
// found at the beginning of the next call, and stays as long as the scope or the session.

#ifndef TSI_GRAPH_OWNER_H
#define TSI_GRAPH_OWNER_H

#include "engine/graph/node.h"

// A call begins that may make nodes.
void tsi_owner_begin(struct tess_session *session);

// `x`, which the caller of a public call is one more owner of. Of any session or none.
struct tess_array *tsi_owner_give(struct tess_array *x);

// The same for a node that was there before, while another call may be under way: no scope gets it,
// and nothing is freed.
void tsi_owner_hold(struct tess_array *x);

// Undoes tsi_owner_hold().
void tsi_owner_unhold(struct tess_array *x);

// tsi_owner_give() for a call with `count` results of one session. If one of them failed, all are
// that failed array afterwards, whose status is returned.
tess_status tsi_owner_give_all(struct tess_array **results, int64_t count);

// Frees what was made since the call began and nobody needs.
void tsi_owner_sweep(struct tess_session *session);

// The same while the call goes on, which still needs `roots` and what they are made of.
void tsi_owner_prune(struct tess_array *const *roots, int count);

// A new node uses its operands.
void tsi_owner_link(struct tess_array *node);

// `operand` is the only one of `node` from now on.
void tsi_owner_relink(struct tess_array *node, struct tess_array *operand);

// The same for any operands, whose list must last as long as the node has them.
void tsi_owner_replace(struct tess_array *node, struct tess_array *const *operands, int count);

// Takes an owner or a user from `x` without freeing anything yet. If nobody needs it any more, it
// goes to the front of `*gone`, a list that starts as NULL and ends in tsi_owner_free_gone(). With
// `gone` NULL the session is being closed, and `x` is not touched.
void tsi_owner_drop(struct tess_array *x, bool is_owner, struct tess_array **gone);
void tsi_owner_free_gone(struct tess_session *session, struct tess_array *gone);

// One compute more or less reads the memory of `x`. Who lent it is told at once, on this thread,
// when the last reader has left and nothing is made of it any more.
void tsi_owner_use(struct tess_array *x);
void tsi_owner_leave(struct tess_array *x);

// The chunks of `x` are kept from now on, or no longer.
//
// It could be computed from what it is made of if they were given back. A loop in which each array
// is made of the last one would remember all of them for that. So after TSI_OWNER_STEPS_MAX kept
// arrays, each made of the one before, it is forgotten what the last one was made of; but not in a
// program that frees no arrays that it had kept.
//
// If its sources may change, an equal expression that is made later is another node.
void tsi_owner_keep(struct tess_array *x, uint64_t job, uint32_t base);
void tsi_owner_release(struct tess_array *x);

// The same where the job keeps the chunks of `sibling` too, unless that is NULL.
void tsi_owner_keep_beside(struct tess_array *x, uint64_t job, uint32_t base,
                           struct tess_array *sibling);

// The same for the chunks of a cut, which has none. tsi_owner_release() gives them back.
void tsi_owner_cache(struct tess_array *cut, uint64_t job, uint32_t base,
                     struct tess_array *sibling);

// The kept `x` was made of `bytes` of leased memory that nothing kept before was made of. What it
// was made of is forgotten once more than TSI_OWNER_BURDEN_STEPS such arrays, each made of the one
// before, hold more than TSI_OWNER_BURDEN_BYTES.
void tsi_owner_burden(struct tess_array *x, uint64_t bytes);

// Frees the operands or the leased memory of the persisted `x`, which cannot be computed again.
void tsi_owner_forget_origin(struct tess_array *x);

#define TSI_OWNER_STEPS_MAX 256
#define TSI_OWNER_BURDEN_STEPS 4
#define TSI_OWNER_BURDEN_BYTES ((uint64_t)4 << 20)

// Frees all nodes of a session that is about to close, after telling all who lent memory.
void tsi_owner_end(struct tess_session *session);

#endif
