// SPDX-License-Identifier: Apache-2.0
//
// The matrix product. Vectors and small, narrow or large matrices have loops of their own. Other
// products are made by OpenBLAS if it takes them, else by the loops of the table.

#include "engine/kernel/matmul.h"

#include "engine/base/number.h"
#include "engine/base/team.h"
#include "engine/base/threshold.h"
#include "engine/kernel/blas.h"
#include "engine/kernel/chosen.h"
#include "engine/kernel/matmul_large.h"

enum { NARROW_LENGTH_MIN = 256 };

// A matrix stored as a single row has no step; it gets the least that OpenBLAS takes.
static void
set_step_of_one_row(struct tsi_kernel_matrix *matrix, int64_t rows, int64_t columns)
{
    const int64_t stored_rows = matrix->transposed ? columns : rows;
    const int64_t stored_columns = matrix->transposed ? rows : columns;
    if (stored_rows == 1) {
        matrix->step = stored_columns;
    }
}

static bool
is_float(tess_dtype dtype)
{
    return dtype == TESS_F32 || dtype == TESS_F64;
}

tess_status
tsi_kernel_matmul_begin(tess_dtype dtype, struct tsi_error *error)
{
    return is_float(dtype) ? tsi_blas_begin(error) : TESS_OK;
}

void
tsi_kernel_matmul_end(tess_dtype dtype)
{
    if (is_float(dtype)) {
        tsi_blas_end();
    }
}

// Our loops for small and narrow products fuse each multiplication with its addition, as OpenBLAS
// does. That is slow on a processor that has no instruction for it.
static bool
can_fuse(void)
{
#if defined(__x86_64__)
    return __builtin_cpu_supports("fma");
#else
    return true;
#endif
}

static bool
is_small(const struct tsi_kernel_stack *stack)
{
    return stack->n <= TSI_MATMUL_SMALL_MAX && stack->k <= TSI_MATMUL_SMALL_MAX && stack->k > 0 &&
           tess_dtype_bytes(stack->dtype) >= sizeof(uint32_t) &&
           (!is_float(stack->dtype) || can_fuse());
}

static bool
is_narrow(const struct tsi_kernel_stack *stack)
{
    return is_float(stack->dtype) && can_fuse() && stack->n <= TSI_MATMUL_NARROW_MAX &&
           stack->k > 0 && tsi_number_smaller(stack->m, stack->k) <= TSI_MATMUL_NARROW_MAX &&
           tsi_number_larger(stack->m, stack->k) >= NARROW_LENGTH_MIN;
}

static bool
is_wide(const struct tsi_kernel_stack *stack)
{
    enum { LENGTH_MIN = 256, DEPTH_MIN = 32 };
    return is_float(stack->dtype) && can_fuse() && stack->k >= DEPTH_MIN &&
           tsi_number_smaller(stack->m, stack->n) <= TSI_MATMUL_FEW_MAX &&
           tsi_number_larger(stack->m, stack->n) >= LENGTH_MIN &&
           (stack->m > stack->n ? stack->a.transposed : !stack->b.transposed);
}

void
tsi_kernel_matmul_mirror(const struct tsi_kernel_stack *one)
{
    const int64_t n = one->n;
    const int64_t bytes = (int64_t)tess_dtype_bytes(one->dtype);
    const int64_t step = n * bytes;
    // Each split point of a binary tree over the diagonal mirrors the block between its halves.
    for (int64_t i = 1; i < n; i++) {
        const int64_t half = i & -i;
        char *corner = (char *)one->c + i * (step + bytes);
        tsi_kernel_copy(half, half < n - i ? half : n - i, (size_t)bytes, corner - half * step,
                        step, bytes, corner - half * bytes, bytes, step);
    }
}

