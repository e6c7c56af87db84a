// SPDX-License-Identifier: Apache-2.0
//
// A semaphore in a simulated world. Callers acquire it, give up waiting, release it and die.
//
//   L1  there are never more holders than it allows
//   L2  no caller waits while there are fewer
//   L3  a try succeeds exactly if there are fewer, and a count is right

#include <criterion/criterion.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "scheduler/queue/queue.h"
#include "tests/support/notes.h"
#include "tests/support/random.h"

enum { SEEDS = 100, STEPS = 300, CALLERS = 6 };
enum request { ACQUIRE, TRY, RELEASE, COUNT };

struct caller {
    uint32_t peer;
    enum request request;
    uint64_t awaited; // the id of that request; 0: it was answered
    uint64_t lease;   // 0: none
};

struct world {
    uint64_t seed;
    struct tsi_queue *queue;
    int size;
    uint32_t next_peer;
    uint64_t next_id;
    struct caller callers[CALLERS];
};

static int
holder_count(const struct world *world)
{
    int count = 0;
    for (int i = 0; i < CALLERS; i++) {
        count += world->callers[i].lease != 0 ? 1 : 0;
    }
    return count;
}

static void
say(struct world *world, const struct caller *caller, struct tsi_note note)
{
    test_note_send(world->queue, caller->peer, note, NULL, NULL, TSI_SECOND);
}

static void
ask(struct world *world, struct caller *caller, enum request request, int64_t number)
{
    const tess_value items[] = {tess_value_int(request), tess_value_int(number)};
    const tess_value arguments = tess_value_list(items, 2);
    struct tsi_put put = {0};
    tsi_order_put(&put, &(struct tsi_order){.options = {.priority = request != ACQUIRE ? 1 : 0},
                                            .name = "tessera.lease:x"});
    cr_assert(tsi_value_put(&put, &arguments, NULL) == TESS_OK);
    caller->request = request;
    caller->awaited = ++world->next_id;
    say(world, caller,
        (struct tsi_note){.kind = TSI_NOTE_SUBMIT,
                          .id = caller->awaited,
                          .bytes = put.bytes,
                          .count = put.count});
    tsi_free(put.bytes);
}

static bool
is_answer(const struct tsi_note *note, tess_value expected)
{
    struct tsi_put put = {0};
    cr_assert(tsi_value_put(&put, &expected, NULL) == TESS_OK);
    const bool is_same = note->count == put.count && memcmp(note->bytes, put.bytes, put.count) == 0;
    tsi_free(put.bytes);
    return is_same;
}

static void
take_answer(struct world *world, struct caller *caller, const struct tsi_note *note)
{
    const int count = holder_count(world);
    const tess_value yes = {.kind = TESS_VALUE_BOOL, .integer = 1};
    const bool is_granted = caller->request <= TRY && is_answer(note, yes);
    const unsigned long long seed = world->seed;
    cr_assert(!is_granted || count < world->size, "L1, seed %llu", seed);
    cr_assert(caller->request != TRY || is_granted == (count < world->size), "L3, seed %llu", seed);
    cr_assert(caller->request != COUNT || is_answer(note, tess_value_int(count)), "L3, seed %llu",
              seed);
    caller->lease = is_granted ? caller->awaited : caller->lease;
    caller->awaited = 0;
}

static bool
hear(void *context, uint32_t peer, const struct tsi_put *notes)
{
    struct world *world = context;
    struct tsi_take take = tsi_take_of(notes->bytes, notes->count);
    struct tsi_note note;
    while (tsi_note_take(&take, &note)) {
        for (struct caller *one = world->callers; one < world->callers + CALLERS; one++) {
            if (note.kind == TSI_NOTE_RESULT && one->peer == peer && one->awaited == note.id) {
                take_answer(world, one, &note);
            }
        }
    }
    return true;
}

static void
act(struct world *world, struct caller *caller, int event)
{
    if (event == 0) {
        tsi_queue_leave(world->queue, caller->peer, false, TSI_SECOND);
        *caller = (struct caller){.peer = ++world->next_peer};
    } else if (caller->awaited != 0) {
        if (event == 1) {
            say(world, caller, (struct tsi_note){.kind = TSI_NOTE_CANCEL, .id = caller->awaited});
        }
    } else if (event == 2) {
        ask(world, caller, COUNT, 0);
    } else if (caller->lease != 0) {
        ask(world, caller, RELEASE, (int64_t)caller->lease);
        caller->lease = 0;
    } else {
        ask(world, caller, event < 5 ? TRY : ACQUIRE, world->size);
    }
}

Test(queue_lease, leases_end_with_their_holders_and_pass_to_waiters)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct test_random random = {seed};
        struct world world = {.seed = seed, .size = 1 + (int)(seed % 3)};
        world.queue = tsi_queue_new(
            &(struct tsi_queue_config){.lease_ns = 3600 * TSI_SECOND, .bytes_max = 1 << 30});
        for (int i = 0; i < CALLERS; i++) {
            world.callers[i].peer = ++world.next_peer;
        }
        for (int step = 0; step < STEPS; step++) {
            struct caller *caller = &world.callers[test_random_between(&random, 0, CALLERS - 1)];
            act(&world, caller, (int)test_random_between(&random, 0, 9));
            (void)tsi_queue_run(world.queue, TSI_SECOND);
            (void)tsi_queue_emit(world.queue, hear, &world);
            for (int i = 0; i < CALLERS; i++) {
                cr_assert(world.callers[i].awaited == 0 || holder_count(&world) == world.size,
                          "L2, seed %llu", (unsigned long long)seed);
            }
        }
        tsi_queue_free(world.queue);
    }
}
