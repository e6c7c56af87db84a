// SPDX-License-Identifier: Apache-2.0
//
// The instruction sets of this processor. CMake also uses this header, for a native build.

#ifndef TSI_KERNEL_PROCESSOR_H
#define TSI_KERNEL_PROCESSOR_H

// Each level includes the lower ones.
enum { TSI_LEVEL_baseline, TSI_LEVEL_avx2, TSI_LEVEL_avx512 };

static inline int
tsi_processor_level(void)
{
#if defined(__x86_64__)
    if (!__builtin_cpu_supports("avx2") || !__builtin_cpu_supports("fma")) {
        return TSI_LEVEL_baseline;
    }
    if (!__builtin_cpu_supports("avx512f") || !__builtin_cpu_supports("avx512dq") ||
        !__builtin_cpu_supports("avx512bw") || !__builtin_cpu_supports("avx512vl")) {
        return TSI_LEVEL_avx2;
    }
    return TSI_LEVEL_avx512;
#else
    return TSI_LEVEL_baseline;
#endif
}

#define TSI_ISA_PASTE_TOKENS(name, isa) name##_##isa
#define TSI_ISA_PASTE(name, isa) TSI_ISA_PASTE_TOKENS(name, isa)

#endif
