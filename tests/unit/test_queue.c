// SPDX-License-Identifier: Apache-2.0
//
// The core of the task queue in a simulated world. A caller submits a random graph of sums, and
// messages; runners compute, fail and return tasks. Connections break with what was on its way,
// and the queue starts again from its journal or a snapshot.
//
//   Q1  each task has the result of the serial computation, or a failure that has a cause
//   Q2  no task starts before its time, nor once the caller has heard of its end
//   Q3  messages arrive once and in order
//   Q4  when all is forgotten, nothing is left
//   Q5  a result outlives its lease if, and only if, its caller holds it

#include <criterion/criterion.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "scheduler/queue/queue.h"
#include "tests/support/random.h"

enum { SEEDS = 1000, TASKS = 48, RUNNERS = 3, CALLER = RUNNERS, STORM = 400, STEPS_MAX = 20000 };

struct model {
    struct tsi_order order;
    uint64_t inputs[2]; // 0: none
    uint32_t failures;  // before it succeeds
    int64_t value;
    bool must_fail;
    bool is_cancelled;
    bool has_ended;
    uint64_t first_run_ns; // 0: none yet
    tess_status status;
};

struct peer {
    uint32_t number;
    struct tsi_put unacked;
    size_t sent;
    struct tsi_put inbox;
};

struct world {
    uint64_t seed;
    struct test_random random;
    uint64_t now_ns;
    struct tsi_queue *queue;
    struct tsi_put journal;
    uint32_t next_peer;
    struct peer peers[RUNNERS + 1];
    struct model tasks[TASKS + 1]; // by id
    uint64_t count;
    uint64_t ended;
    int64_t counts[TSI_VERB_COUNT];
    int deaths;
};

static int64_t
draw(struct world *world, int64_t most)
{
    return test_random_between(&world->random, 0, most);
}

static void
ignore_kept(void *, uint64_t, bool)
{
}

static struct tsi_queue *
new_queue(void)
{
    return tsi_queue_new(&(struct tsi_queue_config){
        .lease_ns = 3600 * TSI_SECOND, .bytes_max = 1 << 30, .on_kept = ignore_kept});
}

static void
say(struct peer *peer, uint8_t kind, uint64_t id)
{
    tsi_note_put(&peer->unacked, &(struct tsi_note){.kind = kind, .id = id});
}

static void
submit(struct world *world, uint64_t id)
{
    const struct model *task = &world->tasks[id];
    struct tsi_put *put = &world->peers[CALLER].unacked;
    tess_value items[3] = {[2] = tess_value_int((int64_t)id)};
    for (int i = 0; i < 2; i++) {
        items[i].kind = task->inputs[i] != 0 ? TESS_VALUE_TICKET : TESS_VALUE_INT;
        items[i].integer = (int64_t)task->inputs[i];
    }
    const tess_value value =
        task->order.verb == TSI_VERB_CALL ? tess_value_list(items, 3) : tess_value_int(task->value);
    const size_t start = tsi_note_put(put, &(struct tsi_note){.kind = TSI_NOTE_SUBMIT, .id = id});
    tsi_order_put(put, &task->order);
    cr_assert(tsi_value_put(put, &value, NULL) == TESS_OK);
    tsi_note_close(put, start);
}

// Of every eight tasks one sends and one receives.
static void
invent_task(struct world *world)
{
    const uint64_t id = ++world->count;
    struct model *task = &world->tasks[id];
    task->order.name = "f";
    if (id % 4 == 0) {
        task->order.verb = (id / 4 + world->seed) % 2 == 0 ? TSI_VERB_SEND : TSI_VERB_RECEIVE;
        task->value = ++world->counts[task->order.verb];
        return;
    }
    task->order.options.priority = (int)draw(world, 4) - 2;
    task->order.options.retries = 2;
    task->order.options.backoff_ms = (uint32_t)draw(world, 5);
    task->order.options.not_before_ms = (uint64_t)draw(world, STORM);
    if (draw(world, 7) == 0) {
        task->order.options.not_before_ms = TESS_CALL_AFTER_INPUTS | (uint64_t)draw(world, 40);
    }
    task->failures = draw(world, 4) == 0 ? (uint32_t)draw(world, 3) : 0;
    task->must_fail = task->failures > task->order.options.retries;
    task->value = (int64_t)id;
    for (int i = 0; i < 2; i++) {
        const uint64_t input = (uint64_t)draw(world, (int64_t)id - 1);
        task->inputs[i] = input % 4 != 0 ? input : 0;
        task->value += (2 - i) * world->tasks[task->inputs[i]].value;
        task->must_fail = task->must_fail || world->tasks[task->inputs[i]].must_fail;
    }
}

