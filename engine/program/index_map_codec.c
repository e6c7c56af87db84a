// SPDX-License-Identifier: Apache-2.0
//
// Index maps as bytes: a form, then nothing for the identity; for a map in closed form a byte for
// each source axis, which tells the loop axis and which numbers differ from those of the identity,
// and these numbers. Where axes count chunks, the set of them comes first. Where axes list chunks,
// the set of those follows it, and each list follows the numbers of its axis.

#include "engine/program/index_map_codec.h"

#include "engine/program/chunk_list.h"

// Numbers travel between processes. No release has written a 2.
enum { FORM_IDENTITY, FORM_CLOSED, FORM_CHUNKS = 3, FORM_LISTS };

// The byte of an axis: its loop axis plus 1, and which of offset, stride and extent follow.
enum {
    RULE_AXIS = 31,
    RULE_OFFSET = 32,
    RULE_STRIDE = 64,
    RULE_EXTENT = 128,
};

static void
put_map_axis(struct tsi_packer *out, const struct tsi_map_axis *rule)
{
    const int flags = (rule->offset != 0 ? RULE_OFFSET : 0) |
                      (rule->stride != 1 ? RULE_STRIDE : 0) | (rule->extent != 1 ? RULE_EXTENT : 0);
    tsi_packer_put_byte(out, (uint8_t)(flags | (rule->axis + 1)));
    if ((flags & RULE_OFFSET) != 0) {
        tsi_packer_put_int(out, rule->offset);
    }
    if ((flags & RULE_STRIDE) != 0) {
        tsi_packer_put_int(out, rule->stride);
    }
    if ((flags & RULE_EXTENT) != 0) {
        tsi_packer_put_uint(out, (uint64_t)rule->extent);
    }
    if (rule->list != NULL) {
        tsi_packer_put_uint(out, (uint64_t)rule->list->count);
        for (int64_t i = 0; i < rule->list->count; i++) {
            tsi_packer_put_uint(out, rule->list->chunks[i]);
        }
    }
}

void
tsi_index_map_put(struct tsi_packer *out, const struct tsi_index_map *map)
{
    uint32_t by_chunks = 0;
    uint32_t listed = 0;
    for (int i = 0; i < map->ndim; i++) {
        by_chunks |= (uint32_t)map->axis[i].by_chunks << i;
        listed |= (uint32_t)(map->axis[i].list != NULL) << i;
    }
    if (by_chunks == 0 && tsi_index_map_is_identity(map)) {
        tsi_packer_put_byte(out, FORM_IDENTITY);
        return;
    }
    tsi_packer_put_byte(out, by_chunks == 0 ? FORM_CLOSED : listed == 0 ? FORM_CHUNKS : FORM_LISTS);
    if (by_chunks != 0) {
        tsi_packer_put_uint(out, by_chunks);
    }
    if (listed != 0) {
        tsi_packer_put_uint(out, listed);
    }
    for (int i = 0; i < map->ndim; i++) {
        put_map_axis(out, &map->axis[i]);
    }
}

static void
take_map_axis(struct tsi_unpacker *in, struct tsi_map_axis *rule)
{
    const int byte = tsi_unpacker_take_byte(in);
    *rule = (struct tsi_map_axis){.axis = (byte & RULE_AXIS) - 1, .stride = 1, .extent = 1};
    if ((byte & RULE_OFFSET) != 0) {
        rule->offset = tsi_unpacker_take_int(in);
    }
    if ((byte & RULE_STRIDE) != 0) {
        rule->stride = tsi_unpacker_take_int(in);
    }
    if ((byte & RULE_EXTENT) != 0) {
        rule->extent = (int64_t)tsi_unpacker_take_up_to(in, INT64_MAX);
    }
}

static const struct tsi_chunk_list *
take_list(struct tsi_unpacker *in, struct tsi_budget *budget, const struct tsi_axis *source)
{
    const int64_t count = (int64_t)tsi_unpacker_take_count(in);
    struct tsi_chunk_list *list = count > 0 ? tsi_chunk_list_take(budget, count) : NULL;
    if (list == NULL) {
        tsi_unpacker_fail(in);
        return NULL;
    }
    for (int64_t i = 0; i < count; i++) {
        list->chunks[i] = (uint32_t)tsi_unpacker_take_up_to(in, UINT32_MAX);
    }
    tsi_chunk_list_index(list, source->count);
    return list;
}

void
tsi_index_map_take(struct tsi_unpacker *in, struct tsi_budget *budget,
                   const struct tsi_grid *source, struct tsi_index_map *map)
{
    const uint8_t form = tsi_unpacker_take_byte(in);
    *map = tsi_index_map_identity(source);
    if (form == FORM_IDENTITY) {
        return;
    }
    if (form != FORM_CLOSED && form != FORM_CHUNKS && form != FORM_LISTS) {
        tsi_unpacker_fail(in);
    }
    const uint64_t all = (UINT64_C(1) << source->ndim) - 1;
    const uint64_t by_chunks = form != FORM_CLOSED ? tsi_unpacker_take_up_to(in, all) : 0;
    const uint64_t listed = form == FORM_LISTS ? tsi_unpacker_take_up_to(in, all) : 0;
    for (int i = 0; i < source->ndim; i++) {
        take_map_axis(in, &map->axis[i]);
        map->axis[i].by_chunks = (by_chunks >> i & 1) != 0;
        if ((listed >> i & 1) != 0) {
            map->axis[i].list = take_list(in, budget, &source->axis[i]);
        }
    }
}
