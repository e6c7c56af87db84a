// SPDX-License-Identifier: Apache-2.0
//
// A checksum is computed only for a chunk that is in the cache or enters it, so a single scan pays
// for nothing but a lookup.

#include "engine/storage/decoded.h"

#include <blosc.h>
#include <string.h>

#include "engine/base/hash.h"
#include "engine/base/pages.h"

// The faster codecs decode about as fast as a checksum and a copy take together.
enum speed { NOT_COMPRESSED, FAST, SLOW };

static enum speed
speed_of(const struct tsi_codecs *codecs)
{
    enum speed speed = NOT_COMPRESSED;
    for (int i = 0; i < codecs->count; i++) {
        const struct tsi_codec *codec = &codecs->codec[i];
        if (codec->kind == TSI_CODEC_LZ4 ||
            (codec->kind == TSI_CODEC_BLOSC && codec->variant <= BLOSC_SNAPPY)) {
            speed = FAST;
        } else if (tsi_codec_compresses(codec)) {
            return SLOW;
        }
    }
    return speed;
}

static uint64_t
add_text(uint64_t hash, const char *text)
{
    return tsi_hash_add(hash, tsi_checksum(text, strlen(text)));
}

uint64_t
tsi_decoded_source(const struct tsi_layout *layout)
{
    if (layout->is_for_library || speed_of(&layout->codecs) == NOT_COMPRESSED) {
        return 0;
    }
    const uint64_t place = add_text(add_text(0, layout->location.path), layout->name);
    const uint64_t coding = tsi_codecs_digest(&layout->codecs);
    return tsi_hash_add(tsi_hash_add(place, coding), layout->codecs.bytes[0]) | 1;
}

struct tsi_cache_key
tsi_decoded_key(uint64_t source, const void *name, size_t bytes)
{
    const struct tsi_checksum_128 own = tsi_checksum_128(name, bytes);
    const uint64_t words[] = {source, own.low, own.high};
    return (struct tsi_cache_key){source, tsi_checksum_128(words, sizeof words)};
}

// A checksum has a high half that is not 0, which tells it from a stamp.
static struct tsi_checksum_128
proof_of(const struct tsi_decoded_read *read, struct tsi_span stored)
{
    if (read->stamp != 0) {
        return (struct tsi_checksum_128){.low = read->stamp};
    }
    struct tsi_checksum_128 proof = tsi_checksum_128(stored.data, stored.bytes);
    proof.high |= 1;
    return proof;
}

uint64_t
tsi_decoded_stamp_of(const struct tsi_cache_entry *entry)
{
    return entry != NULL && entry->proof.high == 0 ? entry->proof.low : 0;
}

// Evicts an entry that does not fit the stored bytes.
static bool
copy_if_current(const struct tsi_decoded_read *read, struct tsi_span stored)
{
    struct tsi_cache_entry *entry = tsi_cache_find(read->key);
    if (entry == NULL) {
        return false;
    }
    const struct tsi_checksum_128 proof = proof_of(read, stored);
    const bool is_current = entry->bytes == read->layout->codecs.bytes[0] &&
                            entry->proof.low == proof.low && entry->proof.high == proof.high;
    if (is_current) {
        tsi_layout_load(read->layout, read->part, entry->data);
    } else {
        tsi_cache_evict(entry);
    }
    tsi_cache_release(entry);
    return is_current;
}

bool
tsi_decoded_copy(const struct tsi_decoded_read *read)
{
    return read->key.source != 0 && read->stamp != 0 && copy_if_current(read, (struct tsi_span){0});
}

// Returns 0 for a count that is not simply that of the layout's grid, or is very large.
static uint64_t
count_chunks(const struct tsi_layout *layout)
{
    uint64_t count = layout->is_sharded || layout->is_rectilinear ? 0 : 1;
    for (int a = 0; a < layout->shape.ndim && count > 0; a++) {
        const int64_t along = (layout->shape.size[a] - 1) / layout->chunk[a] + 1;
        count = along <= INT32_MAX && count <= INT32_MAX ? count * (uint64_t)along : 0;
    }
    return count;
}

static struct tsi_cache_entry *
admit_chunk(const struct tsi_decoded_read *read)
{
    const struct tsi_codecs *codecs = &read->layout->codecs;
    const bool is_partial = 2 * tsi_part_bytes(read->part) <= read->used_bytes;
    if (!is_partial && speed_of(codecs) == FAST) {
        return NULL;
    }
    const uint64_t limit = tsi_pages_expected();
    const uint64_t taken = tsi_pages_bytes();
    return tsi_cache_admit(&(struct tsi_cache_miss){.key = read->key,
                                                    .bytes = codecs->bytes[0],
                                                    .is_partial = is_partial,
                                                    .room_bytes = limit > taken ? limit - taken : 0,
                                                    .source_chunks = count_chunks(read->layout)});
}

bool
tsi_decoded_load(const struct tsi_decoded_read *read, struct tsi_span stored, unsigned char *spare)
{
    if (read->key.source == 0) {
        return false;
    }
    if (copy_if_current(read, stored)) {
        return true;
    }
    struct tsi_cache_entry *entry = admit_chunk(read);
    if (entry == NULL) {
        return false;
    }
    entry->proof = proof_of(read, stored);
    const bool is_decoded =
        tsi_codecs_decode_start(&read->layout->codecs, &stored, read->used_bytes, spare,
                                entry->data, NULL) == TESS_OK;
    if (is_decoded) {
        tsi_cache_publish(entry);
        tsi_layout_load(read->layout, read->part, entry->data);
    }
    tsi_cache_release(entry);
    return is_decoded;
}
