// SPDX-License-Identifier: Apache-2.0
//
// Calls from the library into Python: tasks of Python's functions, and the look at signals while a
// routine waits.
//
// All functions of Python's are one to the library; tessera.array._functions.execution finds the
// one that is meant by the task's arguments. It has two names. Workers know the first, which is for
// what can be described without code, and only the process that made the array knows the second.

#include "engine/base/clock.h"
#include "engine/base/reads.h"
#include "python/core/py_box.h"
#include "python/core/py_calls.h"
#include "python/core/py_interrupt.h"

// After Python.h, which has to be the first.
#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>

static thread_local int calls_back; // that are under way
static thread_local tess_task *own_task;
static thread_local bool is_helper; // a function on chunks may be waiting for this thread
static atomic_int tasks_running;

bool
tsi_py_is_called_back(void)
{
    return calls_back > 0 || (is_helper && tasks_running > 0);
}

int
tsi_py_call_back_depth(void)
{
    return calls_back;
}

void
tsi_py_count_call_back(int change)
{
    calls_back += change;
}

bool
tsi_py_may_wait_for(const struct tsi_py_session *home)
{
    if (calls_back > 0 && !home->is_inner) {
        PyErr_SetString(PyExc_RuntimeError,
                        "a function on chunks cannot use a session or a client that was opened "
                        "outside it, since it would wait for itself");
        return false;
    }
    return true;
}

PyObject *
tsi_py_call_back(const char *module_name, const char *name, PyObject *args)
{
    PyObject *module = args != NULL ? PyImport_ImportModule(module_name) : NULL;
    PyObject *function = module != NULL ? PyObject_GetAttrString(module, name) : NULL;
    PyObject *result = function != NULL ? tsi_py_call_outside(function, args) : NULL;
    Py_XDECREF(function);
    Py_XDECREF(module);
    Py_XDECREF(args);
    return result;
}

// How glibc runs the destructors of C++'s thread-local variables. Those of pthread_key_create()
// would come too late, when Python no longer finds the state of the thread.
__attribute__((weak)) int at_thread_exit(void (*run)(void *), void *argument,
                                         void *in_library) __asm__("__cxa_thread_atexit_impl");

// Python must not keep the state of a thread that has ended. Without the GIL, a later thread may
// get the same identity, and the objects that it creates would wait for the dead one to free them.
static void
drop_thread_state(void *)
{
    if (Py_IsInitialized()) {
        (void)PyGILState_Ensure();
        PyGILState_Release(PyGILState_LOCKED);
        PyGILState_Release(PyGILState_UNLOCKED); // for keep_thread_state()
    }
}

// Gives a thread of the library a state that outlives its task. Thread-local and context variables
// then last, as on a thread of Python's; rasterio's open files depend on that.
static void
keep_thread_state(void)
{
    if (PyGILState_GetThisThreadState() == NULL) {
        (void)PyGILState_Ensure();
        (void)PyEval_SaveThread();
        static char in_library;
        if (at_thread_exit != NULL) {
            (void)at_thread_exit(drop_thread_state, NULL, &in_library);
        }
    }
}

// The token, the bytes and the dtype of the result of each stage (engine/base/reads.h). NULL if the
// arguments do not fit together.
static PyObject *
describe_stages(const tess_arguments *arguments)
{
    if (arguments->integer_count <= 1) {
        const long long token = arguments->integer_count > 0 ? arguments->integers[0] : 0;
        return Py_BuildValue("[(Ly#s)]", token, arguments->bytes, (Py_ssize_t)arguments->byte_count,
                             "");
    }
    PyObject *stages = arguments->integer_count % TSI_STAGE_WORDS == 0 ? PyList_New(0) : NULL;
    size_t used = 0;
    for (size_t i = 0; i < arguments->integer_count && stages != NULL; i += TSI_STAGE_WORDS) {
        const int64_t *words = &arguments->integers[i];
        if (words[1] == TSI_STAGE_SELECTION) {
            continue;
        }
        const bool fits = (uint64_t)words[1] <= arguments->byte_count - used && words[2] >= 0 &&
                          words[2] <= UINT8_MAX;
        PyObject *stage =
            fits ? Py_BuildValue("Ly#s", (long long)words[0], arguments->bytes + used,
                                 (Py_ssize_t)words[1], tess_dtype_name((tess_dtype)words[2]))
                 : NULL;
        if (stage == NULL || PyList_Append(stages, stage) < 0) {
            Py_CLEAR(stages);
        }
        Py_XDECREF(stage);
        used += (size_t)words[1];
    }
    return stages;
}

