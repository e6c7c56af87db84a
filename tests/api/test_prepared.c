// SPDX-License-Identifier: Apache-2.0
//
// Prepared computes: their results, their bindings, and what happens around them in a session.

#include <unistd.h>

#include "tests/support/api.h"

#include <fenv.h>

#include "engine/base/memory.h"
#include "tests/support/allocations.h"
#include "tests/support/prepared_cases.h"

static tess_array *
vector(tess_session *s, tess_dtype dtype, int64_t count)
{
    return tess_placeholder(s, dtype, TESS_SHAPE(count), NULL, TESS_CHUNKS(2));
}

static tess_prepared *
prepare(tess_array *result, void *out)
{
    tess_prepared *prepared = NULL;
    cr_assert_eq(tess_prepare(&result, 1, &prepared), TESS_OK, "%s", tess_array_error(result));
    cr_assert_eq(tess_prepared_bind_output(prepared, 0, out, tess_array_bytes(result)), TESS_OK);
    return prepared;
}

static void
bind(tess_prepared *prepared, tess_array *x, const void *data)
{
    cr_assert_eq(tess_prepared_bind_input(prepared, x, data, tess_array_bytes(x)), TESS_OK);
}

static void
run(tess_session *s, tess_prepared *prepared)
{
    cr_assert_eq(tess_prepared_run(prepared), TESS_OK, "%s", tess_session_error(s));
}

static void
expect_error(tess_session *s, tess_status found, tess_status wanted, const char *words)
{
    cr_assert_eq(found, wanted, "%s: %s", words, tess_session_error(s));
    cr_assert(strstr(tess_session_error(s), words) != NULL, "%s", tess_session_error(s));
}

Test(api_prepared, every_dtype_has_the_bits_of_an_ordinary_compute)
{
    static const tess_dtype dtypes[] = {TESS_BOOL, TESS_I8,  TESS_I16, TESS_I32, TESS_I64,
                                        TESS_U8,   TESS_U16, TESS_U32, TESS_U64, TESS_F16,
                                        TESS_BF16, TESS_F32, TESS_F64, TESS_C64, TESS_C128};
    tess_session *s = open_embedded(2);
    for (size_t d = 0; d < sizeof dtypes / sizeof *dtypes; d++) {
        for (int i = 0; i < PREPARED_CASES; i++) {
            cr_assert(prepared_case_agrees(s, i, dtypes[d], TESS_SHAPE(7, 5), TESS_CHUNKS(3, 2)));
            cr_assert(prepared_case_agrees(s, i, dtypes[d], TESS_SHAPE(4, 9), TESS_CHUNKS_NONE));
        }
    }
    tess_session_close(s);
}

Test(api_prepared, large_arrays_have_them_too)
{
    tess_session *s = open_embedded(3);
    for (int i = 0; i < PREPARED_CASES; i++) {
        cr_assert(
            prepared_case_agrees(s, i, TESS_F32, TESS_SHAPE(900, 700), TESS_CHUNKS(256, 300)));
    }
    tess_session_close(s);
}

Test(api_prepared, a_placeholder_may_have_strides_and_hold_indices)
{
    const double table[] = {10, 0, 11, 0, 12};
    int64_t indices[] = {2, 0};
    double out[2];
    tess_session *s = open_embedded(2);
    tess_array *x = tess_placeholder(s, TESS_F64, TESS_SHAPE(3), (int64_t[]){16}, TESS_CHUNKS(2));
    tess_array *at = vector(s, TESS_I64, 2);
    tess_prepared *prepared = prepare(tess_take(x, at, 0), out);
    expect_error(s, tess_prepared_bind_input(prepared, x, table, 39), TESS_EBUFFER,
                 "needs 40 bytes");
    cr_assert_eq(tess_prepared_bind_input(prepared, x, table, sizeof table), TESS_OK);
    bind(prepared, at, indices);

    run(s, prepared);
    cr_assert(out[0] == 12 && out[1] == 10);
    indices[0] = 3;
    expect_error(s, tess_prepared_run(prepared), TESS_EINDEX, "3");
    indices[0] = 1;
    run(s, prepared);
    cr_assert(out[0] == 11 && out[1] == 10);
    tess_session_close(s);
}

