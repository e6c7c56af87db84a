// SPDX-License-Identifier: Apache-2.0
//
// The nanny and the runners must come to the same name and threads as the worker.

#include "worker/loop/settings.h"

#include <stdio.h>
#include <unistd.h>

#include "engine/base/machine.h"

int
tsi_worker_options_threads(const struct tsi_worker_options *options)
{
    const int threads = options->threads > 0
                            ? options->threads
                            : tsi_machine_threads(tsi_machine_processors(), options->memory_bytes);
    return threads < TSI_THREADS_MAX ? threads : TSI_THREADS_MAX;
}

void
tsi_worker_options_name(const struct tsi_worker_options *options, long pid,
                        char name[TSI_WIRE_NAME_MAX + 1])
{
    char host[64] = "worker";
    if (options->name[0] != '\0') {
        snprintf(name, TSI_WIRE_NAME_MAX + 1, "%s", options->name);
        return;
    }
    gethostname(host, sizeof host - 1);
    snprintf(name, TSI_WIRE_NAME_MAX + 1, "%s-%ld", host, pid);
}
