// SPDX-License-Identifier: Apache-2.0
//
// A plane that one of the first elements of a span needs is likely to be needed often, and is made
// for the whole span; of the others single numbers are. The bits are the same either way.

#include "engine/ops/random/supply_kernel.h"

#include <math.h>
#include <string.h>

#define KEY_STEP UINT64_C(0x9E3779B97F4A7C15) // odd, so all planes have different keys
#define EARLY 64

void
tsi_supply_init(struct tsi_supply *supply, uint64_t seed, uint32_t stream)
{
    supply->seed = seed;
    supply->stream = stream;
    supply->known_of[0] = supply->known_of[1] = supply->known_of[2] = NAN;
    supply->tables.of[0] = supply->tables.of[1] = NAN;
}

void
tsi_supply_span(struct tsi_supply *supply, struct tsi_kernel_index index, int count)
{
    supply->index = index;
    supply->count = count;
    memset(supply->is_made, 0, sizeof supply->is_made);
}

double
tsi_supply_make(struct tsi_supply *supply, enum tsi_supply_kind kind, uint64_t plane)
{
    const struct tsi_kernel_table *kernels = tsi_kernel();
    const bool is_normal = kind == TSI_SUPPLY_NORMAL;
    const struct tsi_source_params params = {
        .a = is_normal ? 0.0 : 0x1p-55,
        .b = 1.0,
        .seed = supply->seed + (plane * TSI_SUPPLY_KINDS + kind + 1) * KEY_STEP,
        .stream = supply->stream,
    };
    struct tsi_kernel_index index = supply->index;
    index.first = (int64_t)((uint64_t)index.first + (uint64_t)supply->at * (uint64_t)index.stride);
    double single = 0;
    double *out = &single;
    int count = 1;
    if (plane < TSI_SUPPLY_PLANES && supply->at < EARLY) {
        supply->is_made[kind][plane] = true;
        out = &supply->planes[kind][plane][supply->at];
        count = supply->count - supply->at;
    }
    kernels->source[is_normal ? TSI_SOURCE_NORMAL : TSI_SOURCE_UNIFORM][TESS_F64](count, out, index,
                                                                                  &params);
    if (kind == TSI_SUPPLY_EXPONENTIAL) {
        kernels->map[TSI_OP_LOG][TESS_F64](count, out, out, NULL, NULL);
        kernels->map[TSI_OP_NEGATIVE][TESS_F64](count, out, out, NULL, NULL);
    }
    return *out;
}
