// SPDX-License-Identifier: Apache-2.0
//
// The module itself: what the other files have, and setup(), by which the Python part tells its
// class of arrays.

#include "python/core/py.h"

#include "engine/base/memory.h"
#include "engine/base/secrets.h"

PyTypeObject *tsi_py_result_type;

static PyObject *
setup(PyObject *, PyObject *args)
{
    PyObject *type = NULL;
    PyObject *current = NULL;
    PyObject *folder = NULL;
    if (!PyArg_ParseTuple(args, "OOU:setup", &type, &current, &folder)) {
        return NULL;
    }
    if (!PyType_Check(type) || !PyType_IsSubtype((PyTypeObject *)type, tsi_py_array_type)) {
        PyErr_SetString(PyExc_TypeError, "setup: the class of arrays is no subclass of Array");
        return NULL;
    }
    if (tsi_py_site_init(folder) < 0) {
        return NULL;
    }
    tsi_py_result_type = (PyTypeObject *)Py_NewRef(type);
    tsi_py_current = Py_NewRef(current);
    Py_RETURN_NONE;
}

PyObject *
tsi_py_raise(tess_status status, const char *text)
{
    if (PyErr_Occurred() != NULL) {
        return NULL;
    }
    // A message may have been cut within a character.
    PyObject *message = PyUnicode_DecodeUTF8(text, (Py_ssize_t)strlen(text), "replace");
    PyObject *error = tsi_py_call_back("tessera._runtime.errors", "exception_of",
                                       Py_BuildValue("sN", tess_status_name(status), message));
    if (error != NULL) {
        PyErr_SetObject((PyObject *)Py_TYPE(error), error);
        Py_DECREF(error);
    }
    return NULL;
}

PyObject *
tsi_py_attribute(PyObject *object, struct tsi_py_name *name)
{
    if (name->string == NULL) {
        name->string = PyUnicode_InternFromString(name->text);
    }
    return name->string != NULL ? PyObject_GetAttr(object, name->string) : NULL;
}

static PyObject *
hide_secrets(PyObject *, PyObject *text)
{
    PyObject *bytes = PyUnicode_AsEncodedString(text, "utf-8", "backslashreplace");
    if (bytes == nullptr) {
        return nullptr;
    }
    const char *given = PyBytes_AsString(bytes);
    PyObject *made = nullptr;
    if (tsi_secrets_find(given, strlen(given)).count == 0) {
        made = Py_NewRef(text);
    } else {
        char *copy = tsi_strdup(given);
        if (copy != nullptr) {
            tsi_secrets_hide(copy);
        }
        made = copy != nullptr ? PyUnicode_DecodeUTF8(copy, (Py_ssize_t)strlen(copy), "replace")
                               : PyErr_NoMemory();
        tsi_free(copy);
    }
    Py_DECREF(bytes);
    return made;
}

static PyMethodDef setup_methods[] = {
    {"hide_secrets", hide_secrets, METH_O, "hide_secrets(text, /)\n--\n\n"},
    {"setup", setup, METH_VARARGS,
     "setup(array_type, current, folder)\n--\n\n"
     "Names the class of new arrays, who tells the current session, "
     "and the package's folder."},
    {NULL, NULL, 0, NULL},
};

static int
add_all(PyObject *module)
{
    PyMethodDef *const methods[] = {
        setup_methods,          tsi_py_session_methods,   tsi_py_lend_methods,
        tsi_py_array_methods,   tsi_py_create_methods,    tsi_py_operation_methods,
        tsi_py_compute_methods, tsi_py_optimize_methods,  tsi_py_retries_methods,
        tsi_py_apply_methods,   tsi_py_transport_methods, tsi_py_stage_methods,
        tsi_py_store_methods,   tsi_py_files_methods,     tsi_py_value_methods,
        tsi_py_call_methods,    tsi_py_serve_methods,     tsi_py_worker_methods,
        tsi_py_profile_methods, tsi_py_netcdf3_methods,   tsi_py_shortcut_methods,
        tsi_py_nested_methods,  tsi_py_dlpack_methods,    tsi_py_filling_methods,
        tsi_py_draft_methods,   tsi_py_accesses_methods,  tsi_py_shared_fs_methods,
        tsi_py_fence_methods,
    };
    for (size_t i = 0; i < sizeof methods / sizeof methods[0]; i++) {
        if (tsi_py_section_add(module, methods[i]) < 0) {
            return -1;
        }
    }
    if (tsi_py_session_init(module) < 0 || tsi_py_array_init(module) < 0 ||
        tsi_py_routine_init(module) < 0 || tsi_py_function_init(module) < 0 ||
        tsi_py_operator_init(module) < 0 || tsi_py_result_init(module) < 0) {
        return -1;
    }
    return tsi_py_operation_init(module) < 0 || tsi_py_argument_init(module) < 0
               ? -1
               : PyModule_AddStringConstant(module, "version", tess_version());
}

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "tessera._core",
    .m_doc = "Sessions, arrays and operations of the C library.",
    .m_size = -1,
};

PyMODINIT_FUNC PyInit__core(void);

PyMODINIT_FUNC
PyInit__core(void)
{
    PyObject *module = PyModule_Create(&definition);
    if (module != NULL && (tsi_py_section_init(module) < 0 || add_all(module) < 0)) {
        Py_CLEAR(module);
    }
    return module;
}
