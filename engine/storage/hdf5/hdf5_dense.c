// SPDX-License-Identifier: Apache-2.0
//
// The messages lie in a fractal heap, and a B-tree of version 2 has the identifier of each. The
// heap's blocks form a table whose rows double in size. A message that is too large for them lies
// elsewhere, and a second B-tree has its address.

#include "engine/storage/hdf5/hdf5_dense.h"

#include <string.h>

enum { TREE_DEPTH_MAX = 2, NODE_OVERHEAD_BYTES = 10, CHECKSUM_BYTES = 4 };
enum tree_kind { TREE_OF_HUGE = 1, TREE_OF_LINKS = 5, TREE_OF_ATTRIBUTES = 8 };

typedef TSI_VEC(struct tsi_hdf5_cursor) cursor_list;

struct tree {
    struct tsi_hdf5_parser *parser;
    uint64_t record_bytes;
    size_t count_bytes; // of the number of records in a child
    size_t total_bytes; // of the number of records in and below a child of depth 1
    cursor_list *records;
};

struct heap {
    struct tsi_hdf5_parser *parser;
    size_t offset_bytes; // of the two fields of an identifier
    size_t length_bytes;
    bool has_checksums;
    uint64_t width;       // of the table
    uint64_t start_bytes; // of a block in its first two rows
    uint64_t block_bytes_max;
    cursor_list blocks; // in the order of their offsets; one that is not in use has only its size
    cursor_list huge;   // records
};

static size_t
bytes_for(uint64_t number)
{
    return number > 0 ? (size_t)(63 - __builtin_clzll(number)) / 8 + 1 : 1;
}

static void
add_node(const struct tree *tree, uint64_t address, uint64_t count, uint64_t depth)
{
    struct tsi_hdf5_parser *parser = tree->parser;
    const size_t total_bytes = depth > 1 ? tree->total_bytes : 0;
    const uint64_t child_count = depth > 0 ? count + 1 : 0;
    const uint64_t bytes = NODE_OVERHEAD_BYTES + count * tree->record_bytes +
                           child_count * (TSI_HDF5_WORD + tree->count_bytes + total_bytes);
    struct tsi_hdf5_cursor node =
        tsi_hdf5_parser_block(parser, depth > 0 ? "BTIN" : "BTLF", address, bytes);
    tsi_hdf5_take_part(&node, 2); // the version and the kind
    for (uint64_t i = 0; i < count && !parser->has_failed; i++) {
        const struct tsi_hdf5_cursor record = tsi_hdf5_take_part(&node, tree->record_bytes);
        tsi_hdf5_parser_require(parser, tsi_vec_push(tree->records, record));
    }
    for (uint64_t i = 0; i < child_count && !parser->has_failed; i++) {
        const uint64_t child = tsi_hdf5_take(&node, TSI_HDF5_WORD);
        const uint64_t record_count = tsi_hdf5_take(&node, tree->count_bytes);
        tsi_hdf5_take_part(&node, total_bytes);
        add_node(tree, child, record_count, depth - 1);
    }
}

// Fills the empty list `records`.
static void
read_tree(struct tsi_hdf5_parser *parser, uint64_t address, enum tree_kind kind,
          cursor_list *records)
{
    enum { HEADER_BYTES = 38, RECORD_BYTES_MIN = 11 };
    struct tsi_hdf5_cursor header = tsi_hdf5_parser_block(parser, "BTHD", address, HEADER_BYTES);
    const uint64_t version = tsi_hdf5_take(&header, 1);
    const uint64_t found_kind = tsi_hdf5_take(&header, 1);
    const uint64_t node_bytes = tsi_hdf5_take(&header, 4);
    struct tree tree = {parser, tsi_hdf5_take(&header, 2), .records = records};
    const uint64_t depth = tsi_hdf5_take(&header, 2);
    tsi_hdf5_take_part(&header, 2); // when nodes are split and merged
    const uint64_t root = tsi_hdf5_take(&header, TSI_HDF5_WORD);
    const uint64_t root_count = tsi_hdf5_take(&header, 2);
    const uint64_t total = tsi_hdf5_take(&header, TSI_HDF5_WORD);
    const bool is_known = version == 0 && found_kind == kind && depth <= TREE_DEPTH_MAX &&
                          tree.record_bytes >= RECORD_BYTES_MIN && node_bytes >= 64;
    if (!tsi_hdf5_parser_require(parser, is_known) || !is_known || total == 0) {
        return;
    }
    const uint64_t room = node_bytes - NODE_OVERHEAD_BYTES;
    const uint64_t leaf_count_max = room / tree.record_bytes;
    tree.count_bytes = bytes_for(leaf_count_max);
    const uint64_t pointer_bytes = TSI_HDF5_WORD + tree.count_bytes;
    const uint64_t inner_count_max = (room - pointer_bytes) / (tree.record_bytes + pointer_bytes);
    tree.total_bytes = bytes_for((inner_count_max + 1) * leaf_count_max + inner_count_max);
    add_node(&tree, root, root_count, depth);
    tsi_hdf5_parser_require(parser, records->count == total);
}

