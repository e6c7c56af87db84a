// SPDX-License-Identifier: Apache-2.0
//
// Arrays that are made one from the other, each kept and the one before given back: only the last
// takes memory, it can be made again from the last one that was saved, and never with other values.

#include <criterion/criterion.h>
#include <string.h>

#include "tests/support/program_build.h"
#include "tests/support/sched_case.h"
#include "tests/support/sched_programs.h"

enum { CHUNKS = 6 };

static struct sched_case c;
static uint32_t client;

static void
set_up(void)
{
    sched_case_init(&c, NULL);
    client = sched_case_client(&c);
}

TestSuite(sched_lineage, .init = set_up);

// Keeps an array made from that of `before`, and gives that back.
static uint32_t
next_step(uint32_t before)
{
    const uint32_t job =
        sched_case_submit(&c, client, sched_program_kept(CHUNKS, before, CHUNKS, TSI_TARGET_KEEP));
    sched_case_play(&c);
    cr_assert(c.ended_job == job && c.ended == TESS_OK, "%s", c.ended_text);
    sched_case_release(&c, client, before);
    sched_case_play(&c);
    return job;
}

static uint32_t
first_step(void)
{
    const uint32_t job =
        sched_case_submit(&c, client, sched_program_chain(CHUNKS, 2, TSI_TARGET_KEEP));
    sched_case_play(&c);
    return job;
}

// Reads what `job` keeps; how that ended.
static tess_status
read_all(uint32_t job)
{
    const uint32_t reader =
        sched_case_submit(&c, client, sched_program_kept(CHUNKS, job, CHUNKS, TSI_TARGET_DELIVER));
    sched_case_play(&c);
    cr_assert_eq(c.ended_job, reader);
    return c.ended;
}

Test(sched_lineage, only_the_last_array_takes_memory)
{
    sched_case_worker(&c, 2, 0);
    uint32_t job = first_step();
    for (int i = 0; i < 5; i++) {
        job = next_step(job);
        cr_assert_eq(tsi_sched_stats(c.sched).bytes_held, CHUNKS * SCHED_CHUNK_BYTES);
    }
    cr_assert_eq(read_all(job), TESS_OK);
    sched_case_release(&c, client, job);
    sched_case_play(&c);
    cr_assert_eq(tsi_sched_stats(c.sched).jobs, 0);
    sched_case_fini(&c, 0);
}

// The worker with the last array is lost: all steps are made again, and rest again after the next.
Test(sched_lineage, what_was_given_back_is_made_again_for_a_lost_chunk)
{
    const uint32_t worker = sched_case_worker(&c, 1, 0);
    const uint32_t first = first_step();
    const uint32_t second = next_step(first);
    const uint32_t third = next_step(second);
    sched_case_worker(&c, 1, 0);
    sched_case_leave(&c, worker, false, "gone");
    sched_case_play(&c);
    cr_assert_eq(read_all(third), TESS_OK, "%s", c.ended_text);
    for (uint32_t task = CHUNKS; task < 2 * CHUNKS; task++) {
        cr_assert_eq(sched_case_runs(&c, first, task), 2);
        cr_assert_eq(sched_case_runs(&c, second, task), 2);
        cr_assert_eq(sched_case_runs(&c, third, task), 2);
    }
    const uint32_t fourth = next_step(third);
    cr_assert_eq(tsi_sched_stats(c.sched).bytes_held, CHUNKS * SCHED_CHUNK_BYTES);
    sched_case_release(&c, client, fourth);
    sched_case_play(&c);
    cr_assert_eq(tsi_sched_stats(c.sched).jobs, 0);
    sched_case_fini(&c, 0);
}

