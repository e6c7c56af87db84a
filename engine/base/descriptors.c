// SPDX-License-Identifier: Apache-2.0
//
// The limit is read anew for each question, because it can be changed while the process runs.

#include "engine/base/descriptors.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/resource.h>
#include <unistd.h>

// Some containers have a hard limit of a billion, and some programs close every possible
// descriptor before they start another one.
#define RAISED_MAX ((rlim_t)1 << 20)

void
tsi_descriptors_raise(void)
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) == 0 && limit.rlim_cur < RAISED_MAX) {
        limit.rlim_cur = limit.rlim_max < RAISED_MAX ? limit.rlim_max : RAISED_MAX;
        (void)setrlimit(RLIMIT_NOFILE, &limit);
    }
}

static rlim_t
soft_limit(void)
{
    struct rlimit limit;
    return getrlimit(RLIMIT_NOFILE, &limit) == 0 ? limit.rlim_cur : 1024;
}

size_t
tsi_descriptors_share(size_t parts, size_t most)
{
    const rlim_t share = soft_limit() / parts;
    if (share < 2) {
        return 2;
    }
    return share < most ? (size_t)share : most;
}

bool
tsi_descriptors_are_free(int count)
{
    if (count == 0) {
        return true;
    }
    const int descriptor = eventfd(0, EFD_CLOEXEC);
    const bool are_free = descriptor >= 0 && tsi_descriptors_are_free(count - 1);
    if (descriptor >= 0) {
        close(descriptor);
    }
    return are_free;
}

void
tsi_descriptors_describe(int number, char *out, size_t bytes)
{
    if (number == EMFILE) {
        snprintf(out, bytes, "this process has reached its limit of %llu open files (ulimit -n)",
                 (unsigned long long)soft_limit());
    } else {
        snprintf(out, bytes, "%s", strerror(number));
    }
}
