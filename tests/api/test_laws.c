// SPDX-License-Identifier: Apache-2.0
//
// Random laws in C: two moments from their formulas, extreme parameters, streams and failures.
// tests/python/array/ops/manipulation/test_random.py compares whole distributions with NumPy's.

#include <float.h>

#include "engine/ops/random/distribution_kernel.h"
#include "tests/support/api.h"

#define COUNT 40000
#define DRAW(law, ...) tess_random_##law(session, TESS_SHAPE(COUNT), TESS_CHUNKS(9999), __VA_ARGS__)
#define EXPECT(mean, variance, ...) expect_moments(#__VA_ARGS__, DRAW(__VA_ARGS__), mean, variance)

static tess_session *session;

static void
open_session(void)
{
    session = open_embedded(2);
}

static void
close_session(void)
{
    tess_session_close(session);
}

TestSuite(api_laws, .init = open_session, .fini = close_session);

static double
value_of(tess_array *x)
{
    double value = 0;
    cr_assert_eq(tess_compute(tess_cast(x, TESS_F64), &value, sizeof value), TESS_OK, "%s",
                 tess_session_error(session));
    return value;
}

static void
expect_moments(const char *what, tess_array *x, double mean, double variance)
{
    const double first = value_of(tess_mean(x, TESS_AXES_ALL));
    const double second = value_of(tess_var(x, TESS_AXES_ALL, 0));
    cr_expect(fabs(first - mean) < 4 * sqrt(variance / COUNT), "%s: mean %g", what, first);
    cr_expect(fabs(second / variance - 1) < 0.08, "%s: variance %g", what, second);
}

Test(api_laws, each_has_its_mean_and_variance)
{
    const double pi_squared = M_PI * M_PI;
    EXPECT(0.25, 3.0 / 80, beta, 1, 3);
    EXPECT(30, 21, binomial, 100, 0.3);
    EXPECT(5, 10, chisquare, 5);
    EXPECT(3, 9, exponential, 3);
    EXPECT(1.05, 2 * 1.05 * 1.05 * 44 / (4 * 38), f, 4, 42);
    EXPECT(1.5, 4.5, gamma, 0.5, 3);
    EXPECT(4, 12, geometric, 0.25);
    EXPECT(1 + 2 * 0.5772157, 4 * pi_squared / 6, gumbel, 1, 2);
    EXPECT(15, 15 * 0.7 * 50 / 99, hypergeometric, 30, 70, 50);
    EXPECT(1, 8, laplace, 1, 2);
    EXPECT(1, 4 * pi_squared / 3, logistic, 1, 2);
    EXPECT(exp(1.02), expm1(0.04) * exp(2.04), lognormal, 1, 0.2);
    EXPECT(M_LOG2E, M_LOG2E * (2 - M_LOG2E), logseries, 0.5);
    EXPECT(9, 36, negative_binomial, 3, 0.25);
    EXPECT(5, 14, noncentral_chisquare, 3, 2);
    EXPECT(1.5, 1, noncentral_f, 4, 1e9, 2);
    EXPECT(0.05, 21.0 / (400 * 19), pareto, 21);
    EXPECT(1e18, 1e18, poisson, 1e18);
    EXPECT(0.75, 3.0 / 80, power, 3);
    EXPECT(sqrt(2 * M_PI), 8 - 2 * M_PI, rayleigh, 2);
    EXPECT(0, 1.25, standard_t, 10);
    EXPECT(2, 21.0 / 18, triangular, 0, 1, 5);
    EXPECT(1, 1e-4, vonmises, 1, 1e4);
    EXPECT(2, 1, wald, 2, 8);
    EXPECT(sqrt(M_PI) / 2, 1 - M_PI / 4, weibull, 2);
    expect_moments("cauchy", tess_atan(DRAW(cauchy, 0, 1)), 0, pi_squared / 12);
    // The sum of 1/k below n is log(n) + 0.577; half of that below 2^63 is reached at 2.275e9.
    expect_moments("flat zipf", tess_less(DRAW(zipf, 1 + 1e-9), tess_scalar(session, 2.275e9)), 0.5,
                   0.25);
    tess_array *is_one = tess_equal(DRAW(zipf, 2), tess_scalar_int(session, 1));
    expect_moments("zipf", is_one, 6 / pi_squared, 6 / pi_squared * (1 - 6 / pi_squared));
}

