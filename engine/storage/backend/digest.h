// SPDX-License-Identifier: Apache-2.0
//
// The checksums of objects that servers verify and report, in base64 as headers have them.

#ifndef TSI_STORAGE_BACKEND_DIGEST_H
#define TSI_STORAGE_BACKEND_DIGEST_H

#include "engine/storage/codec/codec.h"

// In the order of their speed.
enum tsi_digest_kind {
    TSI_DIGEST_CRC32C,
    TSI_DIGEST_CRC32,
    TSI_DIGEST_CRC64NVME,
    TSI_DIGEST_SHA1,
    TSI_DIGEST_SHA256,
    TSI_DIGEST_MD5,
    TSI_DIGEST_COUNT
};

// With the final zero.
#define TSI_DIGEST_TEXT_MAX 45

// False if the library for `kind` is missing. CRC-32C and CRC-64 need none.
bool tsi_digest_text(enum tsi_digest_kind kind, struct tsi_span content,
                     char text[TSI_DIGEST_TEXT_MAX]);

#define TSI_DIGEST_HEX_MAX 65

// The same in hexadecimal digits, as signatures have it.
bool tsi_digest_hex(enum tsi_digest_kind kind, struct tsi_span content,
                    char text[TSI_DIGEST_HEX_MAX]);

// Computes the HMAC-SHA256 of each message up to a NULL, with the previous result as its key, and
// writes the last result in hexadecimal digits. Returns false if OpenSSL is missing.
bool tsi_digest_hmac_chain(const char *secret, const char *const *messages,
                           char text[TSI_DIGEST_HEX_MAX]);

#endif
