// SPDX-License-Identifier: Apache-2.0
//
// The system silently drops the processors of a mask that a process may not use. A short-lived
// thread finds out which these are, so that the caller's own thread is never moved.

#include "engine/base/affinity.h"

#include "engine/base/openmp.h"

static thread_local const cpu_set_t *chosen;

void
tsi_affinity_choose(const cpu_set_t *set)
{
    chosen = set != NULL && CPU_COUNT(set) > 0 ? set : NULL;
}

const cpu_set_t *
tsi_affinity_chosen(void)
{
    return chosen;
}

void
tsi_affinity_apply(pthread_attr_t *attributes)
{
    if (chosen != NULL) {
        (void)pthread_attr_setaffinity_np(attributes, sizeof *chosen, chosen);
    } else {
        tsi_openmp_unbind(attributes);
    }
}

static void *
keep_usable(void *argument)
{
    cpu_set_t *set = argument;
    if (sched_setaffinity(0, sizeof *set, set) != 0 ||
        sched_getaffinity(0, sizeof *set, set) != 0) {
        CPU_ZERO(set);
    }
    return NULL;
}

tess_status
tsi_affinity_make(cpu_set_t *set, const int *processors, int64_t count, struct tsi_error *error)
{
    if (processors == NULL || count <= 0) {
        return tsi_error_set(error, TESS_EINVAL,
                             "session: `processors` is NULL, or `processor_count` is negative");
    }
    CPU_ZERO(set);
    for (int64_t i = 0; i < count; i++) {
        CPU_SET((size_t)processors[i], set); // it ignores a number that is out of range
    }
    pthread_t thread;
    if (pthread_create(&thread, NULL, keep_usable, set) != 0) {
        return tsi_error_set(error, TESS_ENOMEM, "session: cannot start a thread");
    }
    pthread_join(thread, NULL);
    for (int64_t i = 0; i < count; i++) {
        if (!CPU_ISSET((size_t)processors[i], set)) {
            return tsi_error_set(error, TESS_EINVAL,
                                 "session: processor %d is not available to this process",
                                 processors[i]);
        }
    }
    return TESS_OK;
}
