// SPDX-License-Identifier: Apache-2.0
//
// The sizes of chunks as tuples, for `Array.chunks`.

#ifndef TSI_PYTHON_CORE_PY_SIZES_H
#define TSI_PYTHON_CORE_PY_SIZES_H

#include "python/core/py.h"

// Whether the package's limit allows a tuple of `count` sizes. If not, an exception is set.
bool tsi_py_sizes_may_list(int64_t count);

// The sizes of the chunks of one axis. Arrays share the tuple of many regular chunks.
PyObject *tsi_py_sizes_of_axis(const tess_array *array, int axis);

// Whether `x` and `y` have equal chunks on all axes that both have and neither repeats.
bool tsi_py_sizes_are_aligned(const tess_array *x, const tess_array *y);

#endif
