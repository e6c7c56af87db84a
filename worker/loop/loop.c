// SPDX-License-Identifier: Apache-2.0
//
// One thread takes in messages, ends of tasks and chunks; tasks
// run on the threads of the pool.

#include "worker/loop/loop.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/number.h"
#include "engine/kernel/kernel.h"
#include "engine/net/diagnose.h"
#include "tessera/version.h"

// Between tries to find a scheduler.
#define RETRY_NS (200 * TSI_MILLISECOND)

// The silence after a hello after which the log says whose answer is waited for.
#define ANSWER_NS (2 * TSI_SECOND)

// How long a worker that drains waits while nothing moves.
#define DRAIN_PATIENCE_NS (60 * TSI_SECOND)

void
tsi_worker_loop_fail(struct tsi_worker_loop *loop, enum tsi_worker_end end, tess_status status,
                     const char *event, const char *text)
{
    if (!loop->options->is_hosted) {
        tsi_log(TSI_LOG_ERROR, event, "%s", text);
    }
    tsi_error_set(&loop->error, status, "%s: %s", event, text);
    loop->end = end;
    loop->stopping = true;
}

void
tsi_worker_loop_drain(struct tsi_worker_loop *loop)
{
    struct tsi_message message = {.type = TSI_MESSAGE_DRAINING};
    if (loop->peer == 0) {
        loop->stopping = true;
    } else if (!loop->draining) {
        loop->draining = true;
        tsi_link_send(loop, &message);
    }
}

// Makes the directory at `path`, which is whole, and all that it is in.
static bool
make_directories(const char *path)
{
    char part[TSI_PATH_MAX];
    snprintf(part, sizeof part, "%s", path);
    for (char *at = strchr(part + 1, '/'); at != NULL; at = strchr(at + 1, '/')) {
        *at = '\0';
        (void)mkdir(part, 0777);
        *at = '/';
    }
    return mkdir(part, 0777) == 0 || errno == EEXIST;
}

static tess_status
start(struct tsi_worker_loop *loop, struct tsi_error *error)
{
    const struct tsi_worker_options *options = loop->options;
    if (options->local_directory[0] != '\0' &&
        (!make_directories(options->local_directory) || chdir(options->local_directory) != 0)) {
        return tsi_error_set(error, TESS_EIO, "cannot work in %s: %s", options->local_directory,
                             strerror(errno));
    }
    loop->threads = tsi_worker_options_threads(options);
    if (tsi_room_find(&loop->room, options->memory_bytes, loop->threads, options->is_hosted,
                      error) != TESS_OK) {
        return error->status;
    }
    if (tsi_room_enter(&loop->room, options->memory_bytes, loop->threads, error) != TESS_OK) {
        return error->status;
    }
    loop->alone_since_ns = tsi_clock_ns();
    tsi_worker_options_name(options, getpid(), loop->name);
    tsi_net_host_identity(loop->host, sizeof loop->host);
    const struct tsi_worker_config config = {
        .threads = loop->threads,
        .runs_ahead = TSI_RUNS_AHEAD,
        .memory_bytes = loop->room.chunk_bytes_now,
        .spills_max = options->spill_bytes > 0 ? TSI_SPILL_REQUESTS : 0,
        .spill_bytes = options->spill_bytes,
    };
    if (tsi_worker_loop_spill_open(loop, error) != TESS_OK ||
        tsi_worker_loop_record(loop, &config, error) != TESS_OK) {
        return error->status;
    }
    loop->core = tsi_worker_new(&config);
    loop->files = tsi_files_new(options->allow_path_count > 0 ? options->allow_paths : NULL,
                                options->allow_path_count);
    loop->pool = loop->files != NULL
                     ? tsi_pool_new(loop->threads, loop->files, options->rest, options->interpreter)
                     : NULL;
    return loop->core != NULL && loop->pool != NULL && tsi_warden_init(loop)
               ? TESS_OK
               : tsi_error_set(error, TESS_ENOMEM, "out of memory or threads");
}

