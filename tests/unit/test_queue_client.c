// SPDX-License-Identifier: Apache-2.0
//
// Clients that share the queue, in a simulated world whose calls take time. Clients die, close or
// reconnect, and the queue starts again from its journal or a snapshot. Caller 0 owns nothing, like
// a program for Celery.
//
//   C1  a call that is durable, disowned or detached ends well, and so do its inputs
//   C2  so does each call of a client that lives, however often it reconnects
//   C3  no other call starts while its client is away
//   C4  of a dead client, only detached results remain
//   C5  a call waits for at most two long calls of another client, even if those were prefetched
//   C6  clients with calls of different lengths get equal time
//   C7  priorities order the calls of one client, and all durable calls together

#include <criterion/criterion.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "scheduler/queue/queue.h"
#include "tests/support/notes.h"
#include "tests/support/random.h"

enum { SEEDS = 300, CALLS = 4096, CALLERS = 4, RUNNERS_MAX = 3, STORM = 150 };

#define TICK_NS (TSI_MILLISECOND / 10)
#define GRACE_NS (50 * TSI_MILLISECOND)

struct call {
    int caller;
    uint64_t input; // 0: none
    int priority;
    uint64_t duration_ns;
    bool is_needed;
    bool is_detached;
    uint64_t started; // its place among all starts; 0: it has not started
    bool has_finished;
};

struct runner {
    uint32_t peer;
    uint64_t fetched[CALLS]; // the first is running if `end_ns` is not 0
    size_t count;
    uint64_t end_ns;
};

struct world {
    uint64_t seed;
    struct test_random random;
    struct tsi_queue *queue;
    struct tsi_put journal;
    uint64_t now_ns;
    uint32_t next_peer;
    uint32_t callers[CALLERS]; // their peers; 0: away
    bool is_dead[CALLERS];
    uint64_t busy_ns[CALLERS];
    struct runner runners[RUNNERS_MAX];
    int runner_count;
    struct call calls[CALLS]; // by id
    uint64_t count;
    uint64_t starts;
};

static int
draw(struct world *world, int most)
{
    return (int)test_random_between(&world->random, 0, most);
}

static uint64_t
client_of(int caller)
{
    return 2 * (uint64_t)caller;
}

static void
say_with(struct world *world, uint32_t peer, struct tsi_note note, const struct tsi_order *order,
         const tess_value *value)
{
    test_note_send(world->queue, peer, note, order, value, world->now_ns);
}

static void
say(struct world *world, uint32_t peer, struct tsi_note note)
{
    say_with(world, peer, note, NULL, NULL);
}

static uint64_t
submit(struct world *world, struct call call)
{
    const uint64_t id = ++world->count;
    const uint64_t client = client_of(call.caller);
    const tess_value input = {.kind = TESS_VALUE_TICKET, .integer = (int64_t)call.input};
    const tess_value list = tess_value_list(&input, call.input != 0 ? 1 : 0);
    const struct tsi_note note = {.kind = TSI_NOTE_SUBMIT,
                                  .id = id,
                                  .number = client != 0 ? tsi_note_lane_of(client) : 0,
                                  .time_ns = client};
    cr_assert(id < CALLS);
    world->calls[id] = call;
    say_with(world, world->callers[call.caller], note,
             &(struct tsi_order){.name = "f", .options = {.priority = call.priority}}, &list);
    return id;
}

static void
connect_caller(struct world *world, int caller)
{
    world->callers[caller] = ++world->next_peer;
    say(world, world->next_peer,
        (struct tsi_note){.kind = TSI_NOTE_CLIENT, .id = client_of(caller)});
}

static void
disconnect_caller(struct world *world, int caller, bool is_clean)
{
    tsi_queue_leave(world->queue, world->callers[caller], is_clean, world->now_ns);
    world->callers[caller] = 0;
}

static void
ignore_kept(void *, uint64_t, bool)
{
}

