// SPDX-License-Identifier: Apache-2.0
//
// Running expressions. The GIL is free while anything waits, and so is the session after a short
// while, so that other threads of Python may build expressions meanwhile. Ctrl-C cancels.

#include <poll.h>

#include "python/core/py_calls.h"

// How long a compute is waited for in the library, which is quicker than by a descriptor, and how
// often a longer one looks for signals and tells its progress.
enum { SHORT_MS = 2, TURN_MS = 100 };

// The arrays of one compute and the memory that their results go to.
struct job {
    struct tsi_py_session *home;
    int count;
    struct tsi_py_array **handles;
    tess_array **arrays;
    void **outs;
    size_t *bytes;
    tess_sink **sinks;
    Py_buffer *views;
    PyObject *progress; // called with (done, total, seconds), or None
    tess_progress last; // how far it had come when it ended
};

static void
fini_job(struct job *job)
{
    for (int i = 0; i < job->count; i++) {
        PyBuffer_Release(&job->views[i]);
    }
    PyMem_Free(job->handles);
    PyMem_Free(job->arrays);
    PyMem_Free(job->outs);
    PyMem_Free(job->bytes);
    PyMem_Free(job->sinks);
    PyMem_Free(job->views);
}

static bool
add_to_job(struct job *job, PyObject *array, PyObject *out)
{
    const int i = job->count;
    job->sinks[i] =
        PyCapsule_IsValid(out, TSI_PY_SINK) ? PyCapsule_GetPointer(out, TSI_PY_SINK) : NULL;
    if (!tsi_py_any_handle(array, &job->handles[i]) ||
        (job->sinks[i] == NULL && PyObject_GetBuffer(out, &job->views[i], PyBUF_WRITABLE) < 0)) {
        return false;
    }
    job->outs[i] = job->views[i].buf;
    job->bytes[i] = (size_t)job->views[i].len;
    job->count++;
    return true;
}

static bool
init_job(struct job *job, PyObject *arrays, PyObject *outs)
{
    const size_t count = (size_t)PyTuple_Size(arrays);
    if (count == 0 || PyTuple_Size(outs) != PyTuple_Size(arrays)) {
        PyErr_SetString(PyExc_ValueError, "compute: there must be an output for each array");
        return false;
    }
    job->handles = PyMem_Calloc(count, sizeof(struct tsi_py_array *));
    job->arrays = PyMem_Calloc(count, sizeof(tess_array *));
    job->outs = PyMem_Calloc(count, sizeof(void *));
    job->bytes = PyMem_Calloc(count, sizeof(size_t));
    job->sinks = PyMem_Calloc(count, sizeof(tess_sink *));
    job->views = PyMem_Calloc(count, sizeof(Py_buffer));
    if (job->handles == NULL || job->arrays == NULL || job->outs == NULL || job->bytes == NULL ||
        job->sinks == NULL || job->views == NULL) {
        PyErr_NoMemory();
        return false;
    }
    for (size_t i = 0; i < count; i++) {
        if (!add_to_job(job, PyTuple_GetItem(arrays, (Py_ssize_t)i),
                        PyTuple_GetItem(outs, (Py_ssize_t)i))) {
            return false;
        }
    }
    return true;
}

static bool
tell_progress(PyObject *progress, tess_progress now)
{
    if (progress == Py_None) {
        return true;
    }
    PyObject *args =
        Py_BuildValue("KKd", (unsigned long long)now.tasks_done,
                      (unsigned long long)now.tasks_total, (double)now.elapsed_ns / 1e9);
    PyObject *result = args != NULL ? tsi_py_call_outside(progress, args) : NULL;
    Py_XDECREF(args);
    Py_XDECREF(result);
    return result != NULL;
}

