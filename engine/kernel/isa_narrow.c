// SPDX-License-Identifier: Apache-2.0
//
// Copies in which one axis has only a few elements: the channels of pixels, the coordinates of
// points, the parts of complex numbers. Each common arrangement has a loop with constant steps,
// which the compiler turns into permutations of whole vectors.

#include "engine/kernel/isa.h"

#define INLINE static inline __attribute__((always_inline))

// Repeats a dense row. A few short rows are stored from registers, and the last vector of each may
// overlap the one before. Otherwise each copy doubles what has been written, while that is in the
// cache.
static bool
repeat_row(int64_t rows, int64_t bytes, unsigned char *out, const unsigned char *in)
{
    typedef unsigned char vector __attribute__((vector_size(32), aligned(1), may_alias));
    enum { FEW_ROWS = 32, SHORT_BYTES = 512, CACHED_BYTES = 4096 };
    const int64_t last = bytes - (int64_t)sizeof(vector);
    if (rows > FEW_ROWS) {
        __builtin_memcpy(out, in, (size_t)bytes);
        for (int64_t done = 1, most = 1; done < rows;) {
            const int64_t now = rows - done < most ? rows - done : most;
            __builtin_memcpy(out + done * bytes, out, (size_t)(now * bytes));
            done += now;
            most = most * bytes < CACHED_BYTES ? done : most;
        }
        return true;
    }
    if (last < 0 || bytes > SHORT_BYTES) {
        return false;
    }
    for (int64_t next = 0; next < bytes; next += 2 * (int64_t)sizeof(vector)) {
        const int64_t first = next < last ? next : last;
        const int64_t second = next + 32 < last ? next + 32 : last;
        const vector x = *(const vector *)(in + first);
        const vector y = *(const vector *)(in + second);
        for (int64_t i = 0; i < rows; i++) {
            *(vector *)(out + i * bytes + first) = x;
            *(vector *)(out + i * bytes + second) = y;
        }
    }
    return true;
}

// Steps count elements. Rows of `out` follow each other without gaps.
#define NARROW(bits)                                                                               \
    typedef uint##bits##_t element_##bits __attribute__((aligned(1), may_alias));                  \
    INLINE bool move_##bits(int64_t rows, int64_t columns, element_##bits *restrict out,           \
                            const element_##bits *restrict in, int64_t row, int64_t column)        \
    {                                                                                              \
        for (int64_t i = 0; i < rows; i++) {                                                       \
            for (int64_t j = 0; j < columns; j++) {                                                \
                out[i * columns + j] = in[i * row + j * column];                                   \
            }                                                                                      \
        }                                                                                          \
        return true;                                                                               \
    }                                                                                              \
    INLINE bool arrange_##bits(int64_t rows, int64_t columns, void *out, const void *in,           \
                               int64_t row, int64_t column)                                        \
    {                                                                                              \
        return row == 1 && column == 0          ? move_##bits(rows, columns, out, in, 1, 0)        \
               : row == 1                       ? move_##bits(rows, columns, out, in, 1, column)   \
               : row == columns && column == 0  ? move_##bits(rows, columns, out, in, columns, 0)  \
               : row == columns && column == -1 ? move_##bits(rows, columns, out, in, columns, -1) \
                                                : false;                                           \
    }                                                                                              \
    static bool narrow_##bits(int64_t rows, int64_t columns, void *out, const void *in,            \
                              int64_t row, int64_t column)                                         \
    {                                                                                              \
        if (row == 0 && column == 1 && columns > 1) {                                              \
            return repeat_row(rows, columns * (bits / 8), out, in);                                \
        }                                                                                          \
        return columns == 2   ? arrange_##bits(rows, 2, out, in, row, column)                      \
               : columns == 3 ? arrange_##bits(rows, 3, out, in, row, column)                      \
               : columns == 4 ? arrange_##bits(rows, 4, out, in, row, column)                      \
               : columns != 1 ? column == 0 && move_##bits(rows, columns, out, in, row, 0)         \
               : row == -1    ? move_##bits(rows, 1, out, in, -1, 0)                               \
               : row == 0     ? move_##bits(rows, 1, out, in, 0, 0)                                \
               : row == 2     ? move_##bits(rows, 1, out, in, 2, 0)                                \
               : row == 3     ? move_##bits(rows, 1, out, in, 3, 0)                                \
               : row == 4     ? move_##bits(rows, 1, out, in, 4, 0)                                \
                              : false;                                                             \
    }

NARROW(8)
NARROW(16)
NARROW(32)
NARROW(64)

void
TSI_ISA_NAME(tsi_isa_fill_narrow)(struct tsi_kernel_table *table)
{
    table->narrow[0] = narrow_8;
    table->narrow[1] = narrow_16;
    table->narrow[2] = narrow_32;
    table->narrow[3] = narrow_64;
}
