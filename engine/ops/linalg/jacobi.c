// SPDX-License-Identifier: Apache-2.0
//
// Jacobi's one-sided method on blocks of whole rows, in float64.
//
// In each round neighbouring blocks are made orthogonal and change places, the even pairs and the
// odd ones in turn; after a sweep of as many rounds as there are blocks, all have met. The rows end
// as Σ·Vᴴ. Rotations are not recorded: QR of these rows, the longest first, gives V even where Σ is
// 0, and QR of A·V gives U.
//
// A plan cannot wait for convergence, so it has half as many sweeps again as graded matrices take.
// Rounds after the last rotation only copy; should there have been too few, the compute fails.

#include "engine/ops/linalg/jacobi.h"

#include <math.h>

#include "engine/base/threshold.h"
#include "engine/graph/session.h"
#include "engine/runtime/backend.h"

enum {
    // LAPACK is ten times as fast. At the first size it needs 80 MB, at the second some gigabytes.
    SMALL_ROWS_MAX = 1024,
    WHOLE_ROWS_MAX = 8192,
    WHOLE_TILES_MAX = 4,
    // Every round copies the matrix, and a sweep has as many as there are blocks.
    BLOCK_TILES = 2,
    BLOCK_ROWS_MIN = 64,
    BLOCKS_MIN = 4,
    BLOCKS_MAX = 128,
};

// Whether each worker is known to have room for the phases of a chunk of whole matrices.
static bool
fits_workers(const tess_array *x, int sides, bool wants_vectors)
{
    // Copies of the chunk that all phases hold, that one task needs, and that OpenBLAS may pack.
    const int held = wants_vectors ? 4 * sides : 3 + sides;
    const int needed = sides == 1 ? 3 : held;
    const int packed = sides == 1 ? 1 : 3;
    const double n = (double)tsi_matrix_shorter(x);
    double bytes = n * n * (double)tess_dtype_bytes(x->dtype);
    for (int a = 0; a < x->grid.ndim - 2; a++) {
        bytes *= (double)tsi_axis_chunk_size_max(&x->grid.axis[a]);
    }
    struct tsi_backend *backend = x->session->backend;
    const struct tsi_estimate_crew crew = backend->crew(backend);
    if (held * bytes > (double)crew.memory_bytes) {
        return false;
    }
    const uint64_t reserve_bytes = tsi_program_reserve_bytes(
        tsi_program_packing_bytes((size_t)(packed * bytes)), (crew.threads - 1) / crew.workers + 1);
    return !crew.reserves_for_blas ||
           needed * bytes + (double)reserve_bytes <= (double)crew.memory_bytes;
}

bool
tsi_jacobi_is_needed(const tess_array *x, int sides, bool wants_vectors)
{
    // Without vectors LAPACK takes twice the rows in less memory.
    const int64_t n = tsi_matrix_shorter(x);
    const int64_t rows = wants_vectors ? n : n / 2;
    if (rows <= tsi_threshold(SMALL_ROWS_MAX) ||
        (rows <= WHOLE_TILES_MAX * tsi_matrix_tile(x) && n <= TSI_DENSE_ELEMENTS_MAX / n)) {
        return false;
    }
    return rows > tsi_threshold(WHOLE_ROWS_MAX) || !fits_workers(x, sides, wants_vectors);
}

// The rows of `x` made orthogonal, in any order, with some of zeros among them.
static tess_array *
rotate_rows(tess_array *x)
{
    if (x->status != TESS_OK) {
        return x;
    }
    const int64_t n = tsi_matrix_rows(x);
    const int64_t fitting =
        tsi_number_larger(BLOCK_TILES * tsi_matrix_tile_elements(x) / n, BLOCK_ROWS_MIN);
    const int64_t blocks =
        tsi_number_smaller(tsi_number_larger((n - 1) / fitting + 1, BLOCKS_MIN), BLOCKS_MAX);
    const int64_t height = (n - 1) / blocks + 1;
    const int64_t sweeps = 12 + (int64_t)(4 * sqrt((double)blocks));
    x = tess_pad(x, TESS_AXIS(-1), 0, TSI_DENSE_NOTES, TESS_PAD_CONSTANT);
    x = tess_pad(x, TESS_AXIS(-2), 0, blocks * height - n, TESS_PAD_CONSTANT);
    x = tsi_matrix_cut(x, 2 * height, TESS_WHOLE_AXIS);
    for (int64_t round = 0; round < sweeps * blocks; round++) {
        // A sweep turns the order of the blocks around, and each block keeps its rank by length.
        const struct tsi_matrix_step step = {
            TSI_RUN(dense_rotate, height, blocks, round / blocks % 2 == 0),
            .inputs = {{x, TSI_OWN_ROWS(0), TSI_SPAN_ALL}},
            .rows =
                tsi_axis_shifted(blocks * height, round % 2 == 0 ? 2 * height : height, 2 * height),
            .columns = tsi_matrix_whole(n + TSI_DENSE_NOTES),
        };
        x = tsi_matrix_make(&step, NULL);
    }
    const struct tsi_matrix_step end = {
        TSI_RUN(dense_rotated, blocks),
        .inputs = {{x, TSI_OWN_ROWS(0), TSI_SPAN_ALL}},
        .rows = tsi_axis_regular(blocks * height, height),
        .columns = tsi_matrix_whole(n),
    };
    return tsi_matrix_make(&end, NULL);
}

