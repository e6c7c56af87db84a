// SPDX-License-Identifier: Apache-2.0
//
// The sizes of chunks as tuples, for `Array.chunks`.

#include "python/core/py_sizes.h"

bool
tsi_py_sizes_may_list(int64_t count)
{
    enum { ALWAYS_LISTED = 1 << 16 };
    if (count <= ALWAYS_LISTED) {
        return true;
    }
    PyObject *none =
        tsi_py_call_back("tessera._runtime.limits", "check_chunk_objects",
                         Py_BuildValue("sLs", "x.chunks", (long long)count, "sizes along an axis"));
    Py_XDECREF(none);
    return none != NULL;
}

PyObject *
tsi_py_sizes_of_axis(const tess_array *array, int axis)
{
    enum { SHARED_MIN = 1024 }; // as in chunk_sizes.py
    const int64_t count = tess_array_chunk_count(array, axis);
    const long long step = tess_array_chunk_step(array, axis);
    if (count >= SHARED_MIN && step > 0) {
        const long long length = tess_array_shape(array).size[axis];
        const long long first = tess_array_chunk_size(array, axis, 0);
        return tsi_py_call_back("tessera._runtime.chunk_sizes", "regular_sizes",
                                Py_BuildValue("LLL", length, first, step));
    }
    PyObject *result = PyTuple_New((Py_ssize_t)count);
    for (int64_t i = 0; i < count && result != NULL; i++) {
        PyObject *size = PyLong_FromLongLong(tess_array_chunk_size(array, axis, i));
        if (size == NULL || PyTuple_SetItem(result, (Py_ssize_t)i, size) < 0) {
            Py_CLEAR(result);
        }
    }
    return result;
}

static bool
are_axes_equal(const tess_array *x, int x_axis, const tess_array *y, int y_axis)
{
    const int64_t count = tess_array_chunk_count(x, x_axis);
    if (count != tess_array_chunk_count(y, y_axis)) {
        return false;
    }
    // Two chunks determine a regular axis.
    const bool are_regular =
        tess_array_chunk_step(x, x_axis) > 0 && tess_array_chunk_step(y, y_axis) > 0;
    const int64_t compared = are_regular && count > 2 ? 2 : count - 1;
    for (int64_t i = 0; i < compared; i++) {
        if (tess_array_chunk_size(x, x_axis, i) != tess_array_chunk_size(y, y_axis, i)) {
            return false;
        }
    }
    return true;
}

bool
tsi_py_sizes_are_aligned(const tess_array *x, const tess_array *y)
{
    const tess_shape x_shape = tess_array_shape(x);
    const tess_shape y_shape = tess_array_shape(y);
    for (int i = x_shape.ndim - 1, k = y_shape.ndim - 1; i >= 0 && k >= 0; i--, k--) {
        if (x_shape.size[i] != 1 && y_shape.size[k] != 1 && !are_axes_equal(x, i, y, k)) {
            return false;
        }
    }
    return true;
}
