// SPDX-License-Identifier: Apache-2.0
//
// Recipes and blocks may come from other processes, so all their sizes are checked.

#include "engine/storage/hdf5/hdf5_block.h"

#include <limits.h>
#include <string.h>

#include "engine/base/saturate.h"
#include "engine/storage/parallel_io.h"
#include "engine/storage/part.h"

#define WORD sizeof(uint64_t)

// A block in the making. Each chunk has a slot of the largest size that it can have.
struct encoding {
    const struct tsi_hdf5_coding *coding;
    const int64_t *start; // of the elements in the dataset
    struct tsi_part elements;
    unsigned char *slots;
    size_t slot_bytes;
};

void
tsi_hdf5_block_pass(struct tsi_recipe *recipe, struct tsi_hdf5_coding *coding)
{
    struct tsi_codecs *codecs = &coding->codecs;
    tsi_recipe_array(recipe, &coding->dtype, &coding->chunk);
    tsi_recipe_word(recipe, &coding->fill);
    const size_t width = tess_dtype_bytes(coding->dtype);
    codecs->count = tsi_recipe_int(recipe, codecs->count, 0, TSI_CODECS_MAX);
    for (int i = 0; i < codecs->count; i++) {
        struct tsi_codec *codec = &codecs->codec[i];
        codec->kind =
            (enum tsi_codec_kind)tsi_recipe_int(recipe, (int)codec->kind, 0, TSI_CODEC_ZLIB);
        codec->level = tsi_recipe_int(recipe, codec->level, 0, 9);
        codec->block_bytes = tsi_recipe_int(recipe, codec->block_bytes, 0, INT_MAX);
        codec->width = (int)width;
        recipe->has_failed |= codec->kind > TSI_CODEC_SHUFFLE && codec->kind != TSI_CODEC_ZLIB &&
                              codec->kind != TSI_CODEC_FLETCHER32;
    }
    uint64_t bytes = width;
    for (int a = 0; a < coding->chunk.ndim; a++) {
        bytes = tsi_saturate_multiply(bytes, (uint64_t)coding->chunk.size[a]);
    }
    recipe->has_failed |= bytes == 0 || width > sizeof coding->fill ||
                          tsi_codecs_measure(codecs, bytes, NULL) != TESS_OK;
}

int64_t
tsi_hdf5_block_bytes(const struct tsi_hdf5_coding *coding, int64_t chunk_count)
{
    const size_t head_bytes = (size_t)(coding->chunk.ndim + 2) * WORD;
    return tsi_saturate_multiply_i64(
        chunk_count, (int64_t)(head_bytes + coding->codecs.bytes[coding->codecs.count]));
}

// The last codec writes into the block, so it needs no room here.
size_t
tsi_hdf5_block_workspace_bytes(const struct tsi_hdf5_coding *coding)
{
    const struct tsi_codecs *codecs = &coding->codecs;
    return codecs->room_bytes * (size_t)(1 + (codecs->count > 1) + (codecs->count > 2));
}

// Returns the elements of a whole chunk in C order, which are copied to `room` if necessary.
static const unsigned char *
gather_chunk(const struct tsi_hdf5_coding *coding, const struct tsi_part *part, unsigned char *room)
{
    const struct tsi_part whole =
        tsi_part_whole(part->ndim, coding->chunk.size, part->item_bytes, room);
    if (memcmp(part->size, whole.size, (size_t)part->ndim * sizeof *part->size) != 0) {
        tsi_part_fill(&whole, &coding->fill);
    } else if (tsi_part_lies_as(part, whole.stride)) {
        return part->data;
    }
    tsi_part_save(part, room, whole.stride);
    return room;
}

