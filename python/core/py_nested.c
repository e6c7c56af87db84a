// SPDX-License-Identifier: Apache-2.0
//
// Arrays that a function on chunks uses although they were made outside it.
//
// The function computes in an inner session of its own, since the threads of the outer one may all
// be waiting for it. The handle gets a *twin* there: a copy of its expression, which is made once
// for each inner session and lasts as long as the handle. Persisted arrays are not copied, but
// replaced by sources that read their chunks (tessera/array/_functions/outer.py).
//
// The thread that has the lock of the outer session may be waiting for the function too. Meanwhile
// it leaves the lock `pause` free, by which one thread at a time can *visit* the session. A visitor
// never blocks on either lock, and has none while it waits, so visitors cannot deadlock.

#include <time.h>

#include "engine/base/vec.h"
#include "python/core/py_calls.h"

// The pause that this thread has taken. Its own waits in that session must not end or begin one.
static thread_local PyThread_type_lock taken_pause;

void
tsi_py_pause(const struct tsi_py_session *home, bool is_paused)
{
    if (home->pause == taken_pause) {
        return;
    }
    if (is_paused) {
        PyThread_release_lock(home->pause);
    } else {
        PyThread_acquire_lock(home->pause, WAIT_LOCK);
    }
}

// Any operation may wait for the state of a long loop, so the thread may still have the GIL here.
void
tsi_py_on_wait(void *user, int is_waiting)
{
    struct tsi_py_session *home = user;
    if (home->pause == taken_pause) {
        return;
    }
    if (is_waiting != 0) {
        tsi_py_calls_pause();
        home->waiter_gil = PyGILState_Ensure();
        home->waiter = PyEval_SaveThread();
    }
    tsi_py_pause(home, is_waiting != 0);
    if (is_waiting == 0) {
        PyEval_RestoreThread(home->waiter);
        PyGILState_Release(home->waiter_gil);
    }
}

static bool
try_lock(PyThread_type_lock lock)
{
    return PyThread_acquire_lock(lock, NOWAIT_LOCK) == PY_LOCK_ACQUIRED;
}

// Visits `outer`, and also locks `inner` unless that is NULL.
static PyThread_type_lock
visit_from(struct tsi_py_session *outer, struct tsi_py_session *inner)
{
    static const struct timespec turn = {.tv_nsec = 100000};
    while (tsi_py_is_usable(outer) && (inner == NULL || tsi_py_is_usable(inner))) {
        if (inner == NULL || try_lock(inner->lock)) {
            if (try_lock(outer->lock)) {
                return outer->lock;
            }
            if (try_lock(outer->pause)) {
                taken_pause = outer->pause;
                return outer->pause;
            }
            if (inner != NULL) {
                PyThread_release_lock(inner->lock);
            }
        }
        PyThreadState *state = PyEval_SaveThread();
        nanosleep(&turn, NULL);
        PyEval_RestoreThread(state);
    }
    tsi_py_raise(TESS_ECLOSED, "the session is closed");
    return NULL;
}

PyThread_type_lock
tsi_py_visit(struct tsi_py_session *home)
{
    return visit_from(home, NULL);
}

void
tsi_py_end_visit(PyThread_type_lock lock)
{
    taken_pause = lock == taken_pause ? NULL : taken_pause;
    PyThread_release_lock(lock);
}

// One attempt to give a handle a twin.
struct copying {
    struct tsi_py_array *handle;
    struct tsi_py_session *outer;
    struct tsi_py_session *inner;
    tess_array *original;
    TSI_VEC(tess_array *) pairs; // each persisted array, and its stand-in
    bool has_failed;
};

static bool
is_unchanged(const struct copying *copying)
{
    return copying->handle->home == copying->outer && copying->handle->array == copying->original;
}

// Without memory for the list, an array stays until its session is closed.
static void
add_persisted(void *context, tess_array *persisted)
{
    struct copying *copying = context;
    copying->has_failed = copying->has_failed || !tsi_vec_reserve(&copying->pairs, 2);
    if (!copying->has_failed) {
        copying->pairs.items[copying->pairs.count++] = persisted;
        copying->pairs.items[copying->pairs.count++] = NULL;
    }
}

static bool
find_persisted(struct copying *copying)
{
    PyThread_type_lock visit = tsi_py_visit(copying->outer);
    if (visit == NULL) {
        return false;
    }
    const tess_status status = is_unchanged(copying)
                                   ? tess_visit_persisted(copying->original, add_persisted, copying)
                                   : TESS_OK;
    tsi_py_end_visit(visit);
    return (status == TESS_OK && !copying->has_failed) || PyErr_NoMemory() != NULL;
}

// Takes over the persisted arrays. Returns a list of handles that keeps all arrays of the pairs.
static PyObject *
make_stand_ins(struct copying *copying, bool is_good)
{
    PyObject *list = is_good ? PyList_New(0) : NULL;
    for (size_t i = 0; i < copying->pairs.count; i += 2) {
        tess_array **pair = &copying->pairs.items[i];
        if (list == NULL) {
            tsi_py_free_array(copying->outer, pair[0]);
            continue;
        }
        struct tsi_py_array *stand_in = NULL;
        PyObject *args = Py_BuildValue("NOO", tsi_py_wrap(copying->outer, pair[0]), copying->outer,
                                       copying->inner);
        PyObject *made =
            tsi_py_call_back("tessera.array._functions.outer", "stand_in", Py_XNewRef(args));
        if (made == NULL || !tsi_py_handle(made, &stand_in) || PyList_Append(list, made) < 0 ||
            PyList_Append(list, args) < 0) {
            Py_CLEAR(list);
        } else {
            pair[1] = stand_in->array;
        }
        Py_XDECREF(made);
        Py_XDECREF(args);
    }
    return list;
}

