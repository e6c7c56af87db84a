// SPDX-License-Identifier: Apache-2.0
//
// A probe makes its requests as a task would: only below the allowed addresses, and with the same
// endpoint and credentials. It writes only to an object that has the name and content of a marker.

#include "worker/loop/probes.h"

#include <inttypes.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/thread.h"
#include "engine/storage/backend/objects.h"
#include "scheduler/wire/checkup.h"
#include "worker/loop/checkup.h"

#define QUESTION '?'
#define ANSWER '!' // as in tessera.array._ops.io.markers
#define ATTEMPTS 3
#define TIMEOUT_MS 5000
// The outcome for a client that has stopped asking is dropped after this time.
#define KEEP_NS (10 * TSI_SECOND)
#define COUNT(probes) (sizeof(probes)->items / sizeof(probes)->items[0])

struct tsi_probe {
    tess_task task; // first, so that is_cancelled() finds the probe
    pthread_t thread;
    atomic_bool is_cancelled;
    atomic_bool is_done;
    uint64_t asked_ns;
    char question[TSI_PATH_MAX];
    enum tsi_probe_kind kind;
    struct tsi_probe_worker worker;
    char answer[TSI_ERROR_TEXT_MAX]; // belongs to the thread until it is done
};

static bool
is_cancelled(const tess_task *task)
{
    return atomic_load(&((const struct tsi_probe *)task)->is_cancelled);
}

// Fills in `location`, whose path is then in `folder`, and returns the key of the marker, or NULL.
static const char *
parse(const char *question, struct tsi_location *location, char folder[TSI_PATH_MAX])
{
    char *rest = NULL;
    location->choice.id = strtoull(question, &rest, 16);
    location->choice.endpoint = strtoull(rest, &rest, 16);
    location->is_anonymous = strtoull(rest, &rest, 16) != 0;
    const char *url = rest + strspn(rest, " ");
    const char *path = tsi_url_in_bucket(url);
    const char *slash = path != NULL ? strrchr(path, '/') : NULL;
    const char *suffix = slash != NULL ? strrchr(slash, '.') : NULL;
    if (suffix == NULL || strcmp(suffix, TSI_DISK_TEMPORARY_END) != 0) {
        return NULL;
    }
    snprintf(folder, TSI_PATH_MAX, "%.*s", (int)(slash - url), url);
    location->backend = tsi_backend_for_url(url);
    location->path = folder;
    return slash + 1;
}

static tess_status
answer_marker(const struct tsi_objects *objects, const char *key, struct tsi_error *error)
{
    unsigned char content = 0;
    struct tsi_get get = {.key = key, .bytes = 1, .into = &content};
    const tess_status status = tsi_objects_get(objects, &get, 1, error);
    if (status != TESS_OK) {
        return status;
    }
    if (get.is_missing || (content != QUESTION && content != ANSWER)) {
        return tsi_error_set(error, TESS_EIO, "%s is not in the client's bucket",
                             objects->location->path);
    }
    content = ANSWER;
    return tsi_objects_put(objects, key, (struct tsi_span){&content, 1}, "", error);
}

static tess_status
probe_bucket(struct tsi_probe *probe, struct tsi_error *error)
{
    char folder[TSI_PATH_MAX];
    struct tsi_location location = {.attempts = ATTEMPTS, .timeout_ms = TIMEOUT_MS};
    struct tsi_objects objects = {.location = &location, .prefix = "", .task = &probe->task};
    const char *key = parse(probe->question, &location, folder);
    if (key == NULL) {
        return tsi_error_set(error, TESS_EINVAL, "the question names no marker");
    }
    tess_status status = tsi_objects_open(&objects, error);
    status = status == TESS_OK ? answer_marker(&objects, key, error) : status;
    tsi_objects_close(&objects);
    return status;
}

static void *
run(void *argument)
{
    struct tsi_probe *probe = argument;
    const struct tsi_probe_worker *worker = &probe->worker;
    struct tsi_error error;
    tess_status status;
    if (probe->kind == TSI_PROBE_SPEED) {
        uint64_t rate = 0;
        status = tsi_checkup_speed(worker->threads, &rate, &error);
        snprintf(probe->answer, sizeof probe->answer, "%" PRIu64, rate);
    } else if (probe->kind == TSI_PROBE_DIRECTORY) {
        bool is_cached = false;
        status = tsi_checkup_directory(worker->access, probe->question, worker->peer, &is_cached,
                                       &error);
        snprintf(probe->answer, sizeof probe->answer, "%s", is_cached ? TSI_CHECKUP_CACHED : "");
    } else {
        status = probe_bucket(probe, &error);
    }
    if (status != TESS_OK) {
        snprintf(probe->answer, sizeof probe->answer, "%s", error.text);
    }
    atomic_store(&probe->is_done, true);
    return NULL;
}

static void
end(struct tsi_probe **place)
{
    if (*place != NULL) {
        atomic_store(&(*place)->is_cancelled, true);
        pthread_join((*place)->thread, NULL);
        tsi_free(*place);
        *place = NULL;
    }
}

// Returns the first answer.
static const char *
start(struct tsi_probe **place, enum tsi_probe_kind kind, const char *question,
      struct tsi_probe_worker worker)
{
    struct tsi_probe *probe = tsi_calloc(1, sizeof *probe);
    if (probe == NULL) {
        return "out of memory";
    }
    probe->task.is_cancelled = is_cancelled;
    probe->asked_ns = tsi_clock_ns();
    probe->kind = kind;
    probe->worker = worker;
    snprintf(probe->question, sizeof probe->question, "%s", question);
    if (tsi_thread_start(&probe->thread, run, probe) != 0) {
        tsi_free(probe);
        return "a thread cannot be started";
    }
    *place = probe;
    return "?";
}

static void
take_outcome(struct tsi_probe **place, struct tsi_text *answer)
{
    const bool is_done = atomic_load(&(*place)->is_done);
    (*place)->asked_ns = tsi_clock_ns();
    tsi_text_add(answer, "%s", is_done ? (*place)->answer : "?");
    if (is_done) {
        end(place);
    }
}

void
tsi_probes_ask(struct tsi_probes *probes, enum tsi_probe_kind kind, const char *question,
               struct tsi_probe_worker worker, struct tsi_text *answer)
{
    struct tsi_probe **vacant = NULL;
    for (size_t i = 0; i < COUNT(probes); i++) {
        struct tsi_probe **place = &probes->items[i];
        if (*place != NULL && (*place)->kind == kind && strcmp((*place)->question, question) == 0) {
            take_outcome(place, answer);
            return;
        }
        if (*place != NULL && atomic_load(&(*place)->is_done) &&
            tsi_clock_ns() - (*place)->asked_ns > KEEP_NS) {
            end(place);
        }
        vacant = *place == NULL ? place : vacant;
    }
    tsi_text_add(answer, "%s", vacant != NULL ? start(vacant, kind, question, worker) : "?");
}

void
tsi_probes_fini(struct tsi_probes *probes)
{
    for (size_t i = 0; i < COUNT(probes); i++) {
        end(&probes->items[i]);
    }
}
