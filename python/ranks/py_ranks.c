// SPDX-License-Identifier: Apache-2.0
//
// tessera._ranks: engine/ranks for tessera.mpi. A process is at most one rank. All waits release
// the GIL and are short, so that Python sees signals between them.

#include "python/ranks/py_ranks.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/ranks/launcher.h"

struct tsi_world *tsi_py_ranks;
int tsi_py_ranks_size;
static pid_t owner;
static pid_t attendant; // the `tessera launch --attach` of this process, or 0

static PyObject *
raise_error(const struct tsi_error *error)
{
    return PyErr_Format(PyExc_OSError, "%s", error->text);
}

// Only here is the exit status known, which tells the others whether this rank has failed.
static void
leave_at_exit(int status, void *)
{
    if (getpid() != owner) {
        return;
    }
    if (tsi_py_ranks != NULL) {
        tsi_world_leave(tsi_py_ranks, status == 0);
    }
    if (attendant > 0 && waitpid(attendant, NULL, WNOHANG) == 0 && kill(attendant, SIGUSR1) == 0) {
        while (waitpid(attendant, NULL, 0) < 0 && errno == EINTR) {
        }
    }
}

static PyObject *
launcher(PyObject *module, PyObject *unused)
{
    (void)module, (void)unused;
    const struct tsi_launcher found = tsi_launcher_find();
    return Py_BuildValue("llN", found.rank, found.size, PyUnicode_DecodeFSDefault(found.signature));
}

static PyObject *
set_attendant(PyObject *, PyObject *args)
{
    return PyArg_ParseTuple(args, "i", &attendant) ? Py_NewRef(Py_None) : NULL;
}

static PyObject *
open_ranks(PyObject *, PyObject *args)
{
    struct tsi_world_card card;
    struct tsi_error error = {.status = TESS_OK};
    const char *file;
    int rank;
    int size;
    if (!PyArg_ParseTuple(args, "yii", &file, &rank, &size)) {
        return NULL;
    }
    if (tsi_py_ranks != NULL) {
        return PyErr_Format(PyExc_OSError, "this process is a rank already");
    }
    tsi_py_ranks = tsi_world_open(*file != '\0' ? file : NULL, rank, size, &card, &error);
    tsi_py_ranks_size = size;
    return tsi_py_ranks == NULL ? raise_error(&error)
                                : Py_BuildValue("KsNNN", (unsigned long long)card.token, card.host,
                                                PyUnicode_DecodeFSDefault(card.near),
                                                PyUnicode_DecodeFSDefault(card.far),
                                                PyBool_FromLong(card.is_insecure));
}

static PyObject *
link_rank(PyObject *, PyObject *args)
{
    struct tsi_error error = {.status = TESS_EINVAL, .text = "this process is no rank"};
    unsigned long long token;
    const char *place;
    int peer;
    int is_near;
    if (!PyArg_ParseTuple(args, "iKyp", &peer, &token, &place, &is_near)) {
        return NULL;
    }
    return tsi_py_ranks != NULL &&
                   tsi_world_link(tsi_py_ranks, peer, token, place, is_near != 0, &error) == TESS_OK
               ? Py_NewRef(Py_None)
               : raise_error(&error);
}

static PyObject *
begin(PyObject *module, PyObject *unused)
{
    (void)module, (void)unused;
    if (tsi_py_ranks != NULL) {
        tsi_world_begin(tsi_py_ranks);
    }
    Py_RETURN_NONE;
}

static PyObject *
states(PyObject *module, PyObject *unused)
{
    (void)module, (void)unused;
    PyObject *bytes = PyBytes_FromStringAndSize(NULL, tsi_py_ranks != NULL ? tsi_py_ranks_size : 0);
    if (bytes != NULL && tsi_py_ranks != NULL) {
        tsi_world_states(tsi_py_ranks, (unsigned char *)PyBytes_AsString(bytes));
    }
    return bytes;
}

