// SPDX-License-Identifier: Apache-2.0
//
// Encodes and decodes base64 (RFC 4648).

#ifndef TSI_STORAGE_BASE64_H
#define TSI_STORAGE_BASE64_H

#include <stddef.h>

// Decodes `length` characters, with their padding, into `out`. That has room for three quarters as
// many bytes, and may be the memory of `text` or lie before it. Returns false for any other text.
bool tsi_base64_decode(const char *text, size_t length, unsigned char *out, size_t *bytes);

#define TSI_BASE64_BYTES(bytes) (((bytes) + 2) / 3 * 4 + 1)

// Writes a padded C string of TSI_BASE64_BYTES() to `text`, and returns it.
char *tsi_base64_encode(const unsigned char *data, size_t bytes, char *text);

#endif
