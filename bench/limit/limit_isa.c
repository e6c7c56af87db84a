// SPDX-License-Identifier: Apache-2.0
//
// Which loops the processor can run.

#include "bench/limit/limit_isa.h"

#include "engine/kernel/levels.h"

const struct limit_kernels *
limit_kernels(void)
{
    return TSI_AT_LEVEL(&limit_kernels, tsi_processor_level());
}
