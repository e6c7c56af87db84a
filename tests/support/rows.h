// SPDX-License-Identifier: Apache-2.0
//
// For tests of functions along one axis: the oracle of moved.h with a list of rows as its rule, and
// sessions in which small arrays go the ways of large ones.

#ifndef TESS_TEST_ROWS_H
#define TESS_TEST_ROWS_H

#include "engine/graph/session.h"
#include "tests/support/moved.h"

#define ROWS_MAX 512

// Row i of a result is row from[i] of the operand, or zeros for −1.
struct rows {
    int axis;
    int64_t size; // of the operand's axis
    int64_t count;
    int64_t from[ROWS_MAX];
};

// Fills the list with `value` for each i below `number`.
#define ROWS_FILL(rows, number, value)                                                             \
    do {                                                                                           \
        (rows)->count = (number);                                                                  \
        for (int64_t i = 0; i < (rows)->count; i++) {                                              \
            (rows)->from[i] = (value);                                                             \
        }                                                                                          \
    } while (0)

// Chooses an axis of `x` and the room of routines, differently from one dtype to the next. False if
// there is no axis.
static inline bool
rows_begin(const struct moved *x, struct rows *rows)
{
    const uint64_t little = 8 + tess_array_bytes(x->x) / 64;
    tess_array_session(x->x)->chunk_bytes = x->dtype % 4 < 2 ? little : TSI_CHUNK_BYTES;
    *rows = (struct rows){.axis = x->shape.ndim > 0 ? (int)x->dtype % x->shape.ndim : 0};
    rows->size = x->shape.size[rows->axis];
    return x->shape.ndim > 0;
}

static inline bool
rows_rule(const void *how, const tess_shape *from, const int64_t *at, int64_t *read)
{
    const struct rows *rows = how;
    memcpy(read, at, (size_t)from->ndim * sizeof *read);
    read[rows->axis] = rows->from[at[rows->axis]];
    return read[rows->axis] >= 0;
}

static inline void
rows_expect(const char *what, const struct moved *x, tess_array *y, const struct rows *rows)
{
    tess_shape shape = x->shape;
    shape.size[rows->axis] = rows->count;
    moved_expect(what, x, y, shape, rows_rule, rows);
}

// The list as an array over its memory.
static inline tess_array *
rows_array(const struct moved *x, const struct rows *rows)
{
    return tess_from_memory(tess_array_session(x->x), rows->from, TESS_I64, TESS_SHAPE(rows->count),
                            NULL, TESS_CHUNKS(9));
}

// 0, 1, … as int64.
static inline tess_array *
rows_numbers(tess_session *s, int64_t count, int64_t chunk)
{
    return tess_index_grid(s, TESS_SHAPE(count), 0, TESS_CHUNKS(chunk), TESS_I64);
}

static inline void
rows_expect_numbers(tess_array *x, const int64_t *want, int64_t count)
{
    int64_t *have = compute(tess_cast(x, TESS_I64));
    cr_assert_eq(tess_array_count(x), count);
    for (int64_t i = 0; i < count; i++) {
        cr_assert_eq(have[i], want[i], "element %" PRId64 " is %" PRId64, i, have[i]);
    }
    free(have);
}

// Expects these elements in C order.
#define EXPECT_NUMBERS(x, ...)                                                                     \
    rows_expect_numbers(x, (int64_t[]){__VA_ARGS__}, TESS_COUNT_OF(__VA_ARGS__))

#endif
