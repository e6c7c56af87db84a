// SPDX-License-Identifier: Apache-2.0
//
// Handles that mean more than their expression: times and strings, which the library holds as
// integers; placeholders for arrays whose size is not known yet; and masked arrays and grids, which
// have a backing instead. Operations, reductions and routines hand such calls to the package. All
// other functions refuse an encoded handle unless they ask for one, so nothing can drop its dtype
// unnoticed.

#include "python/core/py.h"

int
tsi_py_any_handle(PyObject *object, void *array)
{
    if (!tsi_py_bare_handle(object, array)) {
        return 0;
    }
    if (!((struct tsi_py_array *)object)->is_pending) {
        return 1;
    }
    PyObject *done =
        tsi_py_call_back("tessera.array._functions.unsized", "resolve", PyTuple_Pack(1, object));
    Py_XDECREF(done);
    return done != NULL;
}

int
tsi_py_handle(PyObject *object, void *array)
{
    if (!tsi_py_any_handle(object, array)) {
        return 0;
    }
    PyObject *encoded = ((struct tsi_py_array *)object)->encoded;
    if (encoded != NULL) {
        PyErr_Format(PyExc_TypeError, "this function takes arrays of numbers, not of %S", encoded);
    }
    return encoded == NULL;
}

static bool
is_backed(PyObject *object)
{
    return PyObject_TypeCheck(object, tsi_py_array_type) &&
           ((struct tsi_py_array *)object)->backing != NULL;
}

static bool
is_special(PyObject *object)
{
    const struct tsi_py_array *handle = (struct tsi_py_array *)object;
    return PyObject_TypeCheck(object, tsi_py_array_type) &&
           (handle->encoded != NULL || handle->origin != NULL || handle->backing != NULL);
}

// Whether `test` holds for an argument, or for an item of a list or tuple among them.
static bool
holds_for_any(bool (*test)(PyObject *), PyObject *const *args, Py_ssize_t count)
{
    for (Py_ssize_t i = 0; i < count; i++) {
        // Another thread may change a list meanwhile.
        const bool has_items = PyList_CheckExact(args[i]) || PyTuple_CheckExact(args[i]);
        PyObject *items = has_items ? PySequence_Tuple(args[i]) : NULL;
        bool holds = false;
        for (Py_ssize_t k = 0; items != NULL && k < PyTuple_Size(items) && !holds; k++) {
            holds = test(PyTuple_GetItem(items, k));
        }
        Py_XDECREF(items);
        if (holds || test(args[i])) {
            return true;
        }
    }
    return false;
}

bool
tsi_py_needs_dispatch(PyObject *const *args, Py_ssize_t count)
{
    return holds_for_any(is_special, args, count);
}

PyObject *
tsi_py_dispatch(const char *function, const char *name, PyObject *const *args, Py_ssize_t count)
{
    PyObject *all = PyTuple_New(1 + count);
    for (Py_ssize_t i = 0; i <= count && all != NULL; i++) {
        PyObject *item = i == 0 ? PyUnicode_FromString(name) : Py_NewRef(args[i - 1]);
        if (item == NULL || PyTuple_SetItem(all, i, item) < 0) {
            Py_CLEAR(all);
        }
    }
    const char *module = holds_for_any(is_backed, args, count)
                             ? "tessera.array._grid.primitives"
                             : "tessera.array._encodings.dispatch";
    return tsi_py_call_back(module, function, all);
}

PyObject *
tsi_py_encode_like(PyObject *handle, const struct tsi_py_array *model)
{
    if (handle != NULL) {
        ((struct tsi_py_array *)handle)->encoded = Py_XNewRef(model->encoded);
        ((struct tsi_py_array *)handle)->hidden_axes = model->hidden_axes;
    }
    return handle;
}
