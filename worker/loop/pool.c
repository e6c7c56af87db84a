// SPDX-License-Identifier: Apache-2.0
//
// Threads take runs from a ring and gather their ends; the lock is only for handing those over.
// The loop is woken when a thread has gathered enough, when that took long enough, or
// when there is nothing left to execute; so a burst of small tasks costs few wake-ups, and the loop
// reports them in few messages. A short task alone, when all threads sleep, is executed by the loop
// itself: that saves two switches between threads, which take longer than it does.
//
// A thread that begins a task which may block *exposes* the ends that it has gathered. The loop may
// then take them, so that they need not wait for that task.

#include "worker/loop/pool.h"

#include <pthread.h>
#include <string.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/number.h"
#include "engine/base/pages.h"
#include "engine/base/team.h"
#include "engine/base/thread.h"
#include "engine/exec/threads/waiters.h"

// What the loop executes itself may take so long, as expected; and when it took longer than the
// second, it leaves that to the threads for a while.
#define HERE_NS 20000
#define HERE_TOOK_NS_MAX 200000
#define HERE_PAUSE_NS (100 * TSI_MILLISECOND)

struct thread {
    struct tsi_pool *pool;
    pthread_t handle;
    const uint32_t *gathered;
    atomic_size_t exposed; // how many of them; whoever exchanges it for 0 has them
};

struct tsi_pool {
    struct tsi_attempts attempts;
    struct tsi_waiters *waiters;
    uint64_t started_ns;   // the loop's: expected time of what was started and nobody was woken for
    uint64_t here_from_ns; // likewise: the loop executes nothing before
    struct thread threads[TSI_THREADS_MAX];
    int thread_count;
    int fd;
    void (*rest)(void);
    const struct tsi_interpreter *interpreter;
    atomic_int lacking_turns;
    atomic_bool gives_up[TSI_ATTEMPT_SLOTS];
    atomic_bool may_finish[TSI_ATTEMPT_SLOTS];
    atomic_bool has_more;
    atomic_bool closing;
    _Atomic(uint64_t) unread; // writes to `fd`, also those under way, that the loop has not read
    struct tsi_team *team;

    pthread_mutex_t lock; // of all that follows
    uint32_t ended[TSI_ATTEMPT_SLOTS];
    size_t ended_count;
    bool woken; // the loop has been told of what is in `ended`
};

static void
add_ended(struct tsi_pool *pool, const struct tsi_attempt_batch *batch)
{
    memcpy(pool->ended + pool->ended_count, batch->runs, batch->count * sizeof batch->runs[0]);
    pool->ended_count += batch->count;
}

// Releases the lock, and wakes the loop unless that has been done for the runs in `ended`.
static void
unlock_and_tell(struct tsi_pool *pool)
{
    const bool tells = pool->ended_count > 0 && !pool->woken;
    pool->woken = pool->woken || tells;
    pool->unread += tells ? 1 : 0;
    pthread_mutex_unlock(&pool->lock);
    if (tells) {
        (void)!write(pool->fd, &(uint64_t){1}, sizeof(uint64_t));
    }
}

// This precedes a report, so a client that has its result finds the tasks' files closed.
static void
rest_if_done(struct tsi_pool *pool)
{
    if (pool->rest != NULL && !pool->has_more && tsi_ring_count(&pool->attempts.ring) == 0 &&
        pool->attempts.waiting_count == 0) {
        pool->rest();
    }
}

static void
report_waiting(void *context, uint32_t run)
{
    struct tsi_pool *pool = context;
    rest_if_done(pool);
    pthread_mutex_lock(&pool->lock);
    pool->ended[pool->ended_count++] = run;
    unlock_and_tell(pool);
}

static void
execute(struct tsi_pool *pool, struct tsi_attempt_batch *batch, uint32_t run)
{
    struct tsi_attempt_slot *slot = &pool->attempts.slots[run];
    if (pool->interpreter == NULL || slot->mark == NULL) {
        tsi_attempt_batch_execute(batch, &pool->attempts, run);
        return;
    }
    pool->lacking_turns++;
    pool->interpreter->begin_turn(&pool->gives_up[run], &pool->may_finish[run]);
    pool->lacking_turns--;
    if (pool->gives_up[run] && !slot->cancelled) {
        slot->output = NULL;
        slot->error.status = TESS_RUNNING;
        slot->error.text[0] = '\0';
        batch->runs[batch->count++] = run;
    } else {
        tsi_attempt_batch_execute(batch, &pool->attempts, run);
    }
    pool->interpreter->end_turn();
}