// As a program does, it waits for one message before it asks for the next.
static bool
may_invent(const struct world *world)
{
    const uint64_t id = world->count + 1;
    return id <= TASKS && (id % 4 != 0 || id <= 8 || world->tasks[id - 8].has_ended);
}

static void
connect_peer(struct world *world, int who)
{
    static const unsigned char name[] = "f";
    struct peer *peer = &world->peers[who];
    tsi_queue_leave(world->queue, peer->number, false, world->now_ns);
    peer->number = ++world->next_peer;
    peer->sent = peer->inbox.count = 0;
    if (who != CALLER) {
        tsi_note_put(&peer->unacked,
                     &(struct tsi_note){.kind = TSI_NOTE_OFFER, .bytes = name, .count = 2});
    }
    for (uint64_t id = 1; id <= world->count && who == CALLER; id++) {
        if (tsi_verb_takes(world->tasks[id].order.verb)) {
            submit(world, id);
        } else {
            say(peer, TSI_NOTE_WATCH, id);
        }
    }
}

static void
restart(struct world *world)
{
    if (world->queue != NULL && draw(world, 1) == 0) {
        world->journal.count = 0;
        tsi_queue_snapshot(world->queue, &world->journal);
    }
    tsi_queue_free(world->queue);
    world->queue = new_queue();
    cr_assert(
        tsi_queue_replay(world->queue, world->journal.bytes, world->journal.count, world->now_ns));
    tsi_queue_keep_journal(world->queue, &world->journal);
    for (int who = 0; who <= CALLER; who++) {
        connect_peer(world, who);
    }
}

static void
run_task(struct world *world, struct peer *runner, const struct tsi_note *note)
{
    struct tsi_take take = tsi_take_of(note->bytes, note->count);
    struct tsi_note result = tsi_note_failure(note->id, TESS_EIO, "");
    struct tsi_order order;
    if (draw(world, 9) == 0) {
        say(runner, TSI_NOTE_RETURN, note->id);
        return;
    }
    cr_assert(tsi_order_take(&take, &order));
    tess_value *list = tsi_value_read(take.at, tsi_take_left(&take), NULL);
    const tess_value sum = tess_value_int(2 * list->items[0].integer + list->items[1].integer +
                                          list->items[2].integer);
    result.number = note->number < world->tasks[note->id].failures ? TESS_EIO : TESS_OK;
    const size_t start = tsi_note_put(&runner->unacked, &result);
    cr_assert(tsi_value_put(&runner->unacked, &sum, NULL) == TESS_OK);
    tsi_note_close(&runner->unacked, start);
    tsi_free(list);
}

static void
hear_result(struct world *world, const struct tsi_note *note)
{
    struct model *task = &world->tasks[note->id];
    cr_assert(!task->has_ended || task->status == note->number, "Q1, seed %lu", world->seed);
    world->ended += task->has_ended ? 0 : 1;
    task->has_ended = true;
    task->status = (tess_status)note->number;
    if (task->status == TESS_OK && task->order.verb != TSI_VERB_SEND) {
        tess_value *value = tsi_value_read(note->bytes, note->count, NULL);
        cr_assert(value->integer == task->value, "Q1 or Q3, seed %lu", world->seed);
        tsi_free(value);
    }
}

