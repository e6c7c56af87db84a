// SPDX-License-Identifier: Apache-2.0
//
// The loops of the checked arithmetic of times, for each instruction set.

#ifndef TSI_OPS_ELEMENTWISE_TIME_KERNEL_H
#define TSI_OPS_ELEMENTWISE_TIME_KERNEL_H

#include <stdint.h>

// A step is 1, or 0 for an operand of one element.
struct tsi_time_span {
    int64_t *made;
    int64_t count;
    const int64_t *x;
    int64_t x_step;
    const void *y;
    int64_t y_step;
};

// Each returns whether a result does not fit.
struct tsi_time_loops {
    bool (*add)(struct tsi_time_span span);
    bool (*subtract)(struct tsi_time_span span);
    bool (*multiply)(struct tsi_time_span span);
    bool (*check)(struct tsi_time_span span); // `y` has the estimates
};

extern const struct tsi_time_loops tsi_time_loops_baseline;
extern const struct tsi_time_loops tsi_time_loops_avx2;
extern const struct tsi_time_loops tsi_time_loops_avx512;

#endif