static void
restart(struct world *world)
{
    if (world->queue != NULL && draw(world, 1) == 0) {
        world->journal.count = 0;
        tsi_queue_snapshot(world->queue, &world->journal);
    }
    tsi_queue_free(world->queue);
    world->queue = tsi_queue_new(&(struct tsi_queue_config){.lease_ns = 3600 * TSI_SECOND,
                                                            .bytes_max = 1 << 30,
                                                            .on_kept = ignore_kept,
                                                            .client_grace_ns = GRACE_NS});
    cr_assert(
        tsi_queue_replay(world->queue, world->journal.bytes, world->journal.count, world->now_ns));
    tsi_queue_keep_journal(world->queue, &world->journal);
    memset(world->callers, 0, sizeof world->callers);
    for (int i = 0; i < world->runner_count; i++) {
        struct runner *runner = &world->runners[i];
        runner->peer = ++world->next_peer;
        runner->count = runner->end_ns = 0;
        say(world, runner->peer,
            (struct tsi_note){
                .kind = TSI_NOTE_OFFER, .bytes = (const unsigned char *)"f", .count = 2});
    }
}

static struct world *
new_world(uint64_t seed, int runner_count)
{
    struct world *world = tsi_calloc(1, sizeof *world);
    world->seed = seed;
    world->random = (struct test_random){seed};
    world->runner_count = runner_count;
    restart(world);
    for (int caller = 0; caller < CALLERS; caller++) {
        connect_caller(world, caller);
    }
    return world;
}

static void
free_world(struct world *world)
{
    tsi_queue_free(world->queue);
    tsi_free(world->journal.bytes);
    tsi_free(world);
}

static void
remove_fetched(struct runner *runner, size_t at)
{
    runner->count--;
    memmove(runner->fetched + at, runner->fetched + at + 1,
            (runner->count - at) * sizeof(uint64_t));
}

struct inbox {
    struct world *world;
    struct tsi_put notes[RUNNERS_MAX];
};

static bool
deliver(void *context, uint32_t peer, const struct tsi_put *notes)
{
    struct inbox *inbox = context;
    for (int i = 0; i < inbox->world->runner_count; i++) {
        if (inbox->world->runners[i].peer == peer) {
            tsi_put_bytes(&inbox->notes[i], notes->bytes, notes->count);
        }
    }
    return true;
}

static void
hear(struct world *world, struct runner *runner, const struct tsi_note *note)
{
    if (note->kind == TSI_NOTE_RUN) {
        const struct call *call = &world->calls[note->id];
        cr_assert(call->is_needed || world->callers[call->caller] != 0, "C3, seed %lu",
                  world->seed);
        runner->fetched[runner->count++] = note->id;
    }
    for (size_t at = runner->end_ns != 0; note->kind == TSI_NOTE_RETURN && at < runner->count;
         at++) {
        if (runner->fetched[at] == note->id) {
            remove_fetched(runner, at);
            say(world, runner->peer, *note);
        }
    }
}

// A runner begins its next call before it hears the answer to its last result.
static void
work(struct world *world, struct runner *runner)
{
    if (runner->end_ns != 0 && runner->end_ns <= world->now_ns) {
        struct call *call = &world->calls[runner->fetched[0]];
        const struct tsi_note result = {
            .kind = TSI_NOTE_RESULT, .id = runner->fetched[0], .time_ns = call->duration_ns};
        call->has_finished = true;
        world->busy_ns[call->caller] += call->duration_ns;
        say_with(world, runner->peer, result, NULL, &(tess_value){0});
        remove_fetched(runner, 0);
        runner->end_ns = 0;
    }
    if (runner->end_ns == 0 && runner->count > 0) {
        struct call *call = &world->calls[runner->fetched[0]];
        call->started = ++world->starts;
        runner->end_ns = world->now_ns + call->duration_ns;
    }
}

