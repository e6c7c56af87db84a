// SPDX-License-Identifier: Apache-2.0
//
// A part of a large product of floats, in the manner of Goto and van de Geijn. A packed block of
// the right operand stays in the second-level cache, a strip of the left one in the first, and a
// tile of the result in registers. The left operand is packed only if its rows cannot be read well
// where they are.
//
// Each element is a chain of fused multiply-adds for each block of the inner axis, so the bits
// depend neither on the width of the registers nor on the borders of the parts.

#include <string.h>

#include "engine/base/number.h"
#include "engine/kernel/isa_matmul_fused.h"
#include "engine/kernel/matmul_large.h"

enum {
    ROWS = TSI_VECTOR_BYTES == 32 ? 4 : 8,
    VECTORS = 3,
    TILE_ROW_BYTES = VECTORS * TSI_VECTOR_BYTES,
    LINE_BYTES = 64,
    AHEAD_STEPS = 4,
    // The steps between two prefetches of the result and of the next strip.
    GROUP = 4,
};

struct tile {
    int64_t depth;
    const char *a;
    int64_t a_step; // in elements
    const char *b;
    char *c;
    int64_t c_step_bytes;
    uintptr_t ahead; // a row of the next strip
    bool add;
};

static inline void
prefetch(uintptr_t address)
{
    __builtin_prefetch((const void *)address); // NOLINT(performance-no-int-to-ptr)
}

static inline void
prefetch_far(uintptr_t address)
{
    __builtin_prefetch((const void *)address, 0, 2); // NOLINT(performance-no-int-to-ptr)
}

