// SPDX-License-Identifier: Apache-2.0
//
// Conversions and arithmetic whose compute fails if a result does not fit its dtype.
//
// The functions on times take int64 counts of one unit, in which INT64_MIN is a missing time, as in
// NumPy's datetime64 and timedelta64. They broadcast their operands, and a result is missing if a
// time among them is. They fail with TESS_EDTYPE for other dtypes. Their compute fails with
// TESS_EOVERFLOW if the magnitude of a result exceeds INT64_MAX.

#ifndef TESSERA_CHECKED_H
#define TESSERA_CHECKED_H

#include "tessera/array.h"

TESS_BEGIN

// Like tess_cast(), but the compute fails with TESS_EDTYPE where that would give another number:
// for NaN or a value out of range if `dtype` is an integer type, and otherwise for a finite value
// that would become infinite. Rounding and truncation are no errors.
//
// `fill` is NULL or a scalar. It replaces NaN, and the compute fails if another value becomes equal
// to it. `what` is the subject of the message, such as "the variable 'tas'".
TESS_API tess_array *tess_cast_checked(tess_array *x, tess_dtype dtype, tess_array *fill,
                                       const char *what);

// Returns the sum of two times.
TESS_API tess_array *tess_time_add(tess_array *x, tess_array *y);

// Returns the difference of two times.
TESS_API tess_array *tess_time_subtract(tess_array *x, tess_array *y);

// Returns the product of a time and an int64 `factor`.
TESS_API tess_array *tess_time_multiply(tess_array *x, tess_array *factor);

// Checks times that were computed modulo 2⁶⁴, such as sums, and returns them. `estimate` is
// float64. It is within 2⁶² of the exact result, or NaN where the result is missing.
TESS_API tess_array *tess_time_check(tess_array *wrapped, tess_array *estimate);

TESS_END

#define tess_cast_checked(...) TESS_SITED_ARRAY((tess_cast_checked)(__VA_ARGS__))
#define tess_time_add(...) TESS_SITED_ARRAY((tess_time_add)(__VA_ARGS__))
#define tess_time_subtract(...) TESS_SITED_ARRAY((tess_time_subtract)(__VA_ARGS__))
#define tess_time_multiply(...) TESS_SITED_ARRAY((tess_time_multiply)(__VA_ARGS__))
#define tess_time_check(...) TESS_SITED_ARRAY((tess_time_check)(__VA_ARGS__))

#endif
