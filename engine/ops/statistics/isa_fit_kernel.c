// SPDX-License-Identifier: Apache-2.0
//
// Updates QR decompositions by Householder reflections, with one series in each lane. A point that
// is left out becomes a row of zeros. Lanes never mix, so the bits do not depend on their number.

#include <float.h>
#include <math.h>

#include "engine/kernel/isa_lanes.h"
#include "engine/ops/statistics/fit_kernel.h"

// The sums of several vectors are formed together, which hides the latency of additions.
enum { VECTORS = 4, PITCH = TSI_FIT_LANES / TSI_VECTOR_F64 };

typedef tsi_vector_f64 lanes;

static inline lanes *
vectors_at(double *numbers, int lane)
{
    return (void *)(numbers + lane);
}

static inline lanes
keep_where(tsi_vector_i64 condition, lanes x)
{
    return (lanes)(condition & (tsi_vector_i64)x);
}

// Expands the bytes of a mask from `lane` on.
static inline tsi_vector_i64
read_mask(const uint64_t *words, unsigned lane)
{
    tsi_vector_u64 bytes = {0};
    for (int i = 0; i < TSI_VECTOR_F64; i++) {
        bytes[i] = UINT64_C(0xFF) << 8 * i;
    }
    return (words[lane / 8] & (bytes << 8 * (lane % 8))) != 0;
}

// The lanes of a row in which no input is NaN.
TSI_LANES_INLINE tsi_vector_i64
find_complete(struct tsi_fit_group *group, int64_t row, int lane, int terms, lanes weight)
{
    const lanes y = *vectors_at(group->columns[terms][row], lane);
    tsi_vector_i64 mask = (y <= INFINITY) & (weight <= INFINITY);
    for (int j = 0; j < (group->is_polynomial ? 1 : terms); j++) {
        mask &= *vectors_at(group->columns[j][row], lane) <= INFINITY;
    }
    return mask;
}

// Forms the powers, and applies the weights, the factors and the mask.
TSI_LANES_INLINE void
prepare_columns(struct tsi_fit_group *group, int64_t rows, int lane, int terms)
{
    const bool is_polynomial = group->is_polynomial;
    const bool has_weights = group->has_weights;
    const bool has_mask = group->has_mask;
    const lanes one = (lanes){0} + 1;
    for (int end = lane + VECTORS * TSI_VECTOR_F64; lane < end; lane += TSI_VECTOR_F64) {
        lanes points = {0};
        for (int64_t r = 0; r < rows; r++) {
            const lanes weight = has_weights ? *vectors_at(group->weights[r], lane) : one;
            const tsi_vector_i64 mask = has_mask ? read_mask(group->mask[r], (unsigned)lane)
                                                 : find_complete(group, r, lane, terms, weight);
            const lanes x = *vectors_at(group->columns[0][r], lane);
            points += keep_where(mask, one);
            lanes *y = vectors_at(group->columns[terms][r], lane);
            *y = keep_where(mask, *y * weight);
            lanes power = weight;
            for (int j = terms - 1; j >= 0; j--, power *= x) {
                lanes *entry = vectors_at(group->columns[j][r], lane);
                const lanes weighted = is_polynomial ? power : *entry * weight;
                *entry = keep_where(mask, weighted * *vectors_at(group->factors[j], lane));
            }
        }
        *vectors_at(group->points, lane) += points;
    }
}

TSI_LANES_INLINE void
add_products(lanes *restrict sums, const lanes *x, const lanes *y, int64_t rows)
{
    for (int64_t r = 0; r < rows; r++) {
        for (int v = 0; v < VECTORS; v++) {
            sums[v] += x[r * PITCH + v] * y[r * PITCH + v];
        }
    }
}

// Subtracts a multiple of `x` from `y`, and stores the new sum of its squares.
TSI_LANES_INLINE void
subtract_multiple(lanes *restrict y, const lanes *x, const lanes *factor, int64_t rows,
                  lanes *restrict squares)
{
    for (int v = 0; v < VECTORS; v++) {
        squares[v] = (lanes){0};
    }
    for (int64_t r = 0; r < rows; r++) {
        for (int v = 0; v < VECTORS; v++) {
            y[r * PITCH + v] -= factor[v] * x[r * PITCH + v];
            squares[v] += y[r * PITCH + v] * y[r * PITCH + v];
        }
    }
}

// Reflects column `i` of the block into row `i` of the triangle. Replaces its sum of `squares` by
// that of the next column.
TSI_LANES_INLINE void
eliminate_column(struct tsi_fit_group *group, int64_t rows, int lane, int i, lanes *squares)
{
    const lanes *x = vectors_at(group->columns[i][0], lane);
    lanes *diagonal = vectors_at(group->triangle[i][i], lane);
    lanes head[VECTORS]; // the first element of the reflection's vector, whose others are x
    lanes inverse[VECTORS];
    for (int v = 0; v < VECTORS; v++) {
        const lanes norm = tsi_lanes_sqrt(diagonal[v] * diagonal[v] + squares[v]);
        head[v] = diagonal[v] + norm;
        inverse[v] = keep_where(squares[v] >= DBL_MIN, 1 / (norm * head[v]));
        diagonal[v] = norm;
    }
    for (int j = group->terms; j > i; j--) {
        lanes *y = vectors_at(group->columns[j][0], lane);
        lanes *entry = vectors_at(group->triangle[i][j], lane);
        lanes factor[VECTORS] = {{0}};
        add_products(factor, x, y, rows);
        for (int v = 0; v < VECTORS; v++) {
            factor[v] = (factor[v] + head[v] * entry[v]) * inverse[v];
            // A row that is reflected is also negated, which keeps the diagonal positive.
            entry[v] =
                tsi_lanes_flip(entry[v] - factor[v] * head[v], (tsi_vector_u64)(inverse[v] != 0));
        }
        subtract_multiple(y, x, factor, rows, squares);
    }
}

void
TSI_ISA_NAME(tsi_isa_fit)(struct tsi_fit_group *group, int64_t rows)
{
    for (int lane = 0; lane < group->count; lane += VECTORS * TSI_VECTOR_F64) {
        if (group->terms == 2) { // The most common loop is unrolled.
            prepare_columns(group, rows, lane, 2);
        } else {
            prepare_columns(group, rows, lane, group->terms);
        }
        const lanes *first = vectors_at(group->columns[0][0], lane);
        lanes squares[VECTORS] = {{0}};
        add_products(squares, first, first, rows);
        for (int i = 0; i < group->terms; i++) {
            eliminate_column(group, rows, lane, i, squares);
        }
        for (int v = 0; v < VECTORS; v++) {
            vectors_at(group->residual, lane)[v] += squares[v];
        }
    }
}
