// SPDX-License-Identifier: Apache-2.0
//
// Takes the place of x86.cpp in builds without Xbyak.

#include "engine/codegen/x86.h"

#ifndef TSI_WITH_XBYAK

size_t
tsi_x86_assemble(void *, size_t, int, bool (*write)(struct tsi_x86 *, void *), void *)
{
    (void)write;
    return 0;
}

void
tsi_x86_emit(struct tsi_x86 *, const struct tsi_x86_instruction *)
{
}

#endif
