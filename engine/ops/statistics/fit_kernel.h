// SPDX-License-Identifier: Apache-2.0
//
// What the primitives fit and linregress share: their inputs, and loops over the selected points.

#ifndef TSI_OPS_STATISTICS_FIT_KERNEL_H
#define TSI_OPS_STATISTICS_FIT_KERNEL_H

#include <stdint.h>

// The inputs. A general fit has all its columns in place of x. Weights, if any, come last.
enum { TSI_FIT_Y, TSI_FIT_MASK, TSI_FIT_X };

// The numbers that follow the coefficients in the result of a fit.
enum { TSI_FIT_RESIDUAL, TSI_FIT_RANK, TSI_FIT_DETAILS };

// Returns Σ x·y, in an order that depends only on `count`.
double tsi_fit_dot(const double *x, const double *y, int64_t count);

// Divides `x` by a power of two if products of its squares could overflow or underflow. Returns the
// divisor, and stores the new sum of squares.
double tsi_fit_rescale(double *x, int64_t count, double *squares);

#endif
