// SPDX-License-Identifier: Apache-2.0
//
// A node stores the boundaries of its chunks, whereas tess_chunks needs their sizes. These are made
// on demand, for all irregular axes of a node in one block of memory.

#include "engine/graph/lifetime/chunk_lists.h"

#include "engine/base/memory.h"
#include "engine/base/saturate.h"
#include "engine/graph/session.h"

static bool
has_step(const struct tsi_axis *axis)
{
    return axis->count == 1 || (axis->bounds == NULL && axis->first == axis->step);
}

// Returns NULL when memory is out.
static const int64_t *
find_sizes(const struct tess_array *x, uint64_t count)
{
    struct tsi_map *lists = &x->session->chunk_lists;
    const uint64_t *known = tsi_map_get(lists, x->serial);
    if (known != NULL) {
        return (const int64_t *)(uintptr_t)*known;
    }
    int64_t *sizes = tsi_calloc((size_t)count, sizeof *sizes);
    if (sizes == NULL || !tsi_map_put(lists, x->serial, (uint64_t)(uintptr_t)sizes)) {
        tsi_free(sizes);
        return NULL;
    }
    int64_t *next = sizes;
    for (int a = 0; a < x->grid.ndim; a++) {
        const struct tsi_axis *axis = &x->grid.axis[a];
        for (int64_t i = 0; i < axis->count && !has_step(axis); i++) {
            *next++ = tsi_axis_chunk_size(axis, i);
        }
    }
    return sizes;
}

tess_chunks
tess_array_chunks(const tess_array *x)
{
    const tess_chunks invalid = (tess_chunks_list)(TESS_CHUNKS_NONE, -1, NULL, 0);
    if (tess_array_chunks_total(x) == 0) {
        return invalid;
    }
    tess_chunks chunks = {.ndim = x->grid.ndim};
    uint64_t listed = 0;
    for (int a = 0; a < chunks.ndim; a++) {
        const struct tsi_axis *axis = &x->grid.axis[a];
        chunks.step[a] = axis->size > 0 ? tsi_axis_chunk_size_max(axis) : TESS_WHOLE_AXIS;
        chunks.list_count[a] = has_step(axis) ? 0 : axis->count;
        listed = tsi_saturate_add(listed, (uint64_t)chunks.list_count[a]);
    }
    const int64_t *sizes = listed > 0 ? find_sizes(x, listed) : NULL;
    if (listed > 0 && sizes == NULL) {
        return invalid;
    }
    for (int a = 0; a < chunks.ndim; a++) {
        if (chunks.list_count[a] > 0) {
            chunks.list[a] = sizes;
            sizes += chunks.list_count[a];
        }
    }
    return chunks;
}

void
tsi_chunk_lists_drop(const struct tess_array *node)
{
    struct tsi_map *lists = &node->session->chunk_lists;
    const uint64_t *known = tsi_map_get(lists, node->serial);
    if (known != NULL) {
        tsi_free((void *)(uintptr_t)*known);
        tsi_map_remove(lists, node->serial);
    }
}
