// SPDX-License-Identifier: Apache-2.0
//
// Joining, reshaping, repeating and padding. The oracle is dense memory (rows.h).

#include "tests/support/rows.h"

static void
check_joined(const char *what, const struct moved *x)
{
    struct rows rows;
    if (!rows_begin(x, &rows)) {
        return;
    }
    const int64_t size = rows.size;
    tess_array *const both[] = {
        x->x, tess_rechunk(tess_flip(x->x, TESS_AXIS(rows.axis)), TESS_CHUNKS_EACH(20))};
    ROWS_FILL(&rows, 2 * size, i < size ? i : 2 * size - 1 - i);
    rows_expect(what, x, tess_concatenate(both, 2, rows.axis), &rows);
    ROWS_FILL(&rows, size, (i + 40) % size);
    rows_expect(what, x, tess_roll(x->x, -40, rows.axis), &rows);
    ROWS_FILL(&rows, 3 * size, i / 3);
    rows_expect(what, x, tess_repeat(x->x, 3, rows.axis), &rows);
    tess_shape times = {.ndim = x->shape.ndim - rows.axis};
    for (int a = 0; a < times.ndim; a++) {
        times.size[a] = a == 0 ? 3 : 1;
    }
    ROWS_FILL(&rows, 3 * size, i % size);
    rows_expect(what, x, tess_tile(x->x, times), &rows);
}

Test(join, rows_are_joined_rolled_and_repeated)
{
    moved_for_all(check_joined);
}

static void
check_padded(const char *what, const struct moved *x)
{
    struct rows rows;
    if (!rows_begin(x, &rows) || rows.size == 0) {
        return;
    }
    const int64_t size = rows.size;
    const tess_axes axes = TESS_AXIS(rows.axis);
    ROWS_FILL(&rows, size + 3, i > size ? -1 : i - 1);
    rows_expect(what, x, tess_pad(x->x, axes, 1, 2, TESS_PAD_CONSTANT), &rows);
    ROWS_FILL(&rows, size + 12, (i + size - 1) % size);
    rows_expect(what, x, tess_pad(x->x, axes, 1, 11, TESS_PAD_WRAP), &rows);
    ROWS_FILL(&rows, size + 9, i / size % 2 == 0 ? i % size : size - 1 - i % size);
    rows_expect(what, x, tess_pad(x->x, axes, 0, 9, TESS_PAD_SYMMETRIC), &rows);
}

Test(join, margins_are_added)
{
    moved_for_all(check_padded);
}

static void
check_reshaped(const char *what, const struct moved *x)
{
    struct rows rows;
    tess_shape reversed = x->shape;
    rows_begin(x, &rows);
    for (int a = 0; a < reversed.ndim; a++) {
        reversed.size[a] = x->shape.size[reversed.ndim - 1 - a];
    }
    tess_array *const made[] = {tess_ravel(x->x), tess_reshape(x->x, reversed)};
    for (int i = 0; i < 2; i++) {
        void *have = compute(made[i]);
        cr_assert_eq(tess_array_count(made[i]), count_of(&x->shape), "%s", what);
        cr_assert(memcmp(have, x->data, tess_array_bytes(x->x)) == 0, "%s", what);
        free(have);
    }
}

Test(join, another_shape_has_the_same_bytes)
{
    moved_for_all(check_reshaped);
}

