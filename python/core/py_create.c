// SPDX-License-Identifier: Apache-2.0
//
// Sources whose integers must fit their dtype, and the choice of chunks.

#include "python/core/py.h"

// What every source takes first.
struct source {
    struct tsi_py_session *home;
    tess_shape shape;
    tess_chunks chunks;
    tess_dtype dtype;
};

static bool
is_integer(tess_dtype dtype)
{
    return dtype >= TESS_I8 && dtype <= TESS_U64;
}

// Whether integers of `dtype` can be `whole`; if not, that is Python's OverflowError, as in NumPy.
static bool
fits(PyObject *whole, tess_dtype dtype)
{
    const int bits = 8 * (int)tess_dtype_bytes(dtype);
    int overflow = 0;
    const long long value = PyLong_AsLongLongAndOverflow(whole, &overflow);
    bool holds = overflow == 0 && (value >> (bits - 1) == 0 || value >> (bits - 1) == -1);
    if (dtype >= TESS_U8) {
        holds = overflow == 0
                    ? value >= 0 && (bits == 64 || value >> bits == 0)
                    : overflow > 0 && bits == 64 && PyLong_AsUnsignedLongLong(whole) > INT64_MAX &&
                          PyErr_Occurred() == NULL;
    }
    PyErr_Clear();
    if (!holds) {
        PyErr_Format(PyExc_OverflowError, "the integer %S does not fit %s", whole,
                     tess_dtype_name(dtype));
    }
    return holds;
}

static PyObject *
full(PyObject *, PyObject *args)
{
    struct source s;
    PyObject *value = NULL;
    int overflow = 0;
    if (!PyArg_ParseTuple(args, "O&O&O&O&O:full", tsi_py_home, &s.home, tsi_py_shape, &s.shape,
                          tsi_py_chunks, &s.chunks, tsi_py_dtype, &s.dtype, &value)) {
        return NULL;
    }
    bool is_whole = PyLong_Check(value) != 0;
    int64_t whole = is_whole ? PyLong_AsLongLongAndOverflow(value, &overflow) : 0;
    if (is_whole && is_integer(s.dtype)) {
        if (!fits(value, s.dtype)) {
            return NULL;
        }
        whole = (int64_t)PyLong_AsUnsignedLongLongMask(value);
    } else {
        is_whole = is_whole && overflow == 0;
    }
    const double real = is_whole ? 0.0 : PyFloat_AsDouble(value);
    if (PyErr_Occurred() != NULL || !tsi_py_enter(s.home)) {
        return NULL;
    }
    return tsi_py_made(
        s.home, is_whole ? (tess_full_int)(s.home->session, s.shape, s.chunks, s.dtype, whole)
                         : (tess_full)(s.home->session, s.shape, s.chunks, s.dtype, real));
}

// A number for "O&"; one that is whole stays so if 64 bits hold it.
int
tsi_py_number(PyObject *value, void *out)
{
    tess_number *number = out;
    PyObject *whole = PyIndex_Check(value) ? PyNumber_Index(value) : NULL;
    if (whole != NULL) {
        int overflow = 0;
        *number = tess_number_signed(PyLong_AsLongLongAndOverflow(whole, &overflow));
        if (overflow > 0) {
            *number = tess_number_unsigned(PyLong_AsUnsignedLongLong(whole));
        }
        Py_DECREF(whole);
        if (overflow == 0 || (overflow > 0 && PyErr_Occurred() == NULL)) {
            return 1;
        }
    }
    PyErr_Clear();
    *number = tess_number_real(PyFloat_AsDouble(value));
    return PyErr_Occurred() == NULL;
}

// Whether integers of `dtype` can be the first two of the whole numbers from `start` on, as NumPy
// asks. Those behind them may wrap around.
static bool
fit_first(PyObject *start, PyObject *stop, PyObject *step, tess_dtype dtype)
{
    if (!is_integer(dtype) || !PyIndex_Check(start) || !PyIndex_Check(step)) {
        return true;
    }
    PyObject *first = PyNumber_Index(start);
    PyObject *distance = PyNumber_Index(step);
    PyObject *second = first != NULL && distance != NULL ? PyNumber_Add(first, distance) : NULL;
    bool fit = second != NULL;
    if (fit) {
        const int before = PyObject_RichCompareBool(second, first, Py_GT) == 1 ? Py_LT : Py_GT;
        fit = (PyObject_RichCompareBool(first, stop, before) != 1 || fits(first, dtype)) &&
              (PyObject_RichCompareBool(second, stop, before) != 1 || fits(second, dtype)) &&
              PyErr_Occurred() == NULL;
    }
    Py_XDECREF(first);
    Py_XDECREF(distance);
    Py_XDECREF(second);
    return fit;
}

static PyObject *
arange(PyObject *, PyObject *args)
{
    struct source s;
    tess_number start;
    tess_number stop;
    tess_number step;
    if (!PyArg_ParseTuple(args, "O&O&O&O&O&O&:arange", tsi_py_home, &s.home, tsi_py_number, &start,
                          tsi_py_number, &stop, tsi_py_number, &step, tsi_py_chunks, &s.chunks,
                          tsi_py_dtype, &s.dtype)) {
        return NULL;
    }
    if (!fit_first(PyTuple_GetItem(args, 1), PyTuple_GetItem(args, 2), PyTuple_GetItem(args, 3),
                   s.dtype) ||
        !tsi_py_enter(s.home)) {
        return NULL;
    }
    return tsi_py_made(s.home,
                       (tess_arange_of)(s.home->session, start, stop, step, s.chunks, s.dtype));
}

static PyObject *
choose_chunks(PyObject *, PyObject *args)
{
    tess_shape shape;
    tess_chunks chunks;
    tess_shape previous;
    Py_ssize_t element_bytes = 0;
    long long limit_bytes = 0;
    if (!PyArg_ParseTuple(args, "O&O&nLO&:choose_chunks", tsi_py_shape, &shape, tsi_py_chunks,
                          &chunks, &element_bytes, &limit_bytes, tsi_py_shape, &previous)) {
        return NULL;
    }
    const tess_status status =
        tess_chunks_choose(&chunks, shape, (size_t)element_bytes, limit_bytes,
                           previous.ndim > 0 ? previous.size : NULL);
    return status != TESS_OK
               ? tsi_py_raise(status, "chunks: a size or the limit is negative or too large")
               : PyBytes_FromStringAndSize((const char *)chunks.step,
                                           shape.ndim * (Py_ssize_t)sizeof(int64_t));
}

PyMethodDef tsi_py_create_methods[] = {
    {"choose_chunks", choose_chunks, METH_VARARGS,
     "choose_chunks(shape, chunks, itemsize, limit, previous, /)\n--\n\n"
     "The step of each axis, as bytes of int64."},
    {"full", full, METH_VARARGS, "full(session, shape, chunks, dtype, value, /)\n--\n\n"},
    {"arange", arange, METH_VARARGS,
     "arange(session, start, stop, step, chunks, dtype, /)\n--\n\n"},
    {NULL, NULL, 0, NULL},
};
