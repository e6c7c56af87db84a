// SPDX-License-Identifier: Apache-2.0
//
// Expressions that go from one session to another.

#include "tests/support/api.h"

static int readers; // of memory that is lent

static void
keep(void *user)
{
    *(int *)user += 1;
}

static void
give_back(void *user)
{
    *(int *)user -= 1;
}

static tess_session *
open_seeded(uint64_t seed)
{
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    options.seed = seed;
    return tess_session_open_with("embedded", &options);
}

// A bit of everything: random numbers, memory, views, a reduction and a product.
static tess_array *
make(tess_session *s, const double *data)
{
    tess_array *x = tess_random_normal(s, TESS_SHAPE(6, 5), TESS_CHUNKS(4, 2), 1, 2);
    tess_array *y = tess_from_memory(s, data, TESS_F64, TESS_SHAPE(5, 6), NULL, TESS_CHUNKS(3, 3));
    tess_array *z = tess_add(x, tess_transpose(y, TESS_REVERSED));
    return tess_subtract(tess_matmul(z, y), tess_mean(tess_matmul(z, y), TESS_AXIS(0)));
}

Test(api_copy_to, gives_the_same_bits)
{
    double data[30];
    for (int i = 0; i < 30; i++) {
        data[i] = i * 0.7 - 3;
    }
    tess_session *first = open_seeded(3);
    tess_session *second = open_seeded(4);
    tess_array *x = make(first, data);
    tess_array *copy = tess_array_copy_to(second, x, NULL);
    cr_assert(tess_array_status(copy) == TESS_OK, "%s", tess_array_error(copy));
    cr_assert(tess_array_session(copy) == second);
    cr_assert(tess_array_copy_to(first, x, NULL) == x);
    cr_assert(tess_array_copy_to(second, x, NULL) == copy);
    void *want = compute(x);
    tess_session_close(first);
    void *have = compute(copy);
    cr_assert(memcmp(have, want, tess_array_bytes(copy)) == 0);
    free(want);
    free(have);
    tess_session_close(second);
}

Test(api_copy_to, keeps_lent_memory_for_each_session)
{
    static const float data[4] = {1, 2, 3, 4};
    readers = 1;
    tess_session *first = open_seeded(0);
    tess_session *second = open_seeded(0);
    tess_array *x = tess_from_memory_with(first, data, TESS_F32, TESS_SHAPE(4), NULL,
                                          TESS_CHUNKS(2), give_back, &readers);
    tess_array *refused = tess_array_copy_to(second, x, NULL);
    cr_assert(tess_array_status(refused) == TESS_EINVAL);
    cr_assert(readers == 1);
    tess_array *copy = tess_array_copy_to(second, x, keep);
    cr_assert(readers == 2);
    tess_session_close(first);
    cr_assert(readers == 1);
    float sum = 0;
    cr_assert(tess_compute(tess_sum(copy, TESS_AXES_ALL), &sum, sizeof sum) == TESS_OK);
    cr_assert(sum == 10);
    tess_session_close(second);
    cr_assert(readers == 0);
}

Test(api_copy_to, takes_a_chain_of_any_length)
{
    tess_session *first = open_seeded(0);
    tess_session *second = open_seeded(0);
    tess_array *x = tess_arange(first, 0, 3, 1, TESS_CHUNKS_NONE, TESS_I64);
    for (int i = 0; i < 20000; i++) {
        x = tess_add(x, tess_scalar_int(first, i % 3));
    }
    tess_array *copy = tess_array_copy_to(second, x, NULL);
    cr_assert(tess_array_status(copy) == TESS_OK, "%s", tess_array_error(copy));
    tess_session_close(first);
    tess_session_close(second);
}

Test(api_copy_to, hands_failures_on)
{
    tess_session *first = open_seeded(0);
    tess_session *second = open_seeded(0);
    tess_array *failed = tess_sum(tess_scalar(first, 1), TESS_AXIS(3));
    cr_assert(tess_array_copy_to(second, failed, NULL) == failed);
    cr_assert(tess_array_status(tess_array_copy_to(second, NULL, NULL)) == TESS_EINVAL);
    cr_assert(tess_array_status(tess_array_copy_to(NULL, failed, NULL)) == TESS_EINVAL);
    tess_session_close(first);
    tess_session_close(second);
}

Test(api_copy_to, a_seed_and_a_stream_name_a_random_array)
{
    tess_session *first = open_seeded(7);
    tess_session *second = open_seeded(8);
    tess_random_uniform(first, TESS_SHAPE(9), TESS_CHUNKS_NONE, 0, 1);
    void *want = compute(tess_random_uniform(first, TESS_SHAPE(9), TESS_CHUNKS_NONE, 0, 1));
    tess_random_seed(second, 7, 1);
    void *have = compute(tess_random_uniform(second, TESS_SHAPE(9), TESS_CHUNKS(2), 0, 1));
    cr_assert(memcmp(have, want, 9 * sizeof(double)) == 0);
    free(want);
    free(have);
    tess_session_close(first);
    tess_session_close(second);
}

static void
note_array(void *context, tess_array *array)
{
    *(tess_array **)context = array;
}

Test(api_copy_to, a_stand_in_replaces_a_persisted_array_whose_chunks_are_pinned)
{
    const double data[] = {1, 2, 3, 4, 5};
    tess_session *first = open_seeded(1);
    tess_session *second = open_seeded(1);
    tess_array *x =
        tess_negative(tess_from_memory(first, data, TESS_F64, TESS_SHAPE(5), NULL, TESS_CHUNKS(3)));
    cr_assert(tess_persist(x) == TESS_OK);
    tess_array *y = tess_add(x, x);
    tess_array *pair[] = {
        NULL, tess_from_memory(second, data, TESS_F64, TESS_SHAPE(5), NULL, TESS_CHUNKS(3))};
    cr_assert(tess_visit_persisted(y, note_array, &pair[0]) == TESS_OK && pair[0] == x);

    tess_pinned_chunk pinned = {0};
    cr_assert(tess_chunk_pin(x, 2, &pinned) == TESS_EINVAL);
    cr_assert(tess_chunk_pin(y, 0, &pinned) == TESS_EINVAL);
    cr_assert(tess_chunk_pin(x, 1, &pinned) == TESS_OK);
    double *have = compute(tess_array_copy_with(second, y, pair, 1, NULL));
    cr_assert(have[0] == 2 && have[4] == 10);
    pair[1] = tess_from_memory(second, data, TESS_F64, TESS_SHAPE(5), NULL, TESS_CHUNKS(2));
    cr_assert(tess_array_status(tess_array_copy_with(second, y, pair, 1, NULL)) == TESS_EINVAL);
    cr_assert(tess_session_has_thread(first) == 0);
    free(have);
    tess_session_close(first);
    tess_session_close(second);

    cr_assert(((const double *)pinned.data)[0] == -4 && ((const double *)pinned.data)[1] == -5);
    tess_chunk_unpin(&pinned);
}
