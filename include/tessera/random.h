// SPDX-License-Identifier: Apache-2.0
//
// Random arrays.
//
// An element depends only on the session's seed, the array's stream and the element's index in the
// whole array. The first random array of a session uses stream 0, the next stream 1, and so on. The
// same program with the same seed therefore produces the same arrays for any chunking and any
// number of workers, and computing only a slice gives the same values as slicing the full result.
//
// The generator is Philox4x32-10 (Salmon, Moraes, Dror and Shaw, "Parallel Random Numbers: As Easy
// as 1, 2, 3", SC 2011). Its key is the seed, and its counter is the pair of element block and
// stream. docs/reference/random.md specifies which bits each element uses. Changing that requires
// a new version of the wire protocol.

#ifndef TESSERA_RANDOM_H
#define TESSERA_RANDOM_H

#include "tessera/array.h"

TESS_BEGIN

// Sets the seed and the stream of the session's next random array. Later arrays use the same seed
// and the following streams.
TESS_API void tess_random_seed(tess_session *session, uint64_t seed, uint32_t stream);

// Draws float64 values from the normal distribution with the given mean and standard deviation, by
// the Box-Muller transform of two 53-bit uniform variates. Fails with TESS_EINVAL if `deviation` is
// negative or a parameter is not finite.
TESS_API tess_array *tess_random_normal(tess_session *session, tess_shape shape, tess_chunks chunks,
                                        double mean, double deviation);

// Draws from the normal distribution with mean 0 and standard deviation 1. `dtype` must be a real
// floating-point type. Values are generated in float64 and rounded to it.
TESS_API tess_array *tess_random_standard_normal(tess_session *session, tess_shape shape,
                                                 tess_chunks chunks, tess_dtype dtype);

// Draws float64 values uniformly from [low, high), using 53 random bits each. Fails with
// TESS_EINVAL if high < low or a parameter is not finite.
TESS_API tess_array *tess_random_uniform(tess_session *session, tess_shape shape,
                                         tess_chunks chunks, double low, double high);

// Draws integers uniformly from [low, high). Fails with TESS_EINVAL if high ≤ low, and with
// TESS_EDTYPE if `dtype` is not an integer type or cannot represent the range.
TESS_API tess_array *tess_random_integers(tess_session *session, tess_shape shape,
                                          tess_chunks chunks, tess_dtype dtype, int64_t low,
                                          int64_t high);

TESS_END

#define tess_random_normal(...)                                                                    \
    TESS_SITED_ARRAY((tess_random_normal)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_standard_normal(...)                                                           \
    TESS_SITED_ARRAY((tess_random_standard_normal)(__VA_ARGS__))
#define tess_random_uniform(...)                                                                   \
    TESS_SITED_ARRAY((tess_random_uniform)(TESS_ARGS_5(_, _, _, REAL, REAL, __VA_ARGS__)))
#define tess_random_integers(...) TESS_SITED_ARRAY((tess_random_integers)(__VA_ARGS__))

#endif
