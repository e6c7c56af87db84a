// SPDX-License-Identifier: Apache-2.0
//
// A local heap has the names of a group, and a list of free blocks, which must end. A global heap
// has strings and other values of variable length; each of its objects must lead on to the next.

#include "engine/storage/hdf5/hdf5_heaps.h"

#include <inttypes.h>

#include "engine/base/saturate.h"

#define END_OF_FREE_BLOCKS 1
#define INDEX_BITS 16
#define GLOBAL_SIGNATURE 0x4C4F4347 // "GCOL"

tess_status
tsi_hdf5_damaged(const struct tsi_hdf5_check *check, const char *what, uint64_t address)
{
    return tsi_error_set(check->error, TESS_EFORMAT, "damaged: the %s at byte %" PRIu64, what,
                         check->base + address);
}

static tess_status
no_memory(const struct tsi_hdf5_check *check)
{
    return tsi_error_set(check->error, TESS_ENOMEM, "no memory for metadata");
}

static bool
is_inside(const struct tsi_hdf5_check *check, uint64_t address, uint64_t bytes)
{
    return tsi_saturate_add(tsi_saturate_add(check->base, address), bytes) <=
           (uint64_t)check->ranges->file.info.st_size;
}

tess_status
tsi_hdf5_load(const struct tsi_hdf5_check *check, uint64_t address, uint64_t bytes,
              unsigned char **data)
{
    *data = NULL;
    if (!is_inside(check, address, bytes)) {
        return tsi_error_set(check->error, TESS_EFORMAT,
                             "damaged: its metadata refers to bytes beyond its end");
    }
    *data = tsi_alloc(bytes + 1);
    return *data != NULL
               ? tsi_ranges_peek(check->ranges, check->base + address, bytes, *data, check->error)
               : no_memory(check);
}

tess_status
tsi_hdf5_note(const struct tsi_hdf5_check *check, struct tsi_map *map, uint64_t key, uint64_t value)
{
    return tsi_map_put(map, key, value) ? TESS_OK : no_memory(check);
}

// Reads `count` lengths that follow each other.
static tess_status
load_lengths(const struct tsi_hdf5_check *check, uint64_t address, int count, uint64_t *lengths)
{
    unsigned char *data = NULL;
    const size_t bytes = (size_t)count * check->length_bytes;
    const tess_status status = tsi_hdf5_load(check, address, bytes, &data);
    struct tsi_hdf5_cursor cursor = {data, bytes, false};
    for (int i = 0; i < count && status == TESS_OK; i++) {
        lengths[i] = tsi_hdf5_take(&cursor, check->length_bytes);
    }
    tsi_free(data);
    return status;
}

tess_status
tsi_hdf5_check_local_heap(const struct tsi_hdf5_check *check, uint64_t address,
                          struct tsi_hdf5_piece *data)
{
    unsigned char *head = NULL;
    const size_t block_bytes = 2 * check->length_bytes;
    tess_status status =
        tsi_hdf5_load(check, address, 8 + block_bytes + check->address_bytes, &head);
    if (status != TESS_OK) {
        tsi_free(head);
        return status;
    }
    struct tsi_hdf5_cursor cursor = {head + 8, block_bytes + check->address_bytes, false};
    data->bytes = tsi_hdf5_take(&cursor, check->length_bytes);
    uint64_t block[2] = {tsi_hdf5_take(&cursor, check->length_bytes),
                         0}; // the next one, and a size
    data->address = tsi_hdf5_take(&cursor, check->address_bytes);
    bool is_sound = data->bytes > 0 && is_inside(check, data->address, data->bytes);
    tsi_free(head);
    // The list is a circle if it comes back to a block that is remembered at every power of two.
    for (uint64_t count = 1, remembered = END_OF_FREE_BLOCKS;
         is_sound && status == TESS_OK && block[0] != END_OF_FREE_BLOCKS; count++) {
        is_sound = block[0] != remembered && tsi_saturate_add(block[0], block_bytes) <= data->bytes;
        remembered = (count & (count - 1)) == 0 ? block[0] : remembered;
        status = is_sound ? load_lengths(check, data->address + block[0], 2, block) : TESS_OK;
    }
    return is_sound ? status : tsi_hdf5_damaged(check, "local heap", address);
}

// The head of a global heap and that of each object have this size.
static size_t
head_bytes(const struct tsi_hdf5_check *check)
{
    return (8 + check->length_bytes + 7) / 8 * 8;
}

// Object 0 is the free space, so its key stands for the whole heap. Each other object has one key
// for its size and one for its address.
static uint64_t
key_of(uint64_t address, uint64_t index, bool is_size)
{
    return (address << INDEX_BITS | index) << 1 | is_size;
}

