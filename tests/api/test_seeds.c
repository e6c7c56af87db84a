// SPDX-License-Identifier: Apache-2.0
//
// Seeds as inputs of prepared computes. The oracle is an ordinary compute with that seed.

#include "tests/support/api.h"

enum { EXPRESSIONS = 12, LONG_LOOP = 3000 };

static tess_array *
walk(tess_session *s)
{
    tess_array *position = tess_zeros(s, TESS_SHAPE(5), TESS_CHUNKS(3), TESS_I64);
    for (int step = 0; step < LONG_LOOP; step++) {
        position = tess_add(
            position, tess_random_integers(s, TESS_SHAPE(5), TESS_CHUNKS(3), TESS_I64, -9, 9));
    }
    return position;
}

static tess_array *
expression(tess_session *s, int number)
{
    const tess_shape shape = TESS_SHAPE(9, 7);
    const tess_chunks chunks = TESS_CHUNKS(4, 3);
    tess_array *weights = tess_linspace(s, 0.1, 0.4, 4, TESS_CHUNKS(3), TESS_F64);
    switch (number) {
    case 0:
        return tess_mean(tess_random_normal(s, shape, chunks, 1, 2), TESS_AXIS(0));
    case 1:
        return tess_random_standard_normal(s, shape, chunks, TESS_F16);
    case 2:
        return tess_slice(tess_reshape(tess_random_uniform(s, shape, chunks, 0, 1), TESS_SHAPE(63)),
                          TESS_INDEX(TESS_RANGE(50, 3, -4)));
    case 3:
        return tess_complex(tess_random_lognormal(s, shape, chunks, 0, 1), 1.0);
    case 4:
        return tess_random_gamma(s, shape, chunks, 2, 3);
    case 5:
        return tess_random_draw(s, TESS_SHAPE(9, 4), chunks, "poisson", &weights, 1);
    case 6:
        return tess_random_draw(s, TESS_SHAPE(9, 4), chunks, "exponential", &weights, 1);
    case 7:
        return tess_random_dirichlet(s, shape, chunks, weights);
    case 8:
        return tess_random_shuffle(tess_arange(s, 0, 40, 1, TESS_CHUNKS(7), TESS_I32), 0);
    case 9:
        return tess_random_choice(s, shape, chunks, 4, true, weights);
    case 10:
        return tess_random_multivariate_normal(s, shape, chunks, weights,
                                               tess_eye(s, 4, 4, 0, TESS_CHUNKS_NONE, TESS_F64));
    default:
        return walk(s);
    }
}

static tess_prepared *
prepare(tess_array *result, void *out, tess_array *input, const uint64_t *seed)
{
    tess_prepared *prepared = NULL;
    cr_assert_eq(tess_prepare(&result, 1, &prepared), TESS_OK, "%s", tess_array_error(result));
    cr_assert_eq(tess_prepared_bind_output(prepared, 0, out, tess_array_bytes(result)), TESS_OK);
    cr_assert_eq(tess_prepared_bind_input(prepared, input, seed, sizeof *seed), TESS_OK);
    return prepared;
}

Test(api_seeds, a_run_draws_what_a_session_with_its_seed_does)
{
    static const uint64_t seeds[] = {0, 7, 7, UINT64_MAX, 0};
    for (int number = 0; number < EXPRESSIONS; number++) {
        tess_session *s = open_embedded(2);
        uint64_t seed = 0;
        tess_array *input = tess_random_seed_placeholder(s);
        tess_array *result = expression(s, number);
        void *out = malloc(tess_array_bytes(result) + 1);
        tess_prepared *prepared = prepare(result, out, input, &seed);
        for (size_t i = 0; i < sizeof seeds / sizeof *seeds; i++) {
            seed = seeds[i];

            cr_assert_eq(tess_prepared_run(prepared), TESS_OK, "%s", tess_session_error(s));

            tess_random_seed(s, seed, 0);
            void *wanted = compute(expression(s, number));
            cr_assert(memcmp(out, wanted, tess_array_bytes(result)) == 0, "%d, %zu", number, i);
            free(wanted);
        }
        free(out);
        tess_session_close(s);
    }
}

static tess_array *
draw(tess_session *s)
{
    return tess_random_uniform(s, TESS_SHAPE(1), TESS_CHUNKS_NONE, 0, 1);
}

static void
count_warning(void *count, const char *text)
{
    *(int *)count += strstr(text, "no result depends on this seed") != NULL;
}

Test(api_seeds, a_seed_that_comes_too_late_gives_a_warning)
{
    const uint64_t seed = 1;
    double out = 0;
    int warnings = 0;
    tess_session *s = open_embedded(1);
    tess_array *result = draw(s);
    tess_on_warning(count_warning, &warnings);

    prepare(result, &out, tess_random_seed_placeholder(s), &seed);

    tess_on_warning(NULL, NULL);
    cr_assert_eq(warnings, 1);
    tess_session_close(s);
}

Test(api_seeds, each_array_follows_the_seed_that_it_was_made_with)
{
    uint64_t seeds[2] = {0, 0};
    double before[3];
    double after[3];
    tess_session *s = open_embedded(1);
    tess_array *parts[3] = {draw(s)};
    tess_array *first = tess_random_seed_placeholder(s);
    parts[1] = draw(s);
    tess_array *second = tess_random_seed_placeholder(s);
    parts[2] = draw(s);
    tess_prepared *prepared = prepare(tess_concatenate(parts, 3, 0), after, first, &seeds[0]);
    cr_assert_eq(tess_prepared_run(prepared), TESS_EINVAL);
    cr_assert(strstr(tess_session_error(s), "placeholder of a seed") != NULL);
    cr_assert_eq(tess_prepared_bind_input(prepared, second, &seeds[1], sizeof *seeds), TESS_OK);
    tess_array_free(first);
    tess_array_free(second);
    cr_assert_eq(tess_prepared_run(prepared), TESS_OK);
    memcpy(before, after, sizeof before);

    seeds[0] = 1;
    cr_assert_eq(tess_prepared_run(prepared), TESS_OK);

    cr_assert(before[0] != before[1] && before[1] != before[2]);
    cr_assert(after[0] == before[0] && after[1] != before[1] && after[2] == before[2]);
    cr_assert_eq(tess_compute(parts[1], after, sizeof after), TESS_EINVAL);
    cr_assert_eq(tess_persist(parts[2]), TESS_EINVAL);
    tess_session_close(s);
}
