// SPDX-License-Identifier: Apache-2.0
//
// Generated code: decides when a formula is compiled, and caches the routines of the process.

#ifndef TSI_CODEGEN_CODEGEN_H
#define TSI_CODEGEN_CODEGEN_H

#include "engine/codegen/routine.h"

enum { TSI_CODEGEN_ROUTINES_MAX = 512, TSI_CODEGEN_BYTES_MAX = 8 << 20 };

enum tsi_codegen_mode {
    TSI_CODEGEN_OFF = 1,
    TSI_CODEGEN_AUTO,   // compiles a formula once it has had enough work to repay that
    TSI_CODEGEN_ALWAYS, // compiles everything that can be compiled
};

// Overrides the environment variable TESSERA_CODEGEN, for tests. The mode stays OFF if the build or
// the processor does not support generated code.
void tsi_codegen_set_mode(enum tsi_codegen_mode wanted);

// Whether it is worth looking for routines to compute so many elements.
bool tsi_codegen_is_wanted(int64_t elements);

// Returns the routine for a formula that is about to compute `elements`, or NULL if kernels have to
// do that. The routine is valid until this thread calls tsi_codegen_release().
const struct tsi_routine *tsi_codegen_find(const struct tsi_formula *formula, int64_t elements);
void tsi_codegen_release(void);

#endif
