// SPDX-License-Identifier: Apache-2.0
//
// The real cores, and those that the process believes it has (MODEL_CORES).

#include "bench/cores/model.h"

#include <errno.h>
#include <sched.h>
#include <unistd.h>

int64_t
model_cpu_ns(void)
{
    struct timespec time = {0};
    MODEL_REAL(clock_gettime)(CLOCK_THREAD_CPUTIME_ID, &time);
    return time.tv_sec * MODEL_SECOND + time.tv_nsec;
}

static size_t
count_cores(void)
{
    const int64_t count = model_setting("MODEL_CORES");
    return count > 0 ? (size_t)count : 1;
}

MODEL_API int
sched_getaffinity(pid_t, size_t bytes, cpu_set_t *set)
{
    const size_t count = count_cores();
    if (count > 8 * bytes) {
        errno = EINVAL;
        return -1;
    }
    CPU_ZERO_S(bytes, set);
    for (size_t i = 0; i < count; i++) {
        CPU_SET_S(i, bytes, set);
    }
    return 0;
}

MODEL_API long
sysconf(int name)
{
    const bool is_count = name == _SC_NPROCESSORS_ONLN || name == _SC_NPROCESSORS_CONF;
    return is_count ? (long)count_cores() : MODEL_REAL(sysconf)(name);
}
