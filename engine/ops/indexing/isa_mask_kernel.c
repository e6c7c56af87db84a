// SPDX-License-Identifier: Apache-2.0
//
// A mask is read in blocks of 64 rows, as one bit for each. A block that is chosen whole is one
// copy, and a sparse one goes from bit to bit. With AVX-512, the others are moved in vectors.

#include <string.h>

#include "engine/kernel/isa.h"
#include "engine/ops/indexing/mask_kernel.h"

#if defined(TSI_ISA_avx512) || defined(TSI_ISA_avx2)
#include <immintrin.h>
#endif

enum { BLOCK = 64, AHEAD_BYTES = 4096 };

static inline uint64_t
read_block(const unsigned char *mask)
{
#if defined(TSI_ISA_avx512)
    const __m512i flags = _mm512_loadu_si512(mask);
    return _mm512_test_epi8_mask(flags, flags);
#else
    uint64_t bits = 0;
#if defined(TSI_ISA_avx2)
    for (int i = 0; i < BLOCK; i += 32) {
        const __m256i flags = _mm256_loadu_si256((const __m256i_u *)(mask + i));
        const __m256i zeros = _mm256_cmpeq_epi8(flags, _mm256_setzero_si256());
        bits |= (uint64_t)~(uint32_t)_mm256_movemask_epi8(zeros) << i;
    }
#else
    const uint64_t lows = UINT64_C(0x7F7F7F7F7F7F7F7F);
    for (int i = 0; i < BLOCK; i += 8) {
        uint64_t word;
        memcpy(&word, mask + i, sizeof word);
        // The highest bit of each byte says whether it is nonzero; the product collects these.
        const uint64_t highs = (((word & lows) + lows) | word) & ~lows;
        bits |= highs * UINT64_C(0x0002040810204081) >> 56 << i;
    }
#endif
    return bits;
#endif
}

// The bits of the first block of a mask that has `left` rows.
static inline uint64_t
read_bits(const unsigned char *mask, int64_t left)
{
    if (left >= BLOCK) {
        return read_block(mask);
    }
    uint64_t bits = 0;
    for (int64_t i = 0; i < left; i++) {
        bits |= (uint64_t)(mask[i] != 0) << i;
    }
    return bits;
}

static inline int64_t
count_bits(uint64_t bits)
{
#if defined(TSI_ISA_baseline) && defined(__x86_64__)
    // This set has no instruction for it, and the compiler would call a function.
    bits -= bits >> 1 & UINT64_C(0x5555555555555555);
    bits = (bits & UINT64_C(0x3333333333333333)) + (bits >> 2 & UINT64_C(0x3333333333333333));
    bits = (bits + (bits >> 4)) & UINT64_C(0x0F0F0F0F0F0F0F0F);
    return (int64_t)(bits * UINT64_C(0x0101010101010101) >> 56);
#else
    return __builtin_popcountll(bits);
#endif
}

static int64_t
count_chosen(const unsigned char *mask, int64_t length)
{
    int64_t total = 0;
    for (int64_t k = 0; k < length; k += BLOCK) {
        total += count_bits(read_bits(mask + k, length - k));
    }
    return total;
}

#if defined(TSI_ISA_avx512)
// Each of the lowest four bits twice, for rows that take two lanes.
static inline __mmask8
double_bits(uint64_t bits)
{
    static const uint8_t doubled[16] = {0x00, 0x03, 0x0C, 0x0F, 0x30, 0x33, 0x3C, 0x3F,
                                        0xC0, 0xC3, 0xCC, 0xCF, 0xF0, 0xF3, 0xFC, 0xFF};
    return doubled[bits & 15];
}

