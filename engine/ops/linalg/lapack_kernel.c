// SPDX-License-Identifier: Apache-2.0
//
// The routines are looked up in OpenBLAS, which contains LAPACK. Their types come from lapack.h, so
// the compiler checks every call. LAPACKE itself is not used: it would be a second library, and
// allocates its own memory. Fortran takes every argument by address, followed by the length of each
// string.

#include "engine/ops/linalg/lapack_kernel.h"

#include <lapack.h>
#include <pthread.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/kernel/blas.h"
#include "engine/storage/library.h"

// lapack.h does not declare the routines of BLAS, nor the steps of stedc.
typedef const void in;
typedef void gemm(in *, in *, in *, in *, in *, in *, in *, in *, in *, in *, in *, void *, in *,
                  size_t, size_t);
typedef void herk(in *, in *, in *, in *, in *, in *, in *, in *, void *, in *, size_t, size_t);
typedef void trsm(in *, in *, in *, in *, in *, in *, in *, in *, in *, void *, in *, size_t,
                  size_t, size_t, size_t);
typedef void gemv(in *, in *, in *, in *, in *, in *, in *, in *, in *, void *, in *, size_t);
typedef void laed8(in *, int *, in *, in *, void *, void *, in *, int *, void *, in *, void *,
                   void *, void *, in *, void *, int *, int *, int *, void *, int *, int *, int *);
typedef void laed9(in *, in *, in *, in *, void *, void *, in *, in *, void *, void *, void *, in *,
                   int *);
laed8 slaed8_, dlaed8_;
laed9 slaed9_, dlaed9_;
gemv sgemv_, dgemv_, cgemv_, zgemv_;
gemm sgemm_, dgemm_, cgemm_, zgemm_;
herk ssyrk_, dsyrk_, cherk_, zherk_;
trsm strsm_, dtrsm_, ctrsm_, ztrsm_;

// clang-format off
#define ALL_TYPES(ROW, name) ROW(s##name) ROW(d##name) ROW(c##name) ROW(z##name)
#define ROUTINES(ROW) \
    ALL_TYPES(ROW, gemm_) ALL_TYPES(ROW, trsm_) ALL_TYPES(ROW, potrf_) ALL_TYPES(ROW, getrf_) \
    ALL_TYPES(ROW, geqrt_) ALL_TYPES(ROW, gemqrt_) ALL_TYPES(ROW, gesdd_) ALL_TYPES(ROW, larft_) \
    ALL_TYPES(ROW, gesv_) \
    ALL_TYPES(ROW, gemv_) ROW(slarfg_) ROW(dlarfg_) ROW(chetrd_) ROW(zhetrd_) \
    ROW(cgebrd_) ROW(zgebrd_) ROW(sstedc_) ROW(dstedc_) ROW(sbdsdc_) ROW(dbdsdc_) \
    ROW(slaed8_) ROW(dlaed8_) ROW(slaed9_) ROW(dlaed9_) \
    ROW(ssyrk_) ROW(dsyrk_) ROW(cherk_) ROW(zherk_) \
    ROW(ssyevd_) ROW(dsyevd_) ROW(cheevd_) ROW(zheevd_) ALL_TYPES(ROW, geev_)
// clang-format on

// Calls the routine of single or of double precision.
#define CALL_PAIR(dtype, narrow, wide, ...)                                                        \
    (is_single(dtype) ? lapack.narrow(__VA_ARGS__) : lapack.wide(__VA_ARGS__))

