// SPDX-License-Identifier: Apache-2.0
//
// The chunks are looked up one by one, as tasks do it. No elements are read.

#include "engine/storage/hdf5/hdf5_extents.h"

#include <string.h>

#include "engine/storage/hdf5/hdf5.h"

// Looking up a chunk takes about as long as copying this much. A dataset with more chunks than its
// file has such blocks is mostly unwritten, or has tiny chunks.
#define CHUNK_BYTES_MIN 1024

static tess_status
locate_chunks(struct tsi_hdf5_array *array, const struct tsi_part *whole,
              struct tsi_hdf5_visitor visitor, struct tsi_error *error)
{
    struct tsi_part_walk walk = {.whole = whole, .cell = array->layout->chunk};
    tess_status status = tsi_hdf5_open(array, error);
    while (status == TESS_OK && tsi_part_next(&walk)) {
        struct tsi_hdf5_chunk chunk = {0};
        memcpy(chunk.place, walk.place, sizeof chunk.place);
        status = tsi_hdf5_locate(array, &chunk, error);
        if (status == TESS_OK && chunk.address.bytes > 0) {
            visitor.visit(visitor.context, chunk.address.offset, chunk.address.bytes);
        }
    }
    return status;
}

tess_status
tsi_hdf5_extents_visit(const struct tsi_layout *layout, struct tsi_hdf5_visitor visitor,
                       struct tsi_error *error)
{
    unsigned char unused = 0;
    const struct tsi_part whole =
        tsi_part_whole(layout->shape.ndim, layout->shape.size, 0, &unused);
    struct tsi_objects objects = {.location = &layout->location, .prefix = ""};
    tess_status status = tsi_objects_open(&objects, error);
    if (status == TESS_OK &&
        tsi_part_cell_count(&whole, layout->chunk) <= objects.root.info.st_size / CHUNK_BYTES_MIN) {
        struct tsi_hdf5_array array;
        status = tsi_hdf5_init(&array, layout, &objects, error);
        status = status == TESS_OK ? tsi_hdf5_enter(&array.input, error) : status;
        if (status == TESS_OK) {
            status = tsi_hdf5_leave(locate_chunks(&array, &whole, visitor, error), error);
        }
        tsi_hdf5_fini(&array);
    }
    tsi_objects_close(&objects);
    return status;
}
