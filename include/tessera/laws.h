// SPDX-License-Identifier: Apache-2.0
//
// Random arrays from further distributions, with the same parameters as in NumPy.
//
// As in random.h, each array uses one stream, and an element depends only on the seed, the stream,
// its index and the parameters. Discrete distributions return int64 and saturate at its maximum.
// All others return float64. These functions fail as those in create.h do, and with TESS_EINVAL for
// a parameter that is not finite or is out of range.
//
// The distributions from tess_random_exponential() to tess_random_geometric() are sampled by
// inverting the distribution function, which fuses with the operations that read the result. Those
// from tess_random_beta() to tess_random_negative_binomial() are ratios and mixtures of gamma,
// normal and Poisson variates (Devroye, "Non-Uniform Random Variate Generation", 1986, chapters IX
// and X).

#ifndef TESSERA_LAWS_H
#define TESSERA_LAWS_H

#include <stdbool.h>

#include "tessera/array.h"

TESS_BEGIN

// Draws from the exponential distribution. Requires scale ≥ 0.
TESS_API tess_array *tess_random_exponential(tess_session *session, tess_shape shape,
                                             tess_chunks chunks, double scale);

// Draws from the Gumbel distribution. Requires scale ≥ 0.
TESS_API tess_array *tess_random_gumbel(tess_session *session, tess_shape shape, tess_chunks chunks,
                                        double location, double scale);

// Draws from the Laplace distribution. Requires scale ≥ 0.
TESS_API tess_array *tess_random_laplace(tess_session *session, tess_shape shape,
                                         tess_chunks chunks, double location, double scale);

// Draws from the logistic distribution. Requires scale ≥ 0.
TESS_API tess_array *tess_random_logistic(tess_session *session, tess_shape shape,
                                          tess_chunks chunks, double location, double scale);

// Draws from the Pareto II (Lomax) distribution, whose values start at 0. Requires a > 0.
TESS_API tess_array *tess_random_pareto(tess_session *session, tess_shape shape, tess_chunks chunks,
                                        double a);

// Draws from the power distribution on the interval from 0 to 1. Requires a > 0.
TESS_API tess_array *tess_random_power(tess_session *session, tess_shape shape, tess_chunks chunks,
                                       double a);

// Draws from the Rayleigh distribution. Requires scale ≥ 0.
TESS_API tess_array *tess_random_rayleigh(tess_session *session, tess_shape shape,
                                          tess_chunks chunks, double scale);

// Draws from the Weibull distribution. Requires a ≥ 0.
TESS_API tess_array *tess_random_weibull(tess_session *session, tess_shape shape,
                                         tess_chunks chunks, double a);

// Draws from the Cauchy distribution. Requires scale ≥ 0.
TESS_API tess_array *tess_random_cauchy(tess_session *session, tess_shape shape, tess_chunks chunks,
                                        double location, double scale);

// Draws from the triangular distribution. Requires left ≤ mode ≤ right and left < right.
TESS_API tess_array *tess_random_triangular(tess_session *session, tess_shape shape,
                                            tess_chunks chunks, double left, double mode,
                                            double right);

// Draws from the geometric distribution: the number of trials up to and including the first
// success. Requires 0 < p ≤ 1.
TESS_API tess_array *tess_random_geometric(tess_session *session, tess_shape shape,
                                           tess_chunks chunks, double p);

// Draws from the log-normal distribution: the exponential of a normal variate with the given `mean`
// and standard deviation `sigma`. Requires sigma ≥ 0.
TESS_API tess_array *tess_random_lognormal(tess_session *session, tess_shape shape,
                                           tess_chunks chunks, double mean, double sigma);

// Draws from the gamma distribution with the shape parameter `k`. Requires k ≥ 0 and scale ≥ 0.
//
// Method: Marsaglia and Tsang, "A simple method for generating gamma variables", ACM TOMS 26, 2000.
TESS_API tess_array *tess_random_gamma(tess_session *session, tess_shape shape, tess_chunks chunks,
                                       double k, double scale);

// Draws from the beta distribution. Requires a > 0 and b > 0.
TESS_API tess_array *tess_random_beta(tess_session *session, tess_shape shape, tess_chunks chunks,
                                      double a, double b);

// Draws from the chi-square distribution with `df` degrees of freedom. Requires df > 0.
TESS_API tess_array *tess_random_chisquare(tess_session *session, tess_shape shape,
                                           tess_chunks chunks, double df);

// Draws from the F distribution. Requires dfnum > 0 and dfden > 0.
TESS_API tess_array *tess_random_f(tess_session *session, tess_shape shape, tess_chunks chunks,
                                   double dfnum, double dfden);

// Draws from Student's t distribution with `df` degrees of freedom. Requires df > 0.
TESS_API tess_array *tess_random_standard_t(tess_session *session, tess_shape shape,
                                            tess_chunks chunks, double df);

// Draws from the noncentral chi-square distribution. Requires df > 0 and nonc ≥ 0.
TESS_API tess_array *tess_random_noncentral_chisquare(tess_session *session, tess_shape shape,
                                                      tess_chunks chunks, double df, double nonc);

// Draws from the noncentral F distribution. Requires dfnum > 0, dfden > 0 and nonc ≥ 0.
TESS_API tess_array *tess_random_noncentral_f(tess_session *session, tess_shape shape,
                                              tess_chunks chunks, double dfnum, double dfden,
                                              double nonc);

// Draws from the negative binomial distribution. Requires n > 0 and 0 < p ≤ 1.
TESS_API tess_array *tess_random_negative_binomial(tess_session *session, tess_shape shape,
                                                   tess_chunks chunks, double n, double p);

