// SPDX-License-Identifier: Apache-2.0
//
// Recursive filters for the type `real`, which the including file defines. Each lane holds one
// line, so the width of the registers does not affect the result. Terms are added in the same order
// as in SciPy, because a filter of high order amplifies differences in rounding.

#ifndef TSI_OPS_SIGNAL_ISA_RECURSIVE_KERNEL_H
#define TSI_OPS_SIGNAL_ISA_RECURSIVE_KERNEL_H

#include "engine/kernel/isa.h"
#include "engine/ops/signal/recursive_kernel.h"

#define INLINE static inline __attribute__((always_inline))

typedef real lanes __attribute__((vector_size(TSI_VECTOR_BYTES), may_alias));

enum { HELD_MAX = 8 }; // delays that are kept in registers

// A part of a tile that is one register wide.
struct column {
    lanes *samples;
    int64_t rows;
    int64_t step; // from one sample to the next
    lanes *state;
    int64_t pitch; // from one delay to the next
};

INLINE lanes
advance_sections(const real *c, int64_t order, lanes *z, int64_t pitch, lanes x)
{
    TSI_UNROLL
    for (int64_t k = 0; k < order; k += 2, c += 6) {
        const lanes y = c[0] * x + z[k * pitch];
        z[k * pitch] = c[1] * x - c[4] * y + z[(k + 1) * pitch];
        z[(k + 1) * pitch] = c[2] * x - c[5] * y;
        x = y;
    }
    return x;
}

INLINE lanes
advance_direct(const real *b, int64_t order, lanes *z, int64_t pitch, lanes x)
{
    const real *a = b + order + 1;
    const lanes y = z[0] + b[0] * x;
    TSI_UNROLL
    for (int64_t k = 1; k < order; k++) {
        z[(k - 1) * pitch] = z[k * pitch] + b[k] * x - a[k] * y;
    }
    z[(order - 1) * pitch] = b[order] * x - a[order] * y;
    return y;
}

// `has_sections` and `order` must be constants, so that the state stays in registers.
INLINE void
run_held(struct column column, const real *coefficients, bool has_sections, int order)
{
    lanes z[HELD_MAX];
    TSI_UNROLL
    for (int k = 0; k < order; k++) {
        z[k] = column.state[k * column.pitch];
    }
    for (int64_t i = 0; i < column.rows; i++) {
        lanes *x = &column.samples[i * column.step];
        *x = has_sections ? advance_sections(coefficients, order, z, 1, *x)
                          : advance_direct(coefficients, order, z, 1, *x);
    }
    TSI_UNROLL
    for (int k = 0; k < order; k++) {
        column.state[k * column.pitch] = z[k];
    }
}

static void
run_sections(struct column column, const real *coefficients, int64_t order)
{
    switch (order) {
    case 2:
        run_held(column, coefficients, true, 2);
        break;
    case 4:
        run_held(column, coefficients, true, 4);
        break;
    case 6:
        run_held(column, coefficients, true, 6);
        break;
    case 8:
        run_held(column, coefficients, true, 8);
        break;
    default:
        for (int64_t i = 0; i < column.rows; i++) {
            lanes *x = &column.samples[i * column.step];
            *x = advance_sections(coefficients, order, column.state, column.pitch, *x);
        }
    }
}

static void
run_direct(struct column column, const real *coefficients, int64_t order)
{
    switch (order) {
    case 1:
        run_held(column, coefficients, false, 1);
        break;
    case 2:
        run_held(column, coefficients, false, 2);
        break;
    case 3:
        run_held(column, coefficients, false, 3);
        break;
    case 4:
        run_held(column, coefficients, false, 4);
        break;
    case 5:
        run_held(column, coefficients, false, 5);
        break;
    case 6:
        run_held(column, coefficients, false, 6);
        break;
    case 8:
        run_held(column, coefficients, false, 8);
        break;
    default:
        for (int64_t i = 0; i < column.rows; i++) {
            lanes *x = &column.samples[i * column.step];
            *x = advance_direct(coefficients, order, column.state, column.pitch, *x);
        }
    }
}

static void
run_tile(const struct tsi_recursive_tile *tile, int64_t rows, bool is_backward)
{
    const int64_t pitch = tile->row_bytes / TSI_VECTOR_BYTES;
    const real *steady = tile->steady;
    lanes *first = (lanes *)tile->samples + (is_backward ? (rows - 1) * pitch : 0);
    for (int64_t j = 0; j < pitch; j++) {
        const struct column column = {first + j, rows, is_backward ? -pitch : pitch,
                                      (lanes *)tile->state + j, pitch};
        for (int64_t k = 0; k < tile->order && steady != NULL; k++) {
            column.state[k * pitch] = steady[k] * first[j];
        }
        if (tile->has_sections) {
            run_sections(column, tile->coefficients, tile->order);
        } else {
            run_direct(column, tile->coefficients, tile->order);
        }
    }
}

#endif
