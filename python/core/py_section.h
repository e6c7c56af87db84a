// SPDX-License-Identifier: Apache-2.0
//
// What stands in for the GIL on a free-threaded interpreter: one critical section for all of an
// extension. Like the GIL, it is given up whenever its thread waits or calls PyEval_SaveThread(),
// and where comments say that the GIL guards something, so does the section.
//
// Every function, property and slot that touches shared state runs in the section. Tasks, and all
// else that may run the user's code for long, leave it. With a GIL, none of this does anything.

#ifndef TSI_PY_SECTION_H
#define TSI_PY_SECTION_H

#define PY_SSIZE_T_CLEAN
#include <Python.h>

struct tsi_py_section {
#ifdef Py_GIL_DISABLED
    PyCriticalSection critical;
#else
    char unused;
#endif
};

// Declares that the module needs no GIL. Returns −1 with an exception set if that fails.
int tsi_py_section_init(PyObject *module);

// Sections may be nested.
void tsi_py_section_begin(struct tsi_py_section *section);
void tsi_py_section_end(struct tsi_py_section *section);

// PyModule_AddFunctions() and PyCFunction_New() for functions that run in the section.
int tsi_py_section_add(PyObject *module, PyMethodDef *methods);
PyObject *tsi_py_section_function(PyMethodDef *method, PyObject *self);

// PyObject_CallObject() outside the section.
PyObject *tsi_py_call_outside(PyObject *function, PyObject *args);

// For objects in a list that does not own them. After the first call, the second one takes a
// reference unless the object is being freed.
void tsi_py_allow_revival(PyObject *object);
bool tsi_py_try_reference(PyObject *object);

#endif