// The singular values of `x`, and V in `*v`.
static tess_array *
decompose(tess_array *x, tess_array **v)
{
    const int64_t tile = tsi_matrix_tile(x);
    tess_array *rows = rotate_rows(x);
    tess_array *lengths = tsi_matrix_cut(tess_vector_norm(rows, TESS_AXIS(-1) | TESS_KEEPDIMS, 2),
                                         TESS_WHOLE_AXIS, 1);
    tess_array *order = tsi_array_range(tess_argsort(lengths, -2, true), -2, 0, tsi_matrix_rows(x));
    rows =
        tsi_matrix_cut(rows, TESS_WHOLE_AXIS, tess_array_chunk_size(rows, rows->grid.ndim - 2, 0));
    tess_qr(tsi_matrix_cut(tsi_matrix_adjoint(tess_take_along_axis(rows, order, -2)), tile, tile),
            false, v, NULL);
    return tess_squeeze(tess_take_along_axis(lengths, order, -2), TESS_AXIS(-1));
}

// `x` in float64 with 1 as its largest magnitude, so that no square overflows. `*scale` gets what
// it was divided by, with one axis in the place of the matrix.
static tess_array *
normalize(tess_array *x, tess_array **scale)
{
    x = tess_cast(x, tess_dtype_promote(x->dtype, TESS_F64));
    tess_array *largest = tess_max(tess_abs(x), TESS_AXIS(-2) | TESS_AXIS(-1) | TESS_KEEPDIMS);
    *scale = tess_squeeze(largest, TESS_AXIS(-1));
    return tess_divide(x, tess_where(largest, largest, tsi_array_number(x, 1)));
}

void
tsi_jacobi_svd(tess_array *x, tess_array *made[3])
{
    tess_array *scale;
    tess_array *v;
    tess_array *q;
    tess_array *r;
    tess_array *a = normalize(x, &scale);
    tess_array *s = decompose(a, &v);
    tess_qr(tess_matmul(tsi_matrix_cut(a, tsi_matrix_tile(v), tsi_matrix_tile(v)), v), false, &q,
            &r);
    tess_array *signs =
        tess_expand_dims(tsi_matrix_phase(tess_diagonal(r, 0, -2, -1)), TESS_AXIS(-2));
    made[0] = tess_cast(tess_multiply(q, signs), x->dtype);
    made[1] = tess_cast(tess_multiply(s, scale), tsi_dtype_part(x->dtype));
    made[2] = tess_cast(tsi_matrix_adjoint(v), x->dtype);
}

// With a bound c of the norm, c·I − A has no negative eigenvalue, so its singular vectors are the
// eigenvectors of A, those of the least first.
void
tsi_jacobi_eigh(tess_array *x, tess_array *made[2])
{
    tess_array *scale;
    tess_array *v;
    x = tsi_matrix_cut(x, tsi_matrix_tile(x), tsi_matrix_tile(x));
    tess_array *eye = tsi_matrix_eye(tess_real(x), tsi_matrix_rows(x), tsi_matrix_rows(x));
    tess_array *below = tess_tril(x, -1);
    tess_array *a = normalize(
        tess_where(eye, tess_real(x), tess_add(below, tsi_matrix_adjoint(below))), &scale);
    tess_array *bound = tess_expand_dims(tess_minimum(tess_matrix_norm(a, TESS_NORM_FROBENIUS),
                                                      tess_matrix_norm(a, TESS_NORM_ROW_MAX)),
                                         TESS_AXIS(-1));
    tess_array *s =
        decompose(tess_subtract(tess_multiply(eye, tess_expand_dims(bound, TESS_AXIS(-1))), a), &v);
    made[0] = tess_cast(tess_multiply(tess_subtract(bound, s), scale), tsi_dtype_part(x->dtype));
    made[1] = tess_cast(v, x->dtype);
}