static void
tick(struct world *world)
{
    struct inbox inbox = {.world = world};
    world->now_ns += TICK_NS;
    tsi_queue_run(world->queue, world->now_ns);
    tsi_queue_emit(world->queue, deliver, &inbox);
    for (int i = 0; i < world->runner_count; i++) {
        struct tsi_take take = tsi_take_of(inbox.notes[i].bytes, inbox.notes[i].count);
        struct tsi_note note;
        while (tsi_note_take(&take, &note)) {
            hear(world, &world->runners[i], &note);
        }
        tsi_free(inbox.notes[i].bytes);
        work(world, &world->runners[i]);
    }
}

static void
pass(struct world *world, uint64_t time_ns)
{
    for (uint64_t i = 0; i < time_ns / TICK_NS; i++) {
        tick(world);
    }
}

static void
need(struct world *world, uint64_t id)
{
    for (; id != 0; id = world->calls[id].input) {
        world->calls[id].is_needed = true;
    }
}

static void
act(struct world *world, int caller, int chance)
{
    const uint64_t drawn = (uint64_t)draw(world, (int)world->count);
    const uint64_t own = drawn != 0 && world->calls[drawn].caller == caller ? drawn : 0;
    if (chance < 70) {
        const struct call call = {.caller = caller,
                                  .input = own,
                                  .duration_ns = (uint64_t)(1 + draw(world, 30)) * TICK_NS};
        const uint64_t id = submit(world, call);
        need(world, caller == 0 ? id : 0);
    } else if (chance < 90 && own != 0) {
        const uint32_t what = draw(world, 1) == 0 ? TSI_DETACH_CALL : TSI_DETACH_RESULT;
        say(world, world->callers[caller],
            (struct tsi_note){.kind = TSI_NOTE_DETACH, .id = own, .number = what});
        world->calls[own].is_detached |= what == TSI_DETACH_RESULT;
        need(world, own);
    } else if (chance >= 90 && chance < 95) {
        disconnect_caller(world, caller, false);
    } else if (chance == 95) { // the old connection outlasts the start of the new one
        const uint32_t old = world->callers[caller];
        connect_caller(world, caller);
        tsi_queue_leave(world->queue, old, false, world->now_ns);
    } else if (chance == 96 || chance == 97) {
        world->is_dead[caller] = true;
        disconnect_caller(world, caller, chance == 96);
    } else if (chance == 98) {
        restart(world);
    }
}

// The storm is shorter than the grace.
static void
storm(struct world *world)
{
    for (int i = 0; i < STORM + CALLERS; i++) {
        const int caller = i < STORM ? draw(world, CALLERS - 1) : i - STORM;
        if (!world->is_dead[caller] && world->callers[caller] == 0) {
            connect_caller(world, caller);
        } else if (!world->is_dead[caller] && i < STORM) {
            act(world, caller, draw(world, 99));
        }
        tick(world);
    }
}

Test(queue_client, drops_exactly_the_calls_of_the_dead_that_nobody_needs)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world *world = new_world(seed, 1 + (int)(seed % RUNNERS_MAX));
        uint64_t remaining = 0;
        storm(world);
        pass(world, GRACE_NS + 31 * TICK_NS * world->count);
        for (uint64_t id = 1; id <= world->count; id++) {
            const struct call *call = &world->calls[id];
            const bool is_alive = !world->is_dead[call->caller];
            cr_assert(call->has_finished || !(call->is_needed || is_alive), "C1 or C2, seed %lu",
                      seed);
            remaining += is_alive || call->is_detached || call->caller == 0;
        }
        for (int life = 0; life < 2; life++) {
            const struct tsi_queue_stats left = tsi_queue_stats(world->queue);
            cr_assert(left.open == 0 && left.tasks == remaining, "C4, seed %lu", seed);
            restart(world);
        }
        free_world(world);
    }
}

static void
submit_many(struct world *world, int count, struct call call)
{
    for (int i = 0; i < count; i++) {
        submit(world, call);
    }
}

