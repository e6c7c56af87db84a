// SPDX-License-Identifier: Apache-2.0
//
// Recognizes the loops of a program, and lists the arrays that carry their state.
//
// Each compute ends a *round*, and so does a long run of operations without a compute. An array is
// *carried* if it is an operand in a later round than the one that built it. Its *generation*
// counts how often that has happened on the longest way down its expression. A loop is recognized
// when one source line yields carried arrays of growing generations, and everything that is
// built from such an array is *in a loop*.
//
// The *role* of an array is a hash of the operations that built it within its round. If an array
// with the same role was carried before, this one is expected to be carried too. It is listed at
// once, so that the compute that looks at it can also keep it.
//
// These marks decide where expressions are cut, which can change last bits. They must therefore not
// depend on when the program frees its arrays. For that reason, building an array that still exists
// resets its marks, and the list holds its arrays as an owner does. What was learned before a loop
// began is ignored, so that a loop is cut in the same places each time it runs.

#ifndef TSI_GRAPH_ITERATION_H
#define TSI_GRAPH_ITERATION_H

#include "engine/base/map.h"
#include "engine/graph/node.h"

enum {
    TSI_ITERATION_LISTED_MAX = 256,
    TSI_ITERATION_CUTS_MAX = 1024,   // of one compute, with the small arrays that are collected
    TSI_ITERATION_RECENT_ROUNDS = 8, // in which such arrays are looked for
};

struct tsi_iteration_entry {
    struct tess_array *array;
    uint32_t round; // in which it was listed
};

// All zero is a session that has built nothing.
struct tsi_iterations {
    uint32_t round;
    uint32_t operations;        // since the last compute
    uint32_t listed_operations; // since the list was last empty, or cuts were made
    uint32_t postponed_count;   // of recent computes that have left out an array that could fail
    uint32_t postponed_in;      // the round of the last one
    int pauses;                 // while it is positive, the library builds and computes for itself
    struct tsi_map
        steps; // for each line and operation, the round and generation of its first carry
    struct tsi_map roles; // for each role, the last round in which it was carried
    TSI_VEC(struct tsi_iteration_entry) listed;
    uint64_t first_ids[TSI_ITERATION_RECENT_ROUNDS]; // of the nodes of each round, as a ring
};

// The listed arrays are not freed, since they go with the session.
void tsi_iterations_fini(struct tsi_iterations *iterations);

// Marks a node that the program has just built, or built again.
void tsi_iteration_note(struct tess_array *node);

// Lets the next compute cut `x` if that is in a loop, although no later round may use it.
void tsi_iteration_list(struct tess_array *x);

// The same for an array that is known to be the state of a loop before any compute has shown that.
void tsi_iteration_declare(struct tess_array *x);

// Counts an operation that the program begins, by the `weight` that its plan typically has. If the
// program has gone on for long without a compute, this cuts and computes the state of its loops.
// Returns a failed array if that was interrupted, and otherwise NULL.
struct tess_array *tsi_iteration_begin(struct tess_session *session, const char *name,
                                       uint32_t weight);

// Notes whether a compute has made cuts, and whether it has left out arrays that could fail. After
// many such computes, tsi_iteration_begin() cuts those in a compute whose failure is not reported.
void tsi_iteration_note_compute(struct tsi_iterations *iterations, bool has_cut,
                                bool has_postponed);

// Begins the next round, and drops the arrays that are cut or have been listed for too long.
void tsi_iteration_end_round(struct tess_session *session);

// The id of the first node that was made in the recent rounds.
static inline uint64_t
tsi_iteration_first_recent_id(const struct tsi_iterations *iterations)
{
    return iterations->first_ids[(iterations->round + 1) % TSI_ITERATION_RECENT_ROUNDS];
}

// The array that `x` is a view of, or `x` itself.
struct tess_array *tsi_iteration_base(struct tess_array *x);

// Whether a later round has listed an array in place of this entry.
bool tsi_iteration_is_superseded(const struct tsi_iterations *iterations, size_t entry);

// Whether the program keeps reading `x`, as it does the constant operands of a loop.
bool tsi_iteration_is_reread(const struct tess_array *x);

#endif