// Calls a routine that has the same arguments for all four types.
#define CALL(dtype, name, ...)                                                                     \
    (is_complex(dtype) ? CALL_PAIR(dtype, c##name, z##name, __VA_ARGS__)                           \
                       : CALL_PAIR(dtype, s##name, d##name, __VA_ARGS__))

// Written once, before anybody reads them.
static pthread_once_t once = PTHREAD_ONCE_INIT;
static struct {
    ROUTINES(TSI_LIBRARY_FIELD)
} lapack;
static bool has_all;

static void
find_all(void)
{
    char *field = (char *)&lapack;
    for (const char *name = ROUTINES(TSI_LIBRARY_NAME); *name != '\0'; name += strlen(name) + 1) {
        tsi_blas_function *const routine = tsi_blas_find(name);
        if (routine == NULL) {
            return;
        }
        memcpy(field, &routine, sizeof routine);
        field += sizeof routine;
    }
    has_all = true;
}

bool
tsi_lapack_is_there(void)
{
    (void)pthread_once(&once, find_all);
    return has_all;
}

static bool
is_complex(tess_dtype dtype)
{
    return tsi_dtype_part(dtype) != dtype;
}

static bool
is_single(tess_dtype dtype)
{
    return tsi_dtype_part(dtype) == TESS_F32;
}

union number {
    float narrow[2];
    double wide[2];
};

static union number
number_of(tess_dtype dtype, double value)
{
    return is_single(dtype) ? (union number){.narrow = {(float)value}}
                            : (union number){.wide = {value}};
}

void
tsi_lapack_gemm(tess_dtype dtype, const char how[2], int m, int n, int k, double alpha,
                const void *a, int a_step, const void *b, int b_step, double beta, void *c,
                int c_step)
{
    const union number factors[2] = {number_of(dtype, alpha), number_of(dtype, beta)};
    CALL(dtype, gemm_, &how[0], &how[1], &m, &n, &k, &factors[0], a, &a_step, b, &b_step,
         &factors[1], c, &c_step, 1, 1);
}

void
tsi_lapack_herk(tess_dtype dtype, char triangle, int n, int k, double alpha, const void *a,
                int a_step, double beta, void *c, int c_step)
{
    const union number factors[2] = {number_of(dtype, alpha), number_of(dtype, beta)};
    herk *const of_reals = is_single(dtype) ? lapack.ssyrk_ : lapack.dsyrk_;
    herk *const of_pairs = is_single(dtype) ? lapack.cherk_ : lapack.zherk_;
    (is_complex(dtype) ? of_pairs : of_reals)(&triangle, "C", &n, &k, &factors[0], a, &a_step,
                                              &factors[1], c, &c_step, 1, 1);
}

void
tsi_lapack_trsm(tess_dtype dtype, const char how[4], int m, int n, const void *a, int a_step,
                void *b, int b_step)
{
    const union number one = number_of(dtype, 1);
    CALL(dtype, trsm_, &how[0], &how[1], &how[2], &how[3], &m, &n, &one, a, &a_step, b, &b_step, 1,
         1, 1, 1);
}

int
tsi_lapack_potrf(tess_dtype dtype, int n, void *a)
{
    int info = 0;
    CALL(dtype, potrf_, "L", &n, a, &n, &info, 1);
    return info;
}

void
tsi_lapack_getrf(tess_dtype dtype, int m, int n, void *a, int *pivots)
{
    int info = 0;
    CALL(dtype, getrf_, &m, &n, a, &m, pivots, &info);
}

int
tsi_lapack_gesv(tess_dtype dtype, int n, int k, void *a, int *pivots, void *b)
{
    int info = 0;
    CALL(dtype, gesv_, &n, &k, a, &n, pivots, b, &n, &info);
    return info;
}

void
tsi_lapack_geqrt(tess_dtype dtype, int m, int n, int block, void *a, int step, void *t, void *work)
{
    int info = 0;
    CALL(dtype, geqrt_, &m, &n, &block, a, &step, t, &block, work, &info);
}

void
tsi_lapack_gemqrt(tess_dtype dtype, bool is_adjoint, int m, int n, int k, int block, const void *v,
                  const void *t, void *c, int step, void *work)
{
    const char *how = !is_adjoint ? "N" : is_complex(dtype) ? "C" : "T";
    int info = 0;
    CALL(dtype, gemqrt_, "L", how, &m, &n, &k, &block, v, &step, t, &block, c, &step, work, &info,
         1, 1);
}

void
tsi_lapack_gemv(tess_dtype dtype, char how, int m, int n, double alpha, const void *a, int a_step,
                const void *x, int x_step, double beta, void *y)
{
    const union number factors[2] = {number_of(dtype, alpha), number_of(dtype, beta)};
    const int y_step = 1;
    CALL(dtype, gemv_, &how, &m, &n, &factors[0], a, &a_step, x, &x_step, &factors[1], y, &y_step,
         1);
}

void
tsi_lapack_larfg(tess_dtype dtype, int n, void *x, void *tau)
{
    const int step = 1;
    void *rest = (char *)x + tess_dtype_bytes(dtype);
    CALL_PAIR(dtype, slarfg_, dlarfg_, &n, x, rest, &step, tau);
}

void
tsi_lapack_larft(tess_dtype dtype, int n, int k, const void *v, int v_step, const void *tau,
                 void *t, int t_step)
{
    CALL(dtype, larft_, "F", "C", &n, &k, v, &v_step, tau, t, &t_step, 1, 1);
}

void
tsi_lapack_hetrd(tess_dtype dtype, int n, void *a, void *d, void *e, void *tau, void *work,
                 int count)
{
    int info = 0;
    CALL_PAIR(dtype, chetrd_, zhetrd_, "L", &n, a, &n, d, e, tau, work, &count, &info, 1);
}

void
tsi_lapack_gebrd(tess_dtype dtype, int n, void *a, void *d, void *e, void *tauq, void *taup,
                 void *work, int count)
{
    int info = 0;
    CALL_PAIR(dtype, cgebrd_, zgebrd_, &n, &n, a, &n, d, e, tauq, taup, work, &count, &info);
}

int
tsi_lapack_stedc(tess_dtype dtype, char job, int n, void *d, void *e, void *z, void *work,
                 int count, int *integers)
{
    const int integer_count = 8 * n;
    int info = 0;
    CALL_PAIR(dtype, sstedc_, dstedc_, &job, &n, d, e, z, &n, work, &count, integers,
              &integer_count, &info, 1);
    return info;
}

int
tsi_lapack_bdsdc(tess_dtype dtype, char job, int n, void *d, void *e, void *u, void *vt, void *work,
                 int *integers)
{
    int info = 0;
    CALL_PAIR(dtype, sbdsdc_, dbdsdc_, "U", &job, &n, d, e, u, &n, vt, &n, NULL, NULL, work,
              integers, &info, 1, 1);
    return info;
}

int
tsi_lapack_update(tess_dtype dtype, double rho, struct tsi_lapack_update *update)
{
    const int n = update->n;
    const int *solved = &update->solved;
    union number factor = number_of(dtype, rho);
    char *poles = update->work;
    char *weights = poles + (size_t)n * tess_dtype_bytes(dtype);
    int *integers = update->integers;
    int info = 0;
    for (int i = 0; i < n; i++) {
        integers[i] = 1 + (i < update->cut ? i : i - update->cut);
    }
    CALL_PAIR(dtype, slaed8_, dlaed8_, &(int){0}, &update->solved, &n, &n, update->values, NULL, &n,
              integers, &factor, &update->cut, update->z, poles, NULL, &n, weights, update->order,
              &update->rotation_count, update->rotated, update->rotations, integers + n,
              integers + 2 * n, &info);
    if (info == 0 && *solved > 0) {
        CALL_PAIR(dtype, slaed9_, dlaed9_, solved, &(int){1}, solved, solved, update->values,
                  update->square, solved, &factor, poles, weights, update->vectors, &update->step,
                  &info);
    }
    return info;
}

// Elements for WORK, RWORK and IWORK: the most that any of the routines asks for, and room for
// them to go by blocks.
struct work_sizes {
    int64_t numbers;
    int64_t reals;
    int64_t integers;
};

static struct work_sizes
size_work(tess_dtype dtype, int64_t m, int64_t n, bool has_vectors)
{
    const int64_t k = m < n ? m : n;
    const int64_t square = has_vectors ? k * k : 0;
    return (struct work_sizes){
        .numbers = 4 * square + (k < 64 ? k + 8 : 72) * (m + n) + 8192,
        .reals = is_complex(dtype) ? 2 * square + (has_vectors ? m * n : 0) + 8 * k : 0,
        .integers = 8 * k,
    };
}

int64_t
tsi_lapack_work(tess_dtype dtype, int64_t m, int64_t n, bool has_vectors)
{
    const struct work_sizes sizes = size_work(dtype, m, n, has_vectors);
    return sizes.numbers + sizes.reals + sizes.integers;
}

struct work {
    int count;
    void *reals;
    int real_count;
    void *integers;
    int integer_count;
};

static struct work
divide_work(tess_dtype dtype, char job, int m, int n, char *work)
{
    const struct work_sizes sizes = size_work(dtype, m, n, job != 'N');
    const int64_t bytes = (int64_t)tess_dtype_bytes(dtype);
    return (struct work){
        .count = (int)sizes.numbers,
        .reals = work + sizes.numbers * bytes,
        .real_count = (int)(2 * sizes.reals),
        .integers = work + (sizes.numbers + sizes.reals) * bytes,
        .integer_count = (int)sizes.integers,
    };
}

int
tsi_lapack_gesdd(tess_dtype dtype, char job, int m, int n, void *a, void *s, void *u, void *vh,
                 void *work)
{
    const struct work parts = divide_work(dtype, job, m, n, work);
    const int vh_step = job == 'A' || n < m ? n : m;
    int info = 0;
    if (is_complex(dtype)) {
        CALL_PAIR(dtype, cgesdd_, zgesdd_, &job, &m, &n, a, &m, s, u, &m, vh, &vh_step, work,
                  &parts.count, parts.reals, parts.integers, &info, 1);
    } else {
        CALL_PAIR(dtype, sgesdd_, dgesdd_, &job, &m, &n, a, &m, s, u, &m, vh, &vh_step, work,
                  &parts.count, parts.integers, &info, 1);
    }
    return info;
}

int
tsi_lapack_heevd(tess_dtype dtype, char job, int n, void *a, void *values, void *work)
{
    const struct work parts = divide_work(dtype, job, n, n, work);
    int info = 0;
    if (is_complex(dtype)) {
        CALL_PAIR(dtype, cheevd_, zheevd_, &job, "L", &n, a, &n, values, work, &parts.count,
                  parts.reals, &parts.real_count, parts.integers, &parts.integer_count, &info, 1,
                  1);
    } else {
        CALL_PAIR(dtype, ssyevd_, dsyevd_, &job, "L", &n, a, &n, values, work, &parts.count,
                  parts.integers, &parts.integer_count, &info, 1, 1);
    }
    return info;
}

int
tsi_lapack_geev(tess_dtype dtype, char job, int n, void *a, void *values, void *vectors, void *work)
{
    const struct work parts = divide_work(dtype, 'N', n, n, work);
    int info = 0;
    if (is_complex(dtype)) {
        CALL_PAIR(dtype, cgeev_, zgeev_, "N", &job, &n, a, &n, values, NULL, &n, vectors, &n, work,
                  &parts.count, parts.reals, &info, 1, 1);
    } else {
        void *imaginary = (char *)values + (size_t)n * tess_dtype_bytes(dtype);
        CALL_PAIR(dtype, sgeev_, dgeev_, "N", &job, &n, a, &n, values, imaginary, NULL, &n, vectors,
                  &n, work, &parts.count, &info, 1, 1);
    }
    return info;
}
