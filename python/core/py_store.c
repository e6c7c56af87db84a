// SPDX-License-Identifier: Apache-2.0
//
// Stores. A dataset is a capsule, and so is a write that has begun. Every call may wait for a disk
// or a server, so the GIL is free meanwhile.

#include "python/core/py.h"

#include "engine/base/checksum.h"
#include "engine/storage/backend/bucket.h"
#include "engine/storage/backend/tree.h"
#include "engine/storage/dataset.h"
#include "engine/storage/zarr/storing.h"

#define DATASET "tessera.dataset"
#define STORING "tessera.storing"

struct server {
    tess_server_options options;
    tess_s3_options s3;
    const char *profile;
    int requests_max;
    const char *environment;
};

// Copies the fields to a tess_open_options or tess_store_options.
#define SET_SERVER(all, from)                                                                      \
    ((all)->server = (from)->options, (all)->s3 = &(from)->s3,                                     \
     (all)->s3_profile = (from)->profile, (all)->requests_max = (from)->requests_max,              \
     (all)->environment = (from)->environment)

// Converters for "O&". What they point to belongs to the object.
static int
convert_server(PyObject *object, void *out)
{
    struct server *server = out;
    tess_server_options *options = &server->options;
    tess_s3_options *s3 = &server->s3;
    int flags[2] = {0};
    const int is_good = PyArg_ParseTuple(
        object, "ppiiizzzzzzz", &flags[0], &flags[1], &options->attempts, &options->timeout_ms,
        &server->requests_max, &server->environment, &s3->endpoint, &s3->region, &s3->access_key,
        &s3->secret_key, &s3->session_token, &server->profile);
    options->anonymous = flags[0] != 0;
    options->forbidden_is_missing = flags[1] != 0;
    return is_good;
}

static int
convert_flag(PyObject *object, void *out)
{
    const int truth = PyObject_IsTrue(object);
    *(bool *)out = truth > 0;
    return truth >= 0;
}

int
tsi_py_dataset(PyObject *object, void *out)
{
    *(tess_dataset **)out = PyCapsule_GetPointer(object, DATASET);
    return *(tess_dataset **)out != NULL;
}

PyThreadState *
tsi_py_store_begin_waiting(struct tsi_py_session *home)
{
    tess_session_watch(home->session, tsi_py_watch, home);
    return PyEval_SaveThread();
}

void
tsi_py_store_end_waiting(struct tsi_py_session *home, PyThreadState *state)
{
    PyEval_RestoreThread(state);
    tess_session_watch(home->session, tsi_py_watch, NULL);
}

// Gives the exception that is set the attribute `is_unsupported`, by which a fallback is chosen.
static void
mark_unsupported(void)
{
    PyObject *type = NULL;
    PyObject *error = NULL;
    PyObject *trace = NULL;
    PyErr_Fetch(&type, &error, &trace);
    PyErr_NormalizeException(&type, &error, &trace);
    if (error != NULL) {
        (void)PyObject_SetAttrString(error, "is_unsupported", Py_True);
    }
    PyErr_Restore(type, error, trace);
}

bool
tsi_py_store_leave(struct tsi_py_session *home, tess_status status)
{
    char text[TSI_PY_TEXT_MAX];
    snprintf(text, sizeof text, "%s", tess_session_error(home->session));
    const bool is_unsupported = tess_store_is_unsupported(home->session);
    tsi_py_leave(home);
    if (status != TESS_OK && PyErr_Occurred() == NULL) {
        tsi_py_raise(status, text);
        if (is_unsupported) {
            mark_unsupported();
        }
    }
    return PyErr_Occurred() == NULL;
}

// Ends a call that has made `x`, as tsi_py_made() does.
static PyObject *
leave_with(struct tsi_py_session *home, tess_array *x)
{
    const bool is_unsupported = tess_array_status(x) != TESS_OK && PyErr_Occurred() == NULL &&
                                tess_store_is_unsupported(home->session);
    PyObject *made = tsi_py_made(home, x);
    if (is_unsupported) {
        mark_unsupported();
    }
    if (PyErr_Occurred() != NULL) {
        Py_CLEAR(made); // a signal came when the call was nearly over
    }
    return made;
}

static void
close_dataset(PyObject *capsule)
{
    tess_dataset_close(PyCapsule_GetPointer(capsule, DATASET));
}