Test(queue_client, a_small_call_waits_for_at_most_two_long_ones)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world *world = new_world(seed, 1 + (int)(seed % RUNNERS_MAX));
        const uint64_t long_ns = (uint64_t)(30 + draw(world, 100)) * TICK_NS;
        const int other = draw(world, 1);
        // Tiny calls make runners prefetch, and a long one leaves its client in debt.
        submit_many(world, draw(world, 1) * 40, (struct call){.caller = other, .duration_ns = 1});
        submit_many(world, draw(world, 1), (struct call){.caller = 2, .duration_ns = 5 * long_ns});
        submit_many(world, 400,
                    (struct call){.caller = other, .duration_ns = long_ns, .priority = -1});
        pass(world, 7 * long_ns * (uint64_t)draw(world, 1) + 60 * TICK_NS);
        for (int i = 0; i < 3; i++) {
            const uint64_t id = submit(world, (struct call){.caller = 3 - i % 2, .priority = -5});
            const bool is_behind_own = world->now_ns < 7 * long_ns;
            pass(world, (is_behind_own ? 7 : 2) * long_ns + 8 * TICK_NS);
            cr_assert(world->calls[id].started != 0, "C5, seed %lu", seed);
        }
        free_world(world);
    }
}

Test(queue_client, prefetched_calls_are_given_back_for_another_client)
{
    struct world *world = new_world(0, 1);
    const uint64_t long_ns = 50 * TICK_NS;
    submit_many(world, 40, (struct call){.caller = 1, .duration_ns = 1});
    submit_many(world, 400, (struct call){.caller = 1, .duration_ns = long_ns});
    pass(world, 2 * long_ns);
    cr_assert(world->runners[0].count > 100);

    const uint64_t id = submit(world, (struct call){.caller = 2});
    pass(world, 2 * long_ns + 8 * TICK_NS);

    cr_assert(world->calls[id].started != 0, "C5");
    free_world(world);
}

Test(queue_client, clients_get_equal_time_whatever_their_calls_take)
{
    for (int runners = 1; runners <= RUNNERS_MAX; runners++) {
        struct world *world = new_world(0, runners);
        const uint64_t total_ns = 6000 * TICK_NS / (uint64_t)runners;
        submit_many(world, 100, (struct call){.caller = 0, .duration_ns = 100 * TICK_NS});
        pass(world, 500 * TICK_NS); // which the others must not make up for
        world->busy_ns[0] = 0;
        submit_many(world, 200, (struct call){.caller = 1, .duration_ns = 30 * TICK_NS});
        submit_many(world, 2000, (struct call){.caller = 2, .duration_ns = 4 * TICK_NS});
        pass(world, total_ns);
        for (int caller = 0; caller < 3; caller++) {
            const uint64_t ticks = world->busy_ns[caller] / TICK_NS;
            cr_assert(ticks > 1500 && ticks < 2500, "C6: %lu of caller %d", ticks, caller);
        }
        free_world(world);
    }
}

Test(queue_client, priorities_apply_within_a_client_and_among_durable_calls)
{
    struct world *world = new_world(0, 1);
    for (int i = 0; i < 90; i++) {
        connect_caller(world, 0); // each durable call has a program of its own
        submit(world, (struct call){.caller = draw(world, 2),
                                    .priority = draw(world, 3),
                                    .duration_ns = 30 * TICK_NS});
    }
    pass(world, 90 * 35 * TICK_NS);
    for (uint64_t a = 1; a <= world->count; a++) {
        for (uint64_t b = a + 1; b <= world->count; b++) {
            const struct call *older = &world->calls[a];
            const struct call *newer = &world->calls[b];
            cr_assert(older->caller != newer->caller ||
                          (older->started < newer->started) == (older->priority >= newer->priority),
                      "C7");
        }
    }
    free_world(world);
}
