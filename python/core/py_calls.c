// SPDX-License-Identifier: Apache-2.0
//
// Pickled calls in the process of a worker or a runner. In a worker, they share a fixed number of
// turns with the functions on chunks, and the worker's loop watches them
// (worker/loop/interpreter.h).
//
// The GIL is taken before the lock of the list, never after it.

#include "python/core/py_calls.h"

#include <poll.h>
#include <sys/eventfd.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/gate.h"
#include "engine/base/number.h"
#include "engine/base/thread.h"
#include "engine/task/request.h"
#include "python/core/py_interrupt.h"
#include "worker/loop/interpreter.h"

// How long a terminated call may keep the GIL before the worker is restarted.
#define FROZEN_NS (10 * TSI_SECOND)
// For how long the interpreter counts as responsive after it has answered.
#define ANSWER_NS (100 * TSI_MILLISECOND)
enum { RELEASED_MAX = 256, QUICK_LOOKS = 100, LOOK_MS = 20 };

enum turn { TURN_NONE, TURN_HELD, TURN_PAUSED };

struct call {
    LIST_ENTRY(call) link;
    tess_request *request; // NULL: the thread runs no call that is listed
    _Atomic(enum turn) turn;
    _Atomic uint64_t spared_until_ns; // it is not interrupted before
};

static thread_local struct call own;
static thread_local const atomic_bool *own_may_finish;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, call) running;

// These are set before the first call.
static struct tsi_gate gate;
static int turns; // 0: this process is no such worker
static int stop_fd = -1;
static bool *has_called;

static _Atomic(const struct tsi_request_calls *) library; // once an object was held

static _Atomic uint64_t closing_ns = UINT64_MAX;

static atomic_bool is_probing;
static _Atomic uint64_t answered_ns;

static void *
probe(void *)
{
    PyGILState_Release(PyGILState_Ensure());
    answered_ns = tsi_clock_ns();
    is_probing = false;
    return NULL;
}

// A wait for the GIL cannot be given up, and a call may keep it for hours. So another thread tries
// it first, and the task of this one can still move to another worker meanwhile.
static void
await_interpreter(const atomic_bool *gives_up)
{
    pthread_t thread;
    pthread_mutex_lock(&lock);
    const bool has_calls = !LIST_EMPTY(&running);
    pthread_mutex_unlock(&lock);
    if (has_calls && tsi_clock_ns() > answered_ns + ANSWER_NS &&
        !atomic_exchange(&is_probing, true) &&
        (tsi_thread_start(&thread, probe, NULL) != 0 || pthread_detach(thread) != 0)) {
        is_probing = false;
    }
    for (int looks = 0; is_probing && !*gives_up; looks++) {
        poll(NULL, 0, looks < QUICK_LOOKS ? 1 : LOOK_MS);
    }
}

static void
begin_turn(const atomic_bool *gives_up, const atomic_bool *may_finish)
{
    own_may_finish = may_finish;
    tsi_gate_enter(&gate, false, gives_up);
    await_interpreter(gives_up);
}

const atomic_bool *
tsi_py_calls_may_finish(void)
{
    return own_may_finish;
}

bool
tsi_py_calls_is_closing(void)
{
    return tsi_clock_ns() >= closing_ns;
}

static void
take_turn(void)
{
    static const atomic_bool never;
    if (!tsi_gate_try(&gate)) {
        PyThreadState *state = PyEval_SaveThread();
        tsi_gate_enter(&gate, false, &never);
        PyEval_RestoreThread(state);
    }
    own.turn = TURN_HELD;
}

static void
give_up_turn(enum turn next)
{
    if (own.turn == TURN_HELD) {
        tsi_gate_leave();
    }
    own.turn = next;
}

void
tsi_py_calls_pause(void)
{
    if (own.turn == TURN_HELD && !tsi_py_is_called_back()) {
        give_up_turn(TURN_PAUSED);
    }
}

void
tsi_py_calls_resume(void)
{
    if (own.turn == TURN_PAUSED && !tsi_py_is_called_back()) {
        take_turn();
    }
}

void
tsi_py_calls_end(void)
{
    if (own.request != NULL) {
        give_up_turn(TURN_NONE);
        pthread_mutex_lock(&lock);
        LIST_REMOVE(&own, link);
        own.request = NULL;
        own.spared_until_ns = 0;
        pthread_mutex_unlock(&lock);
    }
}

