// SPDX-License-Identifier: Apache-2.0
//
// An object header is checked with all its continuations when the library asks for its start. The
// newer kind has a checksum, so of it only the messages that lead to a heap are looked at.
//
// The library descends the older kind of tree by recursion, and does not compare levels. Each node
// that it reads here fixes the level of its children, so that no path can return to a node.

#include "engine/storage/hdf5/hdf5_check.h"

#include <string.h>

#include "engine/storage/hdf5/hdf5_heaps.h"

enum { OUTSIDE_FILES = 7, LAYOUT = 8, CONTINUATION = 16, SYMBOL_TABLE = 17, TREE_SIZES = 19 };
enum { TREE_OF_GROUP, TREE_OF_CHUNKS };

#define SHARED 2
#define VIRTUAL 3
#define SUPERBLOCK_BYTES 28
#define OLD_PREFIX_BYTES 16
#define CHECKSUM_BYTES 4

struct header {
    struct tsi_hdf5_check *check;
    uint64_t address;
    bool is_old;
    size_t order_bytes; // of each message
    struct tsi_hdf5_object object;
    TSI_VEC(struct tsi_hdf5_piece) pieces; // its continuations
    struct tsi_map seen;                   // their addresses
};

void
tsi_hdf5_check_fini(struct tsi_hdf5_check *check)
{
    tsi_map_fini(&check->parts);
    tsi_map_fini(&check->levels);
    tsi_map_fini(&check->heaps);
    tsi_map_fini(&check->objects);
}

// The superblock may follow a block of the user's, of 512 bytes or twice as many, and so on.
tess_status
tsi_hdf5_check_begin(struct tsi_hdf5_check *check)
{
    for (uint64_t next = 512, at = 0; check->address_bytes == 0; at = next, next *= 2) {
        unsigned char head[SUPERBLOCK_BYTES];
        if (at + sizeof head > (uint64_t)check->ranges->file.info.st_size) {
            return tsi_error_set(check->error, TESS_EFORMAT, "it has no superblock of HDF5");
        }
        const tess_status status =
            tsi_ranges_peek(check->ranges, at, sizeof head, head, check->error);
        if (status != TESS_OK) {
            return status;
        }
        if (memcmp(head, TSI_HDF5_SIGNATURE, 8) != 0) {
            continue;
        }
        const int version = head[8];
        const unsigned char *widths = head + (version < 2 ? 13 : 9);
        check->base = at;
        if (widths[0] < 2 || widths[0] > 32 || widths[1] < 2 || widths[1] > 32) {
            return tsi_hdf5_damaged(check, "superblock", 0);
        }
        check->address_bytes = widths[0];
        check->length_bytes = widths[1];
        check->children_max[TREE_OF_GROUP] = version < 2 ? 2U * (head[18] + 256U * head[19]) : 32;
        check->children_max[TREE_OF_CHUNKS] = version == 1 ? 2U * (head[24] + 256U * head[25]) : 64;
    }
    return TESS_OK;
}

static tess_status
require(const struct header *header, bool holds)
{
    return holds ? TESS_OK : tsi_hdf5_damaged(header->check, "object header", header->address);
}

static tess_status
add_piece(struct header *header, struct tsi_hdf5_cursor *message)
{
    struct tsi_hdf5_check *check = header->check;
    struct tsi_hdf5_piece piece = {.address = tsi_hdf5_take(message, check->address_bytes)};
    piece.bytes = tsi_hdf5_take(message, check->length_bytes);
    tess_status status = require(header, piece.bytes >= 8 && piece.address != header->address &&
                                             tsi_map_get(&header->seen, piece.address) == NULL);
    status = status == TESS_OK ? tsi_hdf5_note(check, &header->seen, piece.address, 0) : status;
    if (status == TESS_OK && !tsi_vec_push(&header->pieces, piece)) {
        return tsi_error_set(check->error, TESS_ENOMEM, "no memory for metadata");
    }
    return status;
}

