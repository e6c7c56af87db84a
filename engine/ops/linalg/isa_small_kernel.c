// SPDX-License-Identifier: Apache-2.0
//
// Each lane chooses its own pivots, so rows are exchanged under masks. Lanes beyond the end of the
// stack repeat its last matrix. The functions are inlined into one loop for each of the most
// common sizes, where they are unrolled, and one for all others.

#include <float.h>
#include <math.h>

#include "engine/kernel/isa_lanes.h"
#include "engine/ops/linalg/small_kernel.h"

#define INLINE static inline __attribute__((always_inline))

enum { LANES = TSI_VECTOR_F64, ELEMENTS_MAX = TSI_SMALL_MAX * TSI_SMALL_MAX };

typedef tsi_vector_f64 lanes;
typedef tsi_vector_i64 mask;

// The matrices of the stack that are in the lanes.
struct group {
    tess_dtype dtype;
    int64_t first;
    int count;
};

INLINE lanes
choose(mask is_first, lanes first, lanes second)
{
    return (lanes)((is_first & (mask)first) | (~is_first & (mask)second));
}

INLINE lanes
magnitude(lanes x)
{
    return (lanes)((mask)x & INT64_MAX);
}

INLINE void
load(struct group group, const void *stack, int elements, lanes *to)
{
    for (int e = 0; e < elements; e++) {
        lanes x = {0};
        TSI_UNROLL
        for (int lane = 0; lane < LANES; lane++) {
            const int own = lane < group.count ? lane : group.count - 1;
            const int64_t at = (group.first + own) * elements + e;
            x[lane] =
                group.dtype == TESS_F32 ? ((const float *)stack)[at] : ((const double *)stack)[at];
        }
        to[e] = x;
    }
}

INLINE void
store(struct group group, const lanes *from, int elements, void *stack)
{
    for (int lane = 0; lane < group.count; lane++) {
        const int64_t at = (group.first + lane) * elements;
        for (int e = 0; group.dtype == TESS_F32 && e < elements; e++) {
            ((float *)stack)[at + e] = (float)from[e][lane];
        }
        for (int e = 0; group.dtype != TESS_F32 && e < elements; e++) {
            ((double *)stack)[at + e] = from[e][lane];
        }
    }
}

INLINE void
exchange(mask is_wanted, lanes *x, lanes *y, int count)
{
    for (int j = 0; j < count; j++) {
        const lanes held = x[j];
        x[j] = choose(is_wanted, y[j], held);
        y[j] = choose(is_wanted, held, y[j]);
    }
}

INLINE void
subtract_row(lanes *row, lanes factor, const lanes *other, int count)
{
    for (int j = 0; j < count; j++) {
        row[j] = tsi_lanes_fma(-factor, other[j], row[j]);
    }
}

// Brings the first largest element of column k to the diagonal. Returns where that took an
// exchange.
INLINE mask
raise_pivot(lanes *a, int n, lanes *b, int columns, int k)
{
    lanes largest = magnitude(a[k * n + k]);
    mask row = (mask){0} + k;
    for (int i = k + 1; i < n; i++) {
        const mask is_larger = (mask)(magnitude(a[i * n + k]) > largest);
        largest = choose(is_larger, magnitude(a[i * n + k]), largest);
        row = (is_larger & i) | (~is_larger & row);
    }
    for (int i = k + 1; i < n; i++) {
        exchange((mask)(row == i), &a[k * n], &a[i * n], n);
        exchange((mask)(row == i), &b[k * columns], &b[i * columns], columns);
    }
    return (mask)(row != k);
}

// Applies the earlier steps of the elimination to column k.
INLINE void
update_column(lanes *a, int n, int k)
{
    for (int i = 1; k > 0 && i < n; i++) {
        lanes sum = {0};
        for (int j = 0; j < i && j < k; j++) {
            sum = tsi_lanes_fma(a[i * n + j], a[j * n + k], sum);
        }
        a[i * n + k] -= sum;
    }
}

// Leaves both factors in `a`, and applies the same steps to `b`. Columns are updated by sums and
// scaled by reciprocals, as in OpenBLAS, since the rounding decides whether a pivot of a singular
// matrix is exactly 0.
INLINE void
eliminate(lanes *a, int n, lanes *b, int columns, lanes *pivots)
{
    const lanes one = (lanes){0} + 1;
    for (int k = 0; k < n; k++) {
        update_column(a, n, k);
        const mask is_exchanged = raise_pivot(a, n, b, columns, k);
        const lanes pivot = a[k * n + k];
        // The reciprocal of a subnormal number may overflow.
        const lanes lift = choose((mask)(magnitude(pivot) < DBL_MIN), one / DBL_EPSILON, one);
        const lanes reciprocal = one / choose((mask)(pivot == 0), one, pivot * lift);
        pivots[k] = choose(is_exchanged, -pivot, pivot);
        for (int i = k + 1; i < n; i++) {
            a[i * n + k] = a[i * n + k] * lift * reciprocal;
            subtract_row(&b[i * columns], a[i * n + k], &b[k * columns], columns);
        }
    }
}

