// SPDX-License-Identifier: Apache-2.0
//
// The retries of the operations of a compute (tessera._graph.retries). Threads share a session, so
// the number for a whole compute belongs to the thread that starts it. Annotated functions have
// their own numbers, by their tokens. Planning reads all of this without the GIL.

#include "engine/base/map.h"
#include "engine/base/reads.h"
#include "python/core/py.h"

// After Python.h, which has to be the first.
#include <pthread.h>
#include <stdatomic.h>

// A task that runs on this thread computes in another session, and must not inherit the number.
static thread_local const void *own_home;
static thread_local int own_retries;

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct tsi_map annotated; // token → retries
static atomic_bool retries_crashes;

// As in Dask, a chain of fused functions gets the largest of their annotations. Returns -1 if there
// is none. engine/base/reads.h describes the arguments.
static int
find_annotation(const tess_arguments *arguments)
{
    int most = -1;
    pthread_mutex_lock(&lock);
    for (size_t i = 0; i < arguments->integer_count; i += TSI_STAGE_WORDS) {
        const bool is_stage =
            i + 1 == arguments->integer_count || arguments->integers[i + 1] != TSI_STAGE_SELECTION;
        const uint64_t *found =
            is_stage ? tsi_map_get(&annotated, (uint64_t)arguments->integers[i]) : NULL;
        most = found != NULL && (int)*found > most ? (int)*found : most;
    }
    pthread_mutex_unlock(&lock);
    return most;
}

void
tsi_py_choose_attempts(void *user, const char *function, const tess_arguments *arguments,
                       tess_attempts *attempts)
{
    const bool is_python = function != NULL && tsi_function_is_python(function);
    const int own = is_python ? find_annotation(arguments) : -1;
    attempts->retries = own >= 0 ? own : user == own_home ? own_retries : 0;
    attempts->retries_crashes = retries_crashes;
}

static PyObject *
call_with_retries(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    int retries = 0;
    PyObject *function = NULL;
    PyObject *arguments = NULL;
    if (!PyArg_ParseTuple(args, "O&iOO!:call_with_retries", tsi_py_home, &home, &retries, &function,
                          &PyTuple_Type, &arguments)) {
        return NULL;
    }
    const void *outer_home = own_home;
    const int outer_retries = own_retries;
    own_home = home;
    own_retries = retries;
    PyObject *result = tsi_py_call_outside(function, arguments);
    own_home = outer_home;
    own_retries = outer_retries;
    return result;
}

static void
take_lock(void)
{
    pthread_mutex_lock(&lock);
}

static void
release_lock(void)
{
    pthread_mutex_unlock(&lock);
}

void
tsi_py_retries_init(void)
{
    (void)pthread_atfork(take_lock, release_lock, release_lock);
}

static PyObject *
annotate_retries(PyObject *, PyObject *args)
{
    unsigned long long token = 0;
    int retries = 0;
    bool has_memory = true;
    if (!PyArg_ParseTuple(args, "Ki:annotate_retries", &token, &retries)) {
        return NULL;
    }
    pthread_mutex_lock(&lock);
    if (retries >= 0) {
        has_memory = tsi_map_put(&annotated, token, (uint64_t)retries);
    } else {
        tsi_map_remove(&annotated, token);
    }
    pthread_mutex_unlock(&lock);
    return has_memory ? Py_NewRef(Py_None) : PyErr_NoMemory();
}

static PyObject *
retry_crashes(PyObject *, PyObject *value)
{
    retries_crashes = value == Py_True;
    Py_RETURN_NONE;
}

PyMethodDef tsi_py_retries_methods[] = {
    {"annotate_retries", annotate_retries, METH_VARARGS,
     "annotate_retries(token, retries, /)\n--\n\n"
     "Sets the retries of a function on chunks. A negative number removes them."},
    {"call_with_retries", call_with_retries, METH_VARARGS,
     "call_with_retries(session, retries, function, args, /)\n--\n\n"
     "Calls `function`. The computes that it starts in the session on this thread get `retries`."},
    {"retry_crashes", retry_crashes, METH_O,
     "retry_crashes(value, /)\n--\n\n"
     "Sets whether a task runs again after its function has crashed a worker."},
    {NULL, NULL, 0, NULL},
};
