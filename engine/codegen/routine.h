// SPDX-License-Identifier: Apache-2.0
//
// A routine is the machine code of a formula, in pages of its own.

#ifndef TSI_CODEGEN_ROUTINE_H
#define TSI_CODEGEN_ROUTINE_H

#include "engine/codegen/lower.h"

// There are loops over several vectors, over one vector, over four elements if a vector has more
// than eight, and over single elements.
enum { TSI_ROUTINE_LOOPS = 4 };

struct tsi_routine {
    tsi_x86_loop *loops[TSI_ROUTINE_LOOPS];
    int elements[TSI_ROUTINE_LOOPS]; // per iteration
    bool has_code;                   // false if the formula is too complex
    size_t mapped_bytes;
    uint64_t literals[TSI_BODY_LITERALS_MAX];
    struct tsi_formula formula;
};

// Compiles a formula. Returns NULL if memory is out, or if the system forbids executable memory, in
// which case it also sets `*is_forbidden`.
struct tsi_routine *tsi_routine_new(const struct tsi_formula *formula, bool *is_forbidden);
void tsi_routine_free(struct tsi_routine *routine);

// Computes `count` elements, fewer than 2^31. It reads and writes nothing beyond them, and requires
// no alignment.
void tsi_routine_run(const struct tsi_routine *routine, int64_t count,
                     const void *const *arguments);

// The same if no output overlaps an input. The last vector may then repeat some elements, which is
// faster than computing the rest one by one.
void tsi_routine_run_apart(const struct tsi_routine *routine, int64_t count,
                           const void *const *arguments);

#endif
