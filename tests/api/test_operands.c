// SPDX-License-Identifier: Apache-2.0
//
// The macros that take numbers as operands. tests/python/engine/interface/test_c_numbers.py
// compares each function with NumPy.

#include <complex.h>

#include "engine/graph/session.h"
#include "tests/support/api.h"

static tess_array *
ones(tess_session *s, tess_dtype dtype)
{
    return tess_ones(s, TESS_SHAPE(3), TESS_CHUNKS(2), dtype);
}

static void
expect_value(tess_array *x, tess_dtype dtype, double complex value)
{
    cr_assert_eq(tess_array_dtype(x), dtype, "%s", tess_array_error(x));
    double complex *values = compute(tess_cast(x, TESS_C128));
    cr_assert(values[2] == value, "%g%+gi", creal(values[2]), cimag(values[2]));
    free(values);
}

static size_t
count_nodes(const tess_session *s)
{
    size_t count = 0;
    for (const struct tess_array *node = s->nodes; node != NULL; node = node->next) {
        count++;
    }
    return count;
}

Test(api_operands, only_the_kind_of_a_c_type_matters)
{
    enum colour { RED, GREEN };
    const struct {
        unsigned three_bits : 3;
    } fields = {5};
    const bool yes = true;
    const enum colour green = GREEN;
    tess_session *s = open_embedded(1);
    tess_array *small = ones(s, TESS_I8);
    tess_array *single = ones(s, TESS_F32);

    expect_value(tess_add(small, (char)2), TESS_I8, 3);
    expect_value(tess_add(small, (short)-3), TESS_I8, -2);
    expect_value(tess_subtract(0, small), TESS_I8, -1);
    expect_value(tess_add(small, sizeof(int32_t)), TESS_I8, 5);
    expect_value(tess_add(small, fields.three_bits), TESS_I8, 6);
    expect_value(tess_subtract(ones(s, TESS_I64), INT64_MAX), TESS_I64, (double)(1 - INT64_MAX));
    expect_value(tess_assign_mask(single, small, 0, 0), TESS_F32, 0);
    expect_value(tess_add(small, green), TESS_I8, 2);
    expect_value(tess_add(small, 0.5F), TESS_F64, 1.5);
    expect_value(tess_add(ones(s, TESS_BOOL), yes), TESS_BOOL, 1);
    expect_value(tess_add(ones(s, TESS_BOOL), 1), TESS_I64, 2);
    expect_value(tess_divide(3.0L, single), TESS_F32, 3);
    expect_value(tess_multiply(single, UINT64_C(1) << 63), TESS_F32, 0x1p63);
    expect_value(tess_multiply(single, 2.0 - 3.0 * I), TESS_C64, 2.0 - 3.0 * I);
    expect_value(tess_clip(small, 0, 0), TESS_I8, 0);
    expect_value(tess_where(small, 7, 0.5), TESS_F64, 7);
    tess_session_close(s);
}

Test(api_operands, each_argument_is_evaluated_once)
{
    tess_session *s = open_embedded(1);
    tess_array *list[] = {ones(s, TESS_I32), NULL};
    int index = 0;
    int number = 4;

    tess_array *sum = tess_add(list[index++], number++);

    expect_value(sum, TESS_I32, 5);
    cr_assert(index == 1 && number == 5);
    tess_session_close(s);
}

Test(api_operands, pointers_to_functions_and_compound_literals_still_work)
{
    tess_array *(*const add)(tess_array *, tess_array *) = tess_add;
    tess_session *s = open_embedded(1);
    void *untyped = ones(s, TESS_F64);

    tess_array *x = tess_add(
        tess_from_memory(s, (double[]){1, 2, 3}, TESS_F64, TESS_SHAPE(3), NULL, TESS_CHUNKS(2)), 1);

    expect_value(add(x, tess_scalar(s, 2)), TESS_F64, 6);
    expect_value(tess_add((tess_array *[]){NULL, x}[1], x), TESS_F64, 8);
    expect_value(tess_add(untyped, (tess_add)(x, x)), TESS_F64, 9);
    tess_session_close(s);
}

#define STEP(x) (tess_add((x), 1))
#define FOUR_STEPS(x) STEP(STEP(STEP(STEP(x))))

// This would not compile in any reasonable time if each level doubled the text.
Test(api_operands, calls_can_be_nested_deeply)
{
    tess_session *s = open_embedded(1);
    tess_array *x = ones(s, TESS_I16);

    x = FOUR_STEPS(FOUR_STEPS(FOUR_STEPS(FOUR_STEPS(FOUR_STEPS(FOUR_STEPS(FOUR_STEPS(x)))))));

    expect_value(x, TESS_I16, 29);
    tess_session_close(s);
}

Test(api_operands, numbers_leave_no_arrays_behind)
{
    tess_session *s = open_embedded(1);
    tess_array *x = ones(s, TESS_F32);
    const size_t before = count_nodes(s);

    for (int i = 0; i < 10; i++) {
        tess_array_free(tess_clip(x, -i, i + 0.5));
        tess_array_free(tess_multiply(x, i + 1.0 * I));
        tess_array_free(tess_xlogy(i, x));
        tess_array_free(tess_full_like(x, i));
    }

    cr_assert_eq(count_nodes(s), before);
    tess_session_close(s);
}

Test(api_operands, failures_are_passed_on_and_name_the_line)
{
    tess_session *s = open_embedded(1);
    tess_array *small = ones(s, TESS_U8);
    tess_array *failed = tess_sum(small, TESS_AXIS(3));

    cr_assert_eq(tess_add(2, failed), failed);
    cr_assert_eq(tess_clip(small, 0, failed), failed);
    cr_assert_eq(tess_float_power(2, failed), failed);
    cr_assert_eq(tess_array_status(tess_add(small, -1)), TESS_EOVERFLOW);
    cr_assert(strstr(tess_session_error(s), "test_operands.c:") != NULL);
    cr_assert_eq(tess_array_status(tess_full_like(small, 256)), TESS_EOVERFLOW);
    cr_assert_eq(tess_array_status(tess_assign(small, TESS_INDEX(TESS_AT(0)), -1)), TESS_EOVERFLOW);
    cr_assert_eq(tess_array_status(tess_add(small, NULL)), TESS_EINVAL);
    cr_assert_eq(tess_array_status(tess_add(NULL, 1)), TESS_EINVAL);
    cr_assert_eq(tess_array_status(tess_full_like(small, UINT64_MAX)), TESS_EOVERFLOW);
    cr_assert_eq(tess_array_status(tess_assign_mask(small, small, 256, 0)), TESS_EOVERFLOW);
    cr_assert_eq(tess_array_status(tess_multiply(small, tess_add(1, 2))), TESS_EINVAL);
    cr_assert(strstr(tess_session_error(s), "multiply: operand 1: a function was given only") !=
              NULL);
    cr_assert_eq(tess_array_status(tess_xlogy(1, 2)), TESS_EINVAL);
    cr_assert_eq(tess_array_status(tess_where(NULL, 1, small)), TESS_EINVAL);
    tess_session_close(s);
}
