// SPDX-License-Identifier: Apache-2.0
//
// For loops that are compiled once per instruction set and have no place in the table of kernels.

#ifndef TSI_KERNEL_CHOSEN_H
#define TSI_KERNEL_CHOSEN_H

#include "engine/kernel/kernel.h"
#include "engine/kernel/levels.h"

// Of name_baseline, name_avx2 and name_avx512, the one of the set that tsi_kernel() chose.
#define TSI_CHOSEN(name) TSI_AT_LEVEL(name, tsi_kernel()->level)

#endif
