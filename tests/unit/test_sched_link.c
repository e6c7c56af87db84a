// SPDX-License-Identifier: Apache-2.0
//
// Links that nothing comes through, and links that take long.

#include <criterion/criterion.h>
#include <string.h>

#include "tests/support/sched_case.h"
#include "tests/support/sched_programs.h"

// The worker that got task `task` in the last poll; TSI_PEER_NONE: nobody.
static uint32_t
who_got(const struct sched_case *c, uint32_t task)
{
    for (int i = 0; i < c->worker_count; i++) {
        if (sched_case_assignment(c, c->workers[i].peer, task) != NULL) {
            return c->workers[i].peer;
        }
    }
    return TSI_PEER_NONE;
}

// `reader`, which got `task` in the last poll or is a client, gets no answer from `from`.
static void
cut(struct sched_case *c, uint32_t reader, uint32_t job, uint32_t task, uint32_t input,
    uint32_t from)
{
    const struct tsi_assignment *given = sched_case_assignment(c, reader, task);
    sched_case_feed(
        c, (struct tsi_sched_event){.kind = TSI_SCHED_ATTEMPT_ENDED,
                                    .peer = reader,
                                    .attempt = {.job = job,
                                                .task = task,
                                                .sequence = given != NULL ? given->sequence : 0,
                                                .end = TSI_ATTEMPT_FETCH_FAILED,
                                                .status = TESS_ETIMEOUT,
                                                .input = tsi_key_of(job, input),
                                                .peer = from,
                                                .text = "no answer from tcp://there:1"}});
}

Test(sched_link, a_task_goes_where_its_input_can_be_had)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    const uint32_t client = sched_case_client(&c);
    sched_case_worker(&c, 1, 0);
    sched_case_worker(&c, 1, 0);
    const uint32_t job = sched_case_submit(&c, client, sched_program_held(1));
    sched_case_poll(&c);
    const uint32_t first = who_got(&c, 1);
    cut(&c, first, job, 1, 0, client);
    sched_case_poll(&c);
    const uint32_t second = who_got(&c, 1);
    cr_assert(second != TSI_PEER_NONE && second != first);
    sched_case_done(&c, second, sched_case_assignment(&c, second, 1));
    sched_case_poll(&c);
    cr_assert(sched_case_action(&c, TSI_SCHED_TARGETS_READY, 0)->ready.items[0].peer == second);
    sched_case_fini(&c, 1);
}

Test(sched_link, a_job_ends_when_nobody_can_have_an_input)
{
    struct sched_case c;
    int tries = 0;
    sched_case_init(&c, NULL);
    const uint32_t client = sched_case_client(&c);
    sched_case_worker(&c, 1, 0);
    sched_case_worker(&c, 1, 0);
    const uint32_t job = sched_case_submit(&c, client, sched_program_held(1));
    sched_case_poll(&c);
    for (; c.ended == TESS_RUNNING && tries < 10; tries++) {
        cr_assert(who_got(&c, 1) != TSI_PEER_NONE, "nobody tries");
        cut(&c, who_got(&c, 1), job, 1, 0, client);
        sched_case_poll(&c);
    }
    cr_assert(c.ended == TESS_ECONNECT && tries == 3, "%s after %d", tess_status_name(c.ended),
              tries);
    cr_assert(strstr(c.ended_text, "tcp://there:1") != NULL, "%s", c.ended_text);
    sched_case_fini(&c, 0);
}

static void
set_silent(struct sched_case *c, uint32_t client, bool is_silent)
{
    sched_case_feed(c, (struct tsi_sched_event){.kind = TSI_SCHED_CLIENT_SILENT,
                                                .peer = client,
                                                .is_silent = is_silent});
}

// The client falls silent, and the worker that got task 1 cannot fetch its input.
static void
wait_for_silent_client(struct sched_case *c, uint32_t client, uint32_t job)
{
    set_silent(c, client, true);
    cut(c, who_got(c, 1), job, 1, 0, client);
    sched_case_poll(c);
    cr_assert(who_got(c, 1) == TSI_PEER_NONE);
    sched_case_wait(c, UINT64_C(3600000000000));
    sched_case_poll(c);
    cr_assert(who_got(c, 1) == TSI_PEER_NONE && c->ended == TESS_RUNNING);
}

Test(sched_link, a_task_waits_for_the_input_of_a_silent_client_however_often)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    const uint32_t client = sched_case_client(&c);
    const uint32_t worker = sched_case_worker(&c, 1, 0);
    const uint32_t job = sched_case_submit(&c, client, sched_program_held(1));
    sched_case_poll(&c);
    for (int pause = 0; pause < 20; pause++) {
        wait_for_silent_client(&c, client, job);
        c.now_ns += 1000000000;
        set_silent(&c, client, false);
        sched_case_poll(&c);
        cr_assert(who_got(&c, 1) == worker);
    }
    sched_case_done(&c, worker, sched_case_assignment(&c, worker, 1));
    sched_case_poll(&c);
    cr_assert(sched_case_count(&c, TSI_SCHED_TARGETS_READY) == 1);
    sched_case_fini(&c, 1);
}

