// SPDX-License-Identifier: Apache-2.0
//
// Narrow rows are gone through column by column, with the running value in a register; wide ones
// row by row, by the element-wise kernels where there is one. Sums and products of integers wrap.

#include "engine/ops/scan/running_kernel.h"

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/kernel/kernel.h"

// Elements of a row from which on a call for each row pays, and one of a vector kernel.
enum { WIDE = 4, VECTOR_WIDE = 16 };

// Steps count elements.
struct tsi_running_loops {
    void (*scan)(void *out, int64_t out_step, const void *in, int64_t in_step, int64_t count,
                 const void *seed);
    void (*pair)(void *out, const void *a, int64_t a_step, const void *b, int64_t step,
                 int64_t count);
    void (*scan_lines)(unsigned char *const *out, const unsigned char *const *in, int64_t count,
                       const unsigned char *const *seeds);
    void (*lift)(void *out, const void *seed, int64_t count);
};

struct c64 {
    float x, y;
};

struct c128 {
    double x, y;
};

// The last argument is what a and b, which comes later, combine to.
#define LOOPS(name, type, ...)                                                                     \
    typedef type name##_element;                                                                   \
    static inline name##_element name##_of(name##_element a, name##_element b)                     \
    {                                                                                              \
        return (name##_element)__VA_ARGS__;                                                        \
    }                                                                                              \
    static void name##_scan(void *out, int64_t out_step, const void *in, int64_t in_step,          \
                            int64_t count, const void *seed)                                       \
    {                                                                                              \
        const name##_element *from = in;                                                           \
        name##_element *to = out;                                                                  \
        name##_element value =                                                                     \
            seed != NULL ? name##_of(*(const name##_element *)seed, *from) : *from;                \
        *to = value;                                                                               \
        for (int64_t k = 1; k < count; k++) {                                                      \
            value = name##_of(value, from[k * in_step]);                                           \
            to[k * out_step] = value;                                                              \
        }                                                                                          \
    }                                                                                              \
    static void name##_lines(unsigned char *const *out, const unsigned char *const *in,            \
                             int64_t count, const unsigned char *const *seeds)                     \
    {                                                                                              \
        const name##_element *from[TSI_RUNNING_LINES];                                             \
        name##_element *to[TSI_RUNNING_LINES];                                                     \
        name##_element value[TSI_RUNNING_LINES];                                                   \
        for (int i = 0; i < TSI_RUNNING_LINES; i++) {                                              \
            from[i] = (const void *)in[i];                                                         \
            to[i] = (void *)out[i];                                                                \
            name##_scan(to[i], 1, from[i], 1, 1, seeds != NULL ? seeds[i] : NULL);                 \
            value[i] = *to[i];                                                                     \
        }                                                                                          \
        for (int64_t k = 1; k < count; k++) {                                                      \
            __builtin_prefetch((void *)((uintptr_t)in[0] + (size_t)(count + k) * sizeof value), 0, \
                               2);                                                                 \
            for (int i = 0; i < TSI_RUNNING_LINES; i++) {                                          \
                to[i][k] = value[i] = name##_of(value[i], from[i][k]);                             \
            }                                                                                      \
        }                                                                                          \
    }                                                                                              \
    static void name##_lift(void *out, const void *seed, int64_t count)                            \
    {                                                                                              \
        const name##_element before = *(const name##_element *)seed;                               \
        for (int64_t k = 0; k < count; k++) {                                                      \
            ((name##_element *)out)[k] = name##_of(before, ((name##_element *)out)[k]);            \
        }                                                                                          \
    }                                                                                              \
    static void name##_pair(void *out, const void *a, int64_t a_step, const void *b, int64_t step, \
                            int64_t count)                                                         \
    {                                                                                              \
        for (int64_t k = 0; k < count; k++) {                                                      \
            ((name##_element *)out)[k * step] = name##_of(((const name##_element *)a)[k * a_step], \
                                                          ((const name##_element *)b)[k * step]);  \
        }                                                                                          \
    }

// clang-format off
#define INTEGER(X, DTYPE, type)                                                                    \
    X(MIN, DTYPE, type, (a < b ? a : b))                                                           \
    X(MAX, DTYPE, type, (a > b ? a : b))
#define REAL(X, DTYPE, type)                                                                       \
    X(SUM, DTYPE, type, (a + b))                                                                   \
    X(PROD, DTYPE, type, (a * b))
#define FLOAT(X, DTYPE, type)                                                                      \
    REAL(X, DTYPE, type)                                                                           \
    X(MIN, DTYPE, type, (b != b ? b : b < a ? b : a))                                              \
    X(MAX, DTYPE, type, (b != b ? b : b > a ? b : a))                                              \
    X(FILL, DTYPE, type, (b != b ? a : b))                                                         \
    X(NANMIN, DTYPE, type, (a != a || b < a ? b : a))                                              \
    X(NANMAX, DTYPE, type, (a != a || b > a ? b : a))
#define COMPLEX(X, DTYPE, type)                                                                    \
    X(SUM, DTYPE, type, {a.x + b.x, a.y + b.y})                                                    \
    X(PROD, DTYPE, type, {a.x * b.x - a.y * b.y, a.x * b.y + a.y * b.x})
#define ALL(X)                                                                                     \
    INTEGER(X, BOOL, uint8_t)                                                                      \
    INTEGER(X, I8, int8_t) INTEGER(X, I16, int16_t) INTEGER(X, I32, int32_t)                       \
    INTEGER(X, U8, uint8_t) INTEGER(X, U16, uint16_t) INTEGER(X, U32, uint32_t)                    \
    INTEGER(X, I64, int64_t) REAL(X, I64, uint64_t)                                                \
    INTEGER(X, U64, uint64_t) REAL(X, U64, uint64_t)                                               \
    FLOAT(X, F32, float) FLOAT(X, F64, double)                                                     \
    COMPLEX(X, C64, struct c64) COMPLEX(X, C128, struct c128)
// clang-format on

#define DEFINE(OP, DTYPE, ...) LOOPS(OP##_##DTYPE, __VA_ARGS__)
#define ROW(OP, DTYPE, ...)                                                                        \
    [TSI_RUNNING_##OP][TESS_##DTYPE] = {OP##_##DTYPE##_scan, OP##_##DTYPE##_pair,                  \
                                        OP##_##DTYPE##_lines, OP##_##DTYPE##_lift},

ALL(DEFINE)

static const struct tsi_running_loops table[TSI_RUNNING_COUNT][TESS_C128 + 1] = {ALL(ROW)};

// Gaps are unpredictable, so rows are filled by masks instead of branches.
#define FILL_ROW(name, type, integer)                                                              \
    static void name(int64_t count, void *out, const void *a, const void *b, const void *unused)   \
    {                                                                                              \
        typedef type floats __attribute__((vector_size(16)));                                      \
        typedef integer bits __attribute__((vector_size(16)));                                     \
        const size_t bytes = (size_t)count * sizeof(type);                                         \
        (void)unused;                                                                              \
        for (size_t next = 0; next < bytes; next += sizeof(bits)) {                                \
            const size_t at = next + sizeof(bits) <= bytes ? next : bytes - sizeof(bits);          \
            bits earlier;                                                                          \
            floats later;                                                                          \
            memcpy(&earlier, (const char *)a + at, sizeof earlier);                                \
            memcpy(&later, (const char *)b + at, sizeof later);                                    \
            const bits is_gap = (bits)(later != later);                                            \
            const bits filled = (earlier & is_gap) | ((bits)later & ~is_gap);                      \
            memcpy((char *)out + at, &filled, sizeof filled);                                      \
        }                                                                                          \
    }

// `count` is at least VECTOR_WIDE. The last vector may overlap the one before it, which is harmless
// in place too, because filling twice changes nothing.
FILL_ROW(fill_row_f32, float, int32_t)
FILL_ROW(fill_row_f64, double, int64_t)

bool
tsi_running_find(int64_t op, tess_dtype dtype, int64_t width, struct tsi_running *running)
{
    static const enum tsi_op maps[] = {TSI_OP_ADD, TSI_OP_MULTIPLY, TSI_OP_MINIMUM, TSI_OP_MAXIMUM};
    if (op < 0 || op >= TSI_RUNNING_COUNT || dtype > TESS_C128) {
        return false;
    }
    const bool has_vector = op <= TSI_RUNNING_MAX && tsi_dtype_is_real((int)dtype);
    *running = (struct tsi_running){&table[op][dtype],
                                    has_vector ? tsi_kernel()->map[maps[op]][dtype] : NULL,
                                    (int64_t)tess_dtype_bytes(dtype), width};
    if (op == TSI_RUNNING_FILL) {
        running->vector = dtype == TESS_F32 ? fill_row_f32 : fill_row_f64;
    }
    return running->loops->scan != NULL;
}

void
tsi_running_pair(const struct tsi_running *running, void *out, const void *a, const void *b,
                 int64_t count)
{
    if (running->vector != NULL && count >= VECTOR_WIDE) {
        running->vector(count, out, a, b, NULL);
    } else {
        running->loops->pair(out, a, 1, b, 1, count);
    }
}

void
tsi_running_pair_strided(const struct tsi_running *running, void *out, const void *a,
                         int64_t a_step, const void *b, int64_t step, int64_t count)
{
    running->loops->pair(out, a, a_step, b, step, count);
}

void
tsi_running_scan(const struct tsi_running *running, unsigned char *out, int64_t out_step,
                 const unsigned char *in, int64_t in_step, int64_t count, const unsigned char *seed)
{
    const int64_t width = running->width;
    const int64_t row = width * running->bytes;
    if (width < WIDE) {
        for (int64_t at = 0; at < row; at += running->bytes) {
            running->loops->scan(out + at, out_step / running->bytes, in + at,
                                 in_step / running->bytes, count, seed != NULL ? seed + at : NULL);
        }
        return;
    }
    for (int64_t k = 0; k < count; k++) {
        unsigned char *to = out + k * out_step;
        if (k == 0 && seed == NULL) {
            memcpy(to, in, (size_t)row);
        } else {
            tsi_running_pair(running, to, seed, in + k * in_step, width);
        }
        seed = to;
    }
}

void
tsi_running_scan_lines(const struct tsi_running *running, unsigned char *const *out,
                       const unsigned char *const *in, int64_t count,
                       const unsigned char *const *seeds)
{
    running->loops->scan_lines(out, in, count, seeds);
}

void
tsi_running_lift(const struct tsi_running *running, unsigned char *out, int64_t step,
                 const unsigned char *row, int64_t count)
{
    const int64_t width = running->width;
    if (width == 1 && step == running->bytes) {
        running->loops->lift(out, row, count);
    } else if (width < WIDE) {
        for (int64_t at = 0; at < width * running->bytes; at += running->bytes) {
            running->loops->pair(out + at, row + at, 0, out + at, step / running->bytes, count);
        }
    } else {
        for (int64_t k = 0; k < count; k++) {
            tsi_running_pair(running, out + k * step, row, out + k * step, width);
        }
    }
}