// Waits without the session until the future has ended; false with an exception set if a signal or
// the progress raised one.
static bool
wait_long(struct tsi_py_session *home, PyObject *progress, tess_future *future)
{
    struct pollfd ended = {.fd = tess_future_fd(future), .events = POLLIN};
    bool goes_on = true;
    PyThread_release_lock(home->lock);
    tsi_py_calls_pause();
    while (goes_on && ended.revents == 0) {
        Py_BEGIN_ALLOW_THREADS poll(&ended, 1, TURN_MS);
        Py_END_ALLOW_THREADS goes_on = PyErr_CheckSignals() == 0;
        if (goes_on && ended.revents == 0) {
            goes_on = tell_progress(progress, tess_future_progress(future));
        }
    }
    tsi_py_lock(home);
    return goes_on;
}

// Runs the job, whose session is locked; false with an exception set if it was interrupted.
static bool
run(struct job *job, tess_status *status)
{
    tess_future *future = NULL;
    Py_BEGIN_ALLOW_THREADS future =
        (tess_submit_into)(job->arrays, job->outs, job->bytes, job->sinks, job->count);
    *status = (tess_future_wait)(future, SHORT_MS);
    Py_END_ALLOW_THREADS const bool ended =
        *status != TESS_RUNNING || wait_long(job->home, job->progress, future);
    if (ended && *status == TESS_RUNNING) {
        *status = tess_future_poll(future);
    }
    job->last = tess_future_progress(future);
    Py_BEGIN_ALLOW_THREADS tess_future_free(future);
    Py_END_ALLOW_THREADS return ended;
}

static PyObject *
compute_job(struct job *job)
{
    char text[TSI_PY_TEXT_MAX] = "";
    tess_status status = TESS_OK;
    if (!tsi_py_join_in(job->home, job->handles, job->count)) {
        return NULL;
    }
    for (int i = 0; i < job->count; i++) {
        job->arrays[i] = tsi_py_joined(job->handles[i]);
    }
    const bool ended = run(job, &status);
    if (status != TESS_OK) {
        snprintf(text, sizeof text, "%s", tess_session_error(job->home->session));
    }
    tsi_py_leave(job->home);
    if (ended && status != TESS_OK) {
        return tsi_py_raise(status, text);
    }
    return ended && tell_progress(job->progress, job->last) ? Py_NewRef(Py_None) : NULL;
}

static PyObject *
compute(PyObject *, PyObject *args)
{
    struct job job = {.progress = Py_None};
    PyObject *arrays = NULL;
    PyObject *outs = NULL;
    if (!PyArg_ParseTuple(args, "O&O!O!O:compute", tsi_py_home, &job.home, &PyTuple_Type, &arrays,
                          &PyTuple_Type, &outs, &job.progress)) {
        return NULL;
    }
    PyObject *result = init_job(&job, arrays, outs) ? compute_job(&job) : NULL;
    fini_job(&job);
    return result;
}

// A tuple of handles that take the arrays over, each encoded like its model.
static PyObject *
wrap_all(struct tsi_py_session *home, tess_array *const *arrays, struct tsi_py_array *const *models,
         int count)
{
    PyObject *tuple = PyTuple_New(count);
    for (int i = 0; i < count; i++) {
        if (tuple == NULL) {
            tsi_py_free_array(home, arrays[i]);
            continue;
        }
        PyObject *handle = tsi_py_encode_like(tsi_py_wrap(home, arrays[i]), models[i]);
        if (handle == NULL || PyTuple_SetItem(tuple, i, handle) < 0) {
            Py_CLEAR(tuple);
        }
    }
    return tuple;
}

struct persisting {
    struct tsi_py_session *home;
    PyObject *progress;
    PyThreadState *thread; // which has given the GIL away
};

