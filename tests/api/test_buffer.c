// SPDX-License-Identifier: Apache-2.0
//
// Buffers of another type than the elements that they would get.

#include <stdio.h>
#include <unistd.h>

#include "tests/support/api.h"

// Computes `x` into buffers of every type, each with room for it; `allowed` lists those that it may
// go to.
static void
check_buffers(tess_array *x, const char *allowed)
{
    static union {
        bool of_bool[8];
        int8_t of_i8[8];
        int16_t of_i16[8];
        int32_t of_i32[8];
        int64_t of_i64[8];
        uint16_t of_u16[8];
        uint32_t of_u32[8];
        uint64_t of_u64[8];
        float of_f32[8];
        double of_f64[8];
        uint8_t of_u8[8];
        char of_char[8];
    } out;
    const struct {
        const char *name;
        tess_status status;
    } rows[] = {
        {"bool", tess_compute(x, out.of_bool, sizeof out)},
        {"int8", tess_compute(x, out.of_i8, sizeof out)},
        {"int16", tess_compute(x, out.of_i16, sizeof out)},
        {"int32", tess_compute(x, out.of_i32, sizeof out)},
        {"int64", tess_compute(x, out.of_i64, sizeof out)},
        {"uint16", tess_compute(x, out.of_u16, sizeof out)},
        {"uint32", tess_compute(x, out.of_u32, sizeof out)},
        {"uint64", tess_compute(x, out.of_u64, sizeof out)},
        {"float32", tess_compute(x, out.of_f32, sizeof out)},
        {"float64", tess_compute(x, out.of_f64, sizeof out)},
        {"bytes", tess_compute(x, out.of_u8, sizeof out)},
        {"chars", tess_compute(x, out.of_char, sizeof out)},
        {"void", tess_compute(x, (void *)&out, sizeof out)},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        const bool is_untyped = i >= 10;
        const tess_status wanted =
            is_untyped || strstr(allowed, rows[i].name) != NULL ? TESS_OK : TESS_EDTYPE;
        cr_assert_eq(rows[i].status, wanted, "%s into %s: %s", tess_dtype_name(tess_array_dtype(x)),
                     rows[i].name, tess_status_name(rows[i].status));
    }
}

Test(api_buffer, takes_the_elements_of_its_type_alone)
{
    // A name that is part of another stands for both.
    static const struct {
        tess_dtype dtype;
        const char *allowed;
    } rows[] = {
        {TESS_BOOL, "bool int8"}, {TESS_I8, "int8"},     {TESS_U8, "int8"},
        {TESS_I16, "uint16"},     {TESS_U16, "uint16"},  {TESS_I32, "uint32"},
        {TESS_U32, "uint32"},     {TESS_I64, "uint64"},  {TESS_U64, "uint64"},
        {TESS_F32, "float32"},    {TESS_F64, "float64"},
    };
    tess_session *session = open_embedded(1);
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        check_buffers(tess_ones(session, TESS_SHAPE(2, 4), TESS_CHUNKS_AUTO, rows[i].dtype),
                      rows[i].allowed);
    }
    tess_session_close(session);
}

Test(api_buffer, of_another_type_is_an_error_that_names_both_and_is_not_written)
{
    static float cube[2][3][4];
    double mean[4] = {7, 7, 7, 7};
    tess_session *session = open_embedded(1);
    tess_array *x = tess_full(session, TESS_SHAPE(2, 3, 4), TESS_CHUNKS_AUTO, TESS_F32, 300);
    tess_array *y = tess_mean(x, TESS_AXIS(0) | TESS_AXIS(1));
    cr_assert_eq(tess_compute(y, mean, sizeof mean), TESS_EDTYPE);
    const char *error = tess_session_error(session);
    cr_assert(strstr(error, "mean of shape (4,) and dtype float32 into a buffer of float64") !=
                  NULL,
              "%s", error);
    cr_assert(strstr(error, "test_buffer.c:") != NULL, "%s", error);
    cr_assert(mean[0] == 7 && mean[3] == 7);
    cr_assert_eq(tess_compute(x, cube, sizeof cube), TESS_OK, "%s", tess_session_error(session));
    cr_assert(cube[0][0][0] == 300 && cube[1][2][3] == 300);
    cr_assert_eq(tess_compute(tess_cast(x, TESS_F64), cube, sizeof cube), TESS_EDTYPE);
    cr_assert_eq((tess_compute)(y, mean, sizeof mean), TESS_OK);
    tess_session_close(session);
}

