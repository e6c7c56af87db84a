// SPDX-License-Identifier: Apache-2.0
//
// The optimizer passes that a thread has switched off. Threads share a session, so the session
// takes on the choice of each thread that locks it. Cuts also happen outside computes, so the
// settings can switch them off for all threads.

#include <string.h>

#include "python/core/py.h"

// Names with a space after each; "* " stands for all passes.
static thread_local char disabled[TSI_PY_TEXT_MAX];
static bool forbids_cuts;

tess_status
tsi_py_apply_passes(struct tsi_py_session *home)
{
    if (disabled[0] == '\0' && !forbids_cuts && !home->has_disabled_passes) {
        return TESS_OK;
    }
    home->has_disabled_passes = disabled[0] != '\0' || forbids_cuts;
    tess_status status = tess_session_optimize(home->session, NULL, 1);
    if (status == TESS_OK && forbids_cuts) {
        status = tess_session_optimize(home->session, "cuts", 0);
    }
    for (const char *rest = disabled; status == TESS_OK && strchr(rest, ' ') != NULL;) {
        char name[sizeof disabled];
        const size_t length = strcspn(rest, " ");
        snprintf(name, sizeof name, "%.*s", (int)length, rest);
        status = tess_session_optimize(home->session, strcmp(name, "*") == 0 ? NULL : name, 0);
        rest += length + 1;
    }
    return status;
}

// Raises an exception if one of the names is unknown.
static bool
check_names(struct tsi_py_session *home)
{
    char text[TSI_PY_TEXT_MAX];
    if (!tsi_py_enter(home)) {
        return false;
    }
    const tess_status status = tsi_py_apply_passes(home);
    snprintf(text, sizeof text, "%s", tess_session_error(home->session));
    tsi_py_leave(home);
    if (status != TESS_OK) {
        tsi_py_raise(status, text);
    }
    return status == TESS_OK;
}

static PyObject *
disable_passes(PyObject *, PyObject *args)
{
    struct tsi_py_session *home = NULL;
    const char *names = NULL;
    char before[sizeof disabled];
    if (!PyArg_ParseTuple(args, "O&s:disable_passes", tsi_py_home, &home, &names)) {
        return NULL;
    }
    if (strlen(names) >= sizeof disabled) {
        PyErr_SetString(PyExc_ValueError, "optimization.disable: the list of passes is too long");
        return NULL;
    }
    memcpy(before, disabled, sizeof before);
    snprintf(disabled, sizeof disabled, "%s", names);
    if (names[0] != '\0' && !check_names(home)) {
        memcpy(disabled, before, sizeof disabled);
        return NULL;
    }
    return PyUnicode_FromString(before);
}

static PyObject *
allow_cuts(PyObject *, PyObject *allowed)
{
    forbids_cuts = allowed != Py_True;
    Py_RETURN_NONE;
}

PyMethodDef tsi_py_optimize_methods[] = {
    {"allow_cuts", allow_cuts, METH_O,
     "allow_cuts(allowed, /)\n--\n\nSwitches the pass \"cuts\" on or off for all threads."},
    {"disable_passes", disable_passes, METH_VARARGS,
     "disable_passes(session, names, /)\n--\n\n"
     "Sets the optimizer passes that are off for this thread, and returns the earlier setting."},
    {NULL, NULL, 0, NULL},
};
