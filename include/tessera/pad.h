// SPDX-License-Identifier: Apache-2.0
//
// Arrays with elements added at the ends of their axes, as by NumPy's pad().
//
// The axes of a set are padded one after the other, the first one first; for other widths on each
// axis there is a call for each. The chunks of the array stay, and what is added has its own. All
// fail with TESS_EAXIS for an axis that is not there, TESS_EINVAL for a negative width or a mode
// that is not theirs, TESS_ESHAPE where a mode needs elements and there are none.

#ifndef TESSERA_PAD_H
#define TESSERA_PAD_H

#include "tessera/array.h"

// What stands around a b c d. The numbers stay; modes are appended.
typedef enum tess_pad_mode {
    TESS_PAD_CONSTANT,      // a value, or zero
    TESS_PAD_LINEAR_RAMP,   // a straight line from a value, or zero, to the edge
    TESS_PAD_EDGE,          // a a | a b c d | d d
    TESS_PAD_WRAP,          // c d | a b c d | a b
    TESS_PAD_REFLECT,       // c b | a b c d | c b
    TESS_PAD_SYMMETRIC,     // b a | a b c d | d c
    TESS_PAD_REFLECT_ODD,   // twice the edge less what TESS_PAD_REFLECT has
    TESS_PAD_SYMMETRIC_ODD, // the same of TESS_PAD_SYMMETRIC
    TESS_PAD_MINIMUM,       // statistics of each line; of integers they are rounded
    TESS_PAD_MAXIMUM,
    TESS_PAD_MEAN,
    TESS_PAD_MEDIAN,
} tess_pad_mode;

TESS_BEGIN

// `x` with `before` and `after` more elements on each axis of the set, which may be more than it
// has.
TESS_API tess_array *tess_pad(tess_array *x, tess_axes axes, int64_t before, int64_t after,
                              tess_pad_mode mode);

// TESS_PAD_CONSTANT or TESS_PAD_LINEAR_RAMP with the outermost values `first` and `last`, which are
// broadcast.
TESS_API tess_array *tess_pad_values(tess_array *x, tess_axes axes, int64_t before, int64_t after,
                                     tess_pad_mode mode, tess_array *first, tess_array *last);

// A statistic of only the `first` and the `last` so many elements of each line.
TESS_API tess_array *tess_pad_statistic(tess_array *x, tess_axes axes, int64_t before,
                                        int64_t after, tess_pad_mode mode, int64_t first,
                                        int64_t last);

TESS_END

#define tess_pad(...) TESS_SITED_ARRAY((tess_pad)(TESS_ARGS_5(_, AXES, _, _, _, __VA_ARGS__)))
#define tess_pad_values(...)                                                                       \
    TESS_SITED_ARRAY((tess_pad_values)(TESS_ARGS_7(_, AXES, _, _, _, _, _, __VA_ARGS__)))
#define tess_pad_statistic(...)                                                                    \
    TESS_SITED_ARRAY((tess_pad_statistic)(TESS_ARGS_7(_, AXES, _, _, _, _, _, __VA_ARGS__)))

#endif
