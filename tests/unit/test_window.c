// SPDX-License-Identifier: Apache-2.0
//
// The window of a server, against a model of servers that serve some requests at once, and queue or
// refuse the others.

#include "engine/storage/backend/window.h"

#include <criterion/criterion.h>

#include "engine/base/clock.h"
#include "engine/base/number.h"
#include "tests/support/random.h"

#define TIMEOUT_NS (30 * TSI_SECOND)

struct server {
    int lanes;           // requests that it serves at once
    bool refuses;        // the others, instead of queueing them
    int64_t service_ms;  // for each request
    int64_t variance_ms; // more at most
};

struct flight {
    uint64_t sent_ns;
    uint64_t end_ns;
    int ahead_count;
    bool is_refused;
};

struct run {
    struct server server;
    struct test_random random;
    struct tsi_window window;
    struct flight flights[TSI_WINDOW_MAX];
    uint64_t free_ns[TSI_WINDOW_MAX]; // of each lane
    uint64_t now_ns;
    uint64_t longest_wait_ns;
    int refused_count;
};

static void
send_one(struct run *run)
{
    uint64_t *free_ns = run->free_ns;
    for (int lane = 1; lane < run->server.lanes; lane++) {
        free_ns = run->free_ns[lane] < *free_ns ? &run->free_ns[lane] : free_ns;
    }
    struct flight flight = {run->now_ns, run->now_ns + TSI_MILLISECOND, run->window.open_count,
                            true};
    if (!run->server.refuses || *free_ns <= run->now_ns) {
        const int64_t service_ms =
            run->server.service_ms + test_random_between(&run->random, 0, run->server.variance_ms);
        *free_ns =
            tsi_number_larger_u64(*free_ns, run->now_ns) + (uint64_t)service_ms * TSI_MILLISECOND;
        flight.end_ns = *free_ns;
        flight.is_refused = false;
    }
    run->flights[run->window.open_count] = flight;
    tsi_window_open(&run->window);
}

// Returns whether the next request to end has succeeded.
static bool
end_one(struct run *run)
{
    struct flight *next = run->flights;
    for (int i = 1; i < run->window.open_count; i++) {
        next = run->flights[i].end_ns < next->end_ns ? &run->flights[i] : next;
    }
    const struct flight ended = *next;
    const struct tsi_window_reply reply = {ended.end_ns - ended.sent_ns, TIMEOUT_NS,
                                           ended.ahead_count, false};
    run->now_ns = ended.end_ns;
    run->longest_wait_ns = tsi_number_larger_u64(run->longest_wait_ns, reply.waited_ns);
    if (ended.is_refused) {
        run->refused_count++;
        tsi_window_note_overload(&run->window, ended.sent_ns, run->now_ns);
    } else {
        tsi_window_note_reply(&run->window, reply, run->now_ns);
    }
    tsi_window_close(&run->window);
    *next = run->flights[run->window.open_count];
    return !ended.is_refused;
}

static struct run
fetch(struct server server, int count, int limit)
{
    struct run run = {.server = server, .random = {1}, .now_ns = 1};
    tsi_window_resume(&run.window, 0);
    for (int left = count; left > 0; left -= end_one(&run)) {
        while (run.window.open_count < left && tsi_window_has_room(&run.window, limit)) {
            send_one(&run);
        }
    }
    return run;
}

Test(window, a_server_that_keeps_up_costs_three_more_round_trips)
{
    const int rounds = 10;
    for (int64_t service_ms = 1; service_ms <= 1000; service_ms *= 10) {
        const struct server server = {.lanes = TSI_WINDOW_MAX, .service_ms = service_ms};
        const struct run run = fetch(server, rounds * TSI_WINDOW_MAX, 0);
        cr_assert_eq(run.window.peak_count, TSI_WINDOW_MAX);
        cr_assert(run.now_ns <= 1 + (uint64_t)((rounds + 3) * service_ms) * TSI_MILLISECOND);
    }
}

Test(window, it_grows_although_replies_vary)
{
    const struct server server = {.lanes = TSI_WINDOW_MAX, .service_ms = 15, .variance_ms = 200};
    cr_assert_eq(fetch(server, 1000, 0).window.peak_count, TSI_WINDOW_MAX);
}

Test(window, a_server_with_a_queue_is_kept_busy_and_answers_in_time)
{
    enum { COUNT = 4000 };
    for (int lanes = 1; lanes <= 16; lanes *= 4) {
        for (int64_t service_ms = 20; service_ms <= 2000; service_ms *= 10) {
            const struct run run =
                fetch((struct server){.lanes = lanes, .service_ms = service_ms}, COUNT, 0);
            const uint64_t least_ns = (uint64_t)(COUNT / lanes * service_ms) * TSI_MILLISECOND;
            cr_assert(run.longest_wait_ns < TIMEOUT_NS, "%d lanes of %ld ms", lanes, service_ms);
            cr_assert(run.now_ns < least_ns + least_ns / 10, "%d, %ld ms", lanes, service_ms);
        }
    }
}

Test(window, a_server_that_is_slow_for_everyone_keeps_the_first_window)
{
    const struct server server = {.lanes = TSI_WINDOW_MAX, .service_ms = 20000};
    cr_assert_eq(fetch(server, 100, 0).window.size, TSI_WINDOW_FIRST);
}

Test(window, a_server_that_refuses_too_many_requests_seldom_has_to)
{
    enum { COUNT = 4000 };
    for (int lanes = 4; lanes <= 64; lanes *= 4) {
        const struct server server = {.lanes = lanes, .refuses = true, .service_ms = 50};
        const struct run run = fetch(server, COUNT, 0);
        const uint64_t least_ns = (uint64_t)(COUNT / lanes * 50) * TSI_MILLISECOND;
        cr_assert(run.refused_count < COUNT / 5, "%d lanes: %d", lanes, run.refused_count);
        cr_assert(run.now_ns < 2 * least_ns, "%d lanes", lanes);
    }
}

Test(window, the_limit_of_the_program_holds)
{
    const struct server server = {.lanes = TSI_WINDOW_MAX, .service_ms = 30};
    for (int limit = 1; limit <= 64; limit *= 4) {
        cr_assert_eq(fetch(server, 1000, limit).window.peak_count, limit);
    }
}

Test(window, single_requests_do_not_open_it)
{
    const struct server server = {.lanes = TSI_WINDOW_MAX, .service_ms = 30};
    cr_assert_eq(fetch(server, 1000, 1).window.size, TSI_WINDOW_FIRST);
}

Test(window, it_is_remembered_for_a_short_time_only)
{
    struct run run = fetch((struct server){.lanes = TSI_WINDOW_MAX, .service_ms = 30}, 1000, 0);
    tsi_window_resume(&run.window, TSI_SECOND);
    cr_assert_eq(run.window.size, TSI_WINDOW_MAX);
    tsi_window_resume(&run.window, 3600 * TSI_SECOND);
    cr_assert_eq(run.window.size, TSI_WINDOW_FIRST);
}
