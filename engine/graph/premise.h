// SPDX-License-Identifier: Apache-2.0
//
// Premises: the states of the sources whose values have determined the size or the form of an
// expression. A compute fails if one of them has changed (engine/runtime/premise_check.h).
//
// A node shares the premises of its operands, and keeps them when it becomes a cut or is copied. It
// loses them when it is persisted, because its elements are then fixed on purpose.

#ifndef TSI_GRAPH_PREMISE_H
#define TSI_GRAPH_PREMISE_H

#include "engine/graph/loops/stamp.h"

struct tsi_premise {
    struct tsi_stamp *stamp; // the list holds it and its source
    uint64_t digest;
    bool is_doubtful; // a change may leave the digest as it is
    const char *site; // of the array that was built on the premise
};

struct tsi_premises {
    uint64_t refs;
    int count;
    struct tsi_premise items[];
};

// Whether `node` may give other elements for the same operands: it reads memory that may change or
// a file, or calls a function of the user.
bool tsi_premise_may_vary(const struct tess_array *node);

// Gives a node that has just been linked the premises of its operands. This and the functions that
// add premises return false when memory is out.
bool tsi_premise_inherit(struct tess_array *node);

// Whether an operand of `x` has the premise.
bool tsi_premise_is_inherited(const struct tess_array *x, const struct tsi_premise *premise);

// Puts premises into the order of lists.
void tsi_premise_sort(struct tsi_premise *items, int count);

// Adds sorted premises to those of `x`.
bool tsi_premise_add(struct tess_array *x, const struct tsi_premise *items, int count);

// Adds a premise of another session. `source` is the copy of its source.
bool tsi_premise_add_copy(struct tess_array *x, const struct tsi_premise *original,
                          struct tess_array *source);

// Removes the premises of `x`. `gone` is as for tsi_owner_drop().
void tsi_premise_drop(struct tess_array *x, struct tess_array **gone);

#endif