Test(api_prepared, computed_indices_work_on_an_axis_that_is_longer_than_a_chunk)
{
    enum { COUNT = (1 << 22) + 3 };
    double *values = calloc(COUNT, sizeof *values);
    double out[2];
    tess_session *s = open_embedded(2);
    tess_array *x = tess_placeholder(s, TESS_F64, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS_AUTO);
    tess_array *at = tess_argmax(x, TESS_AXES_ALL);
    tess_array *both[] = {tess_take(tess_multiply(x, x), at, 0),
                          tess_sum(tess_put(x, at, tess_scalar(s, 1), 0), TESS_AXES_ALL)};
    tess_prepared *prepared = prepare(tess_stack(both, 2, 0), out);
    bind(prepared, x, values);
    values[5] = 3;
    run(s, prepared);
    cr_assert(out[0] == 9 && out[1] == 1);
    values[COUNT - 1] = 4;
    run(s, prepared);
    cr_assert(out[0] == 16 && out[1] == 4);
    tess_session_close(s);
    free(values);
}

Test(api_prepared, an_output_may_be_an_input)
{
    int32_t values[] = {1, 2, 3, 4, 5};
    tess_session *s = open_embedded(2);
    tess_array *x = vector(s, TESS_I32, 5);
    tess_prepared *doubling = prepare(tess_add(x, x), values);
    tess_prepared *rolling = prepare(tess_roll(x, 1, 0), values);
    bind(doubling, x, values);
    bind(rolling, x, values);
    for (int step = 0; step < 2; step++) {
        run(s, doubling);
        run(s, rolling);
    }
    const int32_t expected[] = {16, 20, 4, 8, 12};
    cr_assert(memcmp(values, expected, sizeof values) == 0);
    tess_session_close(s);
}

Test(api_prepared, a_wrong_binding_is_refused_and_leaves_no_buffer)
{
    double in[3] = {1, 2, 3};
    float floats[6] = {0};
    double out[3];
    tess_session *s = open_embedded(1);
    tess_array *x = vector(s, TESS_F64, 3);
    tess_array *y = tess_negative(x);
    tess_prepared *p = prepare(y, out);
    expect_error(s, tess_prepared_run(p), TESS_EINVAL,
                 "placeholder of shape (3,) and dtype float64 made at");
    expect_error(s, tess_prepared_bind_input(p, y, in, sizeof in), TESS_EINVAL,
                 "not a placeholder");
    expect_error(s, tess_prepared_bind_input(p, x, NULL, sizeof in), TESS_EINVAL, "NULL");
    bind(p, x, in);
    expect_error(s, tess_prepared_bind_input(p, x, floats, sizeof floats), TESS_EDTYPE, "float32");
    expect_error(s, tess_prepared_run(p), TESS_EINVAL, "placeholder");
    bind(p, x, in);
    expect_error(s, tess_prepared_bind_output(p, 1, out, sizeof out), TESS_EINVAL, "no result 1");
    expect_error(s, tess_prepared_bind_output(p, 0, floats, sizeof floats), TESS_EDTYPE, "float32");
    expect_error(s, tess_prepared_bind_output(p, 0, out, 16), TESS_EBUFFER, "needs 24 bytes");
    expect_error(s, tess_prepared_run(p), TESS_EINVAL, "result 0");
    cr_assert_eq(tess_prepared_run(NULL), TESS_EINVAL);

    tess_array *failed = tess_sum(x, TESS_AXIS(4));
    cr_assert(tess_prepare(&failed, 1, &p) == TESS_EAXIS && p == NULL);
    tess_session_close(s);
}

