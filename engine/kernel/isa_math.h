// SPDX-License-Identifier: Apache-2.0
//
// Helpers and loops for mathematical functions that are computed in registers of float64.
//
// A function has two forms. The easy form handles nearly all arguments, including NaN, and marks
// the lanes that it cannot handle. Only those lanes take their results from the hard form. The end
// of a span is padded with ones, so a result depends neither on its neighbours nor on its position.

#ifndef TSI_KERNEL_ISA_MATH_H
#define TSI_KERNEL_ISA_MATH_H

#include "engine/kernel/isa_lanes.h"

#define TSI_MATH_SIGN (UINT64_C(1) << 63)

// Adding this rounds to an integer, which is then found in the lowest bits.
#define TSI_MATH_ROUND 0x1.8p52

// How many elements ahead of their use lines are prefetched. These functions read memory too slowly
// for the processor's own prefetching to start in time. A prefetch beyond the span is safe, but is
// slow if the page was never touched (see engine/exec/scratch.c).
#define TSI_MATH_AHEAD 1024

// A mask has one truth value per lane. Masks are combined with &, | and ^.
#if defined(TSI_ISA_avx512)
typedef unsigned tsi_math_mask;
#define TSI_MATH_COMPARE(x, OPERATOR, y, code) _mm512_cmp_pd_mask((__m512d)(x), (__m512d)(y), code)
#else
typedef tsi_vector_i64 tsi_math_mask;
#define TSI_MATH_COMPARE(x, OPERATOR, y, code) ((tsi_math_mask)((x)OPERATOR(y)))
#endif

#define TSI_MATH_NONE ((tsi_math_mask){0})

// A vector from a vector or a scalar. Subtracting zero changes no value, not even −0.
#define TSI_MATH_VECTOR(x) ((x) - (tsi_vector_f64){0})

// The operands of these may be vectors or scalars.
#define TSI_LESS(x, y) TSI_MATH_COMPARE(TSI_MATH_VECTOR(x), <, TSI_MATH_VECTOR(y), _CMP_LT_OQ)
#define TSI_EQUAL(x, y) TSI_MATH_COMPARE(TSI_MATH_VECTOR(x), ==, TSI_MATH_VECTOR(y), _CMP_EQ_OQ)
#define TSI_UNEQUAL(x, y) TSI_MATH_COMPARE(TSI_MATH_VECTOR(x), !=, TSI_MATH_VECTOR(y), _CMP_NEQ_UQ)
#define TSI_WHERE(mask, x, y) tsi_math_where(mask, TSI_MATH_VECTOR(x), TSI_MATH_VECTOR(y))
#define TSI_FMA(x, y, z) tsi_math_fma(TSI_MATH_VECTOR(x), TSI_MATH_VECTOR(y), TSI_MATH_VECTOR(z))

// An emulated fused multiply-add is too long to be inlined everywhere.
#if defined(__x86_64__) && defined(TSI_ISA_baseline)
#define TSI_MATH_FUSED static __attribute__((noinline, unused))
#else
#define TSI_MATH_FUSED TSI_LANES_INLINE
#endif

TSI_MATH_FUSED tsi_vector_f64
tsi_math_fma(tsi_vector_f64 x, tsi_vector_f64 y, tsi_vector_f64 z)
{
    return tsi_lanes_fma(x, y, z);
}

TSI_LANES_INLINE tsi_vector_f64
tsi_math_where(tsi_math_mask mask, tsi_vector_f64 x, tsi_vector_f64 y)
{
#if defined(TSI_ISA_avx512)
    return (tsi_vector_f64)_mm512_mask_blend_pd((__mmask8)mask, (__m512d)y, (__m512d)x);
#else
    return (tsi_vector_f64)tsi_lanes_choose((tsi_vector_u64)mask, (tsi_vector_u64)y,
                                            (tsi_vector_u64)x);
#endif
}