// Somebody else still reads it, so it stays.
Test(sched_lineage, chunks_stay_while_a_user_needs_them)
{
    sched_case_worker(&c, 1, 0);
    const uint32_t first = first_step();
    const uint32_t second =
        sched_case_submit(&c, client, sched_program_kept(CHUNKS, first, CHUNKS, TSI_TARGET_KEEP));
    sched_case_hear(&c);
    sched_case_release(&c, client, first);
    sched_case_play(&c);
    cr_assert(c.ended_job == second && c.ended == TESS_OK, "job %u: %d %s", c.ended_job, c.ended,
              c.ended_text);
    for (uint32_t task = 0; task < 2 * CHUNKS; task++) {
        cr_assert_eq(sched_case_runs(&c, first, task), 1);
    }
    sched_case_release(&c, client, second);
    sched_case_play(&c);
    sched_case_fini(&c, 0);
}

static void
amend(uint32_t job, enum tsi_amend what, uint32_t base)
{
    struct tsi_sched_event event = {.kind = TSI_SCHED_JOB_AMENDED, .peer = client};
    event.job_amended.job = job;
    event.job_amended.amendment = (struct tsi_amendment){(uint8_t)what, base};
    sched_case_feed(&c, event);
    sched_case_play(&c);
}

// The only worker is replaced.
static uint32_t
lose_all(uint32_t worker)
{
    const uint32_t next = sched_case_worker(&c, 1, 0);
    sched_case_leave(&c, worker, false, "gone");
    return next;
}

Test(sched_lineage, a_configured_bound_leaves_few_jobs)
{
    struct tsi_sched_config config = tsi_sched_config_default();
    config.suspect_ns = config.lost_ns = 0;
    config.lineage_max = 8;
    sched_case_fini(&c, 0);
    sched_case_init(&c, &config);
    client = sched_case_client(&c);
    const uint32_t worker = sched_case_worker(&c, 1, 0);
    uint32_t job = first_step();
    for (int i = 0; i < 30; i++) {
        job = next_step(job);
        cr_assert(tsi_sched_stats(c.sched).jobs <= 10);
    }
    cr_assert_eq(read_all(job), TESS_OK);
    lose_all(worker);
    sched_case_play(&c);
    cr_assert_neq(read_all(job), TESS_OK, "what it was made from is not known any more");
    sched_case_play(&c);
    cr_assert_eq(tsi_sched_stats(c.sched).jobs, 0);
    sched_case_fini(&c, 0);
}

Test(sched_lineage, a_long_lineage_is_replayed_in_the_memory_of_two_steps)
{
    c.shallow = true;
    const uint32_t worker = sched_case_worker(&c, 1, 0);
    uint32_t job = first_step();
    for (int i = 0; i < 100; i++) {
        job = next_step(job);
    }
    lose_all(worker);
    while (sched_case_work(&c, 1, true)) {
        cr_assert_leq(tsi_sched_stats(c.sched).bytes_held, 2 * CHUNKS * SCHED_CHUNK_BYTES);
    }
    cr_assert_eq(sched_case_runs(&c, job, CHUNKS), 2);
    cr_assert_eq(tsi_sched_stats(c.sched).bytes_held, CHUNKS * SCHED_CHUNK_BYTES);
    cr_assert_eq(read_all(job), TESS_OK, "%s", c.ended_text);
    sched_case_fini(&c, 101);
}

Test(sched_lineage, a_saved_array_ends_the_lineage_and_is_fetched_from_its_client)
{
    const uint32_t worker = sched_case_worker(&c, 1, 0);
    const uint32_t saved = next_step(next_step(first_step()));
    amend(saved, TSI_AMEND_SAVED, CHUNKS);
    cr_assert_eq(tsi_sched_stats(c.sched).jobs, 1);
    const uint32_t last = next_step(saved);
    const uint32_t next = lose_all(worker);
    sched_case_poll(&c);
    const struct tsi_location *from =
        sched_case_location(&c, next, CHUNKS, tsi_key_of(saved, CHUNKS));
    cr_assert(from != NULL && from->peer == client);
    cr_assert_eq(sched_case_assignment(&c, next, CHUNKS)->job, last);
    sched_case_fini(&c, 2);
}

