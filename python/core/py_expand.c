// SPDX-License-Identifier: Apache-2.0
//
// Replaces functions on chunks by expressions when a compute is planned. The session of the compute
// is locked then, so tessera.array._translate builds each expression in an inner session, on
// placeholders. It is copied from there, with the real inputs in place of those.

#include "python/core/py.h"

static PyObject *
list_halos(const tess_array *x, const tess_call_parts *parts)
{
    PyObject *halos = PyTuple_New(parts->lender == NULL ? tess_array_ndim(x) : 0);
    for (int a = 0; halos != NULL && a < PyTuple_Size(halos); a++) {
        PyObject *halo =
            Py_BuildValue("LLO", (long long)parts->before[a], (long long)parts->after[a],
                          parts->is_padded[a] ? Py_True : Py_False);
        if (halo == NULL || PyTuple_SetItem(halos, a, halo) < 0) {
            Py_CLEAR(halos);
        }
    }
    return halos;
}

// Takes over the inputs.
static PyObject *
list_inputs(struct tsi_py_session *home, const tess_call_parts *parts)
{
    PyObject *inputs = PyTuple_New(parts->input_count);
    for (int i = 0; i < parts->input_count; i++) {
        if (inputs == NULL) {
            tsi_py_free_array(home, parts->inputs[i]);
            continue;
        }
        PyObject *input = tsi_py_wrap(home, parts->inputs[i]);
        if (input == NULL || PyTuple_SetItem(inputs, i, input) < 0) {
            Py_CLEAR(inputs);
        }
    }
    return inputs;
}

// Only the callback gets this function, because it relies on the lock that the compute holds.
static PyObject *
call_parts(PyObject *self, PyObject *handle)
{
    struct tsi_py_array *x = NULL;
    tess_call_parts parts;
    if (!tsi_py_bare_handle(handle, &x)) {
        return NULL;
    }
    if ((PyObject *)x->home != self || !tess_array_call_parts(x->array, &parts)) {
        Py_RETURN_NONE;
    }
    PyObject *inputs = list_inputs(x->home, &parts);
    return Py_BuildValue("OiNNO", parts.lender != NULL ? tsi_py_lender(parts.lender) : Py_None,
                         parts.result, inputs, inputs != NULL ? list_halos(x->array, &parts) : NULL,
                         parts.has_stored_forms ? Py_True : Py_False);
}

// This relies on that lock too.
static PyObject *
cluster_status(PyObject *self, PyObject *)
{
    const char *json = NULL;
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status =
        tess_session_cluster(((struct tsi_py_session *)self)->session, &json);
    PyEval_RestoreThread(state);
    return PyUnicode_FromString(status == TESS_OK ? json : "{}");
}

// `answer` has the expression, followed by each placeholder with its real array.
static tess_array *
instantiate(struct tsi_py_session *home, PyObject *answer)
{
    enum { HANDLES_MAX = 1 + 2 * (TESS_INPUTS_MAX + 1) };
    struct tsi_py_array *handles[HANDLES_MAX];
    tess_array *arrays[HANDLES_MAX];
    const Py_ssize_t count = PyTuple_Size(answer);
    if (count < 1 || count > HANDLES_MAX) {
        tsi_py_raise(TESS_EINVAL, "an expansion has too many inputs");
        return NULL;
    }
    for (Py_ssize_t i = 0; i < count; i++) {
        if (!tsi_py_bare_handle(PyTuple_GetItem(answer, i), &handles[i])) {
            return NULL;
        }
        arrays[i] = handles[i]->array;
    }
    struct tsi_py_session *inner = handles[0]->home;
    tsi_py_lock(inner);
    tess_array *copy = tsi_py_copy_with(home->session, arrays[0], arrays + 1, (int)count / 2);
    PyThread_release_lock(inner->lock);
    return copy;
}

// An exception stays set, and the compute raises it.
tess_status
tsi_py_expand(void *user, tess_array *result, tess_array **expression)
{
    static PyMethodDef asking = {"call_parts", call_parts, METH_O, NULL};
    static PyMethodDef status = {"cluster_status", cluster_status, METH_NOARGS, NULL};
    struct tsi_py_session *home = user;
    const PyGILState_STATE gil = PyGILState_Ensure();
    struct tsi_py_section section;
    tsi_py_section_begin(&section);
    tsi_py_count_call_back(1);
    PyObject *answer =
        tsi_py_call_back("tessera.array._translate.expansion", "expanded",
                         Py_BuildValue("NNN", tsi_py_wrap(home, result),
                                       tsi_py_section_function(&asking, (PyObject *)home),
                                       tsi_py_section_function(&status, (PyObject *)home)));
    const bool is_good =
        answer == Py_None || (answer != NULL && (*expression = instantiate(home, answer)) != NULL);
    Py_XDECREF(answer);
    tsi_py_count_call_back(-1);
    tsi_py_section_end(&section);
    PyGILState_Release(gil);
    return is_good ? TESS_OK : TESS_EINVAL;
}
