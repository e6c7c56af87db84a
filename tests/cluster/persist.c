// SPDX-License-Identifier: Apache-2.0
//
// Persisted arrays survive the only worker of a cluster: in long loops, from memory that is gone,
// from the client's disk, without room for checkpoints, and together with the scheduler.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/runtime/checkpoint.h"
#include "engine/runtime/stash.h"
#include "tests/support/processes.h"

enum { COUNT = 1000 };

static struct test_cluster cluster;
static char journal[TEST_PATH_MAX];
static const char *const flags[] = {"--journal", journal, NULL};

static void
replace_worker(void)
{
    test_worker_kill(&cluster, cluster.worker_count - 1);
    cluster.worker_count--;
    test_worker_start(&cluster, 1, NULL);
}

static void
expect_sum(tess_array *x, double wanted)
{
    double sum = 0;
    tess_array *total = tess_sum(x, TESS_AXES_ALL);
    const tess_status status = tess_compute(total, &sum, sizeof sum);
    test_check(status == TESS_OK, "%s", tess_session_error(tess_array_session(x)));
    test_check(sum == wanted, "the sum is %.17g, not %.17g", sum, wanted);
    tess_array_free(total);
}

static void
persist(tess_array *const *arrays, int count)
{
    const tess_status status = tess_persist_many(arrays, count);
    test_check(status == TESS_OK, "%s", tess_session_error(tess_array_session(arrays[0])));
}

// u, v = v + 1, u + memory, where the memory is overwritten in every step.
static void
run_steps(tess_array *state[2], double values[2], int steps, bool are_together)
{
    static double memory[COUNT];
    tess_session *session = tess_array_session(state[0]);
    for (int step = 0; step < steps; step++) {
        for (int i = 0; i < COUNT; i++) {
            memory[i] = step % 7;
        }
        tess_scope_begin(session);
        tess_array *next[2] = {
            tess_add(state[1], tess_scalar(session, 1)),
            tess_add(state[0], tess_from_memory(session, memory, TESS_F64, TESS_SHAPE(COUNT), NULL,
                                                TESS_CHUNKS(COUNT / 4)))};
        persist(next, are_together ? 2 : 1);
        persist(next + 1, 1);
        tess_scope_keep(next[0]);
        tess_scope_keep(next[1]);
        tess_scope_end(session);
        const double first = values[0];
        values[0] = values[1] + 1;
        values[1] = first + step % 7;
        for (int i = 0; i < 2; i++) {
            tess_array_free(state[i]);
            state[i] = next[i];
        }
    }
    memset(memory, 0xFF, sizeof memory);
}

static void
loop_survives(bool are_together)
{
    tess_session *session = test_session(&cluster);
    double values[2] = {0, 1};
    tess_array *state[2] = {
        tess_zeros(session, TESS_SHAPE(COUNT), TESS_CHUNKS(COUNT / 4), TESS_F64),
        tess_ones(session, TESS_SHAPE(COUNT), TESS_CHUNKS(COUNT / 4), TESS_F64)};
    // Just before a checkpoint, just after one, and anywhere.
    const int steps[] = {TSI_CHECKPOINT_DEPTH, 1, 2 * TSI_CHECKPOINT_DEPTH + 50};
    for (int i = 0; i < 3; i++) {
        run_steps(state, values, steps[i], are_together);
        replace_worker();
    }
    expect_sum(state[0], values[0] * COUNT);
    run_steps(state, values, 40, are_together);
    test_scheduler_kill(&cluster);
    test_scheduler_start(&cluster, flags);
    expect_sum(state[1], values[1] * COUNT);
    replace_worker();
    run_steps(state, values, 3, are_together);
    expect_sum(state[0], values[0] * COUNT);
    expect_sum(state[1], values[1] * COUNT);
    tess_session_close(session);
}

// An array of more bytes than stashes have in memory, made of memory that is freed.
static tess_array *
persist_large(tess_session *session, double *sum)
{
    const int64_t count = (int64_t)(TSI_STASH_MEMORY_BYTES / sizeof(double)) + 1000;
    double *memory = malloc((size_t)count * sizeof *memory);
    test_check(memory != NULL, "out of memory");
    *sum = 0;
    for (int64_t i = 0; i < count; i++) {
        memory[i] = (double)(i % 1009);
        *sum += memory[i];
    }
    tess_array *x = tess_from_memory(session, memory, TESS_F64, TESS_SHAPE(count), NULL,
                                     TESS_CHUNKS(count - 10));
    persist(&x, 1);
    free(memory);
    return x;
}

static void
freed_memory_comes_from_the_disk(void)
{
    double sum = 0;
    tess_session *session = test_session(&cluster);
    tess_array *x = persist_large(session, &sum);
    replace_worker();
    expect_sum(x, sum);
    tess_session_close(session);
}

static void
without_room_a_lineage_stays_and_memory_is_missed(void)
{
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.spill_limit_bytes = -1;
    options.worker_timeout_ms = 60000;
    tess_session *session = tess_session_open_with(cluster.file, &options);
    // Zeros take all the memory for stashes.
    static const double zero = 0;
    const int64_t all = (int64_t)(TSI_STASH_MEMORY_BYTES / sizeof zero);
    tess_array *filler = tess_from_memory(session, &zero, TESS_F64, TESS_SHAPE(all),
                                          (const int64_t[]){0}, TESS_CHUNKS(all / 4));
    persist(&filler, 1);
    tess_array *x = tess_zeros(session, TESS_SHAPE(COUNT), TESS_CHUNKS(COUNT / 4), TESS_F64);
    for (int step = 0; step < 2 * TSI_CHECKPOINT_DEPTH + 9; step++) {
        tess_array *next = tess_add(x, tess_scalar(session, 1));
        persist(&next, 1);
        tess_array_free(x);
        x = next;
    }
    static const double memory[COUNT] = {1};
    tess_array *uncovered =
        tess_from_memory(session, memory, TESS_F64, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(COUNT));
    persist(&uncovered, 1);
    replace_worker();
    expect_sum(x, (2 * TSI_CHECKPOINT_DEPTH + 9) * COUNT);
    double out[COUNT];
    test_check(tess_compute(uncovered, out, sizeof out) != TESS_OK &&
                   strstr(tess_session_error(session), "has no copy") != NULL,
               "%s", tess_session_error(session));
    tess_session_close(session);
}

int
main(void)
{
    test_place_open(200);
    snprintf(journal, sizeof journal, "%s", test_place("tessera.journal"));
    test_cluster_start_with(&cluster, flags, 1, NULL);
    loop_survives(true);
    loop_survives(false);
    freed_memory_comes_from_the_disk();
    without_room_a_lineage_stays_and_memory_is_missed();
    test_cluster_stop(&cluster);
    puts("persist: ok");
    return EXIT_SUCCESS;
}
