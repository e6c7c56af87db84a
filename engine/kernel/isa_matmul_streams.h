// SPDX-License-Identifier: Apache-2.0
//
// The loops of a matrix times a vector, in float32 if TSI_MATMUL_SINGLE is defined.
//
// The matrix is read once, in place, as several streams: the processor
// prefetches each of them. Sums are kept in 64 bytes of lanes on every instruction set and are cut
// into blocks, so their bits depend on neither the set nor the addresses. Short rows have loops of
// constant length, which keep the vector or the sums in registers.

#ifndef TSI_KERNEL_ISA_MATMUL_STREAMS_H
#define TSI_KERNEL_ISA_MATMUL_STREAMS_H

#include <string.h>

#include "engine/base/number.h"
#include "engine/kernel/isa.h"
#include "engine/kernel/matmul.h"

#if defined(TSI_ISA_avx512) || defined(TSI_ISA_avx2)
#include <immintrin.h>
#endif

#ifdef TSI_MATMUL_SINGLE
typedef float real;
#else
typedef double real;
#endif
typedef real lanes __attribute__((vector_size(TSI_VECTOR_BYTES), aligned(sizeof(real)), may_alias));

enum {
    STREAMS = 8,
    LINE_BYTES = 64,
    PARTS = LINE_BYTES / TSI_VECTOR_BYTES,
    WIDTH = TSI_VECTOR_BYTES / sizeof(real),
    LINE = PARTS * WIDTH,
    // Rows whose sums fit in the registers.
    ROWS = STREAMS / PARTS,
    AHEAD_BYTES = 2048,
    // Intel's processors prefetch a run of this length faster than they execute requests to do so.
    LONG_RUN_BYTES = 4096,
    // Elements of a row whose sum is formed before it is added to the result.
    SPAN = 2048,
    // The longest columns of which a block has more than STREAMS.
    HEIGHT = 8192 / sizeof(real),
    // Columns of each stream whose sum is formed before it is added to the result.
    DEPTH = 64,
    // The most registers that hold the sums of short columns.
    HELD_MAX = 4,
};

#define INLINE static inline __attribute__((always_inline))
#define SUM_OF_STREAMS(t)                                                                          \
    ((((t)[0] + (t)[4]) + ((t)[2] + (t)[6])) + (((t)[1] + (t)[5]) + ((t)[3] + (t)[7])))

// y += a·x for a matrix of `m` rows and `k` columns. Steps are in elements.
struct product {
    int64_t m;
    int64_t k;
    const real *a;
    int64_t step; // between the rows or the columns of `a`, whichever are dense
    const real *x;
    int64_t x_step;
    real *y;
};

// The address may lie beyond the matrix, so it is formed as a number.
INLINE void
prefetch(const void *at, int64_t ahead_bytes)
{
    if (ahead_bytes != 0) {
        __builtin_prefetch((const void *)((uintptr_t)at + (uintptr_t)ahead_bytes), 0, 2); // NOLINT
    }
}

// The bytes to prefetch ahead, in a matrix of which runs of `length` elements are read, `step`
// apart; 0 if that is left to the processor.
INLINE int64_t
choose_ahead(int64_t length, int64_t step)
{
    const int64_t bytes = length * (int64_t)sizeof(real);
    if (step <= length || length > SPAN ||
        (bytes >= LONG_RUN_BYTES && !tsi_kernel_prefers_one_stream())) {
        return 0;
    }
    return (AHEAD_BYTES / bytes + 1) * step * (int64_t)sizeof(real);
}

// The first `count` elements at `from`, followed by zeros. No other element is accessed.
INLINE lanes
load_first(const real *from, int64_t count)
{
    const int words = (int)tsi_number_smaller(count, WIDTH) * (TSI_VECTOR_BYTES / 4 / WIDTH);
#if defined(TSI_ISA_avx512)
    return (lanes)_mm512_maskz_loadu_ps((__mmask16)((1U << words) - 1), from);
#elif defined(TSI_ISA_avx2)
    const __m256i index = _mm256_setr_epi32(0, 1, 2, 3, 4, 5, 6, 7);
    return (lanes)_mm256_maskload_ps((const void *)from,
                                     _mm256_cmpgt_epi32(_mm256_set1_epi32(words), index));
#else
    lanes some = {0};
    for (int i = 0; i < WIDTH; i++) {
        some[i] = i * (int)sizeof(real) < 4 * words ? from[i] : 0;
    }
    return some;
#endif
}

