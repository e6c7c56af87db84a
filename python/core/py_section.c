// SPDX-License-Identifier: Apache-2.0
//
// Python suspends all critical sections of a thread that detaches, and resumes only the innermost
// one when the thread attaches again. A call outside the section relies on that.

#include "python/core/py_section.h"

#ifdef Py_GIL_DISABLED

#if PY_VERSION_HEX < 0x030E0000
#error "Tessera needs Python 3.14 or later for a free-threaded build"
#endif

#include <pthread.h>

// A forked child takes the next one, since a thread that it lacks may have had its parent's.
enum { MUTEX_COUNT = 64 };
static PyMutex mutexes[MUTEX_COUNT];
static int current;
static thread_local int depth;

static void
forget_parent(void)
{
    current = (current + 1) % MUTEX_COUNT;
    mutexes[current] = (PyMutex){0};
}

int
tsi_py_section_init(PyObject *module)
{
    (void)pthread_atfork(NULL, NULL, forget_parent);
    return PyUnstable_Module_SetGIL(module, Py_MOD_GIL_NOT_USED);
}

void
tsi_py_section_begin(struct tsi_py_section *section)
{
    PyCriticalSection_BeginMutex(&section->critical, &mutexes[current]);
    depth++;
}

void
tsi_py_section_end(struct tsi_py_section *section)
{
    depth--;
    PyCriticalSection_End(&section->critical);
}

PyObject *
tsi_py_call_outside(PyObject *function, PyObject *args)
{
    if (depth == 0) {
        return PyObject_CallObject(function, args);
    }
    PyMutex own = {0};
    PyCriticalSection innermost;
    PyCriticalSection_BeginMutex(&innermost, &own);
    PyEval_RestoreThread(PyEval_SaveThread());
    PyObject *result = PyObject_CallObject(function, args);
    PyCriticalSection_End(&innermost);
    return result;
}

// The `self` of a wrapper is a module, so that the wrapper is pickled by its name.
struct wrapper {
    PyMethodDef method;
    PyObject *wrapped;
};

static void
free_wrapper(void *module)
{
    Py_XDECREF(((struct wrapper *)PyModule_GetState(module))->wrapped);
}

static PyObject *
call_wrapped(PyObject *self, PyObject *const *args, Py_ssize_t count, PyObject *keywords)
{
    const struct wrapper *wrapper = PyModule_GetState(self);
    struct tsi_py_section section;
    tsi_py_section_begin(&section);
    PyObject *result = PyObject_Vectorcall(wrapper->wrapped, args, (size_t)count, keywords);
    tsi_py_section_end(&section);
    return result;
}

static PyObject *
new_wrapper(PyMethodDef *method, PyObject *self, PyObject *module_name)
{
    static PyModuleDef definition = {PyModuleDef_HEAD_INIT, .m_name = "tessera.section",
                                     .m_size = sizeof(struct wrapper), .m_free = free_wrapper};
    PyObject *holder = PyModule_Create(&definition);
    if (holder == NULL) {
        return NULL;
    }
    struct wrapper *wrapper = PyModule_GetState(holder);
    wrapper->method = (PyMethodDef){method->ml_name, (PyCFunction)(void (*)(void))call_wrapped,
                                    METH_FASTCALL | METH_KEYWORDS, method->ml_doc};
    wrapper->wrapped = PyCFunction_NewEx(method, self, module_name);
    PyObject *function =
        wrapper->wrapped != NULL ? PyCFunction_NewEx(&wrapper->method, holder, module_name) : NULL;
    Py_DECREF(holder);
    return function;
}

PyObject *
tsi_py_section_function(PyMethodDef *method, PyObject *self)
{
    return new_wrapper(method, self, NULL);
}

int
tsi_py_section_add(PyObject *module, PyMethodDef *methods)
{
    PyObject *name = PyModule_GetNameObject(module);
    int status = name != NULL ? 0 : -1;
    for (PyMethodDef *method = methods; method->ml_name != NULL && status == 0; method++) {
        status = PyModule_Add(module, method->ml_name, new_wrapper(method, module, name));
    }
    Py_XDECREF(name);
    return status;
}

void
tsi_py_allow_revival(PyObject *object)
{
    PyUnstable_EnableTryIncRef(object);
}

bool
tsi_py_try_reference(PyObject *object)
{
    return PyUnstable_TryIncRef(object) != 0;
}

#else

int
tsi_py_section_init(PyObject *)
{
    return 0;
}

void
tsi_py_section_begin(struct tsi_py_section *)
{
}

void
tsi_py_section_end(struct tsi_py_section *)
{
}

PyObject *
tsi_py_call_outside(PyObject *function, PyObject *args)
{
    return PyObject_CallObject(function, args);
}

PyObject *
tsi_py_section_function(PyMethodDef *method, PyObject *self)
{
    return PyCFunction_New(method, self);
}

int
tsi_py_section_add(PyObject *module, PyMethodDef *methods)
{
    return PyModule_AddFunctions(module, methods);
}

void
tsi_py_allow_revival(PyObject *)
{
}

bool
tsi_py_try_reference(PyObject *object)
{
    return Py_REFCNT(object) > 0 && Py_NewRef(object) != NULL;
}

#endif