void
tsi_worker_loop_init(struct tsi_worker_loop *loop, const struct tsi_worker_options *options)
{
    struct tsi_error error = {.status = TESS_OK};
    *loop = (struct tsi_worker_loop){.options = options, .spill_fd = -1};
    loop->room.crowd.file = loop->room.crowd.watch = -1;
    if (tsi_kernel_check_processor(&error) != TESS_OK || start(loop, &error) != TESS_OK) {
        tsi_worker_loop_fail(loop, TSI_WORKER_END_FAILED, error.status, "cannot start", error.text);
        return;
    }
    loop->has_started = true;
    tsi_log(TSI_LOG_INFO, "worker started", "version=%s name=%s threads=%d limit=%llu memory=%llu",
            tess_version(), loop->name, loop->threads, (unsigned long long)loop->room.limit_bytes,
            (unsigned long long)loop->room.chunk_bytes_now);
}

uint64_t
tsi_worker_loop_deadline(const struct tsi_worker_loop *loop)
{
    if (loop->socket == NULL) {
        return tsi_clock_ns() + RETRY_NS;
    }
    uint64_t until = loop->peer != 0 ? loop->next_heartbeat_ns : loop->next_look_ns;
    until = tsi_number_smaller_u64(until, tsi_worker_deadline(loop->core));
    return tsi_poll_deadline(loop->server, loop->fetcher,
                             tsi_number_smaller_u64(until, tsi_warden_deadline(loop)));
}

// It goes on trying: the file may be replaced by the present one.
static void
tell_refused(struct tsi_worker_loop *loop)
{
    char why[TSI_ERROR_TEXT_MAX];
    const bool is_refused = tsi_diagnose(&loop->connection, true, why, sizeof why);
    loop->told_waiting = true;
    tsi_log(TSI_LOG_WARNING, is_refused ? "refused" : "waiting for a scheduler", "%s", why);
}

int
tsi_worker_loop_items(const struct tsi_worker_loop *loop, zmq_pollitem_t *items)
{
    int count = 0;
    items[count++] = (zmq_pollitem_t){.fd = tsi_pool_fd(loop->pool), .events = ZMQ_POLLIN};
    items[count++] = (zmq_pollitem_t){.fd = loop->spill_fd, .events = ZMQ_POLLIN};
    if (loop->socket != NULL) {
        items[count++] = (zmq_pollitem_t){.socket = loop->socket, .events = ZMQ_POLLIN};
        items[count++] = (zmq_pollitem_t){.socket = loop->monitor, .events = ZMQ_POLLIN};
        count += tsi_poll_chunks(loop->server, loop->fetcher, items + count);
    }
    if (loop->room.crowd.watch >= 0) {
        items[count++] = (zmq_pollitem_t){.fd = loop->room.crowd.watch, .events = ZMQ_POLLIN};
    }
    return count;
}

void
tsi_worker_loop_hear(struct tsi_worker_loop *loop, const zmq_pollitem_t *ready)
{
    if (ready->socket == NULL && ready->fd == loop->room.crowd.watch) {
        loop->room.next_limit_ns = 0;
    }
    const int refusals = loop->refusals;
    if (loop->socket != NULL && ready->socket == loop->monitor &&
        tsi_net_broke(loop->monitor, &loop->refusals)) {
        loop->is_cut_off = true;
    }
    if (refusals < TSI_NET_REFUSALS_SURE && loop->refusals >= TSI_NET_REFUSALS_SURE) {
        tell_refused(loop);
    }
}

// Every message is a sign of life, and postpones the next heartbeat.
static void
beat(struct tsi_worker_loop *loop, uint64_t now)
{
    if (now >= loop->next_heartbeat_ns || now >= loop->meter.told_ns + loop->heartbeat_ns) {
        tsi_meter_tell_traffic(loop);
    }
    if (now >= loop->next_heartbeat_ns) {
        struct tsi_message message = {.type = TSI_MESSAGE_HEARTBEAT};
        tsi_link_send(loop, &message);
    }
}

