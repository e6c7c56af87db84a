// SPDX-License-Identifier: Apache-2.0
//
// The layouts are those of the HDF5 File Format Specification, version 3. Only what could take the
// library out of its buffers is refused; any other judgement is left to it.

#include "engine/storage/hdf5/hdf5_messages.h"

#include <string.h>

#include "engine/base/saturate.h"

#define RANK_MAX 32
#define TYPE_DEPTH_MAX 64
#define FILTERS_MAX 32

enum {
    SPACE = 1,
    TYPE = 3,
    OLD_FILL = 4,
    FILL = 5,
    LINK = 6,
    LAYOUT = 8,
    FILTERS = 11,
    ATTRIBUTE = 12
};
enum { INTEGER, FLOAT, TIME, STRING, BITS, OPAQUE, COMPOUND, REFERENCE, ENUM, SEQUENCE, ARRAY };
enum { COMPACT, CONTIGUOUS, CHUNKED };
enum { FILTER_NBIT = 5, FILTER_SCALE_OFFSET = 6, FILTER_FIRST_FOREIGN = 256 };

struct tsi_hdf5_cursor
tsi_hdf5_take_part(struct tsi_hdf5_cursor *cursor, uint64_t bytes)
{
    cursor->is_bad |= bytes > cursor->left;
    const struct tsi_hdf5_cursor part = {cursor->at, cursor->is_bad ? 0 : bytes, cursor->is_bad};
    cursor->at += part.left;
    cursor->left -= part.left;
    return part;
}

uint64_t
tsi_hdf5_take(struct tsi_hdf5_cursor *cursor, size_t width)
{
    const struct tsi_hdf5_cursor part = tsi_hdf5_take_part(cursor, width);
    uint64_t number = 0;
    for (size_t i = part.left; i > 0; i--) {
        number = number << 8 | part.at[i - 1];
    }
    return number;
}

static void
require(struct tsi_hdf5_cursor *cursor, bool holds)
{
    cursor->is_bad |= !holds;
}

static uint64_t
padded(uint64_t bytes, bool is_padded)
{
    return is_padded ? (bytes + 7) / 8 * 8 : bytes;
}

static void
skip_name(struct tsi_hdf5_cursor *cursor, bool is_padded)
{
    tsi_hdf5_take_part(cursor,
                       padded(strnlen((const char *)cursor->at, cursor->left) + 1, is_padded));
}

// The product of `count` sizes of four bytes.
static uint64_t
take_product(struct tsi_hdf5_cursor *cursor, uint64_t count)
{
    uint64_t product = 1;
    for (uint64_t i = 0; i < count; i++) {
        product = tsi_saturate_multiply(product, tsi_hdf5_take(cursor, 4));
    }
    return product;
}

// A type while it is parsed.
struct type {
    struct tsi_hdf5_cursor *cursor;
    size_t address_bytes;
    int depth;
    bool is_too_new; // so the rest cannot be parsed
};

static uint64_t take_type(struct type *type);

static void
take_members(struct type *type, uint64_t version, uint64_t count, uint64_t bytes)
{
    struct tsi_hdf5_cursor *cursor = type->cursor;
    const size_t width = version < 3 ? 4 : (size_t)(63 - __builtin_clzll(bytes | 1)) / 8 + 1;
    for (uint64_t i = 0; i < count && !cursor->is_bad && !type->is_too_new; i++) {
        skip_name(cursor, version < 3);
        const uint64_t offset = tsi_hdf5_take(cursor, width);
        uint64_t repeats = 1;
        if (version == 1) {
            const uint64_t ndim = tsi_hdf5_take(cursor, 1);
            tsi_hdf5_take_part(cursor, 11);
            struct tsi_hdf5_cursor sizes = tsi_hdf5_take_part(cursor, 16);
            repeats = take_product(&sizes, ndim);
            require(cursor, !sizes.is_bad);
        }
        const uint64_t member_bytes = tsi_saturate_multiply(repeats, take_type(type));
        require(cursor, tsi_saturate_add(offset, member_bytes) <= bytes);
    }
}

static void
take_enum(struct type *type, uint64_t version, uint64_t count, uint64_t bytes)
{
    const uint64_t base_bytes = take_type(type);
    for (uint64_t i = 0; i < count && !type->is_too_new; i++) {
        skip_name(type->cursor, version < 3);
    }
    tsi_hdf5_take_part(type->cursor, count * base_bytes);
    require(type->cursor, type->is_too_new || base_bytes == bytes);
}

