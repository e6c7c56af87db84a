// SPDX-License-Identifier: Apache-2.0
//
// Jobs that need a store twice, although it does not fit in memory.

#include <stdatomic.h>

#include "tests/support/api.h"
#include "tests/support/directory.h"

enum { STEPS = 256, WIDTH = 8192, COUNT = STEPS * WIDTH, LIMIT = 6 << 20 };

static tess_session *session;
static atomic_int calls;

static tess_status
copy_and_count(tess_task *task)
{
    calls++;
    memcpy(task->results[0].data, task->inputs[0].data,
           (size_t)task->results[0].count * sizeof(double));
    return TESS_OK;
}

// A chunk that is missing has the fill value.
static tess_status
copy_and_remove_chunk(tess_task *task)
{
    char path[256];
    snprintf(path, sizeof path, "%s/x/c/200/0", test_root);
    return remove(path) == 0 ? copy_and_count(task) : TESS_EIO;
}

static void
set_up(void)
{
    static const tess_function functions[] = {
        {.name = "passes.count", .run = copy_and_count},
        {.name = "passes.remove", .run = copy_and_remove_chunk}};
    static double values[COUNT];
    for (int i = 0; i < COUNT; i++) {
        values[i] = i;
    }
    test_root_make();
    session = open_embedded(2);
    tess_array *x = tess_from_memory(session, values, TESS_F64, TESS_SHAPE(STEPS, WIDTH), NULL,
                                     TESS_CHUNKS(1, WIDTH));
    cr_assert_eq(tess_store(x, test_root, "x", NULL), TESS_OK, "%s", tess_session_error(session));
    tess_session_close(session);
    cr_assert(tess_function_register(&functions[0]) == TESS_OK &&
              tess_function_register(&functions[1]) == TESS_OK);
}

static void
tear_down(void)
{
    tess_session_close(session);
    test_root_remove();
}

TestSuite(api_passes, .init = set_up, .fini = tear_down);

static tess_array *
open_input(uint64_t memory_bytes, bool may_spill)
{
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.threads = 2;
    options.memory_limit_bytes = memory_bytes;
    options.spill_limit_bytes = may_spill ? 0 : -1;
    session = tess_session_open_with("embedded", &options);
    const tess_open_options maps = {sizeof maps, .chunks = TESS_CHUNKS(1, WIDTH)};
    return tess_open(session, test_root, "x", &maps);
}

static tess_array *
anomaly(tess_array *x)
{
    return tess_subtract(x, tess_mean(x, TESS_AXIS(0)));
}

static void
expect_anomalies(tess_array *x)
{
    double *values = compute(x);
    int wrong = 0;
    for (int i = 0; i < COUNT; i++) {
        const int step = i / WIDTH;
        wrong += values[i] != (step - (STEPS - 1) / 2.0) * WIDTH;
    }
    cr_assert_eq(wrong, 0);
    free(values);
}

Test(api_passes, a_store_that_does_not_fit_is_read_again)
{
    tess_array *x = anomaly(open_input(LIMIT, false));
    cr_assert(strstr(tess_explain(x), "pass 2 of 2 reads 16.0 MiB") != NULL, "%s", tess_explain(x));
    expect_anomalies(x);
}

Test(api_passes, a_store_that_fits_is_kept)
{
    tess_array *x = anomaly(open_input(32 << 20, false));
    cr_assert(strstr(tess_explain(x), "pass 2 of 2 holds") != NULL, "%s", tess_explain(x));
    expect_anomalies(x);
}

Test(api_passes, a_difference_goes_down_the_columns_if_a_row_of_chunks_does_not_fit)
{
    enum { ROWS = 3, LENGTH = 1 << 20 };
    (void)open_input(LIMIT, false);
    tess_array *rising = tess_arange(session, 0, LENGTH, 1, TESS_CHUNKS(WIDTH), TESS_F64);
    tess_array *rows[] = {rising, tess_add(rising, rising), tess_negative(rising)};
    cr_assert_eq(tess_store(tess_stack(rows, ROWS, 0), test_root, "wide", NULL), TESS_OK, "%s",
                 tess_session_error(session));
    tess_array *x =
        tess_open(session, test_root, "wide",
                  &(tess_open_options){sizeof(tess_open_options), .chunks = TESS_CHUNKS(1, WIDTH)});
    tess_array *later = tess_slice(x, TESS_INDEX(TESS_RANGE(1, ROWS, 1)));
    x = tess_subtract(later, tess_slice(x, TESS_INDEX(TESS_RANGE(0, -1, 1))));

    cr_assert(strstr(tess_explain(x), "slowest along axis 1") != NULL, "%s", tess_explain(x));
    cr_assert(strstr(tess_explain(x), "pass 1 of 1 reads 24.0") != NULL, "%s", tess_explain(x));
    double *values = compute(x);
    int wrong = 0;
    for (int i = 0; i < LENGTH; i++) {
        wrong += values[i] != i || values[LENGTH + i] != -3.0 * i;
    }
    cr_assert_eq(wrong, 0);
    free(values);
}

