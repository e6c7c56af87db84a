// SPDX-License-Identifier: Apache-2.0
//
// jansson refuses what is no strict JSON or does not fit int64. Such words are put into strings
// that begin with a mark before it parses, and are taken out of them after it has printed. The
// escape of a lone surrogate, which is how Python writes undecodable bytes, gets a mark likewise.

#include "engine/storage/json.h"

#include <errno.h>
#include <inttypes.h>
#include <math.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "engine/base/dtype.h"
#include "engine/base/memory.h"
#include "engine/kernel/kernel.h"

// U+FDD0, which Unicode keeps for a program's own use.
#define MARK "\xEF\xB7\x90"
// U+FDD1, in place of the "\u" of a lone surrogate.
#define SURROGATE_MARK "\xEF\xB7\x91"
// U+FEFF, with which editors of Windows begin a file.
#define ORDER_MARK "\xEF\xBB\xBF"
#define MARK_BYTES 3
// Every integer with fewer digits fits int64.
#define LONG_DIGITS 19
#define PRINTING (JSON_INDENT(2) | JSON_ENCODE_ANY)

static bool
is_in_word(unsigned char c)
{
    return (c >= '0' && c <= '9') || ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || c == '-' ||
           c == '+' || c == '.';
}

// The bytes of the string, word or other character that `text` begins with.
static size_t
token_bytes(const unsigned char *text, size_t count)
{
    size_t end = 1;
    if (text[0] == '"') {
        while (end < count && text[end] != '"') {
            end += text[end] == '\\' ? 2 : 1;
        }
        return end < count ? end + 1 : count;
    }
    while (is_in_word(text[0]) && end < count && is_in_word(text[end])) {
        end++;
    }
    return end;
}

static bool
needs_mark(const unsigned char *word, size_t count)
{
    const size_t sign = count > 0 && word[0] == '-';
    size_t end = sign;
    while (end < count && word[end] >= '0' && word[end] <= '9') {
        end++;
    }
    return (end == count && count - sign >= LONG_DIGITS) ||
           (count == 3 && memcmp(word, "NaN", 3) == 0) ||
           (count == sign + 8 && memcmp(word + sign, "Infinity", 8) == 0);
}

// 1 if `text` begins with the four digits of a high surrogate, 2 for a low one, and else 0.
static int
surrogate_at(const unsigned char *text, size_t count)
{
    char digits[5] = "";
    memcpy(digits, text, count < 4 ? count : 4);
    const long code = strspn(digits, "0123456789abcdefABCDEF") == 4 ? strtol(digits, NULL, 16) : 0;
    return code < 0xD800 || code > 0xDFFF ? 0 : code < 0xDC00 ? 1 : 2;
}

static int
escaped_surrogate_at(const unsigned char *text, size_t count)
{
    return count > 2 && text[0] == '\\' && text[1] == 'u' ? surrogate_at(text + 2, count - 2) : 0;
}

// These two copy a token, and return its new end.
static char *
mark_surrogates(char *out, const unsigned char *text, size_t count)
{
    for (const unsigned char *escape; (escape = memchr(text, '\\', count)) != NULL;) {
        const size_t left = count - (size_t)(escape - text);
        const int kind = escaped_surrogate_at(escape, left);
        const bool is_pair = kind == 1 && escaped_surrogate_at(escape + 6, left - 6) == 2;
        const size_t length = is_pair ? 12 : left < 2 ? left : 2;
        out = mempcpy(out, text, (size_t)(escape - text));
        out = kind != 0 && !is_pair ? stpcpy(out, SURROGATE_MARK) : mempcpy(out, escape, length);
        text = escape + length;
        count = left - length;
    }
    return mempcpy(out, text, count);
}

// `out` is not behind `text`.
static unsigned char *
unmark_surrogates(unsigned char *out, const unsigned char *text, size_t count)
{
    for (size_t at = 0; at < count;) {
        if (count - at > MARK_BYTES && memcmp(text + at, SURROGATE_MARK, MARK_BYTES) == 0 &&
            surrogate_at(text + at + MARK_BYTES, count - at - MARK_BYTES) != 0) {
            *out++ = '\\';
            *out++ = 'u';
            at += MARK_BYTES;
        }
        *out++ = text[at++];
    }
    return out;
}

