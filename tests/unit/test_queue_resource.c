// SPDX-License-Identifier: Apache-2.0
//
// Calls that need resources, in a simulated world. Runners of several workers come and go, finish,
// fail and return tasks; the caller cancels some; the queue starts again from its journal.
//
//   R1  the tasks that the runners of a worker have never need more than it offers
//   R2  no runner is idle while a task waits that fits it
//   R3  every task that fits some worker ends, and no other one starts

#include <criterion/criterion.h>
#include <stdio.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "scheduler/queue/queue.h"
#include "scheduler/wire/amounts.h"
#include "tests/support/notes.h"
#include "tests/support/random.h"

enum { SEEDS = 200, TASKS = 40, WORKERS = 3, RUNNERS = 3 * WORKERS, CALLER = 1, STORM = 200 };
enum { KINDS = 2, STEPS_MAX = 20000 };

// In tenths, so that the model adds integers and the queue does not. Worker 0 offers nothing.
static const int offered[WORKERS][KINDS] = {{0, 0}, {3, 0}, {10, 20}};
static const char *const offered_text[WORKERS] = {NULL, "GPU=0.3", "MEM=2, GPU=1"};
static const unsigned char none[] = {TESS_VALUE_NONE};

struct task {
    int needs[KINDS];
    int runner; // −1: none
    bool has_ended;
};

struct world {
    uint64_t seed;
    struct test_random random;
    struct tsi_queue *queue;
    struct tsi_put journal;
    uint32_t next_peer;
    uint32_t peers[RUNNERS];
    struct task tasks[TASKS + 1]; // by id
    uint64_t count;
};

static int
draw(struct world *world, int most)
{
    return (int)test_random_between(&world->random, 0, most);
}

static void
say(struct world *world, uint32_t peer, struct tsi_note note)
{
    test_note_send(world->queue, peer, note, NULL, NULL, TSI_SECOND);
}

static void
reconnect(struct world *world, int runner)
{
    const char *text = offered_text[runner % WORKERS];
    tsi_queue_leave(world->queue, world->peers[runner], true, TSI_SECOND);
    world->peers[runner] = ++world->next_peer;
    for (uint64_t id = 1; id <= world->count; id++) {
        world->tasks[id].runner = world->tasks[id].runner == runner ? -1 : world->tasks[id].runner;
    }
    if (text != NULL) {
        say(world, world->peers[runner],
            (struct tsi_note){.kind = TSI_NOTE_RESOURCES,
                              .id = (uint64_t)(runner % WORKERS),
                              .bytes = (const unsigned char *)text,
                              .count = strlen(text)});
    }
    say(world, world->peers[runner],
        (struct tsi_note){.kind = TSI_NOTE_OFFER, .bytes = (const unsigned char *)"f", .count = 2});
}

static void
restart(struct world *world)
{
    tsi_queue_free(world->queue);
    world->queue = tsi_queue_new(
        &(struct tsi_queue_config){.lease_ns = 3600 * TSI_SECOND, .bytes_max = 1 << 30});
    cr_assert(
        tsi_queue_replay(world->queue, world->journal.bytes, world->journal.count, TSI_SECOND));
    tsi_queue_keep_journal(world->queue, &world->journal);
    for (int runner = 0; runner < RUNNERS; runner++) {
        reconnect(world, runner);
    }
}

static void
submit(struct world *world)
{
    struct task *task = &world->tasks[++world->count];
    struct tsi_put put = {0};
    char name[64] = "f";
    *task = (struct task){{draw(world, 1) == 0 ? draw(world, 2) : draw(world, 11)}, -1, false};
    if (task->needs[0] > 0 && draw(world, 2) == 0) {
        task->needs[1] = 1 + draw(world, 20);
        snprintf(name, sizeof name, "tessera.needs(GPU=%de-1 MEM=%de-1)f", task->needs[0],
                 task->needs[1]);
    } else if (task->needs[0] > 0) {
        snprintf(name, sizeof name, "tessera.needs(GPU=%de-1)f", task->needs[0]);
    }
    const tess_value arguments = tess_value_list(NULL, 0);
    tsi_order_put(&put, &(struct tsi_order){.options = {.priority = draw(world, 2)}, .name = name});
    cr_assert(tsi_value_put(&put, &arguments, NULL) == TESS_OK);
    say(world, CALLER,
        (struct tsi_note){
            .kind = TSI_NOTE_SUBMIT, .id = world->count, .bytes = put.bytes, .count = put.count});
    tsi_free(put.bytes);
}

static bool
fits(const struct world *world, const struct task *task, int worker)
{
    for (int kind = 0; kind < KINDS; kind++) {
        int used = task->needs[kind];
        for (uint64_t id = 1; id <= world->count; id++) {
            const struct task *other = &world->tasks[id];
            used +=
                other->runner >= 0 && other->runner % WORKERS == worker ? other->needs[kind] : 0;
        }
        if (used > offered[worker][kind]) {
            return false;
        }
    }
    return true;
}

