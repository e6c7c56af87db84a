// SPDX-License-Identifier: Apache-2.0
//
// Expressions as bytes and sources, for pickle (tessera/array/_classes/transport.py).

#include "python/core/py.h"

struct source {
    tess_array *array;
    PyObject *lender; // a reference, or NULL
};

// What the library hands over. No object of Python may be made while the session is locked.
struct written {
    void *words;
    size_t bytes;
    struct source *sources;
    Py_ssize_t count;
    Py_ssize_t capacity;
};

static void
put(void *context, const int64_t *words, size_t count)
{
    struct written *found = context;
    found->bytes = count * sizeof *words;
    found->words = PyMem_Malloc(found->bytes);
    // A record is much longer than this, so there is room for all sources.
    found->capacity = (Py_ssize_t)(found->bytes / (4 * sizeof *found->sources));
    found->sources = PyMem_Calloc((size_t)found->capacity, sizeof *found->sources);
    if (found->words != NULL) {
        memcpy(found->words, words, found->bytes);
    }
}

// Without memory for the list, a source stays until its session is closed.
static void
add_source(void *context, tess_array *source, void *user)
{
    struct written *found = context;
    if (found->sources != NULL && found->count < found->capacity) {
        found->sources[found->count++] =
            (struct source){source, user != NULL ? Py_NewRef(tsi_py_lender(user)) : NULL};
    }
}

// Takes over the sources, as a list of pairs of a handle and a lender or None.
static PyObject *
list_of(struct tsi_py_session *home, const struct written *found)
{
    PyObject *list = PyList_New(0);
    for (Py_ssize_t i = 0; i < found->count; i++) {
        const struct source *source = &found->sources[i];
        PyObject *lender = source->lender != NULL ? source->lender : Py_NewRef(Py_None);
        PyObject *pair = Py_BuildValue("NN", tsi_py_wrap(home, source->array), lender);
        if (list != NULL && (pair == NULL || PyList_Append(list, pair) < 0)) {
            Py_CLEAR(list);
        }
        Py_XDECREF(pair);
    }
    return list;
}

static PyObject *
write_expression(PyObject *, PyObject *handle)
{
    struct tsi_py_array *x = NULL;
    struct written found = {0};
    struct tsi_py_session *home = tsi_py_handle(handle, &x) ? tsi_py_join(&x, 1) : NULL;
    if (home == NULL) {
        return NULL;
    }
    const tess_status status = tess_expression_write(tsi_py_joined(x), put, add_source, &found);
    Py_INCREF((PyObject *)home);
    tsi_py_leave(home);
    PyObject *list = list_of(home, &found);
    const char *why = status == TESS_ELOST
                          ? "the array needs persisted values that stayed with another client or "
                            "session; build and persist it again"
                          : "the expression cannot be written";
    PyObject *both = status != TESS_OK ? tsi_py_raise(status, why)
                     : found.words == NULL || found.sources == NULL
                         ? PyErr_NoMemory()
                         : Py_BuildValue("y#O", found.words, (Py_ssize_t)found.bytes, list);
    Py_XDECREF(list);
    Py_DECREF((PyObject *)home);
    PyMem_Free(found.words);
    PyMem_Free(found.sources);
    return both;
}

PyMethodDef tsi_py_transport_methods[] = {
    {"write_expression", write_expression, METH_O,
     "write_expression(x, /)\n--\n\nThe words of an expression, and its sources with their "
     "lenders."},
    {NULL, NULL, 0, NULL},
};