Test(join, stacks_blocks_diagonals_and_computed_margins)
{
    tess_session *s = open_embedded(2);
    tess_array *x = rows_numbers(s, 3, 2);
    tess_array *y = tess_square(x);
    tess_array *const parts[] = {x, y, y, x};
    tess_array *six = tess_scalar_int(s, 6);
    EXPECT_NUMBERS(tess_stack(parts, 2, 0), 0, 1, 2, 0, 1, 4);
    EXPECT_NUMBERS(tess_stack(parts, 2, -1), 0, 0, 1, 1, 2, 4);
    EXPECT_NUMBERS(tess_sum(tess_block(parts, TESS_SHAPE(2, 2)), TESS_AXIS(0)), 0, 2, 6, 0, 2, 6);
    EXPECT_NUMBERS(tess_diagonal(tess_stack(parts, 4, 0), 1, 0, 1), 1, 4);
    EXPECT_NUMBERS(tess_diag(y, 0), 0, 0, 0, 0, 1, 0, 0, 0, 4);
    EXPECT_NUMBERS(tess_pad(y, TESS_AXES_ALL, 2, 1, TESS_PAD_REFLECT_ODD), -4, -1, 0, 1, 4, 7);
    EXPECT_NUMBERS(tess_pad_values(y, TESS_AXES_ALL, 2, 2, TESS_PAD_LINEAR_RAMP, six, six), 6, 3, 0,
                   1, 4, 5, 6);
    EXPECT_NUMBERS(tess_pad_statistic(y, TESS_AXES_ALL, 1, 1, TESS_PAD_MEAN, 9, 1), 2, 0, 1, 4, 4);
    tess_session_close(s);
}

Test(join, what_cannot_be_is_refused)
{
    tess_session *s = open_embedded(1);
    tess_array *x = tess_ones(s, TESS_SHAPE(3, 4), TESS_CHUNKS(2, 2), TESS_U8);
    tess_array *huge = tess_ones(s, TESS_SHAPE(INT64_C(1) << 62), TESS_CHUNKS(3), TESS_U8);
    tess_array *const parts[] = {x, huge, huge, NULL};
    cr_assert_eq(tess_array_status(tess_concatenate(parts, 0, 0)), TESS_EINVAL);
    cr_assert_eq(tess_array_status(tess_block(parts, TESS_SHAPE(-1))), TESS_EINVAL);
    EXPECT_ERROR(tess_concatenate(parts, 4, 0), TESS_EINVAL, "operand 3 is NULL");
    EXPECT_ERROR(tess_concatenate(parts, 2, 0), TESS_ESHAPE, "array 1 is");
    EXPECT_ERROR(tess_concatenate(parts + 1, 2, 0), TESS_EOVERFLOW, "does not fit");
    EXPECT_ERROR(tess_roll(huge, 2, 0), TESS_ELIMIT, "uneven sizes");
    EXPECT_ERROR(tess_stack(parts, 1, 3), TESS_EAXIS, "stack: ");
    EXPECT_ERROR(tess_reshape(x, TESS_SHAPE(5, -1)), TESS_ESHAPE, "cannot be reshaped to (5, -1)");
    EXPECT_ERROR(tess_reshape(x, (tess_shape){.ndim = 17}), TESS_ESHAPE, "17 axes");
    EXPECT_ERROR(tess_reshape_chunks(x, TESS_SHAPE(12), TESS_CHUNKS(3)), TESS_ECHUNKS,
                 "same numbers");
    EXPECT_ERROR(tess_repeat(huge, 2, 0), TESS_EOVERFLOW, "repeated 2 times");
    EXPECT_ERROR(tess_tile(x, TESS_SHAPE(-1, 2)), TESS_EINVAL, "repeated -1 times");
    EXPECT_ERROR(tess_diagonal(huge, 0, 0, 1), TESS_EAXIS, "diagonal: ");
    EXPECT_ERROR(tess_diag(tess_scalar(s, 1), 0), TESS_ESHAPE, "1 or 2 axes");
    EXPECT_ERROR(tess_pad(x, TESS_AXIS(2), 1, 1, TESS_PAD_EDGE), TESS_EAXIS, "pad: ");
    EXPECT_ERROR(tess_pad(x, TESS_AXIS(0), INT64_MAX, 1, TESS_PAD_EDGE), TESS_EOVERFLOW, "pad: ");
    EXPECT_ERROR(tess_pad_values(x, TESS_AXIS(0), 1, 1, TESS_PAD_WRAP, x, x), TESS_EINVAL,
                 "not a valid mode");
    tess_session_close(s);
}
