// SPDX-License-Identifier: Apache-2.0
//
// The loops of recursive filters. They work in place on a tile, whose columns are independent
// lines.

#ifndef TSI_OPS_SIGNAL_RECURSIVE_KERNEL_H
#define TSI_OPS_SIGNAL_RECURSIVE_KERNEL_H

#include <stdint.h>

// All arrays have the element type of the loop. Rows are aligned to whole registers.
struct tsi_recursive_tile {
    bool has_sections;
    int64_t order;
    const void *coefficients; // in the order of tess_filter_form, with a[0] = 1
    const void *steady;       // unless NULL, the state is first set to this times the first row
    int64_t row_bytes;
    void *state; // one row for each delay
    void *samples;
};

struct tsi_recursive_loop {
    int64_t register_bytes;
    void (*run)(const struct tsi_recursive_tile *tile, int64_t rows, bool is_backward);
};

extern const struct tsi_recursive_loop tsi_isa_recursive_f32_baseline, tsi_isa_recursive_f32_avx2,
    tsi_isa_recursive_f32_avx512, tsi_isa_recursive_f64_baseline, tsi_isa_recursive_f64_avx2,
    tsi_isa_recursive_f64_avx512;

#endif
