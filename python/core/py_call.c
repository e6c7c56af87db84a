// SPDX-License-Identifier: Apache-2.0
//
// Calls, messages and their tickets. They make no arrays, so they need no place in the user's
// source and work before tessera.array, and with it NumPy, is imported.

#include "python/core/py_task.h"

#include "engine/base/clock.h"

// Locks the session and gives the GIL away; NULL with an exception set if it is closed.
static PyThreadState *
begin(struct tsi_py_session *home)
{
    if (tsi_py_call_back_depth() > 0) {
        PyErr_SetString(PyExc_RuntimeError, "a function on chunks cannot use the task queue");
        return NULL;
    }
    tsi_py_lock(home);
    if (!tsi_py_is_usable(home)) {
        PyThread_release_lock(home->lock);
        tsi_py_raise(TESS_ECLOSED, "the session is closed");
        return NULL;
    }
    return PyEval_SaveThread();
}

static void
end(struct tsi_py_session *home, PyThreadState *state)
{
    PyThread_release_lock(home->lock);
    PyEval_RestoreThread(state);
}

static tess_ticket *
ticket_of(PyObject *capsule)
{
    return PyCapsule_GetPointer(capsule, TSI_PY_TICKET);
}

static void
free_ticket(PyObject *capsule)
{
    tess_ticket_free(ticket_of(capsule));
}

// A call that could not be made is raised.
static PyObject *
wrap(tess_ticket *ticket)
{
    PyObject *capsule = tess_ticket_value(ticket).integer != 0
                            ? PyCapsule_New(ticket, TSI_PY_TICKET, free_ticket)
                            : tsi_py_raise(tess_ticket_poll(ticket), tess_ticket_error(ticket));
    if (capsule == NULL) {
        tess_ticket_free(ticket);
    }
    return capsule;
}

static PyObject *
call_task(PyObject *, PyObject *args)
{
    struct tsi_py_session *home;
    const char *name;
    PyObject *arguments;
    tess_call_options options;
    unsigned long long not_before_ms;
    unsigned long long id = 0;
    tess_value list;
    if (!PyArg_ParseTuple(args, "O&sO!(iIIIIK)|K:call_task", tsi_py_home, &home, &name,
                          &PyTuple_Type, &arguments, &options.priority, &options.retries,
                          &options.backoff_ms, &options.backoff_max_ms, &options.time_limit_ms,
                          &not_before_ms, &id)) {
        return NULL;
    }
    options.not_before_ms = not_before_ms;
    PyObject *keep = PyList_New(0);
    PyThreadState *state =
        tsi_py_value_of(arguments, (PyObject *)home, keep, &list) ? begin(home) : NULL;
    tess_ticket *ticket = NULL;
    if (state != NULL) {
        ticket = tess_call_as(home->session, id, name, list.items, list.count, &options);
        end(home, state);
    }
    Py_XDECREF(keep);
    return ticket != NULL ? wrap(ticket) : NULL;
}

static PyObject *
post(PyObject *, PyObject *args)
{
    struct tsi_py_session *home;
    const char *name;
    PyObject *object;
    int publishes;
    char text[TSI_PY_TEXT_MAX] = "";
    tess_value value;
    tess_status status = TESS_EINVAL;
    if (!PyArg_ParseTuple(args, "O&sOp:post", tsi_py_home, &home, &name, &object, &publishes)) {
        return NULL;
    }
    PyObject *keep = PyList_New(0);
    PyThreadState *state =
        tsi_py_value_of(object, (PyObject *)home, keep, &value) ? begin(home) : NULL;
    if (state != NULL) {
        status = (publishes ? tess_publish_value : tess_send_value)(home->session, name, value);
        snprintf(text, sizeof text, "%s", tess_session_error(home->session));
        end(home, state);
    }
    Py_XDECREF(keep);
    return status == TESS_OK ? Py_NewRef(Py_None) : tsi_py_raise(status, text);
}