static tess_status
multiply_each(struct tsi_kernel_stack one, struct tsi_error *error)
{
    tess_status status = TESS_OK;
    const int64_t c_bytes = one.m * one.n * (int64_t)tess_dtype_bytes(one.dtype);
    const char *const a = one.a.data;
    const char *const b = one.b.data;
    char *const c = one.c;
    set_step_of_one_row(&one.a, one.m, one.k);
    set_step_of_one_row(&one.b, one.k, one.n);
    for (int64_t i = 0; i < one.count && status == TESS_OK; i++) {
        one.a.data = a + i * one.a_stride_bytes;
        one.b.data = b + i * one.b_stride_bytes;
        one.c = c + i * c_bytes;
        if (is_narrow(&one)) {
            TSI_CHOSEN(tsi_isa_matmul_narrow)(&one);
        } else if (is_wide(&one)) {
            TSI_CHOSEN(tsi_isa_matmul_wide)(&one);
        } else if (is_float(one.dtype) && tsi_matmul_large_takes(&one)) {
            status = tsi_matmul_large(&one, error);
        } else if (!is_float(one.dtype) || one.k == 0 || !tsi_blas_multiply(&one)) {
            tsi_kernel()->product[one.dtype](one.m, one.n, one.k, &one.a, &one.b, one.add, one.c);
        }
    }
    return status;
}

static tess_status
multiply(const struct tsi_kernel_stack *stack, struct tsi_error *error)
{
    // The last rows of a longer product with a vector are added like the earlier ones.
    const bool has_vector = is_float(stack->dtype) && (stack->m == 1 || stack->n == 1);
    if (is_small(stack) && !(has_vector && stack->add)) {
        TSI_CHOSEN(tsi_isa_matmul_small)(stack);
    } else if (has_vector && stack->dtype == TESS_F32) {
        TSI_CHOSEN(tsi_isa_matmul_vector_f32)(stack);
    } else if (has_vector) {
        TSI_CHOSEN(tsi_isa_matmul_vector_f64)(stack);
    } else {
        return multiply_each(*stack, error);
    }
    return TESS_OK;
}

// One product in parts of its rows, or of its columns if it has only one row.
struct division {
    const struct tsi_kernel_stack *one;
    int64_t count;
};

enum { PART_UNIT = 16 };

// The least length of a part that is computed with the same bits as the whole; 0 if there is none.
static int64_t
least_part(const struct tsi_kernel_stack *one)
{
    if (!is_float(one->dtype) || one->m == 1 || one->n == 1) {
        return (int64_t)2 * PART_UNIT;
    }
    return is_narrow(one) ? NARROW_LENGTH_MIN + PART_UNIT : 0;
}

static tess_status
multiply_part(void *context, int64_t index, struct tsi_error *error)
{
    const struct division *division = context;
    struct tsi_kernel_stack part = *division->one;
    const bool has_rows = part.m > 1;
    const int64_t bytes = (int64_t)tess_dtype_bytes(part.dtype);
    int64_t *length = has_rows ? &part.m : &part.n;
    struct tsi_kernel_matrix *matrix = has_rows ? &part.a : &part.b;
    const int64_t first = tsi_team_border(*length, PART_UNIT, index, division->count);
    matrix->data = (const char *)matrix->data +
                   first * (matrix->transposed == has_rows ? 1 : matrix->step) * bytes;
    part.c = (char *)part.c + first * (has_rows ? part.n : 1) * bytes;
    part.whole_length = tsi_number_larger(part.whole_length, *length);
    part.is_symmetric = false;
    *length = tsi_team_border(*length, PART_UNIT, index + 1, division->count) - first;
    return multiply(&part, error);
}

tess_status
tsi_kernel_matmul_stack(const struct tsi_kernel_stack *stack, struct tsi_error *error)
{
    enum { PART_ELEMENTS_MIN = 1 << 17, PRODUCTS_OF_ELEMENT = 16 };
    if (stack->m <= 0 || stack->n <= 0) {
        return TESS_OK;
    }
    const int64_t length = stack->m > 1 ? stack->m : stack->n;
    const int64_t most = length * stack->k *
                         (stack->m > 1 ? 1 + stack->n / PRODUCTS_OF_ELEMENT : 1) /
                         tsi_threshold(PART_ELEMENTS_MIN);
    const int64_t least = most > 1 && stack->count == 1 ? least_part(stack) : 0;
    if (least == 0 || length < 2 * least) {
        return multiply(stack, error);
    }
    struct division division = {
        stack, tsi_number_smaller(tsi_number_smaller(most, length / least), tsi_team_portion())};
    return tsi_team_for(division.count, multiply_part, &division, error);
}
