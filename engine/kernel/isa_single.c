// SPDX-License-Identifier: Apache-2.0
//
// exp, log, log2, log10 and tanh of float32, computed in registers of float32. Tables of 32 entries
// give the result to within a few percent, in two parts, so only the last addition rounds at the
// size of the result. Lanes with rare arguments take the rounded result of the float64 kernel.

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

#define SIGN UINT32_C(0x80000000)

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

// log(x) is the result plus `*low`. The reduction is that of isa_log.h with five bits.
TSI_LANES_INLINE floats
log_parts(floats x, floats *low, mask *is_hard)
{
    static const float inverse[32] = {
        0x1p0F,    0x1.e8p-1F, 0x1.d8p-1F, 0x1.dp-1F, 0x1.cp-1F,  0x1.b8p-1F, 0x1.a8p-1F,
        0x1.ap-1F, 0x1.98p-1F, 0x1.88p-1F, 0x1.8p-1F, 0x1.78p-1F, 0x1.7p-1F,  0x1.68p-1F,
        0x1.6p-1F, 0x1.58p-1F, 0x1.5p0F,   0x1.4cp0F, 0x1.44p0F,  0x1.4p0F,   0x1.38p0F,
        0x1.34p0F, 0x1.2cp0F,  0x1.28p0F,  0x1.2p0F,  0x1.1cp0F,  0x1.18p0F,  0x1.14p0F,
        0x1.1p0F,  0x1.0cp0F,  0x1.08p0F,  0x1p0F};
    static const float log_high[32] = {
        0.0F,         0x1.894p-5F,  0x1.4d3p-4F,   0x1.933p-4F,   0x1.1178p-3F,  0x1.366p-3F,
        0x1.824p-3F,  0x1.a94p-3F,  0x1.d1p-3F,    0x1.1178p-2F,  0x1.2698p-2F,  0x1.3c24p-2F,
        0x1.522cp-2F, 0x1.68acp-2F, 0x1.7fbp-2F,   0x1.973cp-2F,  -0x1.1674p-2F, -0x1.0a34p-2F,
        -0x1.e27p-3F, -0x1.c9p-3F,  -0x1.9528p-3F, -0x1.7ab8p-3F, -0x1.44dp-3F,  -0x1.2958p-3F,
        -0x1.e27p-4F, -0x1.a92p-4F, -0x1.6f1p-4F,  -0x1.342p-4F,  -0x1.f0ap-5F,  -0x1.774p-5F,
        -0x1.f84p-6F, 0.0F};
    static const float log_low[32] = {0.0F,
                                      0x1.54294p-18F,
                                      0x1.15d208p-20F,
                                      0x1.797566p-18F,
                                      0x1.d044fcp-20F,
                                      -0x1.a7f538p-22F,
                                      -0x1.f4d572p-18F,
                                      -0x1.2c3752p-19F,
                                      0x1.bf932ap-18F,
                                      0x1.d044fcp-19F,
                                      -0x1.deecb2p-18F,
                                      0x1.277334p-18F,
                                      -0x1.1f8c76p-18F,
                                      0x1.07d38ep-19F,
                                      -0x1.7109fap-20F,
                                      -0x1.cbcecap-18F,
                                      -0x1.cababap-18F,
                                      0x1.b1d8c6p-18F,
                                      -0x1.db8abcp-21F,
                                      0x1.070cacp-20F,
                                      0x1.2b185ep-18F,
                                      -0x1.20421cp-20F,
                                      -0x1.5b665cp-18F,
                                      0x1.683fp-18F,
                                      -0x1.db8abcp-22F,
                                      -0x1.b4e92cp-18F,
                                      0x1.6ba8d4p-19F,
                                      0x1.434f22p-19F,
                                      -0x1.86008cp-20F,
                                      -0x1.63d8ccp-19F,
                                      0x1.64f188p-18F,
                                      0.0F};
    static const float c[] = {-0x1p-1F, 0x1.55559ep-2F, -0x1.00158ep-2F, 0x1.928a76p-3F};
    const integers exponent = (integers)((words)x - UINT32_C(0x3F400000)) >> 23;
    const floats k = __builtin_convertvector(exponent, floats);
    const floats m = (floats)((words)x - ((words)exponent << 23));
    const words index = (words)x >> 18;
    const floats r = FMA(m, pick(inverse, index), -1.0F);
    const floats most = FMA(k, 0x1.62e4p-1F, pick(log_high, index));
    const floats sum = most + r;
    const floats rest = FMA(k, 0x1.7f7d1cp-20F, pick(log_low, index)) + (r - (sum - most));
    *low = FMA(r * r, FMA(FMA(FMA(r, c[3], c[2]), r, c[1]), r, c[0]), rest);
    *is_hard = LESS(x, 0x1p-126F) | EQUAL(x, INFINITY);
    return sum;
}

