// SPDX-License-Identifier: Apache-2.0
//
// Products of floats with one long axis and two short ones, such as a tall matrix times a small one
// or times its own transpose. The long operand is read once, in blocks, and the next block is
// prefetched while this one is multiplied.
//
// Each element is a chain of fused multiply-adds for each block of the inner axis. Blocks are added
// up in groups, so the bits do not depend on the width of the registers.

#include <string.h>

#include "engine/base/number.h"
#include "engine/kernel/isa_matmul_fused.h"
#include "engine/kernel/matmul.h"

enum {
    BLOCK = TSI_MATMUL_NARROW_MAX,
    GROUP = 32 * BLOCK,
    // A tile has so many rows of two registers.
    ROWS = TSI_VECTOR_BYTES == 64 ? 8 : 4,
    LINE_BYTES = 64,
};

// The addresses that are prefetched, one after the other. They may lie beyond the matrix.
struct ahead {
    uintptr_t at;
    uintptr_t step;
};

struct block {
    int64_t rows;
    int64_t depth;
    int64_t row_step; // of a, in elements
    int64_t inner_step;
    int64_t b_step; // in elements
    int64_t width;  // of the packed b and of the sums, in registers
    bool is_first;
    bool is_symmetric;
    struct ahead ahead[2];
};

