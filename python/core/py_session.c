// SPDX-License-Identifier: Apache-2.0
//
// Sessions and their locks.

#include "python/core/py_calls.h"
#include "python/core/py_interrupt.h"

// After Python.h, which has to be the first.
#include <poll.h>

PyTypeObject *tsi_py_session_type;

static int generation; // counts the processes from the first to this one

static bool
is_foreign(const struct tsi_py_session *home)
{
    return home->is_foreign || home->generation != generation;
}

void
tsi_py_lock(struct tsi_py_session *home)
{
    if (home->generation != generation) {
        // A thread that had the lock is not in this process. What stands in the session may be read
        // here, no more.
        home->generation = generation;
        home->is_foreign = true;
        home->lock = PyThread_allocate_lock();
    }
    if (PyThread_acquire_lock(home->lock, NOWAIT_LOCK) == PY_LOCK_ACQUIRED) {
        return;
    }
    Py_BEGIN_ALLOW_THREADS PyThread_acquire_lock(home->lock, WAIT_LOCK);
    Py_END_ALLOW_THREADS
}

bool
tsi_py_is_usable(const struct tsi_py_session *home)
{
    return home->session != NULL && !is_foreign(home);
}

static void
free_left(struct tsi_py_session *home)
{
    for (size_t i = 0; i < home->left_count; i++) {
        tess_array_free(home->left[i]);
    }
    home->left_count = 0;
}

bool
tsi_py_enter(struct tsi_py_session *home)
{
    if (!tsi_py_may_wait_for(home)) {
        return false;
    }
    const char *site = tsi_py_site();
    tsi_py_lock(home);
    if (!tsi_py_is_usable(home)) {
        PyThread_release_lock(home->lock);
        tsi_py_raise(TESS_ECLOSED, "the session is closed");
        return false;
    }
    free_left(home);
    (void)tsi_py_apply_passes(home); // the names were checked when they were set
    tess_site_enter(site);
    Py_INCREF((PyObject *)home);
    return true;
}

void
tsi_py_leave(struct tsi_py_session *home)
{
    tess_site_leave(NULL);
    free_left(home);
    PyThread_release_lock(home->lock);
    Py_DECREF((PyObject *)home);
    tsi_py_give_back();
    tsi_py_calls_resume();
}

void
tsi_py_free_array(struct tsi_py_session *home, tess_array *array)
{
    if (array == NULL || !tsi_py_is_usable(home)) {
        return; // it went with its session
    }
    if (PyThread_acquire_lock(home->lock, NOWAIT_LOCK) == PY_LOCK_ACQUIRED) {
        tess_array_free(array);
        PyThread_release_lock(home->lock);
        tsi_py_give_back();
        return;
    }
    // Without memory for the list it stays until the session is closed.
    tess_array **more = PyMem_Realloc(home->left, (home->left_count + 1) * sizeof(tess_array *));
    if (more != NULL) {
        home->left = more;
        home->left[home->left_count++] = array;
    }
}

static PyObject *
session_new(PyTypeObject *type, PyObject *args, PyObject *keywords)
{
    static char *names[] = {
        "where",          "threads",         "memory_limit", "seed",        "timeout_ms",
        "awaits_workers", "spill_directory", "spill_limit",  "remote_data", NULL};
    const char *where = NULL;
    long long timeout_ms = 0;
    int awaits_workers = 0;
    long long spill_limit = 0;
    int remote_data = 0;
    unsigned long long memory_limit = 0;
    unsigned long long seed = TESS_SEED_DEFAULT;
    tess_session_options options = TESS_SESSION_OPTIONS_INIT;
    if (!PyArg_ParseTupleAndKeywords(args, keywords, "|ziKKLpzLi:Session", names, &where,
                                     &options.threads, &memory_limit, &seed, &timeout_ms,
                                     &awaits_workers, &options.spill_directory, &spill_limit,
                                     &remote_data)) {
        return NULL;
    }
    options.memory_limit_bytes = memory_limit;
    options.spill_limit_bytes = spill_limit;
    options.remote_data = remote_data;
    options.seed = seed;
    options.connect_timeout_ms = timeout_ms;
    options.worker_timeout_ms = awaits_workers != 0 ? -1 : timeout_ms;
    struct tsi_py_session *home = (struct tsi_py_session *)PyType_GenericAlloc(type, 0);
    if (home == NULL || (home->lock = PyThread_allocate_lock()) == NULL ||
        (home->pause = PyThread_allocate_lock()) == NULL) {
        Py_XDECREF((PyObject *)home);
        return PyErr_NoMemory();
    }
    PyThread_acquire_lock(home->pause, NOWAIT_LOCK);
    home->generation = generation;
    home->is_inner = tsi_py_call_back_depth() > 0;
    Py_BEGIN_ALLOW_THREADS home->session = tess_session_open_with(where, &options);
    Py_END_ALLOW_THREADS const tess_status status = tess_session_status(home->session);
    if (status != TESS_OK) {
        tsi_py_raise(status, tess_session_error(home->session));
        Py_DECREF((PyObject *)home);
        return NULL;
    }
    tess_session_watch(home->session, tsi_py_watch, NULL);
    tess_session_on_wait(home->session, tsi_py_on_wait, home);
    tess_session_ship(home->session, tsi_py_pack, home);
    tess_session_attempts(home->session, tsi_py_choose_attempts, home);
    tess_session_expand(home->session, tsi_py_expand, home);
    return (PyObject *)home;
}

