// SPDX-License-Identifier: Apache-2.0
//
// The daemon's records of jobs. Each large result of a Python call is a job, so there may be many
// thousands, and they are found through maps.

#include "engine/base/memory.h"
#include "scheduler/daemon/loop.h"

static struct tsi_daemon_job *
find(const struct tsi_map *map, uint64_t key)
{
    const uint64_t *found = tsi_map_get(map, key);
    return found != NULL ? (struct tsi_daemon_job *)(uintptr_t)*found : NULL;
}

struct tsi_daemon_job *
tsi_jobs_by_token(const struct tsi_loop *loop, uint64_t token)
{
    return find(&loop->jobs_by_token, token);
}

struct tsi_daemon_job *
tsi_jobs_by_number(const struct tsi_loop *loop, uint32_t number)
{
    return find(&loop->jobs_by_number, number);
}

// Short jobs are near the end of the list.
void
tsi_jobs_free(struct tsi_loop *loop, struct tsi_daemon_job *job)
{
    for (size_t i = loop->jobs.count; i-- > 0;) {
        if (loop->jobs.items[i] == job) {
            loop->jobs.items[i] = tsi_vec_last(&loop->jobs);
            loop->jobs.count--;
            break;
        }
    }
    tsi_map_remove(&loop->jobs_by_token, job->token);
    tsi_map_remove(&loop->jobs_by_number, job->number);
    tsi_shared_unlist(job);
    tsi_program_free(job->program);
    tsi_vec_fini(&job->taken);
    tsi_vec_fini(&job->borrowers);
    tsi_free(job->bytes);
    tsi_free(job->end_text);
    tsi_free(job);
}

bool
tsi_jobs_add(struct tsi_loop *loop, struct tsi_daemon_job *job)
{
    const bool is_added = tsi_vec_push(&loop->jobs, job) &&
                          tsi_map_put(&loop->jobs_by_token, job->token, (uintptr_t)job) &&
                          tsi_map_put(&loop->jobs_by_number, job->number, (uintptr_t)job);
    if (!is_added) {
        tsi_jobs_free(loop, job);
    }
    return is_added;
}

void
tsi_jobs_fini(struct tsi_loop *loop)
{
    while (loop->jobs.count > 0) {
        tsi_jobs_free(loop, tsi_vec_last(&loop->jobs));
    }
    tsi_vec_fini(&loop->jobs);
    tsi_map_fini(&loop->jobs_by_token);
    tsi_map_fini(&loop->jobs_by_number);
}
