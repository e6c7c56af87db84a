// SPDX-License-Identifier: Apache-2.0
//
// Elements that follow from their place, and differences of neighbours, against plain loops.

#include <complex.h>

#include "tests/support/moved.h"

struct triangle {
    int64_t diagonal;
    bool is_low;
};

static bool
inside(const void *how, const tess_shape *from, const int64_t *at, int64_t *read)
{
    const struct triangle *triangle = how;
    const int64_t place = at[from->ndim - 1] - at[from->ndim - 2];
    memcpy(read, at, (size_t)from->ndim * sizeof *read);
    return triangle->is_low ? place <= triangle->diagonal : place >= triangle->diagonal;
}

static void
check_triangles(const char *what, const struct moved *x)
{
    static const int64_t diagonals[] = {0, 1, -2, 40, -40, 1000, INT64_MIN, INT64_MAX};
    for (size_t i = 0; i < sizeof diagonals / sizeof *diagonals && x->shape.ndim >= 2; i++) {
        const struct triangle low = {diagonals[i], true};
        const struct triangle high = {diagonals[i], false};
        moved_expect(what, x, tess_tril(x->x, diagonals[i]), x->shape, inside, &low);
        moved_expect(what, x, tess_triu(x->x, diagonals[i]), x->shape, inside, &high);
    }
}

Test(api_places, triangles_of_matrices)
{
    moved_for_all(check_triangles);
}

Test(api_places, ones_below_a_diagonal)
{
    tess_session *s = open_embedded(2);
    for (int64_t diagonal = -7; diagonal < 9; diagonal++) {
        int16_t have[6][7];
        tess_array *tri = tess_tri(s, 6, 7, diagonal, TESS_CHUNKS(4, 3), TESS_I16);
        cr_assert_eq(tess_compute(tri, have, sizeof have), TESS_OK, "%s", tess_session_error(s));
        for (int i = 0; i < 6; i++) {
            for (int k = 0; k < 7; k++) {
                cr_assert_eq(have[i][k], k <= i + diagonal ? 1 : 0);
            }
        }
    }
    double _Complex part[2];
    cr_assert_eq(tess_compute(tess_tri(s, 1, 2, 0, TESS_CHUNKS_AUTO, TESS_C128), part, sizeof part),
                 TESS_OK);
    cr_assert(part[0] == 1 && part[1] == 0);
    cr_assert_eq(tess_array_count(tess_tri(s, 0, 3, 0, TESS_CHUNKS_AUTO, TESS_F32)), 0);
    tess_session_close(s);
}

Test(api_places, indices_of_elements)
{
    tess_session *s = open_embedded(2);
    for (int i = 1; i < MOVED_DTYPES; i++) {
        const tess_dtype dtype = moved_dtype(i);
        for (int axis = -3; axis < 3; axis++) {
            tess_array *grid =
                tess_index_grid(s, TESS_SHAPE(4, 1, 3), axis, TESS_CHUNKS(3, 1, 2), dtype);
            cr_assert_eq(tess_array_dtype(grid), dtype, "%s", tess_array_error(grid));
            double have[12];
            // Complex numbers by their real part, which is all that they have.
            tess_array *real = dtype > TESS_DTYPE_COUNT ? tess_real(grid) : grid;
            cr_assert_eq(tess_compute(tess_cast(real, TESS_F64), have, sizeof have), TESS_OK);
            for (int at = 0; at < 12; at++) {
                const int place[] = {at / 3, 0, at % 3};
                const int want = place[(axis + 3) % 3];
                cr_assert_eq(have[at], dtype == TESS_BOOL ? want != 0 : want);
            }
        }
    }
    tess_session_close(s);
}

Test(api_places, neighbours_are_subtracted)
{
    tess_session *s = open_embedded(2);
    struct moved x = moved_open(s, TESS_I32, TESS_SHAPE(6, 5), TESS_CHUNKS(4, 2));
    const int32_t *in = (const int32_t *)(const void *)x.data;
    int32_t have[6 * 5];
    cr_assert_eq(tess_compute(tess_diff(x.x, 1, 0), have, sizeof have), TESS_OK);
    for (int i = 0; i < 5 * 5; i++) {
        cr_assert_eq(have[i], in[i + 5] - in[i]);
    }
    cr_assert_eq(tess_compute(tess_diff(x.x, 2, -1), have, sizeof have), TESS_OK);
    for (int i = 0; i < 6 * 3; i++) {
        const int32_t *at = in + i / 3 * 5 + i % 3;
        cr_assert_eq(have[i], (int32_t)((uint32_t)at[2] - 2 * (uint32_t)at[1] + (uint32_t)at[0]));
    }
    cr_assert(tess_diff(x.x, 0, 1) == x.x);
    cr_assert_eq(tess_array_count(tess_diff(x.x, 99, 1)), 0);
    moved_close(&x);

    struct moved truth = moved_open(s, TESS_BOOL, TESS_SHAPE(9), TESS_CHUNKS(4));
    bool changes[8];
    cr_assert_eq(tess_compute(tess_diff(truth.x, 1, 0), changes, sizeof changes), TESS_OK);
    for (int i = 0; i < 8; i++) {
        cr_assert_eq(changes[i], truth.data[i] != truth.data[i + 1]);
    }
    moved_close(&truth);

    const double z[] = {1, 2, 4, -1, 0, 0.5};
    double _Complex apart[2];
    tess_array *y = tess_from_memory(s, z, TESS_C128, TESS_SHAPE(3), NULL, TESS_CHUNKS(2));
    cr_assert_eq(tess_compute(tess_diff(y, 1, 0), apart, sizeof apart), TESS_OK);
    cr_assert(creal(apart[0]) == 3 && cimag(apart[0]) == -3 && creal(apart[1]) == -4 &&
              cimag(apart[1]) == 1.5);
    tess_session_close(s);
}

Test(api_places, what_is_wrong_is_named)
{
    tess_session *s = open_embedded(1);
    tess_array *x = tess_zeros(s, TESS_SHAPE(3), TESS_CHUNKS_AUTO, TESS_F32);
    EXPECT_ERROR(tess_tril(x, 0), TESS_EAXIS, "tril: (3,): a matrix must have two axes");
    EXPECT_ERROR(tess_triu(tess_scalar(s, 1), 0), TESS_EAXIS, "triu: ()");
    EXPECT_ERROR(tess_diff(x, -1, 0), TESS_EINVAL, "diff: (3,): -1 times");
    EXPECT_ERROR(tess_diff(x, 1, 1), TESS_EAXIS, "diff: (3,): axis 1");
    EXPECT_ERROR(tess_index_grid(s, TESS_SHAPE(3), 1, TESS_CHUNKS_AUTO, TESS_I64), TESS_EAXIS,
                 "index_grid: axis 1 is out of bounds for an array of 1 axes");
    EXPECT_ERROR(tess_index_grid(s, TESS_SHAPE(-3), 0, TESS_CHUNKS_AUTO, TESS_I64), TESS_ESHAPE,
                 "index_grid");
    EXPECT_ERROR(tess_tri(s, 3, 3, 0, TESS_CHUNKS(1, 2, 3), TESS_I64), TESS_ECHUNKS, "tri");
    EXPECT_ERROR(tess_tri(s, 3, 3, 0, TESS_CHUNKS_AUTO, TESS_NONE), TESS_EDTYPE,
                 "not a valid dtype");
    tess_session_close(s);
}