static bool
hear(void *context, uint32_t peer, const struct tsi_put *notes)
{
    struct world *world = context;
    struct tsi_take take = tsi_take_of(notes->bytes, notes->count);
    struct tsi_note note;
    int runner = 0;
    while (runner < RUNNERS && world->peers[runner] != peer) {
        runner++;
    }
    while (tsi_note_take(&take, &note)) {
        struct tsi_take bytes = tsi_take_of(note.bytes, note.count);
        struct tsi_order order;
        if (note.kind == TSI_NOTE_RUN) {
            struct task *task = &world->tasks[note.id];
            cr_assert(tsi_order_take(&bytes, &order) && strcmp(order.name, "f") == 0);
            cr_assert(task->runner < 0 && !task->has_ended && fits(world, task, runner % WORKERS),
                      "R1, seed %llu", (unsigned long long)world->seed);
            task->runner = runner;
        }
    }
    return true;
}

static void
check_no_runner_idles(const struct world *world)
{
    bool has_task[RUNNERS] = {false};
    for (uint64_t id = 1; id <= world->count; id++) {
        if (world->tasks[id].runner >= 0) {
            has_task[world->tasks[id].runner] = true;
        }
    }
    for (uint64_t id = 1; id <= world->count; id++) {
        const struct task *task = &world->tasks[id];
        for (int runner = 0; runner < RUNNERS && task->runner < 0 && !task->has_ended; runner++) {
            if (!has_task[runner] && fits(world, task, runner % WORKERS)) {
                cr_assert_fail("R2, seed %llu", (unsigned long long)world->seed);
            }
        }
    }
}

// A cancelled task stays with its runner, and holds its resources, until the runner reports.
static void
disturb_task(struct world *world, uint64_t id, bool is_stormy)
{
    struct task *task = &world->tasks[id];
    const int fate = is_stormy ? draw(world, 9) : 9;
    if (fate == 0) {
        say(world, CALLER, (struct tsi_note){.kind = TSI_NOTE_CANCEL, .id = id});
        task->has_ended = true;
    } else if (task->runner >= 0) {
        const struct tsi_note result = {
            .kind = TSI_NOTE_RESULT, .id = id, .bytes = none, .count = sizeof none};
        say(world, world->peers[task->runner],
            fate == 1   ? (struct tsi_note){.kind = TSI_NOTE_RETURN, .id = id}
            : fate == 2 ? tsi_note_failure(id, TESS_EINVAL, "failed")
                        : result);
        task->has_ended = task->has_ended || fate != 1;
        task->runner = -1;
    }
}

static void
live(struct world *world)
{
    restart(world);
    for (int step = 0; step < STORM || tsi_queue_stats(world->queue).running > 0; step++) {
        const int event = step < STORM ? draw(world, 49) : 49;
        cr_assert(step < STEPS_MAX);
        if (event == 0) {
            restart(world);
        } else if (event < 4) {
            reconnect(world, draw(world, RUNNERS - 1));
        } else if (world->count == 0 || (event < 20 && world->count < TASKS)) {
            submit(world);
        } else {
            disturb_task(world, 1 + (uint64_t)draw(world, (int)world->count - 1), step < STORM);
        }
        (void)tsi_queue_run(world->queue, TSI_SECOND);
        (void)tsi_queue_emit(world->queue, hear, world);
        check_no_runner_idles(world);
    }
}

Test(queue_resource, workers_are_used_fully_and_never_beyond_their_resources)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world = {.seed = seed, .random = {seed}, .next_peer = CALLER};
        uint64_t open = 0;
        live(&world);
        for (uint64_t id = 1; id <= world.count; id++) {
            const struct task *task = &world.tasks[id];
            open += task->has_ended ? 0 : 1;
            cr_assert(task->has_ended || !fits(&world, task, WORKERS - 1), "R3, seed %llu",
                      (unsigned long long)seed);
        }
        cr_assert_eq(tsi_queue_stats(world.queue).open, open, "seed %llu",
                     (unsigned long long)seed);
        tsi_queue_free(world.queue);
        tsi_free(world.journal.bytes);
    }
}

Test(queue_resource, amounts_are_read_strictly)
{
    static const char *const wrong[] = {"GPU",     "GPU=",  "=1",      "GPU=-1", "GPU=nan",
                                        "GPU=inf", "A=1 B", "A=1 A=2", "A\"=1",  "A=1x"};
    static const char good[] = " GPU=2,x.y/z=1e9 ";
    struct tsi_amounts amounts;
    cr_assert(tsi_amounts_parse(good, strlen(good), &amounts) && amounts.count == 2);
    cr_assert(amounts.items[tsi_amounts_find(&amounts, "x.y/z")].amount == 1e9);
    cr_assert_not(tsi_amounts_parse(good, sizeof good, &amounts));
    for (size_t i = 0; i < sizeof wrong / sizeof *wrong; i++) {
        cr_assert_not(tsi_amounts_parse(wrong[i], strlen(wrong[i]), &amounts), "%s", wrong[i]);
    }
}