static uint64_t
terminated_ns(const tess_request *request)
{
    return tsi_request_calls_of(request)->terminated_ns(request);
}

static struct tsi_interpreter_calls
look(void)
{
    struct tsi_interpreter_calls calls = {.terminated_ns = UINT64_MAX};
    const uint64_t now = tsi_clock_ns();
    int held = 0;
    int overdue = 0;
    pthread_mutex_lock(&lock);
    for (const struct call *one = LIST_FIRST(&running); one != NULL; one = LIST_NEXT(one, link)) {
        const uint64_t since_ns = terminated_ns(one->request);
        calls.running++;
        held += one->turn == TURN_HELD ? 1 : 0;
        if (since_ns != 0) {
            const uint64_t interrupted_ns = tsi_number_larger_u64(since_ns, one->spared_until_ns);
            calls.cleaned_ns = tsi_number_larger_u64(calls.cleaned_ns,
                                                     interrupted_ns + TSI_INTERPRETER_CLEANUP_NS);
            calls.terminated++;
            calls.terminated_ns = since_ns < calls.terminated_ns ? since_ns : calls.terminated_ns;
            overdue +=
                one->turn == TURN_HELD && now > since_ns + TSI_INTERPRETER_PATIENCE_NS ? 1 : 0;
        }
    }
    pthread_mutex_unlock(&lock);
    calls.has_all_turns = held >= turns || is_probing;
    calls.is_stuck =
        overdue >= turns || (calls.terminated > 0 && tsi_py_interrupt_wait_ns() > FROZEN_NS);
    return calls;
}

static void
condemn(const char *text)
{
    pthread_mutex_lock(&lock);
    const struct call *first = LIST_FIRST(&running);
    if (first != NULL && LIST_NEXT(first, link) == NULL) {
        tsi_request_calls_of(first->request)->terminate(first->request, TESS_EMEMLIMIT, text);
    }
    pthread_mutex_unlock(&lock);
}

// The calls of a failed compute are cancelled, but their runners terminate them only now.
static void
dismiss(uint64_t finish_ns)
{
    if (closing_ns != UINT64_MAX) {
        return;
    }
    closing_ns = tsi_clock_ns() + finish_ns;
    pthread_mutex_lock(&lock);
    for (struct call *one = LIST_FIRST(&running); one != NULL; one = LIST_NEXT(one, link)) {
        if (one->request->is_cancelled(one->request) && terminated_ns(one->request) == 0) {
            one->spared_until_ns = closing_ns;
        }
    }
    pthread_mutex_unlock(&lock);
    (void)!write(stop_fd, &(uint64_t){1}, sizeof(uint64_t));
}

static void
mark(bool *flag)
{
    has_called = flag;
}

static tess_request *
required_request(void)
{
    tess_request *request = tsi_py_request();
    if (request == NULL) {
        PyErr_SetString(PyExc_RuntimeError, "this thread runs no task");
    }
    return request;
}

static PyObject *
share_turns(PyObject *, PyObject *args)
{
    if (!PyArg_ParseTuple(args, "i:share_turns", &turns)) {
        return NULL;
    }
    tsi_gate_init(&gate, turns);
    stop_fd = eventfd(0, EFD_CLOEXEC);
    return stop_fd >= 0 ? PyLong_FromLong(stop_fd) : PyErr_SetFromErrno(PyExc_OSError);
}

static PyObject *
begin_call(PyObject *, PyObject *needs_turn)
{
    tess_request *request = required_request();
    if (request == NULL) {
        return NULL;
    }
    if (turns > 0 && needs_turn == Py_True) {
        own.request = request;
        pthread_mutex_lock(&lock);
        LIST_INSERT_HEAD(&running, &own, link);
        pthread_mutex_unlock(&lock);
        take_turn();
    }
    if (has_called != NULL) {
        *has_called = true;
    }
    return PyBool_FromLong(tsi_request_calls_of(request)->begin(request));
}

static PyObject *
secede(PyObject *, PyObject *)
{
    give_up_turn(TURN_NONE);
    Py_RETURN_NONE;
}

static PyObject *
postpone(PyObject *, PyObject *args)
{
    tess_request *request = required_request();
    unsigned pause_ms;
    if (request == NULL || !PyArg_ParseTuple(args, "I:postpone", &pause_ms)) {
        return NULL;
    }
    tsi_request_calls_of(request)->postpone(request, pause_ms);
    Py_RETURN_NONE;
}