TSI_LANES_INLINE bool
tsi_math_any(tsi_math_mask mask)
{
#if defined(TSI_ISA_avx512)
    return mask != 0;
#else
    return tsi_lanes_any((tsi_vector_u64)mask);
#endif
}

TSI_LANES_INLINE tsi_vector_f64
tsi_math_abs(tsi_vector_f64 x)
{
    return (tsi_vector_f64)((tsi_vector_u64)x & ~TSI_MATH_SIGN);
}

// |x| with the sign of y.
TSI_LANES_INLINE tsi_vector_f64
tsi_math_copysign(tsi_vector_f64 x, tsi_vector_f64 y)
{
    const tsi_vector_u64 bits = (tsi_vector_u64)x;
    return (tsi_vector_f64)(bits ^ ((bits ^ (tsi_vector_u64)y) & TSI_MATH_SIGN));
}

// x + y = sum + rest, exactly (Knuth).
TSI_LANES_INLINE tsi_vector_f64
tsi_math_add_exactly(tsi_vector_f64 x, tsi_vector_f64 y, tsi_vector_f64 *rest)
{
    const tsi_vector_f64 sum = x + y;
    const tsi_vector_f64 of_y = sum - x;
    *rest = (x - (sum - of_y)) + (y - of_y);
    return sum;
}

// A number with extra precision: the sum of both parts.
struct tsi_math_pair {
    tsi_vector_f64 high;
    tsi_vector_f64 low;
};

// The exact sum, provided that |x| ≥ |y| or x is 0.
TSI_LANES_INLINE struct tsi_math_pair
tsi_math_add_ordered(tsi_vector_f64 x, tsi_vector_f64 y)
{
    const tsi_vector_f64 sum = x + y;
    return (struct tsi_math_pair){sum, y - (sum - x)};
}

// c[0] + c[1]·x + …
TSI_LANES_INLINE tsi_vector_f64
tsi_math_polynomial(tsi_vector_f64 x, int count, const double *c)
{
    tsi_vector_f64 y = tsi_lanes_all_f64(c[count - 1]);
    TSI_UNROLL
    for (int i = count - 2; i >= 0; i--) {
        y = tsi_lanes_fma(y, x, tsi_lanes_all_f64(c[i]));
    }
    return y;
}

// The same polynomial of at least 3 coefficients, in two independent chains of half the length.
TSI_LANES_INLINE tsi_vector_f64
tsi_math_series(tsi_vector_f64 x, int count, const double *c)
{
    const tsi_vector_f64 square = x * x;
    tsi_vector_f64 chain[2];
    chain[(count - 1) % 2] = TSI_MATH_VECTOR(c[count - 1]);
    chain[count % 2] = TSI_MATH_VECTOR(c[count - 2]);
    TSI_UNROLL
    for (int i = count - 3; i >= 0; i--) {
        chain[i % 2] = TSI_FMA(chain[i % 2], square, c[i]);
    }
    return TSI_FMA(chain[1], x, chain[0]);
}

// `is_short` says that the operands were float32 and the result will be rounded to float32. A
// function of one operand gets y = x. `*is_hard` is initially clear.
typedef tsi_vector_f64 tsi_math_easy(tsi_vector_f64 x, tsi_vector_f64 y, bool is_short,
                                     tsi_math_mask *is_hard);
typedef tsi_vector_f64 tsi_math_hard(tsi_vector_f64 x, tsi_vector_f64 y);

// Hard forms that isa_sleef.c provides.
#define TSI_MATH_SLEEF(name) TSI_ISA_NAME(tsi_isa_sleef_##name)
tsi_math_hard TSI_MATH_SLEEF(exp2), TSI_MATH_SLEEF(expm1), TSI_MATH_SLEEF(sinh),
    TSI_MATH_SLEEF(cosh), TSI_MATH_SLEEF(log2), TSI_MATH_SLEEF(log10), TSI_MATH_SLEEF(log1p),
    TSI_MATH_SLEEF(atan2), TSI_MATH_SLEEF(hypot), TSI_MATH_SLEEF(tan), TSI_MATH_SLEEF(asinh),
    TSI_MATH_SLEEF(acosh), TSI_MATH_SLEEF(atanh);

