// SPDX-License-Identifier: Apache-2.0
//
// The disk of the embedded runtime. The threads of the spill take the lock and pump, as all others
// do, when something was written or read.

#include "engine/base/number.h"
#include "engine/base/saturate.h"
#include "engine/runtime/local.h"

static void
tell(void *context, const struct tsi_spill_request *request)
{
    struct tsi_worker_event event = tsi_worker_disk_event(
        request->is_write, request->request,
        request->is_write ? (void *)request->extent : request->buf, &request->error);
    tsi_local_worker_event(context, &event);
}

// Targets that were read back become work, before the worker's core can put them away again.
static void
deliver_awaited(struct tsi_local *local)
{
    const size_t count = local->awaited.count;
    local->awaited.count = 0;
    for (size_t i = 0; i < count; i++) {
        const tsi_key key = local->awaited.items[i];
        struct tsi_local_job *job = tsi_local_job(local, tsi_key_job(key));
        // What still has to wait goes to a place that was looked at.
        if (job != NULL && !tsi_local_deliver(local, job, tsi_key_task(key))) {
            tsi_local_fail_job(local, job, "compute: out of memory while gathering the result");
        }
    }
}

// On a thread of the spill.
static void
wake(void *context)
{
    struct tsi_local *local = context;
    pthread_mutex_lock(&local->lock);
    if (!local->closing) {
        tsi_spill_turn(local->spill);
        deliver_awaited(local);
    }
    tsi_local_pump_and_unlock(local);
}

bool
tsi_local_spill_open(struct tsi_local *local, const struct tess_session_options *options)
{
    static const struct tsi_spill_calls calls = {wake, tell};
    const int64_t limit = options->spill_limit_bytes;
    local->spill_bytes = limit < 0 ? 0 : limit == 0 ? UINT64_MAX : (uint64_t)limit;
    local->has_chosen_disk =
        options->spill_directory != NULL || tsi_slab_chosen_directory() != NULL;
    if (local->spill_bytes > 0) {
        local->spill = tsi_spill_new(options->spill_directory, local->spill_bytes, &calls, local);
    }
    return limit < 0 || local->spill != NULL;
}

// A disk or a limit that the user has chosen is trusted, because a file system for scratch space
// may compress its files or grow.
struct tsi_scratch_space
tsi_local_scratch(struct tsi_backend *backend)
{
    struct tsi_local *local = (struct tsi_local *)backend;
    pthread_mutex_lock(&local->lock);
    const struct tsi_volume volume = tsi_spill_volume(local->spill);
    tsi_local_unlock(local, TSI_LOCAL_LEAVES);
    const bool is_trusted =
        local->spill_bytes != UINT64_MAX || (local->has_chosen_disk && !volume.is_memory);
    const uint64_t most = is_trusted ? local->spill_bytes : volume.free_bytes;
    return (struct tsi_scratch_space){
        .free_bytes = tsi_number_smaller_u64(local->spill_bytes, volume.free_bytes),
        .capacity_bytes = tsi_saturate_add(local->memory_bytes, most),
        .is_memory = volume.is_memory};
}

void
tsi_local_spill_close(struct tsi_local *local)
{
    tsi_spill_free(local->spill);
    local->spill = NULL;
    if (local->worker != NULL) {
        tsi_worker_free_extents(local->worker, tsi_spill_forget, NULL);
    }
}

void
tsi_local_spill(struct tsi_local *local, const struct tsi_worker_action *action)
{
    struct tsi_buf *chunk = tsi_local_span_of(action->spill.handle);
    if (chunk != NULL) {
        tsi_spill_write(local->spill, action->spill.request, chunk);
    } else {
        struct tsi_spill_request request = {.request = action->spill.request, .is_write = true};
        tsi_error_set(&request.error, TESS_ENOMEM,
                      "out of memory for a chunk that is to be written");
        tell(local, &request);
    }
    tsi_buf_unref(chunk);
}
