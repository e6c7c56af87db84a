// SPDX-License-Identifier: Apache-2.0
//
// Python's own types are converted here. For all others tessera._serialize.values is asked, in
// terms of *parts*: kind, name of the dtype or None, integer, shape as bytes of int64, and bytes or
// items.

#include "python/core/py_task.h"

// Takes the reference to `object`, which is NULL after a failure, and returns it as a borrowed one.
static PyObject *
hold(PyObject *keep, PyObject *object)
{
    const bool is_held = object != NULL && PyList_Append(keep, object) == 0;
    Py_XDECREF(object);
    return is_held ? object : NULL;
}

static bool convert(PyObject *object, PyObject *home, PyObject *keep, int depth, tess_value *value);

// The items are copied, since other threads may change a list while the value is read.
static bool
convert_items(PyObject *sequence, PyObject *home, PyObject *keep, int depth, tess_value *value)
{
    PyObject *tuple = hold(keep, PySequence_Tuple(sequence));
    const Py_ssize_t count = tuple != NULL ? PyTuple_Size(tuple) : 0;
    if (count == 0) {
        return tuple != NULL;
    }
    PyObject *room =
        hold(keep, PyByteArray_FromStringAndSize(NULL, count * (Py_ssize_t)sizeof *value));
    if (room == NULL) {
        return false;
    }
    tess_value *items = (void *)PyByteArray_AsString(room);
    value->items = items;
    value->count = (size_t)count;
    for (Py_ssize_t i = 0; i < count; i++) {
        if (!convert(PyTuple_GetItem(tuple, i), home, keep, depth + 1, &items[i])) {
            return false;
        }
    }
    return true;
}

static bool
convert_other(PyObject *object, PyObject *home, PyObject *keep, int depth, tess_value *value)
{
    PyObject *parts = hold(keep, tsi_py_call_back("tessera._serialize.values", "parts_of",
                                                  PyTuple_Pack(2, object, home)));
    PyObject *dtype;
    PyObject *contents;
    const char *shape;
    Py_ssize_t shape_bytes;
    long long integer;
    int kind;
    if (parts == NULL ||
        !PyArg_ParseTuple(parts, "iOLy#O", &kind, &dtype, &integer, &shape, &shape_bytes,
                          &contents) ||
        (dtype != Py_None && !tsi_py_dtype(dtype, &value->dtype))) {
        return false;
    }
    if (kind == TESS_VALUE_TICKET) {
        *value = tess_ticket_value(PyCapsule_GetPointer(contents, TSI_PY_TICKET));
        return PyErr_Occurred() == NULL;
    }
    value->kind = (tess_value_kind)kind;
    value->integer = integer;
    value->shape = (const void *)shape;
    value->ndim = (int)((size_t)shape_bytes / sizeof *value->shape);
    if (!PyBytes_Check(contents)) {
        return convert_items(contents, home, keep, depth, value);
    }
    value->data = value->text = PyBytes_AsString(contents);
    value->count = (size_t)PyBytes_Size(contents);
    return true;
}

static bool
convert(PyObject *object, PyObject *home, PyObject *keep, int depth, tess_value *value)
{
    int overflow = 0;
    Py_ssize_t count = 0;
    *value = tess_value_of(TESS_VALUE_NONE);
    if (depth > TESS_VALUE_DEPTH_MAX) {
        PyErr_Format(PyExc_ValueError, "a value is nested more than %d deep", TESS_VALUE_DEPTH_MAX);
        return false;
    }
    if (PyLong_Check(object)) {
        value->kind = PyBool_Check(object) ? TESS_VALUE_BOOL : TESS_VALUE_INT;
        value->integer = PyLong_AsLongLongAndOverflow(object, &overflow);
        return overflow == 0 || convert_other(object, home, keep, depth, value);
    }
    if (PyFloat_Check(object)) {
        *value = tess_value_real(PyFloat_AsDouble(object));
        return true;
    }
    if (PyUnicode_Check(object)) {
        value->kind = TESS_VALUE_TEXT;
        value->text = PyUnicode_AsUTF8AndSize(object, &count);
        value->count = (size_t)count;
        return value->text != NULL;
    }
    if (PyList_Check(object) || PyTuple_Check(object)) {
        value->kind = PyList_Check(object) ? TESS_VALUE_LIST : TESS_VALUE_TUPLE;
        return convert_items(object, home, keep, depth, value);
    }
    return object == Py_None || convert_other(object, home, keep, depth, value);
}

