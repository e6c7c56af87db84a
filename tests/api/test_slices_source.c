// SPDX-License-Identifier: Apache-2.0
//
// Slices of a source that follows the conventions of Python functions (engine/base/reads.h).

#include <stdatomic.h>

#include "engine/base/memory.h"
#include "engine/base/reads.h"
#include "tests/support/api.h"

enum { ROWS = 1000, WIDTH = 4 };

static atomic_long rows_made;

// Element (i, j) of result r is 10 i + j + r / 2.
static tess_status
fill(tess_task *task)
{
    const bool is_selected = task->arguments.integer_count > TSI_STAGE_WORDS;
    const int64_t first = is_selected ? task->arguments.integers[TSI_STAGE_WORDS] : 0;
    const int64_t step = is_selected ? task->arguments.integers[TSI_STAGE_WORDS + 2] : 1;
    if (task->arguments.integer_count != (is_selected ? 2 * TSI_STAGE_WORDS : 1)) {
        return task->fail(task, TESS_EINVAL, "the hidden axis has a selection");
    }
    for (int r = 0; r < task->result_count; r++) {
        const tess_box *box = &task->results[r];
        for (int64_t k = 0; k < box->count; k++) {
            const int64_t element = 10 * (first + step * (box->start[0] + k / WIDTH)) + k % WIDTH;
            ((double *)box->data)[k] = (double)element + r / 2.0;
        }
    }
    rows_made += task->results[0].size[0];
    return TESS_OK;
}

// Makes two results whose last axis is hidden.
static void
make_source(tess_session *session, tess_array *out[2])
{
    static const int64_t token_and_hidden_axes[] = {1, 1};
    const tess_function function = {.name = TSI_FUNCTION_PYTHON, .run = fill};
    cr_assert_eq(tess_function_register(&function), TESS_OK);
    const tess_result result = {TESS_F64, TESS_SHAPE(ROWS, WIDTH), TESS_CHUNKS(300, WIDTH), NULL};
    tess_result results[] = {result, result};
    const tess_apply apply = {.function = TSI_FUNCTION_PYTHON,
                              .arguments = {.integers = token_and_hidden_axes, .integer_count = 2},
                              .results = results,
                              .result_count = 2};
    out[0] = tess_from_slices(session, &apply);
    out[1] = results[1].array;
}

// Rows 950, 850, … 50 of column 2 of both results, summed. The slices take two steps.
static tess_array *
sum_of_slices(tess_session *session)
{
    tess_array *x[2];
    make_source(session, x);
    for (int r = 0; r < 2; r++) {
        x[r] = tess_slice(x[r], TESS_INDEX(TESS_RANGE(0, ROWS, 10)));
        x[r] = tess_slice(x[r], TESS_INDEX(TESS_RANGE(95, 0, -10), TESS_AT(2)));
    }
    return tess_add(x[0], x[1]);
}

static long
rows_made_for_sum(tess_array *sum)
{
    rows_made = 0;
    double *out = compute(sum);
    for (int i = 0; i < 10; i++) {
        cr_assert_eq(out[i], 2 * (10 * (950 - 100 * i) + 2) + 0.5);
    }
    free(out);
    return rows_made;
}

Test(api_slices_source, equal_slices_of_two_results_make_their_rows_once)
{
    tess_session *session = open_embedded(2);
    tess_array *sum = sum_of_slices(session);
    cr_assert_eq(rows_made_for_sum(sum), 10);
    cr_assert_eq(tess_session_optimize(session, "slices", 0), TESS_OK);
    cr_assert_eq(rows_made_for_sum(sum), ROWS);
    tess_session_close(session);
}

Test(api_slices_source, running_out_of_memory_leaves_the_session_usable)
{
    tess_session *session = open_embedded(1);
    tess_array *sum = sum_of_slices(session);
    const char *text = "";
    for (int64_t n = 0; strstr(text, "tasks;") == NULL; n++) {
        tsi_memory_fail_after(n);
        text = tess_explain(sum);
        tsi_memory_fail_after(-1);
        cr_assert(strstr(text, "tasks;") != NULL || strstr(text, "memory") != NULL, "%s", text);
    }
    cr_assert_eq(rows_made_for_sum(sum), 10);
    tess_session_close(session);
}