static tess_status
encode_chunks(void *context, int64_t first, int64_t end, unsigned char *workspace,
              struct tsi_error *error)
{
    const struct encoding *encoding = context;
    const struct tsi_hdf5_coding *coding = encoding->coding;
    const struct tsi_codecs *codecs = &coding->codecs;
    struct tsi_part_walk walk = tsi_part_walk_from(&encoding->elements, coding->chunk.size, first);
    for (int64_t i = first; i < end && tsi_part_next(&walk); i++) {
        unsigned char *out = encoding->slots + (size_t)i * encoding->slot_bytes;
        for (int a = 0; a < coding->chunk.ndim; a++) {
            out = mempcpy(out, &(int64_t){encoding->start[a] + walk.place[a] * walk.cell[a]}, WORD);
        }
        struct tsi_span chunk = {gather_chunk(coding, &walk.part, workspace), codecs->bytes[0]};
        const tess_status status =
            tsi_codecs_encode(codecs, &chunk, workspace + codecs->room_bytes, out + WORD, error);
        if (status != TESS_OK) {
            return status;
        }
        memcpy(out, &(uint64_t){chunk.bytes}, WORD);
    }
    return TESS_OK;
}

// Moves the chunks from their slots to the front, and returns the end of the last one.
static unsigned char *
close_gaps(const struct encoding *encoding, int64_t count)
{
    unsigned char *end = encoding->slots;
    for (int64_t i = 0; i < count; i++) {
        const unsigned char *slot = encoding->slots + (size_t)i * encoding->slot_bytes;
        struct tsi_span rest = {slot, encoding->slot_bytes};
        int64_t start[TESS_NDIM_MAX];
        tsi_hdf5_block_next(&rest, encoding->coding->chunk.ndim, start);
        memmove(end, slot, (size_t)(rest.data - slot));
        end += rest.data - slot;
    }
    return end;
}

static tess_status
clear_bytes(void *context, int64_t first, int64_t end, unsigned char *workspace,
            struct tsi_error *error)
{
    (void)workspace, (void)error;
    memset((unsigned char *)context + first, 0, (size_t)(end - first));
    return TESS_OK;
}

tess_status
tsi_hdf5_block_encode(const struct tsi_hdf5_coding *coding, const tess_box *box,
                      const tess_box *block, unsigned char *workspace, struct tsi_error *error)
{
    const struct tsi_codecs *codecs = &coding->codecs;
    unsigned char *const first = block->data;
    struct encoding encoding = {
        coding, box->start,
        tsi_part_whole(box->ndim, box->size, tess_dtype_bytes(box->dtype), box->data), first + WORD,
        (size_t)tsi_hdf5_block_bytes(coding, 1) - WORD};
    const struct tsi_parallel_io io = {
        .count = tsi_part_cell_count(&encoding.elements, coding->chunk.size),
        .cost_ns = (uint64_t)box->count * tess_dtype_bytes(box->dtype),
        .workspace = workspace,
        .workspace_bytes = tsi_hdf5_block_workspace_bytes(coding),
        .library_bytes = tsi_codecs_library_bytes(codecs, true)};
    if (tsi_hdf5_block_bytes(coding, io.count) > block->count) {
        return tsi_error_set(error, TESS_EINVAL, "the result is too small for the encoded chunks");
    }
    const tess_status status = tsi_parallel_io_run(&io, encode_chunks, &encoding, error);
    if (status != TESS_OK) {
        return status;
    }
    unsigned char *end = close_gaps(&encoding, io.count);
    memcpy(first, &(uint64_t){(uint64_t)(end - first) - WORD}, WORD);
    const int64_t padding = first + block->count - end;
    const struct tsi_parallel_io clearing = {.count = padding, .cost_ns = (uint64_t)padding / 2};
    return tsi_parallel_io_run(&clearing, clear_bytes, end, error);
}

struct tsi_span
tsi_hdf5_block_next(struct tsi_span *chunks, int ndim, void *start)
{
    const size_t head_bytes = (size_t)(ndim + 1) * WORD;
    uint64_t bytes = 0;
    if (chunks->bytes < head_bytes) {
        return (struct tsi_span){0};
    }
    const unsigned char *data = chunks->data + head_bytes;
    memcpy(start, chunks->data, head_bytes - WORD);
    memcpy(&bytes, data - WORD, WORD);
    if (bytes > chunks->bytes - head_bytes) {
        return (struct tsi_span){0};
    }
    *chunks = (struct tsi_span){data + bytes, chunks->bytes - head_bytes - bytes};
    return (struct tsi_span){data, bytes};
}

struct tsi_span
tsi_hdf5_block_chunks(struct tsi_span block)
{
    return tsi_hdf5_block_next(&block, 0, &(uint64_t){0});
}
