// SPDX-License-Identifier: Apache-2.0
//
// How the task of a matrix product can be divided without changing its bits.

#ifndef TSI_PROGRAM_PRODUCT_H
#define TSI_PROGRAM_PRODUCT_H

#include "engine/program/program.h"

// For a product whose matrix has its rows along loop axis `axis`, returns a power of two such that
// a task may be computed in consecutive bands of any multiple of so many rows. Returns 0 if there
// is none. The task must read one chunk of each input along the inner axis, and the matrix must not
// be a file in Fortran order.
int64_t tsi_product_band_rows(const struct tsi_chunk_op *op, int axis);

// A weighted sum of rows adds up groups of this many rows separately, which keeps its chains of
// additions short. Returns 0 for other products, and if the rows of a task are one group.
int64_t tsi_product_group_rows(const struct tsi_chunk_op *op);

#endif
