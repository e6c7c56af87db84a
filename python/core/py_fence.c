// SPDX-License-Identifier: Apache-2.0
//
// Fences (engine/storage/backend/fence.h) for the tasks that write through zarr-python, as
// array/_ops/io/fences.py uses them.

#include "python/core/py.h"

#include <fcntl.h>

#include "engine/storage/backend/disk_write.h"
#include "engine/storage/backend/lease.h"
#include "engine/storage/npy/npy_file.h"

static tess_status
make_fence(const char *path, uint64_t number, struct tsi_error *error)
{
    char name[TSI_FENCE_NAME_MAX];
    struct tsi_disk_file directory;
    tess_status status = tsi_disk_open((struct tsi_access){0}, path, &directory, error);
    if (status == TESS_OK && !tsi_fence_make(directory.descriptor, directory.info.st_mode,
                                             tsi_fence_name(name, number))) {
        status = tsi_npy_file_failed(error, "write", path);
    }
    tsi_disk_close(&directory);
    return status;
}

static tess_status
remove_fence(const char *path, uint64_t number, struct tsi_error *error)
{
    struct tsi_disk_file directory;
    tess_status status = tsi_disk_find((struct tsi_access){0}, AT_FDCWD, path, &directory, error);
    if (directory.is_open) {
        status = tsi_lease_close_fence(directory.descriptor, number, error);
    }
    tsi_disk_close(&directory);
    return status == TESS_RUNNING ? TESS_OK : status;
}

static PyObject *
fence_set(PyObject *, PyObject *args)
{
    const char *path = NULL;
    unsigned long long number = 0;
    int is_open = 0;
    struct tsi_error error;
    if (!PyArg_ParseTuple(args, "yKp:fence_set", &path, &number, &is_open)) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status = (is_open != 0 ? make_fence : remove_fence)(path, number, &error);
    PyEval_RestoreThread(state);
    return status == TESS_OK ? Py_NewRef(Py_None) : tsi_py_raise(status, error.text);
}

static PyObject *
fence_put(PyObject *, PyObject *args)
{
    struct tsi_location location = {.backend = TSI_BACKEND_DIRECTORY};
    struct tsi_objects objects = {.location = &location, .prefix = ""};
    unsigned long long number = 0;
    const char *key = NULL;
    Py_buffer view;
    struct tsi_error error;
    if (!PyArg_ParseTuple(args, "yKyz*:fence_put", &location.path, &number, &key, &view)) {
        return NULL;
    }
    location.fence = number;
    const struct tsi_span content = {view.buf, (size_t)view.len};
    PyThreadState *state = PyEval_SaveThread();
    tess_status status = tsi_disk_open(objects.access, location.path, &objects.root, &error);
    status = status == TESS_OK ? tsi_disk_put_object(&objects, key, content, "", &error) : status;
    tsi_disk_close(&objects.root);
    PyEval_RestoreThread(state);
    PyBuffer_Release(&view);
    return status == TESS_OK ? Py_NewRef(Py_None) : tsi_py_raise(status, error.text);
}

PyMethodDef tsi_py_fence_methods[] = {
    {"fence_set", fence_set, METH_VARARGS,
     "fence_set(directory, number, is_open, /)\n--\n\nOpens or closes a fence."},
    {"fence_put", fence_put, METH_VARARGS,
     "fence_put(directory, number, key, content, /)\n--\n\nWrites a file, or for None deletes it."},
    {NULL, NULL, 0, NULL},
};
