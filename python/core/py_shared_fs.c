// SPDX-License-Identifier: Apache-2.0
//
// The layer for shared file systems (engine/base/shared_fs.h), for _util/shared_files.py. A server
// may be slow, so other threads run meanwhile.

#include "python/core/py.h"

#include <fcntl.h>

#include "engine/base/file_name.h"
#include "engine/base/shared_fs.h"

static PyObject *
path_absolute(PyObject *, PyObject *given)
{
    const char *path = NULL;
    char whole[TSI_PATH_MAX];
    if (!PyArg_Parse(given, "y", &path)) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    const bool is_found = tsi_file_name_absolute(path, whole);
    PyEval_RestoreThread(state);
    return is_found ? PyBytes_FromString(whole) : Py_NewRef(Py_None);
}

static PyObject *
path_is_shared(PyObject *, PyObject *given)
{
    const char *path = NULL;
    if (!PyArg_Parse(given, "y", &path)) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    const bool is_shared = tsi_shared_fs_has_path(AT_FDCWD, path, NULL);
    PyEval_RestoreThread(state);
    return PyBool_FromLong(is_shared);
}

static PyObject *
paths_refresh(PyObject *, PyObject *paths)
{
    const uint64_t begun = tsi_shared_fs_now();
    for (Py_ssize_t i = 0; i < PyTuple_Size(paths); i++) {
        const char *path = NULL;
        if (!PyArg_Parse(PyTuple_GetItem(paths, i), "y", &path)) {
            return NULL;
        }
        PyThreadState *state = PyEval_SaveThread();
        tsi_shared_fs_refresh_since(begun, AT_FDCWD, path);
        PyEval_RestoreThread(state);
    }
    return Py_NewRef(Py_None);
}

PyMethodDef tsi_py_shared_fs_methods[] = {
    {"path_absolute", path_absolute, METH_O,
     "path_absolute(path, /)\n--\n\nReturns the path with its links, or None if it is not valid."},
    {"path_is_shared", path_is_shared, METH_O, "path_is_shared(path, /)\n--\n\n"},
    {"paths_refresh", paths_refresh, METH_VARARGS,
     "paths_refresh(*paths)\n--\n\nDiscards what this host has cached about the paths."},
    {NULL, NULL, 0, NULL},
};
