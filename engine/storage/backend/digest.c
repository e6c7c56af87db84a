// SPDX-License-Identifier: Apache-2.0
//
// Every upload needs MD5 (RFC 1321), so it does not depend on the TLS library that libcurl happens
// to have, or on a FIPS policy that disables it there. SHA and HMAC come from OpenSSL.

#include "engine/storage/backend/digest.h"

#include <math.h>
#include <pthread.h>
#include <string.h>

#include "engine/storage/library.h"

#define DIGEST_BYTES_MAX 32
#define MD5_BLOCK_BYTES 64
// Of CRC-64/NVME, lowest bit first.
#define CRC64_POLYNOMIAL UINT64_C(0x9A6C9329AC4BC9B5)

typedef unsigned char *hash_function(const unsigned char *data, size_t bytes, unsigned char *out);

static struct {
    hash_function *sha1;
    hash_function *sha256;
    const void *(*sha256_method)(void);
    unsigned char *(*hmac)(const void *method, const void *key, int key_bytes, const void *data,
                           size_t bytes, unsigned char *out, unsigned *out_bytes);
} hashes;
// A symbol is also looked for in the dependencies of a library.
static struct tsi_library hashes_library = {
    "libssl.so.3\0libcurl.so.4\0", "SHA1\0SHA256\0EVP_sha256\0HMAC\0", &hashes, NULL, false, NULL};

static pthread_once_t tables_once = PTHREAD_ONCE_INIT;
static uint32_t md5_sines[64];
static uint64_t crc64_tables[8][256]; // table k is for a byte that k more bytes follow

static void
fill_tables(void)
{
    for (int i = 0; i < 64; i++) {
        md5_sines[i] = (uint32_t)ldexp(fabs(sin(i + 1)), 32);
    }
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

static void
add_md5_block(uint32_t state[4], const unsigned char *block)
{
    static const int rotations[4][4] = {
        {7, 12, 17, 22}, {5, 9, 14, 20}, {4, 11, 16, 23}, {6, 10, 15, 21}};
    static const int first_word[4] = {0, 1, 5, 0};
    static const int word_step[4] = {1, 5, 3, 7};
    uint32_t words[16];
    memcpy(words, block, sizeof words);
    uint32_t a = state[0];
    uint32_t b = state[1];
    uint32_t c = state[2];
    uint32_t d = state[3];
#pragma GCC unroll 64
    for (int i = 0; i < 64; i++) {
        const int round = i / 16;
        const int rotation = rotations[round][i % 4];
        const uint32_t mixed = round == 0   ? d ^ (b & (c ^ d))
                               : round == 1 ? (b & d) + (c & ~d)
                               : round == 2 ? b ^ c ^ d
                                            : c ^ (b | ~d);
        const uint32_t sum =
            a + md5_sines[i] + words[(first_word[round] + word_step[round] * i) % 16] + mixed;
        a = d;
        d = c;
        c = b;
        b += sum << rotation | sum >> (32 - rotation);
    }
    state[0] += a;
    state[1] += b;
    state[2] += c;
    state[3] += d;
}

static size_t
put_md5(struct tsi_span content, unsigned char *out)
{
    uint32_t state[4] = {0x67452301, 0xEFCDAB89, 0x98BADCFE, 0x10325476};
    const size_t rest = content.bytes % MD5_BLOCK_BYTES;
    for (size_t at = 0; at < content.bytes - rest; at += MD5_BLOCK_BYTES) {
        add_md5_block(state, content.data + at);
    }
    const uint64_t bits = 8 * (uint64_t)content.bytes;
    unsigned char tail[2 * MD5_BLOCK_BYTES] = {0};
    const size_t tail_bytes = rest + sizeof bits < MD5_BLOCK_BYTES ? MD5_BLOCK_BYTES : sizeof tail;
    if (rest > 0) {
        memcpy(tail, content.data + content.bytes - rest, rest);
    }
    tail[rest] = 0x80;
    memcpy(tail + tail_bytes - sizeof bits, &bits, sizeof bits);
    for (size_t at = 0; at < tail_bytes; at += MD5_BLOCK_BYTES) {
        add_md5_block(state, tail + at);
    }
    memcpy(out, state, sizeof state);
    return sizeof state;
}

static size_t
put_big_endian(uint64_t number, size_t bytes, unsigned char *out)
{
    for (size_t i = 0; i < bytes; i++) {
        out[i] = (unsigned char)(number >> 8 * (bytes - 1 - i));
    }
    return bytes;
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
    case TSI_DIGEST_MD5:
        return put_md5(content, out);
    default:
        break;
    }
    const bool is_sha1 = kind == TSI_DIGEST_SHA1;
    if (tsi_library_load(&hashes_library, NULL) != TESS_OK ||
        (is_sha1 ? hashes.sha1 : hashes.sha256)(content.data, content.bytes, out) == NULL) {
        return 0;
    }
    return is_sha1 ? 20 : 32;
}

bool
tsi_digest_text(enum tsi_digest_kind kind, struct tsi_span content, char text[TSI_DIGEST_TEXT_MAX])
{
    static const char digits[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/=";
    unsigned char digest[DIGEST_BYTES_MAX + 2] = {0};
    pthread_once(&tables_once, fill_tables);
    const size_t bytes = put_digest(kind, content, digest);
    for (size_t at = 0; at < bytes; at += 3) {
        const int group = digest[at] << 16 | digest[at + 1] << 8 | digest[at + 2];
        for (size_t i = 0; i < 4; i++) {
            *text++ = digits[at + i <= bytes ? group >> (18 - 6 * i) & 63 : 64];
        }
    }
    *text = '\0';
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
    pthread_once(&tables_once, fill_tables);
    const size_t bytes = put_digest(kind, content, digest);
    put_hex(digest, bytes, text);
    return bytes > 0;
}

bool
tsi_digest_hmac_chain(const char *secret, const char *const *messages,
                      char text[TSI_DIGEST_HEX_MAX])
{
    if (tsi_library_load(&hashes_library, NULL) != TESS_OK) {
        return false;
    }
    unsigned char last[DIGEST_BYTES_MAX] = {0};
    const void *key = secret;
    int key_bytes = (int)strlen(secret);
    for (; *messages != NULL; messages++) {
        unsigned char next[sizeof last];
        if (hashes.hmac(hashes.sha256_method(), key, key_bytes, *messages, strlen(*messages), next,
                        NULL) == NULL) {
            return false;
        }
        key = memcpy(last, next, sizeof last);
        key_bytes = sizeof last;
    }
    put_hex(last, sizeof last, text);
    return true;
}
