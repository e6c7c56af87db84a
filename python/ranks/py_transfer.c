// SPDX-License-Identifier: Apache-2.0
//
// Transfer: one send, receive or probe, which holds the buffer that it works on. If Python drops a
// transfer that is pending, it goes on as an orphan, and is freed some time after it is over.

#include "python/ranks/py_ranks.h"

#include "engine/base/memory.h"

struct held {
    struct tsi_world_request request;
    Py_buffer view;
    struct held *next; // among the orphans
};

struct transfer {
    PyObject_HEAD struct held *held;
};

enum field { STATE, PEER, TAG, BYTES };

static PyTypeObject *transfer_type;
static struct held *orphans;
static size_t orphan_count;
static size_t starts_until_sweep;

static struct tsi_world_request *
request_of(PyObject *self)
{
    return &((struct transfer *)self)->held->request;
}

static void
release(struct held *held)
{
    if (held->request.kind == TSI_WORLD_RECEIVE_NEW) {
        tsi_free(held->request.data);
    }
    PyBuffer_Release(&held->view);
    PyMem_Free(held);
}

static void
retire(struct held *held)
{
    if (held->request.state != TSI_WORLD_PENDING) {
        release(held);
        return;
    }
    held->next = orphans;
    orphans = held;
    orphan_count++;
}

// The list is taken first, since releasing a buffer may run any code.
static void
sweep_orphans(void)
{
    struct held *held = orphans;
    orphans = NULL;
    orphan_count = 0;
    while (held != NULL) {
        struct held *next = held->next;
        retire(held);
        held = next;
    }
    starts_until_sweep = orphan_count;
}

static void
transfer_dealloc(PyObject *self)
{
    PyTypeObject *type = Py_TYPE(self);
    struct tsi_py_section section;
    tsi_py_section_begin(&section);
    retire(((struct transfer *)self)->held);
    tsi_py_section_end(&section);
    PyObject_Free(self);
    Py_DECREF(type);
}

// `closure` points to the name of the field.
static PyObject *
transfer_get(PyObject *self, void *closure)
{
    const struct tsi_world_request *request = request_of(self);
    switch (*(const enum field *)closure) {
    case STATE:
        return PyLong_FromLong(request->state);
    case PEER:
        return PyLong_FromLong(request->peer);
    case TAG:
        return PyLong_FromLongLong(request->tag);
    default:
        return PyLong_FromUnsignedLongLong(request->bytes);
    }
}

static PyObject *
transfer_cancel(PyObject *self, PyObject *)
{
    return PyBool_FromLong(tsi_py_ranks != NULL &&
                           tsi_world_cancel(tsi_py_ranks, request_of(self)));
}

static PyObject *
transfer_is_posted(PyObject *self, PyObject *)
{
    return PyBool_FromLong(tsi_py_ranks != NULL &&
                           tsi_world_is_posted(tsi_py_ranks, request_of(self)));
}

static int
transfer_get_buffer(PyObject *self, Py_buffer *view, int flags)
{
    static unsigned char nothing[1];
    const struct tsi_world_request *request = request_of(self);
    const bool has_data = request->state == TSI_WORLD_DONE && request->data != NULL;
    return PyBuffer_FillInfo(view, self, has_data ? request->data : nothing,
                             has_data ? (Py_ssize_t)request->bytes : 0, 1, flags);
}

static bool
read_request(PyObject *const *args, struct held *held)
{
    struct tsi_world_request *request = &held->request;
    const long kind = PyLong_AsLong(args[0]);
    const long peer = PyLong_AsLong(args[2]);
    request->context = PyLong_AsUnsignedLongLongMask(args[3]);
    request->tag = PyLong_AsLongLong(args[4]);
    if (PyErr_Occurred() != NULL) {
        return false;
    }
    const bool is_send = kind <= TSI_WORLD_SEND_SYNCHRONOUS;
    if (kind < 0 || kind > TSI_WORLD_PROBE || peer < TSI_WORLD_NOBODY ||
        (tsi_py_ranks != NULL && peer >= tsi_py_ranks_size) ||
        (is_send && (peer == TSI_WORLD_ANY || request->tag < 0))) {
        PyErr_SetString(PyExc_ValueError, "start: no such kind, rank or tag");
        return false;
    }
    request->kind = (enum tsi_world_kind)kind;
    request->peer = (int)peer;
    if (kind <= TSI_WORLD_RECEIVE &&
        PyObject_GetBuffer(args[1], &held->view,
                           PyBUF_ANY_CONTIGUOUS | (is_send ? 0 : PyBUF_WRITABLE)) < 0) {
        return false;
    }
    request->data = held->view.buf;
    request->capacity = (uint64_t)held->view.len;
    return true;
}

