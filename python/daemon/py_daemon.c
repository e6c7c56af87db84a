// SPDX-License-Identifier: Apache-2.0
//
// tessera._daemon: tessera-worker inside the interpreter that it started (worker/daemon/python.c).
// Like the program, it contains the engine; tessera._core hands it the functions that run Python.

#include "python/daemon/py_operate.h"

#include <stdatomic.h>

#include "engine/base/reads.h"
#include "python/core/py_section.h"
#include "tessera/function.h"
#include "worker/daemon/start.h"
#include "worker/loop/marks.h"

#define PROCESS "tessera._worker.process"

static tess_function pickled;
static atomic_bool has_unpickled; // since the last rest

static tess_status
run_python(tess_task *task)
{
    return tsi_py_plugins_await(task) ? pickled.run(task) : TESS_ECANCELLED;
}

static tess_status
run_pickled(tess_task *task)
{
    const tess_status status = run_python(task);
    has_unpickled = true;
    return status;
}

// Calls a function of the package, with `word` unless that is NULL.
static bool
call(const char *name, const char *word)
{
    PyObject *module = PyImport_ImportModule(PROCESS);
    PyObject *result =
        module != NULL ? PyObject_CallMethod(module, name, word != NULL ? "y" : NULL, word) : NULL;
    const bool is_good = result != NULL;
    if (!is_good) {
        PyErr_Print();
    }
    Py_XDECREF(result);
    Py_XDECREF(module);
    return is_good;
}

static void
rest(void)
{
    if (atomic_exchange(&has_unpickled, false)) {
        const PyGILState_STATE gil = PyGILState_Ensure();
        (void)call("rest", NULL);
        PyGILState_Release(gil);
    }
}

static bool
register_functions(struct tsi_worker_options *options)
{
    const tess_function *described = PyCapsule_Import("tessera._core.worker_function", 0);
    if (described == NULL) {
        PyErr_Print();
        return false;
    }
    pickled = (tess_function){TSI_FUNCTION_PICKLED, described->run, "run_pickled"};
    const tess_function noted = {pickled.name, run_pickled, pickled.user};
    options->rest = options->allow_pickle ? rest : NULL;
    options->plugins = tsi_py_plugins;
    const tess_function named = {described->name, run_python, described->user};
    return tess_function_register(&named) == TESS_OK &&
           (!options->allow_pickle || tess_function_register(&noted) == TESS_OK);
}

static bool
share_interpreter(struct tsi_worker_options *options)
{
    options->interpreter = PyCapsule_Import("tessera._core.interpreter", 0);
    if (options->interpreter == NULL) {
        PyErr_Print();
    } else if (options->marks != NULL) {
        options->interpreter->mark(&options->marks->has_called);
    }
    return options->interpreter != NULL;
}

// The traceback has been printed. If it went to a client, the log gets the exception too.
static void
log_load_failure(const char *module)
{
    const bool is_in_log = PySys_GetObject("stderr") == PySys_GetObject("__stderr__");
    PyObject *error = is_in_log ? NULL : PySys_GetObject("last_value");
    PyObject *reason = error != NULL ? PyObject_Repr(error) : NULL;
    const char *text = reason != NULL ? PyUnicode_AsUTF8AndSize(reason, NULL) : NULL;
    tsi_log(TSI_LOG_ERROR, "cannot start", "--python-module: cannot load %s%s%s", module,
            text != NULL ? ": " : "", text != NULL ? text : "");
    Py_XDECREF(reason);
    PyErr_Clear();
}

static bool
load(struct tsi_worker_options *options)
{
    const PyGILState_STATE gil = PyGILState_Ensure();
    bool is_good =
        register_functions(options) && (!options->calls_on_threads || share_interpreter(options));
    for (int i = 0; is_good && i < options->python_module_count; i++) {
        is_good = call("load", options->python_modules[i]);
        if (!is_good) {
            log_load_failure(options->python_modules[i]);
        }
    }
    is_good = is_good && (!options->calls_on_threads || call("start_calls", NULL));
    PyGILState_Release(gil);
    return is_good;
}

static PyObject *
run(PyObject *, PyObject *words)
{
    const int count = (int)PyTuple_Size(words);
    char **argv = PyMem_Calloc((size_t)count + 1, sizeof *argv);
    if (argv == NULL) {
        return PyErr_NoMemory();
    }
    for (int i = 0; i < count && PyErr_Occurred() == NULL; i++) {
        argv[i] = PyBytes_AsString(PyTuple_GetItem(words, i));
    }
    PyObject *exit_code = NULL;
    if (PyErr_Occurred() == NULL && count > 0) {
        PyThreadState *state = PyEval_SaveThread();
        const int code = tsi_worker_start(count, argv, load);
        PyEval_RestoreThread(state);
        exit_code = PyLong_FromLong(code);
    }
    PyMem_Free(argv);
    return exit_code;
}

static PyMethodDef methods[] = {
    {"run", run, METH_VARARGS,
     "run(*argv)\n--\n\nRuns the worker of this command line, and returns its exit code."},
    {NULL, NULL, 0, NULL},
};

static struct PyModuleDef definition = {
    PyModuleDef_HEAD_INIT,
    .m_name = "tessera._daemon",
    .m_doc = "tessera-worker inside an interpreter.",
    .m_size = -1,
    .m_methods = methods,
};

PyMODINIT_FUNC PyInit__daemon(void);

PyMODINIT_FUNC
PyInit__daemon(void)
{
    PyObject *module = PyModule_Create(&definition);
    // The mailbox has a lock of its own, and all else is set once, so nothing needs the section.
    if (module != NULL && (tsi_py_section_init(module) < 0 ||
                           PyModule_AddFunctions(module, tsi_py_operate_methods) < 0)) {
        Py_CLEAR(module);
    }
    return module;
}