TSI_LANES_INLINE floats
easy_log(floats x, mask *is_hard)
{
    floats low;
    const floats high = log_parts(x, &low, is_hard);
    return high + low;
}

TSI_LANES_INLINE floats
easy_log2(floats x, mask *is_hard)
{
    floats low;
    const floats high = log_parts(x, &low, is_hard);
    return FMA(high, 0x1.715476p0F, FMA(low, 0x1.715476p0F, high * 0x1.4ae0cp-26F));
}

TSI_LANES_INLINE floats
easy_log10(floats x, mask *is_hard)
{
    floats low;
    const floats high = log_parts(x, &low, is_hard);
    return FMA(high, 0x1.bcb7b2p-2F, FMA(low, 0x1.bcb7b2p-2F, high * -0x1.5b235ep-27F));
}

// There are four intervals per power of two, from 1/16 on, and the first one reaches down to 0.
// Each has a polynomial around its centre, whose first two coefficients have two parts.
static const float tanh_centre[32] = {
    0.0F,      0x1.6p-4F, 0x1.ap-4F, 0x1.ep-4F, 0x1.2p-3F, 0x1.6p-3F, 0x1.ap-3F, 0x1.ep-3F,
    0x1.2p-2F, 0x1.6p-2F, 0x1.ap-2F, 0x1.ep-2F, 0x1.2p-1F, 0x1.6p-1F, 0x1.ap-1F, 0x1.ep-1F,
    0x1.2p0F,  0x1.6p0F,  0x1.ap0F,  0x1.ep0F,  0x1.2p1F,  0x1.6p1F,  0x1.ap1F,  0x1.ep1F,
    0x1.2p2F,  0x1.6p2F,  0x1.ap2F,  0x1.ep2F,  0x1.2p3F,  0x1.4p3F,  0x1.8p3F,  0x1.cp3F};
static const float tanh_value[32] = {
    0.0F,           0x1.5f22d2p-4F, 0x1.9e9356p-4F, 0x1.ddd092p-4F, 0x1.1e1ddp-3F,  0x1.5c9308p-3F,
    0x1.9a5f1cp-3F, 0x1.d7665cp-3F, 0x1.18a39ap-2F, 0x1.52c2c6p-2F, 0x1.8a87e2p-2F, 0x1.bfae6ap-2F,
    0x1.05087p-1F,  0x1.3157ep-1F,  0x1.5789p-1F,   0x1.77d838p-1F, 0x1.9e5cb6p-1F, 0x1.c278a6p-1F,
    0x1.d9c6fap-1F, 0x1.e8789ep-1F, 0x1.f4bfd6p-1F, 0x1.fbd50ap-1F, 0x1.fe767ap-1F, 0x1.ff6f18p-1F,
    0x1.ffdfa8p-1F, 0x1.fffbap-1F,  0x1.ffff68p-1F, 0x1.ffffecp-1F, 0x1.fffffep-1F, 0x1p0F,
    0x1p0F,         0x1p0F};
static const float tanh_value_low[32] = {0.0F,
                                         -0x1.2659bp-32F,
                                         0x1.f48db8p-30F,
                                         0x1.493e06p-29F,
                                         0x1.57365cp-29F,
                                         -0x1.bb0c72p-28F,
                                         -0x1.899af8p-31F,
                                         0x1.f37706p-28F,
                                         -0x1.94b7bap-30F,
                                         -0x1.3c4f3ep-27F,
                                         -0x1.699878p-27F,
                                         0x1.72e49cp-27F,
                                         -0x1.a1256ap-26F,
                                         -0x1.608ea4p-29F,
                                         -0x1.de5accp-26F,
                                         0x1.c680bp-26F,
                                         -0x1.16eca6p-27F,
                                         -0x1.ab6372p-26F,
                                         0x1.fcc39p-26F,
                                         0x1.9d81bcp-26F,
                                         0x1.85bfa4p-26F,
                                         -0x1.46147p-27F,
                                         -0x1.45958cp-26F,
                                         -0x1.62ae24p-27F,
                                         -0x1.bd58dp-26F,
                                         -0x1.a07c2ep-26F,
                                         0x1.3fb26ep-27F,
                                         -0x1.0eb872p-26F,
                                         0x1.f4b3aep-26F,
                                         0.0F,
                                         0.0F,
                                         0.0F};
