// SPDX-License-Identifier: Apache-2.0
//
// Discrete Fourier transforms of any length on lines in memory. This is all that the engine knows
// of them, so another library could stand behind it.
//
// The bits of a line's transform follow from the line alone: not from its neighbours, how it lies
// in memory, or the instruction set.

#ifndef TSI_KERNEL_FFT_H
#define TSI_KERNEL_FFT_H

#include <stddef.h>
#include <stdint.h>

#include "tessera/dtype.h"

// The transform of real numbers is its first length/2 + 1 elements, and so is what the inverse
// takes.
struct tsi_fft {
    tess_dtype part; // TESS_F32 or TESS_F64
    int64_t length;  // at least 1
    bool is_real;
    bool is_inverse;
    double scale; // of the result
};

// Enough for any call with at most this `inner`.
size_t tsi_fft_workspace_bytes(const struct tsi_fft *fft, int64_t inner);

struct tsi_fft_work;

// Makes the tables for the middle axis of outer × … × inner elements in C order. `workspace` begins
// on 64 bytes, and holds everything that `work` (fft_plan.h) refers to.
void tsi_fft_prepare(struct tsi_fft_work *work, const struct tsi_fft *fft, int64_t inner,
                     void *workspace);

// Transforms the lines from `first` to below `end`. Line (o, i) has the number o·inner + i.
void tsi_fft_run(const struct tsi_fft_work *work, int64_t first, int64_t end, const void *in,
                 void *out);

// The least length from `length` on whose factors are 2, 3 and 5.
int64_t tsi_fft_fast_length(int64_t length);

// The greatest factor of `length` that is at most its square root.
int64_t tsi_fft_middle_factor(int64_t length);

// exp(−2πi·k/n) for 0 <= k < n < 2^60, with the same bits on every processor.
struct tsi_fft_root {
    double real;
    double imaginary;
};
struct tsi_fft_root tsi_fft_root(int64_t k, int64_t n);

// a·b modulo n, of numbers that are not negative.
int64_t tsi_fft_product_modulo(int64_t a, int64_t b, int64_t n);

#endif
