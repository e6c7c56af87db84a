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

#if !defined(__x86_64__) && !defined(TSI_ONLY_ISA)
#define TSI_ONLY_ISA baseline
#endif

#define TSI_ISA_PASTE_TOKENS(name, isa) name##_##isa
#define TSI_ISA_PASTE(name, isa) TSI_ISA_PASTE_TOKENS(name, isa)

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
