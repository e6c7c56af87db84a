// SPDX-License-Identifier: Apache-2.0
//
// Buffers that lie over the memory that a result is made of, and over each other.

#include "tests/support/api.h"
#include "tests/support/overlap.h"

Test(api_overlap, results_over_their_own_memory_have_the_values_from_before)
{
    for (int c = 0; c < OVERLAP_CASES; c++) {
        for (int64_t chunk = 7; chunk <= OVERLAP_SIDE; chunk += 113) {
            tess_session *session = open_embedded(2);
            cr_assert(overlap_run(session, &overlap_cases[c], chunk, false));
            cr_assert(overlap_run(session, &overlap_cases[c], chunk, true));
            tess_session_close(session);
        }
    }
}

// The left half goes over the right, which another array reads at the same time.
Test(api_overlap, several_results_over_parts_of_one_memory)
{
    static float memory[2000];
    static float other[1000];
    for (int i = 0; i < 2000; i++) {
        memory[i] = (float)i;
    }
    tess_session *session = open_embedded(2);
    tess_array *x =
        tess_from_memory(session, memory, TESS_F32, TESS_SHAPE(2000), NULL, TESS_CHUNKS(64));
    tess_array *left = tess_slice(x, TESS_INDEX(TESS_RANGE(0, 1000, 1)));
    tess_array *right = tess_slice(x, TESS_INDEX(TESS_RANGE(1000, 2000, 1)));
    tess_array *arrays[3] = {right, left, tess_add(left, right)};
    void *outs[3] = {memory, memory + 1000, other};
    const size_t bytes[3] = {4000, 4000, 4000};
    cr_assert_eq(tess_compute_many(arrays, outs, bytes, 3), TESS_OK, "%s",
                 tess_session_error(session));
    for (int i = 0; i < 1000; i++) {
        cr_assert(memory[i] == (float)(1000 + i) && memory[1000 + i] == (float)i, "%d", i);
        cr_assert_eq(other[i], (float)(1000 + 2 * i));
    }
    tess_session_close(session);
}

// Elements of another size, memory seen backwards, and what somebody else reads after it was made.
Test(api_overlap, results_over_memory_that_lies_otherwise)
{
    static int64_t memory[500];
    int64_t sum = 0;
    tess_session *session = open_embedded(2);
    const int64_t backwards = -8;
    tess_array *x =
        tess_from_memory(session, memory, TESS_I64, TESS_SHAPE(500), NULL, TESS_CHUNKS(30));
    tess_array *y = tess_from_memory(session, memory + 499, TESS_I64, TESS_SHAPE(500), &backwards,
                                     TESS_CHUNKS(30));
    for (int i = 0; i < 500; i++) {
        memory[i] = i;
    }
    cr_assert_eq(tess_compute(tess_add(x, y), memory, sizeof memory), TESS_OK);
    for (int i = 0; i < 500; i++) {
        cr_assert_eq(memory[i], 499, "%d", i);
        memory[i] = i;
    }
    cr_assert_eq(tess_compute(tess_cast(x, TESS_I32), (void *)memory, sizeof memory / 2), TESS_OK);
    for (int i = 0; i < 500; i++) {
        cr_assert_eq(((int32_t *)(void *)memory)[i], i);
    }
    for (int i = 0; i < 500; i++) {
        memory[i] = i;
    }
    tess_array *twice = tess_add(x, x);
    tess_array *arrays[2] = {twice, tess_sum(twice, TESS_AXES_ALL)};
    void *outs[2] = {memory, &sum};
    const size_t bytes[2] = {sizeof memory, sizeof sum};
    cr_assert_eq(tess_compute_many(arrays, outs, bytes, 2), TESS_OK);
    cr_assert(memory[499] == 998 && sum == 499 * 500);
    tess_session_close(session);
}

Test(api_overlap, results_over_each_other_are_refused_by_name)
{
    static double out[30];
    tess_session *session = open_embedded(1);
    tess_array *ramp = tess_arange(session, 0, 20, 1, TESS_CHUNKS(7), TESS_F64);
    tess_array *nothing = tess_ones(session, TESS_SHAPE(0), TESS_CHUNKS(7), TESS_F64);
    tess_array *arrays[3] = {tess_exp(ramp), nothing, tess_sqrt(ramp)};
    void *outs[3] = {out + 10, out + 12, out};
    const size_t bytes[3] = {160, 0, 160};
    cr_assert_eq(tess_compute_many(arrays, outs, bytes, 3), TESS_EINVAL);
    const char *error = tess_session_error(session);
    cr_assert(strstr(error, "0 of arange+exp") != NULL && strstr(error, "2 of arange+sqrt") != NULL,
              "%s", error);
    tess_future *future = tess_submit(arrays, outs, bytes, 3);
    cr_assert_eq(tess_future_wait(future, -1), TESS_EINVAL);
    tess_future_free(future);
    cr_assert_eq(out[10], 0);

    // Next to each other, and the same array to the same place, are no such case.
    outs[0] = out + 10;
    arrays[0] = tess_slice(ramp, TESS_INDEX(TESS_RANGE(0, 10, 1)));
    outs[2] = out + 20;
    arrays[2] = arrays[0];
    cr_assert_eq(tess_compute_many(arrays, outs, bytes, 3), TESS_OK, "%s",
                 tess_session_error(session));
    outs[2] = outs[0];
    cr_assert_eq(tess_compute_many(arrays, outs, bytes, 3), TESS_OK, "%s",
                 tess_session_error(session));
    tess_session_close(session);
}

