// SPDX-License-Identifier: Apache-2.0
//
// Results in a queue that has room for about two of them.

#include <criterion/criterion.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "scheduler/queue/queue.h"
#include "tests/support/notes.h"

enum { RESULT_BYTES = 10000, LIMIT_BYTES = 25000, FIRST = 1, SECOND = 2 };

#define LEASE_NS (60 * TSI_SECOND)

static struct tsi_queue *queue;
static struct tsi_put journal;
static uint64_t now_ns;
static uint64_t handed_over[SECOND + 1]; // bits of ids, by peer
static int refusals;

static void
ignore_kept(void *, uint64_t, bool)
{
}

static struct tsi_queue *
new_queue(void)
{
    return tsi_queue_new(&(struct tsi_queue_config){
        .lease_ns = LEASE_NS, .bytes_max = LIMIT_BYTES, .on_kept = ignore_kept});
}

static void
begin(void)
{
    queue = new_queue();
    tsi_queue_keep_journal(queue, &journal);
}

static void
end(void)
{
    tsi_queue_free(queue);
    tsi_free(journal.bytes);
}

TestSuite(queue_result, .init = begin, .fini = end);

static bool
deliver(void *, uint32_t peer, const struct tsi_put *notes)
{
    struct tsi_take take = tsi_take_of(notes->bytes, notes->count);
    struct tsi_note note;
    while (tsi_note_take(&take, &note)) {
        handed_over[peer] |= note.kind == TSI_NOTE_HOLD ? UINT64_C(1) << note.id : 0;
        refusals += note.kind == TSI_NOTE_REFUSED ? 1 : 0;
    }
    return true;
}

static void
say(uint32_t peer, struct tsi_note note, const struct tsi_order *order, const tess_value *value)
{
    test_note_send(queue, peer, note, order, value, now_ns);
    tsi_queue_run(queue, now_ns);
    tsi_queue_emit(queue, deliver, NULL);
}

static void
store(uint32_t peer, uint64_t id)
{
    static const char ballast[RESULT_BYTES];
    const tess_value value = tess_value_bytes(ballast, sizeof ballast);
    say(peer, (struct tsi_note){.kind = TSI_NOTE_STORED, .id = id}, NULL, &value);
}

static void
hold(uint32_t peer, uint64_t id, bool holds)
{
    say(peer, (struct tsi_note){.kind = TSI_NOTE_HOLD, .id = id, .number = holds}, NULL, NULL);
}

// Submits a call that takes the result `input`, and returns whether the queue accepts it.
static bool
may_use(uint64_t input)
{
    static uint64_t id = 100;
    const tess_value ticket = {.kind = TESS_VALUE_TICKET, .integer = (int64_t)input};
    const tess_value arguments = tess_value_list(&ticket, 1);
    const int before = refusals;
    say(FIRST, (struct tsi_note){.kind = TSI_NOTE_SUBMIT, .id = id++},
        &(struct tsi_order){.name = "f"}, &arguments);
    return refusals == before;
}

Test(queue_result, a_full_queue_keeps_a_result_until_all_its_holders_have_let_go)
{
    store(FIRST, 1);
    hold(SECOND, 1, true);
    store(FIRST, 2);
    store(FIRST, 3);
    cr_assert(handed_over[FIRST] == 1 << 1 && handed_over[SECOND] == 1 << 1);

    hold(FIRST, 1, false);
    cr_assert(tsi_queue_stats(queue).tasks == 3);
    tsi_queue_leave(queue, SECOND, false, now_ns);
    cr_assert(tsi_queue_stats(queue).tasks == 2 && !may_use(1));
}

Test(queue_result, a_result_that_is_sent_back_is_usable_also_after_a_restart)
{
    for (uint64_t id = 1; id <= 3; id++) {
        store(FIRST, id);
    }
    cr_assert(may_use(1), "it has not been let go");
    hold(FIRST, 1, false); // the call keeps its record alive
    cr_assert(!may_use(1));
    store(FIRST, 1);
    cr_assert(may_use(1));
    const struct tsi_queue_stats before = tsi_queue_stats(queue);

    tsi_queue_free(queue);
    queue = new_queue();

    cr_assert(tsi_queue_replay(queue, journal.bytes, journal.count, now_ns));
    cr_assert(tsi_queue_stats(queue).tasks == before.tasks && tsi_queue_stats(queue).open == 2);
}

Test(queue_result, calls_are_refused_while_a_stopped_holder_fills_the_queue_twice)
{
    for (uint64_t id = 1; id <= 6; id++) {
        store(FIRST, id);
    }
    cr_assert(!may_use(6));
    for (uint64_t id = 1; id <= 4; id++) {
        hold(FIRST, id, false);
    }
    cr_assert(may_use(6));
}

Test(queue_result, a_lease_ends_only_without_holders_and_counts_no_pause)
{
    store(FIRST, 1);
    hold(SECOND, 1, true);
    tsi_queue_leave(queue, FIRST, true, now_ns);
    tsi_queue_run(queue, now_ns += 2 * LEASE_NS);
    cr_assert(tsi_queue_stats(queue).tasks == 1, "the second holder counts");

    tsi_queue_leave(queue, SECOND, true, now_ns);
    tsi_queue_extend_leases(queue, 10 * LEASE_NS);
    tsi_queue_run(queue, now_ns += 10 * LEASE_NS);
    cr_assert(tsi_queue_stats(queue).tasks == 1, "the pause counts");
    tsi_queue_run(queue, now_ns + LEASE_NS);
    cr_assert(tsi_queue_stats(queue).tasks == 0);
}

Test(queue_result, only_runners_and_receivers_must_keep_talking)
{
    static const unsigned char name[] = "f";
    store(FIRST, 1);
    say(SECOND, (struct tsi_note){.kind = TSI_NOTE_OFFER, .bytes = name, .count = sizeof name},
        NULL, NULL);
    cr_assert(!tsi_queue_relies_on(queue, FIRST) && tsi_queue_relies_on(queue, SECOND));
    say(FIRST, (struct tsi_note){.kind = TSI_NOTE_SUBMIT, .id = 2},
        &(struct tsi_order){.verb = TSI_VERB_RECEIVE, .name = "box"}, &(tess_value){0});
    cr_assert(tsi_queue_relies_on(queue, FIRST));
}
