// SPDX-License-Identifier: Apache-2.0
//
// The layouts of the messages are those of version 3 of HDF5's file format specification.

#include "engine/storage/hdf5/hdf5_fields.h"

#include <string.h>

#include "engine/base/saturate.h"

enum type_class { INTEGER = 0, FLOAT = 1, STRING = 3, COMPOUND = 6, REFERENCE = 7, SEQUENCE = 9 };

struct tsi_hdf5_space
tsi_hdf5_fields_space(struct tsi_hdf5_parser *parser, struct tsi_hdf5_cursor message)
{
    enum { HAS_LIMITS = 1, IS_NULL = 2 };
    const uint64_t version = tsi_hdf5_take(&message, 1);
    const uint64_t ndim = tsi_hdf5_take(&message, 1);
    const uint64_t flags = tsi_hdf5_take(&message, 1);
    const uint64_t kind = tsi_hdf5_take(&message, version == 1 ? 5 : 1);
    struct tsi_hdf5_space space = {.count = version == 2 && kind == IS_NULL ? 0 : 1};
    if (!tsi_hdf5_parser_require(parser, (version == 1 || version == 2) && flags <= HAS_LIMITS) ||
        ndim > TESS_NDIM_MAX) {
        parser->has_failed = true;
        return space;
    }
    space.shape.ndim = (int)ndim;
    for (int a = 0; a < space.shape.ndim; a++) {
        const uint64_t size = tsi_hdf5_take(&message, TSI_HDF5_WORD);
        space.shape.size[a] =
            tsi_hdf5_parser_require(parser, size <= TSI_RECIPE_SIZE_MAX) ? (int64_t)size : 0;
        space.count = tsi_saturate_multiply(space.count, size);
    }
    for (int a = 0; a < space.shape.ndim && flags == HAS_LIMITS; a++) {
        space.unlimited |= (uint32_t)(tsi_hdf5_take(&message, TSI_HDF5_WORD) == UINT64_MAX) << a;
    }
    tsi_hdf5_parser_require(parser, !message.is_bad);
    return space;
}

// `bits` are the flags of the class, and `properties` the rest of the message.
static tess_dtype
number_dtype(uint64_t class, uint64_t bits, size_t bytes, struct tsi_hdf5_cursor properties)
{
    enum { IS_BIG_ENDIAN = 1, IS_SIGNED = 8, HAS_IMPLIED_BIT = 0x20 };
    // The place and width of the exponent and of the mantissa, and the exponent's bias.
    static const unsigned char single[] = {23, 8, 0, 23, 127, 0, 0, 0};
    static const unsigned char twice[] = {52, 11, 0, 52, 255, 3, 0, 0};
    const uint64_t offset = tsi_hdf5_take(&properties, 2);
    const uint64_t precision = tsi_hdf5_take(&properties, 2);
    if (offset != 0 || precision != 8 * bytes || bytes > 8 || __builtin_popcountl(bytes) != 1) {
        return TESS_NONE;
    }
    if (class == INTEGER) {
        return (tess_dtype)(((bits & IS_SIGNED) != 0 ? TESS_I8 : TESS_U8) + __builtin_ctzl(bytes));
    }
    const struct tsi_hdf5_cursor parts = tsi_hdf5_take_part(&properties, sizeof single);
    const uint64_t usual_bits = (precision - 1) << 8 | HAS_IMPLIED_BIT | IS_BIG_ENDIAN;
    if (parts.is_bad || bytes < 4 || (bits | IS_BIG_ENDIAN) != usual_bits ||
        memcmp(parts.at, bytes == 4 ? single : twice, sizeof single) != 0) {
        return TESS_NONE;
    }
    return bytes == 4 ? TESS_F32 : TESS_F64;
}

struct tsi_hdf5_type
tsi_hdf5_fields_type(struct tsi_hdf5_cursor message)
{
    enum { SEQUENCE_BYTES = 8 + TSI_HDF5_WORD };
    const uint64_t class = tsi_hdf5_take(&message, 1) & 0xF;
    const uint64_t bits = tsi_hdf5_take(&message, 3);
    struct tsi_hdf5_type type = {.bytes = tsi_hdf5_take(&message, 4), .dtype = TESS_NONE};
    if (class == INTEGER || class == FLOAT) {
        type.dtype = number_dtype(class, bits, type.bytes, message);
        type.is_big_endian = (bits & 1) != 0;
        type.kind = type.dtype != TESS_NONE ? TSI_HDF5_TYPE_NUMBER : TSI_HDF5_TYPE_OTHER;
    } else if (class == STRING && type.bytes > 0) {
        type.kind = TSI_HDF5_TYPE_CHARS;
        type.is_padded = (bits & 0xF) == 1;
    } else if (class == COMPOUND && bits == 2) {
        type.kind = TSI_HDF5_TYPE_PAIR;
    } else if (class == SEQUENCE && type.bytes == SEQUENCE_BYTES && (bits & 0xF) == 1) {
        type.kind = TSI_HDF5_TYPE_STRING;
    } else if (class == SEQUENCE && type.bytes == SEQUENCE_BYTES) {
        const uint64_t item_class = tsi_hdf5_take(&message, 1) & 0xF;
        const bool are_addresses = tsi_hdf5_take(&message, 3) == 0 && item_class == REFERENCE &&
                                   tsi_hdf5_take(&message, 4) == TSI_HDF5_WORD;
        type.kind = are_addresses ? TSI_HDF5_TYPE_REFERENCES : TSI_HDF5_TYPE_OTHER;
    }
    return type;
}

