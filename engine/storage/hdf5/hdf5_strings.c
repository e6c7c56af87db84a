// SPDX-License-Identifier: Apache-2.0
//
// The library reads text, after the heaps have been checked. A variable may be shorter than its
// unlimited dimension, so the elements are read over a background of the fill value.

#include "engine/storage/hdf5/hdf5_strings.h"

#include <string.h>

#include "engine/base/saturate.h"
#include "engine/storage/hdf5/hdf5.h"
#include "engine/storage/hdf5/hdf5_driver.h"

#define CHUNKS_MAX (1 << 24)

struct reader {
    hid_t dataset;
    hid_t type;
    hid_t creation;
    hid_t stored; // the space of the dataset
    hid_t memory; // the space of the variable
    hid_t transfer;
    bool is_variable;
    size_t item_bytes;
    const tess_entry *told;
    struct tsi_layout layout;
    struct tsi_arena arena;
    size_t taken_bytes;
    struct tsi_error error;
};

void
tsi_hdf5_strings_describe(struct tsi_entry *entry, size_t item_bytes)
{
    entry->string_type = item_bytes == 1
                             ? tsi_strings_type_of(entry->told.shape, TESS_STRINGS_BYTES, 1)
                             : tsi_strings_type_of(entry->told.shape, TESS_STRINGS_UNICODE, 0);
}

// Many elements may refer to one long string, so the size of the file does not limit their memory.
static void *
take_memory(size_t bytes, void *context)
{
    struct reader *reader = context;
    reader->taken_bytes = tsi_saturate_add(reader->taken_bytes, bytes);
    if (tsi_strings_check_bytes(reader->taken_bytes, &reader->error) != TESS_OK) {
        return NULL;
    }
    void *memory = tsi_arena_alloc(&reader->arena, bytes);
    if (memory == NULL) {
        tsi_entry_no_memory(&reader->error);
    }
    return memory;
}

static void
keep_memory(void *, void *)
{
}

static void
fill_elements(struct reader *reader, void *elements, size_t count)
{
    if (tsi_hdf5.H5Pget_fill_value(reader->creation, reader->type, elements) < 0) {
        return;
    }
    char *fill = reader->is_variable ? *(char **)elements : NULL;
    if (fill != NULL) {
        char *copy = take_memory(strlen(fill) + 1, reader);
        *(char **)elements = copy != NULL ? memcpy(copy, fill, strlen(fill) + 1) : NULL;
        tsi_hdf5.H5free_memory(fill);
    }
    for (size_t i = 1; i < count; i++) {
        memcpy((char *)elements + i * reader->item_bytes, elements, reader->item_bytes);
    }
}

static bool
read_selection(const struct reader *reader, size_t count, void *elements)
{
    return (!reader->is_variable ||
            tsi_hdf5_driver_check_strings(reader->dataset, reader->stored, count)) &&
           tsi_hdf5_input->failure.status == TESS_OK &&
           tsi_hdf5.H5Dread(reader->dataset, reader->type, reader->memory, reader->stored,
                            reader->transfer, elements) >= 0;
}

// Decodes a chunk of padded strings with Tessera's codecs, for which HDF5 may lack a plug-in.
static void
decode_chunk(struct reader *reader, const hsize_t *start, size_t bytes, const struct tsi_part *part)
{
    struct tsi_error *error = &reader->error;
    struct tsi_codecs codecs;
    uint32_t skipped = 0;
    if (tsi_strings_check_bytes(bytes, error) != TESS_OK) {
        return;
    }
    unsigned char *stored = tsi_alloc(bytes);
    unsigned char *spare = tsi_alloc(reader->layout.codecs.spare_bytes);
    struct tsi_span chunk = {stored, bytes};
    if (stored == NULL || spare == NULL) {
        tsi_entry_no_memory(error);
    } else if (tsi_hdf5_read_chunk(reader->dataset, start, &skipped, stored) < 0) {
        tsi_hdf5_fail(error);
    } else if (tsi_hdf5_codecs(&reader->layout, skipped, &codecs, error) == TESS_OK &&
               tsi_codecs_decode(&codecs, &chunk, spare, NULL, error) == TESS_OK) {
        tsi_strings_move(part, (unsigned char *)chunk.data, reader->layout.stride, false);
    }
    tsi_free(spare);
    tsi_free(stored);
}