static PyObject *
ticket_open(PyObject *, PyObject *args)
{
    struct tsi_py_session *home;
    const char *how;
    const char *name;
    PyThreadState *state =
        PyArg_ParseTuple(args, "O&ss:ticket_open", tsi_py_home, &home, &how, &name) ? begin(home)
                                                                                    : NULL;
    if (state == NULL) {
        return NULL;
    }
    tess_ticket *ticket = strcmp(how, "receive") == 0  ? tess_receive_value(home->session, name)
                          : strcmp(how, "lookup") == 0 ? tess_lookup_value(home->session, name)
                                                       : tess_ticket_attach(home->session, name);
    end(home, state);
    return wrap(ticket);
}

static PyObject *
ticket_wait(PyObject *, PyObject *args)
{
    PyObject *capsules;
    long long timeout_ms;
    size_t index = 0;
    if (!PyArg_ParseTuple(args, "O!L:ticket_wait", &PyTuple_Type, &capsules, &timeout_ms)) {
        return NULL;
    }
    const size_t count = (size_t)PyTuple_Size(capsules);
    tess_ticket **tickets = PyMem_Calloc(count + 1, sizeof *tickets);
    if (tickets == NULL) {
        return PyErr_NoMemory();
    }
    for (size_t i = 0; i < count; i++) {
        tickets[i] = ticket_of(PyTuple_GetItem(capsules, (Py_ssize_t)i));
    }
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status = tess_ticket_wait_any(tickets, count, timeout_ms, &index);
    PyEval_RestoreThread(state);
    if (status != TESS_RUNNING && tess_ticket_poll(tickets[index]) == TESS_RUNNING) {
        tsi_py_raise(status, tess_ticket_error(tickets[index]));
    }
    PyMem_Free(tickets);
    return PyErr_Occurred() == NULL ? PyBool_FromLong(status != TESS_RUNNING) : NULL;
}

// None stands for a ticket that has ended.
static PyObject *
tickets_ended(PyObject *, PyObject *given)
{
    PyObject *capsules = PySequence_Tuple(given);
    PyObject *places = capsules != NULL ? PyList_New(0) : NULL;
    for (Py_ssize_t i = 0; places != NULL && i < PyTuple_Size(capsules); i++) {
        PyObject *capsule = PyTuple_GetItem(capsules, i);
        if (capsule != Py_None && tess_ticket_poll(ticket_of(capsule)) == TESS_RUNNING) {
            continue;
        }
        PyObject *place = PyErr_Occurred() == NULL ? PyLong_FromSsize_t(i) : NULL;
        if (place == NULL || PyList_Append(places, place) < 0) {
            Py_CLEAR(places);
        }
        Py_XDECREF(place);
    }
    Py_XDECREF(capsules);
    return places;
}

static PyObject *
ticket_status(PyObject *, PyObject *capsule)
{
    tess_ticket *ticket = ticket_of(capsule);
    return ticket != NULL ? PyUnicode_FromString(tess_status_name(tess_ticket_poll(ticket))) : NULL;
}

static PyObject *
ticket_outcome(PyObject *, PyObject *args)
{
    PyObject *capsule;
    PyObject *home;
    tess_ticket *ticket =
        PyArg_ParseTuple(args, "OO:ticket_outcome", &capsule, &home) ? ticket_of(capsule) : NULL;
    if (ticket == NULL) {
        return NULL;
    }
    if (tess_ticket_poll(ticket) == TESS_OK) {
        return tsi_py_object_of(tess_ticket_result(ticket), home);
    }
    const char *text = tess_ticket_error(ticket);
    return PyUnicode_DecodeUTF8(text, (Py_ssize_t)strlen(text), "replace");
}

