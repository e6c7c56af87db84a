// SPDX-License-Identifier: Apache-2.0
//
// Tasks that wait for a server: a worker gets many at once, within its memory, and its threads stay
// free for other tasks.

#include <criterion/criterion.h>

#include "engine/base/limits.h"
#include "tests/support/sched_case.h"
#include "tests/support/sched_programs.h"

static uint32_t
submit_reads(struct sched_case *c, int64_t count)
{
    struct tsi_program *program = sched_program_leaves(count, TSI_TARGET_RUN);
    program->ops[0].call.waits = true;
    c->duration_us = 50000;
    return sched_case_submit(c, sched_case_client(c), program);
}

Test(sched_wait, a_worker_gets_many_and_keeps_getting_them)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    const uint32_t worker = sched_case_worker(&c, 2, 0);
    submit_reads(&c, 1000);
    for (int round = 0; round < 20; round++) {
        sched_case_hear(&c);
        cr_assert_eq(sched_case_crew(&c, worker)->tasks.count, TSI_WAITS_MAX);
        sched_case_work(&c, 5, true);
    }
    sched_case_play(&c);
    cr_assert(c.ended == TESS_OK && c.run_count == 1000);
    sched_case_fini(&c, 0);
}

Test(sched_wait, they_take_a_quarter_of_the_memory)
{
    struct sched_case c;
    struct tsi_program *program = sched_program_leaves(1, TSI_TARGET_RUN);
    const uint64_t each = SCHED_CHUNK_BYTES + tsi_chunk_op_workspace_max(program, program->ops);
    tsi_program_free(program);
    sched_case_init(&c, NULL);
    const uint32_t worker = sched_case_worker(&c, 2, 40 * each);
    submit_reads(&c, 100);
    sched_case_hear(&c);
    cr_assert_eq(sched_case_crew(&c, worker)->tasks.count, 10);
    sched_case_play(&c);
    sched_case_fini(&c, 0);
}

Test(sched_wait, workers_share_them_and_still_take_other_tasks)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    const uint32_t workers[] = {sched_case_worker(&c, 1, 0), sched_case_worker(&c, 1, 0)};
    submit_reads(&c, 16);
    sched_case_hear(&c);
    cr_assert_eq(sched_case_crew(&c, workers[0])->tasks.count, 8);
    cr_assert_eq(sched_case_crew(&c, workers[1])->tasks.count, 8);
    sched_case_submit(&c, c.client, sched_program_leaves(2, TSI_TARGET_RUN));
    sched_case_hear(&c);
    cr_assert_eq(sched_case_crew(&c, workers[0])->tasks.count +
                     sched_case_crew(&c, workers[1])->tasks.count,
                 18);
    sched_case_play(&c);
    sched_case_fini(&c, 0);
}
