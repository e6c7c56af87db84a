// SPDX-License-Identifier: Apache-2.0
//
// MD5, SHA and HMAC come from OpenSSL, which has no CRC-64.

#include "engine/storage/backend/digest.h"

#include <openssl/hmac.h>
#include <pthread.h>
#include <string.h>

#include "engine/storage/base64.h"
#include "engine/storage/library.h"

#define DIGEST_BYTES_MAX 32
// Of CRC-64/NVME, lowest bit first.
#define CRC64_POLYNOMIAL UINT64_C(0x9A6C9329AC4BC9B5)

#define SYMBOLS(ROW) ROW(EVP_Q_digest) ROW(EVP_sha256) ROW(HMAC)
// A symbol is also looked for in the dependencies of a library.
TSI_LIBRARY(openssl, "libssl.so.3", SYMBOLS);

static pthread_once_t tables_once = PTHREAD_ONCE_INIT;
static uint64_t crc64_tables[8][256]; // table k is for a byte that k more bytes follow

static void
fill_tables(void)
{
    for (uint64_t byte = 0; byte < 256; byte++) {
        uint64_t sum = byte;
        for (int bit = 0; bit < 64; bit++) {
            sum = sum >> 1 ^ (sum & 1) * CRC64_POLYNOMIAL;
            crc64_tables[bit / 8][byte] = sum;
        }
    }
}

static uint64_t
crc64(struct tsi_span content)
{
    pthread_once(&tables_once, fill_tables);
    uint64_t sum = UINT64_MAX;
    size_t at = 0;
    for (; at + sizeof sum <= content.bytes; at += sizeof sum) {
        uint64_t word;
        memcpy(&word, content.data + at, sizeof word);
        word ^= sum;
        sum = 0;
#pragma GCC unroll 8
        for (int i = 0; i < 8; i++) {
            sum ^= crc64_tables[7 - i][word >> 8 * i & 0xFF];
        }
    }
    for (; at < content.bytes; at++) {
        sum = sum >> 8 ^ crc64_tables[0][(sum ^ content.data[at]) & 0xFF];
    }
    return ~sum;
}

static size_t
put_big_endian(uint64_t number, size_t bytes, unsigned char *out)
{
    for (size_t i = 0; i < bytes; i++) {
        out[i] = (unsigned char)(number >> 8 * (bytes - 1 - i));
    }
    return bytes;
}

static size_t
put_hash(const char *name, const char *properties, struct tsi_span content, unsigned char *out)
{
    size_t bytes = 0;
    const bool is_done = tsi_library_load(&openssl_library, nullptr) == TESS_OK &&
                         openssl.EVP_Q_digest(nullptr, name, properties, content.data,
                                              content.bytes, out, &bytes) == 1;
    return is_done ? bytes : 0;
}

// Returns the number of bytes, or 0 if a library is missing.
static size_t
put_digest(enum tsi_digest_kind kind, struct tsi_span content, unsigned char *out)
{
    uint32_t sum = 0;
    switch (kind) {
    case TSI_DIGEST_CRC32C:
        return put_big_endian(tsi_codec_crc32c(content), sizeof sum, out);
    case TSI_DIGEST_CRC32:
        return tsi_codec_crc32(content, &sum, NULL) == TESS_OK
                   ? put_big_endian(sum, sizeof sum, out)
                   : 0;
    case TSI_DIGEST_CRC64NVME:
        return put_big_endian(crc64(content), sizeof(uint64_t), out);
    case TSI_DIGEST_SHA1:
        return put_hash("SHA1", nullptr, content, out);
    case TSI_DIGEST_SHA256:
        return put_hash("SHA256", nullptr, content, out);
    default:
        // MD5 only detects damage here, so a FIPS policy of the system does not apply.
        return put_hash("MD5", "-fips", content, out);
    }
}

bool
tsi_digest_text(enum tsi_digest_kind kind, struct tsi_span content, char text[TSI_DIGEST_TEXT_MAX])
{
    unsigned char digest[DIGEST_BYTES_MAX] = {};
    const size_t bytes = put_digest(kind, content, digest);
    tsi_base64_encode(digest, bytes, text);
    return bytes > 0;
}

static void
put_hex(const unsigned char *digest, size_t bytes, char *text)
{
    static const char digits[] = "0123456789abcdef";
    for (size_t at = 0; at < bytes; at++) {
        *text++ = digits[digest[at] >> 4];
        *text++ = digits[digest[at] & 15];
    }
    *text = '\0';
}

bool
tsi_digest_hex(enum tsi_digest_kind kind, struct tsi_span content, char text[TSI_DIGEST_HEX_MAX])
{
    unsigned char digest[DIGEST_BYTES_MAX] = {0};
    const size_t bytes = put_digest(kind, content, digest);
    put_hex(digest, bytes, text);
    return bytes > 0;
}

bool
tsi_digest_hmac_chain(const char *secret, const char *const *messages,
                      char text[TSI_DIGEST_HEX_MAX])
{
    if (tsi_library_load(&openssl_library, NULL) != TESS_OK) {
        return false;
    }
    unsigned char last[DIGEST_BYTES_MAX] = {0};
    const void *key = secret;
    int key_bytes = (int)strlen(secret);
    for (; *messages != NULL; messages++) {
        unsigned char next[sizeof last];
        if (openssl.HMAC(openssl.EVP_sha256(), key, key_bytes, (const unsigned char *)*messages,
                         strlen(*messages), next, NULL) == NULL) {
            return false;
        }
        key = memcpy(last, next, sizeof last);
        key_bytes = sizeof last;
    }
    put_hex(last, sizeof last, text);
    return true;
}