static struct tsi_hdf5_cursor
take_padded(struct tsi_hdf5_cursor *message, uint64_t bytes, bool is_padded)
{
    const struct tsi_hdf5_cursor part = tsi_hdf5_take_part(message, bytes);
    tsi_hdf5_take_part(message, is_padded ? -bytes % 8 : 0);
    return part;
}

struct tsi_hdf5_attribute
tsi_hdf5_fields_attribute(struct tsi_hdf5_parser *parser, struct tsi_hdf5_cursor message)
{
    const uint64_t version = tsi_hdf5_take(&message, 1);
    const uint64_t sharing = tsi_hdf5_take(&message, 1);
    const uint64_t name_bytes = tsi_hdf5_take(&message, 2);
    const uint64_t type_bytes = tsi_hdf5_take(&message, 2);
    const uint64_t space_bytes = tsi_hdf5_take(&message, 2);
    tsi_hdf5_take_part(&message, version == 3 ? 1 : 0); // the character set
    const struct tsi_hdf5_cursor name = take_padded(&message, name_bytes, version == 1);
    struct tsi_hdf5_attribute attribute = {.name = ""};
    attribute.type = tsi_hdf5_fields_type(take_padded(&message, type_bytes, version == 1));
    attribute.space =
        tsi_hdf5_fields_space(parser, take_padded(&message, space_bytes, version == 1));
    attribute.values = tsi_hdf5_take_part(
        &message, tsi_saturate_multiply(attribute.space.count, attribute.type.bytes));
    const bool is_sound = version >= 1 && version <= 3 && sharing == 0 && !message.is_bad &&
                          strnlen((const char *)name.at, name.left) + 1 == name.left;
    if (tsi_hdf5_parser_require(parser, is_sound)) {
        attribute.name = (const char *)name.at;
    }
    return attribute;
}

struct tsi_hdf5_hard_link
tsi_hdf5_fields_link(struct tsi_hdf5_parser *parser, struct tsi_hdf5_cursor message)
{
    enum { WIDTH = 3, HAS_ORDER = 4, HAS_KIND = 8, HAS_CHARACTER_SET = 16 };
    const uint64_t version = tsi_hdf5_take(&message, 1);
    const uint64_t flags = tsi_hdf5_take(&message, 1);
    const uint64_t kind = tsi_hdf5_take(&message, (flags & HAS_KIND) != 0 ? 1 : 0);
    struct tsi_hdf5_hard_link link = {.order = tsi_hdf5_take(&message, 8)};
    tsi_hdf5_take_part(&message, (flags & HAS_CHARACTER_SET) != 0 ? 1 : 0);
    link.name = tsi_hdf5_take_part(&message, tsi_hdf5_take(&message, (size_t)1 << (flags & WIDTH)));
    link.address = tsi_hdf5_take(&message, TSI_HDF5_WORD);
    tsi_hdf5_parser_require(parser, version == 1 && (flags & HAS_ORDER) != 0 && kind == 0 &&
                                        !message.is_bad && link.name.left > 0 &&
                                        memchr(link.name.at, 0, link.name.left) == NULL &&
                                        memchr(link.name.at, '/', link.name.left) == NULL);
    return link;
}

struct tsi_hdf5_cursor
tsi_hdf5_fields_fill(struct tsi_hdf5_parser *parser, struct tsi_hdf5_cursor message)
{
    enum { IS_UNDEFINED = 16, HAS_VALUE = 32 };
    const uint64_t version = tsi_hdf5_take(&message, 1);
    tsi_hdf5_take_part(&message, version == 2 ? 2 : 0); // when space is allocated and filled
    const uint64_t flags = tsi_hdf5_take(&message, 1);
    const bool is_defined = version == 2 ? flags != 0 : (flags & IS_UNDEFINED) == 0;
    const bool has_size = version == 2 ? is_defined : (flags & HAS_VALUE) != 0;
    const struct tsi_hdf5_cursor value =
        tsi_hdf5_take_part(&message, tsi_hdf5_take(&message, has_size ? 4 : 0));
    tsi_hdf5_parser_require(parser, (version == 2 || version == 3) && !message.is_bad);
    return is_defined ? value : (struct tsi_hdf5_cursor){0};
}
