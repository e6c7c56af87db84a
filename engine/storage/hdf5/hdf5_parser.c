// SPDX-License-Identifier: Apache-2.0
//
// The superblock, object headers of version 2, and the global heap. All that is read stays in an
// arena of limited size, which also ends any cycle in a damaged file.

#include "engine/storage/hdf5/hdf5_parser.h"

#include <string.h>

#include "engine/storage/hdf5/hdf5_check.h"

#define ARENA_BYTES_MAX ((uint64_t)8 << 20)

enum { SIGNATURE_BYTES = 4, CHECKSUM_BYTES = 4 };

enum message_kind {
    NIL = 0,
    SPACE = 1,
    LINK_INFO = 2,
    TYPE = 3,
    OLD_FILL = 4,
    FILL = 5,
    LINK = 6,
    LAYOUT = 8,
    GROUP_INFO = 10,
    FILTERS = 11,
    ATTRIBUTE = 12,
    COMMENT = 13,
    CONTINUATION = 16,
    ATTRIBUTE_INFO = 21,
    REFERENCE_COUNT = 22,
};

enum { MESSAGE_IS_SHARED = 2 };
enum { HEADER_WIDTH = 3, HEADER_TRACKS_ORDER = 4, HEADER_HAS_LIMITS = 16, HEADER_HAS_TIMES = 32 };

typedef TSI_VEC(struct tsi_hdf5_cursor) block_list;

void
tsi_hdf5_parser_fini(struct tsi_hdf5_parser *parser)
{
    tsi_arena_fini(&parser->arena);
}

bool
tsi_hdf5_parser_require(struct tsi_hdf5_parser *parser, bool holds)
{
    parser->has_failed = parser->has_failed || !holds;
    return !parser->has_failed;
}

struct tsi_hdf5_cursor
tsi_hdf5_parser_read(struct tsi_hdf5_parser *parser, uint64_t address, uint64_t bytes)
{
    const bool fits = !parser->has_failed && address <= INT64_MAX && bytes <= ARENA_BYTES_MAX &&
                      parser->arena.bytes + bytes <= ARENA_BYTES_MAX;
    unsigned char *data = fits ? tsi_arena_alloc(&parser->arena, bytes + 1) : NULL;
    if (data == NULL || tsi_ranges_peek(parser->ranges, address, bytes, data, NULL) != TESS_OK) {
        parser->has_failed = true;
        return (struct tsi_hdf5_cursor){(const unsigned char *)"", 0, true};
    }
    return (struct tsi_hdf5_cursor){data, bytes, false};
}

static bool
take_signature(struct tsi_hdf5_cursor *cursor, const char *signature)
{
    const struct tsi_hdf5_cursor found = tsi_hdf5_take_part(cursor, strlen(signature));
    return !found.is_bad && memcmp(found.at, signature, found.left) == 0;
}

struct tsi_hdf5_cursor
tsi_hdf5_parser_block(struct tsi_hdf5_parser *parser, const char *signature, uint64_t address,
                      uint64_t bytes)
{
    struct tsi_hdf5_cursor whole = tsi_hdf5_parser_read(parser, address, bytes);
    struct tsi_hdf5_cursor body = tsi_hdf5_take_part(&whole, bytes - CHECKSUM_BYTES);
    const uint32_t checksum = tsi_hdf5_checksum((struct tsi_span){body.at, body.left});
    const bool is_sound =
        take_signature(&body, signature) && tsi_hdf5_take(&whole, CHECKSUM_BYTES) == checksum;
    body.is_bad = !tsi_hdf5_parser_require(parser, is_sound);
    return body;
}

