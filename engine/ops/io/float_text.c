// SPDX-License-Identifier: Apache-2.0
//
// The C library rounds to decimal digits and back. Only digits and exponents are exchanged with it,
// so the decimal point of the locale has no effect.

#include "engine/ops/io/float_text.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/half.h"
#include "engine/base/number.h"

enum { FRACTION_DIGITS_MAX = 8, DOUBLE_DIGITS = 17 };

// The number significand × 10^exponent.
struct decimal {
    uint64_t significand;
    int exponent;
};

// The pieces of a number's text.
struct parts {
    char whole[TSI_FLOAT_TEXT_MAX]; // with the sign
    char fraction[TSI_FLOAT_TEXT_MAX];
    int exponent;
};

static double
round_to_dtype(tess_dtype dtype, double value)
{
    switch (dtype) {
    case TESS_F16:
        return tsi_half_from_f16(tsi_half_to_f16(tsi_half_to_odd(value)));
    case TESS_BF16:
        return tsi_half_from_bf16(tsi_half_to_bf16(tsi_half_to_odd(value)));
    case TESS_F32:
        return (float)value;
    default:
        return value;
    }
}

static struct decimal
round_to_digits(double size, int digits)
{
    char text[64];
    snprintf(text, sizeof text, "%.*e", digits - 1, size);
    struct decimal rounded = {0};
    const char *at = text;
    for (; *at != 'e'; at++) {
        if (*at >= '0' && *at <= '9') {
            rounded.significand = 10 * rounded.significand + (uint64_t)(*at - '0');
        }
    }
    rounded.exponent = (int)strtol(at + 1, NULL, 10) - (digits - 1);
    return rounded;
}

static bool
identifies(struct decimal number, tess_dtype dtype, double size)
{
    char text[64];
    snprintf(text, sizeof text, "%" PRIu64 "e%d", number.significand, number.exponent);
    return (dtype == TESS_F32 ? strtof(text, NULL) : round_to_dtype(dtype, strtod(text, NULL))) ==
           size;
}

// Above a power of two, floats are twice as far apart as below it. The next larger decimal may then
// identify a number although the nearest one does not.
static struct decimal
find_shortest(tess_dtype dtype, double size)
{
    const bool is_power = frexp(size, &(int){0}) == 0.5;
    for (int digits = 1; digits < DOUBLE_DIGITS; digits++) {
        struct decimal number = round_to_digits(size, digits);
        if (identifies(number, dtype, size)) {
            return number;
        }
        number.significand++;
        if (is_power && identifies(number, dtype, size)) {
            return number;
        }
    }
    return round_to_digits(size, DOUBLE_DIGITS);
}

static int
count_digits(uint64_t number)
{
    return snprintf(NULL, 0, "%" PRIu64, number);
}

static struct decimal
trim_zeros(struct decimal number)
{
    while (number.significand != 0 && number.significand % 10 == 0) {
        number.significand /= 10;
        number.exponent++;
    }
    return number;
}

static const char *
sign_of(double value, bool has_plus)
{
    return signbit(value) && !isnan(value) ? "-" : has_plus ? "+" : "";
}

// Without an exponent, the number must be below 10^16, and zero or at least 10^−5.
static struct parts
split(struct decimal number, const char *sign, bool has_exponent)
{
    static const char zeros[] = "0000000000000000";
    char digits[TSI_FLOAT_TEXT_MAX];
    const int count = snprintf(digits, sizeof digits, "%" PRIu64, number.significand);
    const int before = has_exponent ? 1 : count + number.exponent;
    const int taken = before < 0 ? 0 : before > count ? count : before;
    struct parts parts = {.exponent = count + number.exponent - 1};
    snprintf(parts.whole, sizeof parts.whole, "%s%.*s%.*s", sign, taken, digits,
             before <= 0 ? 1 : before - taken, zeros);
    snprintf(parts.fraction, sizeof parts.fraction, "%.*s%s", before < 0 ? -before : 0, zeros,
             digits + taken);
    return parts;
}

// A number with an exponent gets at least `fraction_min` digits after the point.
static struct parts
split_element(const struct tsi_float_format *format, double value, int fraction_min)
{
    const bool has_exponent = format->exponent_digits > 0;
    const double size = fabs(value);
    struct decimal number = trim_zeros(find_shortest(format->dtype, size));
    const int count = count_digits(number.significand);
    const int fraction = has_exponent ? count - 1 : -number.exponent;
    if (fraction > FRACTION_DIGITS_MAX) {
        number = trim_zeros(round_to_digits(size, count - fraction + FRACTION_DIGITS_MAX));
    } else if (has_exponent && fraction < fraction_min && size > 0) {
        number = round_to_digits(size, 1 + fraction_min);
    }
    return split(number, sign_of(value, format->has_plus), has_exponent);
}

