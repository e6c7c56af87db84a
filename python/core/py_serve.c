// SPDX-License-Identifier: Apache-2.0
//
// tess_serve() for functions of Python. Each is given the list of arguments; tessera._worker.runner
// says what an exception means.

#include "python/core/py_task.h"

#include "engine/task/request.h"
#include "python/core/py_calls.h"

static thread_local tess_request *current;

tess_request *
tsi_py_request(void)
{
    return current;
}

static void
give(tess_request *request, const tess_value *value)
{
    PyThreadState *state =
        tsi_request_calls_of(request)->has_arrays(value) ? PyEval_SaveThread() : NULL;
    request->give(request, *value);
    if (state != NULL) {
        PyEval_RestoreThread(state);
    }
}

static void
fail_by_exception(tess_request *request)
{
    PyObject *type;
    PyObject *error;
    PyObject *trace;
    const char *text = "its exception cannot be described";
    int judged = 0;
    PyErr_Fetch(&type, &error, &trace);
    PyErr_NormalizeException(&type, &error, &trace);
    if (trace != NULL) {
        PyException_SetTraceback(error, trace);
    }
    PyObject *verdict = PyObject_CallMethod(request->user, "judge", "(O)", error);
    if (verdict == NULL || !PyArg_ParseTuple(verdict, "iIy", &judged, &request->pause_ms, &text)) {
        PyErr_Clear();
    }
    // 1: it may be retried. 2: it counts as cancelled.
    const tess_status status = judged == 1 ? TESS_EIO : judged == 2 ? TESS_ECANCELLED : TESS_EINVAL;
    request->fail(request, status, "%s", text);
    Py_XDECREF(verdict);
    Py_XDECREF(type);
    Py_XDECREF(error);
    Py_XDECREF(trace);
}

static tess_status
run(tess_request *request)
{
    const PyGILState_STATE state = PyGILState_Ensure();
    const tess_value list = tess_value_list(request->arguments, request->argument_count);
    tess_value value;
    struct tsi_py_section section;
    tsi_py_section_begin(&section);
    current = request;
    PyObject *arguments = Py_BuildValue("(N)", tsi_py_object_of(&list, request->user));
    PyObject *result = arguments != NULL ? tsi_py_call_outside(request->user, arguments) : NULL;
    tsi_py_calls_end();
    PyObject *keep = result != NULL ? PyList_New(0) : NULL;
    if (result != NULL && tsi_py_value_of(result, Py_None, keep, &value)) {
        give(request, &value);
    } else {
        fail_by_exception(request);
    }
    current = NULL;
    Py_XDECREF(keep);
    Py_XDECREF(result);
    Py_XDECREF(arguments);
    tsi_py_section_end(&section);
    PyGILState_Release(state);
    return TESS_OK;
}

static PyObject *
serve(PyObject *, PyObject *args)
{
    PyObject *rows;
    tess_serve_options options;
    int may_exit;
    tess_status status = TESS_OK;
    if (!PyArg_ParseTuple(args, "O!zyip:serve", &PyTuple_Type, &rows, &options.scheduler,
                          &options.name, &options.stop_fd, &may_exit)) {
        return NULL;
    }
    options.may_exit = may_exit != 0;
    const size_t count = (size_t)PyTuple_Size(rows);
    tess_offer *offers = PyMem_Calloc(count + 1, sizeof *offers);
    if (offers == NULL) {
        return PyErr_NoMemory();
    }
    for (size_t i = 0; i < count && status == TESS_OK; i++) {
        PyObject *function = NULL;
        if (!PyArg_ParseTuple(PyTuple_GetItem(rows, (Py_ssize_t)i), "sOd", &offers[i].name,
                              &function, &offers[i].rate)) {
            status = TESS_EINVAL;
        }
        offers[i].run = run;
        offers[i].user = function;
    }
    PyThreadState *state = PyEval_SaveThread();
    status = status == TESS_OK ? tess_serve(offers, count, &options) : status;
    PyEval_RestoreThread(state);
    PyMem_Free(offers);
    return status == TESS_OK ? Py_NewRef(Py_None) : tsi_py_raise(status, tess_status_text(status));
}

static PyObject *
request(PyObject *, PyObject *)
{
    if (current == NULL) {
        Py_RETURN_NONE;
    }
    return Py_BuildValue("KIN", (unsigned long long)current->id, current->retries,
                         PyBool_FromLong(current->is_cancelled(current)));
}

static PyObject *
result_bytes_max(PyObject *, PyObject *usual)
{
    return current != NULL && current->is_queue_crowded ? PyLong_FromLong(TESS_CROWDED_RESULT_BYTES)
                                                        : Py_NewRef(usual);
}

PyMethodDef tsi_py_serve_methods[] = {
    {"result_bytes_max", result_bytes_max, METH_O,
     "result_bytes_max(usual, /)\n--\n\nThe size above which this task should store its result."},
    {"serve", serve, METH_VARARGS,
     "serve(offers, scheduler, name, stop_fd, may_exit)\n--\n\n"
     "Runs tasks; an offer is a name, a function and a rate."},
    {"request", request, METH_NOARGS,
     "Of the task that this thread runs: its id, its retries, whether it is cancelled. Or None."},
    {NULL, NULL, 0, NULL},
};
