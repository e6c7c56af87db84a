// SPDX-License-Identifier: Apache-2.0
//
// Arrays that a function makes (tessera/apply.h): the declaration from tuples.

#include "engine/base/reads.h"
#include "python/core/py.h"

struct declaration {
    tess_apply apply;
    tess_result results[TESS_RESULTS_MAX];
    tess_halo halos[TESS_NDIM_MAX];
    bool has_halos;
    int is_sliceable;
    int hidden_axes;
    int input_count;
    struct tsi_py_array *handles[1 + TESS_INPUTS_MAX]; // what is tied, then the inputs
};

static bool
is_within(PyObject *tuple, int most, const char *what)
{
    if (PyTuple_Size(tuple) > most) {
        PyErr_Format(PyExc_ValueError, "a function on chunks has at most %d %s, not %zd", most,
                     what, PyTuple_Size(tuple));
    }
    return PyErr_Occurred() == NULL;
}

static int
convert_inputs(PyObject *inputs, struct declaration *declared)
{
    bool is_good = is_within(inputs, TESS_INPUTS_MAX, "inputs");
    for (int i = 0; is_good && i < PyTuple_Size(inputs); i++) {
        is_good = tsi_py_handle(PyTuple_GetItem(inputs, i), &declared->handles[1 + i]);
        declared->input_count++;
    }
    return is_good;
}

static int
convert_results(PyObject *results, struct declaration *declared)
{
    bool is_good = is_within(results, TESS_RESULTS_MAX, "results");
    declared->apply.results = declared->results;
    for (int i = 0; is_good && i < PyTuple_Size(results); i++) {
        tess_result *result = &declared->results[declared->apply.result_count++];
        is_good =
            PyArg_ParseTuple(PyTuple_GetItem(results, i), "O&O&O&", tsi_py_dtype, &result->dtype,
                             tsi_py_shape, &result->shape, tsi_py_chunks, &result->chunks);
        if (result->chunks.ndim == 0) {
            result->chunks = TESS_CHUNKS_NONE; // without axes they would mean the inputs'
        }
    }
    return is_good;
}

static int
convert_halos(PyObject *halos, struct declaration *declared)
{
    bool is_good = is_within(halos, TESS_NDIM_MAX, "axes");
    for (int i = 0; is_good && i < PyTuple_Size(halos); i++) {
        long long before = 0;
        long long after = 0;
        unsigned char boundary = 0;
        double value = 0;
        is_good =
            PyArg_ParseTuple(PyTuple_GetItem(halos, i), "LLbd", &before, &after, &boundary, &value);
        declared->halos[i] = (tess_halo){before, after, boundary, value};
        declared->has_halos = true;
    }
    return is_good;
}

static tess_array *
call_library(tess_session *session, struct declaration *declared)
{
    tess_array *inputs[TESS_INPUTS_MAX];
    const int count = declared->input_count;
    declared->apply.tied = tsi_py_joined(declared->handles[0]);
    for (int i = 0; i < count; i++) {
        inputs[i] = tsi_py_joined(declared->handles[1 + i]);
    }
    PyThreadState *thread = PyEval_SaveThread();
    tess_array *first =
        count == 0 ? (declared->is_sliceable ? tess_from_slices
                                             : tess_from_function)(session, &declared->apply)
        : declared->has_halos ? (tess_map_overlap)(&declared->apply, inputs, count, declared->halos)
                              : (tess_map_blocks)(&declared->apply, inputs, count);
    PyEval_RestoreThread(thread);
    return first;
}

// Ends a call that made `count` arrays, or only a failed one, and returns the list of their
// handles.
static PyObject *
list_made(struct tsi_py_session *home, tess_array *const *arrays, int count)
{
    Py_INCREF((PyObject *)home);
    PyObject *list = Py_BuildValue("[N]", tsi_py_made(home, arrays[0]));
    for (int i = 1; i < count; i++) {
        if (list == NULL) {
            tsi_py_free_array(home, arrays[i]);
            continue;
        }
        PyObject *handle = tsi_py_wrap(home, arrays[i]);
        if (handle == NULL || PyList_Append(list, handle) < 0) {
            Py_CLEAR(list);
        }
        Py_XDECREF(handle);
    }
    Py_DECREF((PyObject *)home);
    return list;
}

static PyObject *
make(struct declaration *declared)
{
    struct tsi_py_session *home = tsi_py_join(declared->handles, 1 + declared->input_count);
    if (home == NULL) {
        return NULL;
    }
    tess_array *results[TESS_RESULTS_MAX] = {call_library(home->session, declared)};
    for (int i = 1; i < declared->apply.result_count; i++) {
        results[i] = declared->results[i].array;
    }
    return list_made(home, results, declared->apply.result_count);
}

