// SPDX-License-Identifier: Apache-2.0
//
// Each character adds six bits, and a byte is written as soon as there are eight.

#include "engine/storage/base64.h"

#include <string.h>

static const char digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

bool
tsi_base64_decode(const char *text, size_t length, unsigned char *out, size_t *bytes)
{
    if (length % 4 != 0) {
        return false;
    }
    for (int i = 0; i < 2 && length > 0 && text[length - 1] == '='; i++) {
        length--;
    }
    unsigned bits = 0;
    *bytes = 0;
    for (size_t i = 0; i < length; i++) {
        const char *digit = memchr(digits, text[i], sizeof digits - 1);
        if (digit == NULL) {
            return false;
        }
        bits = (bits & 0xFF) << 6 | (unsigned)(digit - digits);
        if (i % 4 > 0) {
            out[(*bytes)++] = (unsigned char)(bits >> (6 - i % 4 * 2));
        }
    }
    return true;
}

char *
tsi_base64_encode(const unsigned char *data, size_t bytes, char *text)
{
    char *end = text;
    for (size_t at = 0; at < bytes; at += 3) {
        unsigned char three[3] = {0};
        memcpy(three, data + at, bytes - at < 3 ? bytes - at : 3);
        const int group = three[0] << 16 | three[1] << 8 | three[2];
        for (size_t i = 0; i < 4; i++) {
            *end++ = (char)(at + i <= bytes ? digits[group >> (18 - 6 * i) & 63] : '=');
        }
    }
    *end = '\0';
    return text;
}
