// SPDX-License-Identifier: Apache-2.0
//
// The variables are set before a process becomes Python, which reads them only once.

#include "worker/daemon/environment.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/checksum.h"
#include "engine/base/machine.h"
#include "engine/net/net.h"
#include "engine/task/runner.h"
#include "worker/daemon/runners.h"

// Neither names nor, across containers, process numbers are unique, so both identify the worker.
static void
pass_resources(const struct tsi_worker_options *options, const char *name, pid_t worker)
{
    char host[TSI_WIRE_NAME_MAX + 1];
    char text[TSI_AMOUNTS_TEXT_MAX + 32];
    if (options->resources[0] == '\0') {
        unsetenv(TSI_RUNNER_RESOURCES);
        return;
    }
    tsi_net_host_identity(host, sizeof host);
    snprintf(text, sizeof text, "%s %s %ld", host, name, (long)worker);
    const uint64_t id = tsi_checksum(text, strlen(text));
    snprintf(text, sizeof text, "%" PRIx64 " %s", id, options->resources);
    setenv(TSI_RUNNER_RESOURCES, text, 1);
}

static void
pass_memory(const struct tsi_worker_options *options, int count)
{
    char text[32];
    const uint64_t most = tsi_machine_memory_bytes();
    const uint64_t limit =
        options->memory_bytes != 0 && options->memory_bytes < most ? options->memory_bytes : most;
    snprintf(text, sizeof text, "%" PRIu64, limit / (uint64_t)count);
    setenv(TSI_RUNNER_MEMORY, text, 1);
}

static const char *
scheduler_of(const struct tsi_worker_options *options)
{
    return options->scheduler[0] != '\0' ? options->scheduler : "default";
}

// `count` processes share the worker's memory.
static void
pass_worker(const struct tsi_worker_options *options, pid_t worker, int count)
{
    char name[TSI_WIRE_NAME_MAX + 1];
    tsi_worker_options_name(options, worker, name);
    setenv(TSI_RUNNER_WORKER, name, 1);
    pass_resources(options, name, worker);
    pass_memory(options, count);
}

void
tsi_environment_of_runner(const struct tsi_worker_options *options)
{
    setenv("TESSERA_SCHEDULER", scheduler_of(options), 1);
    setenv("TESSERA_INSECURE", options->insecure ? "1" : "0", 1);
    unsetenv(TSI_RUNNER_SCHEDULER);
    pass_worker(options, getppid(),
                options->runners > 0 ? options->runners : tsi_worker_options_threads(options));
}

// As in Dask: tasks may divide data by hash(), and each processor has a task already.
static void
settle_libraries(void)
{
    char threads[32];
    setenv("PYTHONHASHSEED", "1", 0);
    setenv("OMP_NUM_THREADS", "1", 0);
    const char *given = getenv("OMP_NUM_THREADS");
    snprintf(threads, sizeof threads, "%s", given != NULL ? given : "1");
    setenv("OPENBLAS_NUM_THREADS", threads, 0);
    setenv("MKL_NUM_THREADS", threads, 0);
}

// A call may start a worker of its own, which must not take the variables of this one for its own.
void
tsi_environment_of_interpreter(const struct tsi_worker_options *options)
{
    char counts[32];
    unsetenv(TSI_RUNNER_PLACE);
    unsetenv(TSI_RUNNER_SCHEDULER);
    unsetenv(TSI_RUNNER_THREADS);
    if (options->allow_pickle) {
        settle_libraries();
        setenv(TSI_RUNNER_SCHEDULER, scheduler_of(options), 1);
    }
    if (options->calls_on_threads) {
        snprintf(counts, sizeof counts, "%d/%d", tsi_worker_options_threads(options),
                 tsi_runners_of_python(options));
        setenv(TSI_RUNNER_THREADS, counts, 1);
        pass_worker(options, getpid(), 1);
    }
}