static void
read_inbox(struct world *world, struct peer *peer)
{
    struct tsi_take take = tsi_take_of(peer->inbox.bytes, peer->inbox.count);
    struct tsi_note note;
    while (tsi_note_take(&take, &note)) {
        if (note.kind == TSI_NOTE_ACK) {
            peer->unacked.count -= note.id;
            peer->sent -= note.id;
            memmove(peer->unacked.bytes, peer->unacked.bytes + note.id, peer->unacked.count);
        } else if (note.kind == TSI_NOTE_RUN) {
            run_task(world, peer, &note);
        } else if (note.kind == TSI_NOTE_RESULT) {
            hear_result(world, &note);
        }
    }
    peer->inbox.count = 0;
}

static void
transmit(struct world *world, struct peer *peer)
{
    if (peer->sent < peer->unacked.count) {
        cr_assert(tsi_queue_receive(world->queue, peer->number, peer->unacked.bytes + peer->sent,
                                    peer->unacked.count - peer->sent, world->now_ns));
        peer->sent = peer->unacked.count;
    }
}

static void
check_start(const struct world *world, struct model *task)
{
    const uint64_t not_before = task->order.options.not_before_ms;
    const uint64_t time_ns = (not_before & ~TESS_CALL_AFTER_INPUTS) * TSI_MILLISECOND;
    for (int i = 0; i < 2; i++) {
        const bool is_relative = (not_before & TESS_CALL_AFTER_INPUTS) != 0;
        const uint64_t from_ns = is_relative ? world->tasks[task->inputs[i]].first_run_ns : 0;
        cr_assert(!task->has_ended && world->now_ns >= from_ns + time_ns, "Q2, seed %lu",
                  world->seed);
    }
    task->first_run_ns = task->first_run_ns != 0 ? task->first_run_ns : world->now_ns;
}

static bool
deliver(void *context, uint32_t number, const struct tsi_put *notes)
{
    struct world *world = context;
    struct tsi_take take = tsi_take_of(notes->bytes, notes->count);
    struct tsi_note note;
    struct peer *peer = world->peers;
    while (peer->number != number) {
        peer++;
    }
    if (peer == &world->peers[CALLER] && draw(world, 3) == 0) {
        return false;
    }
    while (tsi_note_take(&take, &note)) {
        if (note.kind == TSI_NOTE_RUN) {
            check_start(world, &world->tasks[note.id]);
        }
    }
    tsi_put_bytes(&peer->inbox, notes->bytes, notes->count);
    return true;
}

static void
step(struct world *world, bool is_stormy)
{
    const int who = (int)draw(world, CALLER);
    const int64_t chance = draw(world, is_stormy ? 99 : 93);
    const uint64_t id = (uint64_t)draw(world, (int64_t)world->count);
    world->now_ns += TSI_MILLISECOND;
    if (chance < 20 && may_invent(world)) {
        invent_task(world);
        submit(world, world->count);
    } else if (chance < 55) {
        transmit(world, &world->peers[who]);
    } else if (chance < 94) {
        read_inbox(world, &world->peers[who]);
    } else if (chance == 94 && id % 4 != 0) {
        world->tasks[id].is_cancelled = true;
        const struct tsi_note cancel = {.kind = TSI_NOTE_CANCEL,
                                        .id = id,
                                        .number = (uint32_t)draw(world, TSI_CANCEL_UNSTARTED)};
        tsi_note_put(&world->peers[CALLER].unacked, &cancel);
    } else if (chance == 95 && id % 4 != 0) {
        static const unsigned char none[] = {TESS_VALUE_NONE};
        const struct tsi_note notes[] = {
            {.kind = TSI_NOTE_PROGRESS, .id = id, .bytes = none, .count = sizeof none},
            {.kind = TSI_NOTE_STATE,
             .id = id,
             .number = (uint32_t)draw(world, TSI_STATE_PROGRESS)}};
        tsi_note_put(&world->peers[CALLER].unacked, &notes[0]);
        tsi_note_put(&world->peers[CALLER].unacked, &notes[1]);
    } else if (chance >= 98) {
        restart(world);
    } else if (who == CALLER || ++world->deaths < 5) {
        connect_peer(world, who);
    }
    tsi_queue_run(world->queue, world->now_ns);
    tsi_queue_emit(world->queue, deliver, world);
}

