// SPDX-License-Identifier: Apache-2.0
//
// Householder's QR in panels of whole columns, for a matrix that is not much larger than its tiles.

#ifndef TSI_OPS_LINALG_QR_PANELS_H
#define TSI_OPS_LINALG_QR_PANELS_H

#include "engine/ops/linalg/matrix.h"

// Whether a task may hold a panel of `x`, which has rows and columns.
bool tsi_qr_panels_suit(const tess_array *x);

// Sets Q, with `added` columns beyond those that span `x`, and R without rows for these.
void tsi_qr_panels_factor(tess_array *x, int64_t added, tess_array *made[2]);

#endif
