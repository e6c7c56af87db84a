// SPDX-License-Identifier: Apache-2.0
//
// Recursive filters in float64.

typedef double real;

#include "engine/ops/signal/isa_recursive_kernel.h"

const struct tsi_recursive_loop TSI_ISA_NAME(tsi_isa_recursive_f64) = {TSI_VECTOR_BYTES, run_tile};
