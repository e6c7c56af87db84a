// SPDX-License-Identifier: Apache-2.0
//
// Recursive filters in float32.

typedef float real;

#include "engine/ops/signal/isa_recursive_kernel.h"

const struct tsi_recursive_loop TSI_ISA_NAME(tsi_isa_recursive_f32) = {TSI_VECTOR_BYTES, run_tile};
