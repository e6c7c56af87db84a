// SPDX-License-Identifier: Apache-2.0
//
// The checks of HDF5's metadata, without the library. Every place that looks like the start of a
// header, a node or a reference to a global heap is taken for one. Each check ends, and fails only
// for damage. The file is also described without the library, and since few changes get past its
// checksums, those places are parsed as messages too.

#include <string.h>

#include "engine/storage/hdf5/hdf5_check.h"
#include "engine/storage/hdf5/hdf5_direct.h"
#include "engine/storage/hdf5/hdf5_fields.h"
#include "tests/fuzz/store_file.h"

#define PLACES_MAX 200
// The library first reads so much of a header.
#define HEADER_BYTES 512
// Of a node of a group, and of one with chunks of two axes.
#define GROUP_NODE_BYTES 544
#define CHUNK_NODE_BYTES 2616

unsigned long fuzz_taken;

static struct tsi_span
first_of(struct tsi_span span, size_t bytes)
{
    return (struct tsi_span){span.data, span.bytes < bytes ? span.bytes : bytes};
}

// Returns TESS_RUNNING if nothing begins here.
static tess_status
check_at(struct tsi_hdf5_check *check, size_t at, struct tsi_span rest)
{
    if (memcmp(rest.data, "TREE", 4) == 0 || memcmp(rest.data, "SNOD", 4) == 0) {
        return tsi_hdf5_check_node(
            check, at, first_of(rest, rest.data[4] == 0 ? GROUP_NODE_BYTES : CHUNK_NODE_BYTES));
    }
    if (memcmp(rest.data, "OHDR", 4) == 0 ||
        (rest.data[0] == 1 && rest.data[1] == 0 && rest.data[2] > 0 && at % 8 == 0)) {
        return tsi_hdf5_check_header(check, at, first_of(rest, HEADER_BYTES));
    }
    if (memcmp(rest.data, "GCOL", 4) != 0) {
        return TESS_RUNNING;
    }
    unsigned char value[16] = {[0] = rest.data[24], [12] = 1};
    memcpy(value + 4, &at, sizeof at);
    return tsi_hdf5_check_values(check, (struct tsi_span){value, sizeof value}, 1);
}

static void
parse_at(struct tsi_span rest)
{
    for (size_t skipped = 0; skipped < 32; skipped++) {
        const struct tsi_hdf5_cursor message = {rest.data + skipped, rest.bytes - skipped, false};
        tsi_hdf5_fields_attribute(&(struct tsi_hdf5_parser){0}, message);
        tsi_hdf5_fields_link(&(struct tsi_hdf5_parser){0}, message);
        tsi_hdf5_fields_fill(&(struct tsi_hdf5_parser){0}, message);
    }
}

static void
describe_all(struct tsi_ranges *ranges)
{
    struct tsi_hdf5_direct *direct = tsi_hdf5_direct_new(ranges);
    struct tsi_entry *root = tsi_entry_new();
    if (direct != NULL && tsi_hdf5_direct_describe(direct, ranges, "", root)) {
        for (size_t i = 0; i < root->members.list.count; i++) {
            struct tsi_entry *entry = tsi_entry_new();
            fuzz_taken +=
                tsi_hdf5_direct_describe(direct, ranges, root->members.list.items[i], entry);
            tess_entry_free((tess_entry *)entry);
        }
    }
    tess_entry_free((tess_entry *)root);
    tsi_hdf5_direct_free(direct);
}

int
LLVMFuzzerTestOneInput(const uint8_t *bytes, size_t byte_count)
{
    const struct tsi_location location = {.backend = TSI_BACKEND_FILE, .path = "input"};
    const struct tsi_objects objects = {.location = &location, .root = file_of(bytes, byte_count)};
    struct tsi_ranges ranges = tsi_ranges_of(&objects);
    struct tsi_hdf5_check check = {.ranges = &ranges};
    int left = tsi_hdf5_check_begin(&check) == TESS_OK ? PLACES_MAX : 0;
    for (size_t at = check.base; at + 32 <= byte_count && left > 0; at++) {
        const tess_status status =
            check_at(&check, at, (struct tsi_span){bytes + at, byte_count - at});
        require(status == TESS_OK || status == TESS_RUNNING || status == TESS_EFORMAT,
                "a check has failed for another reason than damage");
        if (status != TESS_RUNNING) {
            parse_at((struct tsi_span){bytes + at, byte_count - at});
        }
        left -= status != TESS_RUNNING;
        fuzz_taken += status == TESS_OK;
    }
    tsi_hdf5_check_fini(&check);
    describe_all(&ranges);
    return 0;
}
