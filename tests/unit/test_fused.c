// SPDX-License-Identifier: Apache-2.0
//
// Fused operations and merged tile programs as they travel and fail. Their results for all dtypes
// and chunkings are compared with NumPy's in tests/python/engine/optimizer/test_fusion_random.py.

#include "engine/program/fused.h"

#include <criterion/criterion.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/plan/plan.h"
#include "engine/program/codec.h"
#include "tessera.h"
#include "tests/support/serial.h"

enum { ROWS = 24, COLUMNS = 2000, STEPS = 4, BAND_ROWS = 2 };

static tess_session *session;
static struct tsi_plan plan;
static struct tsi_error error;

static void
set_up(void)
{
    session = tess_session_open(NULL);
}

static void
tear_down(void)
{
    tsi_plan_fini(&plan);
    tess_session_close(session);
}

TestSuite(fused, .init = set_up, .fini = tear_down);

// Starts with x[i, j] = i == j. Each step adds the previous row, cyclically, and then doubles the
// second column into the first.
static tess_array *
iterate(int steps)
{
    tess_array *x = tess_eye(session, ROWS, COLUMNS, 0, TESS_CHUNKS(ROWS / 2, COLUMNS), TESS_F64);
    for (int step = 0; step < steps; step++) {
        x = tess_add(x, tess_roll(x, 1, 0));
        tess_array *column = tess_slice(x, TESS_INDEX(TESS_WHOLE, TESS_AT(1)));
        x = tess_assign(x, TESS_INDEX(TESS_WHOLE, TESS_AT(0)), tess_add(column, column));
    }
    return x;
}

static double
expected(int step, int row, int column)
{
    if (step == 0) {
        return row == column;
    }
    return column == 0 ? 2 * expected(step, row, 1)
                       : expected(step - 1, row, column) +
                             expected(step - 1, (row + ROWS - 1) % ROWS, column);
}

static tess_status
make_plan(tess_array *x, tess_array *y)
{
    const struct tsi_plan_target targets[] = {{.array = x}, {.array = y}};
    tsi_plan_fini(&plan);
    return tsi_plan_make(targets, 2, &plan, &error);
}

// The planner would choose higher bands.
static struct tsi_chunk_op *
plan_in_bands(void)
{
    tess_array *x = iterate(STEPS);
    cr_assert(make_plan(x, tess_sum(x, TESS_AXIS(0))) == TESS_OK, "%s", error.text);
    struct tsi_chunk_op *op = plan.program->ops;
    cr_assert(op->work == TSI_WORK_FUSED && op->result_count == 2);
    op->fused->band_axis = 0;
    op->fused->band_rows = BAND_ROWS;
    return op;
}

static tess_status
send_plan(struct tsi_program **received)
{
    unsigned char *bytes = NULL;
    size_t count = 0;
    cr_assert(tsi_program_encode(plan.program, &bytes, &count, &error) == TESS_OK, "%s",
              error.text);
    const tess_status status = tsi_program_decode(bytes, count, received, &error);
    tsi_free(bytes);
    return status;
}

Test(fused, bands_of_any_height_give_the_same_elements)
{
    struct tsi_fused *fused = plan_in_bands()->fused;
    for (fused->band_rows = 1; fused->band_rows <= ROWS; fused->band_rows++) {
        struct tsi_program *program = NULL;
        cr_assert(send_plan(&program) == TESS_OK, "%s", error.text);
        struct serial *serial = serial_new(program, NULL);
        cr_assert(serial_run(serial, &error) == TESS_OK, "%s", error.text);
        double *x = serial_gather(serial, plan.target_ops[0]);
        double *sums = serial_gather(serial, plan.target_ops[1]);
        for (int i = 0; i < ROWS * COLUMNS; i++) {
            cr_assert(x[i] == expected(STEPS, i / COLUMNS, i % COLUMNS));
        }
        cr_assert(sums[0] == 2 << STEPS && sums[ROWS - 1] == 1 << STEPS);
        tsi_free(x);
        tsi_free(sums);
        serial_free(serial);
        tsi_program_free(program);
    }
}

Test(fused, bands_across_the_tiles_of_a_reduction_are_refused)
{
    struct tsi_program *program = NULL;
    plan_in_bands()->fused->band_axis = 1;
    cr_assert(send_plan(&program) == TESS_EPROTOCOL);
    cr_assert_str_eq(error.text, "operation 0: its stages do not fit together");
}

Test(fused, a_task_fails_if_its_inputs_lack_the_halo)
{
    tess_array *x = iterate(40);
    cr_assert(make_plan(x, x) == TESS_OK, "%s", error.text);
    struct tsi_chunk_op *last = &plan.program->ops[plan.target_ops[0]];
    cr_assert(last->work == TSI_WORK_FUSED && last->input_count > 0);
    for (int k = 0; k < last->input_count; k++) {
        last->inputs[k].map = tsi_index_map_identity(&last->loop);
    }
    struct serial *serial = serial_new(plan.program, NULL);
    cr_assert(serial_run(serial, &error) == TESS_EPROTOCOL);
    cr_assert(strstr(error.text, "assign at") != NULL && strstr(error.text, "is no input") != NULL,
              "%s", error.text);
    serial_free(serial);
}

Test(fused, a_cancelled_task_ends)
{
    const atomic_bool cancelled = true;
    tess_array *x = iterate(STEPS);
    cr_assert(make_plan(x, x) == TESS_OK && plan.program->ops->work == TSI_WORK_FUSED);
    struct serial *serial = serial_new(plan.program, NULL);
    cr_assert(serial_run_task(serial, 0, &cancelled, &error) == TESS_ECANCELLED);
    serial_free(serial);
}

Test(fused, planning_and_running_may_run_out_of_memory_at_any_point)
{
    tess_array *x = iterate(STEPS);
    tess_array *y = tess_sum(x, TESS_AXIS(0));
    for (int i = 0; i < 100; i++) {
        y = tess_add(tess_negative(y), y);
    }
    tess_status status = TESS_ENOMEM;
    for (int successes = 0; status == TESS_ENOMEM; successes++) {
        tsi_memory_fail_after(successes);
        status = make_plan(x, y);
        struct serial *serial = status == TESS_OK ? serial_new(plan.program, NULL) : NULL;
        if (status == TESS_OK) {
            status = serial != NULL ? serial_run(serial, &error) : TESS_ENOMEM;
        }
        tsi_memory_fail_after(-1);
        serial_free(serial);
    }
    cr_assert(status == TESS_OK, "%s", error.text);
}
