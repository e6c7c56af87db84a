// SPDX-License-Identifier: Apache-2.0
//
// Chunks are numbered in C order, and a page holds consecutive numbers. Each page has one possible
// slot in the table, and replaces whatever was there.
//
// Entries are never invalidated. Instead, the key contains the version of the file, and a file has
// a key only when that version is settled.

#include "engine/storage/hdf5/hdf5_index.h"

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/file_version.h"
#include "engine/base/saturate.h"
#include "engine/storage/codec/irregular.h"
#include "engine/storage/lock.h"

#define PAGE_CHUNKS 64
#define PAGE_COUNT 2048
#define NEIGHBOUR_PAGES 8

// Under TSI_LOCK_INDEXES.
static struct page {
    uint64_t key;
    uint64_t number;
    uint64_t known; // a bit for each address
    struct tsi_hdf5_address addresses[PAGE_CHUNKS];
} pages[PAGE_COUNT];

static uint64_t
count_along(const struct tsi_layout *layout, int axis)
{
    return (uint64_t)((layout->shape.size[axis] - 1) / layout->chunk[axis] + 1);
}

static uint64_t
count_chunks(const struct tsi_layout *layout)
{
    uint64_t count = 1;
    for (int a = 0; a < layout->shape.ndim; a++) {
        count = tsi_saturate_multiply(count, count_along(layout, a));
    }
    return count;
}

static uint64_t
number_of(const struct tsi_layout *layout, const int64_t *place)
{
    uint64_t number = 0;
    for (int a = 0; a < layout->shape.ndim; a++) {
        number = number * count_along(layout, a) + (uint64_t)place[a];
    }
    return number;
}

static void
find_place(const struct tsi_layout *layout, uint64_t number, int64_t *place)
{
    for (int a = layout->shape.ndim - 1; a >= 0; a--) {
        place[a] = (int64_t)(number % count_along(layout, a));
        number /= count_along(layout, a);
    }
}

// The time of opening is part of the key, so opening a file again always reads its index again.
uint64_t
tsi_hdf5_index_key(const struct tsi_layout *layout, const struct tsi_disk_file *file)
{
    const struct tsi_file_version version = tsi_file_version_of(&file->info);
    if (!file->is_open || layout->is_for_library || count_chunks(layout) > INT64_MAX ||
        !tsi_file_version_is_settled(version, file->kind != TSI_FS_LOCAL)) {
        return 0;
    }
    const size_t shape_bytes = (size_t)layout->shape.ndim * sizeof(int64_t);
    const uint64_t words[] = {tsi_file_version_local(version),
                              tsi_checksum(&layout->location.state, sizeof layout->location.state),
                              tsi_checksum(layout->name, strlen(layout->name)),
                              tsi_checksum(layout->shape.size, shape_bytes),
                              tsi_checksum(layout->chunk, shape_bytes),
                              (uint64_t)layout->dtype};
    return tsi_checksum(words, sizeof words);
}

static struct page *
slot_of(uint64_t key, uint64_t number)
{
    return &pages[(key + number / PAGE_CHUNKS) % PAGE_COUNT];
}

static bool
is_page_of(const struct page *page, uint64_t key, uint64_t number)
{
    return key != 0 && page->key == key && page->number == number / PAGE_CHUNKS;
}

static void
find_chunk(uint64_t key, const struct tsi_layout *layout, struct tsi_hdf5_chunk *chunk)
{
    const uint64_t number = number_of(layout, chunk->place);
    const struct page *page = slot_of(key, number);
    const struct tsi_hdf5_address *address = &page->addresses[number % PAGE_CHUNKS];
    // A task with other codecs, and therefore a larger limit, may have added the address.
    if (is_page_of(page, key, number) && (page->known >> number % PAGE_CHUNKS & 1) != 0 &&
        address->bytes <= tsi_irregular_bytes_max(&layout->codecs)) {
        chunk->address = *address;
        chunk->is_located = true;
    }
}

bool
tsi_hdf5_index_find(uint64_t key, const struct tsi_layout *layout, struct tsi_hdf5_chunk *chunks,
                    int count)
{
    bool has_all = true;
    tsi_lock_take(TSI_LOCK_INDEXES);
    for (int i = 0; i < count; i++) {
        if (!chunks[i].is_located) {
            find_chunk(key, layout, &chunks[i]);
        }
        has_all &= chunks[i].is_located;
    }
    tsi_lock_give(TSI_LOCK_INDEXES);
    return has_all;
}

void
tsi_hdf5_index_add(uint64_t key, const struct tsi_layout *layout,
                   const struct tsi_hdf5_chunk *chunk)
{
    if (key == 0) {
        return;
    }
    const uint64_t number = number_of(layout, chunk->place);
    struct page *page = slot_of(key, number);
    tsi_lock_take(TSI_LOCK_INDEXES);
    if (!is_page_of(page, key, number)) {
        page->key = key;
        page->number = number / PAGE_CHUNKS;
        page->known = 0;
    }
    page->addresses[number % PAGE_CHUNKS] = chunk->address;
    page->known |= UINT64_C(1) << number % PAGE_CHUNKS;
    tsi_lock_give(TSI_LOCK_INDEXES);
}

bool
tsi_hdf5_index_has_neighbour(uint64_t key, const struct tsi_layout *layout, const int64_t *place)
{
    const uint64_t number = number_of(layout, place);
    tsi_lock_take(TSI_LOCK_INDEXES);
    const bool has = is_page_of(slot_of(key, number), key, number);
    tsi_lock_give(TSI_LOCK_INDEXES);
    return has;
}

static void
add_page(uint64_t key, struct tsi_hdf5_array *array, uint64_t first, uint64_t count)
{
    struct page page = {.key = key, .number = first / PAGE_CHUNKS};
    for (uint64_t i = 0; i < PAGE_CHUNKS && first + i < count; i++) {
        struct tsi_hdf5_chunk chunk = {0};
        find_place(array->layout, first + i, chunk.place);
        if (tsi_hdf5_locate(array, &chunk, NULL) == TESS_OK) {
            page.addresses[i] = chunk.address;
            page.known |= UINT64_C(1) << i;
        }
    }
    tsi_lock_take(TSI_LOCK_INDEXES);
    *slot_of(key, first) = page;
    tsi_lock_give(TSI_LOCK_INDEXES);
}

void
tsi_hdf5_index_add_neighbours(uint64_t key, struct tsi_hdf5_array *array, const int64_t *place)
{
    const uint64_t span = NEIGHBOUR_PAGES * PAGE_CHUNKS;
    const uint64_t start = number_of(array->layout, place) / span * span;
    const uint64_t count = count_chunks(array->layout);
    for (uint64_t first = start; first < start + span && first < count; first += PAGE_CHUNKS) {
        add_page(key, array, first, count);
    }
}
