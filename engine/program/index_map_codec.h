// SPDX-License-Identifier: Apache-2.0
//
// Index maps as bytes.

#ifndef TSI_PROGRAM_INDEX_MAP_CODEC_H
#define TSI_PROGRAM_INDEX_MAP_CODEC_H

#include "engine/base/packer.h"
#include "engine/program/budget.h"
#include "engine/program/index_map.h"

// Writes a valid map; the reader has to know its source.
void tsi_index_map_put(struct tsi_packer *out, const struct tsi_index_map *map);

// Reads one. Of `source` only the number of axes is looked at. Malformed bytes fail `in`. The
// result is not valid yet.
void tsi_index_map_take(struct tsi_unpacker *in, struct tsi_budget *budget,
                        const struct tsi_grid *source, struct tsi_index_map *map);

#endif
