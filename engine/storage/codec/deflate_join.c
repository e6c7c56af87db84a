// SPDX-License-Identifier: Apache-2.0
//
// libdeflate marks the last block of every stream as final, and does not say where that block is.
// Blocks have no length field, so all codes are skipped to find it. That is several times faster
// than decompressing, because nothing is written and the kind of a code needs no branch.

#include "engine/storage/codec/deflate_join.h"

#include <stdint.h>
#include <string.h>

enum { STORED, FIXED, DYNAMIC };
enum { END_OF_BLOCK = 256, LITERALS = 288, DISTANCES = 32, LENGTH_CODES = 19, CODE_BITS_MAX = 15 };

// The table has a half for literals and lengths, and one for distances. An entry holds the bits to
// skip, and the start of the half for the next code. It is 0 for long codes and the end of a block.
enum { INDEX_BITS = 12, HALF = 1 << INDEX_BITS, SKIP_MASK = 63 };

struct reader {
    const unsigned char *data;
    size_t at; // in bits, as is `end`
    size_t end;
};

// A canonical Huffman code.
struct code {
    uint16_t counts[CODE_BITS_MAX + 1]; // of each length
    uint16_t symbols[LITERALS];         // in the order of their codes
};

struct block {
    struct code codes[2]; // for each half of the table
    uint16_t table[2 * HALF];
};

// Returns at least 57 bits.
static inline uint64_t
peek(const unsigned char *data, size_t at)
{
    uint64_t word;
    memcpy(&word, data + at / 8, sizeof word);
    return word >> at % 8;
}

static unsigned
take(struct reader *reader, unsigned count)
{
    const uint64_t bits = reader->at <= reader->end ? peek(reader->data, reader->at) : 0;
    reader->at += count;
    return (unsigned)bits & ((1U << count) - 1);
}

static void
make_code(struct code *code, const uint8_t *lengths, unsigned count)
{
    unsigned next[CODE_BITS_MAX + 1] = {0};
    memset(code->counts, 0, sizeof code->counts);
    for (unsigned i = 0; i < count; i++) {
        code->counts[lengths[i]]++;
    }
    for (unsigned length = 1; length < CODE_BITS_MAX; length++) {
        next[length + 1] = next[length] + code->counts[length];
    }
    for (unsigned i = 0; i < count; i++) {
        if (lengths[i] > 0) {
            code->symbols[next[lengths[i]]++] = (uint16_t)i;
        }
    }
}

// Returns −1 if no code matches.
static int
take_symbol(struct reader *reader, const struct code *code)
{
    unsigned bits = take(reader, CODE_BITS_MAX);
    unsigned rank = 0; // among the codes of this length or more
    unsigned shorter = 0;
    for (unsigned length = 1; length <= CODE_BITS_MAX; length++, bits >>= 1) {
        rank = 2 * rank + (bits & 1);
        if (rank < code->counts[length]) {
            reader->at -= CODE_BITS_MAX - length;
            return code->symbols[shorter + rank];
        }
        rank -= code->counts[length];
        shorter += code->counts[length];
    }
    return -1;
}

// The entry of a symbol, without the length of its own code.
static unsigned
entry_of(unsigned half, unsigned symbol)
{
    if (half == HALF) {
        return symbol < 4 ? 0 : symbol / 2 - 1;
    }
    return symbol <= END_OF_BLOCK ? 0
                                  : HALF + (symbol < 265 || symbol > 284 ? 0 : (symbol - 261) / 4);
}

// Codes are stored from their highest bit, so the index counts with its bits reversed.
static void
fill_half(struct block *block, unsigned half)
{
    const struct code *code = &block->codes[half / HALF];
    const uint16_t *symbol = code->symbols;
    uint16_t *table = block->table + half;
    unsigned index = 0;
    table[0] = 0;
    for (unsigned length = 1, size = 1; length <= INDEX_BITS; length++, size *= 2) {
        memcpy(table + size, table, size * sizeof *table);
        for (unsigned i = 0; i < code->counts[length]; i++, symbol++) {
            table[index] =
                *symbol == END_OF_BLOCK ? 0 : (uint16_t)(entry_of(half, *symbol) + length);
            unsigned bit = size;
            for (; (index & bit) != 0; bit /= 2) {
                index ^= bit;
            }
            index |= bit;
        }
    }
}

// Lets one entry skip two literals where both fit into its index.
static void
pair_literals(uint16_t *table)
{
    for (unsigned index = HALF; index-- > 0;) {
        const unsigned first = table[index];
        const unsigned both = first + table[index >> (first & SKIP_MASK)];
        table[index] = (uint16_t)(both <= INDEX_BITS ? both : first);
    }
}

