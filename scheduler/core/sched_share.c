// SPDX-License-Identifier: Apache-2.0
//
// Declining never stops a job. The worker with room takes the tasks, and once that one is full or
// gone, nobody declines any more.

#include "scheduler/core/sched_share.h"

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "scheduler/core/sched_pickle.h"

enum {
    // This part of the memory stays free for the tasks of later jobs.
    FREE_PART = 8,
    // Tasks that take longer than this for each byte that they persist hardly notice spilling.
    CHEAP_BYTES_PER_US = 50,
};

// After this time, a full disk is tried again.
static const uint64_t disk_full_ns = UINT64_C(60000000000);

static bool
has_full_disk(const struct tsi_sched *sched, const struct tsi_sched_worker *worker)
{
    return sched->now_ns < worker->disk_full_until_ns;
}

static bool
has_space(const struct tsi_sched *sched, const struct tsi_sched_worker *worker, uint64_t bytes,
          bool counts_disk)
{
    const uint64_t memory = worker->memory_bytes - worker->memory_bytes / FREE_PART;
    const uint64_t disk = counts_disk ? tsi_sched_share_disk_bytes(sched, worker) : 0;
    // What is reserved for workspaces and inputs comes back.
    const uint64_t coming =
        tsi_number_smaller_u64(worker->reserved_bytes, worker->outstanding * bytes);
    return worker->held_bytes + coming + bytes <= tsi_saturate_add(memory, disk);
}

static bool
is_worth_memory(const struct tsi_sched_job *job)
{
    const uint64_t bytes = job->grain.kept_chunk_bytes;
    return bytes > 0 && job->work_us <= bytes / CHEAP_BYTES_PER_US * job->tasks_run;
}

bool
tsi_sched_share_is_full(struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                        const struct tsi_sched_job *job)
{
    const bool counts_disk = has_full_disk(sched, worker);
    const uint64_t bytes = job->grain.kept_chunk_bytes;
    if ((!counts_disk && (sched->are_all_full || !is_worth_memory(job))) ||
        has_space(sched, worker, bytes, counts_disk)) {
        return false;
    }
    for (size_t i = 0; i < sched->workers.count; i++) {
        const struct tsi_sched_worker *other = sched->workers.items[i];
        if (tsi_sched_worker_is_open(sched, other) && tsi_sched_pickle_admits(other, job) &&
            has_space(sched, other, bytes, counts_disk) &&
            (!counts_disk || !has_full_disk(sched, other))) {
            return true;
        }
    }
    sched->are_all_full = true;
    return false;
}

void
tsi_sched_share_decline(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                        const struct tsi_sched_job *job)
{
    worker->declined_job = job->id;
    sched->has_declined = true;
    tsi_sched_ready_free_own(sched, worker);
}

void
tsi_sched_share_review(struct tsi_sched *sched)
{
    const size_t count = sched->has_declined ? sched->workers.count : 0;
    sched->are_all_full = false;
    sched->has_declined = false;
    for (size_t i = 0; i < count; i++) {
        struct tsi_sched_worker *worker = sched->workers.items[i];
        if (worker->peer == TSI_PEER_NONE || worker->declined_job == TSI_JOB_NONE) {
            continue;
        }
        const struct tsi_sched_job *job = tsi_sched_job_find(sched, worker->declined_job);
        if (job != NULL && !tsi_sched_job_is_done(job) &&
            tsi_sched_share_is_full(sched, worker, job)) {
            sched->has_declined = true;
        } else {
            worker->declined_job = TSI_JOB_NONE;
        }
        tsi_sched_bits_set(sched->hungry.items, worker->slot);
    }
}

bool
tsi_sched_share_note_full_disk(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                               const struct tsi_sched_job *job)
{
    const uint64_t held = worker->held_bytes;
    worker->disk_full_bytes = held > worker->memory_bytes ? held - worker->memory_bytes : 0;
    worker->disk_full_until_ns = sched->now_ns + disk_full_ns;
    for (size_t i = 0; i < sched->workers.count; i++) {
        const struct tsi_sched_worker *other = sched->workers.items[i];
        if (other->peer != TSI_PEER_NONE && !other->draining &&
            tsi_sched_pickle_admits(other, job) && !has_full_disk(sched, other)) {
            return true;
        }
    }
    return false;
}
