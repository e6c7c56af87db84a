// SPDX-License-Identifier: Apache-2.0
//
// Holds the memory of functions and runners to the worker's limit.
//
// What they take is first taken from the room of the chunks, which then go to disk. If the worker
// stays over its limit, whoever takes most is ended: a runner, a call, or the job whose functions
// run. The threads of a process share their memory, so among functions of several jobs the guilty
// one is not known. The worker then restarts, and the scheduler runs them apart.

#include <malloc.h>
#include <stdio.h>

#include "engine/base/clock.h"
#include "engine/base/number.h"
#include "engine/base/pages.h"
#include "engine/base/text.h"
#include "worker/core/worker_view.h"
#include "worker/loop/loop.h"

// What an interpreter may load after its start. So much of each runner is not counted, beyond what
// the worker's own process began with, and nobody fails for less.
#define ALLOWANCE_BYTES ((uint64_t)32 << 20)

#define YIELD_NS (2 * TSI_SECOND)
// How long a terminated call may take to free its memory.
#define STOPPING_NS (1500 * TSI_MILLISECOND)

// A worker is judged when it is over its limit at so many looks, between which no chunk has left.
enum { LOOKS_OVER_MAX = 3 };
enum { MARGIN_PARTS = 6 };

struct account {
    uint64_t total_bytes;   // that count against the limit
    uint64_t runners_bytes; // of that
    uint64_t largest_bytes; // of that, in one runner
    size_t largest;
    uint64_t unplanned_bytes; // of the worker's process: functions, or the records of many jobs
};

// The functions that run.
struct census {
    int count;
    uint32_t run;       // one of them
    bool is_mixed;      // they belong to several jobs
    bool has_cancelled; // one of them is being stopped
};

static uint64_t
less(uint64_t a, uint64_t b)
{
    return a > b ? a - b : 0;
}

void
tsi_warden_memory_init(struct tsi_worker_loop *loop)
{
    const struct tsi_worker_options *options = loop->options;
    struct tsi_warden_memory *memory = &loop->warden.memory;
    memory->is_held = options->memory_bytes != 0 && options->memory_bytes != UINT64_MAX &&
                      !options->has_soft_limit && !options->is_hosted;
    memory->has_functions = options->interpreter != NULL;
    if (memory->is_held && tsi_usage_measure(&loop->usage, &options->children, 0)) {
        memory->base_bytes = loop->usage.families[0].bytes;
    }
}

static struct account
make_account(struct tsi_worker_loop *loop)
{
    struct tsi_warden_memory *memory = &loop->warden.memory;
    const struct tsi_worker_stats stats = tsi_worker_stats(loop->core);
    const uint64_t planned = tsi_number_larger_u64(
        tsi_pages_bytes(), stats.bytes_held + stats.bytes_reserved + stats.bytes_fetching);
    const uint64_t reserve = less(loop->room.limit_bytes, loop->room.pages_bytes_now);
    struct account account = {0};
    // Calls pass large values through a memory file. Chunks make way for it, but it fails no call.
    const uint64_t passed = loop->options->interpreter != NULL ? tsi_pages_other_file_bytes() : 0;
    account.unplanned_bytes = less(loop->usage.process_bytes + passed, planned + reserve);
    memory->outside_bytes = memory->has_functions ? account.unplanned_bytes : 0;
    memory->before_bytes = tsi_number_smaller_u64(memory->before_bytes, memory->outside_bytes);
    for (size_t i = 0; i < loop->options->children.count; i++) {
        const uint64_t bytes =
            less(loop->usage.families[1 + i].bytes, memory->base_bytes + ALLOWANCE_BYTES);
        account.runners_bytes += bytes;
        if (bytes > account.largest_bytes) {
            account.largest_bytes = bytes;
            account.largest = i;
        }
    }
    account.total_bytes =
        less(loop->usage.process_bytes, tsi_pages_kept_bytes()) + account.runners_bytes;
    return account;
}

static void
give_up_room(struct tsi_worker_loop *loop, uint64_t outside_bytes)
{
    if (tsi_room_give_up(&loop->room, outside_bytes)) {
        struct tsi_worker_event event = {.kind = TSI_WORKER_LIMITED};
        event.limited.memory_bytes = loop->room.chunk_bytes_now;
        tsi_worker_loop_event(loop, &event);
    }
}

