// SPDX-License-Identifier: Apache-2.0
//
// What a session tells of its last compute and of its cluster. No object may be made while the
// session is locked, so both leave it as a text: rows of a profile as fields that end in a zero.

#include "python/core/py.h"

#include <stdlib.h>

static tess_status
write_profile(tess_session *session, FILE *out)
{
    tess_profile profile;
    const tess_status status = tess_session_profile(session, &profile);
    fprintf(out, "%d %llu %llu", profile.threads, (unsigned long long)profile.elapsed_ns,
            (unsigned long long)profile.idle_ns);
    for (int i = 0; i < profile.row_count; i++) {
        const tess_profile_row *row = &profile.rows[i];
        fprintf(out, "%c%s%c%s%c%llu %llu %llu %llu %llu", 0, row->operation, 0, row->site, 0,
                (unsigned long long)row->tasks, (unsigned long long)row->kernel_ns,
                (unsigned long long)row->memory_ns, (unsigned long long)row->network_ns,
                (unsigned long long)row->disk_ns);
    }
    return status;
}

static tess_status
write_cluster(tess_session *session, FILE *out)
{
    const char *json;
    const tess_status status = tess_session_cluster(session, &json);
    fputs(json, out);
    return status;
}

static PyObject *
ask(PyObject *session, tess_status (*write_answer)(tess_session *session, FILE *out))
{
    struct tsi_py_session *home;
    char why[TSI_PY_TEXT_MAX];
    char *text = NULL;
    size_t count = 0;
    if (!tsi_py_home(session, &home) || !tsi_py_enter(home)) {
        return NULL;
    }
    PyThreadState *state = PyEval_SaveThread();
    FILE *out = open_memstream(&text, &count);
    tess_status status = out != NULL ? write_answer(home->session, out) : TESS_ENOMEM;
    status = out != NULL && fclose(out) == 0 ? status : TESS_ENOMEM;
    snprintf(why, sizeof why, "%s", tess_session_error(home->session));
    PyEval_RestoreThread(state);
    tsi_py_leave(home);
    PyObject *answer = status == TESS_OK ? PyUnicode_DecodeUTF8(text, (Py_ssize_t)count, "replace")
                                         : tsi_py_raise(status, why);
    free(text);
    return answer;
}

static PyObject *
profile(PyObject *, PyObject *session)
{
    return ask(session, write_profile);
}

static PyObject *
cluster(PyObject *, PyObject *session)
{
    return ask(session, write_cluster);
}

static PyObject *
busy_seconds(PyObject *, PyObject *)
{
    return PyFloat_FromDouble((double)tess_busy_ns() / 1e9);
}

PyMethodDef tsi_py_profile_methods[] = {
    {"busy_seconds", busy_seconds, METH_NOARGS, "tess_busy_ns(), in seconds."},
    {"profile", profile, METH_O, "The profile of a session's last compute."},
    {"call_at", tsi_py_site_call, METH_VARARGS, "Call a function whose arrays get a given site."},
    {"cluster", cluster, METH_O, "The status of a session's cluster, as JSON."},
    {NULL, NULL, 0, NULL},
};
