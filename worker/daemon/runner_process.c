// SPDX-License-Identifier: Apache-2.0
//
// A runner's process. It dies with its worker. Its environment names the worker's scheduler, so the
// sessions that tasks open are of the same cluster.

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/machine.h"
#include "engine/base/vec.h"
#include "engine/function/module.h"
#include "engine/net/net.h"
#include "engine/task/runner.h"
#include "worker/daemon/python.h"
#include "worker/daemon/runners.h"

typedef TSI_VEC(tess_offer) offer_list;

static tess_status
collect(const struct tsi_worker_options *options, offer_list *offers, struct tsi_error *error)
{
    for (int i = 0; i < options->module_count; i++) {
        void *library = tsi_module_open(options->modules[i], error);
        if (library == NULL) {
            return error->status;
        }
        const tess_offer *offer = dlsym(library, "tessera_tasks");
        for (; offer != NULL && offer->name != NULL; offer++) {
            if (!tsi_vec_push(offers, *offer)) {
                return tsi_error_set(error, TESS_ENOMEM, "out of memory");
            }
        }
    }
    return tsi_runner_check(offers->items, offers->count, error);
}

tess_status
tsi_runner_process_count(const struct tsi_worker_options *options, size_t *count,
                         struct tsi_error *error)
{
    offer_list offers = {0};
    const tess_status status = collect(options, &offers, error);
    *count = offers.count;
    tsi_vec_fini(&offers);
    return status;
}

// A module that calls tasks is linked with the shared library. That copy of the code must also be
// the one that serves, since it has to know when a task waits for another.
static tess_status
serve_offers(const struct tsi_worker_options *options, const offer_list *offers,
             const tess_serve_options *how)
{
    tess_status (*serve)(const tess_offer *, size_t, const tess_serve_options *) = tess_serve;
    for (int i = 0; i < options->module_count; i++) {
        void *library = tsi_module_open(options->modules[i], NULL);
        void *shared = library != NULL ? dlsym(library, "tess_serve") : NULL;
        if (shared != NULL) {
            memcpy(&serve, &shared, sizeof serve);
        }
    }
    return serve(offers->items, offers->count, how);
}

static tess_status
serve_c(const struct tsi_worker_options *options, const char *name, struct tsi_error *error)
{
    const tess_serve_options how = {.name = name, .stop_fd = TSI_RUNNER_STOP_FD, .may_exit = true};
    offer_list offers = {0};
    (void)prctl(PR_SET_NAME, TSI_RUNNER_C);
    fcntl(TSI_RUNNER_STOP_FD, F_SETFD, FD_CLOEXEC);
    tess_status status = collect(options, &offers, error);
    if (status == TESS_OK) {
        status = serve_offers(options, &offers, &how);
        tsi_error_set(error, status, "%s", tess_status_text(status));
    }
    tsi_vec_fini(&offers);
    return status;
}

static void
await_call(const char *name)
{
    const tess_serve_options how = {.name = name, .stop_fd = TSI_RUNNER_STOP_FD};
    char of_worker[TSI_WIRE_NAME_MAX + 32];
    char of_runner[TSI_WIRE_NAME_MAX + 32];
    const tess_offer offers[] = {
        {.name = TSI_RUNNER_PICKLED}, {.name = of_worker}, {.name = of_runner}};
    (void)prctl(PR_SET_NAME, TSI_RUNNER_C);
    snprintf(of_worker, sizeof of_worker, TSI_RUNNER_PICKLED "@%s", name);
    snprintf(of_runner, sizeof of_runner, TSI_RUNNER_PICKLED "@%s#0", name);
    tsi_runner_await(offers, sizeof offers / sizeof *offers, &how);
}

// -P keeps the working directory from where modules are looked for, and -u output from
// waiting in a buffer, as in the worker.
static tess_status
become_python(const struct tsi_worker_options *options, const char *name, struct tsi_error *error)
{
    enum { OWN = 5 };
    const char *words[OWN + TSI_WORKER_PATHS_MAX + 1] = {tsi_worker_python_program(), "-Pu", "-m",
                                                         "tessera._worker.runner", name};
    for (int i = 0; i < options->python_module_count; i++) {
        words[OWN + i] = options->python_modules[i];
    }
    // As in Dask: calls may divide data by hash(), and each processor has a runner already.
    if (options->allow_pickle) {
        setenv("PYTHONHASHSEED", "1", 0);
        setenv("OMP_NUM_THREADS", "1", 0);
    }
    execvp(words[0], (char *const *)words);
    return tsi_error_set(error, TESS_EIO, "%s: %s", words[0], strerror(errno));
}

// Neither names nor, across containers, process numbers are unique, so both identify the worker.
static void
pass_resources(const struct tsi_worker_options *options, const char *name)
{
    char host[TSI_WIRE_NAME_MAX + 1];
    char text[TSI_AMOUNTS_TEXT_MAX + 32];
    if (options->resources[0] == '\0') {
        unsetenv(TSI_RUNNER_RESOURCES);
        return;
    }
    tsi_net_host_identity(host, sizeof host);
    snprintf(text, sizeof text, "%s %s %ld", host, name, (long)getppid());
    const uint64_t id = tsi_checksum(text, strlen(text));
    snprintf(text, sizeof text, "%" PRIx64 " %s", id, options->resources);
    setenv(TSI_RUNNER_RESOURCES, text, 1);
}

static void
pass_memory(const struct tsi_worker_options *options)
{
    char text[32];
    const uint64_t most = tsi_machine_memory_bytes();
    const uint64_t limit =
        options->memory_bytes != 0 && options->memory_bytes < most ? options->memory_bytes : most;
    const int count = options->runners > 0 ? options->runners : tsi_worker_options_threads(options);
    snprintf(text, sizeof text, "%" PRIu64, limit / (uint64_t)count);
    setenv(TSI_RUNNER_MEMORY, text, 1);
}

int
tsi_runner_process_run(const struct tsi_worker_options *options, bool is_python)
{
    char name[TSI_WIRE_NAME_MAX + 1];
    struct tsi_error error;
    (void)prctl(PR_SET_PDEATHSIG, TSI_RUNNER_ORPHAN_SIGNAL);
    tsi_worker_options_name(options, getppid(), name);
    setenv("TESSERA_SCHEDULER", options->scheduler[0] != '\0' ? options->scheduler : "default", 1);
    setenv("TESSERA_INSECURE", options->insecure ? "1" : "0", 1);
    setenv(TSI_RUNNER_WORKER, name, 1);
    pass_resources(options, name);
    pass_memory(options);
    const char *place = getenv(TSI_RUNNER_PLACE);
    if (is_python && place != NULL && strcmp(place, TSI_RUNNER_SENTINEL) == 0) {
        await_call(name);
    } else if ((is_python ? become_python : serve_c)(options, name, &error) != TESS_OK) {
        tsi_log(TSI_LOG_ERROR, "runner cannot start", "%s", error.text);
        return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}