static tess_status
check_symbol_table(struct tsi_hdf5_check *check, struct tsi_hdf5_cursor *message)
{
    const uint64_t tree = tsi_hdf5_take(message, check->address_bytes);
    struct tsi_hdf5_piece heap = {0};
    const tess_status status =
        tsi_hdf5_check_local_heap(check, tsi_hdf5_take(message, check->address_bytes), &heap);
    return status == TESS_OK ? tsi_hdf5_note(check, &check->heaps, tree, heap.bytes) : status;
}

static tess_status
check_outside_files(const struct tsi_hdf5_check *check, struct tsi_hdf5_cursor *message)
{
    const uint64_t room_count = tsi_hdf5_take(message, 6) >> 32;
    const uint64_t count = tsi_hdf5_take(message, 2);
    struct tsi_hdf5_piece heap = {0};
    unsigned char *names = NULL;
    tess_status status =
        tsi_hdf5_check_local_heap(check, tsi_hdf5_take(message, check->address_bytes), &heap);
    status = status == TESS_OK ? tsi_hdf5_load(check, heap.address, heap.bytes, &names) : status;
    message->is_bad |= count > room_count || room_count == 0;
    for (uint64_t i = 0; i < count && status == TESS_OK; i++) {
        const uint64_t name = tsi_hdf5_take(message, check->length_bytes);
        tsi_hdf5_take_part(message, 2 * check->length_bytes);
        message->is_bad |= name >= heap.bytes || names[name] == 0 ||
                           memchr(names + name, 0, heap.bytes - name) == NULL;
    }
    tsi_free(names);
    return status;
}

static tess_status
check_virtual(struct tsi_hdf5_check *check, struct tsi_hdf5_cursor *message)
{
    if (tsi_hdf5_take(message, 1) < 4 || tsi_hdf5_take(message, 1) != VIRTUAL) {
        return TESS_OK;
    }
    const uint64_t address = tsi_hdf5_take(message, check->address_bytes);
    const uint64_t none =
        check->address_bytes < 8 ? (UINT64_C(1) << 8 * check->address_bytes) - 1 : UINT64_MAX;
    return address != none ? tsi_hdf5_check_mappings(check, address, tsi_hdf5_take(message, 4))
                           : TESS_OK;
}

// A shared message is in another header, or in a heap that has checksums.
static bool
is_shared_elsewhere(const struct header *header, struct tsi_hdf5_cursor message)
{
    const uint64_t version = tsi_hdf5_take(&message, 1);
    const bool is_in_heap = tsi_hdf5_take(&message, 1) == 1 && version > 1;
    tsi_hdf5_take_part(&message, version == 1 ? 6 + header->check->length_bytes : 0);
    const uint64_t address = tsi_hdf5_take(&message, is_in_heap ? 8 : header->check->address_bytes);
    return !message.is_bad && (is_in_heap ? version > 2 : address != header->address);
}

static tess_status
check_message(struct header *header, uint64_t kind, uint64_t flags, struct tsi_hdf5_cursor message)
{
    struct tsi_hdf5_check *check = header->check;
    if ((flags & SHARED) != 0) {
        return require(header, kind != CONTINUATION && kind != LAYOUT && kind != SYMBOL_TABLE &&
                                   is_shared_elsewhere(header, message));
    }
    if (header->is_old && !tsi_hdf5_message_is_sound(&header->object, kind, message)) {
        return require(header, false);
    }
    tess_status status = TESS_OK;
    if (kind == CONTINUATION) {
        status = add_piece(header, &message);
    } else if (kind == SYMBOL_TABLE) {
        status = check_symbol_table(check, &message);
    } else if (kind == OUTSIDE_FILES) {
        status = check_outside_files(check, &message);
    } else if (kind == LAYOUT) {
        status = check_virtual(check, &message);
    } else if (kind == TREE_SIZES && check->parts.count + check->levels.count == 0) {
        // It counts only in the extension of the superblock, which is the first header.
        check->children_max[TREE_OF_CHUNKS] = 2 * (tsi_hdf5_take(&message, 3) >> 8);
        check->children_max[TREE_OF_GROUP] = 2 * tsi_hdf5_take(&message, 2);
    }
    return status == TESS_OK ? require(header, !message.is_bad) : status;
}

