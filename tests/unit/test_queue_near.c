// SPDX-License-Identifier: Apache-2.0
//
// Calls that take objects, in a simulated world. Processes keep their results, and die with them.
// Their runners come and go, and return tasks. The queue starts again from its journal.
//
//   N1  a bound call runs only in a process that has its object
//   N2  so does a call whose input cannot be copied, unless that input is lost
//   N3  no other call runs away from its input while a runner there is idle
//   N4  every task ends
//   N5  an object is dropped when its result is forgotten, and not before
//   N6  the bound calls of an object start in the order of their submission

#include <criterion/criterion.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "scheduler/queue/queue.h"
#include "tests/support/notes.h"
#include "tests/support/random.h"

enum { SEEDS = 200, TASKS = 40, PROCESSES = 3, RUNNERS = 3 * PROCESSES, CALLER = 1 };
enum { STORM = 300, STEPS_MAX = 20000, NOWHERE = -1 };

// The last runner of each process offers only this function.
static const char bound_name[] = "tessera.pickled#export";

struct task {
    uint64_t input; // 0: none
    uint64_t bytes; // of its result
    int runner;
    int holder;
    bool is_bound;
    bool has_finished;
    bool has_ended; // as the caller has heard
    bool is_forgotten;
    bool is_away; // it has just started away from its input
};

struct world {
    uint64_t seed;
    struct test_random random;
    struct tsi_queue *queue;
    struct tsi_put journal;
    uint64_t now_ns;
    uint32_t next_peer;
    uint32_t peers[RUNNERS];
    uint64_t processes[PROCESSES];
    struct task tasks[TASKS + 1]; // by id
    uint64_t count;
};

static int
draw(struct world *world, int most)
{
    return (int)test_random_between(&world->random, 0, most);
}

static bool
serves_bound(int runner)
{
    return runner >= RUNNERS - PROCESSES;
}

static tess_value
object_of(uint64_t id)
{
    return (tess_value){.kind = TESS_VALUE_KEPT, .dtype = TESS_BOOL, .integer = -(int64_t)id};
}

static void
say(struct world *world, uint32_t peer, struct tsi_note note)
{
    test_note_send(world->queue, peer, note, NULL, NULL, world->now_ns);
}

static void
announce(struct world *world, int runner, uint64_t id)
{
    say(world, world->peers[runner],
        (struct tsi_note){
            .kind = TSI_NOTE_OBJECT, .id = -id, .number = 1, .time_ns = world->tasks[id].bytes});
}

static void
leave(struct world *world, int runner)
{
    tsi_queue_leave(world->queue, world->peers[runner], true, world->now_ns);
    for (uint64_t id = 1; id <= world->count; id++) {
        struct task *task = &world->tasks[id];
        task->runner = task->runner == runner ? NOWHERE : task->runner;
    }
}

static void
join(struct world *world, int runner)
{
    const char *name = serves_bound(runner) ? bound_name : "f";
    const uint32_t peer = world->peers[runner] = ++world->next_peer;
    say(world, peer,
        (struct tsi_note){.kind = TSI_NOTE_PROCESS, .id = world->processes[runner % PROCESSES]});
    say(world, peer,
        (struct tsi_note){.kind = TSI_NOTE_OFFER,
                          .bytes = (const unsigned char *)name,
                          .count = strlen(name) + 1});
    for (uint64_t id = 1; id <= world->count; id++) {
        if (world->tasks[id].holder == runner % PROCESSES) {
            announce(world, runner, id);
        }
    }
}

static void
replace_process(struct world *world, int process)
{
    for (uint64_t id = 1; id <= world->count; id++) {
        struct task *task = &world->tasks[id];
        task->holder = task->holder == process ? NOWHERE : task->holder;
    }
    world->processes[process] += PROCESSES;
    for (int runner = process; runner < RUNNERS; runner += PROCESSES) {
        leave(world, runner);
    }
    for (int runner = process; runner < RUNNERS; runner += PROCESSES) {
        join(world, runner);
    }
}