// The checksum of a block is in its prefix, and counts as zero for itself.
static bool
is_sound(const struct heap *heap, struct tsi_hdf5_cursor block)
{
    struct tsi_hdf5_cursor prefix = block;
    const struct tsi_hdf5_cursor signature = tsi_hdf5_take_part(&prefix, 4);
    tsi_hdf5_take_part(&prefix, 1 + TSI_HDF5_WORD + heap->offset_bytes);
    unsigned char *field = (unsigned char *)prefix.at;
    const uint64_t checksum = tsi_hdf5_take(&prefix, CHECKSUM_BYTES);
    if (prefix.is_bad || !heap->has_checksums || memcmp(signature.at, "FHDB", 4) != 0) {
        return false;
    }
    memset(field, 0, CHECKSUM_BYTES);
    return tsi_hdf5_checksum((struct tsi_span){block.at, block.left}) == checksum;
}

static void
add_block(struct heap *heap, uint64_t address, uint64_t bytes)
{
    struct tsi_hdf5_cursor block = {NULL, bytes, true};
    if (address != TSI_HDF5_NO_ADDRESS) {
        block = tsi_hdf5_parser_read(heap->parser, address, bytes);
        // A larger row would have further tables in place of blocks.
        tsi_hdf5_parser_require(heap->parser,
                                bytes <= heap->block_bytes_max && is_sound(heap, block));
    }
    tsi_hdf5_parser_require(heap->parser, tsi_vec_push(&heap->blocks, block));
}

static void
add_table(struct heap *heap, uint64_t address, uint64_t row_count)
{
    const size_t prefix_bytes = 1 + TSI_HDF5_WORD + heap->offset_bytes;
    const uint64_t count = row_count * heap->width;
    struct tsi_hdf5_cursor table = tsi_hdf5_parser_block(
        heap->parser, "FHIB", address, 4 + prefix_bytes + count * TSI_HDF5_WORD + CHECKSUM_BYTES);
    tsi_hdf5_take_part(&table, prefix_bytes);
    for (uint64_t i = 0; i < count && !heap->parser->has_failed; i++) {
        const uint64_t row = i / heap->width;
        add_block(heap, tsi_hdf5_take(&table, TSI_HDF5_WORD),
                  heap->start_bytes << (row > 0 ? row - 1 : 0));
    }
}

static void
read_heap(struct heap *heap, uint64_t address)
{
    enum { HEADER_BYTES = 146, HAS_CHECKSUMS = 2, ROW_COUNT_MAX = 32 };
    struct tsi_hdf5_parser *parser = heap->parser;
    struct tsi_hdf5_cursor header = tsi_hdf5_parser_block(parser, "FRHP", address, HEADER_BYTES);
    const uint64_t version = tsi_hdf5_take(&header, 1);
    tsi_hdf5_take_part(&header, 2); // the size of an identifier
    const uint64_t filter_bytes = tsi_hdf5_take(&header, 2);
    heap->has_checksums = (tsi_hdf5_take(&header, 1) & HAS_CHECKSUMS) != 0;
    const uint64_t message_bytes_max = tsi_hdf5_take(&header, 4);
    tsi_hdf5_take_part(&header, TSI_HDF5_WORD); // the next number for a huge message
    const uint64_t huge_tree = tsi_hdf5_take(&header, TSI_HDF5_WORD);
    tsi_hdf5_take_part(&header, (size_t)10 * TSI_HDF5_WORD); // free space and statistics
    heap->width = tsi_hdf5_take(&header, 2);
    heap->start_bytes = tsi_hdf5_take(&header, TSI_HDF5_WORD);
    heap->block_bytes_max = tsi_hdf5_take(&header, TSI_HDF5_WORD);
    heap->offset_bytes = (tsi_hdf5_take(&header, 2) + 7) / 8;
    tsi_hdf5_take_part(&header, 2); // the rows of a new table
    const uint64_t root = tsi_hdf5_take(&header, TSI_HDF5_WORD);
    const uint64_t row_count = tsi_hdf5_take(&header, 2);
    const uint64_t length_max = heap->block_bytes_max - 1;
    heap->length_bytes = bytes_for(message_bytes_max < length_max ? message_bytes_max : length_max);
    if (!tsi_hdf5_parser_require(parser, version == 0 && filter_bytes == 0 &&
                                             row_count <= ROW_COUNT_MAX &&
                                             heap->start_bytes <= UINT32_MAX)) {
        return;
    }
    if (row_count == 0) {
        add_block(heap, root, heap->start_bytes);
    } else {
        add_table(heap, root, row_count);
    }
    if (huge_tree != TSI_HDF5_NO_ADDRESS) {
        read_tree(parser, huge_tree, TREE_OF_HUGE, &heap->huge);
    }
}

