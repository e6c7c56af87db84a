// SPDX-License-Identifier: Apache-2.0
//
// Advanced indexing. Each element of the operand is its number in C order, so that the expected
// values follow by arithmetic: x[a, b, c] is 20 a + 5 b + c.

#include "tests/support/moved.h"

static tess_session *s;
static tess_array *x;
static tess_array *arrays[5];

enum { ROWS, COLUMNS, MASK, WIDE_MASK, TRUTH };

static void
set_up(void)
{
    static const int64_t rows[] = {2, 0};
    static const int8_t columns[] = {-1, 1};
    static const bool mask[] = {true, false, false, true};
    s = open_embedded(2);
    tess_array *flat = tess_arange(s, 0, 60, 1, TESS_CHUNKS_NONE, TESS_I32);
    x = tess_rechunk(tess_reshape(flat, TESS_SHAPE(3, 4, 5)), TESS_CHUNKS(2, 3, 2));
    arrays[ROWS] = tess_from_memory(s, rows, TESS_I64, TESS_SHAPE(2), NULL, TESS_CHUNKS_NONE);
    arrays[COLUMNS] = tess_from_memory(s, columns, TESS_I8, TESS_SHAPE(2), NULL, TESS_CHUNKS(1));
    arrays[MASK] = tess_from_memory(s, mask, TESS_BOOL, TESS_SHAPE(4), NULL, TESS_CHUNKS(3));
    arrays[WIDE_MASK] = tess_less(tess_slice(x, TESS_INDEX(TESS_AT(0))), tess_scalar_int(s, 2));
    arrays[TRUTH] = tess_ones(s, TESS_SCALAR_SHAPE, TESS_CHUNKS_NONE, TESS_BOOL);
}

static void
tear_down(void)
{
    tess_session_close(s);
}

TestSuite(getitem, .init = set_up, .fini = tear_down);

static void
expect_bytes(tess_array *y, const int32_t *want, size_t bytes)
{
    int32_t have[60];
    cr_assert_eq(tess_compute(y, have, bytes), TESS_OK, "%s", tess_session_error(s));
    cr_assert(memcmp(have, want, bytes) == 0);
}

// The key reads these elements, and assigning their negatives changes them and no others.
static void
expect_key(tess_indices key, tess_points_order order, tess_shape shape, const int32_t *numbers)
{
    tess_array *part = tess_getitem(x, key, arrays, 5, order);
    expect_bytes(part, numbers, (size_t)count_of(&shape) * sizeof *numbers);
    const tess_shape found = tess_array_shape(part);
    cr_assert_eq(found.ndim, shape.ndim);
    cr_assert(memcmp(found.size, shape.size, (size_t)shape.ndim * sizeof *shape.size) == 0);
    int32_t changed[60];
    for (int32_t i = 0; i < 60; i++) {
        changed[i] = i;
    }
    for (int64_t i = 0; i < count_of(&shape); i++) {
        changed[numbers[i]] = -numbers[i];
    }
    expect_bytes(tess_setitem(x, key, arrays, 5, tess_negative(part), order), changed,
                 sizeof changed);
}

Test(getitem, points_come_first_unless_their_indices_are_adjacent)
{
    const tess_index some = TESS_RANGE(2, TESS_OPEN, -1);
    const tess_indices apart = TESS_INDEX(TESS_AT(1), some, TESS_BY(COLUMNS));
    const tess_indices adjacent = TESS_INDEX(TESS_ELLIPSIS, TESS_BY(ROWS), TESS_BY(COLUMNS));
    expect_key(apart, TESS_POINTS_NUMPY, TESS_SHAPE(2, 3), (int32_t[]){34, 29, 24, 31, 26, 21});
    expect_key(apart, TESS_POINTS_IN_PLACE, TESS_SHAPE(3, 2), (int32_t[]){34, 31, 29, 26, 24, 21});
    expect_key(adjacent, TESS_POINTS_NUMPY, TESS_SHAPE(3, 2), (int32_t[]){14, 1, 34, 21, 54, 41});
    expect_key(adjacent, TESS_POINTS_FIRST, TESS_SHAPE(2, 3), (int32_t[]){14, 34, 54, 1, 21, 41});
    expect_key(TESS_INDEX(TESS_WHOLE, TESS_BY(ROWS), TESS_ELLIPSIS, TESS_BY(COLUMNS)),
               TESS_POINTS_NUMPY, TESS_SHAPE(2, 3), (int32_t[]){14, 34, 54, 1, 21, 41});
    expect_key(TESS_INDEX(TESS_ELLIPSIS, TESS_AT(1), TESS_NEWAXIS, TESS_AT(-1)), TESS_POINTS_NUMPY,
               TESS_SHAPE(3, 1), (int32_t[]){9, 29, 49});
}

