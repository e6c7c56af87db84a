// SPDX-License-Identifier: Apache-2.0
//
// Functions that a binding inspects and replaces by expressions. The function doubles and its
// replacement negates, so the values tell which of them ran.

#include "tests/support/api.h"

enum { COUNT = 7 };
static const double values[COUNT] = {1, 2, 3, 4, 5, 6, 7};
static uint8_t lender;

static tess_status
twice(tess_task *task)
{
    for (int r = 0; r < task->result_count; r++) {
        for (int64_t k = 0; k < task->results[r].count; k++) {
            ((double *)task->results[r].data)[k] = 2 * ((const double *)task->inputs[0].data)[k];
        }
    }
    return TESS_OK;
}

static void
set_up(void)
{
    cr_assert_eq(tess_function_register(&(tess_function){"expand.twice", twice, NULL}), TESS_OK);
}

TestSuite(api_expand, .init = set_up);

static tess_array *
numbers(tess_session *s)
{
    return tess_from_memory(s, values, TESS_F64, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(3));
}

static void
release(void *)
{
}

static tess_apply
tied_call(tess_session *s)
{
    return (tess_apply){.function = "expand.twice",
                        .tied = tess_from_memory_with(s, &lender, TESS_U8, TESS_SHAPE(1), NULL,
                                                      TESS_CHUNKS(1), release, &lender)};
}

static tess_array *
doubled(tess_array *x)
{
    const tess_apply apply = tied_call(tess_array_session(x));
    return tess_map_blocks(&apply, &x, 1);
}

static void
expect_multiple(tess_array *x, double factor)
{
    double *found = compute(x);
    for (int i = 0; i < COUNT; i++) {
        cr_assert_eq(found[i], factor * values[i], "%g at %d", found[i], i);
    }
    free(found);
}

enum answer { NOTHING, NEGATED_INPUT, NEGATED_RESULT, OTHER_DTYPE, FAILURE };

struct binding {
    enum answer answer;
    int calls;
};

static tess_status
expand(void *user, tess_array *result, tess_array **expression)
{
    struct binding *binding = user;
    tess_call_parts parts;
    binding->calls++;
    cr_assert(tess_array_call_parts(result, &parts));
    if (binding->answer == NEGATED_INPUT || binding->answer == NEGATED_RESULT) {
        *expression = tess_negative(binding->answer == NEGATED_INPUT ? parts.inputs[0] : result);
    } else if (binding->answer == OTHER_DTYPE) {
        *expression = tess_cast(parts.inputs[0], TESS_F32);
    }
    tess_array_free(parts.inputs[0]);
    tess_array_free(result);
    return binding->answer == FAILURE ? TESS_EIO : TESS_OK;
}

Test(api_expand, each_function_is_replaced_once_and_for_one_plan)
{
    static const double factors[] = {[NOTHING] = 6, [NEGATED_INPUT] = 0, [NEGATED_RESULT] = 2};
    tess_session *s = open_embedded(2);
    tess_array *inner = doubled(numbers(s));
    tess_array *x = tess_add(inner, doubled(inner));
    for (enum answer answer = NOTHING; answer <= NEGATED_RESULT; answer++) {
        struct binding binding = {answer, 0};
        tess_session_expand(s, expand, &binding);
        expect_multiple(x, factors[answer]);
        cr_assert_eq(binding.calls, 2);
    }
    tess_session_expand(s, NULL, NULL);
    expect_multiple(x, 6);
    tess_session_close(s);
}

Test(api_expand, a_failure_or_an_expression_that_does_not_fit_fails_only_that_compute)
{
    double out[COUNT];
    tess_session *s = open_embedded(2);
    tess_array *x = doubled(numbers(s));
    struct binding binding = {FAILURE, 0};
    tess_session_expand(s, expand, &binding);
    cr_assert_eq(tess_compute(x, out, sizeof out), TESS_EIO);
    binding.answer = OTHER_DTYPE;
    cr_assert_eq(tess_compute(x, out, sizeof out), TESS_EINVAL);
    cr_assert(strstr(tess_session_error(s), "does not fit") != NULL, "%s", tess_session_error(s));
    binding.answer = NEGATED_INPUT;
    expect_multiple(x, -1);
    tess_session_close(s);
}

Test(api_expand, a_result_tells_its_lender_its_number_and_its_inputs)
{
    tess_session *s = open_embedded(2);
    tess_array *inputs[2] = {numbers(s), tess_negative(numbers(s))};
    tess_result results[2] = {{.dtype = TESS_F64}, {.dtype = TESS_F64}};
    tess_apply apply = tied_call(s);
    apply.results = results;
    apply.result_count = 2;
    cr_assert_eq(tess_array_status(tess_map_blocks(&apply, inputs, 2)), TESS_OK);
    for (int r = 0; r < 2; r++) {
        tess_call_parts parts;
        cr_assert(tess_array_call_parts(results[r].array, &parts));
        cr_assert(parts.lender == &lender && parts.result == r && !parts.has_stored_forms);
        cr_assert_eq(parts.input_count, 2);
        expect_multiple(parts.inputs[0], 1);
        expect_multiple(parts.inputs[1], -1);
    }
    tess_session_close(s);
}

Test(api_expand, other_arrays_have_no_parts_and_are_not_replaced)
{
    tess_session *s = open_embedded(2);
    tess_array *x = numbers(s);
    tess_array *untied = tess_map_blocks(&(tess_apply){.function = "expand.twice"}, &x, 1);
    tess_array *persisted = doubled(x);
    cr_assert_eq(tess_persist(persisted), TESS_OK);
    struct binding binding = {NEGATED_INPUT, 0};
    tess_session_expand(s, expand, &binding);
    tess_array *others[] = {NULL, x, tess_negative(doubled(untied)), untied, persisted};
    for (size_t i = 0; i < sizeof others / sizeof *others; i++) {
        tess_call_parts parts;
        cr_assert(!tess_array_call_parts(others[i], &parts), "%zu", i);
    }
    cr_assert(!tess_array_call_parts(doubled(untied), NULL));
    expect_multiple(tess_add(untied, persisted), 4);
    cr_assert_eq(binding.calls, 0);
    tess_session_close(s);
}

static void
add_version(void *context, void *user, uint64_t version)
{
    cr_assert_eq(user, &lender);
    *(uint64_t *)context |= UINT64_C(1) << version;
}

Test(api_expand, a_cut_remembers_the_lowest_and_the_highest_versions_of_its_functions)
{
    enum { STEPS = 32 };
    static uint64_t versions[STEPS];
    tess_session *s = open_embedded(2);
    tess_array *x = numbers(s);
    for (int i = 0; i < STEPS; i++) {
        versions[i] = (uint64_t)i;
        const tess_apply apply = {.function = "expand.twice",
                                  .tied = tess_from_memory_with(s, (void *)&versions[i], TESS_U8,
                                                                TESS_SHAPE(8), NULL, TESS_CHUNKS(8),
                                                                release, &lender)};
        x = tess_map_blocks(&apply, &x, 1);
        free(compute(x));
    }
    uint64_t found = 0;
    cr_assert_eq(tess_visit_cut_functions(tess_negative(x), add_version, &found), TESS_OK);
    cr_assert_eq(found, 0xFF0001FE);
    cr_assert_eq(tess_visit_cut_functions(x, NULL, NULL), TESS_EINVAL);
    cr_assert_neq(tess_visit_cut_functions(NULL, add_version, &found), TESS_OK);
    tess_session_close(s);
}
