// SPDX-License-Identifier: Apache-2.0
//
// Resumable writes from C. A failing function stands for the interruption; tests/python kills
// processes, and compares the stores with those of other libraries.

#include <stdatomic.h>
#include <sys/stat.h>
#include <unistd.h>

#include "engine/base/memory.h"
#include "engine/storage/backend/tree.h"
#include "tests/support/api.h"

#define STORING(...)                                                                               \
    (&(tess_store_options){.struct_bytes = sizeof(tess_store_options), __VA_ARGS__})
#define RESUMING(...) STORING(.resume = true, .resume_key = "1", __VA_ARGS__)

enum { COUNT = 40, STEP = 4, CHUNKS = COUNT / STEP };

static char room[64];
static tess_session *session;
static double values[COUNT];
static atomic_int runs;
static atomic_int runs_max;

static tess_status
negate(tess_task *task)
{
    if (atomic_fetch_add(&runs, 1) >= runs_max) {
        return task->fail(task, TESS_EINVAL, "interrupted");
    }
    for (int64_t i = 0; i < task->results->count; i++) {
        ((double *)task->results->data)[i] = -((const double *)task->inputs->data)[i];
    }
    return TESS_OK;
}

static void
set_up(void)
{
    const tess_function function = {"negate", negate, NULL};
    cr_assert_eq(tess_function_register(&function), TESS_OK);
    snprintf(room, sizeof room, "/tmp/tessera-resume-XXXXXX");
    cr_assert(mkdtemp(room) != NULL);
    session = open_embedded(1);
    for (int i = 0; i < COUNT; i++) {
        values[i] = i + 1;
    }
}

static void
tear_down(void)
{
    tess_session_close(session);
    tsi_tree_remove(room);
}

TestSuite(resume, .init = set_up, .fini = tear_down);

// Builds the array in a new session, and lets the function succeed `limit` times.
static tess_array *
negated(int limit)
{
    tess_session_close(session);
    session = open_embedded(1);
    runs = 0;
    runs_max = limit;
    tess_array *x =
        tess_from_memory(session, values, TESS_F64, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(STEP));
    return tess_map_blocks(&(tess_apply){.function = "negate"}, &x, 1);
}

static tess_status
run(int limit, const tess_store_options *options)
{
    return tess_store(negated(limit), room, "a", options);
}

static void
expect_negated_at(int64_t start, int64_t size)
{
    tess_array *stored = tess_open(session, room, "a", NULL);
    cr_assert_eq(tess_array_count(stored), size, "%s", tess_array_error(stored));
    double *have = compute(stored);
    for (int i = 0; i < COUNT; i++) {
        cr_assert_eq(have[start + i], -values[i]);
    }
    free(have);
}

static bool
is_unfinished(void)
{
    tess_dataset *dataset = NULL;
    tess_entry *entry = NULL;
    cr_assert_eq(tess_dataset_open(session, room, NULL, &dataset), TESS_OK);
    const bool is = tess_dataset_describe(session, dataset, "a", &entry) == TESS_OK
                        ? tess_entry_unfinished(entry) != NULL
                        : strstr(tess_session_error(session), "unfinished write") != NULL;
    tess_entry_free(entry);
    tess_dataset_close(dataset);
    return is;
}

Test(resume, a_second_run_computes_only_the_missing_chunks_in_every_mode)
{
    for (int mode = TESS_STORE_CREATE; mode <= TESS_STORE_APPEND; mode++) {
        const tess_store_options *options = RESUMING(.mode = (tess_store_mode)mode);
        values[0] = 100 + mode;
        cr_assert_eq(run(8, options), TESS_EINVAL);
        cr_assert(is_unfinished());

        cr_assert_eq(run(CHUNKS, options), TESS_OK, "%s", tess_session_error(session));

        // A chunk may have been computed, but not written, when the first run failed.
        cr_assert(runs >= 2 && runs < CHUNKS, "mode %d: %d runs", mode, runs);
        cr_assert_not(is_unfinished());
        const bool appends = mode == TESS_STORE_APPEND;
        expect_negated_at(appends ? COUNT : 0, appends ? 2 * COUNT : COUNT);
        cr_assert_eq(run(0, options), appends ? TESS_EINVAL : TESS_OK);
        cr_assert_eq(runs, 0);
    }
}

Test(resume, a_changed_source_key_or_option_is_refused)
{
    cr_assert_eq(run(5, RESUMING(.format = 3)), TESS_EINVAL);

    cr_assert_eq(run(CHUNKS, RESUMING(.codecs = "lz4")), TESS_EINVAL);
    cr_assert_eq(run(CHUNKS, STORING(.resume = true, .resume_key = "2")), TESS_EINVAL);
    values[COUNT - 1]++;
    cr_assert_eq(run(CHUNKS, RESUMING(.format = 3)), TESS_EINVAL);

    cr_assert(runs == 0 && strstr(tess_session_error(session), "To start again") != NULL);
    cr_assert_eq(run(CHUNKS, STORING(.format = 3)), TESS_OK);
    cr_assert_not(is_unfinished());
    expect_negated_at(0, COUNT);
}