Test(getitem, masks_take_as_many_axes_as_they_have)
{
    const tess_indices alone = TESS_INDEX(TESS_WHOLE, TESS_BY(WIDE_MASK));
    cr_assert_not(tess_array_is_settled(tess_getitem(x, alone, arrays, 5, TESS_POINTS_NUMPY)));
    expect_key(alone, TESS_POINTS_NUMPY, TESS_SHAPE(3, 2), (int32_t[]){0, 1, 20, 21, 40, 41});
    expect_key(TESS_INDEX(TESS_BY(ROWS), TESS_BY(MASK), TESS_AT(2)), TESS_POINTS_NUMPY,
               TESS_SHAPE(2), (int32_t[]){42, 17});
    expect_key(TESS_INDEX(TESS_WHOLE, TESS_AT(1), TESS_BY(TRUTH), TESS_AT(2)), TESS_POINTS_NUMPY,
               TESS_SHAPE(3, 1), (int32_t[]){7, 27, 47});
}

static void
expect_refused(tess_indices key, tess_status status, const char *text)
{
    EXPECT_ERROR(tess_getitem(x, key, arrays, 5, TESS_POINTS_NUMPY), status, text);
    EXPECT_ERROR(tess_setitem(x, key, arrays, 5, arrays[TRUTH], TESS_POINTS_NUMPY), status, text);
}

Test(getitem, a_wrong_key_is_refused)
{
    const tess_indices rows = TESS_INDEX(TESS_BY(ROWS));
    expect_refused(TESS_INDEX(TESS_ELLIPSIS, TESS_ELLIPSIS), TESS_EINDEX, "too many ellipses");
    expect_refused(TESS_INDEX(TESS_BY(WIDE_MASK), TESS_BY(WIDE_MASK)), TESS_EINDEX, "too many");
    expect_refused((tess_indices){.count = 99}, TESS_EINDEX, "too many");
    expect_refused(TESS_INDEX(TESS_BY(5)), TESS_EINVAL, "names none");
    expect_refused(TESS_INDEX(TESS_AT(3), TESS_BY(ROWS)), TESS_EINDEX, "etitem: ");
    expect_refused(TESS_INDEX(TESS_BY(MASK)), TESS_EINDEX, "does not match");
    expect_refused(TESS_INDEX(TESS_BY(MASK), TESS_BY(ROWS)), TESS_EINDEX, "does not match");
    EXPECT_ERROR(tess_getitem(x, rows, NULL, 1, TESS_POINTS_NUMPY), TESS_EINVAL, "names none");
    EXPECT_ERROR(tess_getitem(x, rows, arrays, 1, 7), TESS_EINVAL, "not a valid order");
    EXPECT_ERROR(tess_setitem(x, rows, arrays, 1, x, TESS_POINTS_NUMPY), TESS_ESHAPE, "setitem: ");
    EXPECT_ERROR(tess_setitem(x, rows, arrays, 1, NULL, TESS_POINTS_NUMPY), TESS_EINVAL, "is NULL");
    arrays[ROWS] = tess_zeros(s, TESS_SHAPE(3), TESS_CHUNKS_NONE, TESS_I64);
    expect_refused(TESS_INDEX(TESS_BY(ROWS), TESS_BY(MASK)), TESS_EINDEX, "do not broadcast");
    arrays[ROWS] = tess_cast(arrays[ROWS], TESS_F32);
    expect_refused(rows, TESS_EDTYPE, "not float32");
}
