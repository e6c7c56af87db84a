// SPDX-License-Identifier: Apache-2.0
//
// A question for workers carries the number of the guest, and each answer begins with it. The guest
// gets all answers in one message, without those of workers that left or stayed silent. A guest has
// one such question at a time, for a bounded number of workers, so the answers take bounded memory.

#include <inttypes.h>
#include <stdio.h>

#include "engine/base/clock.h"
#include "engine/base/log_ring.h"
#include "scheduler/daemon/loop.h"

#define PATIENCE_NS (5 * TSI_SECOND)

// Of one worker's answer: its log, or the exceptions of its plugins.
enum { ANSWER_BYTES_MAX = 2 * TSI_LOG_RING_BYTES };

static void
answer(struct tsi_loop *loop, struct tsi_member *guest, tess_status status, const void *bytes,
       size_t count)
{
    struct tsi_message message = {.type = TSI_MESSAGE_ANSWER, .body = {bytes, count, status}};
    tsi_loop_send(loop, guest, &message);
}

static void
refuse(struct tsi_loop *loop, struct tsi_member *guest, tess_status status, const char *text)
{
    answer(loop, guest, status, text, strlen(text));
}

static void
refuse_for_memory(struct tsi_loop *loop, struct tsi_member *guest)
{
    refuse(loop, guest, TESS_ENOMEM, "the scheduler is out of memory");
}

static void
free_round(struct tsi_operate_round *round)
{
    tsi_vec_fini(&round->awaited);
    tsi_free(round->answers.bytes);
}

void
tsi_operate_fini(struct tsi_operate *operate)
{
    for (size_t i = 0; i < operate->rounds.count; i++) {
        free_round(&operate->rounds.items[i]);
    }
    tsi_vec_fini(&operate->rounds);
    tsi_plugins_close(&operate->plugins);
}

// A write need not wait for silent workers, since its tasks check their directory again.
static bool
is_answered(const struct tsi_loop *loop, const struct tsi_operate_round *round)
{
    bool may_end = round->is_for_write && round->answers.count > 0;
    for (size_t i = 0; i < round->awaited.count && may_end; i++) {
        const struct tsi_member *worker = tsi_members_by_peer(loop, round->awaited.items[i]);
        may_end = worker == NULL || worker->is_silent;
    }
    return may_end || round->awaited.count == 0;
}

void
tsi_operate_expire(struct tsi_loop *loop)
{
    struct tsi_operate *operate = &loop->operate;
    for (size_t i = operate->rounds.count; i > 0; i--) {
        struct tsi_operate_round round = operate->rounds.items[i - 1];
        if (!is_answered(loop, &round) && tsi_clock_ns() < round.until_ns) {
            continue;
        }
        operate->rounds.items[i - 1] = tsi_vec_pop(&operate->rounds);
        struct tsi_member *guest = tsi_members_by_peer(loop, round.guest);
        if (guest != NULL && round.answers.failed) {
            refuse_for_memory(loop, guest);
        } else if (guest != NULL) {
            answer(loop, guest, TESS_OK, round.answers.bytes, round.answers.count);
        }
        free_round(&round);
    }
}

static struct tsi_operate_round *
round_of(const struct tsi_loop *loop, uint32_t guest)
{
    for (size_t i = 0; i < loop->operate.rounds.count; i++) {
        if (loop->operate.rounds.items[i].guest == guest) {
            return &loop->operate.rounds.items[i];
        }
    }
    return NULL;
}

// Returns whether the round has waited for the worker.
static bool
strike_off(struct tsi_operate_round *round, uint32_t worker)
{
    for (size_t i = 0; i < round->awaited.count; i++) {
        if (round->awaited.items[i] == worker) {
            round->awaited.items[i] = tsi_vec_pop(&round->awaited);
            return true;
        }
    }
    return false;
}

void
tsi_operate_excuse(struct tsi_loop *loop, uint32_t peer)
{
    for (size_t i = 0; i < loop->operate.rounds.count; i++) {
        (void)strike_off(&loop->operate.rounds.items[i], peer);
    }
    tsi_operate_expire(loop);
}

bool
tsi_operate_hear(struct tsi_loop *loop, const struct tsi_member *worker,
                 const struct tsi_body *body)
{
    struct tsi_take take = tsi_take_of(body->bytes, body->count);
    struct tsi_operate_round *round = round_of(loop, tsi_take_u32(&take));
    if (take.failed || body->count > ANSWER_BYTES_MAX) {
        return false;
    }
    if (round != NULL && strike_off(round, worker->peer)) {
        tsi_put_u32(&round->answers, worker->peer);
        tsi_put_blob(&round->answers, take.at, tsi_take_left(&take));
        tsi_operate_expire(loop);
    }
    return true;
}