static PyObject *
ticket_take(PyObject *, PyObject *args)
{
    PyObject *capsule;
    PyObject *home;
    PyObject *otherwise;
    long long timeout_ms;
    tess_ticket *ticket =
        PyArg_ParseTuple(args, "OOLO:ticket_take", &capsule, &home, &timeout_ms, &otherwise)
            ? ticket_of(capsule)
            : NULL;
    if (ticket == NULL) {
        return NULL;
    }
    tess_status status = tess_ticket_poll(ticket);
    if (status == TESS_RUNNING) {
        PyThreadState *state = PyEval_SaveThread();
        status = tess_ticket_wait(ticket, timeout_ms);
        PyEval_RestoreThread(state);
    }
    return status == TESS_OK ? tsi_py_object_of(tess_ticket_result(ticket), home)
                             : Py_NewRef(otherwise);
}

static PyObject *
ticket_ask(PyObject *, PyObject *capsule)
{
    tess_ticket *ticket = ticket_of(capsule);
    PyThreadState *state = PyEval_SaveThread();
    const bool runs = tess_ticket_ask(ticket) == TESS_TICKET_RUNNING;
    PyEval_RestoreThread(state);
    return ticket != NULL ? PyBool_FromLong(runs) : NULL;
}

static PyObject *
ticket_detach(PyObject *, PyObject *capsule)
{
    tess_ticket *ticket = ticket_of(capsule);
    char id[TESS_DETACHED_ID_BYTES];
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status = tess_ticket_detach(ticket, id);
    PyEval_RestoreThread(state);
    const char *text = tess_ticket_error(ticket);
    return status == TESS_OK
               ? PyUnicode_FromString(id)
               : tsi_py_raise(status, text[0] != '\0' ? text : tess_status_text(status));
}

static PyObject *
ticket_disown(PyObject *, PyObject *capsule)
{
    tess_ticket_disown(ticket_of(capsule));
    return PyErr_Occurred() == NULL ? Py_NewRef(Py_None) : NULL;
}

static PyObject *
ticket_cancel(PyObject *, PyObject *capsule)
{
    tess_ticket_cancel(ticket_of(capsule));
    return PyErr_Occurred() == NULL ? Py_NewRef(Py_None) : NULL;
}

static PyObject *
ticket_revoke(PyObject *, PyObject *capsule)
{
    tess_ticket_revoke(ticket_of(capsule));
    return PyErr_Occurred() == NULL ? Py_NewRef(Py_None) : NULL;
}

static PyObject *
ticket_terminate(PyObject *, PyObject *args)
{
    PyObject *capsule;
    unsigned grace_ms;
    if (PyArg_ParseTuple(args, "OI:ticket_terminate", &capsule, &grace_ms)) {
        tess_ticket_terminate(ticket_of(capsule), grace_ms);
    }
    return PyErr_Occurred() == NULL ? Py_NewRef(Py_None) : NULL;
}

static PyObject *
send_value(PyObject *args, tess_status (*send)(tess_ticket *, tess_value))
{
    PyObject *capsule;
    PyObject *object = NULL;
    tess_value value;
    tess_status status = TESS_EINVAL;
    tess_ticket *ticket =
        PyArg_ParseTuple(args, "OO", &capsule, &object) ? ticket_of(capsule) : NULL;
    PyObject *keep = ticket != NULL ? PyList_New(0) : NULL;
    if (tsi_py_value_of(object, Py_None, keep, &value)) {
        PyThreadState *state = PyEval_SaveThread();
        status = send(ticket, value);
        PyEval_RestoreThread(state);
    }
    Py_XDECREF(keep);
    return status == TESS_OK ? Py_NewRef(Py_None) : tsi_py_raise(status, tess_status_text(status));
}

static PyObject *
ticket_report(PyObject *, PyObject *args)
{
    return send_value(args, tess_ticket_report);
}

static PyObject *
ticket_replace(PyObject *, PyObject *args)
{
    return send_value(args, tess_ticket_replace);
}