static const float tanh_slope[32] = {0x1p0F,
                                     0x1.fc3cbep-1F,
                                     0x1.fac13ep-1F,
                                     0x1.f9085ap-1F,
                                     0x1.f601cap-1F,
                                     0x1.f12bp-1F,
                                     0x1.eb715ap-1F,
                                     0x1.e4dfb2p-1F,
                                     0x1.d98b36p-1F,
                                     0x1.c7f724p-1F,
                                     0x1.b3ff2ep-1F,
                                     0x1.9e23aep-1F,
                                     0x1.7aeae6p-1F,
                                     0x1.49e6cp-1F,
                                     0x1.197fcep-1F,
                                     0x1.d834d2p-2F,
                                     0x1.615002p-2F,
                                     0x1.cea744p-3F,
                                     0x1.265e34p-3F,
                                     0x1.6fcfa6p-4F,
                                     0x1.64108ap-5F,
                                     0x1.09a7a8p-6F,
                                     0x1.88ef6ep-8F,
                                     0x1.21a7b4p-9F,
                                     0x1.02c03cp-11F,
                                     0x1.183474p-14F,
                                     0x1.2f61b4p-17F,
                                     0x1.48779cp-20F,
                                     0x1.060ca8p-24F,
                                     0.0F,
                                     0.0F,
                                     0.0F};
