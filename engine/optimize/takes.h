// SPDX-License-Identifier: Apache-2.0
//
// Takes by a list: the calls that tess_take() makes for known indices.

#ifndef TSI_OPTIMIZE_TAKES_H
#define TSI_OPTIMIZE_TAKES_H

#include "engine/optimize/rewrite.h"

#define TSI_TAKES_GATHER "tessera.gather"
#define TSI_TAKES_LISTED "tessera.listed"

// A take is optimized if it selects at most one of so many elements.
enum { TSI_TAKES_SPARSENESS_MIN = 4 };

// The axis along which `x` takes a small part of a computed array; −1 if it does not. The integers
// of `*list` are then its indices, which may be out of bounds.
int tsi_takes_read(struct tsi_rewrite *rewrite, const struct tess_array *x, tess_arguments *list);

// An array of `indices`, of which there are as many as `chunks` has elements.
struct tess_array *tsi_takes_list(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                                  const int64_t *indices, const struct tsi_axis *chunks);

// The take of `x` along `axis`, with one chunk for each chunk of `indices`. Unless `x` has one
// chunk on that axis, each is taken from the matching one.
struct tess_array *tsi_takes_make(struct tsi_rewrite *rewrite, const struct tess_array *origin,
                                  struct tess_array *x, struct tess_array *indices, int axis);

#endif
