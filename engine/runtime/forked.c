// SPDX-License-Identifier: Apache-2.0
//
// Threads of the parent may have been anywhere when it forked, and may have held any lock. So the
// locks that all sessions share are taken before the fork and given back on both sides. What
// belongs to one session is not touched in the child, nor freed: it is only made to answer. Its
// memory is the parent's as long as nobody writes to it.

#include "engine/runtime/forked.h"

#include <pthread.h>

#include "engine/base/blocks.h"
#include "engine/base/busy.h"
#include "engine/base/cache.h"
#include "engine/base/origin.h"
#include "engine/base/pages.h"
#include "engine/base/segments.h"
#include "engine/base/team.h"
#include "engine/base/vec.h"
#include "engine/kernel/blas_room.h"
#include "engine/kernel/blas_threads.h"
#include "engine/kernel/kernel.h"
#include "engine/net/lender.h"
#include "engine/runtime/future.h"
#include "engine/runtime/shared_memory.h"
#include "engine/storage/npy/guard.h"

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
static TSI_VEC(struct tess_session *) sessions;
static pthread_once_t once = PTHREAD_ONCE_INIT;

static const char message[] = "the session was opened before this process was forked, and stays "
                              "with the parent; open a new one";

// In the order in which one is called with the lock of another.
static void
before_fork(void)
{
    (void)tsi_kernel(); // by now, so that no other thread is just filling its table
    pthread_mutex_lock(&mutex);
    tsi_shared_memory_fork(TSI_FORK_BEFORE);
    tsi_guard_fork(TSI_FORK_BEFORE);
    tsi_lender_fork(TSI_FORK_BEFORE);
    tsi_blas_room_fork(TSI_FORK_BEFORE);
    tsi_blas_threads_fork(TSI_FORK_BEFORE);
    tsi_blocks_fork(TSI_FORK_BEFORE);
    tsi_pages_fork(TSI_FORK_BEFORE);
    tsi_cache_fork(TSI_FORK_BEFORE);
    tsi_segments_fork(TSI_FORK_BEFORE);
    tsi_origin_fork(TSI_FORK_BEFORE);
}

static void
end_fork(enum tsi_fork side)
{
    tsi_origin_fork(side);
    tsi_segments_fork(side);
    tsi_cache_fork(side);
    tsi_pages_fork(side);
    tsi_blocks_fork(side);
    tsi_blas_threads_fork(side);
    tsi_blas_room_fork(side);
    tsi_lender_fork(side);
    tsi_guard_fork(side);
    tsi_shared_memory_fork(side);
    pthread_mutex_unlock(&mutex);
}

static void
in_parent(void)
{
    end_fork(TSI_FORK_PARENT);
}

// Nobody will end the future, and its lock may have been held.
static void
end_future(struct tess_future *future)
{
    pthread_mutex_init(&future->lock, NULL);
    pthread_cond_init(&future->ended_cond, NULL);
    future->backend = NULL;
    future->foreign_count = 0;
    if (!future->ended) {
        future->reported = true;
        future->status = TESS_ECLOSED;
        future->ended = true;
        tsi_error_set(&future->error, TESS_ECLOSED, "%s", message);
    }
}

static void
in_child(void)
{
    for (size_t i = 0; i < sessions.count; i++) {
        struct tess_session *session = sessions.items[i];
        session->status = TESS_ECLOSED;
        session->error = message;
        session->backend = NULL;
        session->forget = NULL;
        session->forget_part = NULL;
        session->read_kept = NULL;
        for (struct tess_future *future = session->futures; future != NULL; future = future->next) {
            end_future(future);
        }
    }
    sessions.count = 0;
    tsi_busy_forget_others();
    tsi_team_join(NULL);
    end_fork(TSI_FORK_CHILD);
}

static void
watch_forks(void)
{
    // Without memory for it, children hang with the sessions that they find, as they would have.
    (void)pthread_atfork(before_fork, in_parent, in_child);
}

void
tsi_forked_prepare(void)
{
    pthread_once(&once, watch_forks);
}

bool
tsi_forked_watch(struct tess_session *session)
{
    tsi_forked_prepare();
    pthread_mutex_lock(&mutex);
    const bool ok = tsi_vec_push(&sessions, session);
    pthread_mutex_unlock(&mutex);
    return ok;
}

void
tsi_forked_unwatch(const struct tess_session *session)
{
    pthread_mutex_lock(&mutex);
    for (size_t i = 0; i < sessions.count; i++) {
        if (sessions.items[i] == session) {
            sessions.items[i] = tsi_vec_last(&sessions);
            sessions.count--;
            break;
        }
    }
    if (sessions.count == 0) {
        tsi_vec_fini(&sessions);
    }
    pthread_mutex_unlock(&mutex);
}