Test(api_passes, a_function_runs_once_for_each_chunk)
{
    tess_array *x = open_input(LIMIT, true);
    calls = 0;
    expect_anomalies(anomaly(tess_map_blocks(&(tess_apply){.function = "passes.count"}, &x, 1)));
    cr_assert_eq(calls, STEPS);
}

Test(api_passes, a_store_that_changes_between_passes_is_an_error)
{
    tess_array *x = open_input(LIMIT, true);
    tess_array *mean = tess_mean(x, TESS_AXIS(0));
    mean = tess_map_blocks(&(tess_apply){.function = "passes.remove"}, &mean, 1);
    double largest = 0;
    cr_assert_eq(
        tess_compute(tess_max(tess_subtract(x, mean), TESS_AXES_ALL), &largest, sizeof largest),
        TESS_EIO);
    cr_assert(strstr(tess_session_error(session), "chunk (200, 0): the source changed") != NULL,
              "%s", tess_session_error(session));
}

Test(api_passes, a_job_may_overwrite_the_store_that_it_reads_twice)
{
    tess_array *x = open_input(LIMIT, true);
    const tess_store_options region = {sizeof region, .mode = TESS_STORE_REGION};
    tess_array *flipped = tess_flip(anomaly(x), TESS_AXIS(0));
    cr_assert_eq(tess_store(flipped, test_root, "x", &region), TESS_OK, "%s",
                 tess_session_error(session));
    expect_anomalies(tess_negative(x));
}

struct versions {
    char location[256];
    tess_chunk_version chunks[STEPS];
    int count;
};

static void
note_location(void *context, const char *location)
{
    struct versions *found = context;
    snprintf(found->location, sizeof found->location, "%s", location);
}

static void
note_version(void *context, const tess_chunk_version *chunk)
{
    struct versions *found = context;
    cr_assert(found->count < STEPS);
    found->chunks[found->count++] = *chunk;
}

static void
find_versions(tess_array *x, struct versions *found)
{
    const char *const locations[] = {"/another/array", found->location};
    cr_assert_eq(tess_store_visit_sources(x, note_location, found), TESS_OK);
    cr_assert_eq(tess_store_visit_versions(&x, 1, locations, 2, note_version, found), TESS_OK);
}

Test(api_passes, only_the_chunks_that_a_slice_reads_have_versions)
{
    static struct versions before;
    static struct versions after;
    char path[256];
    snprintf(path, sizeof path, "%s/x/c/200/0", test_root);
    tess_array *x = tess_slice(open_input(LIMIT, false), TESS_INDEX(TESS_RANGE(50, STEPS, 2)));

    find_versions(x, &before);
    cr_assert_eq(remove(path), 0);
    find_versions(x, &after);

    cr_assert(before.count == (STEPS - 50) / 2 && after.count == before.count);
    for (int i = 0; i < before.count; i++) {
        const tess_chunk_version *old = &before.chunks[i];
        cr_assert(old->source == 1 && old->version != 0 && after.chunks[i].id == old->id);
        cr_assert_eq(after.chunks[i].version, 50 + 2 * i == 200 ? 0 : old->version);
    }
}

Test(api_passes, spare_memory_stays_within_its_bounds)
{
    tess_array *x = open_input(LIMIT, true);
    cr_assert_eq(tess_session_spare_bytes(session), LIMIT / 4);
    cr_assert_eq(tess_persist(x), TESS_OK);
    const int64_t spare_bytes = tess_session_spare_bytes(session);
    cr_assert(spare_bytes >= LIMIT / 16 && spare_bytes <= LIMIT / 4);
    cr_assert_eq(tess_session_spare_bytes(NULL), INT64_MAX);
}
