// SPDX-License-Identifier: Apache-2.0
//
// LAPACK works on copies in the workspace, which begin on 64 bytes: so its bits do not depend on
// where a chunk lies, and the loops of OpenBLAS that read a little ahead stay in our memory.

#include "engine/ops/linalg/dense_kernel.h"
#include "engine/base/number.h"
#include "engine/base/saturate.h"

#include <limits.h>
#include <math.h>
#include <string.h>

#include "engine/base/dtype.h"
#include "engine/kernel/blas.h"
#include "engine/ops/linalg/lapack_kernel.h"

enum { ALIGNMENT = 64, PIECES_MAX = 8, WORD_LETTERS = 4, PAIR_BYTES = 16, PAIR_BLOCK = 8 };

tess_dtype
tsi_dense_dtype(const char *form, int box, tess_dtype first)
{
    const char letter = form[WORD_LETTERS * box];
    if (letter == 'C') {
        return tsi_dtype_part(first) == TESS_F32 ? TESS_C64 : TESS_C128;
    }
    return letter == 'I' ? TESS_I64 : letter == 'R' ? tsi_dtype_part(first) : first;
}

int64_t
tsi_dense_match(struct tsi_dense_job *job)
{
    const tess_task *task = job->task;
    const char *form = ((const struct tsi_function_task *)task)->descriptor->form;
    int64_t sizes[CHAR_MAX + 1] = {['1'] = 1};
    int64_t stacked = 0;
    for (int i = 0; i < task->input_count + task->result_count; i++) {
        const char *word = form + WORD_LETTERS * i;
        const tess_box *box =
            i < task->input_count ? &task->inputs[i] : &task->results[i - task->input_count];
        if (box->ndim < 2 || box->count == 0 ||
            box->dtype != tsi_dense_dtype(form, i, job->dtype)) {
            return 0;
        }
        const int64_t *size = &box->size[box->ndim - 2];
        for (int a = 0; a < 2; a++) {
            int64_t *known = &sizes[(unsigned char)word[1 + a]];
            if (*known != 0 && *known != size[a]) {
                return 0;
            }
            *known = size[a];
        }
        const int64_t elements = size[0] * size[1];
        if (elements > TSI_DENSE_ELEMENTS_MAX || (i > 0 && box->count / elements != stacked)) {
            return 0;
        }
        stacked = box->count / elements;
        job->matrix[i] =
            (struct tsi_dense){box->data, box->dtype, (int)size[0], (int)size[1], (int)size[1]};
    }
    return stacked;
}

static struct tsi_dense_shape
shape_of(const tess_box *box)
{
    return (struct tsi_dense_shape){box->size[box->ndim - 2], box->size[box->ndim - 1]};
}

struct tsi_resources
tsi_dense_resources(const tess_task *task, tsi_dense_scratch *scratch)
{
    enum { PRODUCTS_A_NS = 16 };
    const tess_dtype dtype = task->inputs->dtype;
    const struct tsi_dense_shape input = shape_of(task->inputs);
    const int64_t count = scratch != NULL ? scratch(dtype, input, shape_of(task->results)) +
                                                input.rows + input.columns
                                          : 0;
    int64_t elements = task->results->count;
    for (int i = 0; i < task->input_count; i++) {
        elements = tsi_number_larger(elements, task->inputs[i].count);
    }
    const int64_t each_ns = 4 + tsi_number_smaller(input.rows, input.columns) / PRODUCTS_A_NS;
    return (struct tsi_resources){
        .workspace_bytes = (size_t)count * tess_dtype_bytes(dtype) + PIECES_MAX * ALIGNMENT,
        .cost_ns = tsi_saturate_multiply((uint64_t)elements, (uint64_t)each_ns),
        .uses_blas = true};
}

static tess_status
run_stack(struct tsi_dense_job *job, tsi_dense_kernel *kernel, size_t workspace_bytes,
          int64_t stacked)
{
    tess_task *task = job->task;
    if (!tsi_lapack_is_there()) {
        return task->fail(task, TESS_ELIMIT, "OpenBLAS with LAPACK cannot be loaded");
    }
    char *scratch = task->take(task, workspace_bytes);
    tess_status status = scratch != NULL ? TESS_OK : TESS_ENOMEM;
    for (int64_t k = 0; k < stacked && status == TESS_OK; k++) {
        job->scratch = scratch;
        status = task->is_cancelled(task) ? TESS_ECANCELLED : kernel(job);
        for (int i = 0; i < task->input_count + task->result_count; i++) {
            job->matrix[i].data = tsi_dense_at(job->matrix[i], job->matrix[i].rows, 0);
        }
    }
    return status;
}

tess_status
tsi_dense_run(tess_task *task, tsi_dense_kernel *kernel, tsi_dense_scratch *scratch)
{
    struct tsi_dense_job job = {.task = task, .dtype = task->inputs[0].dtype};
    const tess_dtype part = tsi_dtype_part(job.dtype);
    const int64_t stacked = tsi_dense_match(&job);
    if (stacked == 0 || (part != TESS_F32 && part != TESS_F64)) {
        return tsi_function_refuse(task);
    }
    tess_status status = tsi_blas_begin(((struct tsi_function_task *)task)->error);
    if (status == TESS_OK) {
        status =
            run_stack(&job, kernel, tsi_dense_resources(task, scratch).workspace_bytes, stacked);
        tsi_blas_end();
    }
    return status;
}