static void
take_array(struct type *type, uint64_t version, uint64_t bytes)
{
    const uint64_t ndim = tsi_hdf5_take(type->cursor, 1);
    tsi_hdf5_take_part(type->cursor, version < 3 ? 3 : 0);
    const uint64_t count = take_product(type->cursor, ndim);
    tsi_hdf5_take_part(type->cursor, version < 3 ? 4 * ndim : 0);
    require(type->cursor, ndim <= RANK_MAX);
    const uint64_t all_bytes = tsi_saturate_multiply(count, take_type(type));
    require(type->cursor, all_bytes <= bytes);
}

// Returns the bytes of an element, or 0 if they are not known.
static uint64_t
take_type(struct type *type)
{
    struct tsi_hdf5_cursor *cursor = type->cursor;
    const uint64_t first = tsi_hdf5_take(cursor, 1);
    const uint64_t bits = tsi_hdf5_take(cursor, 3);
    const uint64_t bytes = tsi_hdf5_take(cursor, 4);
    const uint64_t version = first >> 4;
    const uint64_t kind = first & 15;
    type->is_too_new |= version > 3 || kind > ARRAY;
    require(cursor, bytes > 0 && type->depth < TYPE_DEPTH_MAX);
    if (cursor->is_bad || type->is_too_new) {
        return 0;
    }
    type->depth++;
    if (kind == INTEGER || kind == BITS || kind == FLOAT) {
        const uint64_t offset = tsi_hdf5_take(cursor, 2);
        const uint64_t precision = tsi_hdf5_take(cursor, 2);
        require(cursor, precision > 0 && offset + precision <= 8 * bytes);
        tsi_hdf5_take_part(cursor, kind == FLOAT ? 8 : 0);
    } else if (kind == TIME || kind == OPAQUE) {
        tsi_hdf5_take_part(cursor, kind == TIME ? 2 : bits & 0xFF);
    } else if (kind == COMPOUND || kind == ENUM) {
        (kind == ENUM ? take_enum : take_members)(type, version, bits & 0xFFFF, bytes);
    } else if (kind == SEQUENCE) {
        require(cursor, (bits & 15) <= 1 && bytes >= 8 + type->address_bytes);
        take_type(type);
    } else if (kind == ARRAY) {
        take_array(type, version, bytes);
    }
    type->depth--;
    return type->is_too_new ? 0 : bytes;
}

static void
check_type(struct tsi_hdf5_object *object, struct tsi_hdf5_cursor *cursor)
{
    object->item_bytes =
        take_type(&(struct type){.cursor = cursor, .address_bytes = object->address_bytes});
}

static void
check_space(struct tsi_hdf5_object *object, struct tsi_hdf5_cursor *cursor)
{
    const uint64_t version = tsi_hdf5_take(cursor, 1);
    if (version != 1 && version != 2) {
        return;
    }
    object->has_space = true;
    object->ndim = tsi_hdf5_take(cursor, 1);
    const bool has_limits = (tsi_hdf5_take(cursor, 1) & 1) != 0;
    const uint64_t kind = tsi_hdf5_take(cursor, version == 1 ? 5 : 1);
    struct tsi_hdf5_cursor sizes = tsi_hdf5_take_part(cursor, object->ndim * object->length_bytes);
    require(cursor, object->ndim <= RANK_MAX && (version == 1 || kind <= 2));
    object->count = version == 2 && kind == 2 ? 0 : 1;
    for (uint64_t a = 0; a < object->ndim; a++) {
        const uint64_t size = tsi_hdf5_take(&sizes, object->length_bytes);
        require(cursor, !has_limits || size <= tsi_hdf5_take(cursor, object->length_bytes));
        object->count = tsi_saturate_multiply(object->count, size);
    }
}

static void
check_fill(struct tsi_hdf5_object *object, struct tsi_hdf5_cursor *cursor, bool is_old)
{
    const uint64_t version = is_old ? 0 : tsi_hdf5_take(cursor, 1);
    const bool has_value = is_old || (version == 3 && (tsi_hdf5_take(cursor, 1) & 0x20) != 0) ||
                           ((version == 1 || version == 2) && tsi_hdf5_take(cursor, 3) >> 16 != 0);
    const uint64_t bytes = has_value ? tsi_hdf5_take(cursor, 4) : 0;
    // A size of −1 means that there is no value.
    if (bytes > 0 && bytes != UINT32_MAX) {
        tsi_hdf5_take_part(cursor, bytes);
        object->fill_bytes = bytes;
    }
}

