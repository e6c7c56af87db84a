// SPDX-License-Identifier: Apache-2.0
//
// Takes the place of x86.cpp in builds without Xbyak.

#include "engine/codegen/x86.h"

#ifndef TSI_WITH_XBYAK

size_t
tsi_x86_assemble(void *memory, size_t bytes, int vector_bytes,
                 bool (*write)(struct tsi_x86 *, void *), void *context)
{
    (void)memory;
    (void)bytes;
    (void)vector_bytes;
    (void)write;
    (void)context;
    return 0;
}

void
tsi_x86_emit(struct tsi_x86 *x86, const struct tsi_x86_instruction *instruction)
{
    (void)x86;
    (void)instruction;
}

#endif
