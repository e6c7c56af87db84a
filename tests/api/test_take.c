// SPDX-License-Identifier: Apache-2.0
//
// Taking and assigning by indices. The oracle is dense memory (rows.h).

#include "tests/support/random.h"
#include "tests/support/rows.h"

static struct test_random source = {1};

// The list along its axis, with as many axes as `x` has.
static tess_array *
for_each_line(const struct moved *x, const struct rows *rows)
{
    tess_shape shape = x->shape;
    for (int a = 0; a < shape.ndim; a++) {
        shape.size[a] = a == rows->axis ? rows->count : 1;
    }
    return tess_reshape(rows_array(x, rows), shape);
}

static void
check_taken(const char *what, const struct moved *x)
{
    struct rows rows;
    if (!rows_begin(x, &rows) || rows.size == 0) {
        return;
    }
    // Few; then many, of which half name one row.
    ROWS_FILL(&rows, rows.size / 2, test_random_between(&source, 0, rows.size - 1));
    rows_expect(what, x, tess_take(x->x, rows_array(x, &rows), rows.axis), &rows);
    ROWS_FILL(&rows, 2 * rows.size, i % 2 * test_random_between(&source, 0, rows.size - 1));
    tess_array *listed = rows_array(x, &rows);
    rows_expect(what, x, tess_take(x->x, listed, rows.axis), &rows);
    rows_expect(what, x, tess_take(x->x, tess_cast(listed, TESS_U8), rows.axis), &rows);
    rows_expect(what, x, tess_take_along_axis(x->x, for_each_line(x, &rows), rows.axis), &rows);
}

Test(take, rows_are_taken_in_any_order)
{
    moved_for_all(check_taken);
}

static void
check_put(const char *what, const struct moved *x)
{
    struct rows places;
    if (!rows_begin(x, &places) || places.size == 0) {
        return;
    }
    struct rows rows = places;
    ROWS_FILL(&places, rows.size, i % 2 * test_random_between(&source, 0, rows.size - 1));
    ROWS_FILL(&rows, rows.size, i);
    for (int64_t i = 0; i < places.count; i++) {
        rows.from[places.from[i]] = i;
    }
    tess_array *listed = rows_array(x, &places);
    rows_expect(what, x, tess_put(x->x, listed, x->x, rows.axis), &rows);
    rows_expect(what, x, tess_put(x->x, tess_cast(listed, TESS_I16), x->x, rows.axis), &rows);
    rows_expect(what, x, tess_put_along_axis(x->x, for_each_line(x, &places), x->x, rows.axis),
                &rows);
    ROWS_FILL(&places, rows.size, rows.size - i);
    ROWS_FILL(&rows, 2 * rows.size, i % 2 == 0 ? i / 2 : rows.size - 1 - i / 2);
    rows_expect(what, x, tess_insert(x->x, rows_array(x, &places), x->x, rows.axis), &rows);
}

Test(take, rows_are_put_and_inserted_and_the_last_for_a_place_stays)
{
    moved_for_all(check_put);
}

static void
check_assigned(const char *what, const struct moved *x)
{
    struct rows rows;
    if (!rows_begin(x, &rows)) {
        return;
    }
    tess_indices to = {.count = rows.axis + 1};
    tess_indices from = to;
    for (int a = 0; a <= rows.axis; a++) {
        to.index[a] = TESS_RANGE(TESS_OPEN, TESS_OPEN, a == rows.axis ? -3 : 1);
        from.index[a] = TESS_RANGE(TESS_OPEN, TESS_OPEN, a == rows.axis ? 3 : 1);
    }
    ROWS_FILL(&rows, rows.size, (rows.size - 1 - i) % 3 == 0 ? rows.size - 1 - i : i);
    rows_expect(what, x, tess_assign(x->x, to, tess_slice(x->x, from)), &rows);
}

Test(take, a_slice_is_assigned_to)
{
    moved_for_all(check_assigned);
}