// Packs the rows of one vector, and may write as many as it has. Rows of one or two bytes are
// widened, because compressing them needs an extension that not all processors have.
TSI_ROWS_LOOP void
pack_vector(unsigned char *packed, const unsigned char *all, uint64_t bits, int64_t bytes)
{
    if (bytes == 1) {
        const __m512i wide = _mm512_cvtepu8_epi32(_mm_loadu_si128((const __m128i_u *)all));
        _mm_storeu_si128((__m128i_u *)packed,
                         _mm512_cvtepi32_epi8(_mm512_maskz_compress_epi32((__mmask16)bits, wide)));
    } else if (bytes == 2) {
        const __m512i wide = _mm512_cvtepu16_epi32(_mm256_loadu_si256((const __m256i_u *)all));
        _mm256_storeu_si256((__m256i_u *)packed, _mm512_cvtepi32_epi16(_mm512_maskz_compress_epi32(
                                                     (__mmask16)bits, wide)));
    } else if (bytes == 4) {
        _mm512_storeu_si512(packed,
                            _mm512_maskz_compress_epi32((__mmask16)bits, _mm512_loadu_si512(all)));
    } else {
        const __mmask8 lanes = bytes == 8 ? (__mmask8)bits : double_bits(bits);
        _mm512_storeu_si512(packed, _mm512_maskz_compress_epi64(lanes, _mm512_loadu_si512(all)));
    }
}

// Packs a whole block into room for as many rows. False if going from bit to bit is faster.
TSI_ROWS_LOOP bool
pack_vectors(unsigned char *packed, const unsigned char *all, uint64_t bits, int64_t bytes)
{
    const int64_t rows = bytes <= 4 ? 16 : bytes == 8 ? 8 : 4;
    if (bytes > 16 || (bytes & (bytes - 1)) != 0 || count_bits(bits) * rows <= BLOCK) {
        return false;
    }
    for (int64_t i = 0; i < BLOCK; i += rows, bits >>= rows) {
        __builtin_prefetch(all + i * bytes + AHEAD_BYTES, 0, 2);
        pack_vector(packed, all + i * bytes, bits, bytes);
        packed += count_bits(bits & ((UINT64_C(1) << rows) - 1)) * bytes;
    }
    return true;
}

// The same for unpacking, which reads only the rows that it needs.
TSI_ROWS_LOOP bool
unpack_vectors(unsigned char *out, const unsigned char *packed, const unsigned char *all,
               uint64_t bits, int64_t bytes)
{
    if (bytes != 4 && bytes != 8 && bytes != 16) {
        return false;
    }
    const int64_t rows = TSI_VECTOR_BYTES / bytes;
    for (int64_t i = 0; i < BLOCK; i += rows, bits >>= rows) {
        const __m512i old = _mm512_loadu_si512(all + i * bytes);
        const __mmask8 lanes = bytes == 8 ? (__mmask8)bits : double_bits(bits);
        _mm512_storeu_si512(out + i * bytes,
                            bytes == 4 ? _mm512_mask_expandloadu_epi32(old, (__mmask16)bits, packed)
                                       : _mm512_mask_expandloadu_epi64(old, lanes, packed));
        packed += count_bits(bits & ((UINT64_C(1) << rows) - 1)) * bytes;
    }
    return true;
}
#else
#define pack_vectors(...) false
#define unpack_vectors(...) false
#endif

TSI_ROWS_LOOP void
pack_bits(unsigned char *packed, const unsigned char *all, uint64_t bits, int64_t bytes)
{
    for (; bits != 0; bits &= bits - 1, packed += bytes) {
        const unsigned char *row = all + __builtin_ctzll(bits) * bytes;
        __builtin_prefetch(row + AHEAD_BYTES, 0, 2);
        memcpy(packed, row, (size_t)bytes);
    }
}

TSI_ROWS_LOOP bool
pack_rows(unsigned char *packed, int64_t count, const unsigned char *all, const unsigned char *mask,
          int64_t length, int64_t bytes)
{
    for (int64_t k = 0; k < length; k += BLOCK) {
        const uint64_t bits = read_bits(mask + k, length - k);
        const int64_t chosen = count_bits(bits);
        if (chosen > count) {
            return false;
        }
        const bool has_room = count >= BLOCK && length - k >= BLOCK;
        if (!has_room || !pack_vectors(packed, all + k * bytes, bits, bytes)) {
            if (chosen == BLOCK) {
                memcpy(packed, all + k * bytes, (size_t)(BLOCK * bytes));
            } else {
                pack_bits(packed, all + k * bytes, bits, bytes);
            }
        }
        packed += chosen * bytes;
        count -= chosen;
    }
    return count == 0;
}

