// SPDX-License-Identifier: Apache-2.0
//
// Random arrays of other laws, with the parameters that NumPy gives them.
//
// As in random.h, each takes one stream, and an element depends on seed, stream, index and its
// parameters alone. Counts are int64, and stop at its end; all others are float64. They fail as the
// sources do, and with TESS_EINVAL for a parameter that is not finite or not in its range.

#ifndef TESSERA_LAWS_H
#define TESSERA_LAWS_H

#include <stdbool.h>

#include "tessera/array.h"

TESS_BEGIN

// By the inverse of the distribution function, which fuses with what reads it. Scales, and
// Weibull's `a`, are at least 0, the other `a` above 0, and `mode` is between the ends, which
// differ. Pareto's law begins at 0.
TESS_API tess_array *tess_random_exponential(tess_session *session, tess_shape shape,
                                             tess_chunks chunks, double scale);
TESS_API tess_array *tess_random_gumbel(tess_session *session, tess_shape shape, tess_chunks chunks,
                                        double location, double scale);
TESS_API tess_array *tess_random_laplace(tess_session *session, tess_shape shape,
                                         tess_chunks chunks, double location, double scale);
TESS_API tess_array *tess_random_logistic(tess_session *session, tess_shape shape,
                                          tess_chunks chunks, double location, double scale);
TESS_API tess_array *tess_random_pareto(tess_session *session, tess_shape shape, tess_chunks chunks,
                                        double a);
TESS_API tess_array *tess_random_power(tess_session *session, tess_shape shape, tess_chunks chunks,
                                       double a);
TESS_API tess_array *tess_random_rayleigh(tess_session *session, tess_shape shape,
                                          tess_chunks chunks, double scale);
TESS_API tess_array *tess_random_weibull(tess_session *session, tess_shape shape,
                                         tess_chunks chunks, double a);
TESS_API tess_array *tess_random_cauchy(tess_session *session, tess_shape shape, tess_chunks chunks,
                                        double location, double scale);
TESS_API tess_array *tess_random_triangular(tess_session *session, tess_shape shape,
                                            tess_chunks chunks, double left, double mode,
                                            double right);

// The number of the first trial that succeeds, with 0 < p ≤ 1, by inversion too.
TESS_API tess_array *tess_random_geometric(tess_session *session, tess_shape shape,
                                           tess_chunks chunks, double p);

// The exponential function of a normal variate; `sigma` is at least 0.
TESS_API tess_array *tess_random_lognormal(tess_session *session, tess_shape shape,
                                           tess_chunks chunks, double mean, double sigma);

// Gamma variates of a shape `k` and a scale, both at least 0. Marsaglia and Tsang, "A simple method
// for generating gamma variables", ACM TOMS 26, 2000.
TESS_API tess_array *tess_random_gamma(tess_session *session, tess_shape shape, tess_chunks chunks,
                                       double k, double scale);

// Quotients and mixtures of gamma, normal and Poisson variates. Devroye, "Non-Uniform Random
// Variate Generation", 1986, chapters IX and X. `nonc` is at least 0, all others are above 0, and p
// ≤ 1.
TESS_API tess_array *tess_random_beta(tess_session *session, tess_shape shape, tess_chunks chunks,
                                      double a, double b);
TESS_API tess_array *tess_random_chisquare(tess_session *session, tess_shape shape,
                                           tess_chunks chunks, double df);
TESS_API tess_array *tess_random_f(tess_session *session, tess_shape shape, tess_chunks chunks,
                                   double dfnum, double dfden);
TESS_API tess_array *tess_random_standard_t(tess_session *session, tess_shape shape,
                                            tess_chunks chunks, double df);
TESS_API tess_array *tess_random_noncentral_chisquare(tess_session *session, tess_shape shape,
                                                      tess_chunks chunks, double df, double nonc);
TESS_API tess_array *tess_random_noncentral_f(tess_session *session, tess_shape shape,
                                              tess_chunks chunks, double dfnum, double dfden,
                                              double nonc);
TESS_API tess_array *tess_random_negative_binomial(tess_session *session, tess_shape shape,
                                                   tess_chunks chunks, double n, double p);

// Inverse Gaussian variates; both parameters are above 0. Michael, Schucany and Haas, "Generating
// random variates using transformations with multiple roots", The American Statistician 30, 1976.
TESS_API tess_array *tess_random_wald(tess_session *session, tess_shape shape, tess_chunks chunks,
                                      double mean, double scale);