// `hard` is NULL if the easy form handles all arguments. Every NaN becomes the same one, because
// their signs and payloads may depend on the instruction set.
TSI_LANES_INLINE tsi_vector_f64
tsi_math_apply(tsi_vector_f64 x, tsi_vector_f64 y, bool is_short, tsi_math_easy *easy,
               tsi_math_hard *hard)
{
    tsi_math_mask is_hard = TSI_MATH_NONE;
    tsi_vector_f64 z = easy(x, y, is_short, &is_hard);
    if (hard != NULL && __builtin_expect(tsi_math_any(is_hard), 0)) {
        z = tsi_math_where(is_hard, hard(x, y), z);
    }
    return TSI_WHERE(TSI_UNEQUAL(z, z), (double)NAN, z);
}

// Runs `kernel` on the last `count` elements of a span, padded to `lanes` elements.
#define TSI_MATH_END(suffix, T)                                                                    \
    static __attribute__((noinline, unused)) void tsi_math_end_##suffix(                           \
        int64_t count, int lanes, T *out, const T *x, const T *y, tsi_kernel_map *kernel)          \
    {                                                                                              \
        T end[2][TSI_VECTOR_BYTES / sizeof(T)];                                                    \
        for (int l = 0; l < (int)(TSI_VECTOR_BYTES / sizeof(T)); l++) {                            \
            end[0][l] = l < count ? x[l] : (T)1;                                                   \
            end[1][l] = l < count ? y[l] : (T)1;                                                   \
        }                                                                                          \
        kernel(lanes, end[0], end[0], end[1], NULL);                                               \
        __builtin_memcpy(out, end[0], (size_t)count * sizeof(T));                                  \
    }

TSI_MATH_END(f32, float)
TSI_MATH_END(f64, double)

#define TSI_MATH_KERNEL(name, suffix, T, load, store, arity, hard)                                 \
    static void name##_##suffix(int64_t count, void *out, const void *a, const void *b,            \
                                const void *c)                                                     \
    {                                                                                              \
        T *r = out;                                                                                \
        const T *x = a;                                                                            \
        const T *y = (arity) == 2 ? b : a;                                                         \
        int64_t i = 0;                                                                             \
        (void)c;                                                                                   \
        for (; i + TSI_VECTOR_F64 <= count; i += TSI_VECTOR_F64) {                                 \
            __builtin_prefetch(x + i + TSI_MATH_AHEAD);                                            \
            if ((arity) == 2) {                                                                    \
                __builtin_prefetch(y + i + TSI_MATH_AHEAD);                                        \
            }                                                                                      \
            store(r + i,                                                                           \
                  tsi_math_apply(load(x + i), load(y + i), sizeof(T) == 4, easy_##name, hard));    \
        }                                                                                          \
        if (i < count) {                                                                           \
            tsi_math_end_##suffix(count - i, TSI_VECTOR_F64, r + i, x + i, y + i,                  \
                                  name##_##suffix);                                                \
        }                                                                                          \
    }

// These define the kernel name_f64, or name_f32 too, from easy_name() and `hard`.
#define TSI_MATH_KERNEL_F64(name, arity, hard)                                                     \
    TSI_MATH_KERNEL(name, f64, double, tsi_isa_load_f64, tsi_isa_store_f64, arity, hard)
#define TSI_MATH_KERNELS(name, arity, hard)                                                        \
    TSI_MATH_KERNEL_F64(name, arity, hard)                                                         \
    TSI_MATH_KERNEL(name, f32, float, tsi_lanes_load_f32, tsi_lanes_store_f32, arity, hard)

#define TSI_MATH_SET(NAME, name)                                                                   \
    table->map[TSI_OP_##NAME][TESS_F32] = name##_f32;                                              \
    table->map[TSI_OP_##NAME][TESS_F64] = name##_f64

#endif
