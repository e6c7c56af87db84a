// SPDX-License-Identifier: Apache-2.0
//
// NPY files, and NPZ files, which are zip files of them. A member that is not compressed is read
// where it lies; a compressed one is a single stream, and so a single chunk.

#include <string.h>

#include "engine/storage/backend/zip.h"
#include "engine/storage/entry.h"
#include "engine/storage/npy/npy.h"

#define ENDING ".npy"
#define HEADER_BYTES_MAX ((size_t)1 << 16)

tess_status
tsi_entry_of_npy(const struct tsi_objects *objects, const char *name, struct tsi_entry *entry,
                 struct tsi_error *error)
{
    struct tsi_npy_header header;
    entry->told.format = "npy";
    if (name[0] != '\0') {
        return tsi_entry_not_found(name, error);
    }
    if (tsi_npy_read_header(objects->root.name, &header, &entry->refusal) == TESS_OK) {
        entry->told.dtype = header.dtype;
        entry->told.shape = header.shape;
        tsi_entry_set_flat(entry, &objects->root, header.data_offset, header.fortran_order,
                           header.swapped);
    }
    return TESS_OK;
}

static tess_status
list_members(const struct tsi_zip *zip, struct tsi_entry *entry, struct tsi_error *error)
{
    tess_status status = TESS_OK;
    entry->told.is_group = true;
    for (size_t i = 0; i < zip->members.count && status == TESS_OK; i++) {
        const char *name = zip->members.items[i].name;
        const char *dot = strrchr(name, '.');
        if (dot != NULL && strcmp(dot, ENDING) == 0) {
            status = tsi_names_add(&entry->members, name, (size_t)(dot - name), error);
        }
    }
    return status;
}

static void
set_one_chunk(struct tsi_entry *entry, const struct tsi_npy_header *header)
{
    struct tsi_layout *layout = &entry->layout;
    layout->dtype = header->dtype;
    layout->shape = header->shape;
    for (int a = 0; a < header->shape.ndim; a++) {
        layout->chunk[a] = header->shape.size[a] > 0 ? header->shape.size[a] : 1;
    }
    tsi_flat_order(header->shape.ndim, header->fortran_order, layout->order);
    if (header->swapped) {
        tsi_codecs_add_swap(&layout->codecs, header->dtype, NULL);
    }
    tsi_codecs_add(&layout->codecs,
                   (struct tsi_codec){.kind = TSI_CODEC_SKIP, .width = (int)header->data_offset},
                   NULL);
    tsi_layout_measure(layout, &entry->refusal);
}

static tess_status
describe_member(const struct tsi_objects *objects, const struct tsi_zip_member *member,
                struct tsi_entry *entry, struct tsi_error *error)
{
    const size_t bytes = member->bytes < HEADER_BYTES_MAX ? member->bytes : HEADER_BYTES_MAX;
    unsigned char *start = tsi_alloc(bytes + 1);
    if (start == NULL) {
        return tsi_entry_no_memory(error);
    }
    struct tsi_npy_header header;
    int64_t offset = 0;
    tess_status status = tsi_zip_locate(&objects->root, member, &offset, error);
    status = status == TESS_OK ? tsi_zip_peek(&objects->root, member, bytes, start, error) : status;
    if (status == TESS_OK && tsi_npy_parse(start, bytes, &header, &entry->refusal) == TESS_OK) {
        entry->told.dtype = header.dtype;
        entry->told.shape = header.shape;
        if (member->method == TSI_ZIP_STORED) {
            tsi_entry_set_flat(entry, &objects->root, offset + header.data_offset,
                               header.fortran_order, header.swapped);
            tsi_entry_check_flat(entry, (uint64_t)offset + member->bytes);
        } else {
            set_one_chunk(entry, &header);
        }
    }
    tsi_free(start);
    return status;
}

tess_status
tsi_entry_of_npz(const struct tsi_objects *objects, const char *name, struct tsi_entry *entry,
                 struct tsi_error *error)
{
    entry->told.format = "npz";
    if (name[0] == '\0') {
        return list_members(objects->zip, entry, error);
    }
    entry->layout.location = *objects->location;
    entry->layout.name = tsi_arena_printf(&entry->arena, "%s" ENDING, name);
    if (entry->layout.name == NULL) {
        return tsi_entry_no_memory(error);
    }
    const struct tsi_zip_member *member = tsi_zip_find(objects->zip, entry->layout.name);
    return member != NULL ? describe_member(objects, member, entry, error)
                          : tsi_entry_not_found(name, error);
}
