// SPDX-License-Identifier: Apache-2.0
//
// Floating-point numbers as NumPy prints them. Each value is a double that `dtype` holds exactly,
// and gets the fewest digits that identify it in that dtype.

#ifndef TSI_OPS_IO_FLOAT_TEXT_H
#define TSI_OPS_IO_FLOAT_TEXT_H

#include <stdint.h>

#include "tessera/dtype.h"

#define TSI_FLOAT_TEXT_MAX 40

// The common form of the elements of an array, which all get the same width.
struct tsi_float_format {
    tess_dtype dtype;
    bool has_plus;       // positive numbers have a sign too
    int whole_width;     // before the point, with the sign
    int fraction_width;  // after the point
    int exponent_digits; // 0: there is no exponent
};

// Chooses the format for `count` values that are `stride` doubles apart.
struct tsi_float_format tsi_float_format_choose(tess_dtype dtype, bool has_plus,
                                                const double *values, int64_t count, int stride);

// Writes an element of an array.
void tsi_float_text_element(char out[TSI_FLOAT_TEXT_MAX], const struct tsi_float_format *format,
                            double value);

// Writes a number that stands alone. `whole_end` follows one that has no fraction and no exponent.
void tsi_float_text_scalar(char out[TSI_FLOAT_TEXT_MAX], tess_dtype dtype, double value,
                           bool has_plus, const char *whole_end);

#endif
