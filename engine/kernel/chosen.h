// SPDX-License-Identifier: Apache-2.0
//
// For loops that are compiled once per instruction set and have no place in the table of kernels.

#ifndef TSI_KERNEL_CHOSEN_H
#define TSI_KERNEL_CHOSEN_H

#include <string.h>

#include "engine/kernel/kernel.h"

// Of name_baseline, name_avx2 and name_avx512, the one of the set that tsi_kernel() chose.
#if defined(__x86_64__)
#define TSI_CHOSEN(name)                                                                           \
    (strcmp(tsi_kernel()->isa, "avx512") == 0 ? name##_avx512                                      \
     : strcmp(tsi_kernel()->isa, "avx2") == 0 ? name##_avx2                                        \
                                              : name##_baseline)
#else
#define TSI_CHOSEN(name) (name##_baseline)
#endif

#endif
