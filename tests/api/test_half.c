// SPDX-License-Identifier: Apache-2.0
//
// float16 and bfloat16 in C: values known from their formats, and every place where an array is
// more than its elements. tests/python/array/encodings/test_half.py compares the operations with
// NumPy's.

#include <unistd.h>

#include "tests/support/api.h"

static const tess_dtype halves[] = {TESS_F16, TESS_BF16};

// 1, −2, 3 and ½ in both.
static const uint16_t given[2][4] = {{0x3C00, 0xC000, 0x4200, 0x3800},
                                     {0x3F80, 0xC000, 0x4040, 0x3F00}};

static tess_session *session;

static void
open_session(void)
{
    session = open_embedded(2);
}

static void
close_session(void)
{
    tess_session_close(session);
}

TestSuite(api_half, .init = open_session, .fini = close_session);

static tess_array *
matrix(int half)
{
    return tess_from_memory(session, given[half], halves[half], TESS_SHAPE(2, 2), NULL,
                            TESS_CHUNKS(1, 2));
}

static void
expect_values(tess_array *x, tess_dtype dtype, const double wanted[4])
{
    double got[4] = {0};
    cr_assert_eq(tess_array_dtype(x), dtype, "%s", tess_array_error(x));
    cr_assert_eq(tess_compute(tess_cast(x, TESS_F64), got, sizeof got), TESS_OK, "%s",
                 tess_session_error(session));
    for (int i = 0; i < 4; i++) {
        cr_assert_eq(got[i], wanted[i], "%s: %g, not %g", tess_explain(x), got[i], wanted[i]);
    }
}

Test(api_half, all_bits_come_back_from_float32)
{
    static uint16_t all[1 << 16];
    static uint16_t back[1 << 16];
    for (int i = 0; i < 1 << 16; i++) {
        all[i] = (uint16_t)i;
    }
    for (int h = 0; h < 2; h++) {
        tess_array *x =
            tess_from_memory(session, all, halves[h], TESS_SHAPE(1 << 16), NULL, TESS_CHUNKS(9999));
        cr_assert_eq(tess_compute(tess_cast(tess_cast(x, TESS_F32), halves[h]), back, sizeof back),
                     TESS_OK);
        cr_assert(memcmp(all, back, sizeof all) == 0);
    }
}

Test(api_half, float64_is_rounded_once)
{
    for (int h = 0; h < 2; h++) {
        const double unit = h == 0 ? 0x1p-10 : 0x1p-7;
        const double near[4] = {1 + unit / 2, 1 + unit / 2 + 0x1p-40, 1 + 1.5 * unit - 0x1p-40,
                                1e300};
        tess_array *x =
            tess_from_memory(session, near, TESS_F64, TESS_SHAPE(4), NULL, TESS_CHUNKS(3));
        expect_values(tess_cast(x, halves[h]), halves[h],
                      (double[]){1, 1 + unit, 1 + unit, INFINITY});
        expect_values(tess_full(session, TESS_SHAPE(1), TESS_CHUNKS(1), halves[h], near[1]),
                      halves[h], (double[4]){1 + unit});
    }
}

Test(api_half, operations_keep_the_dtype_and_sums_lose_no_small_terms)
{
    for (int h = 0; h < 2; h++) {
        const tess_dtype dtype = halves[h];
        tess_array *x = matrix(h);
        tess_array *ones = tess_ones(session, TESS_SHAPE(8192), TESS_CHUNKS(1), dtype);
        expect_values(tess_add(tess_transpose(x, TESS_REVERSED), tess_scalar(session, 0.5)), dtype,
                      (double[]){1.5, 3.5, -1.5, 1});
        expect_values(tess_matmul(x, x), dtype, (double[]){-5, -3, 4.5, -5.75});
        expect_values(tess_nanmean(x, TESS_AXIS(0)), dtype, (double[4]){2, -0.75});
        expect_values(tess_sum(ones, TESS_AXES_ALL), dtype, (double[4]){8192});
        expect_values(tess_arange(session, 1, 3, 0.5, TESS_CHUNKS(3), dtype), dtype,
                      (double[]){1, 1.5, 2, 2.5});
        expect_values(tess_add(x, matrix(1 - h)), TESS_F32, (double[]){2, -4, 6, 1});
        cr_assert_eq(tess_array_status(tess_bitwise_and(x, x)), TESS_EDTYPE);
        cr_assert(strstr(tess_session_error(session), tess_dtype_name(dtype)) != NULL);
    }
}

Test(api_half, what_is_kept_is_not_computed_again)
{
    uint16_t bits[1] = {given[0][2]};
    tess_array *x = tess_negative(
        tess_from_memory(session, bits, TESS_F16, TESS_SHAPE(1), NULL, TESS_CHUNKS(1)));
    cr_assert_eq(tess_persist(x), TESS_OK);
    bits[0] = given[0][0];
    expect_values(x, TESS_F16, (double[4]){-3});
    tess_release(x);
    expect_values(x, TESS_F16, (double[4]){-1});
}

Test(api_half, npy_files_have_float16_alone)
{
    char path[] = "/tmp/tessera-half-XXXXXX";
    close(mkstemp(path));
    cr_assert_eq(tess_save_npy(matrix(0), path), TESS_OK, "%s", tess_session_error(session));
    cr_assert_eq(tess_save_npy(matrix(1), path), TESS_EDTYPE);
    expect_values(tess_load_npy(session, path, TESS_CHUNKS(2, 1)), TESS_F16,
                  (double[]){1, -2, 3, 0.5});
    unlink(path);
}

static tess_status
flip_signs(tess_task *task)
{
    const tess_dtype dtype = (tess_dtype)task->arguments.integers[0];
    if (task->inputs->dtype != dtype || task->results->dtype != dtype) {
        return TESS_EDTYPE;
    }
    for (int64_t i = 0; i < task->inputs->count; i++) {
        ((uint16_t *)task->results->data)[i] = ((const uint16_t *)task->inputs->data)[i] ^ 0x8000;
    }
    return TESS_OK;
}

Test(api_half, functions_of_users_get_two_bytes_an_element)
{
    cr_assert_eq(tess_function_register(&(tess_function){.name = "flip", .run = flip_signs}),
                 TESS_OK);
    for (int h = 0; h < 2; h++) {
        tess_array *x = matrix(h);
        const int64_t dtype = halves[h];
        const tess_apply apply = {.function = "flip",
                                  .arguments = {.integers = &dtype, .integer_count = 1}};
        expect_values(tess_map_blocks(&apply, &x, 1), halves[h], (double[]){-1, 2, -3, -0.5});
    }
}