static tess_status
check_messages(struct header *header, struct tsi_hdf5_cursor cursor)
{
    const size_t head_bytes = header->is_old ? 8 : 4 + header->order_bytes;
    tess_status status = TESS_OK;
    while (status == TESS_OK && cursor.left >= head_bytes) {
        struct tsi_hdf5_cursor head = tsi_hdf5_take_part(&cursor, head_bytes);
        const uint64_t kind = tsi_hdf5_take(&head, header->is_old ? 2 : 1);
        const struct tsi_hdf5_cursor message = tsi_hdf5_take_part(&cursor, tsi_hdf5_take(&head, 2));
        status = cursor.is_bad ? require(header, false)
                               : check_message(header, kind, tsi_hdf5_take(&head, 1), message);
    }
    return status == TESS_OK ? require(header, !header->is_old || cursor.left == 0) : status;
}

// `margin_bytes` at either end are no messages.
static tess_status
check_piece(struct header *header, struct tsi_hdf5_piece piece, size_t margin_bytes)
{
    unsigned char *data = NULL;
    tess_status status = tsi_hdf5_load(header->check, piece.address, piece.bytes, &data);
    if (status == TESS_OK) {
        status =
            check_messages(header, (struct tsi_hdf5_cursor){data + margin_bytes,
                                                            piece.bytes - 2 * margin_bytes, false});
    }
    tsi_free(data);
    return status;
}

// Reads the prefix of a header, and returns the size of its first messages.
static uint64_t
take_prefix(struct header *header, struct tsi_hdf5_cursor *cursor)
{
    if (header->is_old) {
        tsi_hdf5_take_part(cursor, 8);
        return tsi_hdf5_take(cursor, 8) & UINT32_MAX;
    }
    const uint64_t flags = tsi_hdf5_take(cursor, 6) >> 40;
    header->order_bytes = (flags & 4) != 0 ? 2 : 0;
    tsi_hdf5_take_part(cursor, 16 * (flags >> 5 & 1) + 4 * (flags >> 4 & 1));
    return tsi_hdf5_take(cursor, (size_t)1 << (flags & 3));
}

static tess_status
check_whole(struct header *header, struct tsi_span read)
{
    struct tsi_hdf5_check *check = header->check;
    struct tsi_hdf5_cursor cursor = {read.data, read.bytes, false};
    const uint64_t bytes = take_prefix(header, &cursor);
    const struct tsi_hdf5_piece first = {header->address + read.bytes - cursor.left, bytes};
    const bool goes_on = bytes + (header->is_old ? 0 : CHECKSUM_BYTES) > cursor.left;
    tess_status status = require(header, !cursor.is_bad);
    if (status == TESS_OK) {
        status = bytes > cursor.left ? check_piece(header, first, 0)
                                     : check_messages(header, tsi_hdf5_take_part(&cursor, bytes));
    }
    for (size_t i = 0; i < header->pieces.count && status == TESS_OK; i++) {
        status = check_piece(header, header->pieces.items[i], header->is_old ? 0 : CHECKSUM_BYTES);
    }
    status = status == TESS_OK ? require(header, tsi_hdf5_messages_agree(&header->object)) : status;
    for (size_t i = 0; i < header->pieces.count && status == TESS_OK; i++) {
        status = tsi_hdf5_note(check, &check->parts, header->pieces.items[i].address, 0);
    }
    return status == TESS_OK && goes_on
               ? tsi_hdf5_note(check, &check->parts, header->address + read.bytes, 0)
               : status;
}

tess_status
tsi_hdf5_check_header(struct tsi_hdf5_check *check, uint64_t offset, struct tsi_span read)
{
    struct header header = {
        .check = check,
        .address = offset - check->base,
        .is_old = read.bytes >= OLD_PREFIX_BYTES && read.data[0] == 1,
        .object = {.address_bytes = check->address_bytes, .length_bytes = check->length_bytes}};
    const bool is_new = read.bytes > 4 && memcmp(read.data, "OHDR", 4) == 0;
    if ((!header.is_old && !is_new) || tsi_map_get(&check->parts, header.address) != NULL) {
        return TESS_OK;
    }
    const tess_status status = check_whole(&header, read);
    tsi_vec_fini(&header.pieces);
    tsi_map_fini(&header.seen);
    return status;
}