struct watched {
    const tess_request *request;
    const struct call *call;
};

static bool
must_stop(const void *context)
{
    const struct watched *watched = context;
    return terminated_ns(watched->request) != 0 && tsi_clock_ns() >= watched->call->spared_until_ns;
}

static PyObject *
call_interruptibly(PyObject *, PyObject *function)
{
    struct tsi_py_interruptible interruptible;
    const tess_request *request = required_request();
    if (request == NULL) {
        return NULL;
    }
    const struct watched watched = {request, &own};
    tsi_py_interrupt_enter(&interruptible, TSI_PY_INTERRUPT_CALL, must_stop, &watched);
    PyObject *result = PyObject_CallNoArgs(function);
    tsi_py_interrupt_leave(&interruptible);
    return result;
}

static PyObject *
hold_object(PyObject *, PyObject *args)
{
    tess_request *request = required_request();
    long long token;
    unsigned long long bytes;
    if (request == NULL || !PyArg_ParseTuple(args, "LK:hold_object", &token, &bytes)) {
        return NULL;
    }
    library = tsi_request_calls_of(request);
    return library->hold(request, (uint64_t)token, bytes) ? Py_NewRef(Py_None) : PyErr_NoMemory();
}

static PyObject *
released_objects(PyObject *, PyObject *)
{
    uint64_t tokens[RELEASED_MAX];
    PyThreadState *state = PyEval_SaveThread();
    const size_t count = library != NULL ? library->await_released(tokens, RELEASED_MAX) : 0;
    PyEval_RestoreThread(state);
    PyObject *list = PyList_New((Py_ssize_t)count);
    for (size_t i = 0; i < count && list != NULL; i++) {
        PyObject *token = PyLong_FromLongLong((long long)tokens[i]);
        if (token == NULL || PyList_SetItem(list, (Py_ssize_t)i, token) < 0) {
            Py_CLEAR(list);
        }
    }
    return list;
}

// A forked child of a call has only that thread, and must not wait for the turns of the others.
static void
forget_parent(void)
{
    pthread_mutex_init(&lock, NULL);
    LIST_INIT(&running);
    own.request = NULL;
    own.turn = TURN_NONE;
}

// These have locks of their own, so they run outside the section.
static PyMethodDef methods[] = {
    {"share_turns", share_turns, METH_VARARGS,
     "share_turns(count, /)\n--\n\nSets the number of turns. Returns a descriptor that becomes "
     "readable when the worker takes no more calls."},
    {"begin_call", begin_call, METH_O,
     "begin_call(needs_turn, /)\n--\n\nWaits for a turn. Returns False if the task has gone back "
     "to the queue meanwhile."},
    {"secede", secede, METH_NOARGS, "Gives up the turn of this thread's call for good."},
    {"postpone", postpone, METH_VARARGS,
     "postpone(pause_ms, /)\n--\n\nGives this thread's task back to the queue."},
    {"call_interruptibly", call_interruptibly, METH_O,
     "call_interruptibly(function, /)\n--\n\nCalls `function`, and raises KeyboardInterrupt in it "
     "if this thread's task is terminated."},
    {"hold_object", hold_object, METH_VARARGS,
     "hold_object(token, size, /)\n--\n\nTells the queue that this process has an object, or with "
     "the size 0 that it has dropped it."},
    {"released_objects", released_objects, METH_NOARGS,
     "Waits until objects that were held are not needed any more, and returns their tokens."},
    {NULL, NULL, 0, NULL},
};

int
tsi_py_calls_init(PyObject *module)
{
    static struct tsi_interpreter interpreter = {.begin_turn = begin_turn,
                                                 .end_turn = tsi_gate_leave,
                                                 .look = look,
                                                 .condemn = condemn,
                                                 .dismiss = dismiss,
                                                 .mark = mark};
    pthread_atfork(NULL, NULL, forget_parent);
    PyObject *capsule = PyCapsule_New(&interpreter, "tessera._core.interpreter", NULL);
    const int status = PyModule_AddObjectRef(module, "interpreter", capsule);
    Py_XDECREF(capsule);
    return status < 0 ? status : PyModule_AddFunctions(module, methods);
}