bool
tsi_py_value_of(PyObject *object, PyObject *home, PyObject *keep, tess_value *value)
{
    return keep != NULL && convert(object, home, keep, 0, value);
}

static PyObject *
sequence_of(const tess_value *value, PyObject *home)
{
    const bool is_tuple = value->kind == TESS_VALUE_TUPLE;
    PyObject *sequence = (is_tuple ? PyTuple_New : PyList_New)((Py_ssize_t)value->count);
    for (size_t i = 0; i < value->count && sequence != NULL; i++) {
        PyObject *item = tsi_py_object_of(&value->items[i], home);
        if (item == NULL ||
            (is_tuple ? PyTuple_SetItem : PyList_SetItem)(sequence, (Py_ssize_t)i, item) < 0) {
            Py_CLEAR(sequence);
        }
    }
    return sequence;
}

// Takes the reference to `contents`.
static PyObject *
object_of_parts(const tess_value *value, PyObject *contents, PyObject *home)
{
    return tsi_py_call_back(
        "tessera._serialize.values", "object_of",
        Py_BuildValue("(isLy#N)O", (int)value->kind, tess_dtype_name(value->dtype),
                      (long long)value->integer, (const char *)value->shape,
                      value->ndim * (Py_ssize_t)sizeof(int64_t), contents, home));
}

PyObject *
tsi_py_object_of(const tess_value *value, PyObject *home)
{
    const Py_ssize_t count = (Py_ssize_t)value->count;
    switch (value->kind) {
    case TESS_VALUE_NONE:
        Py_RETURN_NONE;
    case TESS_VALUE_BOOL:
        return PyBool_FromLong(value->integer);
    case TESS_VALUE_INT:
        return PyLong_FromLongLong(value->integer);
    case TESS_VALUE_REAL:
        return PyFloat_FromDouble(value->real);
    case TESS_VALUE_TEXT:
        return PyUnicode_DecodeUTF8(value->text, count, NULL);
    case TESS_VALUE_BYTES:
        return PyBytes_FromStringAndSize(value->text, count);
    case TESS_VALUE_BIG_INT:
        return PyLong_FromString(value->text, NULL, 16);
    case TESS_VALUE_LIST:
    case TESS_VALUE_TUPLE:
        return sequence_of(value, home);
    case TESS_VALUE_ARRAY:
        return object_of_parts(value,
                               PyByteArray_FromStringAndSize(
                                   value->data, count * (Py_ssize_t)tess_dtype_bytes(value->dtype)),
                               home);
    default:
        return object_of_parts(value, sequence_of(value, home), home);
    }
}

static PyObject *
keep_array(PyObject *, PyObject *args)
{
    struct tsi_py_session *home;
    struct tsi_py_array *x;
    char text[TSI_PY_TEXT_MAX];
    tess_value value;
    int frees_source = 0;
    if (!PyArg_ParseTuple(args, "O&O&|p:keep", tsi_py_home, &home, tsi_py_handle, &x,
                          &frees_source) ||
        !tsi_py_join_in(home, &x, 1)) {
        return NULL;
    }
    tess_array *array = tsi_py_joined(x);
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status =
        frees_source != 0 ? tess_value_move(array, &value) : tess_value_keep(array, &value);
    PyEval_RestoreThread(state);
    snprintf(text, sizeof text, "%s", tess_session_error(home->session));
    tsi_py_leave(home);
    return status == TESS_OK && PyErr_Occurred() == NULL ? PyLong_FromLongLong(value.integer)
                                                         : tsi_py_raise(status, text);
}

static PyObject *
borrow_array(PyObject *, PyObject *args)
{
    struct tsi_py_session *home;
    tess_value value = tess_value_of(TESS_VALUE_KEPT);
    long long token;
    if (!PyArg_ParseTuple(args, "O&O&L:borrow", tsi_py_home, &home, tsi_py_dtype, &value.dtype,
                          &token) ||
        !tsi_py_enter(home)) {
        return NULL;
    }
    value.integer = token;
    PyThreadState *state = PyEval_SaveThread();
    tess_array *array = tess_from_value(home->session, &value);
    PyEval_RestoreThread(state);
    return tsi_py_made(home, array);
}

PyMethodDef tsi_py_value_methods[] = {
    {"keep", keep_array, METH_VARARGS,
     "keep(session, x, frees_source=False)\n--\n\nThe token of tess_value_keep()."},
    {"borrow", borrow_array, METH_VARARGS,
     "borrow(session, dtype, token)\n--\n\nThe array of such a token."},
    {NULL, NULL, 0, NULL},
};
