// SPDX-License-Identifier: Apache-2.0
//
// Process 1 inherits all orphans, and the kernel drops the signals that it neither handles nor
// blocks. A separate process deals with both. If the daemon itself waited for any child, it would
// take the exit statuses of its runners and of the programs that user functions start.

#include "engine/daemon/init.h"

#include <errno.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/log.h"

enum { EXIT_BY_SIGNAL = 128 };

// Returns the child's exit status. The `signals` must be blocked.
static int
supervise(pid_t child, const sigset_t *signals)
{
    for (;;) {
        const int number = sigwaitinfo(signals, NULL);
        if (number > 0 && number != SIGCHLD) {
            kill(child, number);
        }
        int status;
        for (pid_t ended; (ended = waitpid(-1, &status, WNOHANG)) > 0;) {
            if (ended == child) {
                return WIFEXITED(status) ? WEXITSTATUS(status) : EXIT_BY_SIGNAL + WTERMSIG(status);
            }
        }
    }
}

void
tsi_init_if_first(void)
{
    static const int awaited[] = {SIGCHLD, SIGTERM, SIGINT, SIGHUP, SIGQUIT};
    sigset_t signals;
    sigset_t before;
    if (getpid() != 1) {
        return;
    }
    sigemptyset(&signals);
    for (size_t i = 0; i < sizeof awaited / sizeof *awaited; i++) {
        sigaddset(&signals, awaited[i]);
    }
    sigprocmask(SIG_BLOCK, &signals, &before);
    signal(SIGCHLD, SIG_DFL);
    const pid_t child = fork();
    if (child < 0) {
        tsi_log(TSI_LOG_ERROR, "cannot start", "fork: %s", strerror(errno));
        _exit(EXIT_FAILURE);
    }
    if (child > 0) {
        _exit(supervise(child, &signals));
    }
    // In its parent's group, the daemon would get Ctrl-C twice, and stop without draining.
    setpgid(0, 0);
    sigprocmask(SIG_SETMASK, &before, NULL);
}