// Returns the stored size of the chunk, which is 0 if it was never written.
static hsize_t
read_chunk(struct reader *reader, const struct tsi_part_walk *walk, void *elements)
{
    hsize_t start[H5S_MAX_RANK] = {0};
    hsize_t size[H5S_MAX_RANK] = {0};
    size_t count = 1;
    for (int a = 0; a < walk->part.ndim; a++) {
        start[a] = (hsize_t)walk->start[a];
        size[a] = (hsize_t)walk->part.size[a];
        count *= size[a];
    }
    hsize_t bytes = 0;
    if (tsi_hdf5.H5Dget_chunk_storage_size(reader->dataset, start, &bytes) < 0 || bytes == 0) {
        return 0;
    }
    const bool is_read = tsi_hdf5.H5Sselect_hyperslab(reader->stored, H5S_SELECT_SET, start, NULL,
                                                      size, NULL) >= 0 &&
                         tsi_hdf5.H5Sselect_hyperslab(reader->memory, H5S_SELECT_SET, start, NULL,
                                                      size, NULL) >= 0 &&
                         read_selection(reader, count, elements);
    if (!is_read && !reader->is_variable && !reader->layout.is_for_library) {
        decode_chunk(reader, start, bytes, &walk->part);
    } else if (!is_read && reader->error.status == TESS_OK) {
        tsi_hdf5_fail(&reader->error);
    }
    return bytes;
}

// HDF5 1.10 cannot read the unwritten chunks of strings from a read-only file, and all versions
// take kilobytes for each chunk of one call.
static void
read_chunks(struct reader *reader, hsize_t stored_bytes, void *elements)
{
    int64_t size[H5S_MAX_RANK] = {0};
    const int ndim = tsi_hdf5_sizes(reader->dataset, size, &(uint32_t){0});
    struct tsi_layout *layout = &reader->layout;
    struct tsi_part whole = tsi_part_whole(ndim, layout->shape.size, reader->item_bytes, elements);
    struct tsi_part_walk walk = {.whole = &whole, .cell = layout->chunk};
    memcpy(whole.size, size, sizeof whole.size);
    tsi_flat_order(ndim, false, layout->order);
    const uint64_t bytes = (uint64_t)tsi_flat_strides(ndim, layout->chunk, layout->order,
                                                      reader->item_bytes, layout->stride);
    if (tsi_strings_check_bytes(bytes, &reader->error) != TESS_OK ||
        tsi_codecs_measure(&layout->codecs, bytes, &reader->error) != TESS_OK) {
        return;
    }
    if (bytes == 0 || tsi_part_cell_count(&whole, walk.cell) > CHUNKS_MAX) {
        tsi_error_set(&reader->error, TESS_ELIMIT, "text may have %d chunks", CHUNKS_MAX);
    }
    hsize_t found_bytes = 0;
    while (reader->error.status == TESS_OK && tsi_hdf5_input->failure.status == TESS_OK &&
           tsi_part_next(&walk)) {
        found_bytes += read_chunk(reader, &walk, elements);
    }
    if (reader->error.status == TESS_OK && found_bytes != stored_bytes) {
        tsi_error_set(&reader->error, TESS_EFORMAT, "the index of its chunks is damaged");
    }
}

