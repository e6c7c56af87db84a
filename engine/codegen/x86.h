// SPDX-License-Identifier: Apache-2.0
//
// The interface to the assembler. It encodes AVX2 or AVX-512 instructions and makes no decisions.

#ifndef TSI_CODEGEN_X86_H
#define TSI_CODEGEN_X86_H

#include <stddef.h>
#include <stdint.h>

// The bytes of a vector name the instruction set.
enum { TSI_X86_AVX2 = 32, TSI_X86_AVX512 = 64 };

// Registers are numbered from 0. The mask registers k1 to k7 of AVX-512 follow the 32 vector
// registers. The last one selects the elements of a tail.
enum { TSI_X86_MASK_FIRST = 32, TSI_X86_MASK_TAIL = 38, TSI_X86_REGISTERS = 39 };

enum { TSI_X86_ARGUMENTS_MAX = 257, TSI_X86_SPILL_BYTES = 20 << 10 };

// Distances are in bytes.
struct tsi_x86_argument {
    const void *address;
    int64_t row_step;
    int64_t plane_step; // from the row after the last one of a plane to the next plane
    int64_t ahead;      // of what is prefetched
};

// The caller sets the first four fields. The rest is the workspace of the code.
struct tsi_x86_frame {
    int64_t planes;
    int64_t rows;
    int64_t last_vector; // where REPEAT_LAST starts; negative if it must not
    uint64_t tail_mask;
    const void *addresses[TSI_X86_ARGUMENTS_MAX];
    alignas(TSI_X86_AVX512) unsigned char spills[TSI_X86_SPILL_BYTES];
};

// Generated code. It computes at least one row.
typedef void tsi_x86_function(struct tsi_x86_frame *frame, int64_t columns,
                              const struct tsi_x86_argument *arguments, const uint64_t *literals);

enum tsi_x86_code {
#define TSI_X86(NAME, form, mnemonic) TSI_X86_##NAME,
#include "engine/codegen/x86.def"
#undef TSI_X86
    // `immediate` bytes from `b` to `out`; up to 8 bytes are repeated to fill it.
    TSI_X86_LOAD,
    TSI_X86_STORE, // `immediate` bytes from `a` to `b`
    TSI_X86_PREFETCH,

    // The control flow, in the order of its use.
    TSI_X86_ENTER,
    TSI_X86_BIND, // argument `b` changes with the row
    TSI_X86_BEGIN_ROWS,
    TSI_X86_BEGIN,       // of a loop that runs while the row has `immediate` more elements
    TSI_X86_END,         // adds `immediate` to the index
    TSI_X86_REPEAT_LAST, // runs that loop once more, if the row has a rest
    TSI_X86_SKIP,        // adds `immediate` to the index
    TSI_X86_BEGIN_TAIL,  // of code that runs once, if the row has a rest
    TSI_X86_END_TAIL,
    TSI_X86_END_ROWS, // goes on to the next row and plane, and returns after the last
};

enum tsi_x86_space { TSI_X86_REGISTER, TSI_X86_ARGUMENT, TSI_X86_LITERALS, TSI_X86_SPILLS };

struct tsi_x86_place {
    uint8_t space;
    uint8_t scale;   // the bytes by which an argument advances with the index
    uint16_t number; // of the register or the argument
    int32_t offset_bytes;
};

struct tsi_x86_instruction {
    uint8_t code;
    bool is_half; // it works on half a vector
    bool is_tail; // a load or store of the elements that the tail has
    uint8_t out;
    uint8_t a; // unused by most instructions with one operand
    uint8_t c; // the mask of a blend, which selects `b` where it is set
    uint16_t immediate;
    struct tsi_x86_place b;
};

struct tsi_x86;

// Calls `write` with an assembler that fills `memory`. Returns the bytes used, or 0 on any failure.
size_t tsi_x86_assemble(void *memory, size_t bytes, int vector_bytes,
                        bool (*write)(struct tsi_x86 *, void *), void *context);

void tsi_x86_emit(struct tsi_x86 *x86, const struct tsi_x86_instruction *instruction);

#endif
