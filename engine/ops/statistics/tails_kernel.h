// SPDX-License-Identifier: Apache-2.0
//
// What the kernels that compute p-values share.

#ifndef TSI_OPS_STATISTICS_TAILS_KERNEL_H
#define TSI_OPS_STATISTICS_TAILS_KERNEL_H

// Returns the incomplete beta integral up to `x`, divided by xᵃ·(1 − x)ᵇ, or NaN if its continued
// fraction does not converge. It does so quickly for x < (a + 1) / (a + b + 2).
double tsi_tails_beta_fraction(double a, double b, double x);

#endif
