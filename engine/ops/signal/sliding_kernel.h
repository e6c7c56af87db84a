// SPDX-License-Identifier: Apache-2.0
//
// What the kernels of sliding windows share: the geometry of a window that stays inside a box, and
// the loops that are compiled for each instruction set. An element of a window is an offset in
// memory, so any number of axes is one loop along the rows of the result.

#ifndef TSI_OPS_SIGNAL_SLIDING_KERNEL_H
#define TSI_OPS_SIGNAL_SLIDING_KERNEL_H

#include "engine/base/number.h"
#include "engine/function/parts.h"

enum {
    TSI_SLIDING_RUN = 4096,       // the most results of one call of a loop
    TSI_SLIDING_LANES = 8,        // weighted sums are computed in multiples of this
    TSI_SLIDING_SLOT_BYTES = 128, // of one wire of a selection network
};

// Whether `result` has one element for each position of `window` inside `x`.
static inline bool
tsi_sliding_fits(const tess_box *x, const tess_box *window, const tess_box *result)
{
    bool fits = window->ndim == x->ndim && result->ndim == x->ndim && window->count > 0 &&
                result->count > 0;
    for (int a = 0; fits && a < x->ndim; a++) {
        fits = x->size[a] == result->size[a] + window->size[a] - 1;
    }
    return fits;
}

// Where element number `index` of `part` is in `x`, if both begin together.
static inline int64_t
tsi_sliding_offset(const tess_box *x, const tess_box *part, int64_t index)
{
    int64_t offset = 0;
    int64_t step = 1;
    for (int a = x->ndim - 1; a >= 0; a--) {
        offset += index % part->size[a] * step;
        index /= part->size[a];
        step *= x->size[a];
    }
    return offset;
}

// The length of a row of the result. It continues through the last axes on which the window has
// one element.
static inline int64_t
tsi_sliding_row(const tess_box *window, const tess_box *result)
{
    int64_t length = 1;
    for (int a = result->ndim - 1; a >= 0; a--) {
        length *= result->size[a];
        if (window->size[a] > 1) {
            break;
        }
    }
    return length;
}

// The results that one call of a loop computes. They are a row, or a part of a long one.
struct tsi_sliding_run {
    int64_t count;
    const void *in;
    void *out;
};

// The runs of a task whose inputs are the elements and the window, if a result takes `result_ns`.
static inline struct tsi_parts
tsi_sliding_runs(const tess_task *task, int64_t result_ns, uint64_t workspace_bytes)
{
    const int64_t row = tsi_sliding_row(&task->inputs[1], task->results);
    const int64_t runs = (row - 1) / TSI_SLIDING_RUN + 1;
    return (struct tsi_parts){task->results->count / row * runs, row / runs * result_ns,
                              workspace_bytes};
}

// The run of the results from `*at` on, which is advanced.
static inline struct tsi_sliding_run
tsi_sliding_next(const tess_task *task, int64_t row, int64_t *at)
{
    const int64_t bytes = (int64_t)tess_dtype_bytes(task->inputs->dtype);
    const struct tsi_sliding_run run = {
        tsi_number_smaller(row - *at % row, TSI_SLIDING_RUN),
        (char *)task->inputs->data + tsi_sliding_offset(task->inputs, task->results, *at) * bytes,
        (char *)task->results->data + *at * bytes};
    *at += run.count;
    return run;
}

// The first result of run number `index`.
static inline int64_t
tsi_sliding_start(int64_t row, int64_t index)
{
    const int64_t runs = (row - 1) / TSI_SLIDING_RUN + 1;
    return index / runs * row + index % runs * TSI_SLIDING_RUN;
}

// A sum that begins with `start` and adds the terms in their order. If `mirror` is 1 or −1, each
// term but the first also takes the element on the opposite side of the first, with that sign.
struct tsi_sliding_terms {
    double start;
    double divisor; // of the finished sum
    int mirror;
    int64_t count;
    double *weights;
    int64_t *offsets;
};

// The element of a given rank among `count` elements.
struct tsi_sliding_selection {
    int64_t count;
    int64_t rank;
    int64_t *offsets;
    // The comparators of a network that brings that element to wire `rank`, or NULL.
    uint16_t (*pairs)[2];
    int64_t pair_count;
    bool stays_sorted;  // the elements are adjacent, and are kept sorted instead
    unsigned irregular; // of the whole input, by the flags below
    void *work;         // a slot for each wire of the network; without one, `count` elements
};

// Values whose place in a sorted order depends on the algorithm.
enum { TSI_SLIDING_NAN = 1, TSI_SLIDING_NEGATIVE_ZERO = 2 };

struct tsi_sliding_loops {
    // Reads and writes up to the next multiple of TSI_SLIDING_LANES.
    void (*sum)(const struct tsi_sliding_terms *terms, int64_t count, const double *in,
                double *out);
    // Running means down `lanes` columns. For each of the `rows` rows of `out`, `sums` gains a row
    // of `in` and loses the one that lies `size` rows before it.
    void (*run)(int64_t rows, int64_t lanes, int64_t size, const double *in, double *sums,
                double *out);
    // Converts float64. Fractions are dropped, and integers wrap around.
    void (*narrow[TESS_DTYPE_COUNT])(int64_t count, void *out, const void *in);
    // For the lowest and highest rank, the first element is kept until a later one beats it.
    void (*select[TESS_DTYPE_COUNT])(const struct tsi_sliding_selection *selection, int64_t count,
                                     const void *in, void *out);
    unsigned (*find_irregular)(tess_dtype dtype, int64_t count, const void *in);
};

extern const struct tsi_sliding_loops tsi_isa_sliding_baseline, tsi_isa_sliding_avx2,
    tsi_isa_sliding_avx512;

#endif
