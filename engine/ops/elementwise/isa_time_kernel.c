// SPDX-License-Identifier: Apache-2.0
//
// The rules have no branches, and read an overflow from sign bits, so that their loops use vectors.

#include <math.h>
#include <stdckdint.h>

#include "engine/kernel/isa.h"
#include "engine/ops/elementwise/time_kernel.h"

static constexpr int64_t MISSING = INT64_MIN;

// Stores the result for element `j` of `ys`, and returns a negative number if it does not fit.
typedef int64_t rule(int64_t *made, int64_t x, const void *ys, int64_t j);

// Returns a word whose sign bit tells whether `x` is missing: only then are `x` and −`x` both
// negative.
static inline int64_t
missing(int64_t x)
{
    return x & (int64_t)-(uint64_t)x;
}

static inline int64_t
settle(int64_t *made, uint64_t wrapped, int64_t overflow, int64_t is_missing)
{
    const int64_t result = (int64_t)wrapped;
    const int64_t mask = is_missing >> 63;
    *made = (result & ~mask) | (MISSING & mask);
    return ~mask & (overflow | missing(result));
}

static inline int64_t
sum_of(int64_t *made, int64_t x, const void *ys, int64_t j)
{
    const int64_t y = ((const int64_t *)ys)[j];
    const uint64_t sum = (uint64_t)x + (uint64_t)y;
    const int64_t overflow = (x ^ (int64_t)sum) & (y ^ (int64_t)sum);
    return settle(made, sum, overflow, missing(x) | missing(y));
}

static inline int64_t
difference_of(int64_t *made, int64_t x, const void *ys, int64_t j)
{
    const int64_t y = ((const int64_t *)ys)[j];
    const uint64_t difference = (uint64_t)x - (uint64_t)y;
    const int64_t overflow = (x ^ y) & (x ^ (int64_t)difference);
    return settle(made, difference, overflow, missing(x) | missing(y));
}

static inline int64_t
product_of(int64_t *made, int64_t x, const void *factors, int64_t j)
{
    int64_t product;
    const bool overflows = ckd_mul(&product, x, ((const int64_t *)factors)[j]);
    return settle(made, (uint64_t)product, -(int64_t)overflows, missing(x));
}

// One factor for all times, with the largest magnitude that it may multiply.
struct scale {
    int64_t factor;
    int64_t bound;
};

static inline int64_t
multiple_of(int64_t *made, int64_t x, const void *by, int64_t)
{
    const struct scale scale = *(const struct scale *)by;
    const uint64_t magnitude = x < 0 ? -(uint64_t)x : (uint64_t)x;
    const int64_t overflow = (int64_t)((uint64_t)scale.bound - magnitude);
    return settle(made, (uint64_t)x * (uint64_t)scale.factor, overflow, missing(x));
}

static inline int64_t
estimated(int64_t *made, int64_t wrapped, const void *estimates, int64_t j)
{
    const double estimate = ((const double *)estimates)[j];
    const bool overflows = fabs(estimate - (double)wrapped) > 0x1p63;
    return settle(made, (uint64_t)wrapped, -(int64_t)overflows, -(int64_t)(estimate != estimate));
}

[[gnu::always_inline]] static inline bool
run(rule *of_element, int64_t *restrict made, struct tsi_time_span span, int64_t x_step,
    int64_t y_step)
{
    int64_t overflow = 0;
    for (int64_t i = 0; i < span.count; i++) {
        overflow |= of_element(&made[i], span.x[i * x_step], span.y, i * y_step);
    }
    return overflow < 0;
}

// The compiler makes a loop for each pair of constant steps.
[[gnu::always_inline]] static inline bool
by_steps(rule *of_element, struct tsi_time_span span)
{
    return span.x_step == 0   ? run(of_element, span.made, span, 0, span.y_step)
           : span.y_step == 0 ? run(of_element, span.made, span, 1, 0)
                              : run(of_element, span.made, span, 1, 1);
}

static bool
add(struct tsi_time_span span)
{
    return by_steps(sum_of, span);
}

static bool
subtract(struct tsi_time_span span)
{
    return by_steps(difference_of, span);
}

static bool
multiply(struct tsi_time_span span)
{
    if (span.y_step != 0) {
        return by_steps(product_of, span);
    }
    const int64_t factor = *(const int64_t *)span.y;
    const int64_t quotient = factor == 0 ? INT64_MAX : INT64_MAX / factor;
    span.y = &(const struct scale){factor, quotient < 0 ? -quotient : quotient};
    return by_steps(multiple_of, span);
}

static bool
check(struct tsi_time_span span)
{
    return by_steps(estimated, span);
}

const struct tsi_time_loops TSI_ISA_NAME(tsi_time_loops) = {add, subtract, multiply, check};