// The start and the step for each axis, if the first stage makes a selection of a source.
static PyObject *
describe_selection(const tess_arguments *arguments)
{
    PyObject *axes = PyList_New(0);
    for (size_t i = 0; i + TSI_STAGE_WORDS <= arguments->integer_count && axes != NULL;
         i += TSI_STAGE_WORDS) {
        const int64_t *words = &arguments->integers[i];
        if (words[1] != TSI_STAGE_SELECTION) {
            continue;
        }
        PyObject *axis = Py_BuildValue("LL", (long long)words[0], (long long)words[2]);
        if (axis == NULL || PyList_Append(axes, axis) < 0) {
            Py_CLEAR(axes);
        }
        Py_XDECREF(axis);
    }
    return axes;
}

// Takes the exception that is set. It comes from outside the user's function, as when a worker
// cannot import the package.
static PyObject *
describe_exception(void)
{
    PyObject *type;
    PyObject *error;
    PyObject *trace;
    PyErr_Fetch(&type, &error, &trace);
    PyErr_NormalizeException(&type, &error, &trace);
    PyObject *text = PyUnicode_FromFormat("Python cannot run it: %R", error);
    Py_XDECREF(type);
    Py_XDECREF(error);
    Py_XDECREF(trace);
    return text;
}

struct running {
    const tess_task *task;
    const atomic_bool *may_finish; // may be NULL
};

static bool
must_stop(const void *context)
{
    const struct running *running = context;
    return running->task->is_cancelled(running->task) &&
           (running->may_finish == NULL || !*running->may_finish || tsi_py_calls_is_closing());
}

// The task's `user` names the function of tessera.array._functions.execution that runs a stage.
// That returns None, or why the task failed. An instance of a subclass of str means that the result
// did not fit its declaration, which the scheduler does not retry.
static tess_status
run_task(tess_task *task)
{
    keep_thread_state();
    const PyGILState_STATE gil = PyGILState_Ensure();
    struct tsi_py_interruptible interruptible;
    const struct running running = {task, tsi_py_calls_may_finish()};
    tsi_py_interrupt_enter(&interruptible, TSI_PY_INTERRUPT_FUNCTION, must_stop, &running);
    tess_task *outer_task = own_task;
    own_task = task;
    tasks_running++;
    calls_back++;
    PyObject *failure = tsi_py_call_back(
        "tessera.array._functions.execution", "run_stages",
        Py_BuildValue("sNLNNN", task->user, describe_stages(&task->arguments),
                      (long long)task->chunk, tsi_py_box_inputs(task), tsi_py_box_results(task),
                      describe_selection(&task->arguments)));
    calls_back--;
    tasks_running--;
    own_task = outer_task;
    tsi_py_interrupt_leave(&interruptible);
    tess_status status = TESS_OK;
    if (failure != Py_None) {
        failure = failure != NULL ? failure : describe_exception();
        const char *text = failure != NULL ? PyUnicode_AsUTF8AndSize(failure, NULL) : NULL;
        const bool is_misfit = text != NULL && !PyUnicode_CheckExact(failure);
        status = task->fail(task, is_misfit ? TESS_EDTYPE : TESS_EINVAL, "%s",
                            text != NULL ? text : "Python cannot run it");
    }
    Py_XDECREF(failure);
    PyErr_Clear();
    PyGILState_Release(gil);
    return status;
}

