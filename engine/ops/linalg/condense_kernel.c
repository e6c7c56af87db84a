// SPDX-License-Identifier: Apache-2.0
//
// These reductions are bound by reading the rest of the matrix at every step. For real matrices
// each step here reads it once, where LAPACK's bidiagonal one reads it twice, and steps alternate
// their direction so that each begins with what is still in the cache. Complex matrices go to
// LAPACK.
//
// As in LAPACK, updates are held back for a panel of steps: the current matrix is a − left·rightᵀ,
// and each step adds two columns to both factors.

#include "engine/ops/linalg/condense_kernel.h"

#include <math.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/kernel/chosen.h"
#include "engine/ops/linalg/lapack_kernel.h"

enum { PANEL = 16 };

// A row shorter than this may have lost its products with the matrix to underflow.
#define LENGTH_MIN 1e-18

struct panel {
    const struct tsi_condense *job;
    tess_dtype dtype;
    int n;
    int held; // columns of both factors
    char *left;
    char *right;
    char *spare; // a vector
    tsi_sweep_loop *sweep;
};

static char *
at(const struct panel *panel, char *matrix, int row, int column)
{
    return matrix +
           ((size_t)column * (size_t)panel->n + (size_t)row) * tess_dtype_bytes(panel->dtype);
}

static double
get(const struct panel *panel, const void *element)
{
    return panel->dtype == TESS_F32 ? *(const float *)element : *(const double *)element;
}

static void
set(const struct panel *panel, void *element, double value)
{
    if (panel->dtype == TESS_F32) {
        *(float *)element = (float)value;
    } else {
        *(double *)element = value;
    }
}

// out −= x·(row `i` of `y`), of the held columns and the rows of `x` from `first` on.
static void
subtract_line(const struct panel *panel, char *x, int first, char *y, int i, char *out)
{
    tsi_lapack_gemv(panel->dtype, 'N', panel->n - first, panel->held, -1, at(panel, x, first, 0),
                    panel->n, at(panel, y, i, 0), panel->n, 1, out);
}

// out = factor·(out − x·yᵀ·v), of the held columns. `out` and `v` begin at these rows of `x` and
// `y`.
static void
subtract_held(const struct panel *panel, char *x, int out_first, char *y, int v_first,
              const char *v, double factor, char *out)
{
    tsi_lapack_gemv(panel->dtype, 'T', panel->n - v_first, panel->held, 1, at(panel, y, v_first, 0),
                    panel->n, v, 1, 0, panel->spare);
    tsi_lapack_gemv(panel->dtype, 'N', panel->n - out_first, panel->held, -factor,
                    at(panel, x, out_first, 0), panel->n, panel->spare, 1, factor, out);
}

// Finds the reflection that clears column `i` below row `first`, and stores its vector as the next
// column of the left factor. Returns its scalar.
static double
reflect_column(const struct panel *panel, int first, int i, char *lengths)
{
    const size_t bytes = tess_dtype_bytes(panel->dtype);
    char *column = at(panel, panel->job->a, first, i);
    char *scalar = at(panel, panel->job->scalars[0], i, 0);
    char *v = at(panel, panel->left, first, panel->held);
    tsi_lapack_larfg(panel->dtype, panel->n - first, column, scalar);
    memcpy(at(panel, lengths, i, 0), column, bytes);
    memcpy(v, column, (size_t)(panel->n - first) * bytes);
    set(panel, v, 1);
    return get(panel, scalar);
}

static struct tsi_sweep
sweep_of(const struct panel *panel, int row, int column)
{
    return (struct tsi_sweep){
        .dtype = panel->dtype,
        .rows = panel->n - row,
        .columns = panel->n - column,
        .step = panel->n,
        .is_backward = column % 2 == 0,
        .a = at(panel, panel->job->a, row, column),
        .v = at(panel, panel->left, row, panel->held),
        .w = at(panel, panel->left, row, panel->held + 1),
    };
}

// The left factor gets v and w, the right one w and v.
static void
tridiagonal_step(struct panel *panel, int i)
{
    const struct tsi_condense *job = panel->job;
    const int rest = panel->n - i - 1;
    subtract_line(panel, panel->left, i, panel->right, i, at(panel, job->a, i, i));
    set(panel, at(panel, job->diagonal, i, 0), get(panel, at(panel, job->a, i, i)));
    if (rest == 0) {
        return;
    }
    const double scalar = reflect_column(panel, i + 1, i, job->beside);
    const struct tsi_sweep sweep = sweep_of(panel, i + 1, i + 1);
    panel->sweep(&sweep);
    subtract_held(panel, panel->left, i + 1, panel->right, i + 1, sweep.v, 1, sweep.w);
    tsi_lapack_gemv(panel->dtype, 'T', rest, 1, 1, sweep.w, rest, sweep.v, 1, 0, panel->spare);
    tsi_lapack_gemv(panel->dtype, 'N', rest, 1, -scalar * scalar / 2, sweep.v, rest, panel->spare,
                    1, scalar, sweep.w);
    const size_t bytes = (size_t)rest * tess_dtype_bytes(panel->dtype);
    memcpy(at(panel, panel->right, i + 1, panel->held), sweep.w, bytes);
    memcpy(at(panel, panel->right, i + 1, panel->held + 1), sweep.v, bytes);
    panel->held += 2;
}

