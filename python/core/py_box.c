// SPDX-License-Identifier: Apache-2.0
//
// A Handover stands for one box in the calls of engine/function/handover.h, until it is released.
// A Memory is a reference to memory of the engine. It may outlive its task and its session.
// One thread at a time uses a Handover.

#include "python/core/py_box.h"

#include "engine/function/function.h"

struct memory {
    PyObject_HEAD struct tsi_handover_memory reference; // without `release` once it is given back
    Py_ssize_t bytes;
};

struct handover {
    PyObject_HEAD tess_task *task; // NULL once it is released
    int number;
    bool is_result;
    Py_ssize_t bytes;
};

static PyTypeObject *memory_type;
static PyTypeObject *handover_type;

static void
free_object(PyObject *self)
{
    PyTypeObject *type = Py_TYPE(self);
    PyObject_Free(self);
    Py_DECREF((PyObject *)type);
}

static PyObject *
new_memory(struct tsi_handover_memory reference, Py_ssize_t bytes)
{
    struct memory *memory = (struct memory *)PyType_GenericAlloc(memory_type, 0);
    if (memory == NULL) {
        reference.release(reference.owner);
        return NULL;
    }
    memory->reference = reference;
    memory->bytes = bytes;
    return (PyObject *)memory;
}

static void
memory_dealloc(PyObject *self)
{
    const struct tsi_handover_memory reference = ((struct memory *)self)->reference;
    if (reference.release != NULL) {
        reference.release(reference.owner);
    }
    free_object(self);
}

static int
memory_get_buffer(PyObject *self, Py_buffer *view, int flags)
{
    const struct memory *memory = (struct memory *)self;
    return PyBuffer_FillInfo(view, self, memory->reference.data, memory->bytes, 0, flags);
}

static Py_ssize_t
memory_length(PyObject *self)
{
    return ((struct memory *)self)->bytes;
}

// Returns NULL with an exception set unless the handover is open and of the wanted side.
static const struct tsi_handover_calls *
calls_of(const struct handover *handover, bool is_result)
{
    if (handover->task == NULL || handover->is_result != is_result) {
        PyErr_SetString(PyExc_ValueError, "this box is released, or is on the other side");
        return NULL;
    }
    return ((struct tsi_function_task *)handover->task)->handover;
}

static PyObject *
take(PyObject *self, PyObject *)
{
    const struct handover *handover = (struct handover *)self;
    const struct tsi_handover_calls *calls = calls_of(handover, false);
    struct tsi_handover_memory reference;
    if (calls == NULL) {
        return NULL;
    }
    return calls->take(handover->task, handover->number, &reference)
               ? new_memory(reference, handover->bytes)
               : Py_NewRef(Py_None);
}

static bool
get_buffer(const struct handover *handover, PyObject *object, Py_buffer *view, int flags)
{
    if (PyObject_GetBuffer(object, view, flags) < 0) {
        return false;
    }
    if (view->len != handover->bytes) {
        PyBuffer_Release(view);
        PyErr_SetString(PyExc_ValueError, "the buffer does not have the size of the box");
        return false;
    }
    return true;
}

static PyObject *
read_into(PyObject *self, PyObject *out)
{
    const struct handover *handover = (struct handover *)self;
    const struct tsi_handover_calls *calls = calls_of(handover, false);
    Py_buffer view;
    if (calls == NULL || !get_buffer(handover, out, &view, PyBUF_WRITABLE)) {
        return NULL;
    }
    PyThreadState *thread = PyEval_SaveThread();
    const bool is_read = calls->read(handover->task, handover->number, view.buf);
    PyEval_RestoreThread(thread);
    PyBuffer_Release(&view);
    return is_read ? Py_NewRef(out) : PyErr_Format(PyExc_RuntimeError, "the compute has ended");
}

static PyObject *
place(PyObject *self, PyObject *)
{
    const struct handover *handover = (struct handover *)self;
    const struct tsi_handover_calls *calls = calls_of(handover, true);
    struct tsi_handover_memory reference;
    if (calls == NULL) {
        return NULL;
    }
    return calls->place(handover->task, handover->number, &reference)
               ? new_memory(reference, handover->bytes)
               : PyErr_Format(PyExc_MemoryError, "out of memory for a chunk of %zd bytes",
                              handover->bytes);
}

static PyObject *
give_back(const struct handover *handover, const struct tsi_handover_calls *calls,
          struct memory *memory)
{
    const bool is_given = memory->bytes == handover->bytes && memory->reference.release != NULL &&
                          calls->give(handover->task, handover->number, memory->reference);
    if (is_given) {
        memory->reference = (struct tsi_handover_memory){0};
        memory->bytes = 0;
    }
    return PyBool_FromLong(is_given);
}

