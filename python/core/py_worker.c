// SPDX-License-Identifier: Apache-2.0
//
// tess_worker_run() and tess_shared_new() for tessera.worker. An exception while the worker asks
// what to do, that of Ctrl-C too, stops it and is raised afterwards.

#include "python/core/py.h"

#include "engine/base/log_ring.h"
#include "engine/base/machine.h"
#include "engine/base/numa.h"

#define SHARED "tessera.shared"

enum { LIST_MAX = 65 }; // one more than the library takes, so that it refuses longer ones

static tess_worker_wish
ask(void *function)
{
    const PyGILState_STATE state = PyGILState_Ensure();
    PyObject *answer = tsi_py_call_outside(function, NULL);
    const long wish = answer != NULL ? PyLong_AsLong(answer) : TESS_WORKER_STOP;
    Py_XDECREF(answer);
    PyGILState_Release(state);
    return (tess_worker_wish)wish;
}

// A converter of a tuple of bytes, into a list that is all NULL.
static int
take_list(PyObject *tuple, void *out)
{
    const char **list = out;
    for (Py_ssize_t i = 0; i < PyTuple_Size(tuple) && i < LIST_MAX; i++) {
        list[i] = PyBytes_AsString(PyTuple_GetItem(tuple, i));
    }
    return PyErr_Occurred() == NULL;
}

static PyObject *
worker_run(PyObject *, PyObject *args)
{
    const char *paths[LIST_MAX + 1] = {0};
    const char *urls[LIST_MAX + 1] = {0};
    char message[1024];
    tess_worker_options options = TESS_WORKER_OPTIONS_INIT;
    unsigned long long memory_bytes;
    long long spill_bytes;
    long long timeout_ms;
    PyObject *function;
    if (!PyArg_ParseTuple(args, "OzzziKyLLO&O&:worker_run", &function, &options.scheduler,
                          &options.name, &options.host, &options.threads, &memory_bytes,
                          &options.spill_directory, &spill_bytes, &timeout_ms, take_list, paths,
                          take_list, urls)) {
        return NULL;
    }
    options.memory_limit_bytes = memory_bytes;
    options.spill_limit_bytes = spill_bytes;
    options.death_timeout_ms = timeout_ms;
    options.allow_paths = paths;
    options.allow_urls = urls;
    options.ask = ask;
    options.user = function;
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status = tess_worker_run(&options, message, sizeof message);
    PyEval_RestoreThread(state);
    if (PyErr_Occurred() != NULL) {
        return NULL;
    }
    return status == TESS_OK ? Py_NewRef(Py_None) : tsi_py_raise(status, message);
}

static void
free_shared(PyObject *capsule)
{
    tess_shared_free(PyCapsule_GetPointer(capsule, SHARED));
}

static PyObject *
shared_new(PyObject *, PyObject *size)
{
    const size_t bytes = PyLong_AsSize_t(size);
    if (PyErr_Occurred() != NULL) {
        return NULL;
    }
    void *memory = tess_shared_new(bytes);
    PyObject *owner = memory != NULL ? PyCapsule_New(memory, SHARED, free_shared) : NULL;
    if (owner == NULL) {
        tess_shared_free(memory);
        return PyErr_NoMemory();
    }
    return Py_BuildValue("NN", owner, PyLong_FromVoidPtr(memory));
}

static PyObject *
processors(PyObject *, PyObject *)
{
    return PyLong_FromLong(tsi_machine_processors());
}

static PyObject *
numa_nodes(PyObject *, PyObject *)
{
    struct tsi_numa_node nodes[TSI_NUMA_NODES_MAX];
    const int count = tsi_numa_nodes("", tsi_machine_processors(), nodes);
    PyObject *list = PyList_New(count);
    for (int i = 0; list != NULL && i < count; i++) {
        PyObject *pair = Py_BuildValue("ii", nodes[i].id, nodes[i].threads);
        if (pair == NULL || PyList_SetItem(list, i, pair) != 0) {
            Py_CLEAR(list);
        }
    }
    return list;
}

static PyObject *
keep_log(PyObject *, PyObject *args)
{
    int level;
    const char *text;
    if (!PyArg_ParseTuple(args, "iy:keep_log", &level, &text)) {
        return NULL;
    }
    tsi_log_ring_join();
    tsi_log_ring_add((enum tsi_log_level)level, text, strlen(text));
    Py_RETURN_NONE;
}

PyMethodDef tsi_py_worker_methods[] = {
    {"keep_log", keep_log, METH_VARARGS,
     "keep_log(level, text, /)\n--\n\nAdds an entry to the log that this process's worker keeps."},
    {"processors", processors, METH_NOARGS,
     "The number of processors that a worker in this process would use."},
    {"numa_nodes", numa_nodes, METH_NOARGS,
     "The NUMA nodes that this process may use, each with its share of processors()."},
    {"worker_run", worker_run, METH_VARARGS,
     "tess_worker_run(), given `ask` and then the other options."},
    {"shared_new", shared_new, METH_O,
     "shared_new(bytes, /)\n--\n\nWhat owns such memory, and its address."},
    {NULL, NULL, 0, NULL},
};
