// SPDX-License-Identifier: Apache-2.0
//
// Retries of calls in a simulated cluster of three workers with two runners each. A sick worker
// fails every call at once.

#include <criterion/criterion.h>

#include "engine/base/clock.h"
#include "scheduler/queue/queue.h"
#include "tests/support/notes.h"
#include "tests/support/random.h"

enum { WORKERS = 3, RUNNERS = 2 * WORKERS, CALLER = RUNNERS + 1, CALLS = 200, SEEDS = 50 };

struct runner {
    uint64_t call; // 0: it is idle
    uint64_t end_ns;
};

struct world {
    struct tsi_queue *queue;
    uint64_t now_ns;
    bool is_sick[WORKERS];
    uint64_t pause_ns;                  // that a failing call asks for
    struct runner runners[RUNNERS + 1]; // by peer
    uint64_t count;
    uint64_t duration_ns[CALLS + 1]; // by id, as the following
    int failures[CALLS + 1][WORKERS];
    uint64_t success_ns[CALLS + 1];
};

static uint32_t
worker_of(void *, uint32_t runner)
{
    return 1 + (runner - 1) % WORKERS;
}

static void
say(struct world *world, uint32_t peer, struct tsi_note note, const struct tsi_order *order,
    const tess_value *value)
{
    test_note_send(world->queue, peer, note, order, value, world->now_ns);
}

static void
open_world(struct world *world)
{
    world->queue = tsi_queue_new(&(struct tsi_queue_config){
        .lease_ns = 3600 * TSI_SECOND, .bytes_max = 1 << 30, .worker_of = worker_of});
    const struct tsi_note offer = {
        .kind = TSI_NOTE_OFFER, .bytes = (const unsigned char *)"f", .count = 2};
    for (uint32_t peer = 1; peer <= RUNNERS; peer++) {
        say(world, peer, offer, NULL, NULL);
    }
}

static uint64_t
submit(struct world *world, uint64_t duration_ns, uint32_t retries)
{
    const tess_value arguments = tess_value_list(NULL, 0);
    world->duration_ns[++world->count] = duration_ns;
    say(world, CALLER, (struct tsi_note){.kind = TSI_NOTE_SUBMIT, .id = world->count},
        &(struct tsi_order){.name = "f", .options = {.retries = retries}}, &arguments);
    return world->count;
}

// The calls are too long to be prefetched.
static bool
deliver(void *context, uint32_t peer, const struct tsi_put *notes)
{
    struct world *world = context;
    struct tsi_take take = tsi_take_of(notes->bytes, notes->count);
    struct tsi_note note;
    while (tsi_note_take(&take, &note)) {
        if (note.kind == TSI_NOTE_RUN) {
            const bool is_sick = world->is_sick[worker_of(NULL, peer) - 1];
            cr_assert_eq(world->runners[peer].call, 0);
            world->runners[peer] = (struct runner){
                note.id, world->now_ns + (is_sick ? 0 : world->duration_ns[note.id])};
        }
    }
    return true;
}

static void
finish(struct world *world, uint32_t peer)
{
    const uint64_t id = world->runners[peer].call;
    const uint32_t worker = worker_of(NULL, peer) - 1;
    world->runners[peer].call = 0;
    if (world->is_sick[worker]) {
        struct tsi_note failure = tsi_note_failure(id, TESS_EIO, "no such file");
        failure.time_ns = world->pause_ns;
        world->failures[id][worker]++;
        say(world, peer, failure, NULL, NULL);
    } else {
        world->success_ns[id] = world->now_ns;
        say(world, peer,
            (struct tsi_note){.kind = TSI_NOTE_RESULT, .id = id, .time_ns = world->duration_ns[id]},
            NULL, &(tess_value){0});
    }
}

static void
pass(struct world *world, uint64_t time_ns)
{
    for (uint64_t step = 0; step < time_ns / TSI_MILLISECOND; step++) {
        world->now_ns += TSI_MILLISECOND;
        tsi_queue_run(world->queue, world->now_ns);
        tsi_queue_emit(world->queue, deliver, world);
        for (uint32_t peer = 1; peer <= RUNNERS; peer++) {
            if (world->runners[peer].call != 0 && world->runners[peer].end_ns <= world->now_ns) {
                finish(world, peer);
            }
        }
    }
}

