// SPDX-License-Identifier: Apache-2.0
//
// The optimizer through the C interface. tests/python/test_optimizer*.py test what the passes do.

#include <stdatomic.h>

#include "engine/base/memory.h"
#include "tests/support/api.h"

enum { ROWS = 80, COLUMNS = 40, WINDOW = 3 };

static atomic_long made;

// Element (i, j) is 100 i + j.
static tess_status
fill(tess_task *task)
{
    const tess_box *box = &task->results[0];
    double *out = box->data;
    for (int64_t k = 0; k < box->count; k++) {
        const int64_t row = box->start[0] + k / box->size[1];
        out[k] = (double)(100 * row + box->start[1] + k % box->size[1]);
    }
    made += box->count;
    return TESS_OK;
}

static tess_array *
source(tess_session *session)
{
    cr_assert_eq(tess_function_register(&(tess_function){.name = "fill", .run = fill}), TESS_OK);
    tess_result result = {TESS_F64, TESS_SHAPE(ROWS, COLUMNS), TESS_CHUNKS(10, 20), NULL};
    return tess_from_slices(
        session, &(tess_apply){.function = "fill", .results = &result, .result_count = 1});
}

static long
elements_made_for(tess_array *x, double wanted)
{
    double out = 0;
    made = 0;
    cr_assert_eq(tess_compute(x, &out, sizeof out), TESS_OK);
    cr_assert_eq(out, wanted);
    return made;
}

Test(api_optimize, passes_are_switched_by_name)
{
    tess_session *session = open_embedded(2);
    tess_array *x = tess_slice(tess_max(source(session), TESS_AXIS(0)), TESS_INDEX(TESS_AT(7)));
    const double wanted = 100 * (ROWS - 1) + 7;
    cr_assert_eq(elements_made_for(x, wanted), ROWS);
    cr_assert(strstr(tess_explain(x), "optimizer passes: slices\n") != NULL);

    cr_assert_eq(tess_session_optimize(session, "slices", 0), TESS_OK);
    cr_assert_eq(elements_made_for(x, wanted), ROWS * 20L);
    cr_assert(strstr(tess_explain(x), "optimizer") == NULL);
    cr_assert_eq(tess_session_optimize(session, NULL, 1), TESS_OK);
    cr_assert_eq(elements_made_for(x, wanted), ROWS);
    cr_assert_eq(tess_session_optimize(session, NULL, 0), TESS_OK);
    cr_assert_eq(elements_made_for(x, wanted), ROWS * 20L);

    cr_assert_eq(tess_session_optimize(session, "slice", 1), TESS_EINVAL);
    cr_assert(strstr(tess_session_error(session), "no pass \"slice\"") != NULL);
    cr_assert_eq(tess_session_optimize(NULL, NULL, 1), TESS_EINVAL);
    tess_session_close(session);
}

Test(api_optimize, a_long_chain_of_views_is_planned_without_its_pass)
{
    tess_session *session = open_embedded(1);
    tess_array *x = source(session);
    for (int i = 0; i < 50000; i++) {
        x = tess_flip(x, TESS_AXIS(0));
    }
    cr_assert_eq(tess_session_optimize(session, NULL, 0), TESS_OK);
    (void)elements_made_for(tess_slice(x, TESS_INDEX(TESS_AT(3), TESS_AT(4))), 304);
    tess_session_close(session);
}

// An expression that all passes but `reads` and `calls` change. Its first element is the mean of
// rows 1 to 3 of a column to which each row's number was assigned, divided by 4, plus 9.
static tess_array *
use_the_passes(tess_session *session)
{
    static const int64_t rows[] = {1, 30, 31};
    tess_array *x = source(session);
    for (int i = 0; i < ROWS - 10; i++) {
        x = tess_assign(x, TESS_INDEX(TESS_AT(i)), tess_scalar(session, i));
    }
    for (int i = 0; i < 3; i++) {
        x = tess_concatenate((tess_array *[]){x, source(session)}, 2, 0);
    }
    x = tess_mean(tess_sliding_window_view(x, WINDOW, 0), TESS_AXIS(-1));
    x = tess_take(x, tess_from_memory(session, rows, TESS_I64, TESS_SHAPE(3), NULL, TESS_CHUNKS(3)),
                  0);
    x = tess_max(tess_flip(tess_transpose(x, TESS_REVERSED), TESS_AXIS(0)), TESS_AXIS(0));
    return tess_add(tess_divide(x, tess_scalar(session, 4)),
                    tess_power(tess_scalar(session, 3), tess_scalar(session, 2)));
}

Test(api_optimize, running_out_of_memory_is_an_error_and_leaves_the_session_usable)
{
    tess_session *session = open_embedded(1);
    tess_array *x = use_the_passes(session);
    const char *text = "";
    for (int64_t n = 0; strstr(text, "tasks;") == NULL; n++) {
        tsi_memory_fail_after(n);
        text = tess_explain(x);
        tsi_memory_fail_after(-1);
        cr_assert(strstr(text, "tasks;") != NULL || strstr(text, "memory") != NULL, "%s", text);
    }
    cr_assert(strstr(text, "views, constants, assignments, appends, takes, slices, windows, "
                           "transposes, joins, bands\n") != NULL,
              "%.200s", text);
    double *out = compute(x);
    cr_assert(out[0] == 9.5 && out[1] == 16.75 && out[2] == 17, "%g %g %g", out[0], out[1], out[2]);
    free(out);
    tess_session_close(session);
}

Test(api_optimize, loops_that_assign_survive_running_out_of_memory)
{
    enum { STEPS = 12 };
    tess_session *session = open_embedded(1);
    tess_array *x = tess_ones(session, TESS_SHAPE(ROWS, 3), TESS_CHUNKS(ROWS / 2, 3), TESS_F64);
    for (int i = 1; i <= STEPS; i++) {
        tess_array *row =
            tess_sum(tess_slice(x, TESS_INDEX(TESS_RANGE(i - 1, i + 1, 1))), TESS_AXIS(0));
        x = tess_assign(x, TESS_INDEX(TESS_AT(i)), row);
        x = tess_assign(x, TESS_INDEX(TESS_AT(i), TESS_AT(2)), tess_scalar(session, 0));
    }
    for (int i = 0; i < 3; i++) {
        tess_array *index = tess_full_int(session, TESS_SHAPE(1), TESS_CHUNKS_NONE, TESS_I64, i);
        x = tess_put(x, index, tess_scalar(session, -i), 0);
    }

    const char *text = "";
    for (int64_t n = 0; strstr(text, "tasks;") == NULL; n++) {
        tsi_memory_fail_after(n);
        text = tess_explain(x);
        tsi_memory_fail_after(-1);
        cr_assert(strstr(text, "tasks;") != NULL || strstr(text, "memory") != NULL, "%s", text);
    }

    cr_assert(strstr(text, "recurrences") != NULL && strstr(text, "scatters") != NULL, "%.200s",
              text);
    double *out = compute(x);
    cr_assert(out[3 * 2] == -2 && out[3 * STEPS] == STEPS + 1 && out[3 * STEPS + 2] == 0);
    free(out);
    tess_session_close(session);
}
