// SPDX-License-Identifier: Apache-2.0
//
// A chunk in shared memory counts for the process that made it, and not for those that borrow it.
// The pause between measurements grows with their cost, which depends on the number of processes.

#include "worker/loop/usage.h"

#include <time.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/pages.h"

#define PAUSE_MIN_NS (100 * TSI_MILLISECOND)
#define PAUSE_MAX_NS TSI_SECOND

enum { PAUSE_TIMES_COST = 100 };

// Processor time, so that a busy machine does not lengthen the pause.
static uint64_t
thread_ns(void)
{
    struct timespec time = {0};
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return (uint64_t)time.tv_sec * TSI_SECOND + (uint64_t)time.tv_nsec;
}

bool
tsi_usage_measure(struct tsi_usage *usage, const struct tsi_worker_runners *runners,
                  uint64_t now_ns)
{
    if (now_ns < usage->next_ns) {
        return false;
    }
    if (usage->families == NULL) {
        usage->families = tsi_calloc(1 + runners->count, sizeof *usage->families);
    }
    if (usage->families == NULL) {
        return false;
    }
    const uint64_t start_ns = thread_ns();
    usage->families[0].head = getpid();
    for (size_t i = 0; i < runners->count; i++) {
        usage->families[1 + i].head = runners->process(runners->context, i);
    }
    tsi_process_measure(usage->families, 1 + runners->count);
    uint64_t cpu_ns = usage->families[0].cpu_ns;
    usage->process_bytes = usage->families[0].bytes + tsi_pages_file_bytes();
    usage->runner_bytes = 0;
    for (size_t i = 1; i <= runners->count; i++) {
        usage->runner_bytes += usage->families[i].bytes;
        cpu_ns += usage->families[i].cpu_ns;
    }
    // The time of a process whose parent has died is lost.
    usage->cpu_ns = cpu_ns > usage->cpu_ns ? cpu_ns : usage->cpu_ns;
    const uint64_t pause_ns = (thread_ns() - start_ns) * PAUSE_TIMES_COST;
    usage->next_ns = now_ns + tsi_number_larger_u64(tsi_number_smaller_u64(pause_ns, PAUSE_MAX_NS),
                                                    PAUSE_MIN_NS);
    return true;
}

void
tsi_usage_fini(struct tsi_usage *usage)
{
    tsi_free(usage->families);
}