// A block of the left operand times a packed one of the right, added to `sums`.
#define MULTIPLY_BLOCK(T)                                                                          \
    static inline void tile_##T(struct block *block, const T *a, int64_t rows, const T *b,         \
                                lanes_##T *sums)                                                   \
    {                                                                                              \
        const struct block own = *block;                                                           \
        lanes_##T z[ROWS][2] = {0};                                                                \
        int64_t offsets[ROWS];                                                                     \
        for (int r = 0; r < ROWS; r++) {                                                           \
            offsets[r] = (r < rows ? r : 0) * own.row_step;                                        \
        }                                                                                          \
        uintptr_t next[2] = {own.ahead[0].at, own.ahead[1].at};                                    \
        for (int64_t l = 0; l < own.depth; l++, a += own.inner_step, b += own.b_step) {            \
            const lanes_##T y[] = {((const loose_##T *)b)[0], ((const loose_##T *)b)[1]};          \
            for (int i = 0; i < 2; i++) {                                                          \
                __builtin_prefetch((const void *)next[i], 0, 2); /* NOLINT */                      \
                next[i] += own.ahead[i].step;                                                      \
            }                                                                                      \
            TSI_UNROLL                                                                             \
            for (int r = 0; r < ROWS; r++) {                                                       \
                const lanes_##T x = a[offsets[r]] - (lanes_##T){0};                                \
                z[r][0] = fuse_##T(x, y[0], z[r][0]);                                              \
                z[r][1] = fuse_##T(x, y[1], z[r][1]);                                              \
            }                                                                                      \
        }                                                                                          \
        TSI_UNROLL                                                                                 \
        for (int r = 0; r < 2 * ROWS; r++) {                                                       \
            lanes_##T *sum = &sums[r / 2 * own.width + r % 2];                                     \
            *sum = own.is_first ? z[r / 2][r % 2] : *sum + z[r / 2][r % 2];                        \
        }                                                                                          \
        block->ahead[0].at = next[0];                                                              \
        block->ahead[1].at = next[1];                                                              \
    }                                                                                              \
    static void block_##T(struct block *block, const void *a, const void *b, void *sums)           \
    {                                                                                              \
        const int64_t lanes = sizeof(lanes_##T) / sizeof(T);                                       \
        for (int64_t i = 0; i < block->rows; i += ROWS) {                                          \
            for (int64_t j = 0;                                                                    \
                 j < block->width && (!block->is_symmetric || j * lanes < i + ROWS); j += 2) {     \
                tile_##T(block, (const T *)a + i * block->row_step, block->rows - i,               \
                         (const T *)b + j * lanes, (lanes_##T *)sums + i * block->width + j);      \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    static void write_##T(const struct block *block, const void *from, int64_t n, bool add,        \
                          void *to)                                                                \
    {                                                                                              \
        const int64_t step = block->width * (int64_t)(sizeof(lanes_##T) / sizeof(T));              \
        const T *restrict sums = from;                                                             \
        T *restrict c = to;                                                                        \
        if (step == n && !add && !block->is_symmetric) {                                           \
            for (int64_t j = 0; j < block->rows * n; j++) {                                        \
                c[j] = 0 + sums[j];                                                                \
            }                                                                                      \
            return;                                                                                \
        }                                                                                          \
        for (int64_t i = 0; i < block->rows; i++, c += n) {                                        \
            const int64_t end = block->is_symmetric ? i + 1 : n;                                   \
            for (int64_t j = 0; j < end; j++) {                                                    \
                c[j] = (add ? c[j] : 0) + sums[i * step + j];                                      \
            }                                                                                      \
            for (int64_t j = end; j < n; j++) {                                                    \
                c[j] = (add ? c[j] : 0) + sums[j * step + i];                                      \
            }                                                                                      \
        }                                                                                          \
    }

MULTIPLY_BLOCK(float)
MULTIPLY_BLOCK(double)

// Spreads the `bytes` from `at` on over the steps of the tiles of a block.
static struct ahead
spread(const struct block *block, const char *at, int64_t bytes)
{
    const int64_t tiles = ((block->rows - 1) / ROWS + 1) * block->width / 2;
    const int64_t steps = (block->is_symmetric ? (3 * tiles + 3) / 4 : tiles) * block->depth;
    return (struct ahead){(uintptr_t)at + (uintptr_t)bytes,
                          (uintptr_t)tsi_number_smaller(bytes / steps + 1, LINE_BYTES)};
}

// Copies `depth` rows of `b` into rows of whole registers, whose ends stay as they are.
static void
pack(const struct tsi_kernel_stack *one, const struct block *block, const char *b, char *packed)
{
    const int64_t bytes = (int64_t)tess_dtype_bytes(one->dtype);
    const int64_t step = one->b.step * bytes;
    tsi_kernel_copy(block->depth, one->n, (size_t)bytes, packed, block->width * TSI_VECTOR_BYTES,
                    bytes, b, one->b.transposed ? bytes : step, one->b.transposed ? step : bytes);
}

static void
multiply(const struct tsi_kernel_stack *one, struct block block, char *packed, char *sums)
{
    const int64_t bytes = (int64_t)tess_dtype_bytes(one->dtype);
    const int64_t b_step = (one->b.transposed ? 1 : one->b.step) * bytes;
    const int64_t a_step = (one->k > BLOCK ? block.inner_step : block.row_step) * bytes;
    const bool is_narrow = one->dtype == TESS_F32;
    // Rows of whole registers are read in place, unless many tiles would read them unaligned.
    const bool packs =
        one->b.transposed || one->n * bytes != block.width * TSI_VECTOR_BYTES || one->m > 4 * ROWS;
    block.b_step = packs ? block.width * TSI_VECTOR_BYTES / bytes : one->b.step;
    for (int64_t i = 0; i < one->m; i += BLOCK) {
        block.rows = tsi_number_smaller(one->m - i, BLOCK);
        for (int64_t l = 0; l < one->k; l += BLOCK) {
            const char *a =
                (const char *)one->a.data + (i * block.row_step + l * block.inner_step) * bytes;
            const char *b = (const char *)one->b.data + l * b_step;
            block.depth = tsi_number_smaller(one->k - l, BLOCK);
            block.is_first = l % GROUP == 0;
            block.ahead[0] = spread(&block, a, BLOCK * a_step);
            block.ahead[1] = spread(&block, b, one->k > BLOCK && a != b ? BLOCK * b_step : 0);
            if (packs && (i == 0 || one->k > BLOCK)) {
                pack(one, &block, b, packed);
            }
            (is_narrow ? block_float : block_double)(&block, a, packs ? packed : b, sums);
            if (l + BLOCK >= one->k || (l + BLOCK) % GROUP == 0) {
                (is_narrow ? write_float : write_double)(&block, sums, one->n,
                                                         one->add || l >= GROUP,
                                                         (char *)one->c + i * one->n * bytes);
            }
        }
    }
}

void
TSI_ISA_NAME(tsi_isa_matmul_narrow)(const struct tsi_kernel_stack *one)
{
    alignas(LINE_BYTES) char packed[BLOCK * BLOCK * sizeof(double)];
    alignas(LINE_BYTES) char sums[BLOCK * BLOCK * sizeof(double)];
    const int64_t row_bytes = one->n * (int64_t)tess_dtype_bytes(one->dtype);
    const struct block block = {
        .row_step = one->a.transposed ? 1 : one->a.step,
        .inner_step = one->a.transposed ? one->a.step : 1,
        .width = 2 * ((row_bytes - 1) / (2 * TSI_VECTOR_BYTES) + 1),
        .is_symmetric = one->is_symmetric,
    };
    memset(packed, 0, (size_t)(tsi_number_smaller(one->k, BLOCK) * block.width) * TSI_VECTOR_BYTES);
    multiply(one, block, packed, sums);
}