// What is put aside is memory of the session: more than its limit is refused before it runs, and
// leaves the memory as it was. What is made element by element needs none.
Test(api_overlap, keeps_to_the_memory_limit)
{
    enum { COUNT = 3 << 20, LIMIT = 16 << 20 };
    double *memory = malloc(COUNT * sizeof *memory);
    cr_assert(memory != NULL);
    for (int i = 0; i < COUNT; i++) {
        memory[i] = i;
    }
    tess_session *session = open_limited(2, LIMIT);
    tess_array *x =
        tess_from_memory(session, memory, TESS_F64, TESS_SHAPE(COUNT), NULL, TESS_CHUNKS(1 << 16));
    tess_array *back = tess_slice(x, TESS_INDEX(TESS_RANGE(TESS_OPEN, TESS_OPEN, -1)));
    cr_assert_eq(tess_compute(back, memory, COUNT * sizeof *memory), TESS_EMEMLIMIT);
    cr_assert(strstr(tess_session_error(session), "25165824 bytes") != NULL, "%s",
              tess_session_error(session));
    cr_assert(memory[0] == 0 && memory[COUNT - 1] == COUNT - 1);
    cr_assert_eq(tess_compute(tess_add(x, x), memory, COUNT * sizeof *memory), TESS_OK, "%s",
                 tess_session_error(session));
    cr_assert(memory[1] == 2 && memory[COUNT - 1] == 2.0 * (COUNT - 1));

    // A third of it fits beside what the tasks take.
    tess_array *part = tess_slice(x, TESS_INDEX(TESS_RANGE(COUNT / 3 - 1, TESS_OPEN, -1)));
    cr_assert_eq(tess_compute(part, memory, COUNT / 3 * sizeof *memory), TESS_OK, "%s",
                 tess_session_error(session));
    const int last = COUNT / 3 - 1;
    cr_assert(memory[0] == 2.0 * last && memory[last] == 0);
    tess_session_close(session);
    free(memory);
}

enum { UPDATED = 1 << 20 };

// Adds 1 to each element of `state`, by a lookup that fails in the last chunk.
static tess_status
update_and_fail(tess_session *s, double *state)
{
    static const double increments[] = {1};
    const tess_shape shape = TESS_SHAPE(UPDATED);
    const tess_chunks chunks = TESS_CHUNKS(UPDATED / 32);
    int64_t *kinds = calloc(UPDATED, sizeof *kinds);
    cr_assert(state != NULL && kinds != NULL);
    kinds[UPDATED - 1] = 7;
    tess_array *x = tess_from_memory(s, state, TESS_F64, shape, NULL, chunks);
    tess_array *kind = tess_from_memory(s, kinds, TESS_I64, shape, NULL, chunks);
    tess_array *table =
        tess_from_memory(s, increments, TESS_F64, TESS_SHAPE(1), NULL, TESS_CHUNKS_AUTO);
    const tess_status status = tess_compute(tess_add(x, tess_take(table, tess_abs(kind), 0)), state,
                                            UPDATED * sizeof *state);
    free(kinds);
    return status;
}

Test(api_overlap, a_failed_update_leaves_its_memory_unchanged)
{
    double *state = calloc(UPDATED, sizeof *state);
    tess_session *session = open_embedded(1);
    cr_assert_eq(update_and_fail(session, state), TESS_EINDEX);
    for (int i = 0; i < UPDATED; i++) {
        cr_assert(state[i] == 0, "%d", i);
    }
    cr_assert(strstr(tess_session_error(session), "spoiled") == NULL);
    tess_session_close(session);
    free(state);
}

Test(api_overlap, a_failed_update_without_room_for_a_copy_says_that_it_is_spoiled)
{
    double *state = calloc(UPDATED, sizeof *state);
    tess_session *session = open_limited(1, UPDATED * sizeof *state);
    cr_assert_eq(update_and_fail(session, state), TESS_EINDEX);
    cr_assert(strstr(tess_session_error(session), "buffer 0 is spoiled") != NULL, "%s",
              tess_session_error(session));
    tess_session_close(session);
    free(state);
}
