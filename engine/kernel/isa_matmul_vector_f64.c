// SPDX-License-Identifier: Apache-2.0
//
// A matrix times a vector in float64.

#include "engine/kernel/isa_matmul_vector.h"

void
TSI_ISA_NAME(tsi_isa_matmul_vector_f64)(const struct tsi_kernel_stack *stack)
{
    multiply_by_vectors(stack);
}