// What is wrong with the array, or the size, is told as without a type.
Test(api_buffer, of_another_type_does_not_hide_other_errors)
{
    double out[4] = {0};
    tess_session *session = open_embedded(1);
    tess_array *x = tess_zeros(session, TESS_SHAPE(4), TESS_CHUNKS_AUTO, TESS_F64);
    cr_assert_eq(tess_compute(NULL, out, sizeof out), TESS_EINVAL);
    cr_assert_eq(tess_compute(x, out, sizeof out - 1), TESS_EBUFFER);
    cr_assert_eq(tess_compute(tess_slice(x, TESS_INDEX(TESS_AT(9))), out, sizeof out), TESS_EINDEX);
    tess_array *nothing = tess_zeros(session, TESS_SHAPE(0), TESS_CHUNKS_AUTO, TESS_F32);
    cr_assert_eq(tess_compute(nothing, out, sizeof out), TESS_OK);
    tess_session_close(session);
}

// One piece of memory, with room for the largest dtype, serves for results of all.
Test(api_buffer, of_several_arrays_may_be_larger_and_keeps_what_is_behind_the_elements)
{
    tess_session *session = open_embedded(1);
    tess_array *arrays[2] = {tess_arange(session, 1, 4, 1, TESS_CHUNKS_AUTO, TESS_F32),
                             tess_arange(session, 1, 4, 1, TESS_CHUNKS_AUTO, TESS_I16)};
    for (int way = 0; way < 2; way++) {
        double memory[2][3] = {{7, 7, 7}, {7, 7, 7}};
        void *const outs[2] = {memory[0], memory[1]};
        const size_t bytes[2] = {sizeof memory[0], sizeof memory[1]};
        tess_future *future = way == 0 ? tess_submit(arrays, outs, bytes, 2) : NULL;
        cr_assert_eq(way == 0 ? tess_future_wait(future, -1)
                              : tess_compute_many(arrays, outs, bytes, 2),
                     TESS_OK);
        tess_future_free(future);
        float floats[3];
        int16_t integers[3];
        memcpy(floats, memory[0], sizeof floats);
        memcpy(integers, memory[1], sizeof integers);
        for (int i = 0; i < 3; i++) {
            cr_assert(floats[i] == (float)(i + 1) && integers[i] == i + 1);
        }
        cr_assert(memory[0][2] == 7 && memory[1][1] == 7 && memory[1][2] == 7);
    }
    tess_session_close(session);
}

Test(api_buffer, that_is_too_small_for_one_of_several_arrays_is_refused)
{
    double memory[2][3] = {{7, 7, 7}, {7, 7, 7}};
    void *const outs[2] = {memory[0], memory[1]};
    const size_t bytes[2] = {24, 23};
    tess_session *session = open_embedded(1);
    tess_array *x = tess_arange(session, 1, 4, 1, TESS_CHUNKS_AUTO, TESS_F64);
    tess_array *arrays[2] = {x, x};
    for (int way = 0; way < 2; way++) {
        tess_future *future = way == 0 ? tess_submit(arrays, outs, bytes, 2) : NULL;
        cr_assert_eq(way == 0 ? tess_future_wait(future, -1)
                              : tess_compute_many(arrays, outs, bytes, 2),
                     TESS_EBUFFER);
        tess_future_free(future);
        const char *error = tess_session_error(session);
        cr_assert(strstr(error, "needs 24 bytes, the buffer has 23") != NULL, "%s", error);
        cr_assert(memory[0][0] == 7 && memory[1][0] == 7);
    }
    tess_session_close(session);
}

