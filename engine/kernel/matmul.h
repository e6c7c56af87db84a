// SPDX-License-Identifier: Apache-2.0
//
// Stacks of matrix products of every dtype. Some products of floats use OpenBLAS, which may need
// room first, and whose bits depend on the processor.

#ifndef TSI_KERNEL_MATMUL_H
#define TSI_KERNEL_MATMUL_H

#include "engine/base/error.h"
#include "engine/kernel/kernel.h"

// To be called before products of `dtype`, on the thread that makes them. Fails with TESS_ENOMEM;
// then there is nothing to end.
tess_status tsi_kernel_matmul_begin(tess_dtype dtype, struct tsi_error *error);
void tsi_kernel_matmul_end(tess_dtype dtype);

// `count` products with the arguments of a tsi_kernel_product. The results follow each other in
// `c`.
struct tsi_kernel_stack {
    tess_dtype dtype;
    int64_t count;
    int64_t m;
    int64_t n;
    int64_t k;
    struct tsi_kernel_matrix a;
    struct tsi_kernel_matrix b;
    int64_t a_stride_bytes; // from one matrix to the next
    int64_t b_stride_bytes;
    int64_t whole_length; // of a vector result of which this is a chunk; 0 if it is whole
    bool add;
    bool is_symmetric; // b is the transpose of a, and what is added to is symmetric
    bool is_mirrored;  // the matrix beside a vector is summed as if it had the other layout
    void *c;
};

typedef void tsi_kernel_stack_loop(const struct tsi_kernel_stack *stack);

// Computes a stack, with the idle threads of the caller's team. Fails with TESS_ENOMEM.
tess_status tsi_kernel_matmul_stack(const struct tsi_kernel_stack *stack, struct tsi_error *error);

// Copies the lower triangle of one square result to the upper one.
tsi_kernel_stack_loop tsi_kernel_matmul_mirror;

// For floats, where m or n is 1.
tsi_kernel_stack_loop tsi_isa_matmul_vector_f32_baseline, tsi_isa_matmul_vector_f32_avx2,
    tsi_isa_matmul_vector_f32_avx512;
tsi_kernel_stack_loop tsi_isa_matmul_vector_f64_baseline, tsi_isa_matmul_vector_f64_avx2,
    tsi_isa_matmul_vector_f64_avx512;

// For elements of 4 or 8 bytes, where n and k are from 1 to TSI_MATMUL_SMALL_MAX.
enum { TSI_MATMUL_SMALL_MAX = 4 };
tsi_kernel_stack_loop tsi_isa_matmul_small_baseline, tsi_isa_matmul_small_avx2,
    tsi_isa_matmul_small_avx512;

// For one product of floats, where n and one of m and k are from 1 to TSI_MATMUL_NARROW_MAX.
enum { TSI_MATMUL_NARROW_MAX = 64 };
tsi_kernel_stack_loop tsi_isa_matmul_narrow_baseline, tsi_isa_matmul_narrow_avx2,
    tsi_isa_matmul_narrow_avx512;

// For one product of floats, where m or n is at most TSI_MATMUL_FEW_MAX, and the other is above
// TSI_MATMUL_NARROW_MAX and is the dense axis of its matrix.
enum { TSI_MATMUL_FEW_MAX = 12 };
tsi_kernel_stack_loop tsi_isa_matmul_wide_baseline, tsi_isa_matmul_wide_avx2,
    tsi_isa_matmul_wide_avx512;

#endif