static PyObject *
start(PyObject *, PyObject *const *args, Py_ssize_t count)
{
    if (count != 6) {
        return PyErr_Format(PyExc_TypeError, "start takes 6 arguments");
    }
    if (orphans != NULL && starts_until_sweep-- == 0) {
        sweep_orphans();
    }
    struct held *held = PyMem_Calloc(1, sizeof *held);
    if (held == NULL) {
        return PyErr_NoMemory();
    }
    struct transfer *self =
        read_request(args, held) ? PyObject_New(struct transfer, transfer_type) : NULL;
    if (self == NULL) {
        release(held);
        return NULL;
    }
    self->held = held;
    if (tsi_py_ranks == NULL) {
        held->request.state = TSI_WORLD_FAILED;
        return (PyObject *)self;
    }
    const bool waits = args[5] == Py_True;
    PyThreadState *thread = PyEval_SaveThread();
    tsi_world_start(tsi_py_ranks, &held->request, waits ? TSI_PY_SLICE_NS : 0);
    PyEval_RestoreThread(thread);
    // An interrupted receive must not take a later message.
    if (waits && held->request.state == TSI_WORLD_PENDING && PyErr_CheckSignals() < 0) {
        tsi_world_cancel(tsi_py_ranks, &held->request);
        Py_CLEAR(self);
    }
    return (PyObject *)self;
}

static PyObject *
wait_for_any(PyObject *, PyObject *args)
{
    PyObject *tuple;
    int waits;
    int how;
    if (!PyArg_ParseTuple(args, "O!pi", &PyTuple_Type, &tuple, &waits, &how)) {
        return NULL;
    }
    const Py_ssize_t count = PyTuple_Size(tuple);
    struct tsi_world_request **requests = PyMem_Calloc((size_t)count + 1, sizeof(void *));
    if (requests == NULL) {
        return PyErr_NoMemory();
    }
    for (Py_ssize_t i = 0; i < count; i++) {
        if (!Py_IS_TYPE(PyTuple_GetItem(tuple, i), transfer_type)) {
            PyMem_Free(requests);
            return PyErr_Format(PyExc_TypeError, "wait takes transfers");
        }
        requests[i] = request_of(PyTuple_GetItem(tuple, i));
    }
    enum tsi_world_outcome outcome = TSI_WORLD_TIMEOUT;
    if (tsi_py_ranks != NULL) {
        PyThreadState *thread = PyEval_SaveThread();
        outcome = tsi_world_wait(tsi_py_ranks, requests, (size_t)count,
                                 waits != 0 ? TSI_PY_SLICE_NS : 0, (enum tsi_world_wait)how);
        PyEval_RestoreThread(thread);
    }
    PyMem_Free(requests);
    return PyLong_FromLong(outcome);
}

static enum field fields[] = {STATE, PEER, TAG, BYTES};

static PyGetSetDef transfer_fields[] = {
    {"state", transfer_get, NULL, NULL, &fields[STATE]},
    {"peer", transfer_get, NULL, NULL, &fields[PEER]},
    {"tag", transfer_get, NULL, NULL, &fields[TAG]},
    {"bytes", transfer_get, NULL, NULL, &fields[BYTES]},
    {NULL, NULL, NULL, NULL, NULL},
};

static PyMethodDef transfer_methods[] = {
    {"cancel", transfer_cancel, METH_NOARGS, "tsi_world_cancel()"},
    {"is_posted", transfer_is_posted, METH_NOARGS, "tsi_world_is_posted()"},
    {NULL, NULL, 0, NULL},
};

static PyType_Slot transfer_slots[] = {
    {Py_tp_dealloc, transfer_dealloc},
    {Py_tp_getset, transfer_fields},
    {Py_tp_methods, transfer_methods},
    {Py_bf_getbuffer, transfer_get_buffer},
    {0, NULL},
};

static PyType_Spec transfer_spec = {
    .name = "tessera._ranks.Transfer",
    .basicsize = sizeof(struct transfer),
    .flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION,
    .slots = transfer_slots,
};

static PyMethodDef methods[] = {
    {"start", (PyCFunction)(void (*)(void))start, METH_FASTCALL,
     "start(kind, buffer, peer, context, tag, waits, /)\n--\n\ntsi_world_start()"},
    {"wait", wait_for_any, METH_VARARGS, "wait(transfers, waits, how, /)\n--\n\ntsi_world_wait()"},
    {NULL, NULL, 0, NULL},
};

int
tsi_py_transfer_init(PyObject *module)
{
    transfer_type = (PyTypeObject *)PyType_FromSpec(&transfer_spec);
    return transfer_type == NULL || PyModule_AddType(module, transfer_type) < 0
               ? -1
               : tsi_py_section_add(module, methods);
}
