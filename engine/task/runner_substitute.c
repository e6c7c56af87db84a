// SPDX-License-Identifier: Apache-2.0
//
// If every runner had a task that waits for another task, none would ever end. So a runner whose
// task waits for one that has no runner gets a substitute: a thread with the same offers and a
// connection of its own, which stops when the waiting task has ended.

#include <fcntl.h>
#include <poll.h>
#include <unistd.h>

#include "engine/base/memory.h"
#include "engine/task/runner_state.h"

enum { LOOK_MS = 5 };

struct substitute {
    struct tsi_runner runner;
    tess_serve_options options;
};

// Whose task this thread runs.
static thread_local struct tsi_runner *running;

void
tsi_runner_enter_task(struct tsi_runner *runner)
{
    running = runner;
}

// A byte is written because a forked child of the task may hold the pipe open.
static void
dismiss(struct tsi_runner *runner)
{
    if (runner->has_substitute) {
        (void)!write(runner->substitute_fd, "", 1);
        close(runner->substitute_fd);
        runner->has_substitute = false;
    }
}

void
tsi_runner_leave_task(struct tsi_runner *runner)
{
    running = NULL;
    dismiss(runner);
}

bool
tsi_runner_is_in_task(void)
{
    return running != NULL;
}

uint32_t
tsi_runner_lane(void)
{
    return running != NULL ? running->current->lane : 0;
}

// One whose task is overdue may never take another.
bool
tsi_runner_has_substitute(void)
{
    return running != NULL && running->has_substitute &&
           running->overdue_before == tsi_runner_overdue();
}

static void *
stand_in(void *argument)
{
    struct substitute *substitute = argument;
    atomic_int *count = substitute->runner.substitutes;
    struct pollfd stop = {.fd = substitute->options.stop_fd, .events = POLLIN};
    if (tsi_runner_serve(&substitute->runner) != TESS_OK) {
        while (poll(&stop, 1, -1) <= 0) { // the writer must not find the pipe closed
        }
    }
    close(stop.fd);
    tsi_free(substitute);
    --*count;
    return NULL;
}

// After a failure, the next look of the waiting task tries again.
void
tsi_runner_substitute(void)
{
    struct tsi_runner *runner = running;
    int stop[2];
    pthread_t thread;
    if (runner == NULL || tsi_runner_has_substitute() || pipe2(stop, O_CLOEXEC) != 0) {
        return;
    }
    dismiss(runner);
    runner->overdue_before = tsi_runner_overdue();
    struct substitute *substitute = tsi_alloc(sizeof *substitute);
    if (substitute != NULL) {
        *substitute = (struct substitute){.runner = {.offers = runner->offers,
                                                     .offer_count = runner->offer_count,
                                                     .options = &substitute->options,
                                                     .substitutes = runner->substitutes},
                                          .options = *runner->options};
        substitute->options.stop_fd = stop[0];
    }
    ++*runner->substitutes;
    if (substitute == NULL || pthread_create(&thread, NULL, stand_in, substitute) != 0) {
        --*runner->substitutes;
        tsi_free(substitute);
        close(stop[0]);
        close(stop[1]);
        return;
    }
    pthread_detach(thread);
    runner->substitute_fd = stop[1];
    runner->has_substitute = true;
}

void
tsi_runner_await_substitutes(const struct tsi_runner *runner)
{
    while (*runner->substitutes > 0) {
        poll(NULL, 0, LOOK_MS);
    }
}
