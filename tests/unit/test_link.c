// SPDX-License-Identifier: Apache-2.0
//
// A worker whose scheduler is gone keeps its chunks for the next one, for a while and no longer.
// The times are the test's.

#include <criterion/criterion.h>
#include <time.h>

#include "engine/base/clock.h"
#include "engine/exec/exec.h"
#include "tests/support/program_build.h"
#include "worker/loop/loop.h"

enum { JOB = 7, TASK = 2, PEER = 4, EPOCH = 10 };

#define LONG_NS (1000 * TSI_SECOND)

static const struct tsi_worker_options options;
static struct tsi_worker_loop loop;

static bool
has_chunk(void)
{
    uint64_t bytes = 0;
    return tsi_worker_chunk(loop.core, tsi_key_of(JOB, TASK), &bytes) != NULL;
}

// Four chunks of random numbers, which are kept.
static struct tsi_program *
make_program(void)
{
    const struct tsi_grid grid = {.ndim = 1, .axis = {tsi_axis_regular(4000, 1000)}};
    struct test_build build = test_build_start();
    test_build_target(&build, test_build_normal(&build, &grid), TSI_TARGET_KEEP);
    return test_build_finish(&build);
}

// A worker that obeys a scheduler with a journal and has made a chunk.
static void
begin(void)
{
    const struct tsi_worker_config config = {.threads = 1, .memory_bytes = 1 << 20};
    const struct tsi_assignment item = {.job = JOB, .task = TASK, .sequence = 1};
    struct tsi_worker_event program = {.kind = TSI_WORKER_PROGRAM};
    struct tsi_worker_event assigned = {.kind = TSI_WORKER_ASSIGNED};
    loop = (struct tsi_worker_loop){.options = &options, .peer = PEER, .may_return = true};
    loop.epoch_obeyed = loop.connection.epoch = EPOCH;
    loop.core = tsi_worker_new(&config);
    loop.files = tsi_files_new(NULL, 0);
    loop.pool = tsi_pool_new(1, loop.files, NULL, NULL);
    cr_assert(loop.core != NULL && loop.files != NULL && loop.pool != NULL);
    program.program.job = JOB;
    program.program.program = make_program();
    tsi_worker_loop_event(&loop, &program);
    assigned.assigned.items = &item;
    assigned.assigned.count = 1;
    tsi_worker_loop_event(&loop, &assigned);
    while (!has_chunk()) {
        tsi_worker_loop_act(&loop);
        nanosleep(&(struct timespec){0, 1000000}, NULL);
        tsi_worker_loop_collect(&loop);
    }
    tsi_worker_loop_act(&loop);
}

static void
finish(void)
{
    tsi_link_close(&loop, 0);
    cr_assert(!has_chunk(), "a worker that left its scheduler keeps its chunks");
    tsi_pool_free(loop.pool);
    tsi_files_free(loop.files);
    tsi_worker_free(loop.core, NULL, NULL, NULL);
    tsi_map_fini(&loop.programs);
    tsi_wire_buf_fini(&loop.out);
    tsi_vec_fini(&loop.completions);
}

TestSuite(link, .init = begin, .fini = finish);

static bool
is_welcome(uint32_t epoch)
{
    const struct tsi_message message = {
        .type = TSI_MESSAGE_WELCOME,
        .epoch = epoch,
        .welcome = {.peer = PEER + 1, .heartbeat_ms = 1000, .keeps_journal = true}};
    struct tsi_error error;
    loop.net = tsi_net_new(&loop.connection, NULL, &error);
    cr_assert(loop.net != NULL);
    return tsi_link_welcome(&loop, &message);
}

Test(link, chunks_are_kept_for_a_while_and_no_longer)
{
    tsi_link_part(&loop);
    tsi_link_watch_grace(&loop, tsi_clock_ns() + TSI_SECOND);
    cr_assert(has_chunk(), "they are not kept");
    tsi_link_watch_grace(&loop, tsi_clock_ns() + LONG_NS);
    cr_assert(!has_chunk(), "they are kept for ever");
}

Test(link, chunks_stay_once_a_scheduler_came_for_them)
{
    tsi_link_part(&loop);
    cr_assert(is_welcome(EPOCH + 1));
    tsi_link_watch_grace(&loop, tsi_clock_ns() + LONG_NS);
    cr_assert(has_chunk(), "they go although they are wanted");
    // The time begins anew with the next loss.
    tsi_link_part(&loop);
    tsi_link_watch_grace(&loop, tsi_clock_ns() + TSI_SECOND);
    cr_assert(has_chunk());
}

Test(link, an_older_scheduler_does_not_get_them)
{
    tsi_link_part(&loop);
    cr_assert(!is_welcome(EPOCH - 1));
    tsi_link_watch_grace(&loop, tsi_clock_ns() + LONG_NS);
    cr_assert(!has_chunk());
}

Test(link, nothing_is_kept_for_a_scheduler_without_a_journal)
{
    loop.may_return = false;
    tsi_link_part(&loop);
    cr_assert(!has_chunk());
}