static void
check_link(const struct tsi_hdf5_object *object, struct tsi_hdf5_cursor *cursor)
{
    if (tsi_hdf5_take(cursor, 1) != 1) {
        return;
    }
    const uint64_t flags = tsi_hdf5_take(cursor, 1);
    const uint64_t kind = tsi_hdf5_take(cursor, flags >> 3 & 1);
    tsi_hdf5_take_part(cursor, 8 * (flags >> 2 & 1) + (flags >> 4 & 1));
    tsi_hdf5_take_part(cursor, tsi_hdf5_take(cursor, (size_t)1 << (flags & 3)));
    const struct tsi_hdf5_cursor target =
        tsi_hdf5_take_part(cursor, kind == 0 ? object->address_bytes : tsi_hdf5_take(cursor, 2));
    if (kind == 64) {
        // An external link has flags, and two names that each end with a zero.
        require(cursor, target.left > 2 && target.at[target.left - 1] == 0 &&
                            memchr(target.at + 1, 0, target.left - 2) != NULL);
    }
}

static void
take_chunk(struct tsi_hdf5_object *object, struct tsi_hdf5_cursor *cursor, uint64_t ndim)
{
    require(cursor, ndim > 1 && ndim <= RANK_MAX + 1);
    object->chunk_ndim = ndim;
    object->chunk_count = take_product(cursor, ndim > 0 ? ndim - 1 : 0);
    object->chunk_item_bytes = tsi_hdf5_take(cursor, 4);
    require(cursor, object->chunk_count > 0 && object->chunk_item_bytes > 0);
}

static void
check_layout(struct tsi_hdf5_object *object, struct tsi_hdf5_cursor *cursor)
{
    const uint64_t version = tsi_hdf5_take(cursor, 1);
    if (version < 1 || version > 3) {
        return;
    }
    uint64_t ndim = version < 3 ? tsi_hdf5_take(cursor, 1) : 0;
    const uint64_t kind = tsi_hdf5_take(cursor, 1);
    require(cursor, kind <= CHUNKED);
    tsi_hdf5_take_part(cursor, version < 3 ? 5 : 0);
    ndim = version == 3 && kind == CHUNKED ? tsi_hdf5_take(cursor, 1) : ndim;
    tsi_hdf5_take_part(cursor, kind != COMPACT ? object->address_bytes : 0);
    if (kind == CHUNKED) {
        take_chunk(object, cursor, ndim);
    } else {
        take_product(cursor, ndim);
    }
    if (kind == COMPACT) {
        object->is_compact = true;
        object->compact_bytes = tsi_hdf5_take(cursor, version < 3 ? 4 : 2);
        tsi_hdf5_take_part(cursor, object->compact_bytes);
    }
}

static void
check_filters(struct tsi_hdf5_object *object, struct tsi_hdf5_cursor *cursor)
{
    const uint64_t version = tsi_hdf5_take(cursor, 1);
    const uint64_t count = version == 1 || version == 2 ? tsi_hdf5_take(cursor, 1) : 0;
    require(cursor, count <= FILTERS_MAX);
    tsi_hdf5_take_part(cursor, version == 1 ? 6 : 0);
    for (uint64_t i = 0; i < count; i++) {
        const uint64_t number = tsi_hdf5_take(cursor, 2);
        const uint64_t name_bytes =
            version == 1 || number >= FILTER_FIRST_FOREIGN ? tsi_hdf5_take(cursor, 2) : 0;
        const uint64_t value_count = tsi_hdf5_take(cursor, 4) >> 16;
        const struct tsi_hdf5_cursor name = tsi_hdf5_take_part(cursor, name_bytes);
        require(cursor, name_bytes == 0 || memchr(name.at, 0, name.left) != NULL);
        struct tsi_hdf5_cursor values = tsi_hdf5_take_part(cursor, 4 * value_count);
        tsi_hdf5_take_part(cursor, version == 1 && cursor->left >= 4 ? value_count % 2 * 4 : 0);
        if (number == FILTER_NBIT || number == FILTER_SCALE_OFFSET) {
            tsi_hdf5_take_part(&values, 8);
            object->filter_count = tsi_hdf5_take(&values, 4);
            tsi_hdf5_take_part(&values, 4);
            object->filter_item_bytes = tsi_hdf5_take(&values, 4);
        }
    }
}