Test(sched_link, the_job_of_a_silent_client_ends_when_that_dies)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    const uint32_t client = sched_case_client(&c);
    sched_case_worker(&c, 1, 0);
    const uint32_t job = sched_case_submit(&c, client, sched_program_held(1));
    sched_case_poll(&c);
    wait_for_silent_client(&c, client, job);
    sched_case_client_leave(&c, client);
    sched_case_poll(&c);
    cr_assert(sched_case_count(&c, TSI_SCHED_JOB_DROPPED) == 1);
    sched_case_fini(&c, 0);
}

// The one that others do not reach has the input of a task that was ready before it was known.
Test(sched_link, a_ready_task_is_left_to_who_has_the_input)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    const uint32_t client = sched_case_client(&c);
    const uint32_t a = sched_case_worker(&c, 1, 0);
    const uint32_t job = sched_case_submit(&c, client, sched_program_broadcast(40));
    sched_case_poll(&c);
    sched_case_done(&c, a, sched_case_assignment(&c, a, 0));
    sched_case_poll(&c);
    const uint32_t b = sched_case_worker(&c, 1, 0);
    sched_case_poll(&c);
    uint32_t task = 1;
    while (task <= 40 && sched_case_assignment(&c, b, task) == NULL) {
        task++;
    }
    cr_assert(task <= 40, "the second worker got nothing");
    cut(&c, b, job, task, 0, a);
    sched_case_poll(&c);
    for (uint32_t i = 1; i <= 40; i++) {
        cr_assert(sched_case_assignment(&c, b, i) == NULL, "it is to fetch the input again");
    }
    sched_case_fini(&c, 1);
}

Test(sched_link, a_target_is_copied_where_its_client_can_fetch_it)
{
    struct sched_case c;
    sched_case_init(&c, NULL);
    const uint32_t client = sched_case_client(&c);
    const uint32_t workers[] = {sched_case_worker(&c, 1, 0), sched_case_worker(&c, 1, 0)};
    const uint32_t job = sched_case_submit(&c, client, sched_program_leaves(1, TSI_TARGET_DELIVER));
    sched_case_poll(&c);
    const uint32_t maker = who_got(&c, 0);
    const uint32_t other = maker == workers[0] ? workers[1] : workers[0];
    sched_case_done(&c, maker, sched_case_assignment(&c, maker, 0));
    sched_case_poll(&c);
    cr_assert(sched_case_action(&c, TSI_SCHED_TARGETS_READY, 0)->ready.items[0].peer == maker);
    cut(&c, client, job, 0, 0, maker);
    sched_case_poll(&c);
    const struct tsi_sched_action *copy = sched_case_action(&c, TSI_SCHED_COPY, 0);
    cr_assert(copy->peer == other && copy->copy.locations[0].peer == maker);
    const tsi_key key = tsi_key_of(job, 0);
    sched_case_feed(&c, (struct tsi_sched_event){.kind = TSI_SCHED_COPIED,
                                                 .peer = other,
                                                 .copied = {.keys = &key, .count = 1}});
    sched_case_poll(&c);
    cr_assert(sched_case_action(&c, TSI_SCHED_TARGETS_READY, 0)->ready.items[0].peer == other);
    sched_case_fini(&c, 1);
}

// How many of `tasks` each of `workers` gets before any has said anything, if an answer takes
// `delay_us`.
static void
first_tasks(uint32_t tasks, uint32_t workers, uint32_t delay_us, size_t *counts)
{
    enum { PEER = 60 };
    struct sched_case c;
    sched_case_init(&c, NULL);
    for (uint32_t i = 0; i < workers; i++) {
        counts[i] = 0;
        sched_case_feed(&c,
                        (struct tsi_sched_event){
                            .kind = TSI_SCHED_WORKER_JOINED,
                            .peer = PEER + i,
                            .worker_joined = {.threads = 1, .name = "w", .delay_us = delay_us}});
    }
    const uint32_t client = sched_case_client(&c);
    sched_case_submit(&c, client, sched_program_leaves(tasks, TSI_TARGET_RUN));
    sched_case_poll(&c);
    for (size_t i = 0; i < sched_case_count(&c, TSI_SCHED_ASSIGN); i++) {
        const struct tsi_sched_action *action = sched_case_action(&c, TSI_SCHED_ASSIGN, i);
        counts[action->peer - PEER] += action->assign.count;
    }
    sched_case_fini(&c, 1);
}

// What would be kept back for them comes late by the whole way.
Test(sched_link, who_is_far_away_gets_an_equal_part_of_all_tasks_at_once)
{
    const uint32_t tasks[] = {3, 50, 64, 1000, 20000};
    for (size_t i = 0; i < sizeof tasks / sizeof *tasks; i++) {
        size_t counts[3];
        first_tasks(tasks[i], 3, 100000, counts);
        cr_assert(counts[0] + counts[1] + counts[2] == tasks[i], "%zu, %zu and %zu of %u tasks",
                  counts[0], counts[1], counts[2], tasks[i]);
        for (int k = 0; k < 3; k++) {
            cr_assert(counts[k] <= tasks[i] / 3 + 2, "one has %zu of %u tasks", counts[k],
                      tasks[i]);
        }
    }
}

// Of tasks of which nothing is known each counts as 2 ms, so that others can have some.
Test(sched_link, who_is_near_gets_few_tasks_that_nobody_knows)
{
    size_t count;
    first_tasks(1000, 1, 0, &count);
    cr_assert(count > 0 && count < 20, "%zu tasks", count);
}
