// SPDX-License-Identifier: Apache-2.0
//
// Functions that have a context and no name. They also serve to test a halo for each input, and
// which chunks printing computes.

#include <stdatomic.h>

#include "tests/support/api.h"

struct context {
    double factor;
    atomic_int calls;
};

static tess_status
scale(tess_task *task)
{
    struct context *context = task->user;
    const double *in = task->inputs->data;
    double *out = task->results->data;
    context->calls++;
    for (int64_t i = 0; i < task->results->count; i++) {
        out[i] = context->factor * in[i];
    }
    return TESS_OK;
}

struct increment {
    double value;
    atomic_int *calls;
};

static tess_status
add(tess_task *task)
{
    const struct increment *increment = task->user;
    const double *in = task->inputs->data;
    double *out = task->results->data;
    ++*increment->calls;
    for (int64_t i = 0; i < task->results->count; i++) {
        out[i] = in[i] + increment->value;
    }
    return TESS_OK;
}

static tess_array *
scaled(tess_array *x, struct context *context)
{
    const tess_apply apply = {.function =
                                  tess_session_function(tess_array_session(x), scale, context, 0)};
    return tess_map_blocks(&apply, &x, 1);
}

Test(api_unnamed, one_function_runs_with_several_contexts)
{
    struct context twice = {.factor = 2};
    struct context tenfold = {.factor = 10};
    tess_session *s = open_embedded(2);
    tess_array *x = tess_arange(s, 0, 7, 1, TESS_CHUNKS(3), TESS_F64);

    double *values = compute(tess_add(scaled(x, &twice), scaled(x, &tenfold)));

    cr_assert(values[1] == 12 && values[6] == 72);
    cr_assert(twice.calls == 3 && tenfold.calls == 3);
    free(values);
    tess_session_close(s);
}

Test(api_unnamed, each_step_of_a_loop_sees_its_own_context)
{
    struct context context = {0};
    tess_session *s = open_embedded(2);
    tess_array *x = tess_ones(s, TESS_SHAPE(1000), TESS_CHUNKS(300), TESS_F64);
    for (int step = 0; step < 50; step++) {
        double total = -1;
        context.factor = step;
        tess_array *sum = tess_sum(scaled(x, &context), TESS_AXES_ALL);

        cr_assert_eq(tess_compute(sum, &total, sizeof total), TESS_OK);

        cr_assert(total == 1000 * step);
    }
    cr_assert_eq(context.calls, 4 * 50);
    tess_session_close(s);
}

Test(api_unnamed, a_copied_context_may_change_between_the_steps_of_a_recurrence)
{
    enum { STEPS = 40 };
    atomic_int calls = 0;
    tess_session *s = open_embedded(2);
    tess_array *x = tess_zeros(s, TESS_SHAPE(1000), TESS_CHUNKS_NONE, TESS_F64);
    struct increment increment = {0, &calls};
    for (int step = 1; step <= STEPS; step++) {
        double largest = 0;
        increment.value = step;
        const char *function = tess_session_function(s, add, &increment, sizeof increment);
        x = tess_map_elements(&(tess_apply){.function = function}, &x, 1);
        tess_array *result = tess_max(x, TESS_AXES_ALL);

        cr_assert_eq(tess_compute(result, &largest, sizeof largest), TESS_OK);

        cr_assert(2 * largest == step * (step + 1));
    }
    cr_assert(calls < STEPS + 10, "the loop is recognized after a few steps: %d", (int)calls);
    tess_session_close(s);
}

Test(api_unnamed, a_function_ends_with_its_session)
{
    struct context context = {.factor = 2};
    double values[4];
    tess_session *first = open_embedded(1);
    tess_session *second = open_embedded(1);
    tess_array *x = scaled(tess_ones(first, TESS_SHAPE(4), TESS_CHUNKS(2), TESS_F64), &context);
    tess_array *copy = tess_array_copy_to(second, x, NULL);
    cr_assert(tess_session_function(first, NULL, NULL, 0) == NULL);
    cr_assert(tess_session_function(NULL, scale, NULL, 0) == NULL);

    tess_session_close(first);

    cr_assert_eq(tess_compute(copy, values, sizeof values), TESS_EINVAL);
    cr_assert(strstr(tess_session_error(second), "only in its own embedded session") != NULL);
    cr_assert_eq(context.calls, 0);
    tess_session_close(second);
}

