// SPDX-License-Identifier: Apache-2.0
//
// The matrix product. Vectors and small or narrow matrices have loops of their own. Other
// products are made by OpenBLAS if it takes them, else by the loops of the table.

#include "engine/kernel/matmul.h"

#include "engine/base/number.h"
#include "engine/kernel/blas.h"
#include "engine/kernel/chosen.h"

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
    enum { LONG_MIN_SIZE = 256 };
    return is_float(stack->dtype) && can_fuse() && stack->n <= TSI_MATMUL_NARROW_MAX &&
           stack->k > 0 && tsi_number_smaller(stack->m, stack->k) <= TSI_MATMUL_NARROW_MAX &&
           tsi_number_larger(stack->m, stack->k) >= LONG_MIN_SIZE;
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

static void
multiply_each(struct tsi_kernel_stack one)
{
    const int64_t c_bytes = one.m * one.n * (int64_t)tess_dtype_bytes(one.dtype);
    const char *const a = one.a.data;
    const char *const b = one.b.data;
    char *const c = one.c;
    set_step_of_one_row(&one.a, one.m, one.k);
    set_step_of_one_row(&one.b, one.k, one.n);
    for (int64_t i = 0; i < one.count; i++) {
        one.a.data = a + i * one.a_stride_bytes;
        one.b.data = b + i * one.b_stride_bytes;
        one.c = c + i * c_bytes;
        if (is_narrow(&one)) {
            TSI_CHOSEN(tsi_isa_matmul_narrow)(&one);
        } else if (is_wide(&one)) {
            TSI_CHOSEN(tsi_isa_matmul_wide)(&one);
        } else if (!is_float(one.dtype) || one.k == 0 || !tsi_blas_multiply(&one)) {
            tsi_kernel()->product[one.dtype](one.m, one.n, one.k, &one.a, &one.b, one.add, one.c);
        }
    }
}

void
tsi_kernel_matmul_stack(const struct tsi_kernel_stack *stack)
{
    if (stack->m <= 0 || stack->n <= 0) {
        return;
    }
    // The last rows of a longer product with a vector are added like the earlier ones.
    const bool has_vector = is_float(stack->dtype) && (stack->m == 1 || stack->n == 1);
    if (is_small(stack) && !(has_vector && stack->add)) {
        TSI_CHOSEN(tsi_isa_matmul_small)(stack);
    } else if (has_vector && stack->dtype == TESS_F32) {
        TSI_CHOSEN(tsi_isa_matmul_vector_f32)(stack);
    } else if (has_vector) {
        TSI_CHOSEN(tsi_isa_matmul_vector_f64)(stack);
    } else {
        multiply_each(*stack);
    }
}

void
tsi_kernel_matmul(tess_dtype dtype, int64_t m, int64_t n, int64_t k, struct tsi_kernel_matrix a,
                  struct tsi_kernel_matrix b, bool add, void *c)
{
    tsi_kernel_matmul_stack(&(struct tsi_kernel_stack){
        .dtype = dtype, .count = 1, .m = m, .n = n, .k = k, .a = a, .b = b, .add = add, .c = c});
}
