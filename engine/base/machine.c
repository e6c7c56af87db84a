// SPDX-License-Identifier: Apache-2.0
//
// The least of all limits that the system knows. Each is asked for by itself; one that cannot be
// found out is taken as none.

#include "engine/base/machine.h"

#include <inttypes.h>
#include <limits.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <sys/resource.h>
#include <unistd.h>

#include "engine/base/affinity.h"
#include "engine/base/cgroup.h"
#include "engine/base/clock.h"
#include "engine/base/number.h"
#include "engine/base/openmp.h"

// The kernel refuses a mask that is shorter than its own, so it grows until it is taken.
static int
affinity_processors(void)
{
    for (size_t bits = 1024; bits <= (size_t)1 << 20; bits *= 2) {
        cpu_set_t *set = CPU_ALLOC(bits);
        if (set == NULL) {
            return 1;
        }
        const size_t bytes = CPU_ALLOC_SIZE(bits);
        const int failed = sched_getaffinity(0, bytes, set);
        const int count = failed == 0 ? CPU_COUNT_S(bytes, set) : 0;
        CPU_FREE(set);
        if (count > 0) {
            return count;
        }
    }
    return 1;
}

// The limits of now, or of a moment ago: a session that is opened asks for several, and to read
// them takes longer than its first compute.
static struct tsi_cgroup_limits
group_limits(void)
{
    static thread_local struct tsi_cgroup_limits limits;
    static thread_local uint64_t until_ns;
    const uint64_t now = tsi_clock_ns();
    if (now >= until_ns) {
        limits = tsi_cgroup_limits("");
        until_ns = now + 10 * TSI_MILLISECOND;
    }
    return limits;
}

int
tsi_machine_processors(void)
{
    const cpu_set_t *chosen = tsi_affinity_chosen();
    const int count = chosen != NULL ? CPU_COUNT(chosen) : tsi_openmp_processors();
    const int allowed = count > 0 ? count : affinity_processors();
    const int quota = group_limits().processors;
    return allowed < quota ? allowed : quota;
}

static uint64_t
physical_bytes(void)
{
    const long pages = sysconf(_SC_PHYS_PAGES);
    const long page_bytes = sysconf(_SC_PAGESIZE);
    if (pages <= 0 || page_bytes <= 0) {
        return UINT64_MAX;
    }
    return (uint64_t)pages * (uint64_t)page_bytes;
}

uint64_t
tsi_machine_addresses(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_AS, &limit) != 0 || limit.rlim_cur == RLIM_INFINITY) {
        return UINT64_MAX;
    }
    return (uint64_t)limit.rlim_cur;
}

uint64_t
tsi_machine_memory_bytes(void)
{
    return tsi_number_smaller_u64(tsi_number_smaller_u64(physical_bytes(), tsi_machine_addresses()),
                                  group_limits().memory_bytes);
}

// The value of a line such as "VmRSS:   1234 kB" of /proc/self/status, in bytes; 0 without it.
static uint64_t
status_bytes(const char *name)
{
    FILE *file = fopen("/proc/self/status", "re");
    if (file == NULL) {
        return 0;
    }
    const size_t count = strlen(name);
    char line[256];
    uint64_t kibibytes = 0;
    while (fgets(line, sizeof line, file) != NULL) {
        if (strncmp(line, name, count) == 0) {
            if (sscanf(line + count, "%" SCNu64, &kibibytes) != 1) {
                kibibytes = 0;
            }
            break;
        }
    }
    fclose(file);
    return kibibytes * 1024;
}

uint64_t
tsi_machine_addresses_left(void)
{
    const uint64_t limit = tsi_machine_addresses();
    const uint64_t taken = status_bytes("VmSize:");
    return limit == UINT64_MAX ? limit : limit > taken ? limit - taken : 0;
}

uint64_t
tsi_machine_resident_bytes(void)
{
    return status_bytes("VmRSS:");
}

uint64_t
tsi_machine_resident_peak_bytes(void)
{
    return status_bytes("VmHWM:");
}

// Left to everything that is not a chunk.
#define RESERVE_BYTES ((uint64_t)64 << 20)

// Addresses that others map later, though they touch few of them: the library for products of
// matrices with one buffer, ranges of small blocks, and for each thread, here and at the disk, its
// stack and a heap.
#define LIBRARY_ADDRESSES ((uint64_t)256 << 20)
#define THREAD_ADDRESSES ((uint64_t)72 << 20)
#define PACKING_ADDRESSES ((uint64_t)4 << 20) // of a thread, for large products
#define OTHER_THREADS 2
// Chunks get one address of so many in any case.
#define ADDRESSES_PART 4

int
tsi_machine_threads(int processors, uint64_t memory_bytes)
{
    enum { THREADS_ALWAYS = 64, BYTES_PER_THREAD = 16 << 20 };
    if (processors <= THREADS_ALWAYS) {
        return processors;
    }
    const uint64_t memory = tsi_number_smaller_u64(memory_bytes > 0 ? memory_bytes : UINT64_MAX,
                                                   tsi_machine_memory_bytes());
    const uint64_t fitting = tsi_number_smaller_u64(
        memory / BYTES_PER_THREAD, tsi_machine_addresses() / (2 * THREAD_ADDRESSES));
    return (int)tsi_number_larger_u64(THREADS_ALWAYS,
                                      tsi_number_smaller_u64(fitting, (uint64_t)processors));
}

static uint64_t
chunk_addresses(uint64_t left)
{
    const uint64_t threads =
        (uint64_t)tsi_machine_threads(tsi_machine_processors(), 0) + OTHER_THREADS;
    const uint64_t reserve = LIBRARY_ADDRESSES + threads * (THREAD_ADDRESSES + PACKING_ADDRESSES);
    const uint64_t part = left / ADDRESSES_PART;
    return left > reserve && left - reserve > part ? left - reserve : part;
}

uint64_t
tsi_machine_chunk_bytes(void)
{
    const uint64_t memory = tsi_machine_memory_bytes();
    const uint64_t left = tsi_machine_addresses_left();
    const uint64_t bytes = memory > 2 * RESERVE_BYTES ? memory - RESERVE_BYTES : memory / 2;
    return left == UINT64_MAX ? bytes : tsi_number_smaller_u64(bytes, chunk_addresses(left));
}