Test(queue_retry, one_retry_for_each_sick_worker_is_enough)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct test_random random = {seed};
        struct world world = {.is_sick = {true, seed % 2 == 0, false}};
        open_world(&world);
        while (world.count < CALLS) {
            submit(&world, (uint64_t)test_random_between(&random, 3, 40) * TSI_MILLISECOND,
                   world.is_sick[1] ? 2 : 1);
        }
        pass(&world, 5 * TSI_SECOND);
        for (uint64_t id = 1; id <= CALLS; id++) {
            cr_assert_neq(world.success_ns[id], 0, "seed %lu, call %lu", seed, id);
        }
        tsi_queue_free(world.queue);
    }
}

Test(queue_retry, a_call_that_fails_everywhere_ends_without_waiting)
{
    struct world world = {.is_sick = {true, true, true}};
    open_world(&world);
    const uint64_t id = submit(&world, 0, 5);
    pass(&world, 6 * TSI_MILLISECOND);
    cr_assert_eq(tsi_queue_stats(world.queue).open, 0);
    cr_assert(world.failures[id][0] > 0 && world.failures[id][1] > 0 && world.failures[id][2] > 0);
    tsi_queue_free(world.queue);
}

// Leaves only the first worker free, which fails the call that is returned, and then recovers.
static uint64_t
fail_beside_long_calls(struct world *world, uint32_t retries)
{
    open_world(world);
    for (uint32_t peer = 1; peer <= RUNNERS; peer++) {
        submit(world, worker_of(NULL, peer) == 1 ? 5 * TSI_MILLISECOND : 100 * TSI_SECOND, 0);
    }
    pass(world, 10 * TSI_MILLISECOND);
    world->is_sick[0] = true;
    const uint64_t id = submit(world, 5 * TSI_MILLISECOND, retries);
    pass(world, TSI_MILLISECOND);
    world->is_sick[0] = false;
    cr_assert_eq(world->failures[id][0], 1);
    return id;
}

Test(queue_retry, a_retry_with_a_time_of_its_own_does_not_wait)
{
    struct world world = {.pause_ns = 50 * TSI_MILLISECOND};
    const uint64_t retried = fail_beside_long_calls(&world, 1);
    pass(&world, 60 * TSI_MILLISECOND);
    cr_assert_neq(world.success_ns[retried], 0);
    tsi_queue_free(world.queue);
}

Test(queue_retry, a_retry_waits_a_limited_time_for_a_busy_worker_and_holds_nobody_up)
{
    for (uint32_t retries = 1; retries <= 2; retries++) {
        struct world world = {0};
        const uint64_t patience_ns = (retries == 1 ? 60 : 10) * TSI_SECOND;
        const uint64_t retried = fail_beside_long_calls(&world, retries);
        const uint64_t due_ns = world.now_ns + patience_ns;
        const uint64_t later = submit(&world, 5 * TSI_MILLISECOND, 0);
        pass(&world, TSI_SECOND);
        cr_assert(world.success_ns[later] != 0 && world.success_ns[retried] == 0);
        cr_assert_eq(tsi_queue_run(world.queue, world.now_ns), due_ns);
        pass(&world, patience_ns);
        cr_assert_eq(world.success_ns[retried], due_ns + 5 * TSI_MILLISECOND);
        tsi_queue_free(world.queue);
    }
}

Test(queue_retry, a_silent_worker_gets_no_calls_until_it_is_heard)
{
    struct world world = {.is_sick = {true}};
    open_world(&world);
    tsi_queue_note_silence(world.queue, 1, true);
    while (world.count < CALLS) {
        submit(&world, 10 * TSI_MILLISECOND, 0);
    }
    pass(&world, 100 * TSI_MILLISECOND);
    for (uint64_t id = 1; id <= CALLS; id++) {
        cr_assert_eq(world.failures[id][0], 0);
    }
    tsi_queue_note_silence(world.queue, 1, false);
    pass(&world, TSI_SECOND);
    cr_assert(world.failures[CALLS / 2][0] + world.failures[CALLS / 2 + 1][0] > 0);
    tsi_queue_free(world.queue);
}
