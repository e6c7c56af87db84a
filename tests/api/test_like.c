// SPDX-License-Identifier: Apache-2.0
//
// Arrays that take their shape, chunks or dtype from another.

#include "tests/support/api.h"

static void
expect_same_chunks(const char *what, const tess_array *x, const tess_array *y)
{
    cr_assert_eq(tess_array_status(y), TESS_OK, "%s: %s", what, tess_array_error(y));
    cr_assert_eq(tess_array_ndim(x), tess_array_ndim(y), "%s", what);
    for (int a = 0; a < tess_array_ndim(x); a++) {
        cr_assert_eq(tess_array_chunk_count(x, a), tess_array_chunk_count(y, a), "%s", what);
        for (int64_t i = 0; i < tess_array_chunk_count(x, a); i++) {
            cr_assert_eq(tess_array_chunk_size(x, a, i), tess_array_chunk_size(y, a, i), "%s",
                         what);
        }
    }
}

static void
expect_filled(const char *what, const tess_array *x, tess_array *y, double value)
{
    expect_same_chunks(what, x, y);
    cr_assert_eq(tess_array_dtype(y), tess_array_dtype(x), "%s", what);
    double *pairs = compute(tess_cast(y, TESS_C128));
    for (int64_t i = 0; i < tess_array_count(y); i++) {
        cr_assert(pairs[2 * i] == value && pairs[2 * i + 1] == 0, "%s", what);
    }
    free(pairs);
}

Test(api_like, every_dtype_and_chunking_is_kept_and_no_element_is_read)
{
    static const tess_dtype dtypes[] = {TESS_BOOL, TESS_I8,  TESS_I16, TESS_I32, TESS_I64,
                                        TESS_U8,   TESS_U16, TESS_U32, TESS_U64, TESS_F16,
                                        TESS_BF16, TESS_F32, TESS_F64, TESS_C64, TESS_C128};
    tess_session *s = open_embedded(2);
    for (size_t d = 0; d < sizeof dtypes / sizeof *dtypes; d++) {
        for (int i = 0; i < GRID_CASE_COUNT; i++) {
            const struct grid_case *grid = &grid_cases()[i];
            const double cast = dtypes[d] == TESS_BOOL ? 1 : dtypes[d] < TESS_F32 ? 7 : 7.5;
            tess_array *x = tess_placeholder(s, dtypes[d], grid->shape, NULL, grid->chunks);

            expect_filled(grid->name, x, tess_zeros_like(x), 0);
            expect_filled(grid->name, x, tess_ones_like(x), 1);
            expect_filled(grid->name, x, tess_full_like(x, 7.5), cast);
            expect_filled(grid->name, x, tess_ones(s, grid->shape, tess_array_chunks(x), dtypes[d]),
                          1);
        }
    }
    tess_session_close(s);
}

Test(api_like, chunks_of_a_slice_begin_with_a_short_one)
{
    tess_session *s = open_embedded(1);
    tess_array *whole = tess_zeros(s, TESS_SHAPE(20, 9, 12), TESS_CHUNKS(6, 4, 5), TESS_I8);
    tess_array *x = tess_slice(
        whole, TESS_INDEX(TESS_RANGE(4, 19, 1), TESS_WHOLE, TESS_RANGE(TESS_OPEN, TESS_OPEN, -1)));

    const tess_chunks chunks = tess_array_chunks(x);

    cr_assert(chunks.list_count[0] == 4 && chunks.list[0][0] == 2 && chunks.list[0][3] == 1);
    cr_assert(chunks.list[1] == NULL && chunks.step[1] == 4);
    cr_assert_eq(tess_array_chunks(x).list[2], chunks.list[2]);
    expect_same_chunks("slice", x, tess_ones(s, tess_array_shape(x), chunks, TESS_F32));
    tess_session_close(s);
}

Test(api_like, a_value_may_be_an_array_that_is_broadcast)
{
    tess_session *s = open_embedded(1);
    tess_array *x = tess_zeros(s, TESS_SHAPE(2, 3), TESS_CHUNKS(1, 2), TESS_I16);
    tess_array *row = tess_arange(s, 0.5, 3, 1, TESS_CHUNKS_NONE, TESS_F64);

    tess_array *filled = tess_full_like(x, row);

    int16_t *values = compute(filled);
    cr_assert(memcmp(values, (int16_t[]){0, 1, 2, 0, 1, 2}, 6 * sizeof *values) == 0);
    expect_same_chunks("broadcast", x, filled);
    cr_assert_eq(tess_array_status(tess_full_like(row, x)), TESS_ESHAPE);
    free(values);
    tess_session_close(s);
}

Test(api_like, a_failed_array_has_no_valid_chunks)
{
    tess_session *s = open_embedded(1);
    tess_array *failed = tess_zeros(s, TESS_SHAPE(-1), TESS_CHUNKS_AUTO, TESS_F64);

    cr_assert_eq(tess_zeros_like(failed), failed);
    cr_assert_eq(tess_array_status(tess_ones_like(NULL)), TESS_EINVAL);
    tess_array *made = tess_zeros(s, tess_array_shape(failed), tess_array_chunks(failed), TESS_F64);
    cr_assert_eq(tess_array_status(made), TESS_ECHUNKS);
    tess_session_close(s);
}
