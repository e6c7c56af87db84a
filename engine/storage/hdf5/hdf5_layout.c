// SPDX-License-Identifier: Apache-2.0
//
// What is wrong with a layout becomes the refusal of its entry.

#include "engine/storage/hdf5/hdf5_layout.h"

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/kernel/kernel.h"
#include "engine/storage/netcdf/netcdf4.h"

// Of the pieces in which the library reads what has no chunks.
#define PIECE_BYTES (INT64_C(1) << 20)

// With the numbers that are registered for them.
static const struct {
    int number;
    enum tsi_codec_kind kind;
} filters[] = {
    {1, TSI_CODEC_ZLIB},     {2, TSI_CODEC_SHUFFLE}, {3, TSI_CODEC_FLETCHER32},
    {307, TSI_CODEC_BZ2},    {32000, TSI_CODEC_LZF}, {32001, TSI_CODEC_BLOSC},
    {32015, TSI_CODEC_ZSTD},
};

void
tsi_hdf5_layout_begin(struct tsi_entry *entry, const struct tsi_disk_file *file)
{
    struct tsi_layout *layout = &entry->layout;
    if (file != NULL) {
        layout->location = (struct tsi_location){.backend = TSI_BACKEND_FILE,
                                                 .path = file->name,
                                                 .state = tsi_entry_file_state(entry, file)};
    }
    layout->dtype = entry->told.dtype;
    layout->shape = entry->told.shape;
    layout->keys = file != NULL ? TSI_KEYS_PLAIN : TSI_KEYS_HDF5;
    tsi_flat_order(layout->shape.ndim, false, layout->order);
}

void
tsi_hdf5_layout_fill(struct tsi_entry *entry, const void *element, bool is_big_endian)
{
    const tess_dtype dtype = entry->told.dtype;
    memcpy(entry->layout.fill, element, tess_dtype_bytes(dtype));
    tsi_kernel_swap(is_big_endian ? 2 : 0, entry->layout.fill,
                    tess_dtype_bytes(tsi_dtype_part(dtype)));
    entry->told.fill_value = entry->fill;
}

void
tsi_hdf5_layout_contiguous(struct tsi_entry *entry, const struct tsi_disk_file *file,
                           int64_t offset, bool is_big_endian)
{
    tsi_entry_set_flat(entry, file, offset, false, is_big_endian);
    tsi_entry_check_flat(entry, (uint64_t)file->info.st_size);
}

void
tsi_hdf5_layout_chunks(struct tsi_entry *entry, const int64_t *size, bool is_big_endian)
{
    struct tsi_layout *layout = &entry->layout;
    entry->told.chunks.ndim = layout->shape.ndim;
    for (int a = 0; a < layout->shape.ndim; a++) {
        entry->told.chunks.size[a] = layout->chunk[a] = size[a];
    }
    if (is_big_endian) {
        tsi_codecs_add_swap(&layout->codecs, layout->dtype, &entry->refusal);
    }
}

void
tsi_hdf5_layout_pieces(struct tsi_entry *entry)
{
    struct tsi_layout *layout = &entry->layout;
    int64_t left = PIECE_BYTES / (int64_t)tess_dtype_bytes(layout->dtype);
    layout->is_for_library = true;
    for (int a = layout->shape.ndim - 1; a >= 0; a--) {
        const int64_t size = layout->shape.size[a] > 0 ? layout->shape.size[a] : 1;
        layout->chunk[a] = size < left ? size : left;
        left /= layout->chunk[a];
    }
}

bool
tsi_hdf5_layout_filter(struct tsi_entry *entry, int number, unsigned first)
{
    for (size_t i = 0; i < sizeof filters / sizeof filters[0]; i++) {
        const enum tsi_codec_kind kind = filters[i].kind;
        if (filters[i].number == number) {
            entry->told.deflate_level += kind == TSI_CODEC_ZLIB && first <= 9 ? (int)first : 0;
            entry->told.has_shuffle |= kind == TSI_CODEC_SHUFFLE;
            entry->told.has_fletcher32 |= kind == TSI_CODEC_FLETCHER32;
            const struct tsi_codec codec = {.kind = kind,
                                            .width = kind == TSI_CODEC_SHUFFLE ? (int)first : 0};
            tsi_codecs_add(&entry->layout.codecs, codec, &entry->refusal);
            return true;
        }
    }
    entry->layout.is_for_library = true;
    return false;
}

void
tsi_hdf5_layout_end(struct tsi_entry *entry, bool needs_netcdf_fill)
{
    struct tsi_layout *layout = &entry->layout;
    layout->codecs.count = layout->is_for_library ? 0 : layout->codecs.count;
    if (!entry->is_flat && entry->refusal.status == TESS_OK) {
        tsi_layout_measure(layout, &entry->refusal);
    }
    entry->has_netcdf_fill = needs_netcdf_fill;
    if (needs_netcdf_fill) {
        layout->fill[0] = tsi_netcdf4_default_fill(layout->dtype);
    }
    memcpy(entry->fill, layout->fill, sizeof entry->fill);
    tsi_entry_unpad(entry->padding, layout->dtype, entry->fill, 1);
}
