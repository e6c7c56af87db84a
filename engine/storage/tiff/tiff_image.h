// SPDX-License-Identifier: Apache-2.0
//
// One directory of a TIFF file. A *segment* is a tile or a strip. The functions work on the
// directory that libtiff has read last.

#ifndef TSI_STORAGE_TIFF_TIFF_IMAGE_H
#define TSI_STORAGE_TIFF_TIFF_IMAGE_H

#include "engine/storage/codec/libtiff.h"
#include "engine/storage/entry.h"

struct tsi_tiff_image {
    const struct tsi_libtiff_compression *compression;
    tess_dtype dtype;
    uint32_t width;
    uint32_t height;
    uint32_t segment_width;
    uint32_t segment_rows;
    uint32_t chunk_rows; // fewer than those of a strip that is split
    uint32_t short_rows; // of a last chunk that need not be stored whole; otherwise 0
    uint16_t planes;
    uint16_t samples; // of a pixel in one plane
    uint16_t bits;
    uint16_t sample_format;
    uint16_t photometric;
    uint16_t predictor;
    bool is_tiled;
    uint64_t row_bytes; // of a segment, before compression
};

// Fails with TESS_EFORMAT, TESS_EDTYPE and TESS_ELIMIT, and as the reads of the file do.
tess_status tsi_tiff_image_read(struct tsi_libtiff_file *file, struct tsi_tiff_image *image,
                                struct tsi_error *error);

// Adds the chunks of the image to the table of an entry that has its layout and its file.
tess_status tsi_tiff_image_add_chunks(struct tsi_libtiff_file *file,
                                      const struct tsi_tiff_image *image, int64_t page,
                                      struct tsi_entry *entry, struct tsi_error *error);

// Of tiff_layout.c. Sets the dtype, axes and codecs of `pages` such images, and measures the
// layout.
tess_status tsi_tiff_layout(TIFF *tiff, const struct tsi_tiff_image *image, int64_t pages,
                            struct tsi_arena *arena, struct tsi_layout *layout,
                            const char **dimensions, struct tsi_error *error);

// Of tiff_attributes.c. The first sets the attributes that say what the values mean, which
// overviews inherit. The second sets all attributes, and the fill value. Both fail with
// TESS_ENOMEM.
tess_status tsi_tiff_inherit_attributes(TIFF *tiff, struct tsi_entry *entry,
                                        struct tsi_error *error);
tess_status tsi_tiff_attributes(TIFF *tiff, const struct tsi_tiff_image *image,
                                struct tsi_entry *entry, struct tsi_error *error);

// Whether the image has the nodata text of the entry, or none.
bool tsi_tiff_shares_nodata(TIFF *tiff, const struct tsi_entry *entry);

#endif