static void
ignore_kept(void *, uint64_t, bool)
{
}

static void
restart(struct world *world)
{
    tsi_queue_free(world->queue);
    world->queue = tsi_queue_new(&(struct tsi_queue_config){
        .lease_ns = 3600 * TSI_SECOND, .bytes_max = 1 << 30, .on_kept = ignore_kept});
    cr_assert(
        tsi_queue_replay(world->queue, world->journal.bytes, world->journal.count, world->now_ns));
    tsi_queue_keep_journal(world->queue, &world->journal);
    for (int runner = 0; runner < RUNNERS; runner++) {
        leave(world, runner);
        join(world, runner);
    }
    for (uint64_t id = 1; id <= world->count; id++) {
        if (!world->tasks[id].is_forgotten) {
            say(world, CALLER, (struct tsi_note){.kind = TSI_NOTE_WATCH, .id = id});
        }
    }
}

static void
submit(struct world *world)
{
    static const uint64_t sizes[] = {1000, 100000000, TSI_OBJECT_PINNED};
    const uint64_t input = (uint64_t)draw(world, (int)world->count);
    struct task *task = &world->tasks[++world->count];
    struct tsi_put put = {0};
    *task = (struct task){.input = world->tasks[input].is_forgotten ? 0 : input,
                          .bytes = sizes[draw(world, 2)],
                          .runner = NOWHERE,
                          .holder = NOWHERE};
    task->is_bound = task->input != 0 && world->tasks[input].has_ended && draw(world, 2) == 0;
    const tess_value argument =
        task->is_bound ? object_of(input)
                       : (tess_value){.kind = TESS_VALUE_TICKET, .integer = (int64_t)input};
    const tess_value arguments = tess_value_list(&argument, task->input != 0 ? 1 : 0);
    tsi_order_put(&put,
                  &(struct tsi_order){.options = {.priority = task->is_bound ? 0 : draw(world, 2)},
                                      .name = task->is_bound ? bound_name : "f"});
    cr_assert(tsi_value_put(&put, &arguments, NULL) == TESS_OK);
    say(world, CALLER,
        (struct tsi_note){
            .kind = TSI_NOTE_SUBMIT, .id = world->count, .bytes = put.bytes, .count = put.count});
    tsi_free(put.bytes);
}

static void
note_start(struct world *world, struct task *task, int runner)
{
    const struct task *input = &world->tasks[task->input];
    const bool has_holder = task->input != 0 && input->holder != NOWHERE;
    const unsigned long long seed = world->seed;
    task->runner = runner;
    task->is_away = has_holder && input->holder != runner % PROCESSES;
    cr_assert(!task->is_bound || (has_holder && !task->is_away), "N1, seed %llu", seed);
    for (const struct task *older = world->tasks + 1; task->is_bound && older < task; older++) {
        cr_assert(!older->is_bound || older->input != task->input || older->has_finished ||
                      older->runner != NOWHERE,
                  "N6, seed %llu", seed);
    }
    cr_assert(!task->is_away || input->bytes != TSI_OBJECT_PINNED, "N2, seed %llu", seed);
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
        if (note.kind == TSI_NOTE_RUN) {
            note_start(world, &world->tasks[note.id], runner);
        } else if (note.kind == TSI_NOTE_RESULT) {
            world->tasks[note.id].has_ended = true;
        } else if (note.kind == TSI_NOTE_OBJECT) {
            struct task *maker = &world->tasks[-note.id];
            cr_assert(maker->is_forgotten, "N5, seed %llu", (unsigned long long)world->seed);
            maker->holder = NOWHERE;
        }
    }
    return true;
}

