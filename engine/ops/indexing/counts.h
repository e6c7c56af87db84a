// SPDX-License-Identifier: Apache-2.0
//
// Counts the rows that a mask selects, or that a list of repetitions takes.

#ifndef TSI_OPS_INDEXING_COUNTS_H
#define TSI_OPS_INDEXING_COUNTS_H

#include "engine/ops/builder.h"

// The number of rows that each chunk of `list` takes.
tess_array *tsi_counts_of_chunks(tess_array *list);

// An axis with the rows that each chunk of `list` takes. `selection` is what is counted, or NULL.
struct tsi_axis tsi_counts_find(struct tsi_builder *builder, tess_array *list,
                                const tess_array *selection);

#endif