// A mask that is shorter than a block is read once for all lines.
TSI_ROWS_LOOP bool
pack_lines(struct tsi_rows packed, struct tsi_rows all, const unsigned char *mask, int64_t bytes)
{
    const bool is_short = all.length < BLOCK;
    const uint64_t bits = is_short ? read_bits(mask, all.length) : 0;
    bool fits = !is_short || count_bits(bits) == packed.length;
    for (int64_t o = 0; o < all.outer && fits; o++) {
        if (is_short) {
            pack_bits(packed.data, all.data, bits, bytes);
        } else {
            fits = pack_rows(packed.data, packed.length, all.data, mask, all.length, bytes);
        }
        packed.data += packed.length * bytes;
        all.data += all.length * bytes;
    }
    return fits;
}

static bool
pack(const struct tsi_rows *packed, const struct tsi_rows *all, const unsigned char *mask)
{
    return TSI_ROWS_BY_BYTES(pack_lines, all->bytes, *packed, *all, mask);
}

TSI_ROWS_LOOP void
unpack_bits(unsigned char *out, const unsigned char *packed, uint64_t bits, int64_t bytes)
{
    for (; bits != 0; bits &= bits - 1, packed += bytes) {
        memcpy(out + __builtin_ctzll(bits) * bytes, packed, (size_t)bytes);
    }
}

TSI_ROWS_LOOP bool
unpack_rows(unsigned char *out, const unsigned char *packed, int64_t count,
            const unsigned char *all, const unsigned char *mask, int64_t length, int64_t bytes)
{
    for (int64_t k = 0; k < length; k += BLOCK) {
        const int64_t rows = length - k < BLOCK ? length - k : BLOCK;
        const uint64_t bits = read_bits(mask + k, rows);
        const int64_t chosen = count_bits(bits);
        if (chosen > count) {
            return false;
        }
        if (rows < BLOCK ||
            !unpack_vectors(out + k * bytes, packed, all + k * bytes, bits, bytes)) {
            memcpy(out + k * bytes, all + k * bytes, (size_t)rows * (size_t)bytes);
            unpack_bits(out + k * bytes, packed, bits, bytes);
        }
        packed += chosen * bytes;
        count -= chosen;
    }
    return count == 0;
}

TSI_ROWS_LOOP bool
unpack_lines(unsigned char *out, struct tsi_rows packed, struct tsi_rows all,
             const unsigned char *mask, int64_t bytes)
{
    const bool is_short = all.length < BLOCK || packed.length == 0;
    const uint64_t bits = is_short ? read_bits(mask, all.length) : 0;
    bool fits = !is_short || count_chosen(mask, all.length) == packed.length;
    if (is_short) {
        memcpy(out, all.data, (size_t)(all.outer * all.length * bytes));
    }
    for (int64_t o = 0; o < all.outer && fits && packed.length > 0; o++) {
        if (is_short) {
            unpack_bits(out, packed.data, bits, bytes);
        } else {
            fits = unpack_rows(out, packed.data, packed.length, all.data, mask, all.length, bytes);
        }
        packed.data += packed.length * bytes;
        all.data += all.length * bytes;
        out += all.length * bytes;
    }
    return fits;
}

static bool
unpack(const struct tsi_rows *out, const struct tsi_rows *packed, const struct tsi_rows *all,
       const unsigned char *mask)
{
    return TSI_ROWS_BY_BYTES(unpack_lines, all->bytes, out->data, *packed, *all, mask);
}

static bool
list(uint64_t *packed, int64_t count, uint64_t first, const unsigned char *mask, int64_t length)
{
    for (int64_t k = 0; k < length; k += BLOCK) {
        uint64_t bits = read_bits(mask + k, length - k);
        count -= count_bits(bits);
        if (count < 0) {
            return false;
        }
        for (; bits != 0; bits &= bits - 1) {
            *packed++ = first + (uint64_t)(k + __builtin_ctzll(bits));
        }
    }
    return count == 0;
}

const struct tsi_mask_loops TSI_ISA_NAME(tsi_mask_loops) = {count_chosen, pack, unpack, list};