static void
run(struct world *world)
{
    bool has_task[RUNNERS] = {false};
    (void)tsi_queue_run(world->queue, world->now_ns);
    (void)tsi_queue_emit(world->queue, hear, world);
    for (uint64_t id = 1; id <= world->count; id++) {
        if (world->tasks[id].runner != NOWHERE) {
            has_task[world->tasks[id].runner] = true;
        }
    }
    for (struct task *task = world->tasks + 1; task <= world->tasks + world->count; task++) {
        for (int runner = world->tasks[task->input].holder; task->is_away && !serves_bound(runner);
             runner += PROCESSES) {
            cr_assert(has_task[runner] || world->peers[runner] == 0, "N3, seed %llu",
                      (unsigned long long)world->seed);
        }
        task->is_away = false;
    }
}

static void
finish(struct world *world, uint64_t id)
{
    struct task *task = &world->tasks[id];
    struct tsi_put put = {0};
    const tess_value result = object_of(id);
    cr_assert(tsi_value_put(&put, &result, NULL) == TESS_OK);
    say(world, world->peers[task->runner],
        (struct tsi_note){
            .kind = TSI_NOTE_RESULT, .id = id, .bytes = put.bytes, .count = put.count});
    tsi_free(put.bytes);
    announce(world, task->runner, id);
    task->holder = task->runner % PROCESSES;
    task->runner = NOWHERE;
    task->has_finished = true;
}

static void
forget(struct world *world, uint64_t id)
{
    world->tasks[id].is_forgotten = true;
    say(world, CALLER, (struct tsi_note){.kind = TSI_NOTE_FORGET, .id = id});
}

static void
disturb_task(struct world *world, uint64_t id, bool is_stormy)
{
    struct task *task = &world->tasks[id];
    const bool is_unusual = is_stormy && draw(world, 5) == 0;
    if (task->runner != NOWHERE && is_unusual) {
        const uint64_t pause_ns = task->is_bound ? 0 : (uint64_t)draw(world, 1) * TSI_SECOND;
        say(world, world->peers[task->runner],
            (struct tsi_note){.kind = TSI_NOTE_RETURN, .id = id, .time_ns = pause_ns});
        task->runner = NOWHERE;
    } else if (task->runner != NOWHERE) {
        finish(world, id);
    } else if (task->has_ended && !task->is_forgotten && is_unusual) {
        forget(world, id);
    }
}

static void
live(struct world *world)
{
    restart(world);
    for (int step = 0; step < STORM || tsi_queue_stats(world->queue).open > 0; step++) {
        const int event = step < STORM ? draw(world, 99) : 99;
        const int runner = draw(world, RUNNERS - 1);
        cr_assert(step < STEPS_MAX, "N4, seed %llu", (unsigned long long)world->seed);
        world->now_ns += (uint64_t)draw(world, 50) * TSI_MILLISECOND;
        if (event == 0) {
            restart(world);
        } else if (event < 3) {
            replace_process(world, runner % PROCESSES);
        } else if (event < 8) {
            leave(world, runner);
            world->peers[runner] = 0;
            run(world);
            join(world, runner);
        } else if (world->count == 0 || (event < 30 && world->count < TASKS)) {
            submit(world);
        } else {
            disturb_task(world, 1 + (uint64_t)draw(world, (int)world->count - 1), step < STORM);
        }
        run(world);
    }
}

Test(queue_near, calls_go_to_their_objects_whatever_breaks)
{
    for (uint64_t seed = 1; seed <= SEEDS; seed++) {
        struct world world = {
            .seed = seed, .random = {seed}, .next_peer = CALLER, .processes = {1, 2, 3}};
        live(&world);
        for (uint64_t id = 1; id <= world.count; id++) {
            forget(&world, id);
        }
        run(&world);
        for (uint64_t id = 1; id <= world.count; id++) {
            cr_assert(world.tasks[id].holder == NOWHERE, "N5, seed %llu", (unsigned long long)seed);
        }
        tsi_queue_free(world.queue);
        tsi_free(world.journal.bytes);
    }
}