static tess_status
note_objects(struct tsi_hdf5_check *check, uint64_t address, struct tsi_span heap)
{
    struct tsi_hdf5_cursor cursor = {heap.data, heap.bytes, false};
    tess_status status = TESS_OK;
    cursor.is_bad |= (tsi_hdf5_take(&cursor, 8) & UINT32_MAX) != GLOBAL_SIGNATURE;
    tsi_hdf5_take_part(&cursor, head_bytes(check) - 8);
    while (status == TESS_OK && !cursor.is_bad && cursor.left >= head_bytes(check)) {
        struct tsi_hdf5_cursor head = tsi_hdf5_take_part(&cursor, head_bytes(check));
        const uint64_t index = tsi_hdf5_take(&head, 8) & 0xFFFF;
        const uint64_t bytes = tsi_hdf5_take(&head, check->length_bytes);
        const uint64_t place = address + heap.bytes - cursor.left;
        // The size of the free space includes its head.
        tsi_hdf5_take_part(&cursor, index == 0 ? bytes - head_bytes(check) : bytes);
        if (index != 0 && !cursor.is_bad) {
            tsi_hdf5_take_part(&cursor, -bytes % 8);
            status = tsi_hdf5_note(check, &check->objects, key_of(address, index, true), bytes);
            status = status == TESS_OK ? tsi_hdf5_note(check, &check->objects,
                                                       key_of(address, index, false), place)
                                       : status;
        }
    }
    if (status == TESS_OK && cursor.is_bad) {
        return tsi_hdf5_damaged(check, "global heap", address);
    }
    return status == TESS_OK ? tsi_hdf5_note(check, &check->objects, key_of(address, 0, true), 0)
                             : status;
}

// Finds the size of an object in a global heap, which is checked when it is first used.
static tess_status
find_object(struct tsi_hdf5_check *check, uint64_t address, uint64_t index, uint64_t *bytes)
{
    if (!is_inside(check, address, head_bytes(check)) || index == 0 || index >> INDEX_BITS != 0) {
        return tsi_hdf5_damaged(check, "reference to the global heap", address);
    }
    tess_status status = TESS_OK;
    if (tsi_map_get(&check->objects, key_of(address, 0, true)) == NULL) {
        unsigned char *data = NULL;
        uint64_t heap_bytes = 0;
        status = load_lengths(check, address + 8, 1, &heap_bytes);
        status = status == TESS_OK ? tsi_hdf5_load(check, address, heap_bytes, &data) : status;
        status = status == TESS_OK
                     ? note_objects(check, address, (struct tsi_span){data, heap_bytes})
                     : status;
        tsi_free(data);
    }
    const uint64_t *found = tsi_map_get(&check->objects, key_of(address, index, true));
    *bytes = found != NULL ? *found : 0;
    return status == TESS_OK && found == NULL ? tsi_hdf5_damaged(check, "global heap", address)
                                              : status;
}

tess_status
tsi_hdf5_check_values(struct tsi_hdf5_check *check, struct tsi_span values, size_t item_bytes)
{
    struct tsi_hdf5_cursor cursor = {values.data, values.bytes, false};
    tess_status status = TESS_OK;
    while (status == TESS_OK && cursor.left > 0 && !cursor.is_bad) {
        const uint64_t count = tsi_hdf5_take(&cursor, 4);
        const uint64_t address = tsi_hdf5_take(&cursor, check->address_bytes);
        const uint64_t index = tsi_hdf5_take(&cursor, 4);
        uint64_t bytes = 0;
        status = address != 0 ? find_object(check, address, index, &bytes) : TESS_OK;
        if (status == TESS_OK && address != 0 &&
            bytes != tsi_saturate_multiply(count, item_bytes)) {
            status = tsi_hdf5_damaged(check, "global heap", address);
        }
    }
    return status;
}

// The library compares the checksum only after it has parsed the rest.
tess_status
tsi_hdf5_check_mappings(struct tsi_hdf5_check *check, uint64_t address, uint64_t index)
{
    unsigned char *data = NULL;
    uint64_t bytes = 0;
    tess_status status = find_object(check, address, index, &bytes);
    const uint64_t *place = tsi_map_get(&check->objects, key_of(address, index, false));
    status = status == TESS_OK ? tsi_hdf5_load(check, *place, bytes, &data) : status;
    if (status == TESS_OK) {
        struct tsi_hdf5_cursor cursor = {data, bytes, false};
        const struct tsi_hdf5_cursor list = tsi_hdf5_take_part(&cursor, bytes - 4);
        const uint32_t sum = tsi_hdf5_checksum((struct tsi_span){list.at, list.left});
        status = !cursor.is_bad && tsi_hdf5_take(&cursor, 4) == sum
                     ? TESS_OK
                     : tsi_hdf5_damaged(check, "list of virtual sources", address);
    }
    tsi_free(data);
    return status;
}