#define MULTIPLY_TILE(T)                                                                           \
    static inline __attribute__((always_inline)) void step_##T(                                    \
        const T *a, int64_t a_step, const lanes_##T *b, lanes_##T z[ROWS][VECTORS])                \
    {                                                                                              \
        TSI_UNROLL                                                                                 \
        for (uintptr_t at = 0; at < TILE_ROW_BYTES; at += LINE_BYTES) {                            \
            prefetch((uintptr_t)b + (uintptr_t)AHEAD_STEPS * TILE_ROW_BYTES + at);                 \
        }                                                                                          \
        TSI_UNROLL                                                                                 \
        for (int64_t r = 0; r < ROWS; r++) {                                                       \
            const lanes_##T x = a[r * a_step] - (lanes_##T){0};                                    \
            TSI_UNROLL                                                                             \
            for (int v = 0; v < VECTORS; v++) {                                                    \
                z[r][v] = fuse_##T(x, b[v], z[r][v]);                                              \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    static void tile_##T(const struct tile *tile)                                                  \
    {                                                                                              \
        const struct tile own = *tile;                                                             \
        const T *a = (const T *)(const void *)own.a;                                               \
        const T *const end = a + own.depth;                                                        \
        const lanes_##T *b = (const lanes_##T *)(const void *)own.b;                               \
        lanes_##T z[ROWS][VECTORS] = {0};                                                          \
        for (uintptr_t i = 0; i < (uintptr_t)ROWS * 4 && end - a >= GROUP; i++) {                  \
            prefetch_far((uintptr_t)own.c + i / 4 * (uintptr_t)own.c_step_bytes +                  \
                         i % 4 * (TILE_ROW_BYTES - 1) / 3);                                        \
            if (2 * i * LINE_BYTES < (uintptr_t)own.depth * sizeof(T)) {                           \
                prefetch_far(own.ahead + 2 * i * LINE_BYTES);                                      \
                prefetch_far(own.ahead + (2 * i + 1) * LINE_BYTES);                                \
            }                                                                                      \
            _Pragma("GCC unroll 1") for (int l = 0; l < GROUP; l++, a++, b += VECTORS)             \
            {                                                                                      \
                step_##T(a, own.a_step, b, z);                                                     \
            }                                                                                      \
        }                                                                                          \
        for (; a < end; a++, b += VECTORS) {                                                       \
            step_##T(a, own.a_step, b, z);                                                         \
        }                                                                                          \
        TSI_UNROLL                                                                                 \
        for (int r = 0; r < ROWS; r++) {                                                           \
            loose_##T *c = (loose_##T *)(void *)(own.c + r * own.c_step_bytes);                    \
            TSI_UNROLL                                                                             \
            for (int v = 0; v < VECTORS; v++) {                                                    \
                c[v] = own.add ? (lanes_##T)c[v] + z[r][v] : z[r][v];                              \
            }                                                                                      \
        }                                                                                          \
    }

MULTIPLY_TILE(float)
MULTIPLY_TILE(double)

// One block of the inner axis, and the columns of the part that are packed.
struct block {
    const struct tsi_kernel_stack *one;
    const struct tsi_matmul_part *part;
    void (*multiply)(const struct tile *tile);
    int64_t bytes; // of an element
    int64_t inner;
    int64_t depth;
    int64_t column;
    int64_t columns;
    int64_t unpacked_rows; // the first ones of the part, in whole strips
};

static void
copy_from(const struct tsi_kernel_matrix *from, int64_t bytes, int64_t row, int64_t column,
          int64_t rows, int64_t columns, char *to, int64_t to_step_bytes)
{
    const int64_t row_step = (from->transposed ? 1 : from->step) * bytes;
    const int64_t column_step = (from->transposed ? from->step : 1) * bytes;
    tsi_kernel_copy(rows, columns, (size_t)bytes, to, to_step_bytes, bytes,
                    (const char *)from->data + row * row_step + column * column_step, row_step,
                    column_step);
}

// Rows that are a multiple of half a page apart would compete for the same lines of the first
// cache.
static int64_t
count_unpacked_rows(const struct block *block)
{
    enum { CONFLICT_BYTES = 2048 };
    const struct tsi_kernel_matrix *a = &block->one->a;
    return a->transposed || a->step * block->bytes % CONFLICT_BYTES == 0
               ? 0
               : block->part->rows / ROWS * ROWS;
}

static void
pack_left(const struct block *block)
{
    const struct tsi_matmul_part *part = block->part;
    const int64_t row_bytes = TSI_MATMUL_DEPTH * block->bytes;
    const int64_t rows = part->rows - block->unpacked_rows;
    if (rows > 0) {
        copy_from(&block->one->a, block->bytes, part->row + block->unpacked_rows, block->inner,
                  rows, block->depth, part->left, row_bytes);
        memset((char *)part->left + rows * row_bytes, 0,
               (size_t)((ROWS - rows % ROWS) % ROWS * row_bytes));
    }
}

// Makes panels of the width of a tile. Dense rows are read along their length.
static void
pack_right(const struct block *block)
{
    const struct tsi_kernel_matrix *b = &block->one->b;
    const int64_t width = TILE_ROW_BYTES / block->bytes;
    const int64_t panel_bytes = block->depth * TILE_ROW_BYTES;
    const int64_t dense = b->transposed ? 0 : block->columns / width;
    const int64_t step_bytes = b->step * block->bytes;
    char *const to = block->part->right;
    for (int64_t l = 0; l < block->depth && dense > 0; l++) {
        const char *from =
            (const char *)b->data + (block->inner + l) * step_bytes + block->column * block->bytes;
        for (int64_t p = 0; p < dense; p++, from += TILE_ROW_BYTES) {
            for (int64_t at = 0; at < TILE_ROW_BYTES; at += LINE_BYTES) {
                prefetch_far((uintptr_t)from + (uintptr_t)(AHEAD_STEPS * step_bytes + at));
            }
            memcpy(to + p * panel_bytes + l * TILE_ROW_BYTES, from, TILE_ROW_BYTES);
        }
    }
    for (int64_t p = dense; p * width < block->columns; p++) {
        const int64_t columns = tsi_number_smaller(width, block->columns - p * width);
        if (columns < width) {
            memset(to + p * panel_bytes, 0, (size_t)panel_bytes);
        }
        copy_from(b, block->bytes, block->inner, block->column + p * width, block->depth, columns,
                  to + p * panel_bytes, TILE_ROW_BYTES);
    }
}

// A tile that reaches beyond the part is computed in a copy.
static void
multiply_edge(const struct block *block, const struct tile *tile, int64_t rows, int64_t columns)
{
    alignas(LINE_BYTES) char copy[ROWS][TILE_ROW_BYTES] = {{0}};
    struct tile whole = *tile;
    whole.c = copy[0];
    whole.c_step_bytes = TILE_ROW_BYTES;
    for (int64_t r = 0; r < rows && tile->add; r++) {
        memcpy(copy[r], tile->c + r * tile->c_step_bytes, (size_t)(columns * block->bytes));
    }
    block->multiply(&whole);
    for (int64_t r = 0; r < rows; r++) {
        memcpy(tile->c + r * tile->c_step_bytes, copy[r], (size_t)(columns * block->bytes));
    }
}

static void
multiply_strip(const struct block *block, int64_t first)
{
    const struct tsi_kernel_stack *one = block->one;
    const int64_t width = TILE_ROW_BYTES / block->bytes;
    const int64_t row = block->part->row + first;
    const int64_t rows = tsi_number_smaller(ROWS, block->part->rows - first);
    const int64_t end = one->is_symmetric
                            ? tsi_number_smaller(block->columns, row + rows - block->column)
                            : block->columns;
    const bool is_packed = first >= block->unpacked_rows;
    struct tile tile = {.depth = block->depth,
                        .a_step = is_packed ? TSI_MATMUL_DEPTH : one->a.step,
                        .c_step_bytes = one->n * block->bytes,
                        .add = one->add || block->inner > 0};
    const int64_t a_step_bytes = tile.a_step * block->bytes;
    tile.a = is_packed
                 ? (const char *)block->part->left + (first - block->unpacked_rows) * a_step_bytes
                 : (const char *)one->a.data + row * a_step_bytes + block->inner * block->bytes;
    tile.ahead = (uintptr_t)tile.a + (uintptr_t)(ROWS * a_step_bytes);
    for (int64_t j = 0; j < end; j += width, tile.ahead += (uintptr_t)a_step_bytes) {
        tile.b = (const char *)block->part->right + j * block->depth * block->bytes;
        tile.c = (char *)one->c + row * tile.c_step_bytes + (block->column + j) * block->bytes;
        if (rows == ROWS && j + width <= block->columns) {
            block->multiply(&tile);
        } else {
            multiply_edge(block, &tile, rows, tsi_number_smaller(width, block->columns - j));
        }
    }
}

void
TSI_ISA_NAME(tsi_isa_matmul_large)(const struct tsi_kernel_stack *one,
                                   const struct tsi_matmul_part *part)
{
    const int64_t depth = (one->k - 1) / ((one->k - 1) / TSI_MATMUL_DEPTH + 1) + 1;
    const int64_t end = part->column + part->columns;
    struct block block = {.one = one,
                          .part = part,
                          .multiply = one->dtype == TESS_F32 ? tile_float : tile_double,
                          .bytes = one->dtype == TESS_F32 ? sizeof(float) : sizeof(double)};
    block.unpacked_rows = count_unpacked_rows(&block);
    for (; block.inner < one->k; block.inner += depth) {
        block.depth = tsi_number_smaller(depth, one->k - block.inner);
        pack_left(&block);
        for (block.column = part->column; block.column < end; block.column += block.columns) {
            block.columns = tsi_number_smaller(part->packed_columns, end - block.column);
            pack_right(&block);
            for (int64_t first = 0; first < part->rows; first += ROWS) {
                multiply_strip(&block, first);
            }
        }
    }
}
