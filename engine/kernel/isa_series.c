// SPDX-License-Identifier: Apache-2.0
//
// sinc and i0, which SLEEF has not, by their series. The terms that reach the last place of the
// result are summed in pairs of float64 (Dekker, Numerische Mathematik 18, 1971), so little more
// than the last rounding is lost.

#include <math.h>

#include "engine/kernel/isa_function.h"

#define magnitude tsi_function_magnitude
#define choose tsi_function_choose

#define WHOLE 0x1p52  // added to a smaller positive number, it rounds it to a whole one
#define SMALL 0x1p-40 // below it both functions are 1
#define I0_FAR 20.0   // from here on the asymptotic series has all digits
#define I0_INFINITE 720.0

// The number high + low, where low is a few last places of high at most.
struct pair {
    tsi_vector_f64 high;
    tsi_vector_f64 low;
};

static inline struct pair
pair_of(tsi_vector_f64 x)
{
    return (struct pair){x, tsi_lanes_all_f64(0.0)};
}

static inline struct pair
constant(double high, double low)
{
    return (struct pair){tsi_lanes_all_f64(high), tsi_lanes_all_f64(low)};
}

#define PI constant(0x1.921fb54442d18p1, 0x1.1a62633145c07p-53)
#define MINUS_LOG_2 constant(-0x1.62e42fefa39efp-1, -0x1.abc9e3b39803fp-56)

static inline struct pair
add(tsi_vector_f64 x, struct pair y)
{
    const tsi_vector_f64 sum = x + y.high;
    const tsi_vector_f64 of_y = sum - x;
    return (struct pair){sum, ((x - (sum - of_y)) + (y.high - of_y)) + y.low};
}

static inline struct pair
multiply(struct pair x, struct pair y)
{
    const tsi_vector_f64 product = x.high * y.high;
    const tsi_vector_f64 rest = tsi_lanes_fma(x.high, y.high, -product);
    return (struct pair){product, (rest + x.low * y.high) + x.high * y.low};
}

static inline struct pair
divide(struct pair x, struct pair y)
{
    const tsi_vector_f64 quotient = x.high / y.high;
    const tsi_vector_f64 rest = tsi_lanes_fma(-quotient, y.high, x.high);
    return (struct pair){quotient, ((rest + x.low) - quotient * y.low) / y.high};
}

static inline struct pair
take_root(struct pair x)
{
    const tsi_vector_f64 root = tsi_lanes_sqrt(x.high);
    return (struct pair){root, (tsi_lanes_fma(-root, root, x.high) + x.low) / (root + root)};
}

// A series that begins with 1, and whose term k is the one before times q / (k·(slope·k + offset)).
struct series {
    int slope;
    int offset;
    int terms;
    int terms_in_pairs;
};

static const struct series of_exp = {0, 1, 15, 3};    // q = x, to log(2)/2
static const struct series of_sinc = {-4, -2, 11, 2}; // q = (πx)², to (π/2)²
static const struct series of_i0 = {4, 0, 37, 17};    // q = x², to I0_FAR²

static inline struct pair
sum_series(struct series series, struct pair q)
{
    struct pair sum = constant(1.0, 0.0);
    for (int k = series.terms; k > 0; k--) {
        const double divisor = k * (series.slope * k + series.offset);
        if (k > series.terms_in_pairs) {
            sum.high = 1.0 + q.high / divisor * sum.high;
        } else {
            sum = add(tsi_lanes_all_f64(1.0), multiply(divide(q, constant(divisor, 0.0)), sum));
        }
    }
    return sum;
}

// With x = n + r, n whole, sin(πx) is ±sin(πr), and r is exact.
static tsi_vector_f64
sinc_lanes(tsi_vector_f64 x, tsi_vector_f64)
{
    const tsi_vector_f64 size =
        choose(magnitude(x) < SMALL, magnitude(x), tsi_lanes_all_f64(SMALL));
    const tsi_vector_f64 shifted = size + WHOLE;
    const struct pair rest = pair_of(size - choose(size < WHOLE, size, shifted - WHOLE));
    const struct pair angle = multiply(rest, PI);
    const struct pair value =
        multiply(sum_series(of_sinc, multiply(angle, angle)), divide(rest, pair_of(size)));
    return tsi_lanes_flip(value.high + value.low, (tsi_vector_u64)shifted << 63) + 0.0;
}

// exp(x)/√(2πx) · (1 + 1/(8x) + 9/(2·(8x)²) + …), of I0_FAR ≤ x ≤ I0_INFINITE. The power of two in
// exp(x) is beyond float64 before the result is, so it comes last and in two parts.
static tsi_vector_f64
i0_far(tsi_vector_f64 x)
{
    enum { TERMS = 30 };
    const tsi_vector_f64 inverse = 0.125 / x;
    tsi_vector_f64 tail = tsi_lanes_all_f64(0.0);
    for (int k = TERMS; k > 0; k--) {
        tail = inverse * ((2.0 * k - 1) * (2.0 * k - 1) / k) * (1.0 + tail);
    }
    const tsi_vector_f64 shifted = x * M_LOG2E + WHOLE;
    const struct pair rest = add(x, multiply(pair_of(shifted - WHOLE), MINUS_LOG_2));
    const struct pair growth = sum_series(of_exp, add(rest.high, pair_of(rest.low)));
    const struct pair value = divide(multiply(growth, add(tail, constant(1.0, 0.0))),
                                     take_root(multiply(pair_of(x + x), PI)));
    const tsi_vector_f64 power = (tsi_vector_f64)(((tsi_vector_u64)shifted + (1023 - 64)) << 52);
    return (value.high + value.low) * power * 0x1p64;
}

static tsi_vector_f64
i0_lanes(tsi_vector_f64 x, tsi_vector_f64)
{
    tsi_vector_f64 size = choose(magnitude(x) < SMALL, magnitude(x), tsi_lanes_all_f64(SMALL));
    size = choose(size > I0_INFINITE, size, tsi_lanes_all_f64(I0_INFINITE));
    const tsi_vector_i64 is_far = size >= I0_FAR;
    struct pair near = constant(0.0, 0.0);
    if (tsi_lanes_any((tsi_vector_u64)~is_far)) {
        near = sum_series(of_i0, multiply(pair_of(size), pair_of(size)));
    }
    const tsi_vector_f64 value = near.high + near.low;
    return tsi_lanes_any((tsi_vector_u64)is_far) ? choose(is_far, value, i0_far(size)) : value;
}

TSI_FUNCTION_KERNELS(SINC, sinc)
TSI_FUNCTION_KERNELS(I0, i0)

void
TSI_ISA_NAME(tsi_isa_fill_series)(struct tsi_kernel_table *table)
{
    TSI_FUNCTION_SET(SINC, sinc)
    TSI_FUNCTION_SET(I0, i0)
}