Test(api_prepared, nothing_else_computes_a_placeholder)
{
    double in[3] = {1, 2, 3};
    double out[3];
    tess_session *s = open_embedded(1);
    tess_session *other = open_embedded(1);
    tess_array *x = vector(s, TESS_F64, 3);
    tess_array *y = tess_negative(x);
    tess_prepared *prepared = prepare(y, out);
    bind(prepared, x, in);
    run(s, prepared);

    expect_error(s, tess_compute(y, out, sizeof out), TESS_EINVAL, "depends on a placeholder");
    expect_error(s, tess_persist(y), TESS_EINVAL, "depends on a placeholder");
    cr_assert_eq(tess_array_status(tess_array_copy_to(other, y, NULL)), TESS_EINVAL);
    tess_array *positive = tess_compress(x, tess_greater(x, y), 0);
    expect_error(s, tess_prepare(&positive, 1, &prepared), TESS_EINVAL, "depends on a placeholder");
    cr_assert(strstr(tess_explain(y), "negative") != NULL);
    tess_session_close(other);
    tess_session_close(s);
}

Test(api_prepared, it_follows_the_persisting_and_releasing_of_other_inputs)
{
    double weights[] = {1, 1, 1};
    const double in[] = {1, 2, 3};
    double out = 0;
    tess_session *s = open_embedded(2);
    tess_array *x = vector(s, TESS_F64, 3);
    tess_array *w =
        tess_negative(tess_from_memory(s, weights, TESS_F64, TESS_SHAPE(3), NULL, TESS_CHUNKS(2)));
    tess_prepared *prepared = prepare(tess_sum(tess_multiply(x, w), TESS_AXES_ALL), &out);
    bind(prepared, x, in);
    run(s, prepared);

    cr_assert_eq(tess_persist(w), TESS_OK);
    weights[0] = 5;
    run(s, prepared);
    cr_assert_eq(out, -6);
    tess_release(w);
    run(s, prepared);
    cr_assert_eq(out, -10);
    tess_session_close(s);
}

Test(api_prepared, a_long_loop_over_a_placeholder_is_not_computed_early)
{
    enum { STEPS = 6000 };
    int64_t value = 0;
    int64_t out = 0;
    tess_session *s = open_embedded(2);
    tess_array *x = vector(s, TESS_I64, 1);
    tess_array *y = x;
    for (int step = 0; step < STEPS; step++) {
        y = tess_add(tess_negative(tess_negative(y)), x);
    }
    tess_prepared *prepared = prepare(y, &out);
    bind(prepared, x, &value);
    for (value = 1; value < 3; value++) {
        run(s, prepared);
        cr_assert_eq(out, (STEPS + 1) * value);
    }
    tess_session_close(s);
}

Test(api_prepared, the_rounding_mode_of_the_program_has_no_effect)
{
    const double in[] = {1};
    double out = 0;
    tess_session *s = open_embedded(1);
    tess_array *x = vector(s, TESS_F64, 1);
    tess_prepared *prepared = prepare(tess_add(x, tess_scalar(s, 1e-30)), &out);
    bind(prepared, x, in);
    fesetround(FE_UPWARD);
    run(s, prepared);
    cr_assert(fegetround() == FE_UPWARD && out == 1);
    tess_session_close(s);
}

Test(api_prepared, a_run_survives_the_failure_of_any_allocation)
{
    const double in[] = {1, 2, 3};
    tess_session *s = open_embedded(1);
    tess_array *x = vector(s, TESS_F64, 3);
    for (int64_t allowed = 0; allowed < 200; allowed++) {
        double out = 0;
        tess_prepared *prepared = prepare(tess_sum(x, TESS_AXES_ALL), &out);
        bind(prepared, x, in);
        tsi_memory_fail_after(allowed);
        const tess_status first = tess_prepared_run(prepared);
        const tess_status second = tess_prepared_run(prepared);
        tsi_memory_fail_after(-1);
        cr_assert((first == TESS_OK || first == TESS_ENOMEM) &&
                  (second == TESS_OK ? out == 6 : second == TESS_ENOMEM));
        out = 0;
        run(s, prepared);
        cr_assert_eq(out, 6);
        tess_prepared_free(prepared);
    }
    tess_session_close(s);
}

