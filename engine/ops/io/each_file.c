// SPDX-License-Identifier: Apache-2.0
//
// The threads take the files in order, so the failure that is reported does not depend on timing.

#include "engine/ops/io/each_file.h"

#include <stdatomic.h>

#include "engine/base/affinity.h"
#include "engine/base/clock.h"
#include "engine/base/machine.h"
#include "engine/base/thread.h"
#include "engine/graph/session.h"

#define WATCH_NS (100 * TSI_MILLISECOND)

// A thread pays for itself from about this many files on.
enum { FILES_PER_THREAD = 4, THREADS_MAX = 32 };

struct work {
    tsi_each_file_step *step;
    void *context;
    _Atomic int64_t next;
    _Atomic int64_t end;  // it falls to the first file that has failed
    pthread_mutex_t lock; // of `error`, and of changes of `end`
    struct tsi_error error;
};

static void
end_at(struct work *work, int64_t index, const struct tsi_error *error)
{
    pthread_mutex_lock(&work->lock);
    if (index < work->end) {
        work->end = index;
        work->error = *error;
    }
    pthread_mutex_unlock(&work->lock);
}

// Returns false if no file is left.
static bool
take_file(struct work *work)
{
    const int64_t index = work->next++;
    struct tsi_error error;
    if (index >= work->end) {
        return false;
    }
    if (work->step(work->context, index, &error) != TESS_OK) {
        end_at(work, index, &error);
    }
    return true;
}

static void *
take_files(void *work)
{
    while (take_file(work)) {
    }
    return NULL;
}

static void
take_files_and_watch(struct work *work, const tess_session *session)
{
    const uint64_t start_ns = tsi_clock_ns();
    for (uint64_t next_ns = start_ns + WATCH_NS; take_file(work);) {
        const uint64_t now_ns = tsi_clock_ns();
        if (session->watch == NULL || now_ns < next_ns) {
            continue;
        }
        next_ns = now_ns + WATCH_NS;
        const tess_progress progress = {.tasks_total = 1, .elapsed_ns = now_ns - start_ns};
        if (session->watch(session->watch_user, &progress) == 0) {
            struct tsi_error error;
            tsi_error_set(&error, TESS_ECANCELLED, "reading the files was cancelled");
            end_at(work, -1, &error);
        }
    }
}

static tess_status
run_threads(int64_t thread_count, const tess_session *session, int64_t count,
            tsi_each_file_step *step, void *context, struct tsi_error *error)
{
    struct work work = {step, context, .end = count, .lock = PTHREAD_MUTEX_INITIALIZER};
    pthread_t helpers[THREADS_MAX];
    int helper_count = 0;
    for (int64_t i = 2; i <= thread_count && i <= THREADS_MAX; i++) {
        const bool has_started = tsi_thread_start(&helpers[helper_count], take_files, &work) == 0;
        helper_count += has_started;
    }
    take_files_and_watch(&work, session);
    while (helper_count > 0) {
        pthread_join(helpers[--helper_count], NULL);
    }
    pthread_mutex_destroy(&work.lock);
    return work.end < count ? tsi_error_copy(error, &work.error) : TESS_OK;
}

tess_status
tsi_each_file(const tess_session *session, int64_t count, tsi_each_file_step *step, void *context,
              struct tsi_error *error)
{
    const int64_t useful = count / FILES_PER_THREAD;
    tsi_affinity_choose(&session->processors);
    const int processors = useful > 1 ? tsi_machine_processors() : 1;
    const tess_status status = run_threads(useful < processors ? useful : processors, session,
                                           count, step, context, error);
    tsi_affinity_choose(NULL);
    return status;
}

tess_status
tsi_each_file_on_server(const tess_session *session, int64_t count, tsi_each_file_step *step,
                        void *context, struct tsi_error *error)
{
    return run_threads(count, session, count, step, context, error);
}
