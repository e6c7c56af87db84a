// SPDX-License-Identifier: Apache-2.0
//
// The operations of scans and moving windows, on rows of elements.

#ifndef TSI_OPS_SCAN_RUNNING_KERNEL_H
#define TSI_OPS_SCAN_RUNNING_KERNEL_H

#include "engine/base/grid.h"
#include "engine/function/function.h"

// The numbers are stored in programs: rows are appended.
enum tsi_running_op {
    TSI_RUNNING_SUM,
    TSI_RUNNING_PROD,
    TSI_RUNNING_MIN,
    TSI_RUNNING_MAX,
    TSI_RUNNING_FILL,   // the later element, unless it is NaN
    TSI_RUNNING_NANMIN, // of floats; NaN only if both are NaN
    TSI_RUNNING_NANMAX,
    TSI_RUNNING_MEAN, // of moving windows only
    TSI_RUNNING_COUNT
};

// Of tsi_function_scan(), what it does with the row before its lines. Stored in programs too.
enum tsi_running_way {
    TSI_RUNNING_ON,     // goes on from it
    TSI_RUNNING_LIFTED, // scans without it, and combines it with each result
    TSI_RUNNING_TOTAL,  // has none, and gives the last row alone
};

struct tsi_running {
    const struct tsi_running_loops *loops;
    void (*vector)(int64_t count, void *out, const void *a, const void *b,
                   const void *c); // or NULL
    int64_t bytes;                 // of an element
    int64_t width;                 // elements of a row
};

// False if there is no such operation for `dtype`.
bool tsi_running_find(int64_t op, tess_dtype dtype, int64_t width, struct tsi_running *running);

// out[i] = a[i] ∘ b[i] for `count` elements; `out` may be either.
void tsi_running_pair(const struct tsi_running *running, void *out, const void *a, const void *b,
                      int64_t count);

// The same for elements that are `a_step` elements apart in `a`, and `step` in `out` and `b`.
void tsi_running_pair_strided(const struct tsi_running *running, void *out, const void *a,
                              int64_t a_step, const void *b, int64_t step, int64_t count);

// Row k of `out` becomes `seed`, a row or NULL, combined with rows 0 to k of `in`, for k below
// `count`, which is positive. Steps are the distances of rows in bytes, of any sign.
void tsi_running_scan(const struct tsi_running *running, unsigned char *out, int64_t out_step,
                      const unsigned char *in, int64_t in_step, int64_t count,
                      const unsigned char *seed);

// The same for TSI_RUNNING_LINES lines of single, consecutive elements; `seeds` may be NULL. Each
// step of a scan waits for the one before, so several lines together take hardly longer than one.
enum { TSI_RUNNING_LINES = 4 };
void tsi_running_scan_lines(const struct tsi_running *running, unsigned char *const *out,
                            const unsigned char *const *in, int64_t count,
                            const unsigned char *const *seeds);

// Each of `count` rows, `step` bytes apart, becomes `row` ∘ itself.
void tsi_running_lift(const struct tsi_running *running, unsigned char *out, int64_t step,
                      const unsigned char *row, int64_t count);

#endif