Test(take, a_permutation_of_more_than_the_memory_is_undone_by_putting)
{
    enum { COUNT = 1 << 20, CHUNK = 1 << 15 };
    tess_session *s = open_limited(2, 6 << 20);
    s->chunk_bytes = CHUNK * sizeof(int64_t);
    tess_array *x = rows_numbers(s, COUNT, CHUNK);
    tess_array *order =
        tess_remainder(tess_multiply(x, tess_scalar_int(s, 40503)), tess_scalar_int(s, COUNT));
    EXPECT_NUMBERS(tess_sum(tess_equal(tess_take(x, order, 0), order), TESS_AXES_ALL), COUNT);
    EXPECT_NUMBERS(tess_sum(tess_equal(tess_put(order, order, order, 0), x), TESS_AXES_ALL), COUNT);
    tess_session_close(s);
}

Test(take, what_cannot_be_is_refused)
{
    tess_session *s = open_embedded(1);
    tess_array *x = tess_ones(s, TESS_SHAPE(3, 4), TESS_CHUNKS(2, 2), TESS_F32);
    const int64_t list[] = {0, -4};
    tess_array *listed = tess_from_memory(s, list, TESS_I64, TESS_SHAPE(2), NULL, TESS_CHUNKS_NONE);
    tess_array *const both[] = {listed, rows_numbers(s, 5, 2)};
    tess_array *wide = tess_broadcast_to(listed, TESS_SHAPE(5, 2));
    float out[20];
    EXPECT_ERROR(tess_take(x, listed, 0), TESS_EINDEX, "index -4");
    EXPECT_ERROR(tess_take(x, listed, 2), TESS_EAXIS, "take: ");
    EXPECT_ERROR(tess_take(x, x, 0), TESS_EDTYPE, "not float32");
    EXPECT_ERROR(tess_take(rows_numbers(s, 0, 1), both[1], 0), TESS_EINDEX, "empty axis");
    EXPECT_ERROR(tess_take_points(x, NULL, 1, 0), TESS_EINVAL, "the list of arrays is empty");
    EXPECT_ERROR(tess_take_points(x, both, 2, 1), TESS_EAXIS, "2 arrays");
    EXPECT_ERROR(tess_take_points(x, both, 2, 0), TESS_ESHAPE, "broadcast");
    EXPECT_ERROR(tess_take_along_axis(x, listed, 0), TESS_ESHAPE, "have 1 axes");
    EXPECT_ERROR(tess_take_along_axis(x, wide, 1), TESS_ESHAPE, "does not fit");
    EXPECT_ERROR(tess_put(x, listed, x, 1), TESS_ESHAPE, "(3, 4) does not fit (3, 2)");
    EXPECT_ERROR(tess_put(x, listed, NULL, 1), TESS_EINVAL, "is NULL");
    EXPECT_ERROR(tess_assign(x, TESS_INDEX(TESS_AT(3)), x), TESS_EINDEX, "assign: ");
    EXPECT_ERROR(tess_insert(x, both[1], x, 0), TESS_EINDEX, "index 4");
    EXPECT_ERROR(tess_delete(x, listed, 0), TESS_EINDEX, "delete: ");
    EXPECT_ERROR(tess_ravel_multi_index(both, TESS_SHAPE(3)), TESS_EINDEX, "index -4");
    tess_array *found[2];
    cr_assert_eq(tess_unravel_index(listed, TESS_SHAPE(3, 4, 5), found, 2), TESS_ESHAPE);
    EXPECT_ERROR(found[1], TESS_ESHAPE, "unravel_index: ");
    cr_assert_eq(tess_unravel_index(x, TESS_SHAPE(3, 4), found, 2), TESS_EDTYPE);
    cr_assert_eq(tess_unravel_index(NULL, TESS_SHAPE(3, 4), found, 2), TESS_EINVAL);
    cr_assert_eq(tess_compute(tess_take(x, both[1], 0), out, sizeof out), TESS_EINDEX);
    cr_assert_eq(
        tess_compute(tess_take_along_axis(wide, tess_square(wide), 1), (void *)out, sizeof out),
        TESS_EINDEX);
    tess_session_close(s);
}
