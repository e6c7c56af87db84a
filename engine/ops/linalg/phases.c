// SPDX-License-Identifier: Apache-2.0
//
// One task reduces the matrix by reflections to a real tridiagonal or bidiagonal one. That is
// decomposed by divide and conquer: in one task, or for eigenvectors in several (halves_kernel.c).
// The reflections are then applied to its vectors in blocks of columns, which run in parallel, and
// only for the blocks that are used.

#include "engine/ops/linalg/phases.h"

enum { ROWS_MIN = 192, COLUMNS_MIN = 128, BLOCKS_MAX = 8 };

struct phases {
    int64_t n;
    int64_t factor_rows; // of each side
    tess_array *factors;
    tess_array *inner; // begins with the vectors of each side of the reduced matrix
    tess_array *values;
};

static int64_t
factor_rows(int64_t n)
{
    return n + tsi_dense_qr_rows(n);
}

bool
tsi_phases_suit(const tess_array *x)
{
    const int64_t n = tsi_matrix_rows(x);
    return n == tsi_matrix_columns(x) && n >= ROWS_MIN &&
           factor_rows(n) + 1 <= TSI_DENSE_ELEMENTS_MAX / 2 / n;
}

static struct tsi_axis
column_blocks(int64_t n)
{
    const int64_t blocks = tsi_number_smaller((n - 1) / COLUMNS_MIN + 1, BLOCKS_MAX);
    return tsi_axis_regular(n, (n - 1) / blocks + 1);
}

static tess_array *
last_row(tess_array *x)
{
    return tess_squeeze(tsi_array_range(x, -2, -1, TESS_OPEN), TESS_AXIS(-2));
}

static void
divide_in_halves(struct phases *phases, struct tsi_matrix_read bands)
{
    const int64_t n = phases->n;
    struct tsi_matrix_step join = {TSI_RUN(dense_join_halves, 0), .rows = tsi_matrix_whole(n + 1),
                                   .columns = tsi_matrix_whole(n)};
    struct tsi_matrix_step combine = {TSI_RUN(dense_combine_halves, 0), .rows = tsi_matrix_whole(n),
                                      .columns = column_blocks(n)};
    for (int h = 0; h < 2; h++) {
        const int64_t size = (n + h) / 2;
        const struct tsi_matrix_step step = {TSI_RUN(dense_half_eigh, h == 1), .inputs = {bands},
                                             .rows = tsi_matrix_whole(size + 2),
                                             .columns = tsi_matrix_whole(size)};
        tess_array *half = tsi_matrix_make(&step, NULL);
        join.inputs[h] = (struct tsi_matrix_read){half, TSI_SPAN_ALL, TSI_SPAN_ALL};
        combine.inputs[1 + h] = (struct tsi_matrix_read){half, TSI_SPAN(0, size), TSI_SPAN_ALL};
    }
    tess_array *weights = tsi_matrix_make(&join, NULL);
    combine.inputs[0] = (struct tsi_matrix_read){weights, TSI_OWN_COLUMNS(0), TSI_SPAN_ALL};
    phases->inner = tsi_matrix_make(&combine, NULL);
    phases->values = last_row(weights);
}

static struct phases
decompose(tess_array *x, int sides, bool wants_vectors)
{
    const int64_t n = tsi_matrix_rows(x);
    struct phases phases = {.n = n, .factor_rows = factor_rows(n)};
    phases.factors = tsi_matrix_map(sides == 1 ? &tsi_dense_tridiagonal_descriptor
                                               : &tsi_dense_bidiagonal_descriptor,
                                    x, NULL, sides * phases.factor_rows + 2, n);
    const struct tsi_matrix_read bands = {phases.factors, TSI_SPAN(sides * phases.factor_rows, 2),
                                          TSI_SPAN_ALL};
    if (sides == 1 && wants_vectors) {
        divide_in_halves(&phases, bands);
        return phases;
    }
    const struct tsi_matrix_step divide = {
        .descriptor = sides == 1 ? &tsi_dense_tridiagonal_eigh_descriptor
                                 : &tsi_dense_bidiagonal_svd_descriptor,
        .inputs = {bands},
        .rows = tsi_matrix_whole(wants_vectors ? sides * n + 1 : 1),
        .columns = tsi_matrix_whole(n),
    };
    phases.inner = tsi_matrix_make(&divide, NULL);
    phases.values = last_row(phases.inner);
    return phases;
}

static tess_array *
vectors_of(const struct phases *phases, int side, tess_dtype dtype)
{
    const int64_t n = phases->n;
    const struct tsi_matrix_step reflect = {
        TSI_RUN(dense_qr_apply, 0),
        .inputs = {{phases->factors, TSI_SPAN(side * phases->factor_rows, phases->factor_rows),
                    TSI_SPAN_ALL},
                   {tess_cast(phases->inner, dtype), TSI_SPAN(side * n, n), TSI_OWN_COLUMNS(0)}},
        .rows = tsi_matrix_whole(n),
        .columns = column_blocks(n),
    };
    return tsi_matrix_make(&reflect, NULL);
}

// The vectors are in one chunk if the rows or the columns of the matrix are, as in Dask.
static tess_array *
cut_like(tess_array *vectors, const tess_array *x)
{
    const struct tsi_axis *axes = &x->grid.axis[x->grid.ndim - 2];
    return axes[0].count == 1 || axes[1].count == 1
               ? tsi_matrix_cut(vectors, TESS_WHOLE_AXIS, TESS_WHOLE_AXIS)
               : vectors;
}

// The reflections of the right side are conjugated already.
void
tsi_phases_svd(tess_array *x, bool wants_vectors, tess_array *made[3])
{
    const struct phases phases = decompose(x, 2, wants_vectors);
    made[1] = phases.values;
    if (wants_vectors) {
        made[0] = cut_like(vectors_of(&phases, 0, x->dtype), x);
        made[2] = tess_swapaxes(cut_like(vectors_of(&phases, 1, x->dtype), x), -1, -2);
    }
}

void
tsi_phases_eigh(tess_array *x, bool wants_vectors, tess_array *made[2])
{
    const struct phases phases = decompose(x, 1, wants_vectors);
    made[0] = phases.values;
    if (wants_vectors) {
        made[1] = cut_like(vectors_of(&phases, 0, x->dtype), x);
    }
}
