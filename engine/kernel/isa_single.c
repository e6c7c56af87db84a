// SPDX-License-Identifier: Apache-2.0
//
// exp of float32, computed in registers of float32. A table of 32 entries gives the result to
// within a few percent, in two parts, so only the last addition rounds at the size of the result.
// Lanes with rare arguments take the rounded result of the float64 kernel.

#include "engine/kernel/isa_math.h"

#define LANES (TSI_VECTOR_BYTES / 4)

typedef float floats __attribute__((vector_size(TSI_VECTOR_BYTES)));
typedef uint32_t words __attribute__((vector_size(TSI_VECTOR_BYTES)));
typedef int32_t integers __attribute__((vector_size(TSI_VECTOR_BYTES)));

#if defined(TSI_ISA_avx512)
typedef unsigned mask;
#define COMPARE(x, OPERATOR, y, code) _mm512_cmp_ps_mask((__m512)(x), (__m512)(y), code)
#else
typedef integers mask;
#define COMPARE(x, OPERATOR, y, code) ((x)OPERATOR(y))
#endif

// As in isa_math.h, operands may be vectors or scalars.
#define VECTOR(x) ((x) - (floats){0})
#define LESS(x, y) COMPARE(VECTOR(x), <, VECTOR(y), _CMP_LT_OQ)
#define EQUAL(x, y) COMPARE(VECTOR(x), ==, VECTOR(y), _CMP_EQ_OQ)
#define WHERE(m, x, y) where(m, VECTOR(x), VECTOR(y))
#define FMA(x, y, z) fused(VECTOR(x), VECTOR(y), VECTOR(z))

TSI_LANES_INLINE floats
where(mask m, floats x, floats y)
{
#if defined(TSI_ISA_avx512)
    return (floats)_mm512_mask_blend_ps((__mmask16)m, (__m512)y, (__m512)x);
#else
    return (floats)((m & (integers)x) | (~m & (integers)y));
#endif
}

TSI_LANES_INLINE bool
any(mask m)
{
#if defined(TSI_ISA_avx512)
    return m != 0;
#else
    return tsi_lanes_any((tsi_vector_u64)m | (tsi_vector_u64)m << 32);
#endif
}

// Without the instruction, the product is exact in float64, and a sum that is rounded to odd there
// rounds correctly to float32.
TSI_MATH_FUSED floats
fused(floats x, floats y, floats z)
{
#if defined(TSI_ISA_avx512)
    return (floats)_mm512_fmadd_ps((__m512)x, (__m512)y, (__m512)z);
#elif defined(TSI_ISA_avx2)
    return (floats)_mm256_fmadd_ps((__m256)x, (__m256)y, (__m256)z);
#elif defined(__x86_64__)
    for (int l = 0; l < LANES; l += 2) {
        const tsi_vector_f64 product = (tsi_vector_f64){(double)x[l], (double)x[l + 1]} *
                                       (tsi_vector_f64){(double)y[l], (double)y[l + 1]};
        const tsi_vector_f64 sum =
            tsi_lanes_add_to_odd(product, (tsi_vector_f64){(double)z[l], (double)z[l + 1]});
        x[l] = (float)sum[0];
        x[l + 1] = (float)sum[1];
    }
    return x;
#else
    for (int l = 0; l < LANES; l++) {
        x[l] = fmaf(x[l], y[l], z[l]);
    }
    return x;
#endif
}

// table[index % 32] of each lane.
TSI_LANES_INLINE floats
pick(const float table[32], words index)
{
#if defined(TSI_ISA_avx512)
    return (floats)_mm512_permutex2var_ps(_mm512_loadu_ps(table), (__m512i)index,
                                          _mm512_loadu_ps(table + 16));
#elif defined(TSI_ISA_avx2)
    __m256 part[4];
    TSI_UNROLL
    for (int k = 0; k < 4; k++) {
        part[k] = _mm256_permutevar8x32_ps(_mm256_loadu_ps(table + 8 * k), (__m256i)index);
    }
    const __m256 is_odd = (__m256)(index << 28);
    return (floats)_mm256_blendv_ps(_mm256_blendv_ps(part[0], part[1], is_odd),
                                    _mm256_blendv_ps(part[2], part[3], is_odd),
                                    (__m256)(index << 27));
#else
    index &= 31;
    return (floats){table[index[0]], table[index[1]], table[index[2]], table[index[3]]};
#endif
}