// Whether it is no use to try again. The keys of an address that were in a file once are there
// again with the next scheduler.
static bool
is_final(const struct tsi_worker_loop *loop, tess_status status)
{
    const bool may_come = status == TESS_ECONNECT || status == TESS_EIO ||
                          (status == TESS_EACCESS && loop->epoch_obeyed != 0);
    return status != TESS_OK && !may_come;
}

static void
tell_limit(struct tsi_worker_loop *loop)
{
    struct tsi_worker_event event = {.kind = TSI_WORKER_LIMITED};
    event.limited.memory_bytes = loop->room.chunk_bytes_now;
    tsi_worker_loop_event(loop, &event);
    tsi_link_send_limit(loop);
}

void
tsi_worker_loop_reserve(struct tsi_worker_loop *loop, const struct tsi_program *program)
{
    if (tsi_room_reserve(&loop->room, tsi_program_library_bytes(program))) {
        tsi_log(TSI_LOG_INFO, "memory reserved for products", "bytes=%llu memory=%llu threads=%d",
                (unsigned long long)loop->room.library_bytes,
                (unsigned long long)loop->room.chunk_bytes_now, loop->room.products);
        tell_limit(loop);
    }
}

void
tsi_worker_loop_watch_limit(struct tsi_worker_loop *loop, uint64_t now)
{
    const uint64_t before = loop->room.limit_bytes;
    if (!tsi_room_watch(&loop->room, loop->options->memory_bytes, now)) {
        return;
    }
    tsi_log(loop->room.crowd.count > 1 ? TSI_LOG_INFO : TSI_LOG_WARNING, "memory limit changed",
            "from=%llu to=%llu workers=%d", (unsigned long long)before,
            (unsigned long long)loop->room.limit_bytes, loop->room.crowd.count);
    tell_limit(loop);
}

// Tries to find a scheduler; gives up after the death timeout.
static void
look_for_scheduler(struct tsi_worker_loop *loop, uint64_t now)
{
    struct tsi_error error = {.status = TESS_OK};
    const uint64_t patience = loop->options->death_timeout_ns;
    tsi_worker_loop_act(loop); // runs from before end
    tsi_link_watch_grace(loop, now);
    if (patience != 0 && now > loop->alone_since_ns + patience) {
        tsi_worker_loop_fail(loop, TSI_WORKER_END_ALONE, TESS_ECONNECT, "no scheduler",
                             "none came within the death timeout");
        return;
    }
    if (now < loop->next_try_ns) {
        return;
    }
    const tess_status status = tsi_link_open(loop, &error);
    if (status != TESS_OK && !is_final(loop, status) && !loop->told_waiting) {
        tsi_log(TSI_LOG_INFO, "waiting for a scheduler", "%s", error.text);
        loop->told_waiting = true;
    }
    if (is_final(loop, status)) {
        tsi_worker_loop_fail(loop, TSI_WORKER_END_FAILED, status, "cannot connect", error.text);
    }
}

// Others may have no room for what the worker holds. It waits for them only as long as something
// moves.
static void
watch_drain(struct tsi_worker_loop *loop, uint64_t now)
{
    const struct tsi_worker_stats stats = tsi_worker_stats(loop->core);
    const size_t left = stats.assignments + stats.chunks;
    if (!loop->draining || loop->stopping) {
        return;
    }
    if (loop->drain_until_ns == 0 || left != loop->drain_left || stats.running > 0) {
        loop->drain_left = left;
        loop->drain_until_ns = now + DRAIN_PATIENCE_NS;
    } else if (now > loop->drain_until_ns) {
        tsi_log(TSI_LOG_WARNING, "drain given up", "no worker accepts the %zu chunks that are left",
                stats.chunks);
        loop->stopping = true;
    }
}

// A hello to an address where nobody listens gets no error, only no answer.
static void
tell_waiting(struct tsi_worker_loop *loop, uint64_t now)
{
    if (loop->peer == 0 && !loop->told_waiting && now > loop->heard_ns + ANSWER_NS) {
        tsi_log(TSI_LOG_INFO, "waiting for a scheduler", "none answers at %s",
                loop->connection.address);
        loop->told_waiting = true;
    }
}

