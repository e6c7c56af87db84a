// SPDX-License-Identifier: Apache-2.0
//
// Traffic is read from the metrics, for which the scheduler always asks all workers first. The
// status of a large cluster may have older figures. The connection stays open between questions.

#include "bench/bench_monitor.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bench/bench.h"
#include "bench/bench_view.h"
#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/net/guest.h"

#define PATIENCE_NS (10 * TSI_SECOND)

enum { LOOK_US = 200000 };

static struct tsi_guest guest;
static bool is_open;

static struct {
    bool is_counting;
    bool has_cluster;
    bool has_failed;
    uint64_t total_bytes; // the scheduler's counter when it was last read
    uint64_t moved_bytes;
} traffic;

// The caller frees `answer->bytes`.
static bool
ask(struct tsi_question question, struct tsi_put *answer)
{
    struct tsi_error error;
    if (tsi_guest_ask(&guest, question, PATIENCE_NS, answer, &error) != TESS_OK) {
        bench_fail("%s", error.text);
        return false;
    }
    return true;
}

static bool
read_total(uint64_t *bytes)
{
    static const char key[] = "\ntessera_fetched_bytes_total ";
    struct tsi_put answer = {0};
    const bool is_answered = ask((struct tsi_question){.what = TSI_ASK_METRICS}, &answer);
    const char *line = is_answered ? strstr((const char *)answer.bytes, key) : NULL;
    if (line != NULL) {
        *bytes = strtoull(line + strlen(key), NULL, 10);
    } else if (is_answered) {
        bench_fail("the scheduler does not count the bytes that its workers fetch");
    }
    tsi_free(answer.bytes);
    return line != NULL;
}

bool
bench_monitor_open(const char *where, bool insecure)
{
    guest = (struct tsi_guest){.place = where, .insecure = insecure, .name = "tessera-bench"};
    is_open = read_total(&traffic.total_bytes);
    traffic.has_cluster = is_open;
    if (!is_open) {
        tsi_guest_fini(&guest);
    }
    return is_open;
}

void
bench_monitor_close(void)
{
    if (is_open) {
        bench_traffic_update();
        tsi_guest_fini(&guest);
        is_open = false;
    }
}

static json_t *
read_status(void)
{
    struct tsi_put answer = {0};
    const bool is_answered = ask((struct tsi_question){.what = TSI_ASK_STATUS}, &answer);
    json_t *status = is_answered ? json_loads((const char *)answer.bytes, 0, NULL) : NULL;
    tsi_free(answer.bytes);
    if (is_answered && status == NULL) {
        bench_fail("the scheduler's status cannot be read");
    }
    return status;
}

json_t *
bench_monitor_status(void)
{
    json_t *status = read_status();
    if (status != NULL && json_array_size(json_object_get(status, "workers")) == 0) {
        bench_fail("the scheduler has no workers");
        json_decref(status);
        return NULL;
    }
    return status;
}

bool
bench_monitor_await(int count, double timeout_s)
{
    const double until_s = bench_now() + timeout_s;
    for (bool is_first = true;; is_first = false) {
        json_t *status = read_status();
        const size_t found = json_array_size(json_object_get(status, "workers"));
        const bool has_failed = status == NULL;
        json_decref(status);
        if (has_failed || found >= (size_t)count) {
            return !has_failed;
        }
        if (bench_now() > until_s) {
            bench_fail("only %zu of %d workers joined within %g s", found, count, timeout_s);
            return false;
        }
        if (is_first) {
            fprintf(stderr, "tessera-bench: waiting for %d workers; %zu are there\n", count, found);
        }
        usleep(LOOK_US);
    }
}

static bool
has_worker(const json_t *status, const json_t *wanted)
{
    size_t i;
    json_t *worker;
    json_array_foreach(json_object_get(status, "workers"), i, worker)
    {
        if (json_equal(json_object_get(worker, "id"), json_object_get(wanted, "id"))) {
            return true;
        }
    }
    return false;
}

// A worker that was restarted has another number.
bool
bench_monitor_has_workers(const json_t *before)
{
    size_t i;
    json_t *worker;
    json_t *status = read_status();
    bool ok = status != NULL;
    json_array_foreach(json_object_get(before, "workers"), i, worker)
    {
        if (ok && !has_worker(status, worker)) {
            bench_fail("the worker %s at %s was lost during the measurement",
                       bench_view_text(worker, "name"), bench_view_text(worker, "address"));
            ok = false;
        }
    }
    json_decref(status);
    return ok;
}

static void
take_replies(const struct tsi_put *answer, struct bench_reply *replies, size_t count)
{
    struct tsi_take take = tsi_take_of(answer->bytes, answer->count);
    while (tsi_take_left(&take) > 0 && !take.failed) {
        size_t length = 0;
        const uint32_t peer = tsi_take_u32(&take);
        const char *text = (const char *)tsi_take_blob(&take, &length);
        for (size_t i = 0; i < count && !take.failed; i++) {
            if (replies[i].peer == peer) {
                replies[i].has_come = true;
                snprintf(replies[i].text, sizeof replies[i].text, "%.*s", (int)length,
                         length > 0 ? text : "");
            }
        }
    }
}

static bool
ask_some(struct tsi_question question, struct bench_reply *replies, size_t count)
{
    unsigned char peers[TSI_ASK_WORKERS_MAX * sizeof(uint32_t)];
    struct tsi_put answer = {0};
    question.bytes = peers;
    for (size_t i = 0; i < count; i++) {
        if (replies[i].is_wanted) {
            replies[i].has_come = false;
            tsi_store_u32(peers + question.count, replies[i].peer);
            question.count += sizeof(uint32_t);
        }
    }
    const bool ok = ask(question, &answer);
    if (ok) {
        take_replies(&answer, replies, count);
    }
    tsi_free(answer.bytes);
    return ok;
}

bool
bench_monitor_ask_workers(enum tsi_ask what, const char *pattern, struct bench_reply *replies,
                          size_t count)
{
    const struct tsi_question question = {.what = (uint8_t)what, .pattern = pattern, .error = ""};
    bool ok = true;
    for (size_t i = 0; i < count && ok; i += TSI_ASK_WORKERS_MAX) {
        ok = ask_some(question, replies + i,
                      count - i < TSI_ASK_WORKERS_MAX ? count - i : TSI_ASK_WORKERS_MAX);
    }
    return ok;
}

void
bench_traffic_begin(void)
{
    traffic.is_counting = true;
    traffic.has_cluster = is_open;
    traffic.moved_bytes = 0;
    traffic.has_failed = is_open && !read_total(&traffic.total_bytes);
}

void
bench_traffic_update(void)
{
    const uint64_t before = traffic.total_bytes;
    const uint64_t epoch = guest.connection.epoch;
    if (!is_open || !traffic.is_counting || traffic.has_failed) {
        return;
    }
    if (!read_total(&traffic.total_bytes)) {
        traffic.has_failed = true;
    } else if (guest.connection.epoch != epoch || traffic.total_bytes < before) {
        bench_fail("the scheduler restarted during the measurement");
        traffic.has_failed = true;
    } else {
        traffic.moved_bytes += traffic.total_bytes - before;
    }
}

bool
bench_traffic_end(void)
{
    bench_traffic_update();
    if (traffic.is_counting && traffic.has_cluster && !traffic.has_failed) {
        bench_note("moved", (double)traffic.moved_bytes, "B");
    }
    traffic.is_counting = false;
    return !traffic.has_failed;
}