// Returns a bad cursor if the heap has nothing of that identifier.
static struct tsi_hdf5_cursor
find_message(const struct heap *heap, struct tsi_hdf5_cursor id)
{
    enum { IN_BLOCK = 0, IS_HUGE = 0x10 };
    const uint64_t place = tsi_hdf5_take(&id, 1);
    uint64_t offset = tsi_hdf5_take(&id, place == IS_HUGE ? id.left : heap->offset_bytes);
    for (size_t i = 0; place == IS_HUGE && i < heap->huge.count; i++) {
        struct tsi_hdf5_cursor record = heap->huge.items[i];
        const uint64_t address = tsi_hdf5_take(&record, TSI_HDF5_WORD);
        const uint64_t bytes = tsi_hdf5_take(&record, TSI_HDF5_WORD);
        if (tsi_hdf5_take(&record, TSI_HDF5_WORD) == offset) {
            return tsi_hdf5_parser_read(heap->parser, address, bytes);
        }
    }
    const uint64_t bytes = tsi_hdf5_take(&id, heap->length_bytes);
    for (size_t i = 0; place == IN_BLOCK && !id.is_bad && i < heap->blocks.count; i++) {
        struct tsi_hdf5_cursor block = heap->blocks.items[i];
        if (offset < block.left && !block.is_bad) {
            tsi_hdf5_take_part(&block, offset);
            return tsi_hdf5_take_part(&block, bytes);
        }
        offset -= block.left; // which wraps around for a block that is not in use
    }
    return (struct tsi_hdf5_cursor){(const unsigned char *)"", 0, true};
}

static struct tsi_hdf5_item
item_of(const struct heap *heap, enum tree_kind kind, struct tsi_hdf5_cursor record)
{
    if (kind == TREE_OF_LINKS) {
        tsi_hdf5_take_part(&record, 4); // the hash of the name
        return (struct tsi_hdf5_item){0, find_message(heap, record)};
    }
    const struct tsi_hdf5_cursor id = tsi_hdf5_take_part(&record, 8);
    const uint64_t flags = tsi_hdf5_take(&record, 1);
    const uint64_t order = tsi_hdf5_take(&record, 4);
    tsi_hdf5_parser_require(heap->parser, flags == 0 && !record.is_bad);
    return (struct tsi_hdf5_item){order, find_message(heap, id)};
}

// `info` is the message that says whether the storage is dense, and where.
static void
add_items(struct tsi_hdf5_parser *parser, struct tsi_hdf5_cursor info, enum tree_kind kind,
          tsi_hdf5_items *items)
{
    enum { TRACKS_ORDER = 1 };
    if (info.at == NULL) {
        return;
    }
    const uint64_t version = tsi_hdf5_take(&info, 1);
    const uint64_t flags = tsi_hdf5_take(&info, 1);
    tsi_hdf5_take_part(&info, kind == TREE_OF_LINKS ? 8 : 2); // the last place in the order
    const uint64_t heap_address = tsi_hdf5_take(&info, TSI_HDF5_WORD);
    const uint64_t tree_address = tsi_hdf5_take(&info, TSI_HDF5_WORD);
    if (!tsi_hdf5_parser_require(parser,
                                 !info.is_bad && version == 0 && (flags & TRACKS_ORDER) != 0) ||
        heap_address == TSI_HDF5_NO_ADDRESS) {
        return;
    }
    struct heap heap = {.parser = parser};
    cursor_list records = {0};
    read_heap(&heap, heap_address);
    read_tree(parser, tree_address, kind, &records);
    for (size_t i = 0; i < records.count && !parser->has_failed; i++) {
        const struct tsi_hdf5_item item = item_of(&heap, kind, records.items[i]);
        tsi_hdf5_parser_require(parser, !item.message.is_bad && tsi_vec_push(items, item));
    }
    tsi_vec_fini(&records);
    tsi_vec_fini(&heap.blocks);
    tsi_vec_fini(&heap.huge);
}

void
tsi_hdf5_dense_add_links(struct tsi_hdf5_parser *parser, struct tsi_hdf5_header *header)
{
    add_items(parser, header->link_info, TREE_OF_LINKS, &header->links);
}

void
tsi_hdf5_dense_add_attributes(struct tsi_hdf5_parser *parser, struct tsi_hdf5_header *header)
{
    add_items(parser, header->attribute_info, TREE_OF_ATTRIBUTES, &header->attributes);
}