static PyObject *
dataset_open(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    const char *location = NULL;
    struct server server = {0};
    tess_open_options options = {.struct_bytes = sizeof options};
    tess_dataset *dataset = NULL;
    int is_consolidated = 1;
    int has_no_records = 0;
    if (!PyArg_ParseTuple(args, "O&yO&O&O&|pzO&p:dataset_open", tsi_py_home, &home, &location,
                          convert_flag, &options.decode_cf, convert_flag, &options.missing_is_error,
                          convert_server, &server, &is_consolidated, &options.metadata,
                          convert_flag, &options.salvage, &has_no_records) ||
        !tsi_py_enter(home)) {
        return NULL;
    }
    SET_SERVER(&options, &server);
    PyThreadState *state = tsi_py_store_begin_waiting(home);
    const tess_status status = (tess_dataset_open)(home->session, location, &options, &dataset);
    tsi_py_store_end_waiting(home, state);
    PyObject *capsule =
        tsi_py_store_leave(home, status) ? PyCapsule_New(dataset, DATASET, close_dataset) : NULL;
    if (capsule == NULL) {
        tess_dataset_close(dataset);
    } else {
        dataset->has_no_records = has_no_records;
        dataset->root.ignores_consolidated = !is_consolidated;
    }
    return capsule;
}

static PyObject *
dataset_describe(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    tess_dataset *dataset = NULL;
    const char *name = NULL;
    tess_entry *entry = NULL;
    if (!PyArg_ParseTuple(args, "O&O&y:dataset_describe", tsi_py_home, &home, tsi_py_dataset,
                          &dataset, &name) ||
        !tsi_py_enter(home)) {
        return NULL;
    }
    PyThreadState *state = tsi_py_store_begin_waiting(home);
    const tess_status status = (tess_dataset_describe)(home->session, dataset, name, &entry);
    tsi_py_store_end_waiting(home, state);
    PyObject *dict = tsi_py_store_leave(home, status) ? tsi_py_store_entry(entry) : NULL;
    tess_entry_free(entry);
    return dict;
}

static PyObject *
dataset_read(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    tess_dataset *dataset = NULL;
    const char *key = NULL;
    long long offset = 0;
    long long bytes = 0;
    tess_object *object = NULL;
    if (!PyArg_ParseTuple(args, "O&O&yLL:dataset_read", tsi_py_home, &home, tsi_py_dataset,
                          &dataset, &key, &offset, &bytes) ||
        !tsi_py_enter(home)) {
        return NULL;
    }
    PyThreadState *state = tsi_py_store_begin_waiting(home);
    const tess_status status =
        (tess_dataset_read)(home->session, dataset, key, offset, bytes, &object);
    tsi_py_store_end_waiting(home, state);
    PyObject *made = NULL;
    if (tsi_py_store_leave(home, status)) {
        made = object != NULL ? Py_BuildValue("y#L", object->data, (Py_ssize_t)object->bytes,
                                              (long long)object->file_bytes)
                              : Py_NewRef(Py_None);
    }
    tess_object_free(object);
    return made;
}

static PyObject *
dataset_array(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    tess_dataset *dataset = NULL;
    const char *name = NULL;
    tess_chunks chunks;
    if (!PyArg_ParseTuple(args, "O&O&yO&:dataset_array", tsi_py_home, &home, tsi_py_dataset,
                          &dataset, &name, tsi_py_chunks, &chunks) ||
        !tsi_py_enter(home)) {
        return NULL;
    }
    PyThreadState *state = tsi_py_store_begin_waiting(home);
    tess_array *x = (tess_dataset_array)(home->session, dataset, name, chunks);
    tsi_py_store_end_waiting(home, state);
    return leave_with(home, x);
}

const char **
tsi_py_store_texts(PyObject *tuple)
{
    const char **texts = PyMem_Calloc((size_t)PyTuple_Size(tuple) + TESS_NDIM_MAX, sizeof *texts);
    if (texts == NULL) {
        PyErr_NoMemory();
        return NULL;
    }
    for (Py_ssize_t i = 0; i < PyTuple_Size(tuple); i++) {
        PyObject *item = PyTuple_GetItem(tuple, i);
        if (item != Py_None && !PyArg_Parse(item, "y", &texts[i])) {
            PyMem_Free(texts);
            return NULL;
        }
    }
    return texts;
}

