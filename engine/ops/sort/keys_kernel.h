// SPDX-License-Identifier: Apache-2.0
//
// Loops over contiguous keys (ordinal_kernel.h), for each instruction set.

#ifndef TSI_OPS_SORT_KEYS_KERNEL_H
#define TSI_OPS_SORT_KEYS_KERNEL_H

#include "tessera/function.h"

struct tsi_keys_range {
    uint64_t least;
    uint64_t most;
};

// A monotonic map from numbers to the cells 0 to `last`.
struct tsi_keys_cells {
    double origin;
    double scale;
    double last;
    double of_nan;
};

struct tsi_keys {
    // The loops of tsi_ordinal_read() and tsi_ordinal_write(). The bits of `invert` are flipped in
    // each key. `zero` is added to each float. `magnitude` has the bits that are flipped in a
    // negative float.
    void (*read)(tess_dtype dtype, const void *in, int64_t count, uint64_t invert, float zero,
                 uint64_t *keys, int64_t step);
    void (*write)(size_t bytes, void *out, int64_t count, uint64_t invert, uint64_t magnitude,
                  const uint64_t *keys, int64_t step);

    struct tsi_keys_range (*range)(const uint64_t *keys, int64_t count);

    void (*find_cells)(struct tsi_keys_cells map, const double *values, int64_t count,
                       int32_t *cells);

    // Turns the numbers of edges up to each key into bins, of which the last ends with `end`.
    void (*close_bins)(const uint64_t *keys, int64_t count, uint64_t end, int64_t *places);

    // Whether each key is one of `others`.
    void (*match)(const uint64_t *keys, int64_t count, const uint64_t *others, int64_t other_count,
                  uint8_t *found);
};

struct tsi_quicksort {
    // Sorts the keys. `scratch` has room for as many. NULL if the instruction set has no vectors
    // that are wide enough.
    void (*sort)(uint64_t *keys, int64_t count, uint64_t *scratch);

    // Copies the keys below `pivot` to the front of `out` and the others to its end, in any order.
    // Returns the number of the former.
    int64_t (*split)(const uint64_t *keys, int64_t count, uint64_t pivot, uint64_t *out);

    // Copies the keys within `range` to `out`, which has room for all, and returns their number.
    // Adds the number of keys below the range to `*below`.
    int64_t (*sift)(const uint64_t *keys, int64_t count, struct tsi_keys_range range, uint64_t *out,
                    uint64_t *below);
};

extern const struct tsi_keys tsi_keys_baseline, tsi_keys_avx2, tsi_keys_avx512;
extern const struct tsi_quicksort tsi_quicksort_baseline, tsi_quicksort_avx2, tsi_quicksort_avx512;

// The loops of the instruction set that is in use.
const struct tsi_keys *tsi_keys(void);
const struct tsi_quicksort *tsi_quicksort(void);

#endif
