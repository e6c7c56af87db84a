// SPDX-License-Identifier: Apache-2.0
//
// The nanny and the runners must come to the same name and threads as the worker.

#include "worker/loop/settings.h"

#include <stdio.h>
#include <unistd.h>

#include "engine/base/machine.h"

// By default, a worker has more than this many threads only if each of them gets a minimum of its
// memory limit. The threads of a large node would otherwise leave nothing of a small limit.
enum { THREADS_ALWAYS = 64, BYTES_PER_THREAD = 16 << 20 };

static int
default_threads(uint64_t memory_bytes)
{
    const int processors = tsi_machine_processors();
    const uint64_t fitting = memory_bytes / BYTES_PER_THREAD;
    if (memory_bytes == 0 || processors <= THREADS_ALWAYS || fitting >= (uint64_t)processors) {
        return processors;
    }
    return fitting > THREADS_ALWAYS ? (int)fitting : THREADS_ALWAYS;
}

int
tsi_worker_options_threads(const struct tsi_worker_options *options)
{
    const int threads =
        options->threads > 0 ? options->threads : default_threads(options->memory_bytes);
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