Test(resume, an_interrupted_append_gives_way_to_another_one)
{
    cr_assert_eq(run(CHUNKS, STORING(.format = 3)), TESS_OK);
    cr_assert_eq(run(5, RESUMING(.mode = TESS_STORE_APPEND)), TESS_EINVAL);
    memset(values, 0, sizeof values / 2);

    cr_assert_eq(run(CHUNKS, RESUMING(.mode = TESS_STORE_APPEND)), TESS_OK);

    cr_assert_not(is_unfinished());
    expect_negated_at(COUNT, 2 * COUNT);
}

// Lets allocations fail in a run that follows one with `limit` chunks, unless that is negative.
static tess_status
run_short_of_memory(const tess_store_options *options, int limit, int64_t successes)
{
    tsi_tree_remove(room);
    values[0]++;
    if (options->mode != TESS_STORE_CREATE) {
        tess_array *old = tess_zeros(session, TESS_SHAPE(COUNT), TESS_CHUNKS(COUNT / 2), TESS_F64);
        cr_assert_eq(tess_store(old, room, "a", NULL), TESS_OK);
    }
    if (limit >= 0) {
        (void)run(limit, options);
    }
    tess_array *x = negated(CHUNKS);
    tsi_memory_fail_after(successes);
    const tess_status status = tess_store(x, room, "a", options);
    tsi_memory_fail_after(-1);
    return status;
}

Test(resume, a_write_can_be_resumed_wherever_memory_has_run_out)
{
    const int limits[] = {-1, CHUNKS, CHUNKS, CHUNKS - 2}; // by mode
    for (int mode = TESS_STORE_CREATE; mode <= TESS_STORE_APPEND; mode++) {
        const tess_store_options *options = RESUMING(.mode = (tess_store_mode)mode);
        const int64_t start = mode == TESS_STORE_APPEND ? COUNT : 0;
        for (int64_t n = 0; run_short_of_memory(options, limits[mode], n) != TESS_OK; n++) {
            cr_assert_eq(run(CHUNKS, options), TESS_OK, "mode %d, allocation %d: %s", mode, (int)n,
                         tess_session_error(session));
            expect_negated_at(start, start + COUNT);
        }
        expect_negated_at(start, start + COUNT);
    }
}

Test(resume, a_function_needs_a_key)
{
    cr_assert_eq(run(CHUNKS, STORING(.resume = true)), TESS_EINVAL);

    cr_assert(strstr(tess_session_error(session), "resume_key") != NULL);
    cr_assert_eq(rmdir(room), 0);
}

Test(resume, options_of_an_earlier_release_do_not_resume)
{
    tess_store_options *options = RESUMING(.format = 3);
    options->struct_bytes = offsetof(tess_store_options, resume);

    cr_assert_eq(run(5, options), TESS_EINVAL);

    cr_assert_not(is_unfinished());
}

Test(resume, a_second_run_is_refused_while_the_first_is_in_progress)
{
    tess_array *x = tess_zeros(session, TESS_SHAPE(COUNT), TESS_CHUNKS(STEP), TESS_F64);
    tess_storing *first = NULL;
    uint64_t bytes = 0;
    tess_array *written = tess_store_begin(x, room, "a", RESUMING(.format = 3), &first);

    cr_assert_eq(tess_store(x, room, "a", RESUMING(.format = 3)), TESS_EIO);

    cr_assert_eq(tess_compute(written, &bytes, sizeof bytes), TESS_OK);
    cr_assert_eq(tess_store_commit(session, first), TESS_OK);
    tess_storing_free(first);
}

Test(resume, fingerprints_follow_elements_and_seeds_but_not_addresses)
{
    double copy[COUNT];
    uint64_t found[5] = {0};
    memcpy(copy, values, sizeof copy);
    const double *const sources[] = {values, copy, copy};
    for (int i = 0; i < 3; i++) {
        copy[7] += i == 2;
        tess_array *x = tess_from_memory(session, sources[i], TESS_F64, TESS_SHAPE(COUNT), NULL,
                                         TESS_CHUNKS(STEP));
        cr_assert_eq(tess_store_fingerprint(tess_sqrt(x), NULL, &found[i]), TESS_OK);
    }
    for (int i = 3; i < 5; i++) {
        tess_array *x = tess_random_uniform(session, TESS_SHAPE(COUNT), TESS_CHUNKS(STEP), 0, 1);
        cr_assert_eq(tess_store_fingerprint(x, NULL, &found[i]), TESS_OK);
    }

    cr_assert(found[0] == found[1] && found[1] != found[2] && found[3] != found[4]);
    cr_assert_eq(tess_store_fingerprint(NULL, NULL, found), TESS_EINVAL);
}
