// SPDX-License-Identifier: Apache-2.0
//
// TIFF files as tables of chunks. A *page* is the first image of the file, or a later one that is
// neither an overview nor a mask. These names are understood:
//
//     ""            all pages; if they are not alike, a group of all images
//     "overview_1"  the first overview of each page, and so on
//     "mask"        the mask of each page
//     "image_0"     the first directory of the file, and so on
//     "@8,4096"     the directories at these offsets
//
// The axes are (page, band, y, x) for planar samples and (page, y, x, band) for interleaved ones. A
// single page or band has no axis.

#ifndef TSI_STORAGE_TIFF_TIFF_H
#define TSI_STORAGE_TIFF_TIFF_H

#include "engine/storage/entry.h"
#include "engine/storage/ranges.h"

#define TSI_TIFF_IMAGES_MAX 1000000
#define TSI_TIFF_TAG_BYTES_MAX ((size_t)128 << 20)

bool tsi_tiff_has_signature(struct tsi_ranges *ranges);

tsi_entry_describe tsi_tiff_describe;

#endif