// Adds the upper half of the lanes to the lower half until one is left.
INLINE real
total(const lanes sums[PARTS])
{
    typedef real quarter __attribute__((vector_size(LINE_BYTES / 4)));
#if TSI_VECTOR_BYTES == 16
    const quarter last = (sums[0] + sums[2]) + (sums[1] + sums[3]);
#else
    typedef real half __attribute__((vector_size(LINE_BYTES / 2)));
    typedef double words __attribute__((vector_size(TSI_VECTOR_BYTES)));
#if TSI_VECTOR_BYTES == 32
    const half both = sums[0] + sums[1];
    const words x = (words)both;
#else
    typedef double half_words __attribute__((vector_size(LINE_BYTES / 2)));
    const words all = (words)sums[0];
    const half_words x = (half_words)((half)__builtin_shufflevector(all, all, 0, 1, 2, 3) +
                                      (half)__builtin_shufflevector(all, all, 4, 5, 6, 7));
#endif
    const quarter last =
        (quarter)__builtin_shufflevector(x, x, 0, 1) + (quarter)__builtin_shufflevector(x, x, 2, 3);
#endif
#ifdef TSI_MATMUL_SINGLE
    const quarter pair = last + __builtin_shufflevector(last, last, 2, 3, 2, 3);
    return pair[0] + pair[1];
#else
    return last[0] + last[1];
#endif
}

// Multiplies `rows` dense rows, which are `apart` rows apart and have `lines` whole lines and
// `rest` more elements, by a dense vector.
INLINE void
add_dots(int rows, int64_t apart, int64_t lines, int64_t rest, const real *a, int64_t step,
         const real *restrict x, real *restrict y, int64_t ahead_bytes)
{
    lanes sums[ROWS][PARTS];
    for (int i = 0; i < rows * PARTS; i++) {
        sums[i / PARTS][i % PARTS] = -(lanes){0}; // the compiler may omit an addition to −0
    }
    for (int64_t l = 0; l < lines; l++, a += LINE, x += LINE) {
        TSI_UNROLL
        for (int r = 0; r < rows; r++) {
            const lanes *from = (const lanes *)(a + r * apart * step);
            prefetch(from, ahead_bytes);
            TSI_UNROLL
            for (int p = 0; p < PARTS; p++) {
                sums[r][p] += from[p] * ((const lanes *)x)[p];
            }
        }
    }
    TSI_UNROLL
    for (int p = 0; p < PARTS; p++) {
        const int64_t count = rest - p * WIDTH;
        if (count > 0) {
            const lanes factor = load_first(x + p * WIDTH, count);
            TSI_UNROLL
            for (int r = 0; r < rows; r++) {
                sums[r][p] += load_first(a + r * apart * step + p * WIDTH, count) * factor;
            }
        }
    }
    TSI_UNROLL
    for (int r = 0; r < rows; r++) {
        y[r * apart] += total(sums[r]);
    }
}

INLINE void
add_short_rows(struct product p, int64_t lines)
{
    const int64_t apart = p.m / ROWS;
    for (int64_t i = 0; i < apart; i++) {
        add_dots(ROWS, apart, lines, p.k % LINE, p.a + i * p.step, p.step, p.x, p.y + i, 0);
    }
}

// The rows from `first` to `end`, each together with those of the other streams.
INLINE void
add_long_rows(struct product p, int rows, int64_t first, int64_t end, int64_t ahead_bytes)
{
    for (int64_t i = first; i < end; i++) {
        for (int64_t l = 0; l < p.k; l += SPAN) {
            const int64_t count = tsi_number_smaller(p.k - l, SPAN);
            add_dots(rows, p.m / ROWS, count / LINE, count % LINE, p.a + i * p.step + l, p.step,
                     p.x + l, p.y + i, ahead_bytes);
        }
    }
}

static inline void
add_dense_rows(struct product p)
{
    const int64_t ahead_bytes = choose_ahead(p.k, p.step);
    if (ahead_bytes != 0) {
        add_long_rows(p, ROWS, 0, p.m / ROWS, ahead_bytes);
    } else if (p.k < LINE) {
        add_short_rows(p, 0);
    } else if (p.k < 2 * LINE) {
        add_short_rows(p, 1);
    } else if (p.k < 3 * LINE) {
        add_short_rows(p, 2);
    } else if (p.k <= SPAN) {
        add_short_rows(p, p.k / LINE);
    } else {
        add_long_rows(p, ROWS, 0, p.m / ROWS, 0);
    }
    add_long_rows(p, 1, p.m - p.m % ROWS, p.m, AHEAD_BYTES);
}

INLINE const real *
make_dense(const real *x, int64_t step, int64_t count, real *buffer)
{
    for (int64_t i = 0; step != 1 && i < count; i++) {
        buffer[i] = x[i * step];
    }
    return step == 1 ? x : buffer;
}