// A parent's session is left to the parent.
static void
close_session(struct tsi_py_session *home)
{
    tess_session *session = home->session;
    const bool is_ours = tsi_py_is_usable(home);
    home->session = NULL;
    home->left_count = 0;
    if (is_ours && !tsi_py_interrupt_has_frozen()) {
        Py_BEGIN_ALLOW_THREADS tess_session_close(session);
        Py_END_ALLOW_THREADS
    }
}

static void
lock_after_persists(struct tsi_py_session *home)
{
    tsi_py_lock(home);
    while (home->persists > 0 && tsi_py_is_usable(home)) {
        PyThread_release_lock(home->lock);
        PyThreadState *state = PyEval_SaveThread();
        poll(NULL, 0, 1);
        PyEval_RestoreThread(state);
        tsi_py_lock(home);
    }
}

static PyObject *
session_close(PyObject *self, PyObject *)
{
    struct tsi_py_session *home = (struct tsi_py_session *)self;
    struct tsi_py_section section;
    tsi_py_section_begin(&section);
    tsi_py_evacuate(home);
    lock_after_persists(home);
    close_session(home);
    PyThread_release_lock(home->lock);
    tsi_py_section_end(&section);
    tsi_py_give_back();
    Py_RETURN_NONE;
}

static void
session_dealloc(PyObject *self)
{
    struct tsi_py_session *home = (struct tsi_py_session *)self;
    PyTypeObject *type = Py_TYPE(self);
    close_session(home);
    PyMem_Free(home->left);
    if (home->lock != NULL) {
        PyThread_free_lock(home->lock);
    }
    if (home->pause != NULL) {
        PyThread_free_lock(home->pause);
    }
    PyObject_Free(self);
    Py_DECREF((PyObject *)type);
    tsi_py_give_back();
}

static PyObject *
session_closed(PyObject *self, void *)
{
    struct tsi_py_section section;
    tsi_py_section_begin(&section);
    const bool is_closed = ((struct tsi_py_session *)self)->session == NULL;
    tsi_py_section_end(&section);
    return PyBool_FromLong(is_closed);
}

static PyObject *
session_has_thread(PyObject *self, PyObject *)
{
    const struct tsi_py_session *home = (struct tsi_py_session *)self;
    struct tsi_py_section section;
    tsi_py_section_begin(&section);
    const bool has = tsi_py_is_usable(home) && tess_session_has_thread(home->session) != 0;
    tsi_py_section_end(&section);
    return PyBool_FromLong(has);
}

static PyObject *
session_spare_bytes(PyObject *self, PyObject *)
{
    const struct tsi_py_session *home = (struct tsi_py_session *)self;
    struct tsi_py_section section;
    tsi_py_section_begin(&section);
    const int64_t bytes = tess_session_spare_bytes(tsi_py_is_usable(home) ? home->session : NULL);
    tsi_py_section_end(&section);
    return PyLong_FromLongLong(bytes);
}

static PyMethodDef methods[] = {
    {"spare_bytes", session_spare_bytes, METH_NOARGS,
     "spare_bytes()\n--\n\nWhat a compute may hold beside the chunks, within the memory limit."},
    {"has_thread", session_has_thread, METH_NOARGS,
     "has_thread()\n--\n\nWhether this thread is one that runs the session's tasks."},
    {"close", session_close, METH_NOARGS, "close()\n--\n\nFrees the session and all its arrays."},
    {NULL, NULL, 0, NULL},
};

static PyGetSetDef properties[] = {
    {"closed", session_closed, NULL, "Whether close() was called.", NULL},
    {NULL, NULL, NULL, NULL, NULL},
};

static PyType_Slot slots[] = {
    {Py_tp_new, session_new},
    {Py_tp_dealloc, session_dealloc},
    {Py_tp_methods, methods},
    {Py_tp_getset, properties},
    {Py_tp_doc, "Session(where=None, threads=0, memory_limit=0, seed=0, timeout_ms=0, "
                "awaits_workers=False)\n--\n\n"
                "Where arrays live and who computes them."},
    {0, NULL},
};

static PyType_Spec spec = {
    .name = "tessera._core.Session",
    .basicsize = sizeof(struct tsi_py_session),
    .flags = Py_TPFLAGS_DEFAULT,
    .slots = slots,
};

int
tsi_py_session_init(PyObject *module)
{
    tsi_py_session_type = (PyTypeObject *)PyType_FromSpec(&spec);
    return tsi_py_session_type != NULL ? PyModule_AddType(module, tsi_py_session_type) : -1;
}

static PyObject *
forked(PyObject *, PyObject *)
{
    generation++;
    Py_RETURN_NONE;
}

static PyObject *
is_called_back(PyObject *, PyObject *)
{
    return PyBool_FromLong(tsi_py_is_called_back());
}

static PyObject *
call_back_depth(PyObject *, PyObject *)
{
    return PyLong_FromLong(tsi_py_call_back_depth());
}

PyMethodDef tsi_py_session_methods[] = {
    {"call_back_depth", call_back_depth, METH_NOARGS,
     "call_back_depth()\n--\n\nHow many calls for the library are nested on this thread."},
    {"is_called_back", is_called_back, METH_NOARGS,
     "is_called_back()\n--\n\nWhether this thread works for a task of the library."},
    {"forked", forked, METH_NOARGS, "forked()\n--\n\nTells that this process is a new child."},
    {NULL, NULL, 0, NULL},
};