INLINE void
substitute(const lanes *a, int n, lanes *b, int columns)
{
    for (int k = n - 1; k >= 0; k--) {
        for (int i = k + 1; i < n; i++) {
            subtract_row(&b[k * columns], a[k * n + i], &b[i * columns], columns);
        }
        for (int j = 0; j < columns; j++) {
            b[k * columns + j] /= a[k * n + k];
        }
    }
}

// Sets a pivot to 0 where the matrix is not positive definite. NaN is passed on.
INLINE void
factor_cholesky(lanes *a, int n, lanes *pivots)
{
    for (int k = 0; k < n; k++) {
        for (int i = k; i < n; i++) {
            lanes rest = a[i * n + k];
            for (int j = 0; j < k; j++) {
                rest = tsi_lanes_fma(-a[i * n + j], a[k * n + j], rest);
            }
            if (i > k) {
                a[i * n + k] = rest / pivots[k];
                a[k * n + i] = (lanes){0};
                continue;
            }
            rest = choose((mask)(rest <= 0), (lanes){0}, rest);
            for (int lane = 0; lane < LANES; lane++) {
                rest[lane] = __builtin_sqrt(rest[lane]);
            }
            a[k * n + k] = pivots[k] = rest;
        }
    }
}

INLINE bool
is_any(mask x)
{
    int64_t any = 0;
    for (int lane = 0; lane < LANES; lane++) {
        any |= x[lane];
    }
    return any != 0;
}

INLINE int
find_zero(const lanes *pivots, int n)
{
    mask has_zero = {0};
    for (int k = 0; k < n; k++) {
        has_zero |= (mask)(pivots[k] == 0);
    }
    for (int i = 0; is_any(has_zero) && i < LANES * n; i++) {
        if (pivots[i % n][i / n] == 0) {
            return i % n;
        }
    }
    return -1;
}

// The product of the pivots of one lane, with the exponents kept apart.
static double
scaled_product(const lanes *pivots, int n, int lane)
{
    double product = 1;
    int exponent = 0;
    for (int k = 0; k < n; k++) {
        int own = 0;
        product *= isfinite(pivots[k][lane]) ? frexp(pivots[k][lane], &own) : pivots[k][lane];
        exponent += own;
    }
    return ldexp(product, exponent);
}

// Adding 0 takes the minus from a zero.
INLINE lanes
multiply_pivots(const lanes *pivots, int n)
{
    lanes product = (lanes){0} + 1;
    mask is_normal = ~(mask){0};
    for (int k = 0; k < n; k++) {
        product *= pivots[k];
        is_normal &= (mask)(magnitude(product) >= DBL_MIN) & (mask)(magnitude(product) <= DBL_MAX);
    }
    for (int lane = 0; is_any(~is_normal) && lane < LANES; lane++) {
        product[lane] = is_normal[lane] != 0 ? product[lane] : scaled_product(pivots, n, lane);
    }
    return product + 0;
}

struct matrices {
    lanes a[ELEMENTS_MAX];
    lanes b[ELEMENTS_MAX];
    lanes pivots[TSI_SMALL_MAX];
};

INLINE void
solve(const struct tsi_small *stack, struct group group, struct matrices *held, int n, int columns)
{
    if (stack->task == TSI_SMALL_SOLVE) {
        load(group, stack->b, n * columns, held->b);
    } else {
        for (int e = 0; e < n * n; e++) {
            held->b[e] = (lanes){0};
        }
        for (int k = 0; k < n; k++) {
            held->b[k * n + k] += 1;
        }
    }
    eliminate(held->a, n, held->b, columns, held->pivots);
    substitute(held->a, n, held->b, columns);
    store(group, held->b, n * columns, stack->result);
}

INLINE int
run_group(const struct tsi_small *stack, struct group group, struct matrices *held, int n)
{
    load(group, stack->a, n * n, held->a);
    if (stack->task == TSI_SMALL_CHOLESKY) {
        factor_cholesky(held->a, n, held->pivots);
        store(group, held->a, n * n, stack->result);
    } else if (stack->task == TSI_SMALL_SOLVE || stack->task == TSI_SMALL_INVERT) {
        solve(stack, group, held, n, stack->columns);
    } else {
        eliminate(held->a, n, held->b, 0, held->pivots);
        if (stack->task == TSI_SMALL_DETERMINANT) {
            held->pivots[0] = multiply_pivots(held->pivots, n);
        }
        store(group, held->pivots, stack->columns, stack->result);
        return -1;
    }
    return find_zero(held->pivots, n);
}

int
TSI_ISA_NAME(tsi_isa_small)(const struct tsi_small *stack)
{
    struct matrices held = {0};
    int row = -1;
    for (int64_t first = 0; first < stack->count && row < 0; first += LANES) {
        const int64_t left = stack->count - first;
        const struct group group = {stack->dtype, first, left < LANES ? (int)left : LANES};
        row = stack->rows == 2   ? run_group(stack, group, &held, 2)
              : stack->rows == 3 ? run_group(stack, group, &held, 3)
                                 : run_group(stack, group, &held, stack->rows);
    }
    return row;
}