static void
check_attribute(const struct tsi_hdf5_object *object, struct tsi_hdf5_cursor *cursor)
{
    const uint64_t version = tsi_hdf5_take(cursor, 1);
    if (version < 1 || version > 3) {
        return;
    }
    const uint64_t flags = tsi_hdf5_take(cursor, 1);
    const uint64_t shared = version > 1 ? flags : 0;
    const uint64_t name_bytes = tsi_hdf5_take(cursor, 2);
    const uint64_t type_bytes = tsi_hdf5_take(cursor, 2);
    const uint64_t space_bytes = tsi_hdf5_take(cursor, 2);
    tsi_hdf5_take_part(cursor, version == 3);
    const struct tsi_hdf5_cursor name =
        tsi_hdf5_take_part(cursor, padded(name_bytes, version == 1));
    struct tsi_hdf5_cursor type = tsi_hdf5_take_part(cursor, padded(type_bytes, version == 1));
    struct tsi_hdf5_cursor space = tsi_hdf5_take_part(cursor, padded(space_bytes, version == 1));
    struct tsi_hdf5_object own = {.address_bytes = object->address_bytes,
                                  .length_bytes = object->length_bytes};
    if ((shared & 1) == 0) {
        check_type(&own, &type);
    }
    if ((shared & 2) == 0) {
        check_space(&own, &space);
    }
    require(cursor, !type.is_bad && !space.is_bad && memchr(name.at, 0, name.left) != NULL);
    tsi_hdf5_take_part(cursor, tsi_saturate_multiply(own.count, own.item_bytes));
}

bool
tsi_hdf5_message_is_sound(struct tsi_hdf5_object *object, uint64_t kind,
                          struct tsi_hdf5_cursor message)
{
    if (kind == SPACE) {
        check_space(object, &message);
    } else if (kind == TYPE) {
        check_type(object, &message);
    } else if (kind == OLD_FILL || kind == FILL) {
        check_fill(object, &message, kind == OLD_FILL);
    } else if (kind == LINK) {
        check_link(object, &message);
    } else if (kind == LAYOUT) {
        check_layout(object, &message);
    } else if (kind == FILTERS) {
        check_filters(object, &message);
    } else if (kind == ATTRIBUTE) {
        check_attribute(object, &message);
    }
    return !message.is_bad;
}

// 0 is not known.
static bool
may_be_equal(uint64_t a, uint64_t b)
{
    return a == 0 || b == 0 || a == b;
}

bool
tsi_hdf5_messages_agree(const struct tsi_hdf5_object *object)
{
    const uint64_t bytes = tsi_saturate_multiply(object->count, object->item_bytes);
    return (object->fill_bytes == 0 || object->fill_bytes >= object->item_bytes) &&
           (!object->is_compact || object->compact_bytes >= bytes) &&
           (!object->has_space || may_be_equal(object->chunk_ndim, object->ndim + 1)) &&
           may_be_equal(object->chunk_item_bytes, object->item_bytes) &&
           may_be_equal(object->filter_count, object->chunk_count) &&
           may_be_equal(object->filter_item_bytes, object->item_bytes);
}

static uint32_t
rotate(uint32_t word, int bits)
{
    return word << bits | word >> (32 - bits);
}

uint32_t
tsi_hdf5_checksum(struct tsi_span span)
{
    static const int mixing[] = {4, 6, 8, 16, 19, 4};
    static const int finishing[] = {14, 11, 25, 16, 4, 14, 24};
    const uint32_t seed = 0xDEADBEEF + (uint32_t)span.bytes;
    uint32_t state[3] = {seed, seed, seed};
    for (size_t at = 0; at < span.bytes; at += 12) {
        for (size_t i = 0; i < 12 && at + i < span.bytes; i++) {
            state[i / 4] += (uint32_t)span.data[at + i] << i % 4 * 8;
        }
        const bool is_last = at + 12 >= span.bytes;
        for (int i = 0; i < 6 && !is_last; i++) {
            uint32_t *before = &state[(i + 2) % 3];
            state[i % 3] = (state[i % 3] - *before) ^ rotate(*before, mixing[i]);
            *before += state[(i + 1) % 3];
        }
        for (int i = 0; i < 7 && is_last; i++) {
            const uint32_t before = state[(i + 1) % 3];
            state[(i + 2) % 3] = (state[(i + 2) % 3] ^ before) - rotate(before, finishing[i]);
        }
    }
    return state[2];
}