// Chunks also make way for the libraries that calls map, and for what they take between two looks.
static uint64_t
margin_for_calls(const struct tsi_worker_loop *loop, uint64_t outside_bytes)
{
    return loop->options->interpreter != NULL
               ? tsi_number_smaller_u64(outside_bytes, loop->room.limit_bytes / MARGIN_PARTS)
               : 0;
}

// The scheduler has admitted the task by the whole limit, so it must not fail for what others take.
void
tsi_warden_memory_yield(struct tsi_worker_loop *loop)
{
    loop->warden.memory.yields_until_ns = tsi_clock_ns() + YIELD_NS;
    loop->warden.next_look_ns = loop->room.outside_bytes > 0 ? 0 : loop->warden.next_look_ns;
}

static struct census
take_census(const struct tsi_warden *warden)
{
    struct census census = {0};
    for (uint32_t run = 0; run < TSI_ATTEMPT_SLOTS; run++) {
        if (tsi_warden_is_inside(warden, run)) {
            census.count++;
            census.run = run;
            census.is_mixed |= tsi_key_job(warden->marks->runs[run].key) != warden->memory.job;
            census.has_cancelled |= warden->cancelled_ns[run] != 0;
        }
    }
    return census;
}

// The run goes on until the scheduler drops its job. If none runs just now, the next one fails.
static void
fail_job(struct tsi_worker_loop *loop, const struct census *census, const char *text)
{
    struct tsi_warden_memory *memory = &loop->warden.memory;
    struct tsi_message message = {.type = TSI_MESSAGE_ENDED};
    struct tsi_error error;
    memory->guilty_job = memory->job;
    snprintf(memory->verdict, sizeof memory->verdict, "%s", text);
    if (census->count == 0) {
        return;
    }
    const struct tsi_attempt_slot *slot = &tsi_pool_attempts(loop->pool)->slots[census->run];
    char place[TSI_PLACE_TEXT_MAX];
    tsi_chunk_op_place(&slot->program->ops[slot->op], place, sizeof place);
    tsi_error_set(&error, TESS_EMEMLIMIT, "%s: %s", place, text);
    message.ended = tsi_worker_view_attempt(loop->core, census->run);
    message.ended.end = TSI_ATTEMPT_FAILED;
    message.ended.status = error.status;
    message.ended.text = error.text;
    if (message.ended.job != TSI_JOB_NONE) {
        tsi_log(TSI_LOG_WARNING, "over the memory limit", "%s", error.text);
        tsi_link_send(loop, &message);
    }
}

static void
judge_functions(struct tsi_worker_loop *loop)
{
    struct tsi_warden_memory *memory = &loop->warden.memory;
    const struct census census = take_census(&loop->warden);
    const uint64_t growth = less(memory->outside_bytes, memory->before_bytes);
    char amount[TSI_BYTES_TEXT_MAX];
    char limit[TSI_BYTES_TEXT_MAX];
    char who[48] = "the function";
    char text[sizeof memory->verdict];
    if (census.has_cancelled) {
        return;
    }
    const bool is_known = !census.is_mixed && growth >= memory->outside_bytes / 2 &&
                          (census.count > 0 || memory->is_recent);
    if (!is_known) {
        snprintf(who, sizeof who, "functions on chunks");
    } else if (census.count > 1) {
        snprintf(who, sizeof who, "%d calls of the function at once", census.count);
    }
    snprintf(text, sizeof text, "%s held %s, which put worker %.100s over its --memory-limit of %s",
             who, tsi_text_bytes(amount, memory->outside_bytes), loop->name,
             tsi_text_bytes(limit, loop->room.limit_bytes));
    if (is_known) {
        fail_job(loop, &census, text);
        return;
    }
    // Otherwise a restart is for free, or counts against a job, so that it is not repeated for
    // ever.
    const bool is_useful = census.count > 0 || tsi_worker_view_is_spare(loop->core);
    if (!(is_useful && tsi_warden_restart(loop, text, census.count > 0)) && !memory->has_told) {
        memory->has_told = true;
        tsi_log(TSI_LOG_WARNING, "over the memory limit", "%s", text);
    }
}