static void
execute_exposed(struct thread *thread, struct tsi_attempt_batch *batch, uint32_t run)
{
    struct tsi_pool *pool = thread->pool;
    const size_t count = batch->count;
    tsi_attempt_batch_end(batch, &pool->attempts);
    thread->gathered = batch->runs;
    thread->exposed = count;
    execute(pool, batch, run);
    if (atomic_exchange(&thread->exposed, 0) == 0) {
        pthread_mutex_lock(&pool->lock); // the loop may still be reading them
        batch->runs[0] = run;
        batch->count -= count;
        batch->timed -= count;
        pthread_mutex_unlock(&pool->lock);
    }
}

// Executes the next task. `thread` is NULL for the loop.
static bool
run_next(struct tsi_pool *pool, struct thread *thread, struct tsi_attempt_batch *batch)
{
    uint32_t run = 0;
    if (!tsi_attempt_batch_take(batch, &pool->attempts, &run)) {
        return false;
    }
    if (pool->attempts.slots[run].may_block && thread != NULL && batch->count > 0) {
        execute_exposed(thread, batch, run);
    } else {
        execute(pool, batch, run);
    }
    return true;
}

// Executes tasks, without the lock, and hands their ends over.
static void
run_some(struct tsi_pool *pool, struct thread *thread)
{
    struct tsi_attempt_batch batch;
    tsi_discards_free(&pool->attempts.discards);
    tsi_attempt_batch_begin(&batch);
    // Somebody who has nothing to do may get something when the loop hears of an end.
    while (run_next(pool, thread, &batch) && !tsi_team_is_waiting(pool->team)) {
    }
    tsi_attempt_batch_end(&batch, &pool->attempts);
    if (batch.count > 0) {
        rest_if_done(pool);
        pthread_mutex_lock(&pool->lock);
        add_ended(pool, &batch);
        unlock_and_tell(pool);
    }
}

static int
find_demand(void *context, int)
{
    const struct tsi_pool *pool = context;
    return pool->closing ? TSI_THREADS_MAX
                         : (int)tsi_number_larger(tsi_ring_count(&pool->attempts.ring),
                                                  tsi_discards_demand(&pool->attempts.discards));
}

static void *
run_tasks(void *argument)
{
    struct thread *thread = argument;
    struct tsi_pool *pool = thread->pool;
    tsi_pages_may_wait();
    tsi_team_join(pool->team);
    while (!pool->closing) {
        if (find_demand(pool, 0) > 0) {
            run_some(pool, thread);
        } else {
            (void)tsi_team_wait(pool->team);
        }
    }
    return NULL;
}

static bool
add_thread(struct tsi_pool *pool)
{
    struct thread *thread = &pool->threads[pool->thread_count];
    thread->pool = pool;
    return tsi_thread_create(&thread->handle, run_tasks, thread) == 0;
}

struct tsi_pool *
tsi_pool_new(int threads, struct tsi_files *files, void (*rest)(void),
             const struct tsi_interpreter *interpreter)
{
    struct tsi_pool *pool = tsi_calloc(1, sizeof *pool);
    if (pool == NULL) {
        return NULL;
    }
    pthread_mutex_init(&pool->lock, NULL);
    tsi_attempts_init(&pool->attempts, files);
    pool->team = tsi_team_new(threads, find_demand, pool);
    pool->rest = rest;
    pool->interpreter = interpreter;
    pool->fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    pool->waiters =
        tsi_waiters_new(&pool->attempts, threads, tsi_pages_may_wait, report_waiting, pool);
    while (pool->fd >= 0 && pool->waiters != NULL && pool->team != NULL &&
           pool->thread_count < threads && add_thread(pool)) {
        pool->thread_count++;
    }
    if (pool->thread_count < threads) {
        tsi_pool_free(pool);
        return NULL;
    }
    return pool;
}

void
tsi_pool_free(struct tsi_pool *pool)
{
    if (pool == NULL) {
        return;
    }
    tsi_attempts_cancel(&pool->attempts);
    for (uint32_t run = 0; run < TSI_ATTEMPT_SLOTS; run++) {
        tsi_pool_give_up(pool, run);
    }
    pool->closing = true;
    if (pool->team != NULL) {
        tsi_team_wake(pool->team, 0);
    }
    for (int i = 0; i < pool->thread_count; i++) {
        pthread_join(pool->threads[i].handle, NULL);
    }
    tsi_waiters_free(pool->waiters);
    for (size_t i = 0; i < pool->ended_count; i++) {
        tsi_buf_unref(pool->attempts.slots[pool->ended[i]].output);
    }
    tsi_attempts_fini(&pool->attempts);
    if (pool->fd >= 0) {
        close(pool->fd);
    }
    tsi_team_free(pool->team);
    pthread_mutex_destroy(&pool->lock);
    tsi_free(pool);
}

