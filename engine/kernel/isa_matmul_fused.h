// SPDX-License-Identifier: Apache-2.0
//
// Registers of floats and their fused multiply-add. The loose types may lie at any element.

#ifndef TSI_KERNEL_ISA_MATMUL_FUSED_H
#define TSI_KERNEL_ISA_MATMUL_FUSED_H

#include "engine/kernel/isa.h"

#if defined(TSI_ISA_avx512) || defined(TSI_ISA_avx2)
#include <immintrin.h>
#endif

typedef float lanes_float __attribute__((vector_size(TSI_VECTOR_BYTES)));
typedef double lanes_double __attribute__((vector_size(TSI_VECTOR_BYTES)));
typedef lanes_float loose_float __attribute__((aligned(sizeof(float)), may_alias));
typedef lanes_double loose_double __attribute__((aligned(sizeof(double)), may_alias));

#if defined(TSI_ISA_avx512)
#define fuse_float _mm512_fmadd_ps
#define fuse_double _mm512_fmadd_pd
#elif defined(TSI_ISA_avx2)
#define fuse_float _mm256_fmadd_ps
#define fuse_double _mm256_fmadd_pd
#else
#define FUSE(T, FMA)                                                                               \
    static inline lanes_##T fuse_##T(lanes_##T x, lanes_##T y, lanes_##T z)                        \
    {                                                                                              \
        for (size_t i = 0; i < sizeof(z) / sizeof(T); i++) {                                       \
            z[i] = FMA(x[i], y[i], z[i]);                                                          \
        }                                                                                          \
        return z;                                                                                  \
    }
FUSE(float, __builtin_fmaf)
FUSE(double, __builtin_fma)
#endif

#endif