static PyObject *
failure(PyObject *module, PyObject *unused)
{
    (void)module, (void)unused;
    return Py_BuildValue("z", tsi_py_ranks != NULL ? tsi_world_failure(tsi_py_ranks)
                                                   : "MPI has not been initialized");
}

static PyObject *
flush(PyObject *module, PyObject *unused)
{
    (void)module, (void)unused;
    PyThreadState *thread = PyEval_SaveThread();
    const bool is_over = tsi_py_ranks == NULL || tsi_world_flush(tsi_py_ranks, TSI_PY_SLICE_NS);
    PyEval_RestoreThread(thread);
    return PyBool_FromLong(is_over);
}

static PyObject *
leave(PyObject *, PyObject *is_orderly)
{
    PyThreadState *thread = PyEval_SaveThread();
    if (tsi_py_ranks != NULL) {
        tsi_world_leave(tsi_py_ranks, is_orderly == Py_True);
    }
    PyEval_RestoreThread(thread);
    Py_RETURN_NONE;
}

static PyObject *
disown(PyObject *module, PyObject *unused)
{
    (void)module, (void)unused;
    if (tsi_py_ranks != NULL) {
        tsi_world_disown(tsi_py_ranks);
    }
    tsi_py_ranks = NULL;
    Py_RETURN_NONE;
}

static PyMethodDef methods[] = {
    {"launcher", launcher, METH_NOARGS, "The rank, size and signature that mpirun or srun gave."},
    {"set_attendant", set_attendant, METH_VARARGS, "Names the process to wait for at exit."},
    {"open", open_ranks, METH_VARARGS, "tsi_world_open(); returns the card."},
    {"link", link_rank, METH_VARARGS, "tsi_world_link()"},
    {"begin", begin, METH_NOARGS, "tsi_world_begin()"},
    {"states", states, METH_NOARGS, "tsi_world_states()"},
    {"failure", failure, METH_NOARGS, "tsi_world_failure()"},
    {"flush", flush, METH_NOARGS, "tsi_world_flush(), for one slice of time."},
    {"leave", leave, METH_O, "tsi_world_leave()"},
    {"disown", disown, METH_NOARGS, "tsi_world_disown()"},
    {NULL, NULL, 0, NULL},
};

#define CONSTANT(name) {(#name), TSI_WORLD_##name}

static const struct constant {
    const char *name;
    int value;
} constants[] = {
    CONSTANT(SEND),       CONSTANT(SEND_SYNCHRONOUS), CONSTANT(RECEIVE),      CONSTANT(RECEIVE_NEW),
    CONSTANT(PROBE),      CONSTANT(PENDING),          CONSTANT(DONE),         CONSTANT(CANCELLED),
    CONSTANT(TRUNCATED),  CONSTANT(NO_MEMORY),        CONSTANT(ENDED),        CONSTANT(DIED),
    CONSTANT(WAIT_FRESH), CONSTANT(WAIT_AGAIN),       CONSTANT(WAIT_STALLED), CONSTANT(READY),
    CONSTANT(DEADLOCK),
};

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "tessera._ranks",
    .m_doc = "Messages between the ranks of a launch.",
    .m_size = -1,
};

PyMODINIT_FUNC PyInit__ranks(void);

PyMODINIT_FUNC
PyInit__ranks(void)
{
    owner = getpid();
    if (on_exit(leave_at_exit, NULL) != 0) {
        return PyErr_NoMemory();
    }
    PyObject *module = PyModule_Create(&definition);
    if (module != NULL &&
        (tsi_py_section_init(module) < 0 || tsi_py_section_add(module, methods) < 0)) {
        Py_CLEAR(module);
    }
    for (size_t i = 0; module != NULL && i < sizeof constants / sizeof *constants; i++) {
        if (PyModule_AddIntConstant(module, constants[i].name, constants[i].value) < 0) {
            Py_CLEAR(module);
        }
    }
    if (module != NULL && tsi_py_transfer_init(module) < 0) {
        Py_CLEAR(module);
    }
    return module;
}
