// SPDX-License-Identifier: Apache-2.0
//
// What hdf5_direct.h cannot describe is left to the library.
//
// The library needs about a megabyte for an open file, and programs open thousands of them. So only
// the file that was described last stays open, with its cache of metadata but without a descriptor.

#include "engine/storage/hdf5/hdf5_catalog.h"

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/storage/hdf5/hdf5_direct.h"
#include "engine/storage/hdf5/hdf5_driver.h"
#include "engine/storage/hdf5/hdf5_entry.h"

struct tsi_hdf5_catalog {
    struct tsi_hdf5_direct *direct; // or NULL
    // These two are under TSI_LOCK_HDF5, as `last` is.
    struct tsi_hdf5_scales scales;
    bool was_opened;
};

static struct {
    const struct tsi_hdf5_catalog *catalog;
    hid_t file;
    unsigned generation;
    uint64_t name_checksum; // HDF5 reports the name by which it opened the file
} last;

static void
close_last(void)
{
    tsi_hdf5_drop(last.generation == tsi_hdf5_driver_generation() ? last.file : 0);
    last.catalog = NULL;
    last.file = 0;
}

struct tsi_hdf5_catalog *
tsi_hdf5_catalog_new(struct tsi_ranges *ranges)
{
    struct tsi_hdf5_catalog *catalog = tsi_calloc(1, sizeof *catalog);
    if (catalog != NULL) {
        catalog->direct = tsi_hdf5_direct_new(ranges);
    }
    return catalog;
}

void
tsi_hdf5_catalog_free(struct tsi_hdf5_catalog *catalog)
{
    if (catalog == NULL) {
        return;
    }
    if (catalog->was_opened && tsi_hdf5_enter(NULL, NULL) == TESS_OK) {
        if (last.catalog == catalog) {
            close_last();
        }
        tsi_hdf5_leave(TESS_OK, NULL);
    }
    tsi_hdf5_scales_fini(&catalog->scales);
    tsi_hdf5_direct_free(catalog->direct);
    tsi_free(catalog);
}

static tess_status
make_last(struct tsi_hdf5_catalog *catalog, const char *name, struct tsi_error *error)
{
    const uint64_t name_checksum = tsi_checksum(name, strlen(name));
    if (last.catalog == catalog && last.generation == tsi_hdf5_driver_generation() &&
        last.name_checksum == name_checksum) {
        return TESS_OK;
    }
    close_last();
    const tess_status status = tsi_hdf5_driver_open(name, &last.file, error);
    last.catalog = status == TESS_OK ? catalog : NULL;
    last.generation = tsi_hdf5_driver_generation();
    last.name_checksum = name_checksum;
    catalog->was_opened = true;
    return status;
}

static tess_status
ask_library(struct tsi_hdf5_catalog *catalog, struct tsi_ranges *ranges, const char *name,
            struct tsi_entry *entry, struct tsi_error *error)
{
    struct tsi_hdf5_input input = {.ranges = ranges};
    entry->told.format = "hdf5";
    entry->layout.location = *ranges->objects->location;
    tess_status status = tsi_hdf5_enter(&input, error);
    if (status != TESS_OK) {
        return status;
    }
    status = make_last(catalog, ranges->file.name, error);
    status = status == TESS_OK
                 ? tsi_hdf5_entry_fill(&catalog->scales, last.file, name, entry, error)
                 : status;
    // A damaged member does not keep the rest of its group from being looked at.
    if (input.failure.status == TESS_EFORMAT && name[0] != '\0' && last.catalog != NULL) {
        entry->refusal = input.failure;
        input.failure.status = status = TESS_OK;
    }
    return tsi_hdf5_leave(status, error);
}

static tess_status
start_again(struct tsi_entry **entry, struct tsi_error *error)
{
    struct tsi_entry *fresh = tsi_entry_new();
    if (fresh == NULL) {
        return tsi_entry_no_memory(error);
    }
    fresh->wants_details = (*entry)->wants_details;
    fresh->is_only_located = (*entry)->is_only_located;
    tess_entry_free((tess_entry *)*entry);
    *entry = fresh;
    return TESS_OK;
}

// Each fetch starts the description again, so it reads further ahead while text is read in order.
static tess_status
fetch(struct tsi_ranges *ranges, const struct tsi_entry *entry, struct tsi_error *error)
{
    enum { AHEAD_COUNT_MAX = 128 };
    const bool continues = entry->string_type.is_text && ranges->wanted.count > 0 &&
                           ranges->wanted.items[0] > 0 &&
                           tsi_map_get(&ranges->blocks, ranges->wanted.items[0] - 1) != NULL;
    if (!continues) {
        ranges->ahead_count = 1;
    } else if (ranges->ahead_count < AHEAD_COUNT_MAX) {
        ranges->ahead_count *= 2;
    }
    return tsi_ranges_fetch(ranges, error);
}

tess_status
tsi_hdf5_catalog_describe(struct tsi_hdf5_catalog *catalog, struct tsi_ranges *ranges,
                          const char *name, struct tsi_entry **entry, struct tsi_error *error)
{
    tess_status status = TESS_OK;
    if (catalog->direct != NULL && !(*entry)->wants_details) {
        status = tsi_hdf5_lock_input(&(struct tsi_hdf5_input){.ranges = ranges}, error);
        if (status != TESS_OK || tsi_hdf5_direct_describe(catalog->direct, ranges, name, *entry)) {
            return status;
        }
        status = start_again(entry, error);
    }
    ranges->ahead_count = 1;
    status = status == TESS_OK ? ask_library(catalog, ranges, name, *entry, error) : status;
    while (status == TESS_RUNNING && (status = fetch(ranges, *entry, error)) == TESS_OK) {
        status = start_again(entry, error);
        status = status == TESS_OK ? ask_library(catalog, ranges, name, *entry, error) : status;
    }
    return status;
}
