// SPDX-License-Identifier: Apache-2.0
//
// Functions whose boxes are stacks of matrices, as many in each. Such a function is written for one
// matrix of each box; checks, workspace and the walk through the stack are here.

#ifndef TSI_OPS_LINALG_DENSE_KERNEL_H
#define TSI_OPS_LINALG_DENSE_KERNEL_H

#include "engine/function/function.h"

enum { TSI_DENSE_BOXES_MAX = 4 };

// A matrix row by row, `step` elements apart. To Fortran it is its own transpose.
struct tsi_dense {
    char *data;
    tess_dtype dtype;
    int rows;
    int columns;
    int step;
};

// One matrix of each input, then of each result. None is empty.
struct tsi_dense_job {
    tess_task *task;
    tess_dtype dtype; // of the first
    struct tsi_dense matrix[TSI_DENSE_BOXES_MAX];
    char *scratch;
};

struct tsi_dense_shape {
    int64_t rows;
    int64_t columns;
};

// The `form` of its descriptor has a word of three letters for each box: its type (T, the floating
// type of the first; R, the type of its parts; C, the complex type of those; I, int64), its rows
// and its columns. Equal letters are equal sizes.
typedef tess_status tsi_dense_kernel(struct tsi_dense_job *job);

// The elements that a kernel takes at most if the first input and the first result are no larger
// than these.
typedef int64_t tsi_dense_scratch(tess_dtype dtype, struct tsi_dense_shape input,
                                  struct tsi_dense_shape result);

// Defines the kernel and the resources of the primitive dense_NAME. `scratch` may be NULL.
#define TSI_DENSE_FUNCTION(name, kernel, scratch)                                                  \
    tess_status tsi_function_dense_##name(tess_task *task)                                         \
    {                                                                                              \
        return tsi_dense_run(task, kernel, scratch);                                               \
    }                                                                                              \
    struct tsi_resources tsi_resources_dense_##name(const tess_task *task)                         \
    {                                                                                              \
        return tsi_dense_resources(task, scratch);                                                 \
    }

// Elements of one matrix, so that LAPACK can count its workspace in 32 bits.
#define TSI_DENSE_ELEMENTS_MAX ((int64_t)1 << 28)

tess_status tsi_dense_run(tess_task *task, tsi_dense_kernel *kernel, tsi_dense_scratch *scratch);
struct tsi_resources tsi_dense_resources(const tess_task *task, tsi_dense_scratch *scratch);
tess_dtype tsi_dense_dtype(const char *form, int box, tess_dtype first);

// Sets the first matrices of the job. Returns how many each box has, or 0 if they break the form.
int64_t tsi_dense_match(struct tsi_dense_job *job);

// `count` elements of the scratch, eight times at most.
void *tsi_dense_take(struct tsi_dense_job *job, int64_t count);

// The rows that tsi_dense_qr adds to a matrix of so many columns.
int64_t tsi_dense_qr_rows(int64_t columns);

// The columns that tsi_dense_rotate keeps its notes in, behind those of the matrix.
enum { TSI_DENSE_NOTES = 2 };

char *tsi_dense_at(struct tsi_dense x, int row, int column);
struct tsi_dense tsi_dense_rows(struct tsi_dense x, int first, int count);
void tsi_dense_copy(struct tsi_dense to, struct tsi_dense from);
void tsi_dense_clear_above(struct tsi_dense x);
void tsi_dense_clear_below(struct tsi_dense x);

// Between `x` and memory that has it column by column, `step` elements apart.
void tsi_dense_to_columns(struct tsi_dense x, void *columns, int step);
void tsi_dense_from_columns(struct tsi_dense x, const void *columns, int step);

// `x` column by column in the scratch.
void *tsi_dense_take_columns(struct tsi_dense_job *job, struct tsi_dense x);

// An element of a real matrix.
static inline double
tsi_dense_get(struct tsi_dense x, int row, int column)
{
    const void *data = x.data;
    const int64_t at = (int64_t)row * x.step + column;
    return x.dtype == TESS_F32 ? ((const float *)data)[at] : ((const double *)data)[at];
}

static inline void
tsi_dense_set(struct tsi_dense x, int row, int column, double value)
{
    void *data = x.data;
    const int64_t at = (int64_t)row * x.step + column;
    if (x.dtype == TESS_F32) {
        ((float *)data)[at] = (float)value;
    } else {
        ((double *)data)[at] = value;
    }
}

// Multiplies every `step`-th of `count` real numbers.
void tsi_dense_scale(tess_dtype part, void *x, int64_t count, int64_t step, double factor);

// Divides a matrix without gaps by a power of two near its largest magnitude, and returns that
// power.
double tsi_dense_normalize(struct tsi_dense x);

// The magnitude of an element.
double tsi_dense_magnitude(struct tsi_dense x, int row, int column);
bool tsi_dense_is_finite(struct tsi_dense x);

// Fail with TESS_EINVAL: always, and if the INFO of an iteration of LAPACK is not 0.
tess_status tsi_dense_fail_infinite(tess_task *task);
tess_status tsi_dense_converged(tess_task *task, int info);

#endif