static bool
ask_workers(struct tsi_loop *loop, struct tsi_member *guest, const struct tsi_question *question)
{
    const size_t count = question->count / sizeof(uint32_t);
    struct tsi_operate_round round = {.guest = guest->peer,
                                      .is_for_write = question->what == TSI_ASK_WRITABLE,
                                      .until_ns = tsi_clock_ns() + PATIENCE_NS};
    if (question->count % sizeof(uint32_t) != 0 || count > TSI_ASK_WORKERS_MAX ||
        round_of(loop, guest->peer) != NULL) {
        return false;
    }
    if (!tsi_vec_reserve(&loop->operate.rounds, 1) ||
        !tsi_vec_reserve(&round.awaited, TSI_ASK_WORKERS_MAX)) {
        refuse_for_memory(loop, guest);
        return true;
    }
    for (size_t i = 0; i < count; i++) {
        struct tsi_member *worker =
            tsi_members_by_peer(loop, tsi_load_u32(question->bytes + i * sizeof(uint32_t)));
        struct tsi_message message = {.type = TSI_MESSAGE_ASK, .question = *question};
        message.question.job = guest->peer;
        message.question.count = 0;
        if (worker != NULL && tsi_member_is_worker(worker)) {
            tsi_loop_send(loop, worker, &message);
            (void)tsi_vec_push(&round.awaited, worker->peer);
        }
    }
    (void)tsi_vec_push(&loop->operate.rounds, round);
    tsi_operate_expire(loop);
    return true;
}

static void
send_plugins(struct tsi_loop *loop, struct tsi_member *worker, const struct tsi_put *table)
{
    struct tsi_message message = {.type = TSI_MESSAGE_ASK,
                                  .question = {.what = TSI_ASK_SET_PLUGINS,
                                               .task = loop->operate.plugins.version,
                                               .bytes = table->bytes,
                                               .count = table->count}};
    if (tsi_member_is_worker(worker) && worker->allows_pickle) {
        tsi_loop_send(loop, worker, &message);
    }
}

void
tsi_operate_welcome(struct tsi_loop *loop, struct tsi_member *worker)
{
    send_plugins(loop, worker, &loop->operate.plugins.table);
}

// The answer is the new version, or nothing if there was nothing to do.
static void
change_plugins(struct tsi_loop *loop, struct tsi_member *guest, const struct tsi_question *question)
{
    struct tsi_plugins *plugins = &loop->operate.plugins;
    const bool adds = question->count > 0;
    const bool is_known = tsi_plugins_has(plugins, question->pattern);
    struct tsi_error error;
    struct tsi_put change = {0};
    char version[24];
    if (adds ? is_known && question->task != 0 : !is_known) {
        answer(loop, guest, TESS_OK, NULL, 0);
        return;
    }
    if (tsi_plugins_set(plugins, question->pattern, question->bytes, question->count, &error) !=
        TESS_OK) {
        refuse(loop, guest, error.status, error.text);
        return;
    }
    tsi_log(TSI_LOG_INFO, adds ? "plugin registered" : "plugin removed", "name=%s",
            question->pattern);
    tsi_plugins_put_change(plugins, &change);
    for (size_t i = 0; i < loop->members.count; i++) {
        send_plugins(loop, loop->members.items[i], change.failed ? &plugins->table : &change);
    }
    tsi_free(change.bytes);
    snprintf(version, sizeof version, "%" PRIu64, plugins->version);
    answer(loop, guest, TESS_OK, version, strlen(version));
}

static void
tell_log(struct tsi_loop *loop, struct tsi_member *guest, uint64_t count_max)
{
    struct tsi_text text = {0};
    tsi_log_ring_read(false, count_max, &text);
    if (text.failed) {
        refuse_for_memory(loop, guest);
    } else {
        answer(loop, guest, TESS_OK, text.chars, text.count);
    }
    tsi_text_fini(&text);
}

static void
tell_places(struct tsi_loop *loop, struct tsi_member *guest, const struct tsi_question *question)
{
    struct tsi_put places = {0};
    tsi_locate_answer(loop, question, &places);
    if (places.failed) {
        refuse_for_memory(loop, guest);
    } else {
        answer(loop, guest, TESS_OK, places.bytes, places.count);
    }
    tsi_free(places.bytes);
}

bool
tsi_operate_ask(struct tsi_loop *loop, struct tsi_member *guest,
                const struct tsi_question *question)
{
    switch (question->what) {
    case TSI_ASK_SCHEDULER_LOG:
        tell_log(loop, guest, question->task);
        return true;
    case TSI_ASK_CHANGE_PLUGIN:
        change_plugins(loop, guest, question);
        return true;
    case TSI_ASK_HOLDERS:
    case TSI_ASK_MAKERS:
        tell_places(loop, guest, question);
        return true;
    case TSI_ASK_SET_PLUGINS:
        return false;
    default:
        return ask_workers(loop, guest, question);
    }
}
