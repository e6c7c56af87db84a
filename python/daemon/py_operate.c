// SPDX-License-Identifier: Apache-2.0
//
// The worker's loop must not wait for the interpreter's lock, so it leaves each table of plugins in
// a mailbox. A thread of tessera._worker.plugins takes the tables, and leaves its report there.

#include "python/daemon/py_operate.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/memory.h"
#include "engine/net/guest.h"

enum { LOOK_MS = 2 };

static struct {
    pthread_mutex_t lock;
    pthread_cond_t arrived;
    struct tsi_put tables; // each with the worker's name, its address and the version before it
    struct tsi_put report;
    uint64_t taken_count;
    _Atomic uint64_t arrived_count;
    _Atomic uint64_t applied_count;
} mailbox = {.lock = PTHREAD_MUTEX_INITIALIZER, .arrived = PTHREAD_COND_INITIALIZER};

static bool
set_plugins(const struct tsi_question *table, const char *name, const char *address)
{
    pthread_mutex_lock(&mailbox.lock);
    tsi_put_blob(&mailbox.tables, name, strlen(name));
    tsi_put_blob(&mailbox.tables, address, strlen(address));
    tsi_put_u64(&mailbox.tables, table->task);
    tsi_put_blob(&mailbox.tables, table->bytes, table->count);
    const bool is_good = !mailbox.tables.failed;
    mailbox.arrived_count++;
    pthread_cond_signal(&mailbox.arrived);
    pthread_mutex_unlock(&mailbox.lock);
    return is_good;
}

// The report is empty while tables wait or are being applied.
static void
add_report(struct tsi_text *out)
{
    pthread_mutex_lock(&mailbox.lock);
    if (mailbox.applied_count == mailbox.arrived_count && mailbox.report.count > 0) {
        tsi_text_append(out, (const char *)mailbox.report.bytes, mailbox.report.count);
    }
    pthread_mutex_unlock(&mailbox.lock);
}

const struct tsi_worker_plugins tsi_py_plugins = {set_plugins, add_report};

bool
tsi_py_plugins_await(const tess_task *task)
{
    while (mailbox.applied_count < mailbox.arrived_count) {
        if (task->is_cancelled(task)) {
            return false;
        }
        poll(NULL, 0, LOOK_MS);
    }
    return true;
}

static PyObject *
has_new_plugins(PyObject *, PyObject *)
{
    return PyBool_FromLong(mailbox.applied_count < mailbox.arrived_count);
}

static PyObject *
take_plugins(PyObject *, PyObject *)
{
    PyThreadState *state = PyEval_SaveThread();
    pthread_mutex_lock(&mailbox.lock);
    while (mailbox.tables.count == 0 || mailbox.tables.failed) {
        pthread_cond_wait(&mailbox.arrived, &mailbox.lock);
    }
    const struct tsi_put tables = mailbox.tables;
    mailbox.tables = (struct tsi_put){0};
    mailbox.taken_count = mailbox.arrived_count;
    pthread_mutex_unlock(&mailbox.lock);
    PyEval_RestoreThread(state);
    PyObject *bytes =
        PyBytes_FromStringAndSize((const char *)tables.bytes, (Py_ssize_t)tables.count);
    tsi_free(tables.bytes);
    return bytes;
}

static PyObject *
report_plugins(PyObject *, PyObject *args)
{
    const char *bytes;
    Py_ssize_t count;
    if (!PyArg_ParseTuple(args, "y#:report_plugins", &bytes, &count)) {
        return NULL;
    }
    pthread_mutex_lock(&mailbox.lock);
    tsi_put_clear(&mailbox.report);
    tsi_put_bytes(&mailbox.report, bytes, (size_t)count);
    mailbox.applied_count = mailbox.taken_count;
    pthread_mutex_unlock(&mailbox.lock);
    Py_RETURN_NONE;
}

// A large question or answer may take long on a slow link. An empty request for the log comes
// first, so that the usual timeout applies to finding the scheduler, and the guest is a member.
static tess_status
ask_patiently(struct tsi_guest *guest, struct tsi_question question, uint64_t timeout_ns,
              uint64_t transfer_ns, struct tsi_put *answer, struct tsi_error *error)
{
    const struct tsi_question greeting = {.what = TSI_ASK_SCHEDULER_LOG};
    const tess_status status = tsi_guest_ask(guest, greeting, timeout_ns, answer, error);
    return status == TESS_OK
               ? tsi_guest_ask(guest, question, timeout_ns + transfer_ns, answer, error)
               : status;
}

static PyObject *
ask(PyObject *, PyObject *args)
{
    const char *insecure = getenv("TESSERA_INSECURE");
    struct tsi_guest guest = {.insecure = insecure != NULL && strcmp(insecure, "1") == 0};
    struct tsi_question question = {.error = ""};
    unsigned long long timeout_ms;
    unsigned long long transfer_ms;
    unsigned long long number;
    Py_ssize_t count;
    if (!PyArg_ParseTuple(args, "yKKbIKsy#:ask", &guest.place, &timeout_ms, &transfer_ms,
                          &question.what, &question.job, &number, &question.pattern,
                          &question.bytes, &count)) {
        return NULL;
    }
    question.task = number;
    question.count = (size_t)count;
    struct tsi_put answer = {0};
    struct tsi_error error;
    PyThreadState *state = PyEval_SaveThread();
    const tess_status status = ask_patiently(&guest, question, timeout_ms * TSI_MILLISECOND,
                                             transfer_ms * TSI_MILLISECOND, &answer, &error);
    tsi_guest_fini(&guest);
    PyEval_RestoreThread(state);
    PyObject *result =
        status == TESS_OK
            ? Py_BuildValue("sy#", "", (const char *)answer.bytes, (Py_ssize_t)answer.count)
            : Py_BuildValue("sy", tess_status_name(status), error.text);
    tsi_free(answer.bytes);
    return result;
}

PyMethodDef tsi_py_operate_methods[] = {
    {"ask", ask, METH_VARARGS,
     "ask(scheduler, timeout_ms, transfer_ms, what, job, number, name, data, /)\n--\n\n"
     "Returns \"\" and the scheduler's answer, or the name of a status and its message."},
    {"has_new_plugins", has_new_plugins, METH_NOARGS,
     "Whether tables of plugins have arrived that are not applied yet."},
    {"take_plugins", take_plugins, METH_NOARGS,
     "Waits for tables of plugins, and returns all that have arrived."},
    {"report_plugins", report_plugins, METH_VARARGS,
     "report_plugins(report, /)\n--\n\nSays that the tables which were taken are applied."},
    {NULL, NULL, 0, NULL},
};
