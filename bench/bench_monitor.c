// SPDX-License-Identifier: Apache-2.0
//
// Traffic is read from the metrics, for which the scheduler always asks all workers first. The
// status of a large cluster may have older figures. The connection stays open between questions.

#include "bench/bench_monitor.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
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

json_t *
bench_monitor_status(void)
{
    struct tsi_put answer = {0};
    const bool is_answered = ask((struct tsi_question){.what = TSI_ASK_STATUS}, &answer);
    json_t *status = is_answered ? json_loads((const char *)answer.bytes, 0, NULL) : NULL;
    tsi_free(answer.bytes);
    if (json_array_size(json_object_get(status, "workers")) > 0) {
        return status;
    }
    if (is_answered) {
        bench_fail(status != NULL ? "the scheduler has no workers"
                                  : "the scheduler's status cannot be read");
    }
    json_decref(status);
    return NULL;
}

static uint32_t
peer_of(const json_t *worker)
{
    return (uint32_t)json_integer_value(json_object_get(worker, "id"));
}

// A worker's reply is empty if it can use the directory, and otherwise gives the reason.
static bool
check_reply(const struct tsi_put *answer, const json_t *worker)
{
    const char *name = bench_view_text(worker, "name");
    struct tsi_take take = tsi_take_of(answer->bytes, answer->count);
    while (tsi_take_left(&take) > 0 && !take.failed) {
        size_t count = 0;
        const uint32_t peer = tsi_take_u32(&take);
        const char *reason = (const char *)tsi_take_blob(&take, &count);
        if (peer != peer_of(worker) || take.failed) {
            continue;
        }
        if (count > 0) {
            bench_fail("the worker %s cannot use the directory: %.*s", name, (int)count, reason);
        }
        return count == 0;
    }
    bench_fail("the worker %s did not say whether it can use the directory", name);
    return false;
}

// Asks as many workers from `first` on as one question can name.
static bool
ask_about_marker(const json_t *workers, size_t first, const char *marker)
{
    unsigned char peers[TSI_ASK_WORKERS_MAX][sizeof(uint32_t)];
    struct tsi_put answer = {0};
    size_t count = 0;
    for (; count < TSI_ASK_WORKERS_MAX && first + count < json_array_size(workers); count++) {
        tsi_store_u32(peers[count], peer_of(json_array_get(workers, first + count)));
    }
    bool ok = ask((struct tsi_question){.what = TSI_ASK_WRITABLE,
                                        .pattern = marker,
                                        .error = "",
                                        .bytes = (const unsigned char *)peers,
                                        .count = count * sizeof *peers},
                  &answer);
    for (size_t i = 0; i < count && ok; i++) {
        ok = check_reply(&answer, json_array_get(workers, first + i));
    }
    tsi_free(answer.bytes);
    return ok;
}

bool
bench_monitor_check_directory(const char *directory)
{
    char marker[PATH_MAX + 16];
    snprintf(marker, sizeof marker, "%s/marker", directory);
    const int file = open(marker, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666);
    if (file < 0) {
        bench_fail("%s: %s", marker, strerror(errno));
        return false;
    }
    close(file);
    json_t *status = bench_monitor_status();
    const json_t *workers = json_object_get(status, "workers");
    bool ok = status != NULL;
    for (size_t i = 0; i < json_array_size(workers) && ok; i += TSI_ASK_WORKERS_MAX) {
        ok = ask_about_marker(workers, i, marker);
    }
    json_decref(status);
    unlink(marker);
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