// Tasks 0 … CHUNKS−1 call a function, and the next read one of them each. Both are kept.
static uint32_t
keep_two(void)
{
    struct test_build build = test_build_start();
    const struct tsi_grid grid = {1, {tsi_axis_regular(CHUNKS * 10, 10)}};
    const struct tsi_index_map map = tsi_index_map_identity(&grid);
    const int call = test_build_op(&build, TSI_WORK_CALL, TESS_F64, &grid, &grid);
    test_build_at(&build, call)->call.function = "noise";
    test_build_target(&build, call, TSI_TARGET_KEEP);
    test_build_target(&build, test_build_sum(&build, &grid, 1, &call, &map), TSI_TARGET_KEEP);
    const uint32_t job = sched_case_submit(&c, client, test_build_finish(&build));
    sched_case_play(&c);
    return job;
}

Test(sched_lineage, one_array_of_a_job_is_released_by_itself)
{
    c.checksum = 5;
    const uint32_t worker = sched_case_worker(&c, 1, 0);
    const uint32_t job = keep_two();
    cr_assert_eq(tsi_sched_stats(c.sched).bytes_held, 2 * CHUNKS * SCHED_CHUNK_BYTES);
    amend(job, TSI_AMEND_RELEASED, 0);
    cr_assert_eq(tsi_sched_stats(c.sched).bytes_held, CHUNKS * SCHED_CHUNK_BYTES);
    lose_all(worker);
    sched_case_play(&c);
    cr_assert_eq(read_all(job), TESS_OK, "%s", c.ended_text);
    sched_case_play(&c);
    cr_assert_eq(tsi_sched_stats(c.sched).bytes_held, CHUNKS * SCHED_CHUNK_BYTES);
    sched_case_submit(&c, client, sched_program_kept(CHUNKS, job, 0, TSI_TARGET_DELIVER));
    sched_case_play(&c);
    cr_assert_eq(c.ended, TESS_EINVAL);
    sched_case_fini(&c, 1);
}

Test(sched_lineage, a_chunk_that_comes_out_differently_fails_those_that_need_it)
{
    c.checksum = 5;
    const uint32_t worker = sched_case_worker(&c, 1, 0);
    uint32_t job = keep_two();
    for (int i = 0; i < 40; i++) {
        job = next_step(job);
    }
    c.checksum = 7;
    lose_all(worker);
    cr_assert_eq(read_all(job), TESS_ELOST);
    cr_assert(strstr(c.ended_text, "has changed") != NULL, "%s", c.ended_text);
    sched_case_play(&c);
    cr_assert_eq(tsi_sched_stats(c.sched).jobs, 0);
    sched_case_fini(&c, 0);
}

// A job of the scheduler before, which had all that it was asked for; what its workers hold of it
// is lost.
static void
restore(uint32_t ghost, uint32_t job, struct tsi_program *program)
{
    struct tsi_sched_event event = {.kind = TSI_SCHED_JOB_RESTORED, .peer = ghost};
    event.job_restored.job = job;
    event.job_restored.token = 1000 + job;
    event.job_restored.program = program;
    event.job_restored.ended = true;
    c.programs[job] = program;
    c.jobs_seen = job;
    sched_case_feed(&c, event);
}

static void
go_on(void)
{
    sched_case_feed(&c, (struct tsi_sched_event){.kind = TSI_SCHED_RESTORED});
    sched_case_hear(&c);
}

Test(sched_lineage, after_a_restart_the_array_before_is_given_back_and_made_again)
{
    const uint32_t ghost = c.next_peer++;
    restore(ghost, 1, sched_program_chain(CHUNKS, 2, TSI_TARGET_KEEP));
    restore(ghost, 2, sched_program_kept(CHUNKS, 1, CHUNKS, TSI_TARGET_KEEP));
    go_on();
    sched_case_about(&c, TSI_SCHED_JOB_CLAIMED, client, 2);
    sched_case_release(&c, client, 1);
    sched_case_hear(&c);
    sched_case_worker(&c, 2, 0);
    sched_case_play(&c);
    cr_assert_eq(read_all(2), TESS_OK, "%s", c.ended_text);
    sched_case_release(&c, client, 2);
    sched_case_play(&c);
    cr_assert_eq(tsi_sched_stats(c.sched).jobs, 0);
    sched_case_fini(&c, 0);
}