Test(api_unnamed, printing_computes_only_the_chunks_in_the_corners)
{
    struct context context = {.factor = 0.5};
    const char *text = NULL;
    tess_session *s = open_embedded(2);
    tess_array *x = tess_ones(s, TESS_SHAPE(1000000, 1000000), TESS_CHUNKS(100, 100), TESS_F64);

    cr_assert_eq(tess_format(scaled(x, &context), &text), TESS_OK, "%s", tess_session_error(s));

    const char first_line[] = "[[0.5 0.5 0.5 ... 0.5 0.5 0.5]\n";
    cr_assert(strncmp(text, first_line, strlen(first_line)) == 0, "%s", text);
    cr_assert_eq(context.calls, 4);
    tess_session_close(s);
}

static double
element_at(const tess_box *box, int64_t index)
{
    const int64_t at = index - box->start[0];
    return at >= 0 && at < box->size[0] ? ((const double *)box->data)[at] : NAN;
}

// Returns a[i − 2] + 100·b[i + 1] + 10000·c[i], and checks that no block is larger than necessary.
static tess_status
combine(tess_task *task)
{
    const tess_box *in = task->inputs;
    const tess_box *out = task->results;
    for (int64_t i = out->start[0]; i < out->start[0] + out->count; i++) {
        ((double *)out->data)[i - out->start[0]] = element_at(&in[0], i - 2) +
                                                   100 * element_at(&in[1], i + 1) +
                                                   10000 * element_at(&in[2], i);
    }
    const bool fits =
        in[0].count == out->count + 2 && in[1].count == out->count + 1 && in[2].count == out->count;
    return fits ? TESS_OK : TESS_ESHAPE;
}

Test(api_unnamed, each_input_has_its_own_halo)
{
    const tess_halo before = {.before = 2, .boundary = TESS_BOUNDARY_PERIODIC};
    const tess_halo after = {.after = 1, .boundary = TESS_BOUNDARY_CONSTANT, .value = 50};
    const tess_halo *halos[] = {&before, &after, NULL};
    tess_session *s = open_embedded(2);
    const tess_apply apply = {.function = tess_session_function(s, combine, NULL, 0)};
    for (int64_t chunk = 1; chunk <= 11; chunk++) {
        tess_array *x = tess_arange(s, 0, 11, 1, TESS_CHUNKS(chunk), TESS_F64);
        tess_array *const inputs[] = {x, tess_rechunk(x, TESS_CHUNKS(4)), x};

        double *values = compute(tess_map_overlap_each(&apply, inputs, 3, halos));

        for (int i = 0; i < 11; i++) {
            cr_assert(values[i] == (i + 9) % 11 + 100 * (i < 10 ? i + 1 : 50) + 10000 * i);
        }
        free(values);
    }
    tess_session_close(s);
}

Test(api_unnamed, a_wrong_halo_names_its_input)
{
    const tess_halo *halos[] = {NULL, &(tess_halo){.before = -1}};
    tess_session *s = open_embedded(1);
    const tess_apply apply = {.function = tess_session_function(s, combine, NULL, 0)};
    tess_array *x = tess_ones(s, TESS_SHAPE(4), TESS_CHUNKS(2), TESS_F64);
    tess_array *const inputs[] = {x, x};

    cr_assert(strstr(tess_array_error(tess_map_overlap_each(&apply, inputs, 2, halos)),
                     "for input 1") != NULL);
    cr_assert_eq(tess_array_status(tess_map_overlap_each(&apply, inputs, 2, NULL)), TESS_EINVAL);
    tess_session_close(s);
}
