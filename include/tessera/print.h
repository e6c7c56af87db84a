// SPDX-License-Identifier: Apache-2.0
//
// Printing arrays.
//
// The text is that of NumPy's print() with its default options, whatever the locale. Of an array
// with more than 1,000 elements, it shows the first and the last three indices of each axis, and
// only these corners are computed.
//
// Both functions fail as tess_compute() does, and with TESS_ELIMIT if the corners have more than
// 2²⁰ elements, which takes at least eight axes.

#ifndef TESSERA_PRINT_H
#define TESSERA_PRINT_H

#include "tessera/array.h"

TESS_BEGIN

// Writes `x` and a line break to standard output. A failure is also reported as a warning (see
// tess_on_warning()), so a program need not check the status. Fails with TESS_EIO if it cannot
// write.
TESS_API tess_status tess_print(tess_array *x);

// Sets `*text` to the text of `x`, without a final line break, or to the empty string on failure.
// The text is valid until this function or tess_print() is next called in the same session.
TESS_NODISCARD TESS_API tess_status tess_format(tess_array *x, const char **text);

TESS_END

#define tess_print(...) TESS_SITED_STATUS((tess_print)(__VA_ARGS__))
#define tess_format(...) TESS_SITED_STATUS((tess_format)(__VA_ARGS__))

#endif
