// SPDX-License-Identifier: Apache-2.0
//
// Converters of arguments. The Python part brings what users write to these forms.

#include "python/core/py.h"

static int
convert_size(PyObject *item, int64_t *size)
{
    *size = item != NULL ? PyLong_AsLongLong(item) : -1;
    return *size != -1 || PyErr_Occurred() == NULL;
}

// The length of a tuple with an entry an axis, −1 with an exception set if it is none.
static int
count_axes(PyObject *object, const char *what)
{
    if (!PyTuple_Check(object)) {
        PyErr_Format(PyExc_TypeError, "%s must be a tuple", what);
        return -1;
    }
    if (PyTuple_Size(object) > TESS_NDIM_MAX) {
        PyErr_Format(PyExc_ValueError, "an array of %zd axes: at most %d are possible",
                     PyTuple_Size(object), TESS_NDIM_MAX);
        return -1;
    }
    return (int)PyTuple_Size(object);
}

int
tsi_py_shape(PyObject *object, void *shape)
{
    tess_shape *result = shape;
    *result = (tess_shape){.ndim = count_axes(object, "a shape")};
    for (int i = 0; i < result->ndim; i++) {
        if (!convert_size(PyTuple_GetItem(object, i), &result->size[i])) {
            return 0;
        }
    }
    return result->ndim >= 0;
}

int
tsi_py_chunks(PyObject *object, void *chunks)
{
    tess_chunks *result = chunks;
    *result = (tess_chunks){.ndim = count_axes(object, "chunks")};
    for (int i = 0; i < result->ndim; i++) {
        PyObject *item = PyTuple_GetItem(object, i);
        if (item != NULL && PyBytes_Check(item)) {
            result->list[i] = (const int64_t *)(const void *)PyBytes_AsString(item);
            result->list_count[i] = PyBytes_Size(item) / (Py_ssize_t)sizeof(int64_t);
        } else if (!convert_size(item, &result->step[i])) {
            return 0;
        }
    }
    return result->ndim >= 0;
}

// Dtypes have numbers below this, with gaps.
enum { DTYPE_NUMBERS = 64 };

static bool
is_dtype(int number)
{
    return tess_dtype_bytes((tess_dtype)number) > 0;
}

int
tsi_py_argument_init(PyObject *module)
{
    PyObject *names = PyList_New(0);
    int status = names != NULL ? 0 : -1;
    for (int i = TESS_NONE + 1; i <= TESS_C128 && status == 0; i++) { // those of the array API
        PyObject *name = is_dtype(i) ? PyUnicode_FromString(tess_dtype_name((tess_dtype)i)) : NULL;
        status = name != NULL ? PyList_Append(names, name) : is_dtype(i) ? -1 : 0;
        Py_XDECREF(name);
    }
    if (status == 0) {
        status = PyModule_AddObjectRef(module, "DTYPES", names);
    }
    Py_XDECREF(names);
    return status;
}

int
tsi_py_dtype(PyObject *object, void *dtype)
{
    const char *name = PyUnicode_Check(object) ? PyUnicode_AsUTF8AndSize(object, NULL) : NULL;
    for (int i = TESS_NONE + 1; i < DTYPE_NUMBERS && name != NULL; i++) {
        if (is_dtype(i) && strcmp(tess_dtype_name((tess_dtype)i), name) == 0) {
            *(tess_dtype *)dtype = (tess_dtype)i;
            return 1;
        }
    }
    if (PyErr_Occurred() == NULL) {
        PyErr_Format(PyExc_TypeError, "%S is not a dtype that Tessera supports", object);
    }
    return 0;
}

int
tsi_py_home(PyObject *object, void *home)
{
    if (Py_TYPE(object) != tsi_py_session_type) {
        PyErr_Format(PyExc_TypeError, "%R is not a session", object);
        return 0;
    }
    *(struct tsi_py_session **)home = (struct tsi_py_session *)object;
    return 1;
}

int
tsi_py_bare_handle(PyObject *object, void *array)
{
    if (!PyObject_TypeCheck(object, tsi_py_array_type)) {
        PyErr_Format(PyExc_TypeError, "%R is not a Tessera array", object);
        return 0;
    }
    if (((struct tsi_py_array *)object)->backing != NULL) {
        PyErr_Format(PyExc_TypeError, "this function needs chunks that are plain NumPy arrays: %R",
                     object);
        return 0;
    }
    if (((struct tsi_py_array *)object)->home == NULL) {
        PyErr_SetString(PyExc_ValueError, "the array is not initialized, or has been freed");
        return 0;
    }
    *(struct tsi_py_array **)array = (struct tsi_py_array *)object;
    return 1;
}