static PyObject *
give(PyObject *self, PyObject *object)
{
    const struct handover *handover = (struct handover *)self;
    const struct tsi_handover_calls *calls = calls_of(handover, true);
    struct tsi_handover_memory reference;
    Py_buffer view;
    if (calls != NULL && Py_TYPE(object) == memory_type) {
        return give_back(handover, calls, (struct memory *)object);
    }
    if (calls == NULL || !get_buffer(handover, object, &view, PyBUF_SIMPLE)) {
        return NULL;
    }
    bool is_given = tsi_py_result_share(view.buf, (size_t)view.len, &reference);
    if (is_given && !calls->give(handover->task, handover->number, reference)) {
        reference.release(reference.owner);
        is_given = false;
    }
    PyBuffer_Release(&view);
    return PyBool_FromLong(is_given);
}

static PyObject *
release(PyObject *self, PyObject *)
{
    ((struct handover *)self)->task = NULL;
    Py_RETURN_NONE;
}

static PyObject *
new_handover(tess_task *task, int number, bool is_result, Py_ssize_t bytes)
{
    struct handover *handover = (struct handover *)PyType_GenericAlloc(handover_type, 0);
    if (handover != NULL) {
        handover->task = task;
        handover->number = number;
        handover->is_result = is_result;
        handover->bytes = bytes;
    }
    return (PyObject *)handover;
}

// The memory of a box with strides reaches from its first element to its last.
static PyObject *
describe_box(tess_task *task, int number, bool is_result, const int64_t *given_strides)
{
    static char nothing;
    const tess_box *box = is_result ? &task->results[number] : &task->inputs[number];
    const int64_t *strides = box->count > 0 && box->data != NULL ? given_strides : NULL;
    const Py_ssize_t axes_bytes = box->ndim * (Py_ssize_t)sizeof(int64_t);
    Py_ssize_t bytes =
        (strides != NULL ? 1 : box->count) * (Py_ssize_t)tess_dtype_bytes(box->dtype);
    for (int a = 0; a < box->ndim && strides != NULL; a++) {
        bytes += (box->size[a] - 1) * strides[a];
    }
    PyObject *elements = box->data == NULL
                             ? new_handover(task, number, is_result, bytes)
                             : PyMemoryView_FromMemory(bytes > 0 ? box->data : &nothing, bytes,
                                                       is_result ? PyBUF_WRITE : PyBUF_READ);
    return Py_BuildValue("Nsy#y#y#", elements, tess_dtype_name(box->dtype), box->start, axes_bytes,
                         box->size, axes_bytes, strides != NULL ? strides : box->size,
                         strides != NULL ? axes_bytes : 0);
}

static PyObject *
describe_boxes(tess_task *task, int count, bool are_results, const int64_t *first_strides)
{
    PyObject *tuple = PyTuple_New(count);
    for (int i = 0; i < count && tuple != NULL; i++) {
        PyObject *item = describe_box(task, i, are_results, i == 0 ? first_strides : NULL);
        if (item == NULL || PyTuple_SetItem(tuple, i, item) < 0) {
            Py_CLEAR(tuple);
        }
    }
    return tuple;
}

PyObject *
tsi_py_box_inputs(tess_task *task)
{
    return describe_boxes(task, task->input_count, false,
                          ((struct tsi_function_task *)task)->input_strides);
}

PyObject *
tsi_py_box_results(tess_task *task)
{
    return describe_boxes(task, task->result_count, true, NULL);
}

static PyMethodDef methods[] = {
    {"take", take, METH_NOARGS,
     "take()\n--\n\nThe memory of an input, or None if it has to be read instead."},
    {"read_into", read_into, METH_O,
     "read_into(out, /)\n--\n\nCopies an input to `out`, and returns that."},
    {"place", place, METH_NOARGS, "place()\n--\n\nMemory for a result, which has to be filled."},
    {"give", give, METH_O,
     "give(elements, /)\n--\n\n"
     "Tries to make a Memory, or an array from call_reusing_memory()'s allocator, the result. "
     "Nothing may use it afterwards."},
    {"release", release, METH_NOARGS, "release()\n--\n\nEnds the use of the box."},
    {NULL, NULL, 0, NULL},
};

static PyTypeObject *
add_type(PyObject *module, const char *name, size_t bytes, PyType_Slot *slots)
{
    PyType_Spec spec = {.name = name,
                        .basicsize = (int)bytes,
                        .flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_DISALLOW_INSTANTIATION,
                        .slots = slots};
    PyTypeObject *type = (PyTypeObject *)PyType_FromSpec(&spec);
    return type != NULL && PyModule_AddType(module, type) == 0 ? type : NULL;
}

int
tsi_py_box_init(PyObject *module)
{
    static PyType_Slot memory_slots[] = {
        {Py_tp_dealloc, memory_dealloc},
        {Py_bf_getbuffer, memory_get_buffer},
        {Py_sq_length, memory_length},
        {Py_tp_doc, "The memory of a chunk."},
        {0, NULL},
    };
    static PyType_Slot handover_slots[] = {
        {Py_tp_dealloc, free_object},
        {Py_tp_methods, methods},
        {Py_tp_doc, "A large input or result of a task."},
        {0, NULL},
    };
    memory_type = add_type(module, "tessera._core.Memory", sizeof(struct memory), memory_slots);
    handover_type = memory_type == NULL ? NULL
                                        : add_type(module, "tessera._core.Handover",
                                                   sizeof(struct handover), handover_slots);
    return handover_type != NULL ? 0 : -1;
}
