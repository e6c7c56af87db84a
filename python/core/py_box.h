// SPDX-License-Identifier: Apache-2.0
//
// The boxes of a task, as tessera.array._functions.boxes takes them.

#ifndef TSI_PY_BOX_H
#define TSI_PY_BOX_H

#include "engine/function/handover.h"
#include "python/core/py.h"

int tsi_py_box_init(PyObject *module);

// A tuple with the elements, the dtype, and the start, size and strides as bytes of int64, for each
// input or for each result. The elements are a memoryview, or a Handover for a box without `data`.
// Python has to release both before the task ends.
PyObject *tsi_py_box_inputs(tess_task *task);
PyObject *tsi_py_box_results(tess_task *task);

// Adds a reference to the `bytes` at `data`, which the allocator of py_result.c has made. Returns
// false if they are not all of a block of pages.
bool tsi_py_result_share(void *data, size_t bytes, struct tsi_handover_memory *memory);

#endif
