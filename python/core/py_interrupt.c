// SPDX-License-Identifier: Apache-2.0
//
// Interrupts Python functions on chunks whose compute has ended, and calls that were terminated.
//
// A thread watches while any of them runs. It raises KeyboardInterrupt in a call at once, and in a
// function after half a second. The task then has 30 seconds to clean up before the next
// interruption.
//
// Python delivers the exception only between two instructions, so the programs that belong to the
// task, and that it may be waiting for, are killed too. A program that later tasks may use is
// spared (tessera._runtime.subprocesses), unless the task waits for it to end.
//
// The GIL is taken before the lock of the list, never after it.

#include "python/core/py_interrupt.h"

#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/process.h"
#include "engine/base/thread.h"

enum { LOOK_MS = 100, FUNCTION_LOOKS = 5, CALL_LOOKS = 1, CLEANUP_LOOKS = 300 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, tsi_py_interruptible) running;
static bool is_watched;
static _Atomic uint64_t waiting_since_ns; // for the GIL

static bool
is_due(const struct tsi_py_interruptible *one)
{
    const int first = one->kind == TSI_PY_INTERRUPT_CALL ? CALL_LOOKS : FUNCTION_LOOKS;
    return one->looks % CLEANUP_LOOKS == first;
}

// This is much cheaper than listing the children of the calling thread, and reaps none of them.
static bool
may_have_children(void)
{
    siginfo_t info;
    return waitid(P_ALL, 0, &info, WEXITED | WNOHANG | WNOWAIT | __WNOTHREAD) == 0 ||
           errno != ECHILD;
}

static bool
contains(const tsi_process_list *processes, pid_t process)
{
    for (size_t i = 0; i < processes->count; i++) {
        if (processes->items[i] == process) {
            return true;
        }
    }
    return false;
}

static void
kill_program(pid_t program)
{
    kill(program, SIGSTOP);
    tsi_process_kill_descendants(program);
    kill(program, SIGKILL);
}

// Appends the programs that the tasks which are due have started.
static void
list_programs(tsi_process_list *programs)
{
    pthread_mutex_lock(&lock);
    for (const struct tsi_py_interruptible *one = LIST_FIRST(&running); one != NULL;
         one = LIST_NEXT(one, link)) {
        size_t kept = programs->count;
        if (is_due(one)) {
            tsi_process_list_children_of_thread(one->thread_id, programs);
        }
        for (size_t i = kept; i < programs->count; i++) {
            if (!contains(&one->earlier, programs->items[i])) {
                programs->items[kept++] = programs->items[i];
            }
        }
        programs->count = kept;
    }
    pthread_mutex_unlock(&lock);
}

// Keeps only the programs that other tasks may use. Python may release the GIL, so the caller must
// not hold the lock.
static void
keep_shared(tsi_process_list *programs)
{
    PyObject *module = PyImport_ImportModule("tessera._runtime.subprocesses");
    PyObject *shared =
        module == NULL ? NULL
                       : PyObject_CallMethod(module, "shared", "y#", (const char *)programs->items,
                                             (Py_ssize_t)(programs->count * sizeof(pid_t)));
    size_t kept = 0;
    for (size_t i = 0; shared != NULL && i < programs->count; i++) {
        if (PyList_GetItem(shared, (Py_ssize_t)i) == Py_True) {
            programs->items[kept++] = programs->items[i];
        }
    }
    programs->count = kept;
    Py_XDECREF(shared);
    Py_XDECREF(module);
    PyErr_Clear();
}

// The programs are listed first, so that those of a `finally` block are not among them.
static void
interrupt(struct tsi_py_interruptible *one, const tsi_process_list *shared)
{
    tsi_process_list children = {0};
    tsi_process_list_children_of_thread(one->thread_id, &children);
    PyThreadState_SetAsyncExc(one->thread, PyExc_KeyboardInterrupt);
    one->was_raised = true;
    tsi_vec_clear(&one->spared);
    for (size_t i = 0; i < children.count; i++) {
        const pid_t child = children.items[i];
        if (contains(shared, child)) {
            (void)tsi_vec_push(&one->spared, child);
        } else if (!contains(&one->earlier, child)) {
            kill_program(child);
        }
    }
    tsi_vec_fini(&children);
}

