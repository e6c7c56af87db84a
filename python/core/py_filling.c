// SPDX-License-Identifier: Apache-2.0
//
// Filling the variables of an HDF5 file. The file is a capsule, which closes it when it is freed.
// The capsule of a sink is valid only as long as that of its file.

#include "python/core/py.h"

#define FILLING "tessera.filling"

static int
convert_filling(PyObject *object, void *out)
{
    *(tess_filling **)out = PyCapsule_GetPointer(object, FILLING);
    return *(tess_filling **)out != NULL;
}

static void
free_filling(PyObject *capsule)
{
    tess_filling *filling = PyCapsule_GetPointer(capsule, FILLING);
    PyThreadState *state = PyEval_SaveThread();
    tess_filling_free(filling);
    PyEval_RestoreThread(state);
}

static PyObject *
filling_open(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    const char *path = NULL;
    tess_filling *filling = NULL;
    if (!PyArg_ParseTuple(args, "O&y:filling_open", tsi_py_home, &home, &path) ||
        !tsi_py_enter(home)) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status = (tess_filling_open)(home->session, path, &filling);
    PyEval_RestoreThread(state);
    PyObject *capsule =
        tsi_py_store_leave(home, status) ? PyCapsule_New(filling, FILLING, free_filling) : NULL;
    if (capsule == NULL) {
        tess_filling_free(filling);
    }
    return capsule;
}

static PyObject *
filling_add(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    tess_filling *filling = NULL;
    const char *name = NULL;
    struct tsi_py_array *x = NULL;
    tess_sink *sink = NULL;
    if (!PyArg_ParseTuple(args, "O&O&sO&:filling_add", tsi_py_home, &home, convert_filling,
                          &filling, &name, tsi_py_handle, &x) ||
        !tsi_py_join_in(home, &x, 1)) {
        return NULL;
    }
    tess_array *array = tsi_py_joined(x);
    PyThreadState *state = PyEval_SaveThread();
    tess_array *blocks = (tess_filling_add)(filling, name, array, &sink);
    PyEval_RestoreThread(state);
    PyObject *made = tsi_py_made(home, blocks);
    return made != NULL ? Py_BuildValue("NN", made, PyCapsule_New(sink, TSI_PY_SINK, NULL)) : NULL;
}

static PyObject *
filling_commit(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    tess_filling *filling = NULL;
    if (!PyArg_ParseTuple(args, "O&O&:filling_commit", tsi_py_home, &home, convert_filling,
                          &filling) ||
        !tsi_py_enter(home)) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status = (tess_filling_commit)(home->session, filling);
    PyEval_RestoreThread(state);
    return tsi_py_store_leave(home, status) ? Py_NewRef(Py_None) : NULL;
}

PyMethodDef tsi_py_filling_methods[] = {
    {"filling_open", filling_open, METH_VARARGS, "filling_open(session, path, /)\n--\n\n"},
    {"filling_add", filling_add, METH_VARARGS,
     "filling_add(session, filling, name, x, /)\n--\n\nReturns the array to compute, and its "
     "sink."},
    {"filling_commit", filling_commit, METH_VARARGS, "filling_commit(session, filling, /)\n--\n\n"},
    {NULL, NULL, 0, NULL},
};