tess_status
tsi_json_parse(struct tsi_span text, const char *name, json_t **value, struct tsi_error *error)
{
    if (text.bytes > 1 && (text.data[0] >= 0xFE || (text.data[0] == 0) != (text.data[1] == 0))) {
        *value = NULL;
        return tsi_error_set(error, TESS_EFORMAT, "%s is not JSON in UTF-8; it may be in UTF-16",
                             name);
    }
    // At worst three bytes become eight.
    char *strict = tsi_alloc(3 * text.bytes + 1);
    if (strict == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "no memory to read %s", name);
    }
    char *end = strict;
    const bool has_order_mark =
        text.bytes >= MARK_BYTES && memcmp(text.data, ORDER_MARK, MARK_BYTES) == 0;
    for (size_t at = has_order_mark ? MARK_BYTES : 0; at < text.bytes;) {
        const size_t count = token_bytes(text.data + at, text.bytes - at);
        const bool is_marked = count >= 3 && needs_mark(text.data + at, count);
        end = is_marked ? stpcpy(end, "\"" MARK) : end;
        end = mark_surrogates(end, text.data + at, count);
        end = is_marked ? stpcpy(end, "\"") : end;
        at += count;
    }
    json_error_t failure;
    *value = json_loadb(strict, (size_t)(end - strict), JSON_ALLOW_NUL, &failure);
    tsi_free(strict);
    return *value != NULL ? TESS_OK
                          : tsi_error_set(error, TESS_EFORMAT, "%s is not valid JSON: line %d: %s",
                                          name, failure.line, failure.text);
}

const char *
tsi_json_print(struct tsi_arena *arena, const json_t *value)
{
    const size_t bytes = json_dumpb(value, NULL, 0, PRINTING);
    unsigned char *text = bytes > 0 ? tsi_arena_alloc(arena, bytes + 1) : NULL;
    if (text == NULL || json_dumpb(value, (char *)text, bytes, PRINTING) != bytes) {
        return NULL;
    }
    size_t end = 0;
    for (size_t at = 0; at < bytes;) {
        const size_t count = token_bytes(text + at, bytes - at);
        const bool is_marked = count > MARK_BYTES + 2 &&
                               memcmp(text + at, "\"" MARK, MARK_BYTES + 1) == 0 &&
                               text[at + count] != ':' &&
                               needs_mark(text + at + MARK_BYTES + 1, count - MARK_BYTES - 2);
        const size_t kept = is_marked ? count - MARK_BYTES - 2 : count;
        const unsigned char *first = text + at + (is_marked ? MARK_BYTES + 1 : 0);
        end = (size_t)(unmark_surrogates(text + end, first, kept) - text);
        at += count;
    }
    text[end] = '\0';
    return (char *)text;
}

const char *
tsi_json_text(const json_t *object, const char *key)
{
    const char *text = json_string_value(json_object_get(object, key));
    return text != NULL ? text : "";
}

static bool
is_among(const char *word, const char *words)
{
    while (*words != '\0') {
        const size_t length = strcspn(words, " ");
        if (strncmp(words, word, length) == 0 && word[length] == '\0') {
            return true;
        }
        words += length + (words[length] == ' ');
    }
    return false;
}

const char *
tsi_json_unknown(json_t *object, const char *known)
{
    for (void *at = json_object_iter(object); at != NULL; at = json_object_iter_next(object, at)) {
        const char *key = json_object_iter_key(at);
        const json_t *need = json_object_get(json_object_iter_value(at), "must_understand");
        const bool is_of_netcdf = strncasecmp(key, "_nczarr", strlen("_nczarr")) == 0;
        if (!is_of_netcdf && !json_is_false(need) && !is_among(key, known)) {
            return key;
        }
    }
    return NULL;
}

// What a string has behind the mark, if it has one; "" of any other value.
static const char *
word_of(const json_t *value)
{
    const char *text = json_is_string(value) ? json_string_value(value) : "";
    return strncmp(text, MARK, MARK_BYTES) == 0 ? text + MARK_BYTES : text;
}

bool
tsi_json_is_text(const json_t *value)
{
    return json_is_string(value) && word_of(value) == json_string_value(value);
}

bool
tsi_json_real(const json_t *value, double *real)
{
    const char *word = word_of(value);
    *real = json_is_number(value) ? json_number_value(value) : strtod(word, NULL);
    return json_is_number(value) || needs_mark((const unsigned char *)word, strlen(word));
}

static bool
read_float(const json_t *value, tess_dtype dtype, uint64_t *bits)
{
    const char *word = word_of(value);
    const size_t digits = 2 * tess_dtype_bytes(dtype);
    if (strncmp(word, "0x", 2) == 0) {
        *bits = strtoull(word, NULL, 16);
        return strspn(word + 2, "0123456789abcdefABCDEF") == digits && word[2 + digits] == '\0';
    }
    double real = 0;
    const bool is_number = tsi_json_real(value, &real);
    *bits = tsi_scalar_from_f64(dtype, real).bits;
    return is_number;
}

