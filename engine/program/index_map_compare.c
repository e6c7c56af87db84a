// SPDX-License-Identifier: Apache-2.0
//
// The identity map, and comparisons of index maps that do not depend on their grids.

#include "engine/program/chunk_list.h"
#include "engine/program/index_map.h"

struct tsi_index_map
tsi_index_map_identity(const struct tsi_grid *grid)
{
    struct tsi_index_map map = {.ndim = grid->ndim};
    for (int i = 0; i < grid->ndim; i++) {
        map.axis[i] = (struct tsi_map_axis){.axis = i, .offset = 0, .stride = 1, .extent = 1};
    }
    return map;
}

bool
tsi_index_map_equal(const struct tsi_index_map *a, const struct tsi_index_map *b)
{
    bool is_equal = a->ndim == b->ndim;
    for (int i = 0; i < a->ndim && is_equal; i++) {
        const struct tsi_map_axis *x = &a->axis[i];
        const struct tsi_map_axis *y = &b->axis[i];
        is_equal = x->axis == y->axis && x->by_chunks == y->by_chunks && x->offset == y->offset &&
                   x->stride == y->stride && x->extent == y->extent &&
                   tsi_chunk_list_equal(x->list, y->list);
    }
    return is_equal;
}

bool
tsi_index_map_is_identity(const struct tsi_index_map *map)
{
    for (int i = 0; i < map->ndim; i++) {
        const struct tsi_map_axis *rule = &map->axis[i];
        if (rule->axis != i || rule->offset != 0 || rule->stride != 1 || rule->extent != 1) {
            return false;
        }
    }
    return true;
}
