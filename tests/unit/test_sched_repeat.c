// SPDX-License-Identifier: Apache-2.0
//
// Which work of a silent or slow worker is repeated, and what becomes of the two attempts.

#include <criterion/criterion.h>
#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/excerpt.h"
#include "engine/base/reads.h"
#include "scheduler/core/sched_view.h"
#include "tests/support/sched_case.h"
#include "tests/support/sched_programs.h"

#define SILENCE_NS (1500 * TSI_MILLISECOND)

// The first worker has got task 0 of a job. The second one has joined later.
struct pair {
    struct sched_case c;
    uint32_t first;
    uint32_t second;
    uint32_t job;
    struct tsi_assignment original;
};

static void
start(struct pair *p, struct tsi_program *program)
{
    const struct tsi_sched_config config = tsi_sched_config_default();
    sched_case_init(&p->c, &config);
    const uint32_t client = sched_case_client(&p->c);
    p->first = sched_case_worker(&p->c, 1, 0);
    p->job = sched_case_submit(&p->c, client, program);
    sched_case_poll(&p->c);
    p->original = *sched_case_assignment(&p->c, p->first, 0);
}

static void
add_second(struct pair *p)
{
    p->second = sched_case_worker(&p->c, 1, 0);
    sched_case_poll(&p->c);
}

// Returns the repeat of task 0 after the first worker has fallen silent, or NULL.
static const struct tsi_assignment *
fall_silent(struct pair *p)
{
    add_second(p);
    sched_case_wait_beating(&p->c, SILENCE_NS, p->first);
    sched_case_poll(&p->c);
    return sched_case_assignment(&p->c, p->second, 0);
}

static void
finish(struct pair *p, uint32_t worker, struct tsi_assignment task)
{
    sched_case_done(&p->c, worker, &task);
    sched_case_poll(&p->c);
}

Test(sched_repeat, the_task_of_a_silent_worker_is_repeated_long_before_it_is_lost)
{
    struct pair p;
    start(&p, sched_program_leaves(1, TSI_TARGET_RUN));
    const struct tsi_assignment *repeat = fall_silent(&p);
    cr_assert_not_null(repeat);
    cr_assert(sched_case_action(&p.c, TSI_SCHED_WORKER_SILENT, 0)->is_silent);
    cr_assert_eq(sched_case_count(&p.c, TSI_SCHED_DROP_WORKER), 0);
    finish(&p, p.second, *repeat);
    cr_assert_eq(p.c.ended, TESS_OK);
    sched_case_fini(&p.c, 0);
}

Test(sched_repeat, the_original_counts_if_it_finishes_first)
{
    struct pair p;
    start(&p, sched_program_leaves(1, TSI_TARGET_KEEP));
    const struct tsi_assignment repeat = *fall_silent(&p);
    finish(&p, p.first, p.original);
    cr_assert_eq(p.c.ended, TESS_OK);
    cr_assert_eq(sched_case_action(&p.c, TSI_SCHED_RETRACT, 0)->peer, p.second);
    finish(&p, p.second, repeat);
    cr_assert(sched_case_freed(&p.c, p.second, tsi_key_of(p.job, 0)));
    cr_assert_eq(tsi_sched_view_holder(p.c.sched, p.job, 0), p.first);
    sched_case_fini(&p.c, 1);
}

Test(sched_repeat, a_failure_of_the_attempt_that_was_superseded_is_ignored)
{
    struct pair p;
    start(&p, sched_program_leaves(1, TSI_TARGET_RUN));
    const struct tsi_assignment repeat = *fall_silent(&p);
    sched_case_end(&p.c, p.first, &p.original, TSI_ATTEMPT_FAILED, TESS_EINVAL, "too late");
    finish(&p, p.second, repeat);
    cr_assert_eq(p.c.ended, TESS_OK);
    sched_case_fini(&p.c, 0);
}

Test(sched_repeat, a_function_is_repeated_only_if_it_has_retries)
{
    for (uint16_t retries = 0; retries < 2; retries++) {
        struct pair p;
        struct tsi_program *program = sched_program_calls(1, "smooth");
        program->ops[0].retries = retries;
        start(&p, program);
        cr_assert_eq(fall_silent(&p) != NULL, retries > 0);
        const char *awaited = tsi_sched_view_job(p.c.sched, p.job).worker;
        cr_assert_str_eq(awaited, retries > 0 ? "w3" : "w2");
        sched_case_fini(&p.c, 1);
    }
}