// Angles from −π to π around `mu`, with kappa ≥ 0. Best and Fisher, "Efficient simulation of the
// von Mises distribution", Applied Statistics 28, 1979.
TESS_API tess_array *tess_random_vonmises(tess_session *session, tess_shape shape,
                                          tess_chunks chunks, double mu, double kappa);

// Counts of events, by inversion for means below 10 and by transformed rejection above. Hörmann,
// "The transformed rejection method for generating Poisson random variables" and "The generation of
// binomial random variates", 1993. `mean` is at most 9.2e18, `n` a whole number below 2^53.
TESS_API tess_array *tess_random_poisson(tess_session *session, tess_shape shape,
                                         tess_chunks chunks, double mean);
TESS_API tess_array *tess_random_binomial(tess_session *session, tess_shape shape,
                                          tess_chunks chunks, double n, double p);

// The good ones in a sample from an urn of fewer than 2^53. Stadlober, "The ratio of uniforms
// approach for generating discrete random variates", J. Comput. Appl. Math. 31, 1990.
TESS_API tess_array *tess_random_hypergeometric(tess_session *session, tess_shape shape,
                                                tess_chunks chunks, double good, double bad,
                                                double sample);

// Counts k in proportion to p^k/k, with 0 ≤ p < 1. Kemp, "Efficient generation of logarithmically
// distributed pseudo-random variables", Applied Statistics 30, 1981.
TESS_API tess_array *tess_random_logseries(tess_session *session, tess_shape shape,
                                           tess_chunks chunks, double p);

// Counts k below 2^63 in proportion to k^−a, with a > 1. By rejection: Devroye, section X.6.
TESS_API tess_array *tess_random_zipf(tess_session *session, tess_shape shape, tess_chunks chunks,
                                      double a);

// Variates whose parameters are real arrays, which are broadcast to `shape`. `law` is the end of a
// name above, such as "gamma", or "normal", "uniform" or "integers" (within ±2^53). Parameters that
// are not all constants are checked when they are computed.
TESS_API tess_array *tess_random_draw(tess_session *session, tess_shape shape, tess_chunks chunks,
                                      const char *law, tess_array *const *parameters, int count);

// Vectors along a further axis, as long as the last argument, which has one axis and is checked
// when it is computed. They are counts of `trials` by `chances`, of which the last is taken as what
// the others leave; counts of each colour in a sample; and shares that add up to 1. The counts are
// drawn one after the other from what is left, the shares are those of gamma variates: Devroye,
// chapter XI.
TESS_API tess_array *tess_random_multinomial(tess_session *session, tess_shape shape,
                                             tess_chunks chunks, int64_t trials,
                                             tess_array *chances);
TESS_API tess_array *tess_random_multivariate_hypergeometric(tess_session *session,
                                                             tess_shape shape, tess_chunks chunks,
                                                             int64_t sample, tess_array *colours);
TESS_API tess_array *tess_random_dirichlet(tess_session *session, tess_shape shape,
                                           tess_chunks chunks, tess_array *alpha);

// Normal vectors along a further axis: `mean`, and standard ones times the symmetric square root
// of `covariance`, whose lower triangle counts. The compute fails with TESS_EINVAL
// if an eigenvalue is below −1e-6 times the largest. As those of any product, the last bits depend
// on the cut.
TESS_API tess_array *tess_random_multivariate_normal(tess_session *session, tess_shape shape,
                                                     tess_chunks chunks, tess_array *mean,
                                                     tess_array *covariance);

// 0 to count − 1 in a random order. Each is computed from its index, without sorting, by a cipher
// on that range: Black and Rogaway, "Ciphers with arbitrary finite domains", CT-RSA 2002.
TESS_API tess_array *tess_random_permutation(tess_session *session, int64_t count,
                                             tess_chunks chunks);

// `x` in the order of such a permutation along `axis`.
TESS_API tess_array *tess_random_shuffle(tess_array *x, int axis);

// Indices below `count`, for tess_take(); without `replace` none comes twice. `weights` is NULL, or
// has `count` finite numbers from 0 on, in proportion to which they are drawn: by inversion, or
// without `replace` as Efraimidis and Spirakis do ("Weighted random sampling with a reservoir",
// 2006). It fails with TESS_EINVAL if there are too few to draw from; for weights the compute does.
TESS_API tess_array *tess_random_choice(tess_session *session, tess_shape shape, tess_chunks chunks,
                                        int64_t count, bool replace, tess_array *weights);

TESS_END

