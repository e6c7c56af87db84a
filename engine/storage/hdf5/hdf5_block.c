// SPDX-License-Identifier: Apache-2.0
//
// Recipes and blocks may come from other processes, so all their sizes are checked.

#include "engine/storage/hdf5/hdf5_block.h"

#include <string.h>

#include "engine/base/saturate.h"
#include "engine/storage/part.h"

#define WORD sizeof(uint64_t)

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

tess_status
tsi_hdf5_block_encode(const struct tsi_hdf5_coding *coding, const tess_box *box,
                      const tess_box *block, unsigned char *workspace, struct tsi_error *error)
{
    const struct tsi_codecs *codecs = &coding->codecs;
    const struct tsi_part whole =
        tsi_part_whole(box->ndim, box->size, tess_dtype_bytes(box->dtype), box->data);
    if (tsi_hdf5_block_bytes(coding, tsi_part_cell_count(&whole, coding->chunk.size)) >
        block->count) {
        return tsi_error_set(error, TESS_EINVAL, "the result is too small for the encoded chunks");
    }
    unsigned char *const first = block->data;
    unsigned char *end = first + WORD;
    for (struct tsi_part_walk walk = {.whole = &whole, .cell = coding->chunk.size};
         tsi_part_next(&walk);) {
        struct tsi_span chunk = {gather_chunk(coding, &walk.part, workspace), codecs->bytes[0]};
        const tess_status status =
            tsi_codecs_encode(codecs, &chunk, workspace + codecs->room_bytes, error);
        if (status != TESS_OK) {
            return status;
        }
        for (int a = 0; a < box->ndim; a++) {
            end = mempcpy(end, &(int64_t){box->start[a] + walk.place[a] * walk.cell[a]}, WORD);
        }
        end = mempcpy(end, &(uint64_t){chunk.bytes}, WORD);
        end = mempcpy(end, chunk.data, chunk.bytes);
    }
    memcpy(first, &(uint64_t){(uint64_t)(end - first) - WORD}, WORD);
    memset(end, 0, (size_t)(first + block->count - end));
    return TESS_OK;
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
