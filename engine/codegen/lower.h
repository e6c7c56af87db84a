// SPDX-License-Identifier: Apache-2.0
//
// The body of a loop: machine instructions for one vector, before registers are allocated.

#ifndef TSI_CODEGEN_LOWER_H
#define TSI_CODEGEN_LOWER_H

#include "engine/codegen/formula.h"
#include "engine/codegen/x86.h"

enum { TSI_BODY_VALUES_MAX = 6 * TSI_FORMULA_TERMS_MAX, TSI_BODY_LITERALS_MAX = 32 };

// Values that are not instructions of the processor.
enum {
    TSI_BODY_ACCUMULATOR = TSI_X86_END_ROWS + 1, // operand `b` is the literal that it starts with
    TSI_BODY_ACCUMULATE,                         // makes operand `b` the new accumulator
};

// An instruction and its result. A LOAD only says where a value is; it is loaded when it is needed.
struct tsi_body_value {
    uint8_t code;
    uint8_t immediate; // for a LOAD, a STORE or a PREFETCH, the bytes of an element
    bool is_half;
    bool is_mask;               // it is in a mask register
    bool is_uniform;            // it is the same for all elements
    int16_t in[3];              // the operands a, b and c; 0 if unused
    struct tsi_x86_place place; // of a LOAD, a STORE or a PREFETCH
};

// Value 0 stands for an unused operand. A body with a fold has two endings: the STORE before the
// accumulator, or the values from the accumulator on.
struct tsi_body {
    int vector_bytes;
    int lanes; // the elements in a vector
    int count;
    int accumulator; // `count` if there is none
    int literal_count;
    bool is_too_long;
    uint64_t literals[TSI_BODY_LITERALS_MAX];
    struct tsi_body_value values[TSI_BODY_VALUES_MAX];
};

// Selects the instructions for a formula. Returns false if there are too many.
bool tsi_lower_formula(const struct tsi_formula *formula, int vector_bytes, struct tsi_body *body);

// The remaining declarations are shared by lower.c and lower_map.c.

// Appends instructions for values of one type. Elements of 4 bytes fill half a register if the
// lanes have 8. A boolean is a mask that fills its lane in AVX2, and a bit of a mask register in
// AVX-512.
struct tsi_lower {
    struct tsi_body *body;
    tess_dtype dtype;
    int size; // −2 to 1 for elements of 1 to 8 bytes; adding it to a NAME_32 gives the right code
    bool is_half;
};

enum { TSI_LOWER_8 = -2, TSI_LOWER_16, TSI_LOWER_32, TSI_LOWER_64 };

static inline int
tsi_lower_bits(struct tsi_lower to)
{
    return 8 << (to.size - TSI_LOWER_8);
}

static inline bool
tsi_lower_is_wide(struct tsi_lower to)
{
    return to.body->vector_bytes == TSI_X86_AVX512;
}

struct tsi_lower tsi_lower_for(struct tsi_body *body, tess_dtype dtype);

// These return the number of the resulting value.
int tsi_lower_emit(struct tsi_lower to, int code, int a, int b, int c, int immediate);
int tsi_lower_literal(struct tsi_lower to, uint64_t bits);
int tsi_lower_number(struct tsi_lower to, double number);
int tsi_lower_low_halves(struct tsi_body *body, int x); // of lanes of 8 bytes
int tsi_lower_map(struct tsi_lower to, enum tsi_op op, int x, int y, int z);

static inline int
tsi_lower_binary(struct tsi_lower to, int code, int x, int y)
{
    return tsi_lower_emit(to, code, x, y, 0, 0);
}

static inline int
tsi_lower_unary(struct tsi_lower to, int code, int x)
{
    return tsi_lower_emit(to, code, 0, x, 0, 0);
}

#endif