// The journal has forgotten the oldest steps of a long loop. What was made from them can be read
// as long as it is there.
Test(sched_lineage, after_a_restart_the_array_before_may_be_forgotten)
{
    const uint32_t ghost = c.next_peer++;
    const uint32_t worker = sched_case_worker(&c, 2, 0);
    restore(ghost, 2, sched_program_kept(CHUNKS, 1, CHUNKS, TSI_TARGET_KEEP));
    const struct tsi_task_range kept = {.first = CHUNKS, .count = CHUNKS};
    struct tsi_sched_event event = {.kind = TSI_SCHED_WORKER_HOLDS, .peer = worker};
    event.holds.job = 2;
    event.holds.ranges = &kept;
    event.holds.count = 1;
    sched_case_feed(&c, event);
    for (uint32_t task = CHUNKS; task < 2 * CHUNKS; task++) {
        tsi_map_put(&sched_case_crew(&c, worker)->store, tsi_key_of(2, task), 1);
    }
    go_on();
    sched_case_about(&c, TSI_SCHED_JOB_CLAIMED, client, 2);
    sched_case_play(&c);
    cr_assert_eq(read_all(2), TESS_OK, "%s", c.ended_text);

    sched_case_worker(&c, 2, 0);
    sched_case_leave(&c, worker, false, "gone");
    sched_case_play(&c);
    cr_assert_neq(read_all(2), TESS_OK, "what it was made from is not known any more");
    sched_case_play(&c);
    cr_assert_eq(tsi_sched_stats(c.sched).jobs, 0);
    sched_case_fini(&c, 0);
}

// Publishes an array that is made from another. With `is_late` its client has vanished before, as
// after a restart.
static uint32_t
publish_and_vanish(bool is_late)
{
    const uint32_t job = sched_case_submit(
        &c, client, sched_program_kept(CHUNKS, first_step(), CHUNKS, TSI_TARGET_KEEP));
    sched_case_play(&c);
    sched_case_about(&c, TSI_SCHED_CLIENT_JOINED, TSI_SCHED_COMMONS, TSI_JOB_NONE);
    if (is_late) {
        sched_case_client_leave(&c, client);
    }
    sched_case_about(&c, TSI_SCHED_JOB_CLAIMED, TSI_SCHED_COMMONS, job);
    if (!is_late) {
        sched_case_client_leave(&c, client);
    }
    sched_case_play(&c);
    sched_case_wait(&c, 2 * tsi_sched_config_default().client_lease_ns);
    sched_case_play(&c);
    return job;
}

Test(sched_lineage, a_published_array_is_made_again_without_its_client)
{
    const uint32_t worker = sched_case_worker(&c, 1, 0);
    const uint32_t job = publish_and_vanish(false);
    cr_assert_eq(tsi_sched_stats(c.sched).bytes_held, CHUNKS * SCHED_CHUNK_BYTES);
    sched_case_worker(&c, 1, 0);
    sched_case_leave(&c, worker, false, "gone");
    c.client = client = sched_case_client(&c);
    cr_assert_eq(read_all(job), TESS_OK, "%s", c.ended_text);
    sched_case_fini(&c, 2);
}

Test(sched_lineage, the_commons_keep_nothing_that_an_array_was_made_of)
{
    sched_case_worker(&c, 1, 0);
    sched_case_release(&c, TSI_SCHED_COMMONS, publish_and_vanish(true));
    sched_case_play(&c);
    cr_assert_eq(tsi_sched_stats(c.sched).jobs, 0);
    sched_case_fini(&c, 0);
}