static PyObject *
open_stack(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    PyObject *tuple = NULL;
    int axis = 0;
    bool is_new = false;
    tess_chunks chunks;
    if (!PyArg_ParseTuple(args, "O&O!iO&O&:open_stack", tsi_py_home, &home, &PyTuple_Type, &tuple,
                          &axis, convert_flag, &is_new, tsi_py_chunks, &chunks)) {
        return NULL;
    }
    const int64_t count = PyTuple_Size(tuple);
    const char **paths = tsi_py_store_texts(tuple);
    PyObject *made = NULL;
    if (paths != NULL && tsi_py_enter(home)) {
        PyThreadState *state = PyEval_SaveThread();
        tess_array *x = (tess_open_stack)(home->session, paths, count, axis, is_new, chunks);
        PyEval_RestoreThread(state);
        made = tsi_py_made(home, x);
    }
    PyMem_Free(paths);
    return made;
}

static PyObject *
open_table(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    PyObject *tuple = NULL;
    Py_buffer rows;
    Py_ssize_t data_bytes = 0;
    struct server server = {0};
    tess_table table = {.struct_bytes = sizeof table};
    tess_open_options options = {.struct_bytes = sizeof options};
    if (!PyArg_ParseTuple(args, "O&syO!y#O&O&O&y*:open_table", tsi_py_home, &home, &table.name,
                          &table.metadata, &PyTuple_Type, &tuple, &table.data, &data_bytes,
                          convert_server, &server, convert_flag, &options.missing_is_error,
                          tsi_py_chunks, &options.chunks, &rows)) {
        return NULL;
    }
    const char **locations = tsi_py_store_texts(tuple);
    table.locations = locations;
    table.location_count = PyTuple_Size(tuple);
    table.rows = rows.buf;
    table.row_count = rows.len / (Py_ssize_t)sizeof *table.rows;
    table.data_bytes = (size_t)data_bytes;
    SET_SERVER(&options, &server);
    PyObject *made = NULL;
    if (locations != NULL && tsi_py_enter(home)) {
        PyThreadState *state = PyEval_SaveThread();
        tess_array *x = (tess_open_table)(home->session, &table, &options);
        PyEval_RestoreThread(state);
        made = leave_with(home, x);
    }
    PyMem_Free(locations);
    PyBuffer_Release(&rows);
    return made;
}

// The options of a write, from a tuple in the order of their fields, but for the dimensions.
struct writing {
    tess_store_options options;
    struct server server;
    uint64_t fill[2];
};

static int
convert_writing(PyObject *object, void *out)
{
    struct writing *writing = out;
    tess_store_options *options = &writing->options;
    tess_shape start;
    int mode = 0;
    const char *fill = NULL;
    Py_ssize_t fill_bytes = 0;
    *writing = (struct writing){.options = {.struct_bytes = sizeof *options}};
    if (!PyArg_ParseTuple(object, "iO&iO&O&O&iO&O&ziy#zO&zz:store", &mode, tsi_py_shape, &start,
                          &options->axis, convert_flag, &options->durable, convert_flag,
                          &options->keep_fill, convert_server, &writing->server, &options->format,
                          tsi_py_chunks, &options->chunks, tsi_py_chunks, &options->shards,
                          &options->codecs, &options->level, &fill, &fill_bytes,
                          &options->attributes, convert_flag, &options->nested_keys,
                          &options->time_type, &options->resume_key)) {
        return 0;
    }
    options->resume = options->resume_key != NULL;
    SET_SERVER(options, &writing->server);
    options->mode = (tess_store_mode)mode;
    memcpy(options->start, start.size, (size_t)start.ndim * sizeof start.size[0]);
    if (fill_bytes > 0 && (size_t)fill_bytes <= sizeof writing->fill) {
        options->fill_value = memcpy(writing->fill, fill, (size_t)fill_bytes);
    }
    return 1;
}

