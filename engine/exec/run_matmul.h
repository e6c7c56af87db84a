// SPDX-License-Identifier: Apache-2.0
//
// A part of a block product, for tasks that work in bands (engine/program/product.h).

#ifndef TSI_EXEC_RUN_MATMUL_H
#define TSI_EXEC_RUN_MATMUL_H

#include "engine/exec/operand.h"

// Multiplies the run's box of two views into `out`, which is dense and has the operation's dtype,
// or adds the product to it. The box is not empty, and one operand is a vector. A view may be
// packed in the scratch memory, which is given back.
tess_status tsi_run_matmul_views(struct tsi_run *run, const struct tsi_operand views[2], bool add,
                                 void *out);

#endif
