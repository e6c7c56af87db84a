// SPDX-License-Identifier: Apache-2.0
//
// Numbers and tuples must have exactly the built-in type, since a subclass can mean something else:
// True is not an index, and NumPy's float64 is not a weak scalar.

#include "python/core/py_plain.h"

#include <float.h>
#include <math.h>

bool
tsi_py_plain_array(PyObject *object, struct tsi_py_operand *operand)
{
    if (Py_TYPE(object) != tsi_py_result_type) {
        return false;
    }
    struct tsi_py_array *x = (struct tsi_py_array *)object;
    *operand = (struct tsi_py_operand){.kind = TSI_PY_ARRAY, .array = x};
    return x->home != NULL && x->encoded == NULL && x->origin == NULL &&
           tsi_py_is_usable(x->home) && tess_array_is_settled(x->array);
}

// The least integer is left out, since it stands for None in a slice.
bool
tsi_py_plain_integer(PyObject *object, int64_t *integer)
{
    int overflow = 1;
    *integer = PyLong_CheckExact(object) ? PyLong_AsLongLongAndOverflow(object, &overflow) : 0;
    return overflow == 0 && *integer != TESS_OPEN;
}

static bool
read_scalar(PyObject *object, PyObject *scalars, struct tsi_py_operand *operand)
{
    PyObject *name = PyDict_GetItem(scalars, (PyObject *)Py_TYPE(object));
    if (name == NULL) {
        return false;
    }
    if (tsi_py_dtype(name, &operand->dtype) != 0) {
        const bool is_real = operand->dtype == TESS_F32 || operand->dtype == TESS_F64;
        operand->kind = is_real ? TSI_PY_REAL : TSI_PY_WHOLE;
        operand->real = is_real ? PyFloat_AsDouble(object) : 0;
        operand->whole = is_real ? 0 : PyLong_AsLongLong(object);
    }
    const bool is_read = PyErr_Occurred() == NULL;
    PyErr_Clear();
    return is_read;
}

bool
tsi_py_plain_operand(PyObject *object, PyObject *scalars, struct tsi_py_operand *operand)
{
    if (tsi_py_plain_array(object, operand)) {
        return true;
    }
    if (PyFloat_CheckExact(object) || PyComplex_CheckExact(object) || PyBool_Check(object)) {
        return tsi_py_operand_read(object, operand);
    }
    *operand = (struct tsi_py_operand){.kind = TSI_PY_WHOLE};
    return tsi_py_plain_integer(object, &operand->whole) || read_scalar(object, scalars, operand);
}

// Whether `dtype` holds the integer exactly.
static bool
holds(tess_dtype dtype, int64_t whole)
{
    const int bits = 8 * (int)tess_dtype_bytes(dtype);
    if (dtype == TESS_BOOL || (dtype >= TESS_U8 && dtype <= TESS_U64)) {
        return whole >= 0 && whole >> (dtype == TESS_BOOL ? 0 : bits - 1) <= 1;
    }
    const int digits = dtype == TESS_F32                       ? FLT_MANT_DIG
                       : dtype == TESS_F64                     ? DBL_MANT_DIG
                       : dtype >= TESS_I8 && dtype <= TESS_I64 ? bits - 1
                                                               : 0;
    return digits > 0 && (whole >> digits == 0 || whole >> digits == -1);
}

bool
tsi_py_plain_assigned(struct tsi_py_operand *operand, tess_dtype dtype)
{
    operand->dtype = dtype;
    if (operand->kind == TSI_PY_REAL) {
        return dtype == TESS_F64 || (dtype == TESS_F32 && fabs(operand->real) <= (double)FLT_MAX);
    }
    return operand->kind == TSI_PY_WHOLE && holds(dtype, operand->whole);
}

bool
tsi_py_plain_axis(PyObject *object, int ndim, int *axis)
{
    int64_t number = 0;
    if (!tsi_py_plain_integer(object, &number) || number < -ndim || number >= ndim) {
        return false;
    }
    *axis = (int)(number < 0 ? number + ndim : number);
    return true;
}

// Anything but a tuple counts as a tuple of one item.
static Py_ssize_t
count_items(PyObject *object)
{
    return PyTuple_CheckExact(object) ? PyTuple_Size(object) : 1;
}

static PyObject *
item_of(PyObject *object, Py_ssize_t index)
{
    return PyTuple_CheckExact(object) ? PyTuple_GetItem(object, index) : object;
}

bool
tsi_py_plain_axes(PyObject *object, int ndim, tess_axes *axes)
{
    *axes = object == Py_None ? TESS_AXES_ALL : TESS_AXES_NONE;
    for (Py_ssize_t i = 0; object != Py_None && i < count_items(object); i++) {
        int axis = 0;
        if (!tsi_py_plain_axis(item_of(object, i), ndim, &axis) ||
            (*axes | TESS_AXIS(axis)) == *axes) {
            return false;
        }
        *axes |= TESS_AXIS(axis);
    }
    return true;
}

static bool
read_slice(PyObject *slice, tess_index *index)
{
    static struct tsi_py_name names[] = {{.text = "start"}, {.text = "stop"}, {.text = "step"}};
    int64_t parts[] = {TESS_OPEN, TESS_OPEN, 1};
    for (int i = 0; i < 3; i++) {
        PyObject *part = tsi_py_attribute(slice, &names[i]);
        const bool is_plain =
            part != NULL && (part == Py_None || tsi_py_plain_integer(part, &parts[i]));
        Py_XDECREF(part);
        if (!is_plain) {
            PyErr_Clear();
            return false;
        }
    }
    *index = TESS_RANGE(parts[0], parts[1], parts[2]);
    return true;
}

static bool
read_index(PyObject *item, tess_index *index)
{
    if (item == Py_None || item == Py_Ellipsis) {
        *index = item == Py_None ? TESS_NEWAXIS : TESS_WHOLE;
        return true;
    }
    *index = TESS_AT(0);
    return PySlice_Check(item) ? read_slice(item, index)
                               : tsi_py_plain_integer(item, &index->start);
}

bool
tsi_py_plain_key(PyObject *key, int ndim, tess_indices *indices)
{
    const Py_ssize_t count = count_items(key);
    int left = ndim;
    int ellipses = 0;
    if (count > TESS_NDIM_MAX) {
        return false;
    }
    for (Py_ssize_t i = 0; i < count; i++) {
        const PyObject *item = item_of(key, i);
        ellipses += item == Py_Ellipsis;
        left -= item != Py_Ellipsis && item != Py_None;
    }
    bool is_plain = left >= 0 && ellipses <= 1;
    indices->count = 0;
    for (Py_ssize_t i = 0; i < count && is_plain; i++) {
        PyObject *item = item_of(key, i);
        for (int k = 0; k < (item == Py_Ellipsis ? left : 1); k++) {
            is_plain = read_index(item, &indices->index[indices->count++]);
        }
    }
    return is_plain;
}