struct tsi_attempts *
tsi_pool_attempts(struct tsi_pool *pool)
{
    return &pool->attempts;
}

void
tsi_pool_start(struct tsi_pool *pool, uint32_t run, uint64_t cost_ns)
{
    const uint64_t room = UINT64_MAX - pool->started_ns;
    pool->started_ns += cost_ns < room ? cost_ns : room;
    atomic_store_explicit(&pool->gives_up[run], pool->attempts.slots[run].cancelled,
                          memory_order_relaxed);
    atomic_store_explicit(&pool->may_finish[run], false, memory_order_relaxed);
    tsi_attempts_start(&pool->attempts, run);
}

void
tsi_pool_start_waiting(struct tsi_pool *pool, uint32_t run)
{
    if (!tsi_waiters_start(pool->waiters, run)) {
        tsi_pool_start(pool, run, UINT64_MAX);
    }
}

bool
tsi_pool_run_here(struct tsi_pool *pool)
{
    struct tsi_attempt_batch batch;
    if (tsi_ring_count(&pool->attempts.ring) == 0 || pool->started_ns > HERE_NS ||
        pool->attempts.waiting_count > 0 || tsi_team_idle(pool->team) < pool->thread_count) {
        return false;
    }
    tsi_attempt_batch_begin(&batch);
    if (batch.first_ns < pool->here_from_ns) {
        return false;
    }
    while (run_next(pool, NULL, &batch)) {
    }
    tsi_attempt_batch_end(&batch, &pool->attempts);
    if (batch.last_ns - batch.first_ns > HERE_TOOK_NS_MAX) {
        pool->here_from_ns = batch.last_ns + HERE_PAUSE_NS;
    }
    pthread_mutex_lock(&pool->lock);
    add_ended(pool, &batch);
    pthread_mutex_unlock(&pool->lock);
    return batch.count > 0;
}

void
tsi_pool_wake(struct tsi_pool *pool, bool has_more)
{
    atomic_store_explicit(&pool->has_more, has_more, memory_order_relaxed);
    pool->started_ns = 0;
    tsi_discards_publish(&pool->attempts.discards);
    // Busy threads may not come to the chunks for a long time.
    if (tsi_team_idle(pool->team) == 0) {
        tsi_discards_free(&pool->attempts.discards);
    }
    if (find_demand(pool, 0) > 0) {
        tsi_team_wake(pool->team, 0);
    }
}

size_t
tsi_pool_ended(struct tsi_pool *pool, uint32_t runs[TSI_ATTEMPT_SLOTS])
{
    uint64_t wakes = 0;
    if (pool->unread > 0 && read(pool->fd, &wakes, sizeof wakes) > 0) {
        pool->unread -= wakes;
    }
    pthread_mutex_lock(&pool->lock);
    pool->woken = false;
    const size_t count = pool->ended_count;
    memcpy(runs, pool->ended, count * sizeof runs[0]);
    pool->ended_count = 0;
    pthread_mutex_unlock(&pool->lock);
    return count;
}

void
tsi_pool_take_exposed(struct tsi_pool *pool)
{
    pthread_mutex_lock(&pool->lock);
    for (int i = 0; i < pool->thread_count; i++) {
        const size_t count = atomic_exchange(&pool->threads[i].exposed, 0);
        if (count > 0) {
            memcpy(pool->ended + pool->ended_count, pool->threads[i].gathered,
                   count * sizeof *pool->ended);
            pool->ended_count += count;
        }
    }
    unlock_and_tell(pool);
}

size_t
tsi_pool_recall(struct tsi_pool *pool, uint32_t runs[TSI_ATTEMPT_SLOTS])
{
    size_t count = 0;
    while (count < TSI_ATTEMPT_SLOTS && tsi_ring_take(&pool->attempts.ring, &runs[count])) {
        count++;
    }
    return count;
}

void
tsi_pool_give_up(struct tsi_pool *pool, uint32_t run)
{
    pool->gives_up[run] = true;
}

atomic_bool *
tsi_pool_may_finish(struct tsi_pool *pool, uint32_t run)
{
    return &pool->may_finish[run];
}

bool
tsi_pool_lacks_turn(const struct tsi_pool *pool)
{
    return pool->lacking_turns > 0;
}

int
tsi_pool_fd(const struct tsi_pool *pool)
{
    return pool->fd;
}
