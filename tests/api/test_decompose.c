// SPDX-License-Identifier: Apache-2.0
//
// Decompositions and solutions on several tiles. tests/python/array/ops/linalg/test_decompose.py
// has the breadth.

#include "engine/ops/linalg/jacobi.h"
#include "tests/support/matrices.h"

// LAPACK's tests allow 30 for each row.
#define ULPS (30 * 70)

static void
expect_orthonormal(const char *what, tess_array *q)
{
    const int64_t n = tsi_matrix_columns(q);
    expect_close(what, tess_matmul(adjoint(q), q),
                 tess_eye(q->session, n, n, 0, TESS_CHUNKS_AUTO, TESS_F32), ULPS);
}

static tess_array *
recomposed(tess_array *u, tess_array *s, tess_array *vh)
{
    return tess_matmul(tess_multiply(u, tess_expand_dims(s, TESS_AXIS(-2))), vh);
}

Test(decompose, the_factors_make_the_matrix_again)
{
    tess_session *session = open_embedded(2);
    const tess_dtype dtypes[] = {TESS_F32, TESS_C128};
    for (int d = 0; d < 2; d++) {
        tess_array *x = normals(session, TESS_SHAPE(2, 135, 70), 50, dtypes[d]);
        tess_array *gram = tess_matmul(adjoint(x), x);
        tess_array *f[3];
        cr_assert_eq(tess_lu(x, &f[0], &f[1], &f[2]), TESS_OK);
        expect_close("lu", tess_matmul(f[0], tess_matmul(f[1], f[2])), x, ULPS);
        cr_assert_eq(tess_qr(x, true, &f[0], &f[1]), TESS_OK);
        expect_close("qr", tess_matmul(f[0], tess_triu(f[1], 0)), x, ULPS);
        expect_orthonormal("qr", f[0]);
        cr_assert_eq(tess_svd_compressed(x, 70, NULL, 0, &f[0], &f[1], &f[2]), TESS_OK);
        expect_close("svd", recomposed(f[0], f[1], f[2]), x, ULPS);
        cr_assert_eq(tess_eigh(gram, true, &f[0], &f[1]), TESS_OK);
        expect_close("eigh", recomposed(f[1], f[0], adjoint(f[1])), gram, ULPS);
        cr_assert_eq(tess_eig(gram, &f[0], &f[1]), TESS_OK);
        expect_close("eig", recomposed(f[1], f[0], tess_inv(f[1])), gram, ULPS);
        f[0] = tess_cholesky(gram, false);
        expect_close("cholesky", tess_matmul(f[0], adjoint(f[0])), gram, ULPS);
        cr_assert_eq(tess_lstsq(x, tess_matmul(x, gram), NULL, &f[0], NULL, NULL, NULL), TESS_OK);
        expect_close("lstsq", f[0], gram, ULPS);
    }
    tess_session_close(session);
}

// Public calls use Jacobi's method only for matrices that are too large for a quick test.
static void
expect_jacobi(tess_array *x)
{
    tess_array *made[5];
    struct tsi_builder builder;
    cr_assert(tsi_builder_begin(&builder, &x, 1, "jacobi"));
    tsi_jacobi_svd(x, made);
    tsi_jacobi_eigh(x, made + 3);
    cr_assert_eq(tsi_builder_end_all(&builder, made, 5), TESS_OK, "%s", tess_array_error(made[0]));
    expect_close("svd", recomposed(made[0], made[1], made[2]), x, ULPS);
    expect_close("singular values", made[1], tess_svdvals(x), ULPS);
    expect_orthonormal("u, vh and eigenvectors",
                       tess_stack((tess_array *[]){made[0], made[2], made[4]}, 3, 0));
    expect_close("eigh", tess_tril(recomposed(made[4], made[3], adjoint(made[4])), -1),
                 tess_tril(x, -1), ULPS);
    expect_close("eigenvalues", made[3], tess_eigvalsh(x, false), ULPS);
}