Test(api_laws, any_parameters_are_refused_or_drawn_from_to_the_end)
{
    static const double extremes[] = {0,           DBL_TRUE_MIN, 1 - 0x1p-53, 1,
                                      1 + 0x1p-52, 25,           0x1p52 - 1,  DBL_MAX};
    for (const struct tsi_distribution_row *row = tsi_distribution_rows;
         row < tsi_distribution_rows + TSI_DISTRIBUTION_COUNT; row++) {
        for (int digits = 0; digits < 1 << 3 * row->parameter_count; digits++) {
            tess_array *given[TSI_DISTRIBUTION_PARAMETERS_MAX];
            for (int i = 0; i < TSI_DISTRIBUTION_PARAMETERS_MAX; i++) {
                given[i] = tess_scalar(session, extremes[digits >> 3 * i & 7]);
            }
            tess_array *x =
                tess_random_draw(session, TESS_SHAPE(50), TESS_CHUNKS_NONE,
                                 row->name + strlen("random_"), given, row->parameter_count);
            if (tess_array_status(x) != TESS_EINVAL) {
                const double least = value_of(tess_min(x, TESS_AXES_ALL));
                cr_assert(row->dtype != TESS_I64 || least >= 0, "%s %o", row->name, digits);
            }
        }
    }
}

Test(api_laws, vectors_add_up)
{
    tess_array *sizes = tess_arange(session, 1, 5, 1, TESS_CHUNKS(3), TESS_I32);
    tess_array *const vectors[] = {
        DRAW(dirichlet, tess_multiply(sizes, tess_scalar(session, 1e-300))),
        DRAW(multinomial, 1, tess_multiply(sizes, tess_scalar(session, 0.1))),
        DRAW(multivariate_hypergeometric, 1, sizes),
    };
    tess_array *normal = DRAW(multivariate_normal, sizes, tess_diag(sizes, 0));
    expect_moments("normal", tess_sum(normal, TESS_AXIS(1)), 10, 10);
    for (int i = 0; i < 3; i++) {
        cr_assert_eq(value_of(tess_sum(vectors[i], TESS_AXES_ALL)), COUNT);
        expect_moments("third", tess_slice(vectors[i], TESS_INDEX(TESS_WHOLE, TESS_AT(2))), 0.3,
                       0.21);
    }
}

Test(api_laws, a_permutation_has_each_number_once_however_it_is_cut)
{
    for (int64_t count = 0; count < COUNT; count = 3 * count + 1) {
        bool is_seen[COUNT] = {false};
        tess_random_seed(session, 5, 0);
        tess_array *x = tess_random_permutation(session, count, TESS_CHUNKS(300));
        tess_random_seed(session, 5, 0);
        expect_same("cuts", x, tess_random_permutation(session, count, TESS_CHUNKS_NONE));
        int64_t *got = compute(x);
        for (int64_t i = 0; i < count; i++) {
            cr_assert(got[i] >= 0 && got[i] < count && !is_seen[got[i]]);
            is_seen[got[i]] = true;
        }
        free(got);
    }
}

Test(api_laws, choices_follow_their_weights)
{
    tess_array *weights = tess_arange(session, 0, 4, 1, TESS_CHUNKS(3), TESS_U8);
    EXPECT(7.0 / 3, 5.0 / 9, choice, 4, true, weights);
    EXPECT(1.5, 1.25, choice, 4, true, NULL);
    tess_array *all = tess_random_choice(session, TESS_SHAPE(3), TESS_CHUNKS(2), 4, false, weights);
    cr_assert_eq(value_of(tess_prod(tess_random_shuffle(all, -1), TESS_AXES_ALL)), 6);
    cr_assert_eq(tess_array_status(tess_random_shuffle(all, 1)), TESS_EAXIS);
}

Test(api_laws, a_sound_call_takes_one_stream_and_a_failed_one_none)
{
    tess_array *two = tess_ones(session, TESS_SHAPE(2), TESS_CHUNKS_NONE, TESS_F32);
    tess_array *z = tess_complex(two, two);
    const struct {
        tess_array *made;
        tess_status status;
    } rows[] = {
        {DRAW(lognormal, 0, 1), TESS_OK},
        {DRAW(gamma, -1, 1), TESS_EINVAL},
        {DRAW(draw, "gama", &two, 1), TESS_EINVAL},
        {DRAW(draw, NULL, &two, 1), TESS_EINVAL},
        {DRAW(draw, "gamma", &two, 1), TESS_EINVAL},
        {DRAW(draw, "poisson", &two, 1), TESS_ESHAPE},
        {DRAW(draw, "poisson", &z, 1), TESS_EDTYPE},
        {DRAW(dirichlet, NULL), TESS_EINVAL},
        {tess_random_permutation(session, -1, TESS_CHUNKS_AUTO), TESS_ESHAPE},
    };
    for (size_t i = 0; i < sizeof rows / sizeof *rows; i++) {
        const char *error = tess_array_error(rows[i].made);
        cr_assert_eq(tess_array_status(rows[i].made), rows[i].status, "%zu: %s", i, error);
        cr_assert(i == 0 ||
                      (strstr(error, "random_") == error && strstr(error, "test_laws.c") != NULL),
                  "%s", error);
    }
    tess_array *second = DRAW(poisson, 3);
    tess_random_seed(session, TESS_SEED_DEFAULT, 1);
    expect_same("stream 1", second, DRAW(poisson, 3));
}
