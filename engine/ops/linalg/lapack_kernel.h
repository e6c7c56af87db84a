// SPDX-License-Identifier: Apache-2.0
//
// LAPACK and BLAS for float32, float64, complex64 and complex128, under their own names without the
// letter of the type.
//
// These are Fortran's routines: a matrix lies column by column, `step` elements apart where that is
// given and without gaps otherwise. No size is 0. What is returned is their INFO. All are called
// between tsi_blas_begin() and tsi_blas_end(), once tsi_lapack_is_there() has said so.

#ifndef TSI_OPS_LINALG_LAPACK_KERNEL_H
#define TSI_OPS_LINALG_LAPACK_KERNEL_H

#include <stdint.h>

#include "tessera/dtype.h"

bool tsi_lapack_is_there(void);

// `how` has the letters of the routine's options in their order: "NC", "LUNN".
void tsi_lapack_gemm(tess_dtype dtype, const char how[2], int m, int n, int k, double alpha,
                     const void *a, int a_step, const void *b, int b_step, double beta, void *c,
                     int c_step);
void tsi_lapack_trsm(tess_dtype dtype, const char how[4], int m, int n, const void *a, int a_step,
                     void *b, int b_step);

// One triangle of c = alpha·aᴴ·a + beta·c, where `a` is k × n; syrk for real types.
void tsi_lapack_herk(tess_dtype dtype, char triangle, int n, int k, double alpha, const void *a,
                     int a_step, double beta, void *c, int c_step);

// Of the lower triangle.
int tsi_lapack_potrf(tess_dtype dtype, int n, void *a);
void tsi_lapack_getrf(tess_dtype dtype, int m, int n, void *a, int *pivots);
int tsi_lapack_gesv(tess_dtype dtype, int n, int k, void *a, int *pivots, void *b);

// Reflections in blocks of `block`, which is at most m and n; and c = Q·c or Qᴴ·c by `k` of them.
// `step` is that of `a`, `v` and `c`. `work` has block·n elements.
void tsi_lapack_geqrt(tess_dtype dtype, int m, int n, int block, void *a, int step, void *t,
                      void *work);
void tsi_lapack_gemqrt(tess_dtype dtype, bool is_adjoint, int m, int n, int k, int block,
                       const void *v, const void *t, void *c, int step, void *work);

// The vector `y` has no gaps.
void tsi_lapack_gemv(tess_dtype dtype, char how, int m, int n, double alpha, const void *a,
                     int a_step, const void *x, int x_step, double beta, void *y);

// Of real types. The vector `x` begins with alpha and has no gaps.
void tsi_lapack_larfg(tess_dtype dtype, int n, void *x, void *tau);

// The triangle of a block of `k` reflections, which are columns and are applied forward.
void tsi_lapack_larft(tess_dtype dtype, int n, int k, const void *v, int v_step, const void *tau,
                      void *t, int t_step);

// Of complex types and square matrices, hetrd of the lower triangle. `work` has `count` elements.
void tsi_lapack_hetrd(tess_dtype dtype, int n, void *a, void *d, void *e, void *tau, void *work,
                      int count);
void tsi_lapack_gebrd(tess_dtype dtype, int n, void *a, void *d, void *e, void *tauq, void *taup,
                      void *work, int count);

// Of real types, bdsdc of an upper bidiagonal matrix. There are 8·n `integers`.
int tsi_lapack_stedc(tess_dtype dtype, char job, int n, void *d, void *e, void *z, void *work,
                     int count, int *integers);
int tsi_lapack_bdsdc(tess_dtype dtype, char job, int n, void *d, void *e, void *u, void *vt,
                     void *work, int *integers);

// The eigenproblem of the real matrix diag(values) + |rho|·z·zᵀ of order `n`. Before and from
// `cut`, the values ascend and `z` has length 1. If rho is negative, the second part of `z` is
// negated.
//
// The eigenvectors are the columns of a product of three factors: plane rotations, a permutation,
// and an identity matrix whose first `solved` rows and columns are replaced by `vectors`. Indices
// begin at 1.
struct tsi_lapack_update {
    int n;
    int cut;
    void *values; // replaced by the eigenvalues, which are not sorted
    void *z;      // destroyed
    int rotation_count;
    int *rotated;    // two indices for each rotation
    void *rotations; // a cosine and a sine for each
    int *order;
    int solved;
    void *vectors;
    int step;      // of `vectors`
    void *square;  // workspace of n·n elements
    void *work;    // of 2·n elements
    int *integers; // of 3·n integers
};

// Solves it by laed8 and laed9.
int tsi_lapack_update(tess_dtype dtype, double rho, struct tsi_lapack_update *update);

// The elements of `work` that the three below need for m × n.
int64_t tsi_lapack_work(tess_dtype dtype, int64_t m, int64_t n, bool has_vectors);

int tsi_lapack_gesdd(tess_dtype dtype, char job, int m, int n, void *a, void *s, void *u, void *vh,
                     void *work);

// Of the lower triangle; syevd for real types.
int tsi_lapack_heevd(tess_dtype dtype, char job, int n, void *a, void *values, void *work);

// With the vectors on the right. For real types, `values` gets all real parts and then all
// imaginary ones, and the two columns of a conjugate pair are the parts of its first vector.
int tsi_lapack_geev(tess_dtype dtype, char job, int n, void *a, void *values, void *vectors,
                    void *work);

#endif
