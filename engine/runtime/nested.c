// SPDX-License-Identifier: Apache-2.0
//
// What a task needs to compute an expression of its own session elsewhere: to find the persisted
// arrays in it, and to read their chunks. All of it may happen while the session's thread waits in
// the middle of a call, so nothing here makes or frees a node, or runs a task.

#include "engine/base/buf.h"
#include "engine/base/map.h"
#include "engine/base/vec.h"
#include "engine/graph/lifetime/owner.h"
#include "engine/graph/loops/history.h"
#include "engine/graph/session.h"
#include "engine/runtime/backend.h"
#include "tessera/expression.h"

enum { SPARE_PART_LEAST = 16, SPARE_PART_MOST = 4 };

void
tess_session_on_wait(tess_session *session, void (*pause)(void *user, int is_waiting), void *user)
{
    if (tess_session_status(session) == TESS_OK) {
        session->pause = pause;
        session->pause_user = user;
    }
}

int
tess_session_has_thread(const tess_session *session)
{
    const struct tsi_backend *backend = session != NULL ? session->backend : NULL;
    return backend != NULL && backend->has_thread != NULL && backend->has_thread(backend);
}

// The upper bound leaves room for chunks that are still to come. The lower one serves computes
// whose memory is full of persisted chunks.
int64_t
tess_session_spare_bytes(const tess_session *session)
{
    struct tsi_backend *backend = session != NULL ? session->backend : NULL;
    if (backend == NULL || !backend->is_local) {
        return INT64_MAX;
    }
    const uint64_t limit = backend->crew(backend).memory_bytes;
    const uint64_t used = tsi_buf_bytes_now() + tsi_buf_bytes_beside();
    const uint64_t least = limit / SPARE_PART_LEAST;
    const uint64_t left = used < limit - least ? limit - used : least;
    return (int64_t)(left < limit / SPARE_PART_MOST ? left : limit / SPARE_PART_MOST);
}

// A cut that cannot be computed again counts as persisted.
static bool
has_chunks(const struct tess_array *x)
{
    return (x->kept && tsi_dtype_is_real((int)x->dtype)) ||
           (x->is_cached && !x->cut.history->is_complete);
}

tess_status
tess_visit_persisted(tess_array *x, void (*visit)(void *context, tess_array *persisted),
                     void *context)
{
    const tess_status status = visit != NULL ? tess_array_status(x) : TESS_EINVAL;
    if (status != TESS_OK) {
        return status;
    }
    struct tsi_map seen = {0};
    TSI_VEC(struct tess_array *) waiting = {0};
    bool has_memory = tsi_vec_push(&waiting, x);
    while (has_memory && waiting.count > 0) {
        struct tess_array *node = tsi_vec_pop(&waiting);
        if (has_chunks(node)) {
            tsi_owner_hold(node);
            visit(context, node);
            continue;
        }
        for (int i = 0; has_memory && i < node->operand_count; i++) {
            const uint64_t key = (uint64_t)(uintptr_t)node->operand[i];
            has_memory = tsi_map_get(&seen, key) != NULL ||
                         (tsi_map_put(&seen, key, 0) && tsi_vec_push(&waiting, node->operand[i]));
        }
    }
    tsi_vec_fini(&waiting);
    tsi_map_fini(&seen);
    return has_memory ? TESS_OK : TESS_ENOMEM;
}

tess_status
tess_chunk_pin(tess_array *x, int64_t chunk, tess_pinned_chunk *pinned)
{
    struct tsi_backend *backend = tess_array_status(x) == TESS_OK ? x->session->backend : NULL;
    if (backend == NULL || backend->pin == NULL || pinned == NULL || !has_chunks(x) || chunk < 0 ||
        chunk >= tsi_grid_chunk_count(&x->grid)) {
        return TESS_EINVAL;
    }
    struct tsi_buf *buf = NULL;
    const tess_status status =
        backend->pin(backend, x->kept_job, x->kept_base + (uint32_t)chunk, &buf);
    if (status == TESS_OK) {
        *pinned = (tess_pinned_chunk){buf->data, buf->bytes, buf};
    }
    return status;
}

void
tess_chunk_unpin(tess_pinned_chunk *pinned)
{
    if (pinned != NULL) {
        tsi_buf_unref(pinned->handle);
        *pinned = (tess_pinned_chunk){0};
    }
}
