// SPDX-License-Identifier: Apache-2.0
//
// Selections: their elements, by the oracle of rows.h, and when they are counted.

#include "tests/support/rows.h"

static void
check_selected(const char *what, const struct moved *x)
{
    struct rows list;
    if (!rows_begin(x, &list)) {
        return;
    }
    struct rows rows = list;
    const int64_t kept = rows.size * 2 / 3;
    ROWS_FILL(&list, rows.size, i % 3);
    tess_array *mask = rows_array(x, &list);
    tess_array *selected = tess_compress(x->x, mask, rows.axis);
    ROWS_FILL(&rows, kept, i * 3 / 2 + 1);
    rows_expect(what, x, selected, &rows);
    ROWS_FILL(&rows, kept + kept / 2, i - i % 3 + (i % 3 == 0 ? 1 : 2));
    rows_expect(what, x, tess_repeat_each(x->x, mask, rows.axis), &rows);
    ROWS_FILL(&rows, rows.size, i % 3 == 0 ? i : (kept - 1 - i * 2 / 3) * 3 / 2 + 1);
    tess_array *turned = tess_flip(selected, TESS_AXIS(rows.axis));
    rows_expect(what, x, tess_assign_mask(x->x, mask, turned, rows.axis), &rows);
}

Test(selection, rows_are_selected_repeated_and_assigned_to)
{
    moved_for_all(check_selected);
}

Test(selection, rows_that_are_repeated_often_get_chunks_of_the_usual_size)
{
    tess_session *s = open_embedded(2);
    s->chunk_bytes = 128;
    tess_array *x = rows_numbers(s, 4, 3);
    tess_array *many = tess_repeat_each(x, tess_multiply(x, tess_scalar_int(s, 50)), 0);
    cr_assert_leq(tess_array_chunk_size(many, 0, 0), 16);
    EXPECT_NUMBERS(tess_slice(many, TESS_INDEX(TESS_RANGE(49, 51, 1))), 1, 2);
    EXPECT_NUMBERS(tess_sum(many, TESS_AXES_ALL), 700);
    tess_session_close(s);
}

// 6, 7, 8, 9 of a matrix.
static tess_array *
large_ones(tess_session *s)
{
    tess_array *x =
        tess_rechunk(tess_reshape(rows_numbers(s, 10, 5), TESS_SHAPE(2, 5)), TESS_CHUNKS(2, 2));
    return tess_compress(x, tess_greater(x, tess_scalar_int(s, 5)), 0);
}

Test(selection, operations_and_reductions_count_nothing)
{
    tess_session *s = open_embedded(2);
    tess_array *y = large_ones(s);
    tess_array *mean = tess_mean(tess_add(tess_cast(y, TESS_F32), y), TESS_AXES_ALL);
    tess_array *least = tess_min(y, TESS_AXIS(0));
    cr_assert_eq(tess_array_ndim(y), 1);
    cr_assert_eq(tess_session_report(s).tasks, 0);
    EXPECT_NUMBERS(mean, 15);
    EXPECT_NUMBERS(least, 6);
    cr_assert(!tess_array_is_settled(y));
    cr_assert_eq(tess_array_count(y), 4);
    cr_assert(tess_array_is_settled(y));
    tess_session_close(s);
}

Test(selection, it_is_kept_copied_and_freed_before_and_after_it_is_counted)
{
    tess_session *s = open_embedded(2);
    tess_session *other = open_embedded(1);
    tess_scope_begin(s);
    tess_array *y = large_ones(s);
    tess_array *z = tess_cast(y, TESS_C64);
    tess_array *early = tess_array_copy_to(other, z, NULL);
    cr_assert_eq(tess_persist(y), TESS_OK);
    cr_assert_eq(tess_persist(z), TESS_OK);
    tess_array *late = tess_array_copy_to(other, y, NULL);
    EXPECT_NUMBERS(tess_add(tess_real(z), tess_flip(y, TESS_AXIS(0))), 15, 15, 15, 15);
    tess_scope_end(s);
    cr_assert(s->nodes == NULL);
    tess_session_close(s);
    EXPECT_NUMBERS(tess_real(early), 6, 7, 8, 9);
    EXPECT_NUMBERS(late, 6, 7, 8, 9);
    tess_session_close(other);
}

Test(selection, new_contents_of_the_same_memory_are_counted_anew)
{
    tess_session *s = open_embedded(1);
    bool mask[3] = {false};
    for (int i = 0; i < 3; i++) {
        mask[i] = true;
        tess_array *x = tess_from_memory(s, mask, TESS_BOOL, TESS_SHAPE(3), NULL, TESS_CHUNKS(2));
        cr_assert_eq(tess_array_count(tess_flatnonzero(x)), i + 1);
    }
    tess_session_close(s);
}

Test(selection, indices_are_found_and_what_cannot_be_is_refused)
{
    tess_session *s = open_embedded(1);
    tess_array *x = tess_eye(s, 3, 4, 2, TESS_CHUNKS(2, 3), TESS_F64);
    tess_array *line = rows_numbers(s, 4, 2);
    tess_array *broken = tess_flatnonzero(tess_take(line, tess_square(line), 0));
    tess_array *found[3];
    cr_assert_eq(tess_nonzero(x, found, 2), TESS_OK);
    EXPECT_NUMBERS(found[1], 2, 3);
    EXPECT_NUMBERS(tess_argwhere(x), 0, 2, 1, 3);
    cr_assert_eq(tess_nonzero(x, found, 3), TESS_ESHAPE);
    EXPECT_ERROR(found[2], TESS_ESHAPE, "the output has 3");
    EXPECT_ERROR(tess_compress(x, line, 0), TESS_EINDEX, "a mask of (4,)");
    EXPECT_ERROR(tess_compress(x, line, 2), TESS_EAXIS, "compress: ");
    EXPECT_ERROR(tess_assign_mask(x, x, line, 0), TESS_ESHAPE, "(4,) does not fit (2,)");
    EXPECT_ERROR(tess_repeat_each(x, x, 0), TESS_EDTYPE, "not float64");
    EXPECT_ERROR(tess_repeat_each(x, tess_negative(line), 1), TESS_EINVAL, "cannot be repeated -");
    EXPECT_ERROR(tess_sum(broken, TESS_AXIS(1)), TESS_EAXIS, "sum: ");
    EXPECT_ERROR(tess_ravel(broken), TESS_EINDEX, "index 4");
    cr_assert_eq(tess_settle(broken), TESS_EINDEX);
    cr_assert_eq(tess_array_count(broken), 0);
    tess_session_close(s);
}

Test(selection, a_dry_run_refuses_to_count_and_leaves_the_selection_valid)
{
    tess_session *s = open_embedded(1);
    tess_array *found = tess_flatnonzero(tess_eye(s, 2, 2, 0, TESS_CHUNKS(1, 2), TESS_F64));
    tess_dry_run_begin();
    tess_array *total = tess_sum(found, TESS_AXES_ALL);
    cr_assert_not(tess_dry_run_end());
    tess_dry_run_begin();
    EXPECT_ERROR(tess_ravel(found), TESS_ECANCELLED, "dry run");
    cr_assert(tess_dry_run_end());
    cr_assert_not(tess_array_is_settled(found));
    EXPECT_NUMBERS(total, 3);
    EXPECT_NUMBERS(tess_ravel(found), 0, 3);
    tess_session_close(s);
}