// x = k·log(2) + r, where k is a multiple of 1/32. Subnormal results would be rounded twice, so
// they are hard.
TSI_LANES_INLINE floats
easy_exp(floats x, mask *is_hard)
{
    static const float high[32] = {
        0x1p0F,        0x1.059b0ep0F, 0x1.0b5586p0F, 0x1.11301ep0F, 0x1.172b84p0F, 0x1.1d4874p0F,
        0x1.2387a6p0F, 0x1.29e9ep0F,  0x1.306fep0F,  0x1.371a74p0F, 0x1.3dea64p0F, 0x1.44e086p0F,
        0x1.4bfdaep0F, 0x1.5342b6p0F, 0x1.5ab07ep0F, 0x1.6247ecp0F, 0x1.6a09e6p0F, 0x1.71f75ep0F,
        0x1.7a1148p0F, 0x1.82589ap0F, 0x1.8ace54p0F, 0x1.93737cp0F, 0x1.9c4918p0F, 0x1.a5503cp0F,
        0x1.ae89fap0F, 0x1.b7f77p0F,  0x1.c199bep0F, 0x1.cb720ep0F, 0x1.d5818ep0F, 0x1.dfc974p0F,
        0x1.ea4afap0F, 0x1.f50766p0F};
    static const float low[32] = {0.0F,
                                  -0x1.9d4f52p-25F,
                                  0x1.9f3122p-25F,
                                  -0x1.fdb496p-25F,
                                  -0x1.c15742p-27F,
                                  -0x1.d2e8cap-25F,
                                  0x1.ceac48p-25F,
                                  -0x1.5c0424p-25F,
                                  0x1.4636e2p-25F,
                                  -0x1.18aac6p-25F,
                                  0x1.824684p-25F,
                                  0x1.8624b4p-30F,
                                  -0x1.593abcp-25F,
                                  -0x1.2c561p-25F,
                                  -0x1.5bd5ecp-27F,
                                  -0x1.f8b55p-25F,
                                  0x1.9fcef4p-26F,
                                  0x1.1d8beep-25F,
                                  -0x1.829fdp-25F,
                                  -0x1.accc7cp-26F,
                                  0x1.15506ep-27F,
                                  -0x1.e64744p-25F,
                                  0x1.51f848p-27F,
                                  -0x1.b83b54p-25F,
                                  -0x1.a94b14p-26F,
                                  -0x1.a09438p-25F,
                                  -0x1.3d56b2p-27F,
                                  -0x1.8837ccp-27F,
                                  -0x1.822dbcp-27F,
                                  -0x1.908c94p-25F,
                                  0x1.52486cp-27F,
                                  -0x1.246ebp-26F};
    static const float c[] = {0x1.000054p-1F, 0x1.555598p-3F};
    const float round = 0x1.8p18F + 127.0F;
    const mask is_small = LESS(x, -87.0F);
    const floats rounded = FMA(x, 0x1.715476p0F, round);
    const floats k = rounded - round;
    const floats r = FMA(-k, -0x1.05c61p-29F, FMA(-k, 0x1.62e43p-1F, x));
    const floats power = pick(high, (words)rounded);
    const floats growth = FMA(r * r, FMA(r, c[1], c[0]), r);
    const floats y = power + FMA(power, growth, pick(low, (words)rounded));
    *is_hard = LESS(88.0F, x) | (is_small & LESS(-104.0F, x));
    return WHERE(is_small, 0.0F, y * (floats)((words)rounded >> 5 << 23));
}

// All tables give the same bits, so it does not matter which one is in use.
static __attribute__((noinline)) floats
through_float64(floats x)
{
    double wide[LANES];
    for (int l = 0; l < LANES; l++) {
        wide[l] = (double)x[l];
    }
    tsi_kernel()->map[TSI_OP_EXP][TESS_F64](LANES, wide, wide, NULL, NULL);
    for (int l = 0; l < LANES; l++) {
        x[l] = (float)wide[l];
    }
    return x;
}

static void
exp_f32(int64_t count, void *out, const void *a, const void *, const void *)
{
    float *r = out;
    const float *xs = a;
    int64_t i = 0;
    for (; i + LANES <= count; i += LANES) {
        floats x;
        mask is_hard;
        __builtin_prefetch(xs + i + TSI_MATH_AHEAD);
        __builtin_memcpy(&x, xs + i, sizeof(x));
        floats y = easy_exp(x, &is_hard);
        if (__builtin_expect(any(is_hard), 0)) {
            y = where(is_hard, through_float64(x), y);
        }
        y = WHERE(EQUAL(x, x), y, NAN);
        __builtin_memcpy(r + i, &y, sizeof(y));
    }
    if (i < count) {
        tsi_math_end_f32(count - i, LANES, r + i, xs + i, xs + i, exp_f32);
    }
}

void
TSI_ISA_NAME(tsi_isa_fill_single)(struct tsi_kernel_table *table)
{
    table->map[TSI_OP_EXP][TESS_F32] = exp_f32;
}