// For tess_persisted_with(). Leaves the exception of a signal or of the progress set.
static int
wait_for_persist(void *user, tess_future *future)
{
    struct persisting *persisting = user;
    if ((tess_future_wait)(future, SHORT_MS) != TESS_RUNNING) {
        return 1;
    }
    PyEval_RestoreThread(persisting->thread);
    persisting->home->persists++;
    const bool goes_on = wait_long(persisting->home, persisting->progress, future);
    persisting->home->persists--;
    (void)tsi_py_apply_passes(persisting->home); // another thread may have set its own
    persisting->thread = PyEval_SaveThread();
    return goes_on;
}

// `arrays` has room for twice `count`.
static PyObject *
persist_handles(struct tsi_py_session *home, struct tsi_py_array *const *handles,
                tess_array **arrays, int count, PyObject *progress)
{
    char text[TSI_PY_TEXT_MAX];
    if (!tsi_py_join_in(home, handles, count)) {
        return NULL;
    }
    for (int i = 0; i < count; i++) {
        arrays[i] = tsi_py_joined(handles[i]);
    }
    struct persisting persisting = {home, progress, PyEval_SaveThread()};
    const tess_status status =
        tess_persisted_with(arrays, arrays + count, count, wait_for_persist, &persisting);
    PyEval_RestoreThread(persisting.thread);
    const tess_report report = tess_session_report(home->session);
    if (status != TESS_OK) {
        snprintf(text, sizeof text, "%s", tess_session_error(home->session));
    }
    tsi_py_leave(home);
    if (status != TESS_OK) {
        return tsi_py_raise(status, text);
    }
    const tess_progress last = {report.tasks, report.tasks, report.elapsed_ns, report.workers};
    if (PyErr_Occurred() == NULL && tell_progress(progress, last)) {
        return wrap_all(home, arrays + count, handles, count);
    }
    for (int i = 0; i < count; i++) {
        tsi_py_free_array(home, arrays[count + i]);
    }
    return NULL;
}

static PyObject *
persist(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    PyObject *tuple = NULL;
    PyObject *progress = NULL;
    if (!PyArg_ParseTuple(args, "O&O!O:persist", tsi_py_home, &home, &PyTuple_Type, &tuple,
                          &progress)) {
        return NULL;
    }
    const int count = (int)PyTuple_Size(tuple);
    if (count == 0) {
        return PyTuple_New(0);
    }
    struct tsi_py_array **handles = PyMem_Calloc((size_t)count, sizeof(struct tsi_py_array *));
    tess_array **arrays = PyMem_Calloc(2 * (size_t)count, sizeof(tess_array *));
    bool is_ready = handles != NULL && arrays != NULL;
    if (!is_ready) {
        PyErr_NoMemory();
    }
    for (int i = 0; i < count && is_ready; i++) {
        is_ready = tsi_py_any_handle(PyTuple_GetItem(tuple, i), &handles[i]) != 0;
    }
    PyObject *result = is_ready ? persist_handles(home, handles, arrays, count, progress) : NULL;
    PyMem_Free(handles);
    PyMem_Free(arrays);
    return result;
}

static PyObject *
begin_dry_run(PyObject *, PyObject *)
{
    tess_dry_run_begin();
    Py_RETURN_NONE;
}

static PyObject *
end_dry_run(PyObject *, PyObject *)
{
    return PyBool_FromLong(tess_dry_run_end());
}

PyMethodDef tsi_py_compute_methods[] = {
    {"begin_dry_run", begin_dry_run, METH_NOARGS,
     "begin_dry_run()\n--\n\nMakes the computes of this thread fail."},
    {"end_dry_run", end_dry_run, METH_NOARGS,
     "end_dry_run()\n--\n\nAllows computes again, and returns whether one was refused."},
    {"compute", compute, METH_VARARGS,
     "compute(session, arrays, outs, progress, /)\n--\n\n"
     "Computes the arrays at once, each into the memory of its output."},
    {"persist", persist, METH_VARARGS,
     "persist(session, arrays, progress, /)\n--\n\n"
     "Computes the arrays at once, and returns a tuple of new arrays that keep their chunks."},
    {NULL, NULL, 0, NULL},
};
