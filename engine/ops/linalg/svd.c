// SPDX-License-Identifier: Apache-2.0
//
// Singular values. A wide matrix is turned, a tall one is brought to its square R first; what then
// a task can hold goes to LAPACK, at once or in phases, and the rest to Jacobi's method.

#include <inttypes.h>

#include "engine/ops/linalg/jacobi.h"
#include "engine/ops/linalg/phases.h"
#include "engine/ops/linalg/tall.h"

enum { U, S, VH, RESULT_COUNT };
enum vectors { NO_VECTORS, REDUCED, FULL };

// Probes beyond the values that are asked for.
enum { OVERSAMPLES = 10 };

static void
of_whole(tess_array *x, enum vectors vectors, tess_array *made[RESULT_COUNT])
{
    if (tsi_phases_suit(x)) {
        tsi_phases_svd(x, vectors != NO_VECTORS, made);
        return;
    }
    const int64_t m = tsi_matrix_rows(x);
    const int64_t n = tsi_matrix_columns(x);
    const struct tsi_matrix_step step = {
        .descriptor =
            vectors == NO_VECTORS ? &tsi_dense_svdvals_descriptor : &tsi_dense_svd_descriptor,
        .inputs = {{tsi_matrix_cut(x, TESS_WHOLE_AXIS, TESS_WHOLE_AXIS), TSI_SPAN_ALL,
                    TSI_SPAN_ALL}},
        .rows = tsi_matrix_whole(vectors == NO_VECTORS ? 1 : m),
        .columns = tsi_matrix_whole(vectors == FULL ? m : n),
        .others = {{1, n}, {n, n}},
    };
    tsi_matrix_make(&step, vectors == NO_VECTORS ? &made[S] : made);
    made[S] = tess_squeeze(made[S], TESS_AXIS(-2));
}

static void
of_square(tess_array *x, enum vectors vectors, tess_array *made[RESULT_COUNT])
{
    if (tsi_jacobi_is_needed(x, 2, vectors != NO_VECTORS)) {
        tsi_jacobi_svd(x, made);
    } else {
        of_whole(x, vectors, made);
    }
}

static void
of_tall(tess_array *x, enum vectors vectors, tess_array *made[RESULT_COUNT])
{
    const int64_t n = tsi_matrix_columns(x);
    const int64_t tile = tsi_matrix_tile(x);
    if (n <= tile && vectors != FULL) {
        struct tsi_tall tall;
        tsi_tall_factor(x, &tall);
        of_whole(tall.r, vectors, made);
        made[U] = vectors == REDUCED ? tsi_tall_apply(&tall, made[U]) : NULL;
        return;
    }
    tess_array *q;
    tess_array *r;
    tess_qr(x, vectors == FULL, &q, &r);
    of_square(tsi_matrix_cut(tsi_array_range(r, -2, 0, n), tile, tile), vectors, made);
    if (vectors != NO_VECTORS) {
        tess_array *u =
            tess_matmul(tsi_array_range(q, -1, 0, n), tsi_matrix_cut(made[U], tile, tile));
        made[U] = vectors == FULL ? tsi_array_join(u, tsi_array_range(q, -1, n, TESS_OPEN), -1) : u;
    }
}

static void
decompose(tess_array *x, enum vectors vectors, tess_array *made[RESULT_COUNT])
{
    const int64_t m = tsi_matrix_rows(x);
    const int64_t n = tsi_matrix_columns(x);
    if (m < n) {
        tess_array *turned[RESULT_COUNT] = {NULL};
        decompose(tess_swapaxes(x, -1, -2), vectors, turned);
        made[U] = vectors != NO_VECTORS ? tess_swapaxes(turned[VH], -1, -2) : NULL;
        made[S] = turned[S];
        made[VH] = vectors != NO_VECTORS ? tess_swapaxes(turned[U], -1, -2) : NULL;
    } else if (n == 0) {
        made[U] = tsi_matrix_eye(x, m, vectors == FULL ? m : 0);
        made[S] = tess_squeeze(tsi_matrix_zeros(tess_real(x), 1, 0), TESS_AXIS(-2));
        made[VH] = tsi_matrix_zeros(x, 0, 0);
    } else if (m <= tsi_matrix_tile_elements(x) / (vectors == FULL ? m : n)) {
        of_whole(x, vectors, made);
    } else if (m == n) {
        of_square(x, vectors, made);
    } else {
        of_tall(x, vectors, made);
    }
}

TSI_BUILD(svd, tess_array *x, bool full)
{
    decompose(tsi_matrix_any(x), full ? FULL : REDUCED, builder->results);
    return builder->results[U];
}

TSI_BUILD(svdvals, tess_array *x)
{
    tess_array *made[RESULT_COUNT] = {NULL};
    decompose(tsi_matrix_any(x), NO_VECTORS, made);
    return made[S];
}

// Orthonormal columns that span x·y.
static tess_array *
span_product(tess_array *x, tess_array *y)
{
    tess_array *q;
    tess_qr(tess_matmul(x, y), false, &q, NULL);
    return q;
}

// Orthonormal columns that span most of `x`.
static tess_array *
find_range(tess_array *x, int64_t k, tess_array *probes, int iterations)
{
    if (x->status != TESS_OK) {
        return x;
    }
    if (k < 0 || iterations < 0 || iterations > TSI_MATRIX_STEPS_MAX) {
        return TSI_ARRAY_FAIL(
            x, TESS_EINVAL,
            "%" PRId64
            " values by %d iterations; neither may be negative, and the limit is %d iterations",
            k, iterations, TSI_MATRIX_STEPS_MAX);
    }
    k = tsi_number_smaller(k, tsi_matrix_shorter(x));
    if (probes == NULL) {
        probes = tess_random_standard_normal(
            x->session, TESS_SHAPE(tsi_matrix_columns(x), k + OVERSAMPLES),
            TESS_CHUNKS(TESS_AUTO_CHUNK, TESS_WHOLE_AXIS), TESS_F64);
    } else if (tess_array_shape(probes).ndim < 2 || tsi_matrix_columns(probes) < k) {
        return tsi_array_fail_shapes(x, probes, "fewer probes than values");
    }
    tess_array *q = span_product(x, tess_cast(probes, tsi_dtype_part(x->dtype)));
    for (int i = 0; i < iterations; i++) {
        q = span_product(x, span_product(tsi_matrix_adjoint(x), q));
    }
    return q;
}

TSI_BUILD(svd_compressed, tess_array *x, int64_t k, tess_array *probes, int iterations)
{
    tess_array *a = tsi_matrix_any(x);
    tess_array *q = find_range(a, k, probes, iterations);
    tess_array **made = builder->results;
    decompose(tess_matmul(tsi_matrix_adjoint(q), a), REDUCED, made);
    made[U] = tess_matmul(q, tsi_array_range(made[U], -1, 0, k));
    made[S] = tsi_array_range(made[S], -1, 0, k);
    made[VH] = tsi_array_range(made[VH], -2, 0, k);
    return made[U];
}
