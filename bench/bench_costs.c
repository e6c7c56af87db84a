// SPDX-License-Identifier: Apache-2.0
//
// The system counts what goes through calls on files, whether the disk or its cache answers, and
// leaves sockets out.

#include "bench/bench_costs.h"

#include <stdio.h>
#include <string.h>

#include "bench/bench.h"

// The number behind `key` in a file of the process; 0 if it is not there.
static uint64_t
look_up(pid_t pid, const char *name, const char *key)
{
    char path[64];
    char line[256];
    unsigned long long value = 0;
    snprintf(path, sizeof path, "/proc/%d/%s", (int)pid, name);
    FILE *file = fopen(path, "re");
    while (file != NULL && fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, key, strlen(key)) == 0) {
            sscanf(line + strlen(key), "%llu", &value);
        }
    }
    if (file != NULL) {
        fclose(file);
    }
    return value;
}

void
bench_costs_add(struct bench_costs *costs, pid_t pid)
{
    const uint64_t peak = look_up(pid, "status", "VmHWM:") * 1024;
    costs->written += look_up(pid, "io", "wchar:");
    costs->read += look_up(pid, "io", "rchar:");
    costs->peak = peak > costs->peak ? peak : costs->peak;
}

void
bench_costs_note(const struct bench_costs *costs)
{
    bench_note("written", (double)costs->written, "B");
    bench_note("read", (double)costs->read, "B");
    bench_note("memory", (double)costs->peak, "B");
}
