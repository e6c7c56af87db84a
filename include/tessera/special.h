// SPDX-License-Identifier: Apache-2.0
//
// The error, gamma and logistic functions of scipy.special, and tails of distributions.
//
// These functions broadcast, fuse and fail like those in elementwise.h. They convert integers and
// bool to float64, and fail with TESS_EDTYPE for complex numbers. At poles, infinities and zeros,
// they have the values of SciPy. The results are bitwise identical on every processor.
//
// The error of a function of one operand is a few ulps. The exceptions are tess_gammaln() and
// tess_digamma() near their roots below −1, where only the absolute error is that small.

#ifndef TESSERA_SPECIAL_H
#define TESSERA_SPECIAL_H

#include "tessera/array.h"
#include "tessera/operand.h"

TESS_BEGIN

// Returns the error function: 2/√π times the integral of exp(−t²) from 0 to `x`.
TESS_API tess_array *tess_erf(tess_array *x);

// Returns 1 − erf(x), accurately for large `x` too. It is 0 where exp(x²) overflows float64.
TESS_API tess_array *tess_erfc(tess_array *x);

// Returns exp(x²)·erfc(x).
TESS_API tess_array *tess_erfcx(tess_array *x);

// Returns the inverse of tess_erf(), or NaN outside [−1, 1].
TESS_API tess_array *tess_erfinv(tess_array *x);

// Returns the inverse of tess_erfc(), or NaN outside [0, 2].
TESS_API tess_array *tess_erfcinv(tess_array *x);

// Returns the cumulative distribution function of the standard normal distribution.
TESS_API tess_array *tess_ndtr(tess_array *x);

// Returns the inverse of tess_ndtr(), or NaN outside [0, 1].
TESS_API tess_array *tess_ndtri(tess_array *x);

// Returns the logarithm of tess_ndtr(), accurately in both tails.
TESS_API tess_array *tess_log_ndtr(tess_array *x);

// Returns the gamma function Γ(x). It is ±∞ at ±0, and NaN at the negative integers.
TESS_API tess_array *tess_gamma(tess_array *x);

// Returns log|Γ(x)|, which is +∞ at the poles.
TESS_API tess_array *tess_gammaln(tess_array *x);

// Returns 1/Γ(x), which is 0 at the poles.
TESS_API tess_array *tess_rgamma(tess_array *x);

// Returns the derivative of log Γ(x). It is ∓∞ at ±0, and NaN at the negative integers.
TESS_API tess_array *tess_digamma(tess_array *x);

// Returns the beta function Γ(a)·Γ(b)/Γ(a + b).
TESS_API tess_array *tess_beta(tess_array *a, tess_array *b);

// Returns the logarithm of the magnitude of tess_beta().
TESS_API tess_array *tess_betaln(tess_array *a, tess_array *b);

// Returns the logistic function 1/(1 + exp(−x)).
TESS_API tess_array *tess_expit(tess_array *x);

// Returns log(x/(1 − x)), the inverse of tess_expit(), or NaN outside [0, 1].
TESS_API tess_array *tess_logit(tess_array *x);

// Returns the logarithm of tess_expit(), accurately in both tails.
TESS_API tess_array *tess_log_expit(tess_array *x);

// Returns log(1 + exp(x)) without overflow.
TESS_API tess_array *tess_softplus(tess_array *x);

// Returns x·log(y), or 0 where `x` is 0 and `y` is not NaN.
TESS_API tess_array *tess_xlogy(tess_array *x, tess_array *y);

// Returns x·log(1 + y), or 0 where `x` is 0 and `y` is not NaN.
TESS_API tess_array *tess_xlog1py(tess_array *x, tess_array *y);

// Returns the probability that a χ² variate exceeds `x`, as float64. It is NaN unless `freedom` is
// positive and finite. The compute fails with TESS_ELIMIT beyond 10¹¹ degrees of freedom.
TESS_API tess_array *tess_chdtrc(tess_array *freedom, tess_array *x);

// The same for an F variate. Both tails of Student's t are tess_fdtrc(1, freedom, t²).
TESS_API tess_array *tess_fdtrc(tess_array *between, tess_array *within, tess_array *x);

// Returns exp(x) divided by its sum over `axes`, without overflow. Fails like tess_max().
TESS_API tess_array *tess_softmax(tess_array *x, tess_axes axes);

// Returns the logarithm of tess_softmax(), without underflow.
TESS_API tess_array *tess_log_softmax(tess_array *x, tess_axes axes);

// Returns the logarithm of the sum of exp(x) over `axes`, without overflow. `axes` may include
// TESS_KEEPDIMS. Fails like tess_sum().
TESS_API tess_array *tess_logsumexp(tess_array *x, tess_axes axes);

TESS_END

#define tess_erf(...) TESS_SITED_ARRAY((tess_erf)(__VA_ARGS__))
#define tess_erfc(...) TESS_SITED_ARRAY((tess_erfc)(__VA_ARGS__))
#define tess_erfcx(...) TESS_SITED_ARRAY((tess_erfcx)(__VA_ARGS__))
#define tess_erfinv(...) TESS_SITED_ARRAY((tess_erfinv)(__VA_ARGS__))
#define tess_erfcinv(...) TESS_SITED_ARRAY((tess_erfcinv)(__VA_ARGS__))
#define tess_ndtr(...) TESS_SITED_ARRAY((tess_ndtr)(__VA_ARGS__))
#define tess_ndtri(...) TESS_SITED_ARRAY((tess_ndtri)(__VA_ARGS__))
#define tess_log_ndtr(...) TESS_SITED_ARRAY((tess_log_ndtr)(__VA_ARGS__))
#define tess_gamma(...) TESS_SITED_ARRAY((tess_gamma)(__VA_ARGS__))
#define tess_gammaln(...) TESS_SITED_ARRAY((tess_gammaln)(__VA_ARGS__))
#define tess_rgamma(...) TESS_SITED_ARRAY((tess_rgamma)(__VA_ARGS__))
#define tess_digamma(...) TESS_SITED_ARRAY((tess_digamma)(__VA_ARGS__))
#define tess_beta(...) TESS_SITED_ARRAY((tess_beta)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_betaln(...) TESS_SITED_ARRAY((tess_betaln)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_expit(...) TESS_SITED_ARRAY((tess_expit)(__VA_ARGS__))
#define tess_logit(...) TESS_SITED_ARRAY((tess_logit)(__VA_ARGS__))
#define tess_log_expit(...) TESS_SITED_ARRAY((tess_log_expit)(__VA_ARGS__))
#define tess_softplus(...) TESS_SITED_ARRAY((tess_softplus)(__VA_ARGS__))
#define tess_xlogy(...) TESS_SITED_ARRAY((tess_xlogy)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_xlog1py(...) TESS_SITED_ARRAY((tess_xlog1py)(TESS_OPERANDS(__VA_ARGS__)))
#define tess_chdtrc(...) TESS_SITED_ARRAY((tess_chdtrc)(__VA_ARGS__))
#define tess_fdtrc(...) TESS_SITED_ARRAY((tess_fdtrc)(__VA_ARGS__))
#define tess_softmax(...) TESS_SITED_ARRAY((tess_softmax)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_log_softmax(...)                                                                      \
    TESS_SITED_ARRAY((tess_log_softmax)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))
#define tess_logsumexp(...) TESS_SITED_ARRAY((tess_logsumexp)(TESS_ARGS_2(_, AXES, __VA_ARGS__)))

#endif
