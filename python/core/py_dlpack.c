// SPDX-License-Identifier: Apache-2.0
//
// The capsules of DLPack. A capsule owns its tensor until a consumer renames it. NumPy's own
// functions are not enough, because they lack bfloat16, and older releases also bool and versions.

#include "python/core/py.h"

#include "engine/base/tensor.h"

// Both are indexed by whether the tensor is versioned.
static const char *const names[] = {"dltensor", "dltensor_versioned"};
static const char *const used_names[] = {"used_dltensor", "used_dltensor_versioned"};

// A deleter may run Python code, which must not see a pending exception.
static void
free_tensor(void *tensor, bool is_versioned)
{
    PyObject *type = NULL;
    PyObject *value = NULL;
    PyObject *traceback = NULL;
    PyErr_Fetch(&type, &value, &traceback);
    (is_versioned ? tsi_tensor_free_versioned : tsi_tensor_free_legacy)(tensor);
    PyErr_Restore(type, value, traceback);
}

// Returns NULL unless `capsule` owns a tensor.
static void *
find_tensor(PyObject *capsule, bool *is_versioned)
{
    *is_versioned = PyCapsule_IsValid(capsule, names[true]) != 0;
    const char *name = names[*is_versioned];
    return PyCapsule_IsValid(capsule, name) != 0 ? PyCapsule_GetPointer(capsule, name) : NULL;
}

static void
destroy_capsule(PyObject *capsule)
{
    bool is_versioned = false;
    void *tensor = find_tensor(capsule, &is_versioned);
    free_tensor(tensor, is_versioned);
}

// Takes ownership of `tensor`, even if it fails.
static PyObject *
new_capsule(void *tensor, bool is_versioned)
{
    PyObject *capsule = PyCapsule_New(tensor, names[is_versioned], destroy_capsule);
    if (capsule == NULL) {
        free_tensor(tensor, is_versioned);
    }
    return capsule;
}

static PyObject *
take_tensor(PyObject *, PyObject *capsule)
{
    bool is_versioned = false;
    void *tensor = find_tensor(capsule, &is_versioned);
    if (tensor == NULL) {
        return PyErr_Format(PyExc_ValueError, "from_dlpack: %R is not an unused DLPack capsule",
                            capsule);
    }
    struct tsi_tensor_view view;
    struct tsi_error error;
    if (tsi_tensor_read(tensor, is_versioned, &view, &error) != TESS_OK) {
        return PyErr_Format(PyExc_BufferError, "from_dlpack: %s", error.text);
    }
    if (PyCapsule_SetName(capsule, used_names[is_versioned]) < 0) {
        return NULL;
    }
    const Py_ssize_t bytes = view.shape.ndim * (Py_ssize_t)sizeof(int64_t);
    return Py_BuildValue("NNsy#y#", new_capsule(tensor, is_versioned),
                         PyLong_FromVoidPtr(view.data), tess_dtype_name(view.dtype),
                         view.shape.size, bytes, view.stride, bytes);
}

// A consumer may call the deleter on any thread, and even after the interpreter has ended.
static void
release_object(void *object)
{
    if (Py_IsInitialized() != 0) {
        const PyGILState_STATE state = PyGILState_Ensure();
        Py_DecRef(object);
        PyGILState_Release(state);
    }
}

static PyObject *
make_tensor(PyObject *, PyObject *args)
{
    PyObject *array = NULL;
    struct tsi_tensor_view view = {0};
    int is_versioned = 0;
    int is_read_only = 0;
    Py_buffer buffer;
    if (!PyArg_ParseTuple(args, "OO&pp:make_tensor", &array, tsi_py_dtype, &view.dtype,
                          &is_versioned, &is_read_only) ||
        PyObject_GetBuffer(array, &buffer, PyBUF_C_CONTIGUOUS) < 0) {
        return NULL;
    }
    view.data = buffer.buf;
    view.shape.ndim = buffer.ndim;
    for (int axis = 0; axis < buffer.ndim && axis < TESS_NDIM_MAX; axis++) {
        view.shape.size[axis] = buffer.shape[axis];
    }
    PyBuffer_Release(&buffer); // the memory of a NumPy array lasts as long as the array
    if (view.shape.ndim > TESS_NDIM_MAX) {
        return PyErr_Format(PyExc_BufferError, "__dlpack__: the limit is %d axes", TESS_NDIM_MAX);
    }
    const uint64_t flags = is_read_only != 0 ? TSI_TENSOR_READ_ONLY : TSI_TENSOR_IS_COPIED;
    void *tensor =
        tsi_tensor_new(&view, is_versioned != 0, flags, release_object, Py_NewRef(array));
    return tensor != NULL ? new_capsule(tensor, is_versioned != 0) : PyErr_NoMemory();
}

PyMethodDef tsi_py_dlpack_methods[] = {
    {"take_tensor", take_tensor, METH_O,
     "take_tensor(capsule, /)\n--\n\n"
     "Consume a DLPack capsule. Return its new owner, address, dtype, shape and strides.\n"
     "The last two are packed as int64."},
    {"make_tensor", make_tensor, METH_VARARGS,
     "make_tensor(array, dtype, is_versioned, is_read_only, /)\n--\n\n"
     "Return a DLPack capsule for a NumPy array in C order."},
    {NULL, NULL, 0, NULL},
};