// Whether it is no use to wait for the answer to the hello any longer.
static bool
gave_up_waiting(struct tsi_worker_loop *loop, uint64_t now)
{
    const uint64_t patience = loop->options->death_timeout_ns;
    return (patience != 0 && now > loop->alone_since_ns + patience) || tsi_link_is_stale(loop, now);
}

static void
serve_scheduler(struct tsi_worker_loop *loop, uint64_t now)
{
    tsi_worker_loop_receive(loop);
    // A scheduler that was never joined is tried again in silence, and one may end in order.
    const enum tsi_log_level level =
        loop->peer != 0 && !loop->has_heard_goodbye ? TSI_LOG_WARNING : TSI_LOG_DEBUG;
    if (loop->is_cut_off) {
        tsi_log(level, "connection broke", "scheduler=%s", loop->connection.address);
        loop->heard_ns = 0;
    }
    tsi_server_turn(loop->server);
    tsi_fetcher_turn(loop->fetcher, now);
    tsi_worker_loop_act(loop);
    beat(loop, now);
    watch_drain(loop, now);
    tsi_link_watch_grace(loop, now);
    tell_waiting(loop, now);
    if (loop->heard_ns == 0 || tsi_link_is_lost(loop, now)) {
        tsi_log(level, "scheduler lost", "scheduler=%s", loop->connection.address);
        if (loop->peer != 0) {
            loop->alone_since_ns = loop->heard_ns == 0 ? now : tsi_link_unresponsive_ns(loop);
        }
        tsi_link_part(loop);
        loop->stopping = loop->stopping || loop->draining;
    } else if (loop->peer == 0 && gave_up_waiting(loop, now)) {
        loop->next_try_ns = 0;
        tsi_link_part(loop);
    }
}

void
tsi_worker_loop_turn(struct tsi_worker_loop *loop)
{
    tsi_worker_loop_collect(loop);
    tsi_worker_loop_spilled(loop);
    const uint64_t now = tsi_clock_ns();
    tsi_worker_loop_watch_limit(loop, now);
    tsi_warden_look(loop, now);
    if (loop->socket == NULL) {
        look_for_scheduler(loop, now);
    } else {
        serve_scheduler(loop, now);
    }
}

static void
release_chunk(void *, void *handle)
{
    tsi_buf_unref(handle);
}

static void
release_program(void *, const struct tsi_program *program)
{
    tsi_program_free((struct tsi_program *)(uintptr_t)program);
}

void
tsi_worker_loop_fini(struct tsi_worker_loop *loop)
{
    struct tsi_message goodbye = {.type = TSI_MESSAGE_GOODBYE};
    tsi_warden_dismiss(loop);
    // The core is told first, and cancels what runs; the threads read chunks and programs of the
    // core until they have ended.
    if (!loop->leaves_unseen) {
        tsi_meter_tell_traffic(loop);
        tsi_link_send(loop, &goodbye);
        tsi_link_close(loop, 1000);
    }
    if (!tsi_warden_outwait(loop)) {
        tsi_worker_loop_record_close(loop);
        return;
    }
    tsi_probes_fini(&loop->probes);
    tsi_pool_free(loop->pool);
    tsi_warden_fini(loop);
    tsi_worker_loop_record_close(loop);
    tsi_worker_loop_spill_close(loop);
    if (loop->core != NULL) {
        tsi_worker_free(loop->core, release_chunk, release_program, NULL);
    }
    tsi_files_free(loop->files);
    tsi_vec_fini(&loop->completions);
    tsi_map_fini(&loop->programs);
    tsi_usage_fini(&loop->usage);
    tsi_arena_fini(&loop->scratch);
    tsi_wire_buf_fini(&loop->out);
    tsi_room_leave(&loop->room);
    if (loop->has_started) {
        tsi_log(TSI_LOG_INFO, "worker ended",
                "name=%s fetched_bytes=%llu borrowed=%llu damaged=%llu bad_frames=%llu", loop->name,
                (unsigned long long)loop->fetched_bytes, (unsigned long long)loop->borrowed,
                (unsigned long long)loop->damaged, (unsigned long long)loop->bad_frames);
    }
}
