// SPDX-License-Identifier: Apache-2.0
//
// A team of 64 threads runs tasks that consist of parallel loops. Every step runs once, idle
// members help in the order of ranks, the lowest failure is reported, and one member gets the
// alarm. A lost wake-up would hang.

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/clock.h"
#include "engine/base/team.h"

enum { THREADS = 64, ROUNDS = 24, STEPS = 20 };

static struct tsi_team *team;
static void (*task)(void);
static atomic_int pending;
static atomic_int alarms;
static atomic_bool closing;
static sem_t done;

static int
find_demand(void *, int)
{
    return closing ? THREADS : pending;
}

static void *
work(void *unused)
{
    tsi_team_join(team);
    while (!closing) {
        if (!tsi_team_wait(team)) {
            alarms++;
            sem_post(&done);
        }
        int left = pending;
        if (left > 0 && atomic_compare_exchange_strong(&pending, &left, left - 1)) {
            task();
            sem_post(&done);
        }
    }
    return unused;
}

static void
run_tasks(void (*function)(void), int count)
{
    task = function;
    pending = count;
    tsi_team_wake(team, 0);
    for (int i = 0; i < count; i++) {
        sem_wait(&done);
    }
}

static tess_status
count_call(void *counts, int64_t index, struct tsi_error *)
{
    ((int *)counts)[index]++;
    sched_yield();
    return TESS_OK;
}

static tess_status
count_row(void *counts, int64_t index, struct tsi_error *error)
{
    return tsi_team_for(index, count_call, (int *)counts + index * STEPS, error);
}

static void
nest_loops(void)
{
    int counts[STEPS * STEPS] = {0};
    const tess_status status = tsi_team_for(STEPS, count_row, counts, NULL);
    TSI_CHECK(status == TESS_OK);
    for (int i = 0; i < STEPS * STEPS; i++) {
        TSI_CHECK(counts[i] == (i % STEPS < i / STEPS));
    }
}

static tess_status
fail_some(void *, int64_t index, struct tsi_error *error)
{
    sched_yield();
    return index % 6 == 5 ? tsi_error_set(error, TESS_EIO, "step %d", (int)index) : TESS_OK;
}

static void
fail_loop(void)
{
    struct tsi_error error = {.status = TESS_OK};
    const tess_status status = tsi_team_for(STEPS, fail_some, NULL, &error);
    TSI_CHECK(status == TESS_EIO && strcmp(error.text, "step 5") == 0);
}

static tess_status
meet(void *barrier, int64_t, struct tsi_error *)
{
    pthread_barrier_wait(barrier);
    return TESS_OK;
}

// This ends only if all members help.
static void
gather_all(void)
{
    pthread_barrier_t barrier;
    pthread_barrier_init(&barrier, NULL, THREADS);
    (void)tsi_team_for(THREADS, meet, &barrier, NULL);
    pthread_barrier_destroy(&barrier);
}

struct ranking {
    pthread_barrier_t started;
    pthread_barrier_t helped;
    atomic_int tasks;
    int steps;
};

static struct ranking ranking;

// The owner waits in the first step, which leaves the second one to the helper.
static tess_status
check_rank(void *rank, int64_t index, struct tsi_error *)
{
    if (index == 0) {
        pthread_barrier_wait(&ranking.started);
    } else {
        ranking.steps++;
        TSI_CHECK(*(int *)rank == ranking.steps);
    }
    if (index == 0 || ranking.steps == THREADS - 1) {
        pthread_barrier_wait(&ranking.helped);
    }
    return TESS_OK;
}

// All members but one start loops of shuffled ranks. That one then becomes their only helper.
static void
rank_loops(void)
{
    int rank = ranking.tasks++ * 27 % THREADS;
    if (rank == 0) {
        pthread_barrier_wait(&ranking.started);
        return;
    }
    const uint64_t previous = tsi_team_set_rank((uint64_t)rank);
    TSI_CHECK(previous == 0);
    (void)tsi_team_for(2, check_rank, &rank, NULL);
    tsi_team_set_rank(previous);
}

int
main(void)
{
    pthread_t threads[THREADS];
    sem_init(&done, 0, 0);
    pthread_barrier_init(&ranking.started, NULL, THREADS);
    pthread_barrier_init(&ranking.helped, NULL, THREADS);
    team = tsi_team_new(THREADS, find_demand, NULL);
    for (int i = 0; i < THREADS; i++) {
        if (team == NULL || pthread_create(&threads[i], NULL, work, NULL) != 0) {
            return EXIT_FAILURE;
        }
    }
    nest_loops(); // outside a team
    fail_loop();
    for (int round = 0; round < ROUNDS; round++) {
        run_tasks(nest_loops, 1 + round % 3);
        run_tasks(fail_loop, 1 + 3 * round);
        run_tasks(gather_all, 1);
        ranking.steps = 0;
        run_tasks(rank_loops, THREADS);
        tsi_team_set_alarm(team, tsi_clock_ns() + (uint64_t)(round % 2) * TSI_MILLISECOND);
        tsi_team_wake(team, 0);
        sem_wait(&done);
    }
    closing = true;
    tsi_team_wake(team, 0);
    for (int i = 0; i < THREADS; i++) {
        pthread_join(threads[i], NULL);
    }
    tsi_team_free(team);
    return alarms == ROUNDS ? EXIT_SUCCESS : EXIT_FAILURE;
}
