// SPDX-License-Identifier: Apache-2.0
//
// An operator stands in a class in place of a special method such as `__add__`. It tries the
// method's shortcut (py_shortcut.c) first, so that a plain call needs no Python frame.
//
// Python calls it only for the syntax of the operator. Looking up the attribute gives the method
// itself, which can be inspected and pickled.

#include "python/core/py.h"

enum { SHORTCUTS, NAME, METHOD, REFERENCE_COUNT };

struct py_operator {
    PyObject base;
    PyObject *references[REFERENCE_COUNT];
    int is_reflected; // the shortcut takes the two operands in the other order
};

static PyObject *
operator_new(PyTypeObject *type, PyObject *args, PyObject *keywords)
{
    static char *names[] = {"shortcuts", "name", "method", "is_reflected", NULL};
    PyObject *given[REFERENCE_COUNT];
    int is_reflected = 0;
    if (!PyArg_ParseTupleAndKeywords(args, keywords, "O!UO|p:Operator", names, &PyDict_Type,
                                     &given[SHORTCUTS], &given[NAME], &given[METHOD],
                                     &is_reflected)) {
        return NULL;
    }
    struct py_operator *self = (struct py_operator *)PyType_GenericAlloc(type, 0);
    for (int i = 0; i < REFERENCE_COUNT && self != NULL; i++) {
        self->references[i] = Py_NewRef(given[i]);
        self->is_reflected = is_reflected;
    }
    return (PyObject *)self;
}

static void
operator_dealloc(PyObject *object)
{
    PyTypeObject *type = Py_TYPE(object);
    for (int i = 0; i < REFERENCE_COUNT; i++) {
        Py_DECREF(((struct py_operator *)object)->references[i]);
    }
    ((freefunc)PyType_GetSlot(type, Py_tp_free))(object);
    Py_DECREF((PyObject *)type);
}

// With three arguments, the operator is an assignment, whose result replaces the first one.
static PyObject *
operator_call(PyObject *object, PyObject *args, PyObject *keywords)
{
    const struct py_operator *self = (struct py_operator *)object;
    PyObject *shortcut = PyDict_GetItem(self->references[SHORTCUTS], self->references[NAME]);
    const Py_ssize_t count = PyTuple_Size(args);
    if (shortcut != NULL && keywords == NULL) {
        PyObject *made = self->is_reflected && count == 2
                             ? PyObject_CallFunctionObjArgs(shortcut, PyTuple_GetItem(args, 1),
                                                            PyTuple_GetItem(args, 0), NULL)
                             : PyObject_CallObject(shortcut, args);
        if (made == NULL || (made != Py_None && count < 3)) {
            return made;
        }
        const bool is_assigned = made != Py_None && tsi_py_replace(PyTuple_GetItem(args, 0), made);
        Py_DECREF(made);
        if (is_assigned) {
            Py_RETURN_NONE;
        }
    }
    return PyObject_Call(self->references[METHOD], args, keywords);
}

static PyObject *
operator_get(PyObject *object, PyObject *instance, PyObject *)
{
    PyObject *method = ((struct py_operator *)object)->references[METHOD];
    return instance == NULL ? Py_NewRef(method)
                            : PyObject_CallMethod(method, "__get__", "(O)", instance);
}

int
tsi_py_operator_init(PyObject *module)
{
    static PyType_Slot operator_slots[] = {
        {Py_tp_new, operator_new},
        {Py_tp_dealloc, operator_dealloc},
        {Py_tp_call, operator_call},
        {Py_tp_descr_get, operator_get},
        {Py_tp_doc, "A special method that tries `shortcuts[name]` first."},
        {0, NULL},
    };
    static PyType_Spec operator_spec = {
        .name = "tessera._core.Operator",
        .basicsize = sizeof(struct py_operator),
        .flags = Py_TPFLAGS_DEFAULT | Py_TPFLAGS_IMMUTABLETYPE | Py_TPFLAGS_METHOD_DESCRIPTOR,
        .slots = operator_slots,
    };
    PyObject *type = PyType_FromSpec(&operator_spec);
    const int status = type != NULL ? PyModule_AddType(module, (PyTypeObject *)type) : -1;
    Py_XDECREF(type);
    return status;
}