#ifdef ALLOCATIONS_ARE_COUNTED
Test(api_prepared, a_million_runs_use_constant_memory)
{
    double in[2][2] = {{0, 1}, {0, 2}};
    double out = 0;
    long held = 0;
    tess_session *s = open_embedded(2);
    tess_array *x = vector(s, TESS_F64, 2);
    tess_prepared *prepared = prepare(tess_sum(x, TESS_AXES_ALL), &out);
    bool ok = true;
    for (int step = 0; step < 1000000 && ok; step++) {
        held = step == 100 ? allocations - allocations_freed : held;
        in[step % 2][0] = step;
        ok = tess_prepared_bind_input(prepared, x, in[step % 2], sizeof in[0]) == TESS_OK &&
             tess_prepared_run(prepared) == TESS_OK && out == step + 1 + step % 2;
    }
    const long growth = allocations - allocations_freed - held;
    cr_assert(ok && growth <= 0, "%ld more blocks", growth);
    tess_session_close(s);
}
#endif

// A program that takes the addresses of the functions does not go through their macros.
Test(api_prepared, buffers_can_be_bound_without_their_types)
{
    tess_session *s = tess_session_open(NULL);
    const int32_t in[] = {1, -2, 3};
    int32_t out[3] = {0};
    tess_array *x = vector(s, TESS_I32, 3);
    tess_array *result = tess_negative(x);
    tess_prepared *prepared = NULL;
    cr_assert_eq(tess_prepare(&result, 1, &prepared), TESS_OK);
    cr_assert_eq((tess_prepared_bind_input)(prepared, x, in, sizeof in - 1), TESS_EBUFFER);
    cr_assert_eq((tess_prepared_bind_output)(prepared, 1, out, sizeof out), TESS_EINVAL);
    cr_assert_eq((tess_prepared_bind_input)(prepared, x, in, sizeof in), TESS_OK);
    cr_assert_eq((tess_prepared_bind_output)(prepared, 0, out, sizeof out), TESS_OK);
    run(s, prepared);
    cr_assert(out[0] == -1 && out[1] == 2 && out[2] == -3);
    tess_prepared_free(prepared);
    tess_session_close(s);
}

Test(api_prepared, a_placeholder_that_no_result_needs_may_be_bound)
{
    double in[3] = {1, 2, 3};
    double out[3];
    tess_session *s = open_embedded(1);
    tess_session *other = open_embedded(1);
    tess_array *x = vector(s, TESS_F64, 3);
    tess_array *unused = vector(s, TESS_F64, 3);
    tess_prepared *p = prepare(tess_negative(x), out);
    bind(p, x, in);

    cr_assert_eq(tess_prepared_bind_input(p, unused, out, sizeof out), TESS_OK);
    expect_error(s, tess_prepared_bind_input(p, unused, out, 8), TESS_EBUFFER, "needs 24 bytes");
    expect_error(s, tess_prepared_bind_input(p, vector(other, TESS_F64, 3), in, sizeof in),
                 TESS_EINVAL, "not a placeholder of this session");

    cr_assert_eq(tess_prepared_run(p), TESS_OK);
    cr_assert(out[0] == -1 && out[2] == -3);
    tess_session_close(other);
    tess_session_close(s);
}

Test(api_prepared, a_refused_store_of_a_placeholder_makes_no_directory)
{
    char room[] = "/tmp/tessera-prepared-XXXXXX";
    char path[64];
    cr_assert(mkdtemp(room) != NULL);
    snprintf(path, sizeof path, "%s/refused.zarr", room);
    tess_session *s = open_embedded(1);

    expect_error(s, tess_store(vector(s, TESS_F64, 3), path, "x", NULL), TESS_EINVAL,
                 "depends on a placeholder");

    cr_assert_eq(rmdir(room), 0);
    tess_session_close(s);
}
