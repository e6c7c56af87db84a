// SPDX-License-Identifier: Apache-2.0
//
// What the package needs to tell the versions of a file apart (_util/file_version.py), and to write
// one under a temporary name (array/_ops/io/drafts.py).

#include "python/core/py.h"

#include <fcntl.h>
#include <unistd.h>

#include "engine/base/file_version.h"
#include "engine/base/origin.h"
#include "engine/base/shared_fs.h"
#include "engine/base/vec.h"
#include "engine/storage/backend/permissions.h"
#include "engine/storage/backend/publish.h"

struct extent {
    uint64_t start;
    uint64_t end;
};

struct extents {
    TSI_VEC(struct extent) list;
};

// The list need not be complete, so an extent is dropped if memory runs out.
static void
add_extent(void *context, uint64_t offset, uint64_t bytes)
{
    struct extents *extents = context;
    const size_t count = extents->list.count;
    const struct extent extent = {offset, offset + bytes};
    if (count > 0 && extents->list.items[count - 1].end == offset) {
        extents->list.items[count - 1].end = extent.end;
    } else {
        (void)tsi_vec_push(&extents->list, extent);
    }
}

static PyObject *
dataset_extents(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    tess_dataset *dataset = NULL;
    const char *name = NULL;
    struct extents extents = {0};
    if (!PyArg_ParseTuple(args, "O&O&y:dataset_extents", tsi_py_home, &home, tsi_py_dataset,
                          &dataset, &name) ||
        !tsi_py_enter(home)) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status =
        (tess_dataset_visit_extents)(home->session, dataset, name, add_extent, &extents);
    PyEval_RestoreThread(state);
    const Py_ssize_t bytes = (Py_ssize_t)(extents.list.count * sizeof(struct extent));
    PyObject *result = tsi_py_store_leave(home, status)
                           ? PyBytes_FromStringAndSize((const char *)extents.list.items, bytes)
                           : NULL;
    tsi_vec_fini(&extents.list);
    return result;
}

static PyObject *
publish_file(PyObject *, PyObject *args)
{
    struct tsi_publication publication = {.directory = AT_FDCWD, .keeps_record = true};
    struct tsi_error error;
    int is_durable = 0;
    if (!PyArg_ParseTuple(args, "yyp:publish_file", &publication.temporary, &publication.name,
                          &is_durable)) {
        return NULL;
    }
    publication.is_durable = is_durable != 0;
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status = tsi_publish(&publication, &error);
    PyEval_RestoreThread(state);
    return status == TESS_OK ? Py_NewRef(Py_None) : tsi_py_raise(status, error.text);
}

static PyObject *
process_mark(PyObject *, PyObject *)
{
    return PyLong_FromUnsignedLongLong(tsi_origin_process());
}

static PyObject *
prepare_staging(PyObject *, PyObject *args)
{
    const char *staging = NULL;
    const char *target = NULL;
    struct tsi_error error;
    if (!PyArg_ParseTuple(args, "yy:prepare_staging", &staging, &target)) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    tess_status status = tsi_permissions_check_file(AT_FDCWD, target, &error);
    status = status == TESS_OK ? tsi_permissions_conceal(staging, target, &error) : status;
    PyEval_RestoreThread(state);
    return status == TESS_OK ? Py_NewRef(Py_None) : tsi_py_raise(status, error.text);
}

static PyObject *
inherit_permissions(PyObject *, PyObject *args)
{
    const char *fresh = NULL;
    const char *old = NULL;
    const char *document = NULL;
    if (!PyArg_ParseTuple(args, "yyy:inherit_permissions", &fresh, &old, &document)) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    tsi_permissions_inherit_tree(fresh, old, document);
    PyEval_RestoreThread(state);
    return Py_NewRef(Py_None);
}

// Takes a descriptor, or a path as bytes.
static PyObject *
file_version(PyObject *, PyObject *file)
{
    int descriptor = -1;
    const char *path = NULL;
    struct stat info;
    if (!(PyLong_Check(file) ? PyArg_Parse(file, "i", &descriptor)
                             : PyArg_Parse(file, "y", &path))) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    const int result = path != NULL ? tsi_shared_fs_stat(AT_FDCWD, path, &info, 0)
                                    : tsi_shared_fs_fstat(descriptor, &info);
    PyEval_RestoreThread(state);
    if (result != 0) {
        return Py_NewRef(Py_None);
    }
    const struct tsi_file_version version = tsi_file_version_of(&info);
    return Py_BuildValue("KLLL", (unsigned long long)version.inode, (long long)version.bytes,
                         (long long)version.modified_ns, (long long)version.changed_ns);
}

static PyObject *
file_has_writer(PyObject *, PyObject *file)
{
    const char *path = NULL;
    if (!PyArg_Parse(file, "y", &path)) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    const int descriptor = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    const bool has_writer =
        descriptor >= 0 && tsi_file_version_find_writers(descriptor) == TSI_WRITERS_SOME;
    if (descriptor >= 0) {
        close(descriptor);
    }
    PyEval_RestoreThread(state);
    return PyBool_FromLong(has_writer);
}

PyMethodDef tsi_py_draft_methods[] = {
    {"file_has_writer", file_has_writer, METH_O,
     "file_has_writer(path, /)\n--\n\nWhether a process is known to have it open for writing."},
    {"file_version", file_version, METH_O,
     "file_version(file, /)\n--\n\nReturns the inode, the size and the two times, or None."},
    {"dataset_extents", dataset_extents, METH_VARARGS,
     "dataset_extents(session, dataset, name, /)\n--\n\nReturns the starts and ends as uint64."},
    {"prepare_staging", prepare_staging, METH_VARARGS,
     "prepare_staging(folder, target, /)\n--\n\n"
     "Fail if the target is write-protected, and close the folder to those who may not read it."},
    {"inherit_permissions", inherit_permissions, METH_VARARGS,
     "inherit_permissions(fresh, old, document, /)\n--\n\n"
     "Give a tree the permissions of an old directory, and its files those of the document."},
    {"process_mark", process_mark, METH_NOARGS,
     "process_mark()\n--\n\nReturn the number by which records of writes name this process."},
    {"publish_file", publish_file, METH_VARARGS,
     "publish_file(temporary, path, is_durable, /)\n--\n\n"},
    {NULL, NULL, 0, NULL},
};