static const float tanh_c[6][32] = {{0.0F,
                                     0x1.fe680cp-26F,
                                     0x1.f76d02p-28F,
                                     0x1.397e7ap-28F,
                                     0x1.f07674p-26F,
                                     -0x1.fade12p-27F,
                                     -0x1.16ddeep-27F,
                                     -0x1.30d2aep-26F,
                                     0x1.b27bfp-26F,
                                     -0x1.5984ecp-26F,
                                     0x1.99507p-26F,
                                     0x1.dd440ap-30F,
                                     0x1.05986ep-26F,
                                     -0x1.b27ee6p-26F,
                                     -0x1.9a8284p-27F,
                                     0x1.6dc68cp-27F,
                                     0x1.2804ep-27F,
                                     0x1.67ad9cp-28F,
                                     -0x1.f0b392p-29F,
                                     0x1.6fa262p-29F,
                                     -0x1.c5ebf6p-30F,
                                     0x1.c3913ap-31F,
                                     0x1.097342p-34F,
                                     0x1.03ca78p-35F,
                                     -0x1.17ad3p-36F,
                                     0x1.a21c64p-41F,
                                     -0x1.bc8668p-44F,
                                     -0x1.b5f4e2p-46F,
                                     -0x1.d3bb8ap-51F,
                                     0.0F,
                                     0.0F,
                                     0.0F},
                                    {0.0F,
                                     -0x1.5c8e36p-4F,
                                     -0x1.9a5416p-4F,
                                     -0x1.d75004p-4F,
                                     -0x1.18883cp-3F,
                                     -0x1.5279fep-3F,
                                     -0x1.89e51p-3F,
                                     -0x1.be6cb8p-3F,
                                     -0x1.038f72p-2F,
                                     -0x1.2daf9ap-2F,
                                     -0x1.4ff714p-2F,
                                     -0x1.6a1d3ap-2F,
                                     -0x1.825df8p-2F,
                                     -0x1.897d28p-2F,
                                     -0x1.79c0ep-2F,
                                     -0x1.5aa21cp-2F,
                                     -0x1.1defacp-2F,
                                     -0x1.970e08p-3F,
                                     -0x1.10646ep-3F,
                                     -0x1.5ee892p-4F,
                                     -0x1.5c3d8ep-5F,
                                     -0x1.077e0cp-6F,
                                     -0x1.87c166p-8F,
                                     -0x1.2155b6p-9F,
                                     -0x1.02aecap-11F,
                                     -0x1.1830dcp-14F,
                                     -0x1.2f600ep-17F,
                                     -0x1.487626p-20F,
                                     -0x1.05bf4ap-24F,
                                     0.0F,
                                     0.0F,
                                     0.0F},
                                    {-0x1.555554p-2F,
                                     -0x1.4b5adp-2F,
                                     -0x1.477428p-2F,
                                     -0x1.42f17cp-2F,
                                     -0x1.3b134ep-2F,
                                     -0x1.2ea3fcp-2F,
                                     -0x1.202a34p-2F,
                                     -0x1.0fdf04p-2F,
                                     -0x1.e91ee6p-3F,
                                     -0x1.98587ep-3F,
                                     -0x1.4271f4p-3F,
                                     -0x1.d71f6ap-4F,
                                     -0x1.bd0b84p-5F,
                                     0x1.d76aa8p-7F,
                                     0x1.072ccap-4F,
                                     0x1.84349cp-4F,
                                     0x1.c68d84p-4F,
                                     0x1.97d80cp-4F,
                                     0x1.33df2p-4F,
                                     0x1.a85c1cp-5F,
                                     0x1.bbce5ep-6F,
                                     0x1.599474p-7F,
                                     0x1.03964p-8F,
                                     0x1.80e728p-10F,
                                     0x1.586076p-12F,
                                     0x1.7529e6p-15F,
                                     0x1.941044p-18F,
                                     0x1.b57aaap-21F,
                                     0x1.568094p-25F,
                                     0.0F,
                                     0.0F,
                                     0.0F},
                                    {-0x1.ace2a2p-18F,
                                     0x1.cb9e18p-5F,
                                     0x1.0d5946p-4F,
                                     0x1.33cb7p-4F,
                                     0x1.6b179ep-4F,
                                     0x1.afb106p-4F,
                                     0x1.ed9008p-4F,
                                     0x1.11f6e8p-3F,
                                     0x1.3316ep-3F,
                                     0x1.50369ap-3F,
                                     0x1.5c35acp-3F,
                                     0x1.5864eap-3F,
                                     0x1.3a4d4ap-3F,
                                     0x1.e98248p-4F,
                                     0x1.4716eap-4F,
                                     0x1.626a1cp-5F,
                                     0x1.ac41bp-9F,
                                     -0x1.5dd5e4p-6F,
                                     -0x1.9d2a82p-6F,
                                     -0x1.55d652p-6F,
                                     -0x1.93cb2ep-7F,
                                     -0x1.4e3bb6p-8F,
                                     -0x1.00779cp-9F,
                                     -0x1.7f3614p-11F,
                                     -0x1.58389p-13F,
                                     -0x1.75504cp-16F,
                                     -0x1.9445cep-19F,
                                     -0x1.b5b662p-22F,
                                     -0x1.59bd82p-26F,
                                     0.0F,
                                     0.0F,
                                     0.0F},
                                    {0x1.11e7bp-3F,
                                     0x1.003808p-3F,
                                     0x1.f3699ap-4F,
                                     0x1.e47336p-4F,
                                     0x1.ca8d1cp-4F,
                                     0x1.a25f92p-4F,
                                     0x1.74a4b2p-4F,
                                     0x1.428acap-4F,
                                     0x1.e3c8d4p-5F,
                                     0x1.05c566p-5F,
                                     0x1.8484ap-8F,
                                     -0x1.1920fap-6F,
                                     -0x1.642aeep-5F,
                                     -0x1.f85e6p-5F,
                                     -0x1.00b0d4p-4F,
                                     -0x1.b2aa82p-5F,
                                     -0x1.0675a4p-5F,
                                     -0x1.37c11cp-7F,
                                     0x1.6db02p-10F,
                                     0x1.2d87ep-8F,
                                     0x1.04a04ep-8F,
                                     0x1.f5f54ap-10F,
                                     0x1.93f596p-11F,
                                     0x1.32dca6p-12F,
                                     0x1.1e7bdcp-14F,
                                     0x1.375f56p-17F,
                                     0x1.514b2ap-20F,
                                     0x1.6d3528p-23F,
                                     0x1.48f86cp-27F,
                                     0.0F,
                                     0.0F,
                                     0.0F},
                                    {-0x1.1335c4p-7F,
                                     -0x1.008bcp-5F,
                                     -0x1.2ae2e6p-5F,
                                     -0x1.5327eep-5F,
                                     -0x1.8b0ecp-5F,
                                     -0x1.cc38eep-5F,
                                     -0x1.00a788p-4F,
                                     -0x1.14ae18p-4F,
                                     -0x1.25e5acp-4F,
                                     -0x1.260fap-4F,
                                     -0x1.0f2c56p-4F,
                                     -0x1.cdca02p-5F,
                                     -0x1.313da8p-5F,
                                     -0x1.7c5c18p-7F,
                                     0x1.da08cap-8F,
                                     0x1.162ebp-6F,
                                     0x1.2ed8eap-6F,
                                     0x1.67766cp-7F,
                                     0x1.0da2f4p-8F,
                                     0x1.5399acp-11F,
                                     -0x1.79ac4p-11F,
                                     -0x1.1df85cp-11F,
                                     -0x1.fe41ap-13F,
                                     -0x1.90ae26p-14F,
                                     -0x1.787632p-16F,
                                     -0x1.9aa9fep-19F,
                                     -0x1.bd11eep-22F,
                                     -0x1.e1ef84p-25F,
                                     -0x1.a54f6ap-29F,
                                     0.0F,
                                     0.0F,
                                     0.0F}};