static PyObject *
apply(PyObject *, PyObject *args)
{
    struct declaration declared = {0};
    const char *name = NULL;
    long long token = 0;
    Py_ssize_t byte_count = 0;
    Py_ssize_t workspace_bytes = 0;
    if (!PyArg_ParseTuple(args, "zLy#O&O&O&nO&|pi:apply", &name, &token,
                          &declared.apply.arguments.bytes, &byte_count, tsi_py_handle,
                          &declared.handles[0], convert_inputs, &declared, convert_results,
                          &declared, &workspace_bytes, convert_halos, &declared,
                          &declared.is_sliceable, &declared.hidden_axes)) {
        return NULL;
    }
    const int64_t integers[] = {token, declared.hidden_axes};
    declared.apply.function = name != NULL ? name : TSI_FUNCTION_PASS;
    declared.apply.arguments.integers = integers;
    declared.apply.arguments.integer_count = declared.hidden_axes > 0 ? 2 : token != 0;
    declared.apply.arguments.byte_count = (size_t)byte_count;
    declared.apply.workspace_bytes = (size_t)workspace_bytes;
    return make(&declared);
}

enum { OPERANDS_MAX = TESS_INPUTS_MAX + TESS_RESULTS_MAX };

struct gufunc {
    const char *signature;
    tess_gufunc_options options;
    tess_order axes[OPERANDS_MAX];
    int axis;
};

// An axis that does not fit an int is none of an array's either way.
static int
narrow_axis(int64_t axis)
{
    return axis == (int)axis ? (int)axis : TESS_NDIM_MAX;
}

static int
convert_axes(PyObject *axes, struct gufunc *gufunc)
{
    gufunc->options.axes = axes != Py_None ? gufunc->axes : NULL;
    bool is_good = axes == Py_None || is_within(axes, OPERANDS_MAX, "entries of axes");
    for (int i = 0; is_good && axes != Py_None && i < PyTuple_Size(axes); i++) {
        tess_shape own; // which is a tuple of ints too
        is_good = tsi_py_shape(PyTuple_GetItem(axes, i), &own);
        gufunc->axes[gufunc->options.axes_count++].ndim = own.ndim;
        for (int a = 0; a < own.ndim; a++) {
            gufunc->axes[i].axis[a] = narrow_axis(own.size[a]);
        }
    }
    return is_good;
}

static int
convert_axis(PyObject *axis, struct gufunc *gufunc)
{
    if (axis != Py_None) {
        gufunc->axis = narrow_axis(PyLong_AsLongLong(axis));
        gufunc->options.axis = &gufunc->axis;
    }
    return PyErr_Occurred() == NULL;
}

// The session is entered.
static PyObject *
lay_out(struct tsi_py_session *home, const struct declaration *declared,
        const struct gufunc *gufunc)
{
    tess_array *arrays[OPERANDS_MAX] = {NULL};
    tess_gufunc_operands all;
    for (int i = 0; i < declared->input_count; i++) {
        arrays[i] = tsi_py_joined(declared->handles[1 + i]);
    }
    arrays[0] = (tess_gufunc_layout)(home->session, gufunc->signature, arrays,
                                     declared->input_count, &gufunc->options, &all);
    const int count = tess_array_status(arrays[0]) == TESS_OK ? all.count : 0;
    for (int i = 0; i < count; i++) {
        arrays[i] = all.operand[i].array;
    }
    PyObject *list = list_made(home, arrays, count);
    for (int i = 0; i < count && list != NULL; i++) {
        const tess_order *order = &all.operand[i].order;
        PyObject *item =
            Py_BuildValue("Oy#i", PyList_GetItem(list, i), (const char *)order->axis,
                          order->ndim * (Py_ssize_t)sizeof(int), all.operand[i].core_ndim);
        if (item == NULL || PyList_SetItem(list, i, item) < 0) {
            Py_CLEAR(list);
        }
    }
    return list;
}

static PyObject *
gufunc_layout(PyObject *, PyObject *args)
{
    struct declaration declared = {0};
    struct gufunc gufunc = {.options.struct_bytes = sizeof gufunc.options};
    struct tsi_py_session *home = NULL;
    int keepdims = 0;
    int allow_rechunk = 0;
    long long limit_bytes = 0;
    if (!PyArg_ParseTuple(args, "O&sO&O&O&ppLs:gufunc_layout", tsi_py_home, &home,
                          &gufunc.signature, convert_inputs, &declared, convert_axes, &gufunc,
                          convert_axis, &gufunc, &keepdims, &allow_rechunk, &limit_bytes,
                          &gufunc.options.output_sizes) ||
        !tsi_py_join_in(home, declared.handles + 1, declared.input_count)) {
        return NULL;
    }
    gufunc.options.keepdims = keepdims != 0;
    gufunc.options.allow_rechunk = allow_rechunk != 0;
    gufunc.options.limit_bytes = limit_bytes;
    return lay_out(home, &declared, &gufunc);
}

PyMethodDef tsi_py_apply_methods[] = {
    {"gufunc_layout", gufunc_layout, METH_VARARGS,
     "gufunc_layout(session, signature, inputs, axes, axis, keepdims, allow_rechunk, limit, "
     "output_sizes, /)\n--\n\n"
     "For each operand: its array, its order as bytes of int, and its number of core dimensions."},
    {"apply", apply, METH_VARARGS,
     "apply(function, token, text, tied, inputs, results, workspace_bytes, halos, "
     "is_sliceable=False, hidden_axes=0, /)\n--\n\n"
     "The arrays that a function makes of chunks; the function None hands their bytes on."},
    {NULL, NULL, 0, NULL},
};
