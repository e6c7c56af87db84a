// SPDX-License-Identifier: Apache-2.0
//
// Tasks of the queue in the stream and in the status. Each runner has a lane below the threads of
// its worker. Most tasks only lengthen the runner's last span, which takes no clock and no memory.

#include <inttypes.h>
#include <stdio.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "scheduler/daemon/json.h"
#include "scheduler/daemon/loop.h"

// Tasks that are this short, and this close to each other, are joined in spans up to JOINED_NS.
#define SHORT_NS TSI_MILLISECOND
#define JOINED_NS (10 * TSI_MILLISECOND)

enum { NAMES_MAX = 4096, RUNNING_MAX = 100 };

const char *
tsi_watch_name(const struct tsi_watch *watch, uint32_t number)
{
    return number < watch->names.count ? watch->names.items[number] : "other";
}

static uint16_t
number_name(struct tsi_watch *watch, const char *name)
{
    const uint64_t key = tsi_checksum(name, strlen(name));
    const uint64_t *found = tsi_map_get(&watch->name_numbers, key);
    if (found != NULL) {
        return (uint16_t)*found;
    }
    const size_t number = watch->names.count;
    char *copy = number < NAMES_MAX && tsi_vec_reserve(&watch->names, 1) ? tsi_strdup(name) : NULL;
    if (copy == NULL || !tsi_map_put(&watch->name_numbers, key, number)) {
        tsi_free(copy);
        return NAMES_MAX;
    }
    watch->names.items[watch->names.count++] = copy;
    return (uint16_t)number;
}

static bool
is_lane_taken(const struct tsi_loop *loop, const struct tsi_watch_track *wanted)
{
    for (size_t i = 0; i < loop->members.count; i++) {
        const struct tsi_watch_track *track = &loop->members.items[i]->watched.track;
        if (track->peer == wanted->peer && track->lane == wanted->lane) {
            return true;
        }
    }
    return false;
}

// Runners have the name of their worker. One that replaces another gets the lane that is free now.
static struct tsi_watch_track
find_track(struct tsi_loop *loop, const struct tsi_member *runner)
{
    struct tsi_watch_track track = {.peer = runner->peer,
                                    .name = number_name(&loop->watch, runner->name)};
    for (size_t i = 0; i < loop->members.count; i++) {
        const struct tsi_member *other = loop->members.items[i];
        if (strcmp(other->name, runner->name) != 0) {
            continue;
        }
        if (other->role == TSI_ROLE_WORKER) {
            track.peer = other->peer;
            track.lane = (uint16_t)other->threads;
            break;
        }
        track.peer = other->watched.track.peer != 0 ? other->watched.track.peer : track.peer;
    }
    while (track.lane < UINT16_MAX && is_lane_taken(loop, &track)) {
        track.lane++;
    }
    return track;
}

// The runner's last span, if the try can be joined to it.
static struct tsi_watch_span *
find_open_span(struct tsi_watch *watch, const struct tsi_watch_track *track,
               const struct tsi_queue_try *ended, uint64_t start_ns)
{
    if (track->span == 0 || watch->span_count - track->span >= TSI_WATCH_SPANS ||
        ended->duration_ns > SHORT_NS || start_ns - track->end_ns > SHORT_NS) {
        return NULL;
    }
    struct tsi_watch_span *span = tsi_watch_span(watch, track->span - 1);
    return start_ns - span->start_ns < JOINED_NS &&
                   strcmp(tsi_watch_name(watch, span->op), ended->name) == 0
               ? span
               : NULL;
}

static void
draw(struct tsi_loop *loop, struct tsi_member *runner, const struct tsi_queue_try *ended)
{
    struct tsi_watch *watch = &loop->watch;
    struct tsi_watch_track *track = &runner->watched.track;
    const uint64_t now = ended->end_ns - loop->tasks.offset_ns;
    const uint64_t age_ns = now - runner->joined_ns;
    const uint64_t duration_ns = ended->duration_ns < age_ns ? ended->duration_ns : age_ns;
    const uint64_t start_ns = now - duration_ns > track->end_ns ? now - duration_ns : track->end_ns;
    struct tsi_watch_span *span = find_open_span(watch, track, ended, start_ns);
    if (span == NULL) {
        span = tsi_watch_span(watch, watch->span_count);
        if (span == NULL) {
            return;
        }
        *span = (struct tsi_watch_span){.start_ns = start_ns,
                                        .peer = track->peer,
                                        .chunk = track->name,
                                        .op = number_name(watch, ended->name),
                                        .lane = track->lane};
        track->span = ++watch->span_count;
        track->span_ns = 0;
    }
    track->span_ns += duration_ns;
    track->end_ns = start_ns + duration_ns;
    span->duration_us =
        track->span_ns / 1000 < UINT32_MAX ? (uint32_t)(track->span_ns / 1000) : UINT32_MAX;
    span->tasks++;
}

void
tsi_watch_try(void *context, const struct tsi_queue_try *ended)
{
    struct tsi_loop *loop = context;
    struct tsi_member *runner = tsi_members_by_peer(loop, ended->peer);
    if (ended->failure != NULL) {
        tsi_watch_fail_task(&loop->watch, ended, runner != NULL ? runner->name : "");
    }
    if (runner == NULL) {
        return;
    }
    if (runner->watched.track.peer == 0) {
        runner->watched.track = find_track(loop, runner);
    }
    draw(loop, runner, ended);
}

bool
tsi_watch_running(const struct tsi_loop *loop, const struct tsi_member *member,
                  struct tsi_queue_try *running)
{
    return member->role == TSI_ROLE_GUEST &&
           tsi_queue_running(loop->tasks.queue, member->peer,
                             tsi_clock_ns() + loop->tasks.offset_ns, running);
}

void
tsi_watch_write_tasks(const struct tsi_loop *loop, struct tsi_text *out)
{
    int left = RUNNING_MAX;
    tsi_json_open(out, "tasks_running", '[');
    for (size_t i = 0; i < loop->members.count && left > 0; i++) {
        struct tsi_queue_try running;
        char id[TESS_DETACHED_ID_BYTES];
        if (!tsi_watch_running(loop, loop->members.items[i], &running)) {
            continue;
        }
        left--;
        snprintf(id, sizeof id, "%016" PRIx64, running.id);
        tsi_json_open(out, NULL, '{');
        tsi_json_string(out, "id", id);
        tsi_json_string(out, "name", running.name);
        tsi_json_string(out, "worker", loop->members.items[i]->name);
        tsi_json_seconds(out, "seconds", running.duration_ns);
        tsi_json_close(out, '}');
    }
    tsi_json_close(out, ']');
}