Test(sched_repeat, a_write_is_repeated_unless_it_goes_to_a_server)
{
    for (int is_remote = 0; is_remote < 2; is_remote++) {
        struct pair p;
        struct tsi_program *program = sched_program_calls(1, TSI_FUNCTION_WRITE);
        program->ops[0].call.waits = is_remote != 0;
        start(&p, program);
        cr_assert_eq(fall_silent(&p) == NULL, is_remote != 0);
        sched_case_fini(&p.c, 1);
    }
}

Test(sched_repeat, a_worker_that_answers_loses_its_task_only_to_an_idle_one)
{
    struct pair p;
    start(&p, sched_program_leaves(2, TSI_TARGET_RUN));
    const struct tsi_assignment other = *sched_case_assignment(&p.c, p.first, 1);
    finish(&p, p.first, other);
    sched_case_wait_beating(&p.c, 10 * TSI_SECOND, TSI_PEER_NONE);
    cr_assert_eq(tsi_sched_view_repeats(p.c.sched), 0);
    add_second(&p);
    sched_case_wait_beating(&p.c, 100 * TSI_MILLISECOND, TSI_PEER_NONE);
    sched_case_poll(&p.c);
    cr_assert_not_null(sched_case_assignment(&p.c, p.second, 0));
    sched_case_fini(&p.c, 1);
}

Test(sched_repeat, a_task_that_takes_its_usual_time_is_not_repeated)
{
    struct pair p;
    start(&p, sched_program_leaves(2, TSI_TARGET_RUN));
    p.c.duration_us = 3000000;
    finish(&p, p.first, *sched_case_assignment(&p.c, p.first, 1));
    add_second(&p);
    sched_case_wait_beating(&p.c, 10 * TSI_SECOND, TSI_PEER_NONE);
    cr_assert_eq(tsi_sched_view_repeats(p.c.sched), 0);
    sched_case_fini(&p.c, 1);
}

Test(sched_repeat, a_chunk_that_only_a_silent_worker_has_is_made_again)
{
    struct pair p;
    start(&p, sched_program_chain(1, 2, TSI_TARGET_RUN));
    finish(&p, p.first, p.original);
    cr_assert_not_null(fall_silent(&p));
    cr_assert(sched_case_freed(&p.c, p.first, tsi_key_of(p.job, 0)));
    sched_case_fini(&p.c, 1);
}

// Returns whether the chunk that `program` has persisted is made again for a job that reads it.
static bool
is_persisted_again(struct tsi_program *program)
{
    struct pair p;
    program->targets[0].mode = TSI_TARGET_KEEP;
    start(&p, program);
    finish(&p, p.first, p.original);
    sched_case_submit(&p.c, p.c.client, sched_program_kept(1, p.job, 0, TSI_TARGET_RUN));
    sched_case_poll(&p.c);
    (void)fall_silent(&p);
    sched_case_wait_beating(&p.c, SILENCE_NS, p.first);
    const bool is_gone = tsi_sched_view_holder(p.c.sched, p.job, 0) == TSI_PEER_NONE;
    sched_case_fini(&p.c, 2);
    return is_gone;
}

Test(sched_repeat, a_persisted_chunk_is_given_up_only_if_it_cannot_come_out_differently)
{
    cr_assert(is_persisted_again(sched_program_leaves(1, TSI_TARGET_KEEP)));
    cr_assert_not(is_persisted_again(sched_program_calls(1, "smooth")));
    cr_assert_not(is_persisted_again(sched_program_calls(1, TSI_EXCERPT_PREFIX "zarr")));
}

Test(sched_repeat, a_chunk_that_was_persisted_just_before_the_silence_is_given_up_later)
{
    struct pair p;
    start(&p, sched_program_leaves(2, TSI_TARGET_KEEP));
    finish(&p, p.first, p.original);
    (void)fall_silent(&p);
    const struct tsi_assignment *repeat = sched_case_assignment(&p.c, p.second, 1);
    cr_assert(repeat != NULL);
    const struct tsi_assignment copy = *repeat;
    (void)sched_case_worker(&p.c, 4, 0); // chunks are given up only if a thread is idle
    sched_case_wait_beating(&p.c, SILENCE_NS / 2, p.first);
    sched_case_poll(&p.c);
    finish(&p, p.second, copy);
    cr_assert_eq(tsi_sched_view_holder(p.c.sched, p.job, 0), p.first);
    sched_case_submit(&p.c, p.c.client, sched_program_kept(2, p.job, 0, TSI_TARGET_RUN));
    sched_case_poll(&p.c);
    sched_case_wait_beating(&p.c, SILENCE_NS, p.first);
    sched_case_poll(&p.c);
    cr_assert_eq(tsi_sched_view_holder(p.c.sched, p.job, 0), TSI_PEER_NONE);
    sched_case_fini(&p.c, 2);
}
