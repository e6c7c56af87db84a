// SPDX-License-Identifier: Apache-2.0
//
// Padding arrays at the ends of their axes, like NumPy's pad().
//
// The axes in a set are padded one at a time, in increasing order. To use different widths on
// different axes, make one call per axis. The original chunks are preserved, and the padding gets
// its own chunks.
//
// All functions fail with TESS_EAXIS for an axis out of range, TESS_EINVAL for a negative width or
// a mode that the function does not support, and TESS_ESHAPE if the mode needs elements but the
// axis is empty.

#ifndef TESSERA_PAD_H
#define TESSERA_PAD_H

#include "tessera/array.h"

// How an axis with the elements a b c d is padded. The values are stable, and new ones are only
// appended. The statistical modes round their result for integer dtypes.
typedef enum tess_pad_mode {
    TESS_PAD_CONSTANT,      // a given value, or zero
    TESS_PAD_LINEAR_RAMP,   // a linear ramp from a given value, or zero, to the edge
    TESS_PAD_EDGE,          // a a | a b c d | d d
    TESS_PAD_WRAP,          // c d | a b c d | a b
    TESS_PAD_REFLECT,       // c b | a b c d | c b
    TESS_PAD_SYMMETRIC,     // b a | a b c d | d c
    TESS_PAD_REFLECT_ODD,   // twice the edge value minus the padding of TESS_PAD_REFLECT
    TESS_PAD_SYMMETRIC_ODD, // twice the edge value minus the padding of TESS_PAD_SYMMETRIC
    TESS_PAD_MINIMUM,       // the minimum along the axis
    TESS_PAD_MAXIMUM,       // the maximum along the axis
    TESS_PAD_MEAN,          // the mean along the axis
    TESS_PAD_MEDIAN,        // the median along the axis
} tess_pad_mode;

TESS_BEGIN

// Pads each axis in `axes` with `before` elements at the start and `after` elements at the end. The
// padding may be longer than the axis.
TESS_API tess_array *tess_pad(tess_array *x, tess_axes axes, int64_t before, int64_t after,
                              tess_pad_mode mode);

// Pads with TESS_PAD_CONSTANT or TESS_PAD_LINEAR_RAMP, using `first` and `last` as the outermost
// values at the start and the end. Both are broadcast.
TESS_API tess_array *tess_pad_values(tess_array *x, tess_axes axes, int64_t before, int64_t after,
                                     tess_pad_mode mode, tess_array *first, tess_array *last);

// Pads with a statistical mode, using only the first `first` elements along the axis for the start
// and the last `last` elements for the end.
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
