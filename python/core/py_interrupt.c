// SPDX-License-Identifier: Apache-2.0
//
// Interrupts Python functions on chunks whose compute has ended.
//
// A thread watches while any of them runs. It raises KeyboardInterrupt in a function that outlives
// its compute, and does so again every half second. Python delivers that only between two
// instructions, so from the second time on the programs that the function's thread has started, and
// may be waiting for, are killed.
//
// The GIL is taken before the lock of the list, never after it.

#include "python/core/py_interrupt.h"

#include <poll.h>
#include <pthread.h>
#include <sys/syscall.h>
#include <unistd.h>

#include "engine/base/process.h"
#include "engine/base/thread.h"

enum { LOOK_MS = 100, LOOKS_BETWEEN = 5 };

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static LIST_HEAD(, tsi_py_interruptible) running;
static bool is_watched;

static bool
is_due(const struct tsi_py_interruptible *one)
{
    return one->looks > 0 && one->looks % LOOKS_BETWEEN == 0;
}

static void
raise_in_due(void)
{
    const PyGILState_STATE gil = PyGILState_Ensure();
    pthread_mutex_lock(&lock);
    for (struct tsi_py_interruptible *one = LIST_FIRST(&running); one != NULL;
         one = LIST_NEXT(one, link)) {
        if (is_due(one)) {
            one->was_raised = true;
            PyThreadState_SetAsyncExc(one->thread, PyExc_KeyboardInterrupt);
        }
    }
    pthread_mutex_unlock(&lock);
    PyGILState_Release(gil);
}

// False if no function runs any more.
static bool
look(void)
{
    bool any = false;
    pthread_mutex_lock(&lock);
    for (struct tsi_py_interruptible *one = LIST_FIRST(&running); one != NULL;
         one = LIST_NEXT(one, link)) {
        one->looks += one->task->is_cancelled(one->task) ? 1 : 0;
        any = any || is_due(one);
        if (is_due(one) && one->was_raised) {
            tsi_process_kill_children_of_thread(one->thread_id);
        }
    }
    const bool goes_on = is_watched = !LIST_EMPTY(&running);
    pthread_mutex_unlock(&lock);
    if (any && Py_IsInitialized()) {
        raise_in_due();
    }
    return goes_on;
}

static void *
watch(void *unused)
{
    (void)unused;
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
tsi_py_interrupt_enter(struct tsi_py_interruptible *one, const tess_task *task)
{
    *one = (struct tsi_py_interruptible){.task = task,
                                         .thread = PyThread_get_thread_ident(),
                                         .thread_id = (pid_t)syscall(SYS_gettid)};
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
    if (one->was_raised) {
        PyThreadState_SetAsyncExc(one->thread, NULL); // it may not have been delivered
    }
}

// Python 3.13 and later may block the threads that still run at its exit. Earlier releases end
// them.
bool
tsi_py_interrupt_has_frozen(void)
{
    if (Py_IsInitialized() || Py_Version < 0x030D0000) {
        return false;
    }
    pthread_mutex_lock(&lock);
    const bool is_running = !LIST_EMPTY(&running);
    pthread_mutex_unlock(&lock);
    return is_running;
}
