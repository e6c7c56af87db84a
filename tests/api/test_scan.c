// SPDX-License-Identifier: Apache-2.0
//
// Scans and windows. The oracle is a loop over each window of dense memory.

#include "tests/support/rows.h"

enum { ROWS = 150, COLUMNS = 40 };

// Expects of each window along `axis`, or with 0 of all so far, the sum or the largest element.
static void
expect_folded(const struct moved *x, tess_array *y, int axis, int64_t window, bool is_sum)
{
    const int64_t step = axis == 0 ? COLUMNS : 1;
    const int64_t fewer = window > 0 ? window - 1 : 0;
    int64_t want[ROWS * COLUMNS] = {0};
    int64_t count = 0;
    for (int64_t last = 0; last < ROWS * COLUMNS; last++) {
        const int64_t place = last / step % x->shape.size[axis];
        for (int64_t back = 0; place >= fewer && back <= (window > 0 ? fewer : place); back++) {
            const int64_t value = x->data[last - back * step];
            want[count] = is_sum ? want[count] + value : value > want[count] ? value : want[count];
        }
        count += place >= fewer;
    }
    rows_expect_numbers(y, want, count);
}

Test(scan, scans_and_windows_are_right_in_every_way_of_making_them)
{
    static const int64_t ragged[] = {0, 30, 1, 0, 59, 60, 0};
    const tess_chunks cuts[] = {TESS_CHUNKS_NONE, TESS_CHUNKS(1, 30), TESS_CHUNKS(40, 3),
                                TESS_CHUNKS(9, 19),
                                tess_chunks_list(TESS_CHUNKS(1, 9), 0, ragged, 7)};
    const tess_dtype dtypes[] = {TESS_U8, TESS_I32, TESS_F32};
    for (int i = 0; i < 20; i++) {
        tess_session *s = open_embedded(2);
        s->chunk_bytes = i < 10 ? 2048 : TSI_CHUNK_BYTES;
        struct moved x = moved_open(s, TESS_U8, TESS_SHAPE(ROWS, COLUMNS), cuts[i % 5]);
        tess_array *y = tess_cast(x.x, dtypes[i % 3]);
        const int axis = i % 2;
        const int64_t window = 2 + i * 7 % 30;
        expect_folded(&x, tess_cumsum(y, axis), axis, 0, true);
        expect_folded(&x, tess_cummax(y, axis), axis, 0, false);
        expect_folded(&x, tess_moving_sum(y, window, axis), axis, window, true);
        expect_folded(&x, tess_moving_max(y, window, axis), axis, window, false);
        expect_folded(&x, tess_sum(tess_sliding_window_view(y, 4, axis), TESS_AXIS(2)), axis, 4,
                      true);
        tess_session_close(s);
        moved_close(&x);
    }
}

Test(scan, sums_never_fall_and_have_the_same_bits_for_any_number_of_threads)
{
    enum { COUNT = 20000 };
    double *sums[2];
    for (int i = 0; i < 2; i++) {
        tess_session *s = open_embedded(1 + 2 * i);
        s->chunk_bytes = 4096;
        tess_array *waves = tess_sin(rows_numbers(s, COUNT, 50));
        sums[i] = compute(tess_cumsum(tess_maximum(waves, tess_scalar(s, 0)), 0));
        tess_session_close(s);
    }
    for (int k = 1; k < COUNT; k++) {
        cr_assert(sums[0][k] == sums[1][k] && sums[0][k] >= sums[0][k - 1], "%d", k);
    }
    free(sums[0]);
    free(sums[1]);
}

Test(scan, blocks_are_coarsened_and_what_cannot_be_is_refused)
{
    tess_session *s = open_embedded(1);
    tess_array *x = tess_reshape(rows_numbers(s, 14, 3), TESS_SHAPE(2, 7));
    EXPECT_NUMBERS(tess_coarsen(x, TESS_SHAPE(1, 3), tess_max, true), 2, 5, 9, 12);
    EXPECT_NUMBERS(tess_coarsen(x, TESS_SHAPE(2, 2), tess_mean, true), 4, 6, 8);
    tess_array *most = tess_reshape(x, TESS_SHAPE(1, 1, 1, 2, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 7, 1));
    const tess_shape window = TESS_SHAPE(1, 1, 1, 2, 1, 1, 1, 1, 1, 1, 1, 1, 1, 1, 2, 1);
    EXPECT_NUMBERS(tess_coarsen(most, window, tess_mean, true), 4, 6, 8);
    EXPECT_ERROR(tess_coarsen(x, TESS_SHAPE(2, 2), tess_sum, false), TESS_ESHAPE, "fit axis 1");
    EXPECT_ERROR(tess_coarsen(x, TESS_SHAPE(2), tess_sum, false), TESS_ESHAPE, "of 1 axes");
    EXPECT_ERROR(tess_coarsen(x, TESS_SHAPE(1, 1), NULL, false), TESS_EINVAL, "is NULL");
    EXPECT_ERROR(tess_cumprod(x, 2), TESS_EAXIS, "cumprod: ");
    EXPECT_ERROR(tess_cummin(tess_cast(x, TESS_C64), 0), TESS_EDTYPE, "complex64");
    EXPECT_ERROR(tess_moving_min(tess_cast(x, TESS_C64), 2, 0), TESS_EDTYPE, "moving_min: ");
    EXPECT_ERROR(tess_moving_mean(x, 0, 0), TESS_EINVAL, "window of 0");
    EXPECT_ERROR(tess_sliding_window_view(x, 3, 0), TESS_ESHAPE, "window of 3");
    tess_session_close(s);
}