// The superblocks of versions 0 and 2 differ only in where they have the fields that matter here.
uint64_t
tsi_hdf5_parser_root(struct tsi_hdf5_parser *parser)
{
    enum { OLD_BYTES = 72, NEW_BYTES = 48 };
    struct tsi_hdf5_cursor block = tsi_hdf5_parser_read(parser, 0, OLD_BYTES);
    const bool is_hdf5 = take_signature(&block, TSI_HDF5_SIGNATURE);
    const uint64_t version = tsi_hdf5_take(&block, 1);
    const bool is_old = version == 0;
    if (!is_old) {
        tsi_hdf5_parser_block(parser, TSI_HDF5_SIGNATURE, 0, NEW_BYTES);
    }
    tsi_hdf5_take_part(&block, is_old ? 4 : 0); // further versions
    const uint64_t address_bytes = tsi_hdf5_take(&block, 1);
    const uint64_t length_bytes = tsi_hdf5_take(&block, 1);
    tsi_hdf5_take_part(&block, is_old ? 5 : 0); // the sizes of tree nodes
    const uint64_t writer_flags = tsi_hdf5_take(&block, is_old ? 4 : 1);
    const uint64_t base = tsi_hdf5_take(&block, TSI_HDF5_WORD);
    tsi_hdf5_take_part(&block, TSI_HDF5_WORD); // free space, or the extension
    const uint64_t end = tsi_hdf5_take(&block, TSI_HDF5_WORD);
    const uint64_t driver = is_old ? tsi_hdf5_take(&block, TSI_HDF5_WORD) : TSI_HDF5_NO_ADDRESS;
    tsi_hdf5_take_part(&block, is_old ? TSI_HDF5_WORD : 0); // the root's name
    tsi_hdf5_parser_require(parser, is_hdf5 && (is_old || version == 2 || version == 3) &&
                                        address_bytes == TSI_HDF5_WORD &&
                                        length_bytes == TSI_HDF5_WORD && writer_flags == 0 &&
                                        base == 0 && driver == TSI_HDF5_NO_ADDRESS &&
                                        end <= (uint64_t)parser->ranges->file.info.st_size);
    return tsi_hdf5_take(&block, TSI_HDF5_WORD);
}

// Returns the messages in the first block of a header.
static struct tsi_hdf5_cursor
read_first_block(struct tsi_hdf5_parser *parser, uint64_t address)
{
    enum { PREFIX_BYTES_MAX = 34 };
    struct tsi_hdf5_cursor prefix = tsi_hdf5_parser_read(parser, address, PREFIX_BYTES_MAX);
    tsi_hdf5_take_part(&prefix, SIGNATURE_BYTES);
    const uint64_t version = tsi_hdf5_take(&prefix, 1);
    const uint64_t flags = tsi_hdf5_take(&prefix, 1);
    tsi_hdf5_take_part(&prefix, (flags & HEADER_HAS_TIMES) != 0 ? 16 : 0);
    tsi_hdf5_take_part(&prefix, (flags & HEADER_HAS_LIMITS) != 0 ? 4 : 0);
    const uint64_t bytes = tsi_hdf5_take(&prefix, (size_t)1 << (flags & HEADER_WIDTH));
    const size_t prefix_bytes = PREFIX_BYTES_MAX - prefix.left;
    tsi_hdf5_parser_require(parser, version == 2 && (flags & HEADER_TRACKS_ORDER) != 0 &&
                                        bytes <= ARENA_BYTES_MAX);
    struct tsi_hdf5_cursor block =
        tsi_hdf5_parser_block(parser, "OHDR", address, prefix_bytes + bytes + CHECKSUM_BYTES);
    tsi_hdf5_take_part(&block, prefix_bytes - SIGNATURE_BYTES);
    return block;
}

// Returns the place of a message that a header has at most once, or NULL for any other kind.
static struct tsi_hdf5_cursor *
place_of(struct tsi_hdf5_header *header, uint64_t kind)
{
    switch (kind) {
    case SPACE:
        return &header->space;
    case TYPE:
        return &header->type;
    case FILL:
        return &header->fill;
    case LAYOUT:
        return &header->layout;
    case FILTERS:
        return &header->filters;
    case LINK_INFO:
        return &header->link_info;
    case ATTRIBUTE_INFO:
        return &header->attribute_info;
    default:
        return NULL;
    }
}

// Returns false for a kind that may change the meaning of the object, such as external storage.
static bool
add_message(struct tsi_hdf5_parser *parser, struct tsi_hdf5_header *header, block_list *blocks,
            uint64_t kind, struct tsi_hdf5_item item)
{
    struct tsi_hdf5_cursor *place = place_of(header, kind);
    if (place != NULL) {
        const bool is_first = place->at == NULL;
        *place = item.message;
        return is_first;
    }
    if (kind == CONTINUATION) {
        const uint64_t address = tsi_hdf5_take(&item.message, TSI_HDF5_WORD);
        const uint64_t bytes = tsi_hdf5_take(&item.message, TSI_HDF5_WORD);
        return tsi_vec_push(blocks, tsi_hdf5_parser_block(parser, "OCHK", address, bytes));
    }
    if (kind == LINK || kind == ATTRIBUTE) {
        tsi_hdf5_items *items = kind == LINK ? &header->links : &header->attributes;
        return tsi_vec_push(items, item);
    }
    return kind == NIL || kind == OLD_FILL || kind == GROUP_INFO || kind == COMMENT ||
           kind == REFERENCE_COUNT;
}

