// SPDX-License-Identifier: Apache-2.0
//
// Codecs that add four bytes of a checksum, little-endian.

#include <libdeflate.h>
#include <pthread.h>
#include <string.h>

#include "engine/storage/codec/codec_step.h"
#include "engine/storage/library.h"

#define SUM_SYMBOLS(ROW) ROW(libdeflate_crc32) ROW(libdeflate_adler32)
TSI_LIBRARY(sums, "libdeflate.so.0", SUM_SYMBOLS);

// Castagnoli's polynomial, lowest bit first.
#define CRC32C_POLYNOMIAL UINT32_C(0x82F63B78)

static pthread_once_t table_once = PTHREAD_ONCE_INIT;
static uint32_t crc32c_table[256];

static void
fill_table(void)
{
    for (uint32_t byte = 0; byte < 256; byte++) {
        uint32_t sum = byte;
        for (int bit = 0; bit < 8; bit++) {
            sum = sum >> 1 ^ (sum & 1) * CRC32C_POLYNOMIAL;
        }
        crc32c_table[byte] = sum;
    }
}

#if defined(__x86_64__)
static __attribute__((target("sse4.2"))) uint32_t
crc32c_words(uint64_t sum, const unsigned char *data, size_t bytes)
{
    for (size_t at = 0; at < bytes; at += 8) {
        uint64_t word;
        memcpy(&word, data + at, sizeof word);
        sum = __builtin_ia32_crc32di(sum, word);
    }
    return (uint32_t)sum;
}
#endif

uint32_t
tsi_codec_crc32c(struct tsi_span span)
{
    uint32_t sum = UINT32_MAX;
    size_t at = 0;
#if defined(__x86_64__)
    if (__builtin_cpu_supports("sse4.2")) {
        at = span.bytes / 8 * 8;
        sum = crc32c_words(sum, span.data, at);
    }
#endif
    pthread_once(&table_once, fill_table);
    for (; at < span.bytes; at++) {
        sum = sum >> 8 ^ crc32c_table[(sum ^ span.data[at]) & 0xFF];
    }
    return ~sum;
}

// Modulo 65535 as one's complement has it: only nothing at all is 0.
static uint64_t
folded(uint64_t sum)
{
    return sum == 0 ? 0 : (sum - 1) % 65535 + 1;
}

// As HDF5 has it: of big-endian pairs, and a last byte is followed by a zero.
static uint32_t
fletcher32(struct tsi_span span)
{
    uint64_t low = 0;
    uint64_t high = 0;
    for (size_t at = 0; at < span.bytes; at += 2) {
        low += (uint64_t)span.data[at] << 8 | (at + 1 < span.bytes ? span.data[at + 1] : 0U);
        high += low;
        if (at % 65536 == 0) {
            low = folded(low);
            high = folded(high);
        }
    }
    return (uint32_t)(folded(high) << 16 | folded(low));
}

tess_status
tsi_codec_crc32(struct tsi_span span, uint32_t *sum, struct tsi_error *error)
{
    const tess_status status = tsi_library_load(&sums_library, error);
    if (status == TESS_OK) {
        *sum = sums.libdeflate_crc32(*sum, span.data, span.bytes);
    }
    return status;
}

static tess_status
sum_of(const struct tsi_codec_step *step, struct tsi_span span, uint32_t *sum)
{
    const enum tsi_codec_kind kind = step->codec->kind;
    if (kind == TSI_CODEC_CRC32C || kind == TSI_CODEC_FLETCHER32) {
        *sum = kind == TSI_CODEC_CRC32C ? tsi_codec_crc32c(span) : fletcher32(span);
        return TESS_OK;
    }
    const tess_status status = tsi_library_load(&sums_library, step->error);
    if (status == TESS_OK) {
        *sum = kind == TSI_CODEC_CRC32 ? sums.libdeflate_crc32(0, span.data, span.bytes)
                                       : sums.libdeflate_adler32(1, span.data, span.bytes);
    }
    return status;
}

// Before release 1.6.3, HDF5 swapped the bytes in each half of its checksum. It still accepts that.
static bool
matches(enum tsi_codec_kind kind, const unsigned char *stored, uint32_t sum)
{
    const uint32_t swapped = (sum & 0x00FF00FFU) << 8 | (sum >> 8 & 0x00FF00FFU);
    return memcmp(stored, &sum, sizeof sum) == 0 ||
           (kind == TSI_CODEC_FLETCHER32 && memcmp(stored, &swapped, sizeof swapped) == 0);
}

tess_status
tsi_codec_checksum(struct tsi_codec_step *step)
{
    uint32_t sum = 0;
    const size_t before = step->codec->variant == 1 ? sizeof sum : 0;
    if (step->encodes) {
        const tess_status status = sum_of(step, step->in, &sum);
        memcpy(step->out + before, step->in.data, step->in.bytes);
        memcpy(step->out + (before > 0 ? 0 : step->in.bytes), &sum, sizeof sum);
        step->result.bytes = step->in.bytes + sizeof sum;
        return status;
    }
    if (step->in.bytes < sizeof sum) {
        return TESS_EFORMAT;
    }
    step->result = (struct tsi_span){step->in.data + before, step->in.bytes - sizeof sum};
    const tess_status status = sum_of(step, step->result, &sum);
    const unsigned char *stored = step->in.data + (before > 0 ? 0 : step->result.bytes);
    return status == TESS_OK && !matches(step->codec->kind, stored, sum) ? TESS_EFORMAT : status;
}
