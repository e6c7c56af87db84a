// SPDX-License-Identifier: Apache-2.0
//
// The instruction sets for which this build has kernels. Few files include this header, so all
// others compile to the same objects for every value of TESSERA_KERNELS, and can share a cache.

#ifndef TSI_KERNEL_LEVELS_H
#define TSI_KERNEL_LEVELS_H

#include <tessera_kernels.h> // written by cmake/TessKernels.cmake

#include "engine/kernel/processor.h"

// TSI_AT_LEVEL() selects name_baseline, name_avx2 or name_avx512. A build for one instruction set
// has only one of them, whatever the level.
#if defined(TSI_ONLY_ISA)
#define TSI_AT_LEVEL(name, level) ((void)(level), TSI_ISA_PASTE(name, TSI_ONLY_ISA))
#define TSI_LEVEL_MIN TSI_ISA_PASTE(TSI_LEVEL, TSI_ONLY_ISA)
#define TSI_LEVEL_MAX TSI_LEVEL_MIN
#else
#define TSI_AT_LEVEL(name, level)                                                                  \
    ((level) == TSI_LEVEL_avx512 ? name##_avx512                                                   \
     : (level) == TSI_LEVEL_avx2 ? name##_avx2                                                     \
                                 : name##_baseline)
#define TSI_LEVEL_MIN TSI_LEVEL_baseline
#define TSI_LEVEL_MAX TSI_LEVEL_avx512
#endif

#endif
