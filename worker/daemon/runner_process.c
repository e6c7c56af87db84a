// SPDX-License-Identifier: Apache-2.0
//
// A runner's process. It dies with its worker. Its environment names the worker's scheduler, so the
// sessions that tasks open are of the same cluster.

#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <unistd.h>

#include "engine/base/vec.h"
#include "engine/function/module.h"
#include "engine/task/runner.h"
#include "worker/daemon/environment.h"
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
    execvp(words[0], (char *const *)words);
    return tsi_error_set(error, TESS_EIO, "%s: %s", words[0], strerror(errno));
}

int
tsi_runner_process_run(const struct tsi_worker_options *options, bool is_python)
{
    char name[TSI_WIRE_NAME_MAX + 1];
    struct tsi_error error;
    (void)prctl(PR_SET_PDEATHSIG, TSI_RUNNER_ORPHAN_SIGNAL);
    tsi_worker_options_name(options, getppid(), name);
    tsi_environment_of_runner(options);
    const char *place = getenv(TSI_RUNNER_PLACE);
    if (is_python && place != NULL && strcmp(place, TSI_RUNNER_SENTINEL) == 0) {
        await_call(name);
    } else if ((is_python ? become_python : serve_c)(options, name, &error) != TESS_OK) {
        tsi_log(TSI_LOG_ERROR, "runner cannot start", "%s", error.text);
        return EXIT_FAILURE;
    }
    return EXIT_SUCCESS;
}