// The sweep has multiplied the matrix by row `i`. The row's reflection has the vector
// (row − length·e₁)/(row₁ − length), so the product with that follows without another pass.
static void
reflect_row(const struct panel *panel, int i, const struct tsi_sweep *sweep)
{
    const struct tsi_condense *job = panel->job;
    const int rows = (int)sweep->rows;
    const int columns = (int)sweep->columns;
    const double first = get(panel, sweep->u);
    char *scalar = at(panel, job->scalars[1], i, 0);
    tsi_lapack_larfg(panel->dtype, columns, sweep->u, scalar);
    const double length = get(panel, sweep->u);
    set(panel, at(panel, job->beside, i, 0), length);
    set(panel, sweep->u, 1);
    if (fabs(first - length) >= LENGTH_MIN) {
        tsi_lapack_gemv(panel->dtype, 'N', rows, 1, -length / (first - length), sweep->a, panel->n,
                        sweep->u, 1, 1 / (first - length), sweep->w);
    } else if (get(panel, scalar) != 0) {
        tsi_lapack_gemv(panel->dtype, 'N', rows, columns, 1, sweep->a, panel->n, sweep->u, 1, 0,
                        sweep->w);
    }
    subtract_held(panel, panel->left, i, panel->right, i + 1, sweep->u, get(panel, scalar),
                  sweep->w);
    const int64_t bytes = (int64_t)tess_dtype_bytes(panel->dtype);
    tsi_kernel_copy(columns, 1, (size_t)bytes, at(panel, job->a, i, i + 1), panel->n * bytes, bytes,
                    sweep->u, bytes, bytes);
}

// The left factor gets v and w, the right one y and u.
static void
bidiagonal_step(struct panel *panel, int i)
{
    subtract_line(panel, panel->left, i, panel->right, i, at(panel, panel->job->a, i, i));
    const double scalar = reflect_column(panel, i, i, panel->job->diagonal);
    if (i + 1 == panel->n) {
        return;
    }
    struct tsi_sweep sweep = sweep_of(panel, i, i + 1);
    sweep.scalar = scalar;
    sweep.y = at(panel, panel->right, i + 1, panel->held);
    sweep.u = at(panel, panel->right, i + 1, panel->held + 1);
    subtract_held(panel, panel->right, i + 1, panel->left, i, sweep.v, 1, sweep.y);
    subtract_line(panel, panel->right, i + 1, panel->left, i, sweep.u);
    panel->sweep(&sweep);
    panel->held++;
    reflect_row(panel, i, &sweep);
    panel->held++;
}

// Applies the held updates from row and column `first` on. Of a symmetric matrix only strips that
// cover the lower triangle are updated.
static void
update_rest(const struct panel *panel, int first, bool is_symmetric)
{
    enum { STRIP = 96 };
    const int n = panel->n;
    const int width = is_symmetric ? STRIP : n;
    for (int j = first; j < n; j += width) {
        tsi_lapack_gemm(panel->dtype, "NT", n - j, n - j < width ? n - j : width, panel->held, -1,
                        at(panel, panel->left, j, 0), n, at(panel, panel->right, j, 0), n, 1,
                        at(panel, panel->job->a, j, j), n);
    }
}

static void
condense(const struct tsi_condense *job, bool is_symmetric)
{
    static_assert(4 * PANEL + 1 <= TSI_CONDENSE_WORK, "both factors and a vector fit");
    struct panel panel = {.job = job,
                          .dtype = job->dtype,
                          .n = job->n,
                          .left = job->work,
                          .sweep = TSI_CHOSEN(tsi_isa_sweep)};
    panel.right = at(&panel, panel.left, 0, 2 * PANEL);
    panel.spare = at(&panel, panel.right, 0, 2 * PANEL);
    for (int first = 0; first < job->n; first += PANEL) {
        memset(panel.left, 0, (size_t)(panel.spare - panel.left));
        panel.held = 0;
        for (int i = first; i < first + PANEL && i < job->n; i++) {
            (is_symmetric ? tridiagonal_step : bidiagonal_step)(&panel, i);
        }
        update_rest(&panel, first + PANEL, is_symmetric);
    }
}

void
tsi_condense_tridiagonal(const struct tsi_condense *job)
{
    if (tsi_dtype_part(job->dtype) == job->dtype) {
        condense(job, true);
    } else {
        tsi_lapack_hetrd(job->dtype, job->n, job->a, job->diagonal, job->beside, job->scalars[0],
                         job->work, TSI_CONDENSE_WORK * job->n);
    }
}

void
tsi_condense_bidiagonal(const struct tsi_condense *job)
{
    if (tsi_dtype_part(job->dtype) == job->dtype) {
        condense(job, false);
    } else {
        tsi_lapack_gebrd(job->dtype, job->n, job->a, job->diagonal, job->beside, job->scalars[0],
                         job->scalars[1], job->work, TSI_CONDENSE_WORK * job->n);
    }
}
