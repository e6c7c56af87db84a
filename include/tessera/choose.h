// SPDX-License-Identifier: Apache-2.0
//
// Choosing each element from one of several arrays.
//
// All operands are broadcast, and the choices are promoted to a common dtype. These functions fail
// as tess_where() does, and with TESS_EINVAL if a list is NULL or `count` is less than 1.

#ifndef TESSERA_CHOOSE_H
#define TESSERA_CHOOSE_H

#include <stdbool.h>

#include "tessera/array.h"

// How tess_choose() handles an index that is negative or beyond the last choice.
typedef enum tess_choose_mode {
    TESS_CHOOSE_RAISE, // the computation fails with TESS_EINVAL
    TESS_CHOOSE_WRAP,  // use the index modulo the number of choices
    TESS_CHOOSE_CLIP,  // use the first or the last choice
} tess_choose_mode;

TESS_BEGIN

// Returns, at each position, the element of the first choice whose condition is nonzero. Where no
// condition holds, returns the element of `otherwise`, or 0 if `otherwise` is NULL.
TESS_API tess_array *tess_select(tess_array *const *conditions, tess_array *const *choices,
                                 int count, tess_array *otherwise);

// Evaluates a piecewise function of `x`, whose `pieces` are expressions of `x`. Unlike in
// tess_select(), the last condition that holds takes precedence, and the result has the shape and
// dtype of `x`.
TESS_API tess_array *tess_piecewise(tess_array *x, tess_array *const *conditions,
                                    tess_array *const *pieces, int count, tess_array *otherwise);

// Returns the element of `choices[i]` at each position where `index` is i. Fails with TESS_EDTYPE
// unless `index` has an integer or bool dtype.
TESS_API tess_array *tess_choose(tess_array *index, tess_array *const *choices, int count,
                                 tess_choose_mode mode);

// Returns `x`, with a check: computing a chunk fails with TESS_EINVAL and the first 200 bytes of
// `message` unless `condition` is true for all its elements. `condition` is broadcast to `x`.
TESS_API tess_array *tess_require(tess_array *x, tess_array *condition, const char *message);

// Like tess_require(), but the compute continues. The process that computes the chunk writes
// `message` to its standard error, and omits repetitions.
TESS_API tess_array *tess_warn_unless(tess_array *x, tess_array *condition, const char *message);

TESS_END

#define tess_select(...) TESS_SITED_ARRAY((tess_select)(__VA_ARGS__))
#define tess_piecewise(...) TESS_SITED_ARRAY((tess_piecewise)(__VA_ARGS__))
#define tess_choose(...) TESS_SITED_ARRAY((tess_choose)(__VA_ARGS__))
#define tess_require(...) TESS_SITED_ARRAY((tess_require)(__VA_ARGS__))
#define tess_warn_unless(...) TESS_SITED_ARRAY((tess_warn_unless)(__VA_ARGS__))

#endif