// One call alone is failed. Otherwise the worker restarts, and the queue keeps the calls apart.
static void
judge_calls(struct tsi_worker_loop *loop, const struct tsi_interpreter_calls *calls,
            uint64_t now_ns)
{
    const bool is_alone = calls->running == 1 && take_census(&loop->warden).count == 0;
    char amount[TSI_BYTES_TEXT_MAX];
    char limit[TSI_BYTES_TEXT_MAX];
    char text[sizeof loop->warden.memory.verdict];
    snprintf(text, sizeof text, "%s held %s, which put worker %.100s over its --memory-limit of %s",
             is_alone ? "the call" : "calls",
             tsi_text_bytes(amount, loop->warden.memory.outside_bytes), loop->name,
             tsi_text_bytes(limit, loop->room.limit_bytes));
    if (is_alone && calls->terminated == 0) {
        tsi_log(TSI_LOG_WARNING, "over the memory limit", "%s", text);
        loop->options->interpreter->condemn(text);
    } else if (calls->terminated == 0 || now_ns > calls->terminated_ns + STOPPING_NS) {
        (void)tsi_warden_restart(loop, text, false);
    }
}

static void
judge(struct tsi_worker_loop *loop, const struct account *account, uint64_t now_ns)
{
    const struct tsi_worker_runners *runners = &loop->options->children;
    const struct tsi_interpreter_calls calls = tsi_warden_calls(loop);
    if (account->largest_bytes > loop->warden.memory.outside_bytes) {
        const struct tsi_process_family *family = &loop->usage.families[1 + account->largest];
        runners->end(runners->context, account->largest, family->head, family->bytes);
    } else if (calls.running > 0) {
        judge_calls(loop, &calls, now_ns);
    } else {
        judge_functions(loop);
    }
}

void
tsi_warden_memory_look(struct tsi_worker_loop *loop, uint64_t now_ns)
{
    struct tsi_warden_memory *memory = &loop->warden.memory;
    const bool yields = now_ns < memory->yields_until_ns;
    if (yields) {
        give_up_room(loop, 0);
    }
    if (!memory->is_held || (!memory->has_functions && loop->options->children.count == 0)) {
        return;
    }
    // A survey may have measured since the last look.
    if (!tsi_usage_measure(&loop->usage, &loop->options->children, now_ns) &&
        loop->usage.next_ns == memory->seen_ns) {
        return;
    }
    memory->seen_ns = loop->usage.next_ns;
    const struct account account = make_account(loop);
    const uint64_t outside = memory->outside_bytes + account.runners_bytes;
    const uint64_t limit = loop->room.limit_bytes;
    const uint64_t room_before = loop->room.chunk_bytes_now;
    const uint64_t wanted =
        account.unplanned_bytes + account.runners_bytes + margin_for_calls(loop, outside);
    give_up_room(loop, yields || outside == 0 ? 0 : wanted);
    // A measurement may be older than the end of a spill, so that one counts as under way too.
    const struct tsi_worker_stats stats = tsi_worker_stats(loop->core);
    if (loop->room.chunk_bytes_now < room_before || stats.spills > 0 ||
        stats.spills_done != memory->spills_done) {
        memory->looks_over = 0; // the chunks are still making way
    }
    memory->spills_done = stats.spills_done;
    if (outside > 0 && account.total_bytes + tsi_pages_kept_bytes() > limit) {
        tsi_pages_trim();
        (void)malloc_trim(0);
    }
    // While the chunks may keep all their room, nobody is blamed for what they take.
    const uint64_t excused = yields ? tsi_pages_bytes() : 0;
    const bool is_over = less(account.total_bytes, excused) > limit && outside > ALLOWANCE_BYTES;
    memory->looks_over = is_over ? memory->looks_over + (memory->looks_over < LOOKS_OVER_MAX) : 0;
    memory->has_told = memory->has_told && is_over;
    if (is_over && (outside > limit || memory->looks_over == LOOKS_OVER_MAX)) {
        judge(loop, &account, now_ns);
    }
    memory->is_recent = false;
}
