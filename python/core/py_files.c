// SPDX-License-Identifier: Apache-2.0
//
// The headers of many NetCDF files, in a capsule. The GIL is free while files are read.

#include "python/core/py.h"

#define FILES "tessera.files"

static int
convert_files(PyObject *object, void *out)
{
    *(tess_files **)out = PyCapsule_GetPointer(object, FILES);
    return *(tess_files **)out != NULL;
}

static void
close_files(PyObject *capsule)
{
    tess_files_close(PyCapsule_GetPointer(capsule, FILES));
}

static PyObject *
files_open(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    PyObject *tuple = NULL;
    const char *group = NULL;
    if (!PyArg_ParseTuple(args, "O&O!y:files_open", tsi_py_home, &home, &PyTuple_Type, &tuple,
                          &group)) {
        return NULL;
    }
    const int64_t count = PyTuple_Size(tuple);
    const char **paths = tsi_py_store_texts(tuple);
    tess_files *files = NULL;
    PyObject *capsule = NULL;
    if (paths != NULL && tsi_py_enter(home)) {
        PyThreadState *state = tsi_py_store_begin_waiting(home);
        const tess_status status = (tess_files_open)(home->session, paths, count, group, &files);
        tsi_py_store_end_waiting(home, state);
        capsule =
            tsi_py_store_leave(home, status) ? PyCapsule_New(files, FILES, close_files) : NULL;
    }
    if (capsule == NULL) {
        tess_files_close(files);
    }
    PyMem_Free(paths);
    return capsule;
}

// Returns the key of `entry`, under which the dict `known` has it afterwards.
static PyObject *
key_of(const tess_entry *entry, PyObject *known)
{
    PyObject *key = PyLong_FromVoidPtr((void *)entry);
    if (key == NULL || PyDict_GetItem(known, key) != NULL) {
        return key;
    }
    PyObject *pair = Py_BuildValue("NK", tsi_py_store_entry(entry),
                                   (unsigned long long)tess_files_codecs(entry));
    if (pair == NULL || PyDict_SetItem(known, key, pair) != 0) {
        Py_CLEAR(key);
    }
    Py_XDECREF(pair);
    return key;
}

static PyObject *
files_entries(PyObject *, PyObject *args)
{
    tess_files *files = NULL;
    long long index = 0;
    PyObject *known = NULL;
    if (!PyArg_ParseTuple(args, "O&LO!:files_entries", convert_files, &files, &index, &PyDict_Type,
                          &known)) {
        return NULL;
    }
    const tess_entry *group = tess_files_entry(files, index, NULL);
    const int64_t count = group != NULL ? 1 + group->member_count : 0;
    PyObject *keys = PyTuple_New(count);
    for (int64_t i = 0; i < count && keys != NULL; i++) {
        const char *name = i > 0 ? group->ordered_members[i - 1] : NULL;
        PyObject *key = key_of(tess_files_entry(files, index, name), known);
        if (key == NULL || PyTuple_SetItem(keys, i, key) != 0) {
            Py_CLEAR(keys);
        }
    }
    return keys;
}

// A converter for "O&" of (name, indices, axis, repeats, accepts_writes). The two lists are bytes
// of int64, and there are no repeats if those are empty.
static int
convert_part(PyObject *object, void *out)
{
    tess_files_part *part = out;
    Py_ssize_t index_bytes = 0;
    Py_ssize_t repeat_bytes = 0;
    int accepts_writes = 0;
    *part = (tess_files_part){.struct_bytes = sizeof *part};
    if (!PyArg_ParseTuple(object, "yy#iy#p", &part->name, &part->indices, &index_bytes, &part->axis,
                          &part->repeats, &repeat_bytes, &accepts_writes)) {
        return 0;
    }
    if (repeat_bytes != 0 && repeat_bytes != index_bytes) {
        PyErr_SetString(PyExc_ValueError, "there must be as many repeats as files");
        return 0;
    }
    part->count = index_bytes / (Py_ssize_t)sizeof(int64_t);
    part->repeats = repeat_bytes > 0 ? part->repeats : NULL;
    part->accepts_writes = accepts_writes != 0;
    return 1;
}

static PyObject *
files_array(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    tess_files *files = NULL;
    tess_files_part part;
    tess_chunks chunks;
    if (!PyArg_ParseTuple(args, "O&O&O&O&:files_array", tsi_py_home, &home, convert_files, &files,
                          convert_part, &part, tsi_py_chunks, &chunks) ||
        !tsi_py_enter(home)) {
        return NULL;
    }
    return tsi_py_made(home, (tess_files_array)(home->session, files, &part, chunks));
}

static PyObject *
files_read(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    tess_files *files = NULL;
    tess_files_part part;
    Py_buffer out;
    if (!PyArg_ParseTuple(args, "O&O&O&w*:files_read", tsi_py_home, &home, convert_files, &files,
                          convert_part, &part, &out)) {
        return NULL;
    }
    bool is_read = tsi_py_enter(home);
    if (is_read) {
        PyThreadState *state = tsi_py_store_begin_waiting(home);
        const tess_status status =
            (tess_files_read)(home->session, files, &part, out.buf, (size_t)out.len);
        tsi_py_store_end_waiting(home, state);
        is_read = tsi_py_store_leave(home, status);
    }
    PyBuffer_Release(&out);
    return is_read ? Py_NewRef(Py_None) : NULL;
}

PyMethodDef tsi_py_files_methods[] = {
    {"files_open", files_open, METH_VARARGS, "files_open(session, paths, group, /)\n--\n\n"},
    {"files_entries", files_entries, METH_VARARGS,
     "files_entries(files, index, known, /)\n--\n\n"
     "Returns the keys of a file's group and members, and adds new entries to the dict `known`."},
    {"files_array", files_array, METH_VARARGS,
     "files_array(session, files, part, chunks, /)\n--\n\n"},
    {"files_read", files_read, METH_VARARGS, "files_read(session, files, part, out, /)\n--\n\n"},
    {NULL, NULL, 0, NULL},
};