static PyObject *
store_group(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    const char *location = NULL;
    const char *name = NULL;
    struct writing writing;
    if (!PyArg_ParseTuple(args, "O&yyO&:store_group", tsi_py_home, &home, &location, &name,
                          convert_writing, &writing) ||
        !tsi_py_enter(home)) {
        return NULL;
    }
    PyThreadState *state = tsi_py_store_begin_waiting(home);
    const tess_status status = (tess_store_group)(home->session, location, name, &writing.options);
    tsi_py_store_end_waiting(home, state);
    return tsi_py_store_leave(home, status) ? Py_NewRef(Py_None) : NULL;
}

static PyObject *
consolidate(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    const char *location = NULL;
    struct writing writing;
    if (!PyArg_ParseTuple(args, "O&yO&:consolidate", tsi_py_home, &home, &location, convert_writing,
                          &writing) ||
        !tsi_py_enter(home)) {
        return NULL;
    }
    PyThreadState *state = tsi_py_store_begin_waiting(home);
    const tess_status status = (tess_consolidate_with)(home->session, location, &writing.options);
    tsi_py_store_end_waiting(home, state);
    return tsi_py_store_leave(home, status) ? Py_NewRef(Py_None) : NULL;
}

static void
free_storing(PyObject *capsule)
{
    tess_storing *storing = PyCapsule_GetPointer(capsule, STORING);
    PyThreadState *state = PyEval_SaveThread();
    tess_storing_free(storing);
    PyEval_RestoreThread(state);
}

static PyObject *
store_begin(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    struct tsi_py_array *x = NULL;
    const char *location = NULL;
    const char *name = NULL;
    struct writing writing;
    PyObject *tuple = NULL;
    if (!PyArg_ParseTuple(args, "O&yyO&O&|O!:store_begin", tsi_py_home, &home, &location, &name,
                          convert_writing, &writing, tsi_py_handle, &x, &PyTuple_Type, &tuple)) {
        return NULL;
    }
    const char **dimensions = tuple != NULL ? tsi_py_store_texts(tuple) : NULL;
    tess_storing *storing = NULL;
    PyObject *made = NULL;
    if ((tuple == NULL || dimensions != NULL) && tsi_py_join_in(home, &x, 1)) {
        writing.options.dimensions = dimensions;
        tess_array *array = tsi_py_joined(x);
        PyThreadState *state = PyEval_SaveThread();
        tess_array *bytes = (tess_store_begin)(array, location, name, &writing.options, &storing);
        PyEval_RestoreThread(state);
        made = leave_with(home, bytes);
    }
    PyMem_Free(dimensions);
    PyObject *capsule = made != NULL ? PyCapsule_New(storing, STORING, free_storing) : NULL;
    if (capsule == NULL) {
        tess_storing_free(storing);
        Py_XDECREF(made);
        return NULL;
    }
    return Py_BuildValue("NN", capsule, made);
}

static PyObject *
store_commit(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    PyObject *capsule = NULL;
    if (!PyArg_ParseTuple(args, "O&O:store_commit", tsi_py_home, &home, &capsule)) {
        return NULL;
    }
    tess_storing *storing = PyCapsule_GetPointer(capsule, STORING);
    if (storing == NULL || !tsi_py_enter(home)) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status = (tess_store_commit)(home->session, storing);
    PyEval_RestoreThread(state);
    return tsi_py_store_leave(home, status) ? Py_NewRef(Py_None) : NULL;
}

static PyObject *
store_is_resumed(PyObject *, PyObject *capsule)
{
    const tess_storing *storing = PyCapsule_GetPointer(capsule, STORING);
    return storing != NULL ? PyBool_FromLong(storing->resume.stage != TSI_RESUME_FRESH) : NULL;
}

static PyObject *
checksum(PyObject *, PyObject *args)
{
    Py_buffer data;
    if (!PyArg_ParseTuple(args, "y*:checksum", &data)) {
        return NULL;
    }
    const uint64_t sum = tsi_checksum(data.buf, (size_t)data.len);
    PyBuffer_Release(&data);
    return PyLong_FromUnsignedLongLong(sum);
}

static PyObject *
fingerprint(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    struct tsi_py_array *x = NULL;
    const char *key = NULL;
    uint64_t found = 0;
    if (!PyArg_ParseTuple(args, "O&O&s:fingerprint", tsi_py_home, &home, tsi_py_handle, &x, &key) ||
        !tsi_py_join_in(home, &x, 1)) {
        return NULL;
    }
    tess_array *array = tsi_py_joined(x);
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status = (tess_store_fingerprint)(array, key, &found);
    PyEval_RestoreThread(state);
    return tsi_py_store_leave(home, status) ? PyLong_FromUnsignedLongLong(found) : NULL;
}