#define tess_random_shuffle(...)                                                                   \
    TESS_SITED_ARRAY((tess_random_shuffle)(TESS_ARGS_2(_, AXIS, __VA_ARGS__)))
#define tess_random_choice(...) TESS_SITED_ARRAY((tess_random_choice)(__VA_ARGS__))
#define tess_random_exponential(...)                                                               \
    TESS_SITED_ARRAY((tess_random_exponential)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))
#define tess_random_gumbel(...)                                                                    \
    TESS_SITED_ARRAY((tess_random_gumbel)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_laplace(...)                                                                   \
    TESS_SITED_ARRAY((tess_random_laplace)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_logistic(...)                                                                  \
    TESS_SITED_ARRAY((tess_random_logistic)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_pareto(...)                                                                    \
    TESS_SITED_ARRAY((tess_random_pareto)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))
#define tess_random_power(...)                                                                     \
    TESS_SITED_ARRAY((tess_random_power)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))
#define tess_random_rayleigh(...)                                                                  \
    TESS_SITED_ARRAY((tess_random_rayleigh)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))
#define tess_random_weibull(...)                                                                   \
    TESS_SITED_ARRAY((tess_random_weibull)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))
#define tess_random_cauchy(...)                                                                    \
    TESS_SITED_ARRAY((tess_random_cauchy)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_triangular(...)                                                                \
    TESS_SITED_ARRAY((tess_random_triangular)(TESS_ARGS_6(_, _, _, REAL, REAL, REAL, __VA_ARGS__)))
#define tess_random_geometric(...)                                                                 \
    TESS_SITED_ARRAY((tess_random_geometric)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))
#define tess_random_lognormal(...)                                                                 \
    TESS_SITED_ARRAY((tess_random_lognormal)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_gamma(...)                                                                     \
    TESS_SITED_ARRAY((tess_random_gamma)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_beta(...)                                                                      \
    TESS_SITED_ARRAY((tess_random_beta)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_chisquare(...)                                                                 \
    TESS_SITED_ARRAY((tess_random_chisquare)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))
#define tess_random_f(...)                                                                         \
    TESS_SITED_ARRAY((tess_random_f)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_standard_t(...)                                                                \
    TESS_SITED_ARRAY((tess_random_standard_t)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))
#define tess_random_noncentral_chisquare(...)                                                      \
    TESS_SITED_ARRAY(                                                                              \
        (tess_random_noncentral_chisquare)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_noncentral_f(...)                                                              \
    TESS_SITED_ARRAY(                                                                              \
        (tess_random_noncentral_f)(TESS_ARGS_6(_, _, _, REAL, REAL, REAL, __VA_ARGS__)))
#define tess_random_negative_binomial(...)                                                         \
    TESS_SITED_ARRAY((tess_random_negative_binomial)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_wald(...)                                                                      \
    TESS_SITED_ARRAY((tess_random_wald)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_vonmises(...)                                                                  \
    TESS_SITED_ARRAY((tess_random_vonmises)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_poisson(...)                                                                   \
    TESS_SITED_ARRAY((tess_random_poisson)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))
#define tess_random_binomial(...)                                                                  \
    TESS_SITED_ARRAY((tess_random_binomial)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_hypergeometric(...)                                                            \
    TESS_SITED_ARRAY(                                                                              \
        (tess_random_hypergeometric)(TESS_ARGS_6(_, _, _, REAL, REAL, REAL, __VA_ARGS__)))
#define tess_random_logseries(...)                                                                 \
    TESS_SITED_ARRAY((tess_random_logseries)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))
#define tess_random_zipf(...)                                                                      \
    TESS_SITED_ARRAY((tess_random_zipf)(TESS_ARGS_4(_, _, _, REAL, __VA_ARGS__)))
#define tess_random_draw(...) TESS_SITED_ARRAY((tess_random_draw)(__VA_ARGS__))
#define tess_random_multinomial(...) TESS_SITED_ARRAY((tess_random_multinomial)(__VA_ARGS__))
#define tess_random_multivariate_hypergeometric(...)                                               \
    TESS_SITED_ARRAY((tess_random_multivariate_hypergeometric)(__VA_ARGS__))
#define tess_random_dirichlet(...) TESS_SITED_ARRAY((tess_random_dirichlet)(__VA_ARGS__))
#define tess_random_multivariate_normal(...)                                                       \
    TESS_SITED_ARRAY((tess_random_multivariate_normal)(__VA_ARGS__))
#define tess_random_permutation(...) TESS_SITED_ARRAY((tess_random_permutation)(__VA_ARGS__))

#endif