static bool
take_lengths(struct reader *reader, uint8_t *lengths, unsigned count)
{
    static const uint8_t order[LENGTH_CODES] = {16, 17, 18, 0, 8,  7, 9,  6, 10, 5,
                                                11, 4,  12, 3, 13, 2, 14, 1, 15};
    uint8_t own[LENGTH_CODES] = {0};
    struct code code;
    for (unsigned i = 0, given = take(reader, 4) + 4; i < given; i++) {
        own[order[i]] = (uint8_t)take(reader, 3);
    }
    make_code(&code, own, LENGTH_CODES);
    for (unsigned i = 0; i < count;) {
        const int symbol = take_symbol(reader, &code);
        const unsigned run = symbol == 16   ? 3 + take(reader, 2)
                             : symbol == 17 ? 3 + take(reader, 3)
                             : symbol == 18 ? 11 + take(reader, 7)
                                            : 1;
        if (symbol < 0 || run > count - i || (symbol == 16 && i == 0)) {
            return false;
        }
        memset(lengths + i, symbol < 16 ? symbol : symbol == 16 ? lengths[i - 1] : 0, run);
        i += run;
    }
    return true;
}

static bool
take_codes(struct reader *reader, struct block *block, bool is_fixed)
{
    uint8_t lengths[LITERALS + DISTANCES];
    const unsigned literals = is_fixed ? LITERALS : take(reader, 5) + 257;
    const unsigned distances = is_fixed ? DISTANCES : take(reader, 5) + 1;
    if (is_fixed) {
        memset(lengths, 8, LITERALS);
        memset(lengths + 144, 9, 112);
        memset(lengths + 256, 7, 24);
        memset(lengths + LITERALS, 5, DISTANCES);
    } else if (!take_lengths(reader, lengths, literals + distances)) {
        return false;
    }
    make_code(&block->codes[0], lengths, literals);
    make_code(&block->codes[1], lengths + literals, distances);
    fill_half(block, 0);
    fill_half(block, HALF);
    pair_literals(block->table);
    return true;
}

// Stops at a code that the table lacks, and returns its half. Each lookup waits for the one before,
// so the next word is loaded meanwhile. It is enough for a length, a distance and one more index.
static unsigned
skip_short_codes(struct reader *reader, const uint16_t *table, unsigned half)
{
    const uint16_t *current = table + half;
    size_t at = reader->at;
    uint64_t bits = at < reader->end ? peek(reader->data, at) : 0;
    while (at < reader->end) {
        const uint64_t first = current[bits & (HALF - 1)];
        if (first == 0) {
            break;
        }
        current = table + (first & HALF);
        at += first & SKIP_MASK;
        const uint64_t second = current[(bits >> (first & SKIP_MASK)) & (HALF - 1)];
        if (second == 0) {
            break;
        }
        bits = peek(reader->data, at) >> (second & SKIP_MASK);
        current = table + (second & HALF);
        at += second & SKIP_MASK;
    }
    reader->at = at;
    return (unsigned)(current - table);
}

static bool
skip_codes(struct reader *reader, const struct block *block)
{
    for (unsigned half = 0; reader->at < reader->end;) {
        half = skip_short_codes(reader, block->table, half);
        const int symbol = take_symbol(reader, &block->codes[half / HALF]);
        if (symbol < 0 || symbol == END_OF_BLOCK) {
            return symbol == END_OF_BLOCK;
        }
        const unsigned entry = entry_of(half, (unsigned)symbol);
        reader->at += entry & SKIP_MASK;
        half = entry & HALF;
    }
    return false;
}

static bool
skip_block(struct reader *reader)
{
    const unsigned kind = take(reader, 2);
    if (kind == STORED) {
        reader->at = (reader->at + 7) / 8 * 8;
        const size_t bytes = take(reader, 16);
        reader->at += 16 + 8 * bytes;
        return true;
    }
    struct block block;
    return kind <= DYNAMIC && take_codes(reader, &block, kind == FIXED) &&
           skip_codes(reader, &block);
}

size_t
tsi_deflate_leave_open(unsigned char *stream, size_t bytes)
{
    struct reader reader = {stream, 0, 8 * bytes};
    size_t last = 0;
    memset(stream + bytes, 0, TSI_DEFLATE_SLACK_BYTES);
    for (bool is_final = false; !is_final;) {
        last = reader.at;
        is_final = take(&reader, 1) == 1;
        if (!skip_block(&reader) || reader.at > reader.end) {
            return 0;
        }
    }
    if (reader.end - reader.at >= 8) {
        return 0;
    }
    stream[last / 8] ^= (unsigned char)(1U << last % 8);
    // An empty stored block ends at a whole byte: three zero bits, padding, and its size twice.
    stream[reader.at / 8] &= (unsigned char)((1U << reader.at % 8) - 1);
    const size_t size_at = (reader.at + 3 + 7) / 8;
    memset(stream + size_at + 2, 0xFF, 2);
    return size_at + 4;
}