// From this size on, a number has an exponent.
static double
positional_limit(tess_dtype dtype, double of_float64)
{
    return dtype == TESS_F64 ? of_float64 : dtype == TESS_F32 ? 1e6 : 1e3;
}

static bool
needs_exponent(tess_dtype dtype, const double *values, int64_t count, int stride)
{
    double least = INFINITY;
    double most = 0;
    for (int64_t i = 0; i < count; i++) {
        const double size = fabs(values[i * stride]);
        if (isfinite(size) && size > 0) {
            least = fmin(least, size);
            most = fmax(most, size);
        }
    }
    return most >= positional_limit(dtype, 1e8) || least < round_to_dtype(dtype, 1e-4) ||
           round_to_dtype(dtype, most / least) > 1000;
}

static void
widen(int *width, int64_t needed)
{
    *width = (int)tsi_number_larger(*width, needed);
}

// The width of the point and of all that follows it.
static int
width_from_point(const struct tsi_float_format *format)
{
    return 1 + format->fraction_width +
           (format->exponent_digits > 0 ? 2 + format->exponent_digits : 0);
}

struct tsi_float_format
tsi_float_format_choose(tess_dtype dtype, bool has_plus, const double *values, int64_t count,
                        int stride)
{
    struct tsi_float_format format = {
        dtype, has_plus, .exponent_digits = needs_exponent(dtype, values, count, stride) ? 2 : 0};
    int word_width = 0; // of nan and inf
    for (int64_t i = 0; i < count; i++) {
        const double value = values[i * stride];
        if (!isfinite(value)) {
            widen(&word_width, 3 + (int64_t)strlen(sign_of(value, has_plus)));
            continue;
        }
        const struct parts parts = split_element(&format, value, 0);
        widen(&format.whole_width, (int64_t)strlen(parts.whole));
        widen(&format.fraction_width, (int64_t)strlen(parts.fraction));
        if (format.exponent_digits > 0) {
            widen(&format.exponent_digits, count_digits((uint64_t)abs(parts.exponent)));
        }
    }
    widen(&format.whole_width, word_width - width_from_point(&format));
    return format;
}

static void
write_word(char out[TSI_FLOAT_TEXT_MAX], double value, bool has_plus, int width)
{
    char word[8];
    snprintf(word, sizeof word, "%s%s", sign_of(value, has_plus), isnan(value) ? "nan" : "inf");
    snprintf(out, TSI_FLOAT_TEXT_MAX, "%*s", width, word);
}

void
tsi_float_text_element(char out[TSI_FLOAT_TEXT_MAX], const struct tsi_float_format *format,
                       double value)
{
    if (!isfinite(value)) {
        write_word(out, value, format->has_plus, format->whole_width + width_from_point(format));
        return;
    }
    const struct parts parts = split_element(format, value, format->fraction_width);
    if (format->exponent_digits == 0) {
        snprintf(out, TSI_FLOAT_TEXT_MAX, "%*s.%-*s", format->whole_width, parts.whole,
                 format->fraction_width, parts.fraction);
        return;
    }
    const int missing = format->fraction_width - (int)strlen(parts.fraction);
    snprintf(out, TSI_FLOAT_TEXT_MAX, "%*s.%s%.*se%+0*d", format->whole_width, parts.whole,
             parts.fraction, missing, "00000000", 1 + format->exponent_digits, parts.exponent);
}

void
tsi_float_text_scalar(char out[TSI_FLOAT_TEXT_MAX], tess_dtype dtype, double value, bool has_plus,
                      const char *whole_end)
{
    if (!isfinite(value)) {
        write_word(out, value, has_plus, 0);
        return;
    }
    const double size = fabs(value);
    const bool has_exponent = size >= positional_limit(dtype, 1e16) || (size > 0 && size < 1e-4);
    const struct parts parts =
        split(trim_zeros(find_shortest(dtype, size)), sign_of(value, has_plus), has_exponent);
    const char *point = parts.fraction[0] != '\0' ? "." : has_exponent ? "" : whole_end;
    const int length =
        snprintf(out, TSI_FLOAT_TEXT_MAX, "%s%s%s", parts.whole, point, parts.fraction);
    if (has_exponent) {
        snprintf(out + length, (size_t)(TSI_FLOAT_TEXT_MAX - length), "e%+03d", parts.exponent);
    }
}