struct tsi_hdf5_header
tsi_hdf5_parser_header(struct tsi_hdf5_parser *parser, uint64_t address)
{
    enum { MESSAGE_PREFIX_BYTES = 6 }; // a block may end with a shorter gap
    struct tsi_hdf5_header header = {0};
    block_list blocks = {0};
    tsi_hdf5_parser_require(parser, tsi_vec_push(&blocks, read_first_block(parser, address)));
    while (blocks.count > 0) {
        struct tsi_hdf5_cursor block = tsi_vec_pop(&blocks);
        while (!parser->has_failed && block.left >= MESSAGE_PREFIX_BYTES) {
            const uint64_t kind = tsi_hdf5_take(&block, 1);
            const uint64_t bytes = tsi_hdf5_take(&block, 2);
            const uint64_t flags = tsi_hdf5_take(&block, 1);
            const uint64_t order = tsi_hdf5_take(&block, 2);
            const struct tsi_hdf5_item item = {order, tsi_hdf5_take_part(&block, bytes)};
            tsi_hdf5_parser_require(parser, !block.is_bad && (flags & MESSAGE_IS_SHARED) == 0 &&
                                                add_message(parser, &header, &blocks, kind, item));
        }
    }
    tsi_vec_fini(&blocks);
    return header;
}

void
tsi_hdf5_header_fini(struct tsi_hdf5_header *header)
{
    tsi_vec_fini(&header->links);
    tsi_vec_fini(&header->attributes);
}

enum { COLLECTION_PREFIX_BYTES = 16, OBJECT_PREFIX_BYTES = 16 };

// Returns the objects of a collection of the global heap.
static struct tsi_hdf5_cursor
read_collection(struct tsi_hdf5_parser *parser, uint64_t address)
{
    if (parser->collection_address != address) {
        struct tsi_hdf5_cursor prefix =
            tsi_hdf5_parser_read(parser, address, COLLECTION_PREFIX_BYTES);
        tsi_hdf5_parser_require(parser, take_signature(&prefix, "GCOL\1"));
        tsi_hdf5_take_part(&prefix, 3);
        const uint64_t bytes = tsi_hdf5_take(&prefix, TSI_HDF5_WORD);
        parser->collection = tsi_hdf5_parser_read(parser, address, bytes);
        parser->collection_address = address;
        tsi_hdf5_take_part(&parser->collection, COLLECTION_PREFIX_BYTES);
    }
    return parser->collection;
}

// A collection has no checksum, so its objects must fill it exactly. The one of number 0 is the
// free space at its end.
static struct tsi_hdf5_cursor
find_object(struct tsi_hdf5_parser *parser, struct tsi_hdf5_cursor objects, uint64_t wanted)
{
    struct tsi_hdf5_cursor found = {(const unsigned char *)"", 0, true};
    while (!objects.is_bad && objects.left >= OBJECT_PREFIX_BYTES) {
        const size_t left = objects.left;
        const uint64_t number = tsi_hdf5_take(&objects, 2);
        tsi_hdf5_take_part(&objects, 6);
        const uint64_t bytes = tsi_hdf5_take(&objects, TSI_HDF5_WORD);
        if (number == 0) {
            objects.is_bad = bytes != left;
            break;
        }
        const struct tsi_hdf5_cursor object = tsi_hdf5_take_part(&objects, bytes);
        tsi_hdf5_take_part(&objects, -bytes % 8);
        if (number == wanted) {
            tsi_hdf5_parser_require(parser, found.is_bad);
            found = object;
        }
    }
    tsi_hdf5_parser_require(parser, !objects.is_bad && !found.is_bad);
    return found;
}

struct tsi_hdf5_cursor
tsi_hdf5_parser_sequence(struct tsi_hdf5_parser *parser, struct tsi_hdf5_cursor *values,
                         size_t item_bytes)
{
    const uint64_t count = tsi_hdf5_take(values, 4);
    const uint64_t address = tsi_hdf5_take(values, TSI_HDF5_WORD);
    const uint64_t number = tsi_hdf5_take(values, 4);
    if (!tsi_hdf5_parser_require(parser, !values->is_bad && (address != 0 || count == 0)) ||
        address == 0) {
        return (struct tsi_hdf5_cursor){0};
    }
    const struct tsi_hdf5_cursor items =
        find_object(parser, read_collection(parser, address), number);
    tsi_hdf5_parser_require(parser, items.left == count * item_bytes);
    return items;
}
