// SPDX-License-Identifier: Apache-2.0
//
// Exits with the index of this processor's best instruction set in TESS_ISA_LIST.

#include "engine/kernel/processor.h"

int
main(void)
{
    return tsi_processor_level();
}
