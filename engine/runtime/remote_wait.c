// SPDX-License-Identifier: Apache-2.0
//
// Waiting for workers. The count is the one that the session plans with, so the next compute knows
// the workers for which the caller has waited.

#include <inttypes.h>
#include <stdio.h>

#include "engine/base/clock.h"
#include "engine/base/saturate.h"
#include "engine/base/thread.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/remote.h"

#define CALL "wait_for_workers"

void
tsi_remote_set_lost(struct tsi_remote *remote, bool is_lost)
{
    remote->lost = is_lost;
    pthread_mutex_lock(&remote->lock);
    remote->is_gone = is_lost;
    pthread_cond_broadcast(&remote->settled_cond);
    pthread_mutex_unlock(&remote->lock);
}

static tess_status
wait_in_cluster(struct tess_session *session, uint32_t count, int64_t timeout_ms)
{
    struct tsi_remote *remote = (struct tsi_remote *)session->backend;
    (void)session->backend->crew(session->backend); // waits for the news of those already there
    const uint64_t until_ns = tsi_saturate_add(
        tsi_clock_ns(), tsi_saturate_multiply((uint64_t)timeout_ms, TSI_MILLISECOND));
    bool has_time = true;
    pthread_mutex_lock(&remote->lock);
    while (remote->workers < count && !remote->is_gone && has_time) {
        if (timeout_ms < 0) {
            pthread_cond_wait(&remote->settled_cond, &remote->lock);
        } else {
            has_time = tsi_thread_wait_until(&remote->settled_cond, &remote->lock, until_ns);
        }
    }
    const uint32_t joined = remote->workers;
    const bool is_gone = remote->is_gone;
    pthread_mutex_unlock(&remote->lock);
    if (is_gone) {
        return tsi_compute_fail(session, TESS_ECONNECT, CALL, "the scheduler is gone");
    }
    char text[128];
    snprintf(text, sizeof text, "only %" PRIu32 " of %" PRIu32 " workers joined in %" PRId64 " ms",
             joined, count, timeout_ms);
    return joined >= count ? TESS_OK : tsi_compute_fail(session, TESS_ETIMEOUT, CALL, text);
}

tess_status(tess_session_wait_for_workers)(tess_session *session, int count, int64_t timeout_ms)
{
    if (tess_session_status(session) != TESS_OK) {
        return tess_session_status(session);
    }
    if (count < 1) {
        return tsi_compute_fail(session, TESS_EINVAL, CALL, "the count must be at least 1");
    }
    if (session->is_local && count > 1) {
        return tsi_compute_fail(session, TESS_EINVAL, CALL,
                                "an embedded session is its own only worker; set TESSERA_SCHEDULER "
                                "or use `tessera launch`");
    }
    return session->is_local ? TESS_OK : wait_in_cluster(session, (uint32_t)count, timeout_ms);
}
