// SPDX-License-Identifier: Apache-2.0
//
// Arrays that change their session. Each is in one, but users do not see that: operands of
// different sessions, and those of a session that is closed or was a parent process's, are brought
// to the current one, where the C library makes the same expression again. An inner
// session only gets a copy, since the original may be in use elsewhere (py_nested.c).

#include "python/core/py.h"

PyObject *tsi_py_current; // calls back for the current session

static thread_local const struct tsi_py_session *last_joined;

const struct tsi_py_array *
tsi_py_find_in(const struct tsi_py_array *handle, const struct tsi_py_session *home)
{
    while (handle != NULL && handle->home != home) {
        handle = handle->twin;
    }
    return handle;
}

tess_array *
tsi_py_joined(const struct tsi_py_array *handle)
{
    const struct tsi_py_array *found =
        handle->twin != NULL ? tsi_py_find_in(handle, last_joined) : NULL;
    return found != NULL ? found->array : handle->array;
}

static void
link_to(struct tsi_py_array *handle, struct tsi_py_session *home)
{
    handle->home = (struct tsi_py_session *)Py_NewRef((PyObject *)home);
    handle->previous = NULL;
    handle->next = home->arrays;
    if (handle->next != NULL) {
        handle->next->previous = handle;
    }
    home->arrays = handle;
}

void
tsi_py_attach(struct tsi_py_array *handle, struct tsi_py_session *home, tess_array *array)
{
    link_to(handle, home);
    handle->array = array;
}

struct tsi_py_session *
tsi_py_detach(struct tsi_py_array *handle)
{
    struct tsi_py_session *home = handle->home;
    if (handle->previous != NULL) {
        handle->previous->next = handle->next;
    } else {
        home->arrays = handle->next;
    }
    if (handle->next != NULL) {
        handle->next->previous = handle->previous;
    }
    handle->home = NULL;
    handle->array = NULL;
    return home;
}

// Locks two sessions, always in the same order, so that no two threads wait for each other.
static void
lock_both(struct tsi_py_session *one, struct tsi_py_session *other)
{
    tsi_py_lock(one < other ? one : other);
    tsi_py_lock(one < other ? other : one);
}

// Makes the expression of `handle` in `home` instead of where it is.
static bool
move(struct tsi_py_array *handle, struct tsi_py_session *home)
{
    char text[TSI_PY_TEXT_MAX] = "the session is closed";
    tess_status status = TESS_ECLOSED;
    struct tsi_py_session *source = (struct tsi_py_session *)Py_NewRef((PyObject *)handle->home);
    lock_both(source, home);
    // Another thread may have moved it while this one waited.
    const bool is_there = handle->home == source;
    if (is_there && source->session != NULL && home->session != NULL) {
        // Reading a persisted array waits for threads that may be in a Python function.
        PyThreadState *thread = PyEval_SaveThread();
        tess_array *copy = tsi_py_copy_to(home->session, handle->array);
        PyEval_RestoreThread(thread);
        status = tess_array_status(copy);
        snprintf(text, sizeof text, "%s", tess_array_error(copy));
        if (status == TESS_OK) {
            tess_array *old = handle->array;
            Py_DECREF((PyObject *)tsi_py_detach(handle)); // `source` holds it
            tsi_py_attach(handle, home, copy);
            handle->key = handle->is_pending ? handle->key : (int64_t)tess_array_id(copy);
            tsi_py_free_array(source, old);
        }
    }
    PyThread_release_lock(home->lock);
    PyThread_release_lock(source->lock);
    Py_DECREF((PyObject *)source);
    if (is_there && status != TESS_OK) {
        tsi_py_raise(status, text);
    }
    return !is_there || status == TESS_OK;
}