// How many warnings two computes of three float32 into a buffer of `bytes` give.
static int
count_warnings(size_t bytes, bool submits)
{
    double memory[8];
    void *const out = memory;
    char line[512];
    int count = 0;
    FILE *log = tmpfile();
    const int saved = dup(STDERR_FILENO);
    cr_assert(log != NULL && saved >= 0 && dup2(fileno(log), STDERR_FILENO) >= 0);
    tess_session *session = open_embedded(1);
    tess_array *x = tess_arange(session, 1, 4, 1, TESS_CHUNKS_AUTO, TESS_F32);
    for (int i = 0; i < 2; i++) {
        tess_future *future = submits ? tess_submit(&x, &out, &bytes, 1) : NULL;
        cr_assert_eq(submits ? tess_future_wait(future, -1)
                             : tess_compute_many(&x, &out, &bytes, 1),
                     TESS_OK);
        tess_future_free(future);
    }
    tess_session_close(session);
    dup2(saved, STDERR_FILENO);
    close(saved);
    rewind(log);
    while (fgets(line, sizeof line, log) != NULL) {
        count += strstr(line, "bytes an element, and arange writes float32") != NULL ? 1 : 0;
    }
    fclose(log);
    return count;
}

Test(api_buffer, that_has_the_size_of_wider_elements_gets_one_warning)
{
    for (int way = 0; way < 2; way++) {
        cr_assert_eq(count_warnings(24, way == 0), 1);
        cr_assert_eq(count_warnings(12, way == 0), 0);
        cr_assert_eq(count_warnings(64, way == 0), 0);
    }
}

Test(api_buffer, a_complex_buffer_takes_only_complex_elements_of_its_size)
{
    static const double _Complex numbers[2] = {1, 2};
    tess_session *session = open_embedded(1);
    tess_array *z =
        tess_from_memory(session, numbers, TESS_C128, TESS_SHAPE(2), NULL, TESS_CHUNKS(1));
    double _Complex wide[2];
    float _Complex narrow[4];
    double reals[4];
    cr_assert_eq(tess_compute(tess_real(z), wide, sizeof wide), TESS_EDTYPE);
    cr_assert_eq(tess_compute(tess_cast(tess_real(z), TESS_I64), narrow, sizeof narrow),
                 TESS_EDTYPE);
    cr_assert_eq(tess_compute(z, narrow, sizeof narrow), TESS_EDTYPE);
    cr_assert_eq(tess_compute(z, reals, sizeof reals), TESS_EDTYPE);
    cr_assert_eq(tess_compute(z, wide, sizeof wide), TESS_OK);
    cr_assert(wide[0] == 1 && wide[1] == 2);
    tess_session_close(session);
}

Test(api_buffer, input_of_another_type_than_a_variable_dtype_is_reported_once)
{
    static const float floats[4] = {1, 2, 3, 4};
    const tess_dtype dtypes[4] = {TESS_F32, TESS_C64, TESS_F64, TESS_I32};
    tess_session *session = open_embedded(1);
    FILE *log = tmpfile();
    const int saved = dup(STDERR_FILENO);
    dup2(fileno(log), STDERR_FILENO);
    off_t written[4];
    for (int i = 0; i < 4; i++) {
        tess_from_memory(session, floats, dtypes[i], TESS_SHAPE(2), NULL, TESS_CHUNKS(1));
        written[i] = lseek(STDERR_FILENO, 0, SEEK_CUR);
    }
    dup2(saved, STDERR_FILENO);
    close(saved);
    fclose(log);
    cr_assert(written[1] == 0 && written[2] > 0 && written[3] == written[2]);
    tess_session_close(session);
}
