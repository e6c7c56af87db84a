// SPDX-License-Identifier: Apache-2.0
//
// Lists the tasks that a compute would run, for the library's own use.

#ifndef TSI_RUNTIME_VISIT_TASKS_H
#define TSI_RUNTIME_VISIT_TASKS_H

#include "engine/graph/node.h"
#include "engine/program/program.h"

// `is_needed[i]` is not 0 if the compute would run task i of `op`.
typedef tess_status tsi_visit_op(void *context, const struct tsi_chunk_op *op,
                                 const uint32_t *is_needed);

// Calls `visit` for each operation of the plan of `arrays`, until it fails. Otherwise it fails like
// tess_visit_tasks(), whose messages begin with `name`.
tess_status tsi_visit_tasks_by_op(const char *name, tess_array *const *arrays, int count,
                                  tsi_visit_op *visit, void *context);

#endif
