// SPDX-License-Identifier: Apache-2.0
//
// A part of a block product, for tasks that work in bands (engine/program/product.h).

#ifndef TSI_EXEC_RUN_MATMUL_H
#define TSI_EXEC_RUN_MATMUL_H

#include "engine/exec/inputs/operand.h"

// A product that is added up part by part along the inner axis.
struct tsi_product_sum {
    void *out; // dense, in the operation's dtype
    int64_t count;
    int64_t done; // indices of the inner axis
    int64_t length;
    int64_t group_rows; // 0 if there are no groups (tsi_product_group_rows())
    void *group;        // the sum of the current group, from the second one on
};

// Starts the product of the run's box in `out`.
tess_status tsi_product_sum_begin(struct tsi_run *run, void *out, struct tsi_product_sum *sum);

// Adds the product of two views over the run's box, which is the next part and is not empty. One
// operand is a vector. A view may be packed in the scratch memory, which is given back.
tess_status tsi_run_matmul_views(struct tsi_run *run, const struct tsi_operand views[2],
                                 struct tsi_product_sum *sum);

#endif