TSI_LANES_INLINE floats
easy_tanh(floats x, mask *is_hard)
{
    floats size = (floats)((words)x & ~SIGN);
    size = WHERE(LESS(size, 10.0F), size, 10.0F);
    const words index = ((words)WHERE(LESS(size, 0x1p-4F), 0x1p-4F, size) >> 21) - 4 * (127 - 4);
    const floats r = size - pick(tanh_centre, index);
    floats y = pick(tanh_c[5], index);
    TSI_UNROLL
    for (int i = 4; i >= 0; i--) {
        y = FMA(y, r, pick(tanh_c[i], index));
    }
    y = FMA(r, pick(tanh_slope, index), FMA(y, r, pick(tanh_value_low, index)));
    *is_hard = (mask){0};
    return (floats)((words)(y + pick(tanh_value, index)) | ((words)x & SIGN));
}

// All tables give the same bits, so it does not matter which one is in use.
static __attribute__((noinline)) floats
through_float64(enum tsi_op op, floats x)
{
    double wide[LANES];
    for (int l = 0; l < LANES; l++) {
        wide[l] = (double)x[l];
    }
    tsi_kernel()->map[op][TESS_F64](LANES, wide, wide, NULL, NULL);
    for (int l = 0; l < LANES; l++) {
        x[l] = (float)wide[l];
    }
    return x;
}

#define KERNEL(NAME, name)                                                                         \
    static void name##_f32(int64_t count, void *out, const void *a, const void *b, const void *c)  \
    {                                                                                              \
        float *r = out;                                                                            \
        const float *xs = a;                                                                       \
        int64_t i = 0;                                                                             \
        (void)b;                                                                                   \
        (void)c;                                                                                   \
        for (; i + LANES <= count; i += LANES) {                                                   \
            floats x;                                                                              \
            mask is_hard;                                                                          \
            __builtin_prefetch(xs + i + TSI_MATH_AHEAD);                                           \
            __builtin_memcpy(&x, xs + i, sizeof(x));                                               \
            floats y = easy_##name(x, &is_hard);                                                   \
            if (__builtin_expect(any(is_hard), 0)) {                                               \
                y = where(is_hard, through_float64(TSI_OP_##NAME, x), y);                          \
            }                                                                                      \
            y = WHERE(EQUAL(x, x), y, NAN);                                                        \
            __builtin_memcpy(r + i, &y, sizeof(y));                                                \
        }                                                                                          \
        if (i < count) {                                                                           \
            tsi_math_end_f32(count - i, LANES, r + i, xs + i, xs + i, name##_f32);                 \
        }                                                                                          \
    }

#define FOR_EACH(X) X(EXP, exp) X(LOG, log) X(LOG2, log2) X(LOG10, log10) X(TANH, tanh)
#define SET(NAME, name) table->map[TSI_OP_##NAME][TESS_F32] = name##_f32;

FOR_EACH(KERNEL)

void
TSI_ISA_NAME(tsi_isa_fill_single)(struct tsi_kernel_table *table)
{
    FOR_EACH(SET)
}