static PyObject *
ticket_id(PyObject *, PyObject *capsule)
{
    const tess_ticket *ticket = ticket_of(capsule);
    return ticket != NULL ? PyLong_FromLongLong(tess_ticket_value(ticket).integer) : NULL;
}

static PyObject *
ticket_progress(PyObject *, PyObject *capsule)
{
    tess_ticket *ticket = ticket_of(capsule);
    PyThreadState *state = PyEval_SaveThread();
    const tess_value *value = tess_ticket_progress(ticket);
    PyEval_RestoreThread(state);
    return ticket != NULL ? tsi_py_object_of(value, Py_None) : NULL;
}

static PyObject *
ticket_forget(PyObject *, PyObject *capsule)
{
    tess_ticket_forget(ticket_of(capsule));
    return PyErr_Occurred() == NULL ? Py_NewRef(Py_None) : NULL;
}

static PyObject *
read_clock(PyObject *, PyObject *)
{
    return PyFloat_FromDouble((double)tsi_clock_ns() / (double)TSI_SECOND);
}

static PyObject *
attend(PyObject *, PyObject *begins)
{
    if (begins == Py_True) {
        tsi_clock_attend();
    } else {
        tsi_clock_leave();
    }
    Py_RETURN_NONE;
}

PyMethodDef tsi_py_call_methods[] = {
    {"clock", read_clock, METH_NOARGS, "Return tsi_clock_ns() in seconds."},
    {"attend", attend, METH_O, "Call tsi_clock_attend() for True, and else tsi_clock_leave()."},
    {"call_task", call_task, METH_VARARGS,
     "call_task(session, name, arguments, options, id=0)\n--\n\nThe ticket of tess_call_as()."},
    {"post", post, METH_VARARGS,
     "post(session, name, value, publishes)\n--\n\nSends or publishes."},
    {"ticket_open", ticket_open, METH_VARARGS,
     "ticket_open(session, how, name)\n--\n\nA ticket by 'receive', 'lookup' or 'attach'."},
    {"ticket_wait", ticket_wait, METH_VARARGS,
     "ticket_wait(tickets, timeout_ms)\n--\n\nWhether one has ended; raises if it is no use."},
    {"tickets_ended", tickets_ended, METH_O, "The places in a list of those that have ended."},
    {"ticket_status", ticket_status, METH_O, "The name of its status."},
    {"ticket_outcome", ticket_outcome, METH_VARARGS,
     "ticket_outcome(ticket, session)\n--\n\nIts result, or the message of its failure."},
    {"ticket_take", ticket_take, METH_VARARGS,
     "ticket_take(ticket, session, timeout_ms, otherwise)\n--\n\n"
     "Return its result if it succeeds in time, else `otherwise`."},
    {"ticket_ask", ticket_ask, METH_O, "Whether a runner has the task."},
    {"ticket_detach", ticket_detach, METH_O, "The name by which its result is kept."},
    {"ticket_disown", ticket_disown, METH_O, "Let its task run even if the session ends."},
    {"ticket_cancel", ticket_cancel, METH_O, "Ends its task soon."},
    {"ticket_revoke", ticket_revoke, METH_O, "Cancel its task unless that has started."},
    {"ticket_terminate", ticket_terminate, METH_VARARGS,
     "ticket_terminate(ticket, grace_ms)\n--\n\nCancel its task and stop the function."},
    {"ticket_report", ticket_report, METH_VARARGS,
     "ticket_report(ticket, value)\n--\n\nAttach a value to its unfinished task."},
    {"ticket_progress", ticket_progress, METH_O,
     "Return that value. Two threads must not call this at once."},
    {"ticket_replace", ticket_replace, METH_VARARGS,
     "ticket_replace(ticket, value)\n--\n\nGive the scheduler a smaller form of its result."},
    {"ticket_id", ticket_id, METH_O, "Return the id of its task, as a signed number."},
    {"ticket_forget", ticket_forget, METH_O, "Lets the scheduler drop its result."},
    {NULL, NULL, 0, NULL},
};