static PyObject *
store_is_source(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    PyObject *tuple = NULL;
    const char *location = NULL;
    if (!PyArg_ParseTuple(args, "O&O!y:store_is_source", tsi_py_home, &home, &PyTuple_Type, &tuple,
                          &location)) {
        return NULL;
    }
    tess_array **arrays = tsi_py_join_tuple(home, tuple);
    if (arrays == NULL) {
        return NULL;
    }
    const bool is_source = tess_store_is_source(arrays, (int)PyTuple_Size(tuple), location);
    tsi_py_leave(home);
    PyMem_Free(arrays);
    return PyBool_FromLong(is_source);
}

static PyObject *
empty_directory(PyObject *, PyObject *args)
{
    const char *path = NULL;
    if (!PyArg_ParseTuple(args, "y:empty_directory", &path)) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    tsi_tree_empty(path);
    PyEval_RestoreThread(state);
    return Py_NewRef(Py_None);
}

static PyObject *
bucket_choice(PyObject *, PyObject *args)
{
    const char *url = NULL;
    struct server server = {0};
    struct tsi_bucket_choice choice = {0};
    struct tsi_error error;
    if (!PyArg_ParseTuple(args, "yO&:bucket_choice", &url, convert_server, &server)) {
        return NULL;
    }
    const struct tsi_bucket_options options = {&server.s3, server.profile, server.environment};
    if (tsi_bucket_choose(url, options, &choice, &error) != TESS_OK) {
        tsi_py_raise(error.status, error.text);
        return NULL;
    }
    return Py_BuildValue("KK", (unsigned long long)choice.id, (unsigned long long)choice.endpoint);
}

PyMethodDef tsi_py_store_methods[] = {
    {"bucket_choice", bucket_choice, METH_VARARGS,
     "bucket_choice(url, server, /)\n--\n\nThe two numbers that stand for S3 options in a job."},
    {"empty_directory", empty_directory, METH_VARARGS,
     "empty_directory(path, /)\n--\n\nRemoves as much as it can, and follows no links."},
    {"dataset_open", dataset_open, METH_VARARGS,
     "dataset_open(session, location, decode_cf, missing_is_error, server, consolidated=True, "
     "metadata=None, salvage=False, has_no_records=False, /)\n"
     "--\n\n"},
    {"dataset_describe", dataset_describe, METH_VARARGS,
     "dataset_describe(session, dataset, name, /)\n--\n\n"},
    {"dataset_read", dataset_read, METH_VARARGS,
     "dataset_read(session, dataset, key, offset, count, /)\n--\n\n"},
    {"dataset_array", dataset_array, METH_VARARGS,
     "dataset_array(session, dataset, name, chunks, /)\n--\n\n"},
    {"open_stack", open_stack, METH_VARARGS,
     "open_stack(session, paths, axis, new_axis, chunks, /)\n--\n\n"},
    {"open_table", open_table, METH_VARARGS,
     "open_table(session, name, metadata, locations, data, server, missing_is_error, chunks, rows, "
     "/)\n--\n\n"},
    {"store_group", store_group, METH_VARARGS,
     "store_group(session, location, name, options, /)\n--\n\n"},
    {"consolidate", consolidate, METH_VARARGS,
     "consolidate(session, location, options, /)\n--\n\n"},
    {"store_begin", store_begin, METH_VARARGS,
     "store_begin(session, location, name, options, x, dimensions=..., /)\n--\n\n"
     "Returns the write, which is freed with its last reference, and the array to compute."},
    {"store_commit", store_commit, METH_VARARGS, "store_commit(session, storing, /)\n--\n\n"},
    {"store_is_resumed", store_is_resumed, METH_O, "store_is_resumed(storing, /)\n--\n\n"},
    {"checksum", checksum, METH_VARARGS, "checksum(data, /)\n--\n\n"},
    {"fingerprint", fingerprint, METH_VARARGS, "fingerprint(session, x, key, /)\n--\n\n"},
    {"store_is_source", store_is_source, METH_VARARGS,
     "store_is_source(session, arrays, location, /)\n--\n\n"},
    {NULL, NULL, 0, NULL},
};