static bool
add_twin(struct copying *copying)
{
    struct tsi_py_session *inner = copying->inner;
    PyThread_type_lock visit = visit_from(copying->outer, inner);
    if (visit == NULL) {
        return false;
    }
    if (!is_unchanged(copying)) {
        tsi_py_end_visit(visit);
        PyThread_release_lock(inner->lock);
        return true;
    }
    tess_array *copy = tsi_py_copy_with(inner->session, copying->original, copying->pairs.items,
                                        (int)(copying->pairs.count / 2));
    tsi_py_end_visit(visit);
    tess_site_enter(NULL); // tsi_py_made() undoes these two
    Py_INCREF((PyObject *)inner);
    struct tsi_py_array *twin = (struct tsi_py_array *)tsi_py_made(inner, copy);
    if (twin != NULL && is_unchanged(copying)) {
        twin->twin = copying->handle->twin;
        copying->handle->twin = twin;
    } else {
        Py_XDECREF((PyObject *)twin);
    }
    return twin != NULL;
}

bool
tsi_py_make_twin(struct tsi_py_array *handle, struct tsi_py_session *home)
{
    struct copying copying = {.handle = handle,
                              .outer = (struct tsi_py_session *)Py_NewRef((PyObject *)handle->home),
                              .inner = home,
                              .original = handle->array};
    PyObject *kept = make_stand_ins(&copying, find_persisted(&copying));
    const bool is_good = kept != NULL && add_twin(&copying);
    Py_XDECREF(kept);
    tsi_vec_fini(&copying.pairs);
    Py_DECREF((PyObject *)copying.outer);
    return is_good;
}

// Calls `function` with a view of a pinned chunk, which is invalid afterwards.
static PyObject *
show_chunk(tess_pinned_chunk *pinned, PyObject *function)
{
    PyObject *view = PyMemoryView_FromMemory((char *)(uintptr_t)pinned->data,
                                             (Py_ssize_t)pinned->bytes, PyBUF_READ);
    PyObject *result = view != NULL ? PyObject_CallFunctionObjArgs(function, view, NULL) : NULL;
    Py_XDECREF(view);
    tess_chunk_unpin(pinned);
    Py_XDECREF(result);
    return result != NULL ? Py_NewRef(Py_True) : NULL;
}

static PyObject *
read_chunk(PyObject *, PyObject *args)
{
    struct tsi_py_array *x = NULL;
    long long chunk = 0;
    PyObject *function = NULL;
    tess_pinned_chunk pinned = {0};
    PyThread_type_lock visit = NULL;
    if (!PyArg_ParseTuple(args, "O&LO:read_chunk", tsi_py_handle, &x, &chunk, &function) ||
        (visit = tsi_py_visit(x->home)) == NULL) {
        return NULL;
    }
    const tess_status status = tess_chunk_pin(x->array, chunk, &pinned);
    tsi_py_end_visit(visit);
    if (status == TESS_RUNNING) {
        Py_RETURN_FALSE;
    }
    return status == TESS_OK
               ? show_chunk(&pinned, function)
               : tsi_py_raise(status, "a function on chunks cannot read a chunk of a persisted "
                                      "array; persist the array again");
}

static PyObject *
fetch_persisted(PyObject *, PyObject *args)
{
    char text[TSI_PY_TEXT_MAX];
    struct tsi_py_array *x = NULL;
    Py_buffer out;
    if (!PyArg_ParseTuple(args, "O&w*:fetch_persisted", tsi_py_handle, &x, &out)) {
        return NULL;
    }
    PyThread_type_lock visit = tsi_py_visit(x->home);
    if (visit == NULL) {
        PyBuffer_Release(&out);
        return NULL;
    }
    tess_array *array = x->array;
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status = (tess_compute)(array, out.buf, (size_t)out.len);
    snprintf(text, sizeof text, "%s", tess_session_error(tess_array_session(array)));
    tsi_py_end_visit(visit);
    PyEval_RestoreThread(state);
    PyBuffer_Release(&out);
    return status == TESS_OK && PyErr_Occurred() == NULL ? Py_NewRef(Py_None)
                                                         : tsi_py_raise(status, text);
}

PyMethodDef tsi_py_nested_methods[] = {
    {"read_chunk", read_chunk, METH_VARARGS,
     "read_chunk(x, number, function, /)\n--\n\n"
     "Calls `function` with the memory of a chunk that is persisted in this process, which it must "
     "not keep. Returns False instead while the chunk is being read from disk."},
    {"fetch_persisted", fetch_persisted, METH_VARARGS,
     "fetch_persisted(x, out, /)\n--\n\n"
     "Copies an array that is persisted on a cluster to `out`, from any thread."},
    {NULL, NULL, 0, NULL},
};
