// SPDX-License-Identifier: Apache-2.0
//
// Whether a comma is due is seen from the last character.

#include "scheduler/daemon/json.h"

#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/base/secrets.h"

static void
append(struct tsi_text *out, const char *text)
{
    tsi_text_append(out, text, strlen(text));
}

static void
begin_value(struct tsi_text *out, const char *key)
{
    if (out->count > 0 && out->chars[out->count - 1] != '{' && out->chars[out->count - 1] != '[') {
        append(out, ",");
    }
    if (key != NULL) {
        append(out, "\"");
        append(out, key);
        append(out, "\":");
    }
}

void
tsi_json_open(struct tsi_text *out, const char *key, char bracket)
{
    begin_value(out, key);
    tsi_text_append(out, &bracket, 1);
}

void
tsi_json_close(struct tsi_text *out, char bracket)
{
    tsi_text_append(out, &bracket, 1);
}

static void
append_digits(struct tsi_text *out, uint64_t value, size_t count_min)
{
    char digits[20];
    size_t count = 0;
    for (; value > 0 || count < count_min; value /= 10) {
        digits[sizeof digits - ++count] = (char)('0' + value % 10);
    }
    tsi_text_append(out, digits + sizeof digits - count, count);
}

void
tsi_json_bool(struct tsi_text *out, const char *key, bool value)
{
    begin_value(out, key);
    append(out, value ? "true" : "false");
}

void
tsi_json_number(struct tsi_text *out, const char *key, uint64_t value)
{
    begin_value(out, key);
    if (value > INT64_MAX) {
        append(out, "null");
    } else {
        append_digits(out, value, 1);
    }
}

void
tsi_json_seconds(struct tsi_text *out, const char *key, uint64_t ns)
{
    tsi_json_number(out, key, ns > INT64_MAX ? ns : ns / TSI_SECOND);
    if (ns <= INT64_MAX) {
        append(out, ".");
        append_digits(out, ns % TSI_SECOND / 1000, 6);
    }
}

// The bytes of the character at `at`; 0 if it is malformed, or a control character.
static size_t
measure_character(const unsigned char *at)
{
    static const uint32_t lowest[] = {0, 0, 0xA0, 0x800, 0x10000};
    if (at[0] < 0xC0 || at[0] > 0xF4) {
        return at[0] >= ' ' && at[0] <= '~' ? 1 : 0;
    }
    const size_t count = at[0] >= 0xF0 ? 4 : at[0] >= 0xE0 ? 3 : 2;
    uint32_t code = at[0] & (0x7FU >> count);
    for (size_t i = 1; i < count; i++) {
        if ((at[i] & 0xC0) != 0x80) {
            return 0;
        }
        code = code << 6 | (at[i] & 0x3FU);
    }
    const bool is_surrogate = code >= 0xD800 && code <= 0xDFFF;
    return code >= lowest[count] && code <= 0x10FFFF && !is_surrogate ? count : 0;
}

static void
quote_as_it_is(struct tsi_text *out, const char *text, bool has_lines)
{
    const char *plain = text;
    append(out, "\"");
    while (*text != '\0') {
        const size_t count = measure_character((const unsigned char *)text);
        if (count > 0 && *text != '"' && *text != '\\') {
            text += count;
            continue;
        }
        tsi_text_append(out, plain, (size_t)(text - plain));
        append(out, has_lines && *text == '\n'   ? "\\n"
                    : has_lines && *text == '\t' ? "    "
                    : count == 0                 ? "\uFFFD"
                    : *text == '"'               ? "\\\""
                                                 : "\\\\");
        plain = ++text;
    }
    append(out, plain);
    append(out, "\"");
}

// Every text of a status, a stream or a profile passes here.
static void
quote(struct tsi_text *out, const char *text, bool has_lines)
{
    const size_t count = strlen(text);
    if (tsi_secrets_find(text, count).count == 0) {
        quote_as_it_is(out, text, has_lines);
        return;
    }
    char *copy = tsi_alloc(count + 1);
    if (copy != nullptr) {
        tsi_secrets_hide(memcpy(copy, text, count + 1));
    }
    quote_as_it_is(out, copy != nullptr ? copy : TSI_SECRET_HIDDEN, has_lines);
    tsi_free(copy);
}

void
tsi_json_quote(struct tsi_text *out, const char *text)
{
    quote(out, text, false);
}

static void
write_text(struct tsi_text *out, const char *key, const char *text, bool has_lines)
{
    begin_value(out, key);
    if (text == NULL) {
        append(out, "null");
    } else {
        quote(out, text, has_lines);
    }
}

void
tsi_json_string(struct tsi_text *out, const char *key, const char *text)
{
    write_text(out, key, text, false);
}

void
tsi_json_lines(struct tsi_text *out, const char *key, const char *text)
{
    write_text(out, key, text, true);
}
