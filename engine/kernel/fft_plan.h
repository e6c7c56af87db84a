// SPDX-License-Identifier: Apache-2.0
//
// How a transform is made: what fft.c prepares for the loops of isa_fft.h. Tables and buffers are
// complex numbers of the transform's precision, in its workspace.

#ifndef TSI_KERNEL_FFT_PLAN_H
#define TSI_KERNEL_FFT_PLAN_H

#include "engine/kernel/fft.h"

enum {
    // Lines up to this length are transformed side by side, one in each lane of a register.
    TSI_FFT_SHORT_MAX = 8192,
    TSI_FFT_PASSES_MAX = 13,
    // A butterfly costs as much an element as it has legs; beyond these a chirp is cheaper.
    TSI_FFT_RADIX_MAX = 127,
    // Of neighbouring lines so much is fetched at once: some lines of the cache.
    TSI_FFT_ACROSS_BYTES = 256,
    // Registers between the buffers of such lines, lest they meet in one set of the cache.
    TSI_FFT_GAP = 4,
    // Neighbouring lines of a split that have one of the two factors of their twiddles in common.
    TSI_FFT_KIN = 16,
};

enum tsi_fft_way {
    TSI_FFT_SHORT, // passes of butterflies
    TSI_FFT_SPLIT, // as a matrix: its columns, twiddles, its rows
    TSI_FFT_CHIRP, // as a convolution of a longer length (Bluestein)
};

struct tsi_fft_pass {
    int radix;
    void *roots;    // of order `radix`
    void *twiddles; // radix − 1 for each butterfly
};

// A forward transform of complex numbers.
struct tsi_fft_plan {
    enum tsi_fft_way way;
    int64_t length;
    void *buffer;
    // SHORT.
    int pass_count;
    struct tsi_fft_pass pass[TSI_FFT_PASSES_MAX];
    uint16_t *places; // of each element of the result after the passes
    // SPLIT. Element k of column j is multiplied by fine[j % KIN][k] and coarse[j / KIN][k].
    struct tsi_fft_plan *columns;
    struct tsi_fft_plan *rows;
    void *fine;
    void *coarse;
    // CHIRP.
    struct tsi_fft_plan *longer;
    int64_t group; // lines in the buffer
    void *chirp;
    void *filter; // the conjugate chirp, around 0; transformed by its first user
    bool has_filter;
};

// The tables and buffers of one thread.
struct tsi_fft_work {
    struct tsi_fft fft;
    int64_t inner;
    struct tsi_fft_plan *plan; // of half the length where that is even and the numbers are real
    // Of real numbers, and of long complex lines that lie side by side.
    int64_t group; // lines in the buffer, which has one element more for each than the plan
    void *buffer;
    void *roots; // of the order of the length, up to a quarter of it
};

typedef void tsi_fft_loops(const struct tsi_fft_work *work, int64_t first, int64_t end,
                           const void *in, void *out);
tsi_fft_loops tsi_isa_fft_f32_baseline, tsi_isa_fft_f32_avx2, tsi_isa_fft_f32_avx512;
tsi_fft_loops tsi_isa_fft_f64_baseline, tsi_isa_fft_f64_avx2, tsi_isa_fft_f64_avx512;

#endif
