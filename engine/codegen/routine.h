// SPDX-License-Identifier: Apache-2.0
//
// A routine is the machine code of a formula, in pages of its own.

#ifndef TSI_CODEGEN_ROUTINE_H
#define TSI_CODEGEN_ROUTINE_H

#include "engine/codegen/lower.h"

// The lanes in which the kernels add a row of floats (engine/kernel/isa_fold_sum.c).
enum { TSI_ROUTINE_SUM_LANES = 16, TSI_ROUTINE_FOLD_LANES_MAX = 64 };

struct tsi_routine {
    tsi_x86_function *code; // NULL if the formula is too complex
    int vector_bytes;
    int lanes;       // the elements in a vector
    int fold_lanes;  // the accumulators of a fold; a power of 2
    int ahead_bytes; // how far streams are best prefetched
    size_t mapped_bytes;
    uint64_t literals[TSI_BODY_LITERALS_MAX];
    struct tsi_formula formula;
};

// Compiles a formula for TSI_X86_AVX2 or TSI_X86_AVX512. Returns NULL if memory is out, or if the
// system forbids executable memory, in which case it also sets `*is_forbidden`.
struct tsi_routine *tsi_routine_new(const struct tsi_formula *formula, int vector_bytes,
                                    bool *is_forbidden);
void tsi_routine_free(struct tsi_routine *routine);

// What one call computes: at least one plane of at least one row. The elements of a row are dense.
struct tsi_routine_box {
    int64_t planes;
    int64_t rows;
    int64_t columns;
    // No output overlaps an input, and there is no fold. The last vector of a row may then repeat
    // some elements, which in AVX2 is faster than computing the rest one by one.
    bool is_apart;
};

// The steps are the distances in bytes of consecutive rows and planes. The caller sets `ahead` for
// a stream.
static inline struct tsi_x86_argument
tsi_routine_argument(const struct tsi_routine_box *box, const void *address, int64_t row_step,
                     int64_t plane_step)
{
    return (struct tsi_x86_argument){address, row_step, plane_step - box->rows * row_step, 0};
}

// A fold puts element t of a row into accumulator t mod `fold_lanes`, for as long as all of them
// get one. The row of its output has these accumulators, if they were used, and then the rest of
// the elements. This function returns the length of that row.
static inline int64_t
tsi_routine_folded_columns(const struct tsi_routine *routine, int64_t columns)
{
    const int64_t lanes = routine->fold_lanes;
    return columns < lanes ? columns : lanes + (columns & (lanes - 1));
}

// Sets the two arguments of a fold whose rows are to be dense at `out`. That memory overlaps no
// input, and has room for TSI_ROUTINE_FOLD_LANES_MAX more elements.
void tsi_routine_place_fold(const struct tsi_routine *routine, const struct tsi_routine_box *box,
                            void *out, struct tsi_x86_argument *arguments);

// Reads and writes nothing beyond the elements of the box, and requires no alignment.
void tsi_routine_run(const struct tsi_routine *routine, const struct tsi_routine_box *box,
                     const struct tsi_x86_argument *arguments);

#endif