int
tsi_py_watch(void *user, const tess_progress *progress)
{
    const PyGILState_STATE gil = PyGILState_Ensure();
    calls_back++;
    if (PyErr_Occurred() == NULL && PyErr_CheckSignals() == 0 && user == NULL) {
        Py_XDECREF(tsi_py_call_back("tessera._runtime.progress", "tell",
                                    Py_BuildValue("KKd", (unsigned long long)progress->tasks_done,
                                                  (unsigned long long)progress->tasks_total,
                                                  (double)progress->elapsed_ns / 1e9)));
    }
    calls_back--;
    const bool goes_on = PyErr_Occurred() == NULL;
    PyGILState_Release(gil);
    return goes_on;
}

static PyObject *
run_called_back(PyObject *, PyObject *function)
{
    calls_back++;
    PyObject *result = PyObject_CallNoArgs(function);
    calls_back--;
    return result;
}

static PyObject *
set_helper(PyObject *, PyObject *value)
{
    const bool before = is_helper;
    is_helper = value == Py_True;
    return PyBool_FromLong(before);
}

static PyObject *
is_cancelled(PyObject *, PyObject *)
{
    return PyBool_FromLong(own_task != NULL && own_task->is_cancelled(own_task));
}

// Python's exit ends other threads wherever they are, and the locks that they hold stay taken.
static PyObject *
await_functions(PyObject *, PyObject *)
{
    const uint64_t until_ns = tsi_clock_ns() + 3 * TSI_SECOND;
    PyThreadState *state = PyEval_SaveThread();
    do {
        (void)poll(NULL, 0, 1);
    } while (tasks_running > 0 && tsi_clock_ns() < until_ns);
    PyEval_RestoreThread(state);
    Py_RETURN_NONE;
}

// These touch only the state of their thread, so they run outside the section.
static PyMethodDef methods[] = {
    {"await_functions", await_functions, METH_NOARGS,
     "await_functions()\n--\n\n"
     "Waits up to three seconds for the functions on chunks that still run in this process."},
    {"is_cancelled", is_cancelled, METH_NOARGS,
     "is_cancelled()\n--\n\nWhether this thread runs a task whose compute has ended."},
    {"set_helper", set_helper, METH_O,
     "set_helper(is_helper, /)\n--\n\n"
     "Sets whether a function on chunks may wait for this thread, and returns the earlier value."},
    {"run_called_back", run_called_back, METH_O,
     "run_called_back(function, /)\n--\n\nCalls `function` on behalf of a task."},
    {NULL, NULL, 0, NULL},
};

static void
forget_tasks(void)
{
    tasks_running = own_task != NULL;
}

int
tsi_py_function_init(PyObject *module)
{
    static const tess_function described = {TSI_FUNCTION_PYTHON, run_task, "run_own"};
    static const tess_function local = {TSI_FUNCTION_PYTHON_LOCAL, run_task, "run_own"};
    static tess_function of_worker = {TSI_FUNCTION_PYTHON, run_task, "run_described"};
    if (tess_function_register(&described) != TESS_OK ||
        tess_function_register(&local) != TESS_OK) {
        PyErr_SetString(PyExc_ImportError, "the function \"python\" cannot be registered");
        return -1;
    }
    tsi_py_interrupt_init();
    tsi_py_retries_init();
    (void)pthread_atfork(NULL, NULL, forget_tasks);
    if (PyModule_AddFunctions(module, methods) < 0 || tsi_py_box_init(module) < 0 ||
        tsi_py_calls_init(module) < 0) {
        return -1;
    }
    PyObject *capsule = PyCapsule_New(&of_worker, "tessera._core.worker_function", NULL);
    const int status = PyModule_AddObjectRef(module, "worker_function", capsule);
    Py_XDECREF(capsule);
    return status;
}