static uint64_t
heap_bytes_of(const struct tsi_hdf5_check *check, uint64_t node)
{
    const uint64_t *bytes = tsi_map_get(&check->heaps, node);
    return bytes != NULL ? *bytes : UINT64_MAX;
}

static tess_status
fix_level(struct tsi_hdf5_check *check, uint64_t node, uint64_t level)
{
    const uint64_t *known = tsi_map_get(&check->levels, node);
    return known != NULL && *known != level ? tsi_hdf5_damaged(check, "tree node", node)
                                            : tsi_hdf5_note(check, &check->levels, node, level);
}

static tess_status
check_tree(struct tsi_hdf5_check *check, uint64_t node, struct tsi_hdf5_cursor cursor)
{
    const bool is_of_group = tsi_hdf5_take(&cursor, 1) == TREE_OF_GROUP;
    const uint64_t level = tsi_hdf5_take(&cursor, 1);
    const uint64_t count = tsi_hdf5_take(&cursor, 2);
    const uint64_t most = check->children_max[is_of_group ? TREE_OF_GROUP : TREE_OF_CHUNKS];
    const uint64_t heap_bytes = is_of_group ? heap_bytes_of(check, node) : UINT64_MAX;
    tsi_hdf5_take_part(&cursor, 2 * check->address_bytes);
    // The node has room for one more key than children.
    const size_t key_bytes =
        (cursor.left + check->address_bytes) / (most + 1) - check->address_bytes;
    bool is_sound = count <= most;
    tess_status status = fix_level(check, node, level);
    // In a node without children, even the first key may be left over from other contents.
    const bool has_keys = count > 0 && (is_of_group || level > 0);
    for (uint64_t i = 0; has_keys && i <= count && is_sound && status == TESS_OK; i++) {
        const uint64_t name = tsi_hdf5_take(&cursor, key_bytes);
        const uint64_t child = i < count ? tsi_hdf5_take(&cursor, check->address_bytes) : 0;
        is_sound = !cursor.is_bad && (!is_of_group || name < heap_bytes);
        status = i < count && level > 0 ? fix_level(check, child, level - 1) : TESS_OK;
        if (i < count && is_of_group && status == TESS_OK) {
            status = tsi_hdf5_note(check, &check->heaps, child, heap_bytes);
            tsi_ranges_want(check->ranges, check->base + child, 1);
        }
    }
    return is_sound ? status : tsi_hdf5_damaged(check, "tree node", node);
}

static tess_status
check_symbols(const struct tsi_hdf5_check *check, uint64_t node, struct tsi_hdf5_cursor cursor)
{
    const uint64_t count = tsi_hdf5_take(&cursor, 4) >> 16;
    const uint64_t heap_bytes = heap_bytes_of(check, node);
    for (uint64_t i = 0; i < count && !cursor.is_bad; i++) {
        const uint64_t name = tsi_hdf5_take(&cursor, check->length_bytes);
        tsi_hdf5_take_part(&cursor, check->address_bytes);
        const bool is_soft_link = (tsi_hdf5_take(&cursor, 8) & UINT32_MAX) == 2;
        const uint64_t target = tsi_hdf5_take(&cursor, 16) & UINT32_MAX;
        cursor.is_bad |= name >= heap_bytes || (is_soft_link && target >= heap_bytes);
    }
    return cursor.is_bad ? tsi_hdf5_damaged(check, "table of names", node) : TESS_OK;
}

tess_status
tsi_hdf5_check_node(struct tsi_hdf5_check *check, uint64_t offset, struct tsi_span read)
{
    struct tsi_hdf5_cursor cursor = {read.data, read.bytes, false};
    tsi_hdf5_take_part(&cursor, 4);
    if (!cursor.is_bad && memcmp(read.data, "TREE", 4) == 0) {
        return check_tree(check, offset - check->base, cursor);
    }
    return !cursor.is_bad && memcmp(read.data, "SNOD", 4) == 0
               ? check_symbols(check, offset - check->base, cursor)
               : TESS_OK;
}