static void
read_elements(struct reader *reader, void *elements)
{
    hsize_t size[H5S_MAX_RANK] = {0};
    memcpy(size, reader->told->shape.size, sizeof reader->told->shape.size);
    reader->memory = tsi_hdf5.H5Screate_simple(reader->told->shape.ndim, size, NULL);
    reader->stored = tsi_hdf5.H5Dget_space(reader->dataset);
    reader->transfer = tsi_hdf5.H5Pcreate(*tsi_hdf5.H5P_CLS_DATASET_XFER_ID_g);
    tsi_hdf5.H5Pset_vlen_mem_manager(reader->transfer, take_memory, reader, keep_memory, NULL);

    const size_t count = (size_t)tsi_hdf5.H5Sget_simple_extent_npoints(reader->stored);
    const hsize_t bytes = count > 0 ? tsi_hdf5.H5Dget_storage_size(reader->dataset) : 0;
    bool is_read = true;
    if (reader->told->chunks.ndim == 0) {
        is_read = bytes == 0 || read_selection(reader, count, elements);
    } else if (bytes > 0) {
        read_chunks(reader, bytes, elements);
    } else if (count > 0) {
        // The size is also 0 if the index cannot be read.
        is_read = tsi_hdf5.H5Dget_num_chunks(reader->dataset, reader->stored, &(hsize_t){0}) >= 0;
    }
    if (!is_read && reader->error.status == TESS_OK) {
        tsi_hdf5_fail(&reader->error);
    }
    tsi_hdf5_drop(reader->transfer);
    tsi_hdf5_drop(reader->stored);
    tsi_hdf5_drop(reader->memory);
}

static void
find_strings(const struct reader *reader, const void *elements, size_t count,
             struct tsi_span *cells)
{
    const H5T_str_t padding = tsi_hdf5.H5Tget_strpad(reader->type);
    for (size_t i = 0; i < count; i++) {
        if (reader->is_variable) {
            cells[i] = tsi_strings_span(((char *const *)elements)[i]);
            continue;
        }
        const char *text = (const char *)elements + i * reader->item_bytes;
        const size_t bytes =
            padding == H5T_STR_NULLTERM ? strnlen(text, reader->item_bytes) : reader->item_bytes;
        cells[i] = tsi_strings_trim((struct tsi_span){(const unsigned char *)text, bytes},
                                    padding == H5T_STR_SPACEPAD);
    }
}

static void
read_cells(struct reader *reader, const tess_strings *form, void *cells)
{
    const bool are_characters = reader->item_bytes == 1;
    const size_t count = (size_t)(tess_strings_count(form) * (are_characters ? form->width : 1));
    void *elements = are_characters
                         ? cells
                         : take_memory(tsi_saturate_multiply(count, reader->item_bytes), reader);
    if (elements == NULL) {
        return;
    }
    fill_elements(reader, elements, count);
    read_elements(reader, elements);
    if (reader->error.status == TESS_OK && !are_characters) {
        find_strings(reader, elements, count, cells);
    }
}

void
tsi_hdf5_strings_read(hid_t dataset, struct tsi_entry *entry)
{
    const tess_strings *form = &entry->string_type.form;
    const hid_t type = tsi_hdf5.H5Dget_type(dataset);
    struct reader reader = {.dataset = dataset,
                            .type = type,
                            .creation = tsi_hdf5.H5Dget_create_plist(dataset),
                            .is_variable = tsi_hdf5.H5Tis_variable_str(type) > 0,
                            .item_bytes = tsi_hdf5.H5Tget_size(type),
                            .told = &entry->told,
                            .layout = entry->layout};
    void *cells = tsi_strings_new_cells(form, &reader.error);
    if (reader.creation < 0 || tsi_hdf5_input->failure.status != TESS_OK) {
        tsi_hdf5_fail(&reader.error);
    } else if (tsi_hdf5.H5Pget_layout(reader.creation) == H5D_VIRTUAL ||
               tsi_hdf5.H5Pget_external_count(reader.creation) != 0) {
        tsi_error_unsupported(&reader.error, TESS_EFORMAT,
                              "virtual and externally stored text is not supported");
    } else if (cells != NULL && tsi_strings_are_stored(form)) {
        read_cells(&reader, form, cells);
    }
    if (reader.error.status != TESS_OK ||
        tsi_strings_unpack(form, cells, &entry->details.strings, &reader.error) != TESS_OK) {
        entry->refusal = reader.error;
    }
    tsi_free(cells);
    tsi_arena_fini(&reader.arena);
    tsi_hdf5_drop(reader.creation);
    tsi_hdf5_drop(type);
}