struct tsi_py_session *
tsi_py_current_session(void)
{
    if (tsi_py_current == NULL) {
        PyErr_SetString(PyExc_RuntimeError, "import tessera.array before you create an array");
        return NULL;
    }
    PyObject *session = PyObject_CallNoArgs(tsi_py_current);
    if (session != NULL && Py_TYPE(session) != tsi_py_session_type) {
        PyErr_SetString(PyExc_TypeError, "the current session is none");
        Py_CLEAR(session);
    }
    return (struct tsi_py_session *)session;
}

// A new reference to the session that all arrays are in, or else to the current one. A function on
// chunks uses no other than its own.
static struct tsi_py_session *
choose(struct tsi_py_array *const *arrays, int count)
{
    struct tsi_py_session *home = tsi_py_is_called_back() ? NULL : arrays[0]->home;
    for (int i = 1; i < count && home != NULL; i++) {
        home = arrays[i]->home == home ? home : NULL;
    }
    return home != NULL && tsi_py_is_usable(home)
               ? (struct tsi_py_session *)Py_NewRef((PyObject *)home)
               : tsi_py_current_session();
}

static bool
are_in(struct tsi_py_array *const *arrays, int count, const struct tsi_py_session *home)
{
    for (int i = 0; i < count; i++) {
        if (tsi_py_find_in(arrays[i], home) == NULL) {
            return false;
        }
    }
    return true;
}

static bool
bring(struct tsi_py_array *handle, struct tsi_py_session *home)
{
    if (tsi_py_find_in(handle, home) != NULL) {
        return true;
    }
    const bool is_shared = home->is_inner && tsi_py_is_usable(handle->home);
    return is_shared ? tsi_py_make_twin(handle, home) : move(handle, home);
}

bool
tsi_py_join_in(struct tsi_py_session *home, struct tsi_py_array *const *arrays, int count)
{
    while (tsi_py_enter(home)) {
        if (are_in(arrays, count, home)) {
            last_joined = home;
            return true;
        }
        tsi_py_leave(home);
        for (int i = 0; i < count; i++) {
            if (!bring(arrays[i], home)) {
                return false;
            }
        }
    }
    return false;
}

struct tsi_py_session *
tsi_py_join_unsettled(struct tsi_py_array *const *arrays, int count)
{
    struct tsi_py_session *home = choose(arrays, count);
    const bool joined = home != NULL && tsi_py_join_in(home, arrays, count);
    // Whoever entered a session holds it.
    Py_XDECREF((PyObject *)home);
    return joined ? home : NULL;
}

struct tsi_py_session *
tsi_py_join(struct tsi_py_array *const *arrays, int count)
{
    for (int i = 0; i < count; i++) {
        if (!tsi_py_settle((PyObject *)arrays[i])) {
            return NULL;
        }
    }
    return tsi_py_join_unsettled(arrays, count);
}

// The arrays of a session, in a list that keeps them.
static PyObject *
list_arrays(const struct tsi_py_session *home)
{
    PyObject *list = PyList_New(0);
    for (struct tsi_py_array *handle = home->arrays; handle != NULL && list != NULL;
         handle = handle->next) {
        if (!tsi_py_try_reference((PyObject *)handle)) {
            continue;
        }
        const int status = PyList_Append(list, (PyObject *)handle);
        Py_DECREF((PyObject *)handle);
        if (status < 0) {
            Py_DECREF(list);
            return NULL;
        }
    }
    return list;
}

void
tsi_py_evacuate(struct tsi_py_session *home)
{
    if (home->arrays == NULL) {
        return;
    }
    struct tsi_py_session *refuge = tsi_py_current_session();
    PyObject *list = refuge != NULL && refuge != home ? list_arrays(home) : NULL;
    const Py_ssize_t count = list != NULL ? PyList_Size(list) : 0;
    for (Py_ssize_t i = 0; i < count; i++) {
        struct tsi_py_array *handle = (struct tsi_py_array *)PyList_GetItem(list, i);
        if (handle->home == home) {
            move(handle, refuge);
        }
        PyErr_Clear();
    }
    Py_XDECREF(list);
    Py_XDECREF((PyObject *)refuge);
    PyErr_Clear();
}