// The matrix has dense rows, or is one row whose elements are `a_step` apart.
static inline void
add_rows(struct product p, int64_t a_step)
{
    enum { CACHED_MAX = 16 * SPAN }; // elements of the vector that stay in the cache between rows
    real buffers[2][SPAN];
    const int64_t most = p.x_step == 1 && a_step == 1 ? CACHED_MAX : SPAN;
    for (int64_t l = 0; l < p.k; l += most) {
        struct product part = p;
        part.k = tsi_number_smaller(p.k - l, most);
        part.x = make_dense(p.x + l * p.x_step, p.x_step, part.k, buffers[0]);
        part.a = make_dense(p.a + l * a_step, a_step, part.k, buffers[1]);
        add_dense_rows(part);
    }
}

// The weighted sum of `count` elements of each stream.
INLINE lanes
sum_streams(const real *a, int64_t step, const real *weights, int64_t count, int64_t ahead_bytes)
{
    lanes t[STREAMS];
    TSI_UNROLL
    for (int s = 0; s < STREAMS; s++) {
        const real *from = a + s * step;
        prefetch(from, ahead_bytes);
        t[s] = (count == WIDTH ? *(const lanes *)from : load_first(from, count)) * weights[s];
    }
    return SUM_OF_STREAMS(t);
}

// A column fills `whole` registers, and perhaps a part of another. `sums` has room for them, or
// is the result itself if each stream is one column.
INLINE void
add_streams(struct product p, int64_t whole, lanes *sums, int64_t ahead_bytes)
{
    const int64_t held = sums == (lanes *)p.y ? 0 : whole;
    const int64_t apart = p.k / STREAMS;
    const int64_t rest = (int64_t)((uint64_t)p.m % WIDTH);
    for (int64_t first = 0; first < apart; first += DEPTH) {
        lanes last = {0};
        for (int64_t i = 0; i < held; i++) {
            sums[i] = last;
        }
        for (int64_t l = first; l < tsi_number_smaller(first + DEPTH, apart); l++) {
            const real *a = p.a + l * p.step;
            real weights[STREAMS];
            for (int s = 0; s < STREAMS; s++) {
                weights[s] = p.x[(l + s * apart) * p.x_step];
            }
            for (int64_t i = 0; i < whole; i++, a += WIDTH) {
                sums[i] += sum_streams(a, apart * p.step, weights, WIDTH, ahead_bytes);
            }
            if (rest > 0) {
                last += sum_streams(a, apart * p.step, weights, rest, 0);
            }
        }
        for (int64_t i = 0; i < held; i++) {
            ((lanes *)p.y)[i] += sums[i];
        }
        const lanes tail = last;
        for (int64_t i = 0; i < rest; i++) {
            p.y[whole * WIDTH + i] += tail[i];
        }
    }
}

INLINE void
add_short_columns(struct product p, int64_t whole)
{
    lanes sums[HELD_MAX];
    add_streams(p, whole, sums, 0);
}

// The matrix is one block of dense columns (tsi_product_block_rows()).
static inline void
add_columns(struct product p)
{
    alignas(LINE_BYTES) lanes room[HEIGHT / WIDTH];
    const bool is_shallow = p.k < 2 * STREAMS;
    lanes *sums = is_shallow ? (lanes *)p.y : room;
    // A stream of few columns goes on in the next block.
    int64_t ahead_bytes = choose_ahead(p.m, p.step);
    if (is_shallow && p.step == p.m && p.m * (int64_t)sizeof(real) < LONG_RUN_BYTES) {
        ahead_bytes = p.m * (int64_t)sizeof(real);
    }
    ahead_bytes *= p.k <= DEPTH ? p.k : 1;
    const int64_t whole = p.m / WIDTH;
    if (ahead_bytes != 0) {
        add_streams(p, whole, sums, ahead_bytes);
    } else if (whole == 0) {
        add_short_columns(p, 0);
    } else if (whole == 1) {
        add_short_columns(p, 1);
    } else if (whole == 2) {
        add_short_columns(p, 2);
    } else if (whole == HELD_MAX) {
        add_short_columns(p, HELD_MAX);
    } else {
        add_streams(p, whole, sums, 0);
    }
    for (int64_t l = p.k - p.k % STREAMS; l < p.k; l++) {
        const real weight = p.x[l * p.x_step];
        for (int64_t i = 0; i < p.m; i++) {
            p.y[i] += p.a[l * p.step + i] * weight;
        }
    }
}

#endif