static void
check_end(struct world *world)
{
    struct peer *caller = &world->peers[CALLER];
    cr_assert(world->ended == TASKS, "tasks are lost, seed %lu", world->seed);
    for (uint64_t id = 1; id <= TASKS; id++) {
        const struct model *task = &world->tasks[id];
        const bool may_be_cancelled = task->is_cancelled ||
                                      world->tasks[task->inputs[0]].status == TESS_ECANCELLED ||
                                      world->tasks[task->inputs[1]].status == TESS_ECANCELLED;
        cr_assert(task->status == (task->must_fail ? TESS_EIO : TESS_OK) ||
                      (task->status == TESS_ECANCELLED && may_be_cancelled),
                  "Q1, seed %lu", world->seed);
        if (id % 2 == 0) {
            say(caller, TSI_NOTE_FORGET, id);
        } else if (id % 4 == 1) {
            say(caller, TSI_NOTE_HOLD, id); // it expires; the others only when the caller has left
        }
    }
    transmit(world, caller);
    tsi_queue_run(world->queue, world->now_ns += 3600 * TSI_SECOND);
    for (int who = 0; who < CALLER; who++) {
        tsi_queue_leave(world->queue, world->peers[who].number, true, world->now_ns);
    }
    while (tsi_queue_emit(world->queue, deliver, world)) {
    }
    cr_assert(tsi_queue_stats(world->queue).tasks == TASKS / 4, "Q5, seed %lu", world->seed);
    tsi_queue_leave(world->queue, caller->number, true, world->now_ns);
    tsi_queue_run(world->queue, world->now_ns += 3600 * TSI_SECOND);
    for (int life = 0; life < 2; life++) {
        const struct tsi_queue_stats left = tsi_queue_stats(world->queue);
        cr_assert(left.tasks + left.open + left.running + left.bytes == 0, "Q4, seed %lu",
                  world->seed);
        restart(world);
    }
}

static void
end_world(struct world *world)
{
    for (int who = 0; who <= CALLER; who++) {
        tsi_free(world->peers[who].unacked.bytes);
        tsi_free(world->peers[who].inbox.bytes);
    }
    tsi_queue_free(world->queue);
    tsi_free(world->journal.bytes);
}

Test(queue, keeps_its_invariants_whatever_breaks)
{
    for (uint64_t seed = 0; seed < SEEDS; seed++) {
        struct world world = {.seed = seed, .random = {seed}};
        restart(&world);
        for (int i = 0; i < STEPS_MAX && world.ended < TASKS; i++) {
            step(&world, i < STORM);
        }
        check_end(&world);
        end_world(&world);
    }
}

// One peer offers, submits and answers; some of its bytes are changed, or some allocation fails.
Test(queue, damaged_notes_and_lack_of_memory_leave_it_sound)
{
    for (uint64_t seed = 0; seed < 3 * SEEDS; seed++) {
        struct world world = {.seed = seed, .random = {seed}, .now_ns = TSI_SECOND};
        struct tsi_put *notes = &world.peers[CALLER].unacked;
        restart(&world);
        transmit(&world, &world.peers[0]);
        while (world.count < 12) {
            invent_task(&world);
            submit(&world, world.count);
            say(&world.peers[CALLER], (uint8_t)(TSI_NOTE_WATCH + draw(&world, 4)),
                (uint64_t)draw(&world, 12));
        }
        for (uint64_t i = 0; i < seed % 3; i++) {
            notes->bytes[draw(&world, (int64_t)notes->count - 1)] = (uint8_t)draw(&world, 16);
        }
        tsi_memory_fail_after(seed % 3 == 0 ? draw(&world, 50) : -1);
        tsi_queue_receive(world.queue, 1, notes->bytes, notes->count, world.now_ns);
        tsi_queue_run(world.queue, world.now_ns);
        tsi_queue_leave(world.queue, 1, false, world.now_ns);
        tsi_memory_fail_after(-1);
        const uint64_t open = tsi_queue_stats(world.queue).open;
        tsi_put_clear(&world.journal);
        tsi_queue_snapshot(world.queue, &world.journal);
        restart(&world);
        cr_assert(tsi_queue_stats(world.queue).open == open, "seed %lu", seed);
        end_world(&world);
    }
}