// Draws from the Wald (inverse Gaussian) distribution. Requires mean > 0 and scale > 0.
//
// Method: Michael, Schucany and Haas, "Generating random variates using transformations with
// multiple roots", The American Statistician 30, 1976.
TESS_API tess_array *tess_random_wald(tess_session *session, tess_shape shape, tess_chunks chunks,
                                      double mean, double scale);

// Draws angles from −π to π from the von Mises distribution centred on `mu`. Requires kappa ≥ 0.
//
// Method: Best and Fisher, "Efficient simulation of the von Mises distribution", Applied Statistics
// 28, 1979.
TESS_API tess_array *tess_random_vonmises(tess_session *session, tess_shape shape,
                                          tess_chunks chunks, double mu, double kappa);

// Draws from the Poisson distribution. `mean` must not exceed 9.2e18.
//
// Method: inversion for means below 10, and otherwise Hörmann, "The transformed rejection method
// for generating Poisson random variables", 1993.
TESS_API tess_array *tess_random_poisson(tess_session *session, tess_shape shape,
                                         tess_chunks chunks, double mean);

// Draws from the binomial distribution. `n` must be an integer below 2^53.
//
// Method: inversion for means below 10, and otherwise the transformed rejection of Hörmann, "The
// generation of binomial random variates", 1993.
TESS_API tess_array *tess_random_binomial(tess_session *session, tess_shape shape,
                                          tess_chunks chunks, double n, double p);

// Draws from the hypergeometric distribution: the number of good items among `sample` items taken
// without replacement from `good` + `bad` items. The total must be below 2^53.
//
// Method: Stadlober, "The ratio of uniforms approach for generating discrete random variates", J.
// Comput. Appl. Math. 31, 1990.
TESS_API tess_array *tess_random_hypergeometric(tess_session *session, tess_shape shape,
                                                tess_chunks chunks, double good, double bad,
                                                double sample);

// Draws from the logarithmic series distribution, in which the probability of k is proportional to
// p^k/k. Requires 0 ≤ p < 1.
//
// Method: Kemp, "Efficient generation of logarithmically distributed pseudo-random variables",
// Applied Statistics 30, 1981.
TESS_API tess_array *tess_random_logseries(tess_session *session, tess_shape shape,
                                           tess_chunks chunks, double p);

// Draws from the Zipf distribution, in which the probability of k < 2^63 is proportional to k^−a.
// Requires a > 1.
//
// Method: rejection, as in Devroye, section X.6.
TESS_API tess_array *tess_random_zipf(tess_session *session, tess_shape shape, tess_chunks chunks,
                                      double a);

// Draws from a distribution whose `count` parameters are real arrays, which are broadcast to
// `shape`. `law` names the distribution: the suffix of one of the functions above, such as "gamma",
// or "normal", "uniform" or "integers" (limited to ±2^53). Unless all parameters are constants,
// they are checked during the computation.
TESS_API tess_array *tess_random_draw(tess_session *session, tess_shape shape, tess_chunks chunks,
                                      const char *law, tess_array *const *parameters, int count);

// Draws from the multinomial distribution: the count of each outcome in `trials` trials. `chances`
// is the vector of probabilities. It is checked during the computation, and its last element is
// taken to be 1 minus the sum of the others. The result has an additional last axis of the same
// length.
//
// Method: each count is drawn in turn from the remaining trials (Devroye, chapter XI).
TESS_API tess_array *tess_random_multinomial(tess_session *session, tess_shape shape,
                                             tess_chunks chunks, int64_t trials,
                                             tess_array *chances);

// Draws from the multivariate hypergeometric distribution: the count of each colour among `sample`
// items taken without replacement. `colours` is the vector of item counts, and is checked during
// the computation. The result has an additional last axis of the same length.
//
// Method: each count is drawn in turn from the remaining items (Devroye, chapter XI).
TESS_API tess_array *tess_random_multivariate_hypergeometric(tess_session *session,
                                                             tess_shape shape, tess_chunks chunks,
                                                             int64_t sample, tess_array *colours);

// Draws vectors that sum to 1 from the Dirichlet distribution. `alpha` is a vector, and is checked
// during the computation. The result has an additional last axis of the same length.
//
// Method: normalized gamma variates (Devroye, chapter XI).
TESS_API tess_array *tess_random_dirichlet(tess_session *session, tess_shape shape,
                                           tess_chunks chunks, tess_array *alpha);

// Draws vectors from the multivariate normal distribution, along an additional last axis. Each is
// `mean` plus a standard normal vector times the symmetric square root of `covariance`, of which
// only the lower triangle is used. As with any matrix product, the rounding depends on the
// chunking. The computation fails with TESS_EINVAL if an eigenvalue is less than −1e-6 times the
// largest.
TESS_API tess_array *tess_random_multivariate_normal(tess_session *session, tess_shape shape,
                                                     tess_chunks chunks, tess_array *mean,
                                                     tess_array *covariance);

// Returns the integers from 0 to count − 1 in random order.
//
// Method: each element is computed from its index by a cipher on that range, without sorting. See
// Black and Rogaway, "Ciphers with arbitrary finite domains", CT-RSA 2002.
TESS_API tess_array *tess_random_permutation(tess_session *session, int64_t count,
                                             tess_chunks chunks);

// Returns `x` reordered along `axis` by tess_random_permutation().
TESS_API tess_array *tess_random_shuffle(tess_array *x, int axis);

// Draws indices from 0 to count − 1, for use with tess_take(). Unless `replace` is true, no index
// occurs twice. `weights` is NULL, or holds `count` finite, non-negative numbers to which the
// probabilities are proportional. Fails with TESS_EINVAL if there are too few items to draw from.
// Errors in the weights are reported by the computation.
//
// Method for weights: inversion, or without replacement, Efraimidis and Spirakis, "Weighted random
// sampling with a reservoir", 2006.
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