static bool
read_integer(const json_t *value, tess_dtype dtype, uint64_t *bits)
{
    double real = json_is_true(value);
    if (!json_is_boolean(value) &&
        !(tsi_json_real(value, &real) && real == trunc(real) && fabs(real) <= 0x1p64)) {
        return false;
    }
    const bool is_negative = real < 0;
    errno = 0;
    uint64_t magnitude = fabs(real) < 0x1p64 ? (uint64_t)fabs(real) : UINT64_MAX;
    if (json_is_integer(value)) {
        magnitude = (uint64_t)llabs(json_integer_value(value));
    } else if (json_is_string(value)) {
        magnitude = strtoull(word_of(value) + is_negative, NULL, 10);
    }
    const uint64_t all = dtype == TESS_BOOL ? 1 : UINT64_MAX >> (64 - 8 * tess_dtype_bytes(dtype));
    *bits = (is_negative ? -magnitude : magnitude) & all;
    return errno == 0 &&
           (tsi_dtype_kind(dtype) == TSI_KIND_SIGNED ? magnitude <= all / 2 + is_negative
                                                     : !is_negative && magnitude <= all);
}

bool
tsi_json_element(const json_t *value, tess_dtype dtype, uint64_t element[2])
{
    const tess_dtype part = tsi_dtype_part(dtype);
    element[0] = element[1] = 0;
    if (part == dtype || !json_is_array(value)) {
        return tsi_dtype_kind(part) == TSI_KIND_FLOAT ? read_float(value, part, element)
                                                      : read_integer(value, dtype, element);
    }
    uint64_t imaginary = 0;
    const bool is_pair = json_array_size(value) == 2 &&
                         read_float(json_array_get(value, 0), part, element) &&
                         read_float(json_array_get(value, 1), part, &imaginary);
    memcpy((char *)element + tess_dtype_bytes(part), &imaginary, tess_dtype_bytes(part));
    return is_pair;
}

json_t *
tsi_json_of_element(const void *element, tess_dtype dtype, bool is_strict)
{
    const tess_dtype part = tsi_dtype_part(dtype);
    const size_t bytes = tess_dtype_bytes(part);
    if (part != dtype) {
        return json_pack("[oo]", tsi_json_of_element(element, part, is_strict),
                         tsi_json_of_element((const char *)element + bytes, part, is_strict));
    }
    struct tsi_scalar scalar = {0};
    memcpy(&scalar.bits, element, bytes);
    if (dtype == TESS_BOOL) {
        return json_boolean(scalar.bits != 0);
    }
    const double real = tsi_scalar_to_f64(dtype, scalar);
    if (tsi_dtype_kind(dtype) == TSI_KIND_FLOAT) {
        return isfinite(real) ? json_real(real)
                              : json_sprintf("%s%s", is_strict ? "" : MARK,
                                             isnan(real) ? "NaN"
                                             : real < 0  ? "-Infinity"
                                                         : "Infinity");
    }
    if (fabs(real) >= 0x1p62) {
        return json_sprintf(MARK "%s%" PRIu64, real < 0 ? "-" : "",
                            real < 0 ? -scalar.bits : scalar.bits);
    }
    return json_integer(bytes == sizeof scalar.bits ? (json_int_t)scalar.bits : (json_int_t)real);
}

json_t *
tsi_json_of_elements(const unsigned char *elements, size_t count, tess_dtype dtype,
                     bool is_big_endian)
{
    const size_t bytes = tess_dtype_bytes(dtype);
    json_t *list = count != 1 ? json_array() : NULL;
    for (size_t i = 0; i < count; i++) {
        uint64_t element[2] = {0};
        memcpy(element, elements + i * bytes, bytes);
        tsi_kernel_swap(is_big_endian ? 2 : 0, element, tess_dtype_bytes(tsi_dtype_part(dtype)));
        json_t *value = tsi_json_of_element(element, dtype, false);
        if (count == 1) {
            return value;
        }
        if (json_array_append_new(list, value) != 0) {
            json_decref(list);
            return NULL;
        }
    }
    return list;
}

json_t *
tsi_json_of_text(const char *text, size_t count)
{
    count = strnlen(text, count);
    json_t *value = json_stringn(text, count);
    char *wide = value == NULL ? tsi_alloc(2 * count + 1) : NULL;
    size_t end = 0;
    for (size_t i = 0; i < count && wide != NULL; i++) {
        const unsigned char c = (unsigned char)text[i];
        if (c >= 0x80) {
            wide[end++] = (char)(0xC0 | c >> 6);
        }
        wide[end++] = (char)(c >= 0x80 ? c & 0xBF : c);
    }
    value = wide != NULL ? json_stringn(wide, end) : value;
    tsi_free(wide);
    return value;
}

json_t *
tsi_json_of_padded_text(const char *text, size_t count)
{
    char *packed = tsi_alloc(count + 1);
    size_t end = 0;
    for (size_t i = 0; i < count && packed != NULL; i++) {
        packed[end] = text[i];
        end += text[i] != '\0';
    }
    json_t *value = packed != NULL ? tsi_json_of_text(packed, end) : NULL;
    tsi_free(packed);
    return value;
}
