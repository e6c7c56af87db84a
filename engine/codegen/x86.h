// SPDX-License-Identifier: Apache-2.0
//
// The interface to the assembler. It encodes AVX2 instructions and makes no decisions.

#ifndef TSI_CODEGEN_X86_H
#define TSI_CODEGEN_X86_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

enum { TSI_X86_REGISTERS = 16, TSI_X86_VECTOR_BYTES = 32 };

// A generated loop. It runs at least once, and until `index` reaches `end`.
typedef void tsi_x86_loop(int64_t index, int64_t end, const void *const *arguments,
                          const uint64_t *literals, void *spills);

enum tsi_x86_code {
#define TSI_X86(NAME, form, mnemonic) TSI_X86_##NAME,
#include "engine/codegen/x86.def"
#undef TSI_X86
    TSI_X86_LOAD,  // `immediate` bytes from `b` to `out`; up to 8 bytes are repeated to fill it
    TSI_X86_STORE, // `immediate` bytes from `a` to `b`
    TSI_X86_PREFETCH,
    TSI_X86_BEGIN, // starts a loop
    TSI_X86_END,   // adds `immediate` to the index, and repeats the loop or returns
};

enum tsi_x86_space { TSI_X86_REGISTER, TSI_X86_ARGUMENT, TSI_X86_LITERALS, TSI_X86_SPILLS };

struct tsi_x86_place {
    uint8_t space;
    uint8_t number; // of the register or the argument
    uint8_t scale;  // the bytes by which an argument advances with the index
    int32_t offset_bytes;
};

struct tsi_x86_instruction {
    uint8_t code;
    uint8_t immediate;
    bool is_half; // it works on 16 bytes
    uint8_t out;
    uint8_t a; // unused by instructions with one operand
    uint8_t c; // the mask of a blend, which selects `b` where it is set
    struct tsi_x86_place b;
};

struct tsi_x86;

// Calls `write` with an assembler that fills `memory`. Returns the bytes used, or 0 on any failure.
size_t tsi_x86_assemble(void *memory, size_t bytes, bool (*write)(struct tsi_x86 *, void *),
                        void *context);

// Appends an instruction, and returns its offset in the memory.
size_t tsi_x86_emit(struct tsi_x86 *x86, const struct tsi_x86_instruction *instruction);

#endif
