// SPDX-License-Identifier: Apache-2.0
//
// tess_worker_run(): the turns of a worker in somebody else's process. There is one at a time,
// since the addresses that may be asked and the share of the machine's memory are those of a
// process.

#include <fenv.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/number.h"
#include "engine/base/pages.h"
#include "engine/runtime/forked.h"
#include "engine/storage/backend/url.h"
#include "tessera/worker.h"
#include "worker/loop/loop.h"

#define ASK_NS (10 * TSI_MILLISECOND)

// Longer ones never end, and would overflow the clock.
#define TIMEOUT_MS_MAX ((int64_t)1 << 40)

static atomic_flag is_running = ATOMIC_FLAG_INIT;

// False if it does not fit.
static bool
copy_text(char *out, size_t bytes, const char *text)
{
    return (size_t)snprintf(out, bytes, "%s", text != NULL ? text : "") < bytes;
}

static bool
copy_list(const char **out, int *count, const char *const *list)
{
    for (; list != NULL && list[*count] != NULL; (*count)++) {
        if (*count == TSI_WORKER_PATHS_MAX) {
            return false;
        }
        out[*count] = list[*count];
    }
    return true;
}

// The field that cannot be used, NULL if all can.
static const char *
copy_fields(const tess_worker_options *given, struct tsi_worker_options *out)
{
    const char *scheduler =
        given->scheduler != NULL ? given->scheduler : getenv("TESSERA_SCHEDULER");
    const struct {
        const char *name;
        bool fits;
    } fields[] = {
        {"threads", given->threads >= 0 && given->threads <= TSI_THREADS_MAX},
        {"scheduler", copy_text(out->scheduler, sizeof out->scheduler, scheduler)},
        {"name", copy_text(out->name, sizeof out->name, given->name)},
        {"host", copy_text(out->host, sizeof out->host, given->host)},
        {"spill_directory",
         copy_text(out->spill_directory, sizeof out->spill_directory, given->spill_directory)},
        {"allow_paths", copy_list(out->allow_paths, &out->allow_path_count, given->allow_paths)},
        {"allow_urls", copy_list(out->allow_urls, &out->allow_url_count, given->allow_urls)},
    };
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        if (!fields[i].fits) {
            return fields[i].name;
        }
    }
    return NULL;
}

static tess_status
read_options(const tess_worker_options *given, struct tsi_worker_options *out,
             struct tsi_error *error)
{
    const char *insecure = getenv("TESSERA_INSECURE");
    const int64_t spill = given->spill_limit_bytes;
    const int64_t timeout_ms = tsi_number_smaller(given->death_timeout_ms, TIMEOUT_MS_MAX);
    *out = (struct tsi_worker_options){
        .threads = given->threads,
        .memory_bytes = given->memory_limit_bytes,
        .spill_bytes = spill == 0 ? UINT64_MAX : (uint64_t)tsi_number_larger(spill, 0),
        .death_timeout_ns = timeout_ms > 0 ? (uint64_t)timeout_ms * TSI_MILLISECOND : 0,
        .insecure = insecure != NULL && strcmp(insecure, "1") == 0,
        .is_hosted = true,
    };
    if (given->struct_bytes < sizeof *given) {
        return tsi_error_set(error, TESS_EINVAL,
                             "the options must be initialized with TESS_WORKER_OPTIONS_INIT");
    }
    const char *unfit = copy_fields(given, out);
    if (unfit != NULL) {
        return tsi_error_set(error, TESS_EINVAL, "the option %s is out of range", unfit);
    }
    tess_status status = TESS_OK;
    for (int i = 0; i < out->allow_url_count && status == TESS_OK; i++) {
        status = tsi_url_check_form(out->allow_urls[i], error);
    }
    return status;
}

static void
wait_for_turn(struct tsi_worker_loop *loop, uint64_t until_ns)
{
    zmq_pollitem_t items[TSI_WORKER_LOOP_ITEMS_MAX];
    const int count = tsi_worker_loop_items(loop, items);
    const uint64_t due_ns = tsi_number_smaller_u64(until_ns, tsi_worker_loop_deadline(loop));
    const int ready = zmq_poll(items, count, tsi_clock_wait_ms(tsi_clock_ns(), due_ns));
    for (int i = 0; i < count && ready > 0; i++) {
        if (items[i].revents != 0) {
            tsi_worker_loop_hear(loop, &items[i]);
        }
    }
}

static void
take_turns(struct tsi_worker_loop *loop, const tess_worker_options *given)
{
    while (!loop->stopping) {
        const tess_worker_wish wish =
            given->ask != NULL ? given->ask(given->user) : TESS_WORKER_GO_ON;
        if (wish == TESS_WORKER_LEAVE) {
            tsi_worker_loop_drain(loop);
        } else if (wish != TESS_WORKER_GO_ON) {
            return;
        }
        const uint64_t until_ns = tsi_clock_ns() + ASK_NS;
        do {
            wait_for_turn(loop, until_ns);
            tsi_worker_loop_turn(loop);
        } while (!loop->stopping && tsi_clock_ns() < until_ns);
    }
}

static tess_status
run(const tess_worker_options *given, struct tsi_error *error)
{
    struct tsi_worker_options options;
    struct tsi_worker_loop loop;
    if (read_options(given, &options, error) != TESS_OK) {
        return error->status;
    }
    if (atomic_flag_test_and_set(&is_running)) {
        return tsi_error_set(error, TESS_EINVAL, "this process is a worker already");
    }
    tsi_log_setup(TSI_LOG_WARNING, false);
    tsi_forked_prepare();
    tsi_url_restrict(options.allow_urls, options.allow_url_count);
    tsi_worker_loop_init(&loop, &options);
    tsi_clock_attend();
    take_turns(&loop, given);
    tsi_clock_leave();
    tsi_worker_loop_fini(&loop);
    tsi_url_restrict(NULL, 0);
    tsi_pages_trim();
    atomic_flag_clear(&is_running);
    *error = loop.error;
    return error->status;
}

tess_status
tess_worker_run(const tess_worker_options *options, char *message, size_t message_bytes)
{
    const tess_worker_options defaults = TESS_WORKER_OPTIONS_INIT;
    struct tsi_error error = {.status = TESS_OK};
    fenv_t env; // the worker's threads inherit the rounding mode of this one
    (void)fegetenv(&env);
    (void)fesetenv(FE_DFL_ENV);
    const tess_status status = run(options != NULL ? options : &defaults, &error);
    (void)fesetenv(&env);
    if (message != NULL) {
        snprintf(message, message_bytes, "%s%s", status != TESS_OK ? "worker: " : "", error.text);
    }
    return status;
}