// No later task could use a program whose end an interrupted task waits for, as in os.system().
static void
kill_awaited(const struct tsi_py_interruptible *one)
{
    const pid_t awaited = one->spared.count > 0 ? tsi_process_awaited_by_thread(one->thread_id) : 0;
    if (awaited > 0 && contains(&one->spared, awaited)) {
        kill_program(awaited);
    }
}

static void
raise_in_due(void)
{
    waiting_since_ns = tsi_clock_ns();
    const PyGILState_STATE gil = PyGILState_Ensure();
    waiting_since_ns = 0;
    tsi_process_list programs = {0};
    list_programs(&programs);
    if (programs.count > 0) {
        keep_shared(&programs);
    }
    pthread_mutex_lock(&lock);
    for (struct tsi_py_interruptible *one = LIST_FIRST(&running); one != NULL;
         one = LIST_NEXT(one, link)) {
        if (is_due(one)) {
            interrupt(one, &programs);
        }
    }
    pthread_mutex_unlock(&lock);
    tsi_vec_fini(&programs);
    PyGILState_Release(gil);
}

// False if no function runs any more. Python's exit ends the threads of those that still run, and
// their entries in the list are on their stacks.
static bool
look(void)
{
    bool any = false;
    pthread_mutex_lock(&lock);
    for (struct tsi_py_interruptible *one = LIST_FIRST(&running); one != NULL && Py_IsInitialized();
         one = LIST_NEXT(one, link)) {
        one->looks += one->must_stop(one->task) ? 1 : 0;
        any = any || is_due(one);
        kill_awaited(one);
    }
    const bool goes_on = is_watched = !LIST_EMPTY(&running);
    pthread_mutex_unlock(&lock);
    if (any && Py_IsInitialized()) {
        raise_in_due();
    }
    return goes_on;
}

static void *
watch(void *)
{
    do {
        poll(NULL, 0, LOOK_MS);
    } while (look());
    return NULL;
}

static bool
start_watching(void)
{
    pthread_t thread;
    return tsi_thread_start(&thread, watch, NULL) == 0 && pthread_detach(thread) == 0;
}

static void
forget_parent(void)
{
    pthread_mutex_init(&lock, NULL);
    LIST_INIT(&running);
    is_watched = false;
}

void
tsi_py_interrupt_init(void)
{
    pthread_atfork(NULL, NULL, forget_parent);
}

void
tsi_py_interrupt_enter(struct tsi_py_interruptible *one, enum tsi_py_interrupt_kind kind,
                       bool (*must_stop)(const void *task), const void *task)
{
    *one = (struct tsi_py_interruptible){.kind = kind,
                                         .must_stop = must_stop,
                                         .task = task,
                                         .thread = PyThread_get_thread_ident(),
                                         .thread_id = (pid_t)syscall(SYS_gettid)};
    if (may_have_children()) {
        tsi_process_list_children_of_thread(one->thread_id, &one->earlier);
    }
    pthread_mutex_lock(&lock);
    LIST_INSERT_HEAD(&running, one, link);
    is_watched = is_watched || start_watching();
    pthread_mutex_unlock(&lock);
}

void
tsi_py_interrupt_leave(struct tsi_py_interruptible *one)
{
    pthread_mutex_lock(&lock);
    LIST_REMOVE(one, link);
    pthread_mutex_unlock(&lock);
    tsi_vec_fini(&one->earlier);
    tsi_vec_fini(&one->spared);
    if (one->was_raised) {
        PyThreadState_SetAsyncExc(one->thread, NULL); // it may not have been delivered
    }
}

uint64_t
tsi_py_interrupt_wait_ns(void)
{
    const uint64_t since_ns = waiting_since_ns;
    return since_ns != 0 ? tsi_clock_ns() - since_ns : 0;
}

// Python may block the threads that still run at its exit.
bool
tsi_py_interrupt_has_frozen(void)
{
    if (Py_IsInitialized()) {
        return false;
    }
    pthread_mutex_lock(&lock);
    const bool is_running = !LIST_EMPTY(&running);
    pthread_mutex_unlock(&lock);
    return is_running;
}