Test(decompose, the_method_for_large_matrices_agrees_with_lapack)
{
    tess_session *session = open_embedded(2);
    tess_array *x = normals(session, TESS_SHAPE(30, 30), 20, TESS_F64);
    tess_array *thin = normals(session, TESS_SHAPE(30, 3), 20, TESS_F64);
    tess_array *grades = tess_exp(tess_linspace(session, 0, -40, 30, TESS_CHUNKS_AUTO, TESS_F64));
    expect_jacobi(normals(session, TESS_SHAPE(131, 131), 40, TESS_F64));
    expect_jacobi(normals(session, TESS_SHAPE(2, 21, 21), 8, TESS_C64));
    expect_jacobi(recomposed(x, grades, adjoint(x)));
    expect_jacobi(tess_multiply(tess_matmul(thin, adjoint(thin)), tess_scalar(session, 1e200)));
    expect_jacobi(tess_eye(session, 30, 30, -7, TESS_CHUNKS_AUTO, TESS_C128));
    expect_jacobi(tess_subtract(x, x));
    tess_session_close(session);
}

Test(decompose, the_bits_are_the_same_for_any_number_of_threads)
{
    tess_session *one = open_embedded(1);
    tess_session *three = open_embedded(3);
    tess_array *x = normals(one, TESS_SHAPE(140, 140), 64, TESS_F64);
    tess_array *q;
    cr_assert_eq(tess_qr(x, false, &q, NULL), TESS_OK);
    tess_array *solution = tess_solve(x, q);
    expect_same("solve", solution, tess_array_copy_to(three, solution, NULL));
    tess_session_close(three);
    tess_session_close(one);
}

Test(decompose, elimination_has_the_same_bits_in_slabs_beyond_memory)
{
    tess_session *roomy = open_embedded(2);
    tess_session *tight = open_limited(1, 16 << 20);
    tess_array *u[2];
    tess_array *x = normals(roomy, TESS_SHAPE(3000, 710), 64, TESS_F64);
    cr_assert_eq(tess_lu(x, NULL, NULL, &u[0]), TESS_OK);
    cr_assert_eq(tess_lu(tess_array_copy_to(tight, x, NULL), NULL, NULL, &u[1]), TESS_OK);
    expect_same("u", u[0], u[1]);
    tess_session_close(tight);
    tess_session_close(roomy);
}

Test(decompose, a_tall_system_needs_a_fraction_of_its_size_in_memory)
{
    tess_session *session = open_limited(2, 16 << 20);
    tess_array *a = normals(session, TESS_SHAPE(500000, 16), 2000, TESS_F64);
    tess_array *want = normals(session, TESS_SHAPE(16), 16, TESS_F64);
    tess_array *x;
    cr_assert_eq(tess_lstsq(a, tess_dot(a, want), NULL, &x, NULL, NULL, NULL), TESS_OK);
    expect_close("lstsq", x, want, ULPS);
    tess_session_close(session);
}

Test(decompose, every_result_of_a_wrong_call_is_the_failed_array)
{
    tess_session *session = open_embedded(1);
    tess_array *vector = normals(session, TESS_SHAPE(3), 2, TESS_F64);
    tess_array *f[4];
    cr_assert_eq(tess_svd(vector, true, &f[0], NULL, &f[1]), TESS_ESHAPE);
    expect_refusal(f[1], TESS_ESHAPE, "svd: (3,)");
    cr_assert_eq(tess_qr(f[0], false, &f[2], &f[3]), TESS_ESHAPE);
    for (int i = 0; i < 4; i++) {
        expect_refusal(f[i], TESS_ESHAPE, "two axes");
        tess_array_free(f[i]);
    }
    cr_assert_eq(tess_slogdet(NULL, &f[0], &f[1]), TESS_EINVAL);
    cr_assert_eq(tess_lu(vector, &f[0], &f[1], &f[2]), TESS_ESHAPE);
    cr_assert_eq(tess_lstsq(vector, vector, NULL, &f[0], &f[1], &f[2], &f[3]), TESS_ESHAPE);
    tess_array *matrix = tess_outer(vector, vector);
    cr_assert_eq(tess_svd_compressed(matrix, 2, vector, 0, &f[0], &f[1], &f[2]), TESS_ESHAPE);
    expect_refusal(tess_matrix_norm(matrix, (tess_norm)8), TESS_EINVAL, "8 is not a valid norm");
    expect_refusal(tess_matrix_power(vector, 2), TESS_ESHAPE, "matrix_power");
    expect_refusal(tess_det(vector), TESS_ESHAPE, "det");
    tess_session_close(session);
}
