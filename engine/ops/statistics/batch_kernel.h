// SPDX-License-Identifier: Apache-2.0
//
// Runs a function on each series along a task's axis. The inputs are real and are broadcast on the
// other axes, and the result is float64.

#ifndef TSI_OPS_STATISTICS_BATCH_KERNEL_H
#define TSI_OPS_STATISTICS_BATCH_KERNEL_H

#include "engine/function/function.h"

// A contiguous series.
struct tsi_batch_series {
    tess_dtype dtype;
    int64_t length;
    void *data;
};

typedef void tsi_batch_function(const tess_task *task, const struct tsi_batch_series *inputs,
                                double *result, void *workspace);

// The series of a group in one box. Steps are in bytes.
struct tsi_batch_group {
    char *data;
    int64_t series_step;
    int64_t element_step;
};

typedef void tsi_batch_group_function(const void *context, const struct tsi_batch_group *inputs,
                                      struct tsi_batch_group result, int64_t count,
                                      void *workspace);

// Returns the length of the series of a box, or 0 if it lacks the task's axis.
int64_t tsi_batch_length(const tess_task *task, const tess_box *box);

// Whether the inputs from `first` to below `end` have the same length.
bool tsi_batch_has_one_length(const tess_task *task, int first, int end);

// Whether input `mask` is bool, and the inputs from `first` to below `end` have its length.
bool tsi_batch_has_mask(const tess_task *task, int mask, int first, int end);

// The resources for `inputs` inputs, and a function whose workspace has `words` 64-bit words for
// each element of the longest series. That must be among the first two inputs.
struct tsi_resources tsi_batch_resources(const tess_task *largest, int inputs, int words);

// Checks the dtypes and the other axes of the boxes, and calls `function` for each series.
tess_status tsi_batch_run(tess_task *task, tsi_batch_function *function, int words);

// The same for a function that takes up to `size` neighbouring series where they are. Only such a
// primitive may be `strided`.
tess_status tsi_batch_run_groups(tess_task *task, tsi_batch_group_function *function,
                                 const void *context, int64_t size, uint64_t workspace_bytes);

// Converts the elements at which `mask` is true to float64, and returns their number. `mask` may be
// NULL. `out` needs room for the whole series.
int64_t tsi_batch_read(const struct tsi_batch_series *series, const uint8_t *mask, double *out);

#endif