void *
tsi_dense_take(struct tsi_dense_job *job, int64_t count)
{
    void *piece = job->scratch;
    job->scratch +=
        ((size_t)count * tess_dtype_bytes(job->dtype) + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
    return piece;
}

char *
tsi_dense_at(struct tsi_dense x, int row, int column)
{
    return x.data + ((int64_t)row * x.step + column) * (int64_t)tess_dtype_bytes(x.dtype);
}

struct tsi_dense
tsi_dense_rows(struct tsi_dense x, int first, int count)
{
    x.data = tsi_dense_at(x, first, 0);
    x.rows = count;
    return x;
}

void
tsi_dense_copy(struct tsi_dense to, struct tsi_dense from)
{
    const size_t row_bytes = (size_t)to.columns * tess_dtype_bytes(to.dtype);
    if (to.step == to.columns && from.step == to.columns) {
        memcpy(to.data, from.data, (size_t)to.rows * row_bytes);
        return;
    }
    for (int i = 0; i < to.rows; i++) {
        memcpy(tsi_dense_at(to, i, 0), tsi_dense_at(from, i, 0), row_bytes);
    }
}

void
tsi_dense_clear_above(struct tsi_dense x)
{
    for (int i = 0; i < x.rows && i < x.columns; i++) {
        memset(tsi_dense_at(x, i, i + 1), 0,
               (size_t)(x.columns - i - 1) * tess_dtype_bytes(x.dtype));
    }
}

void
tsi_dense_clear_below(struct tsi_dense x)
{
    for (int i = 1; i < x.rows; i++) {
        memset(tsi_dense_at(x, i, 0), 0,
               (size_t)(i < x.columns ? i : x.columns) * tess_dtype_bytes(x.dtype));
    }
}

// to[i][j] = from[j][i].
static void
transpose(struct tsi_dense to, const char *from, int64_t from_step)
{
    const int64_t bytes = (int64_t)tess_dtype_bytes(to.dtype);
    if (bytes < PAIR_BYTES) {
        tsi_kernel_copy(to.rows, to.columns, (size_t)bytes, to.data, to.step * bytes, bytes, from,
                        bytes, from_step * bytes);
        return;
    }
    for (int64_t first = 0; first < to.rows; first += PAIR_BLOCK) {
        for (int64_t j = 0; j < to.columns; j++) {
            for (int64_t i = first; i < first + PAIR_BLOCK && i < to.rows; i++) {
                memcpy(to.data + (i * to.step + j) * PAIR_BYTES,
                       from + (j * from_step + i) * PAIR_BYTES, PAIR_BYTES);
            }
        }
    }
}

void
tsi_dense_to_columns(struct tsi_dense x, void *columns, int step)
{
    transpose((struct tsi_dense){columns, x.dtype, x.columns, x.rows, step}, x.data, x.step);
}

void
tsi_dense_from_columns(struct tsi_dense x, const void *columns, int step)
{
    transpose(x, columns, step);
}

void *
tsi_dense_take_columns(struct tsi_dense_job *job, struct tsi_dense x)
{
    void *columns = tsi_dense_take(job, (int64_t)x.rows * x.columns);
    tsi_dense_to_columns(x, columns, x.rows);
    return columns;
}

double
tsi_dense_magnitude(struct tsi_dense x, int row, int column)
{
    const void *at = tsi_dense_at(x, row, column);
    const float *narrow = at;
    const double *wide = at;
    switch (x.dtype) {
    case TESS_F32:
        return fabsf(narrow[0]);
    case TESS_C64:
        return hypot((double)narrow[0], (double)narrow[1]);
    case TESS_C128:
        return hypot(wide[0], wide[1]);
    default:
        return fabs(wide[0]);
    }
}

bool
tsi_dense_is_finite(struct tsi_dense x)
{
    const tess_dtype part = tsi_dtype_part(x.dtype);
    const int count = part == x.dtype ? x.columns : 2 * x.columns;
    for (int i = 0; i < x.rows; i++) {
        const void *row = tsi_dense_at(x, i, 0);
        for (int j = 0; j < count; j++) {
            if (!isfinite(part == TESS_F32 ? ((const float *)row)[j] : ((const double *)row)[j])) {
                return false;
            }
        }
    }
    return true;
}

void
tsi_dense_scale(tess_dtype part, void *x, int64_t count, int64_t step, double factor)
{
    for (int64_t i = 0; part == TESS_F32 && i < count; i += step) {
        ((float *)x)[i] = (float)(((float *)x)[i] * factor);
    }
    for (int64_t i = 0; part == TESS_F64 && i < count; i += step) {
        ((double *)x)[i] *= factor;
    }
}

double
tsi_dense_normalize(struct tsi_dense x)
{
    enum { EXPONENT_MAX = 1000 };
    const tess_dtype part = tsi_dtype_part(x.dtype);
    const int64_t count = (int64_t)x.rows * x.columns * (part == x.dtype ? 1 : 2);
    const void *data = x.data;
    double largest = 0;
    for (int64_t i = 0; i < count; i++) {
        const double magnitude =
            fabs(part == TESS_F32 ? ((const float *)data)[i] : ((const double *)data)[i]);
        largest = magnitude > largest ? magnitude : largest;
    }
    int exponent = 0;
    (void)frexp(largest, &exponent);
    exponent = (int)tsi_number_larger(tsi_number_smaller(exponent, EXPONENT_MAX), -EXPONENT_MAX);
    tsi_dense_scale(part, x.data, count, 1, ldexp(1, -exponent));
    return ldexp(1, exponent);
}

tess_status
tsi_dense_fail_infinite(tess_task *task)
{
    return task->fail(task, TESS_EINVAL, "the matrix is not finite");
}

tess_status
tsi_dense_converged(tess_task *task, int info)
{
    return info == 0
               ? TESS_OK
               : task->fail(task, TESS_EINVAL, "the matrix is such that LAPACK does not converge");
}
