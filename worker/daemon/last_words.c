// SPDX-License-Identifier: Apache-2.0
//
// A function has certainly ended the worker if its own thread crashed, or if the process exited
// without the worker's knowledge. Any other signal may have come from outside.

#include "worker/daemon/last_words.h"

#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

static pid_t worker;
static struct sigaction before[NSIG];

static struct tsi_marks *
map_marks(int fd)
{
    void *marks = mmap(NULL, sizeof(struct tsi_marks), PROT_READ | PROT_WRITE, MAP_SHARED, fd, 0);
    return marks != MAP_FAILED ? marks : NULL;
}

struct tsi_marks *
tsi_last_words_open(int *fd)
{
    *fd = memfd_create("tessera-marks", MFD_CLOEXEC);
    return *fd >= 0 && ftruncate(*fd, sizeof(struct tsi_marks)) == 0 ? map_marks(*fd) : NULL;
}

// A child that a function has forked shares the marks.
static void
on_crash(int number)
{
    if (getpid() == worker) {
        tsi_attempts_mark_crash();
    }
    sigaction(number, &before[number], NULL);
    raise(number);
}

struct tsi_marks *
tsi_last_words_prepare(int fd)
{
    // SIGBUS belongs to the guard of mapped files.
    static const int crashes[] = {SIGSEGV, SIGILL, SIGFPE, SIGABRT};
    const struct sigaction action = {.sa_handler = on_crash};
    struct tsi_marks *marks = map_marks(fd);
    close(fd);
    worker = getpid();
    for (size_t i = 0; i < sizeof crashes / sizeof *crashes; i++) {
        sigaction(crashes[i], &action, &before[crashes[i]]);
    }
    return marks;
}

// Lists the marks that are in `state`, and returns the first, or NULL.
static const struct tsi_mark *
list_marks(const struct tsi_marks *marks, int state, struct tsi_last_words *words)
{
    const struct tsi_mark *first = NULL;
    for (size_t run = 0; run < TSI_ATTEMPT_SLOTS && !marks->is_ending; run++) {
        if (marks->runs[run].state == state) {
            first = first != NULL ? first : &marks->runs[run];
            words->keys[words->suspects.count++] = marks->runs[run].key;
        }
    }
    return first;
}

void
tsi_last_words_read(struct tsi_marks *marks, bool has_exited, struct tsi_last_words *words,
                    char *text, size_t bytes)
{
    const bool has_reason = marks->reason[0] != '\0';
    const size_t used = strlen(text);
    words->suspects = (struct tsi_suspects){.keys = words->keys};
    const struct tsi_mark *crashed = list_marks(marks, TSI_ATTEMPT_CRASHED, words);
    const struct tsi_mark *first =
        crashed != NULL ? crashed : list_marks(marks, TSI_ATTEMPT_INSIDE, words);
    words->suspects.is_certain =
        first != NULL && !has_reason && (crashed != NULL || (has_exited && !marks->has_called));
    words->is_of_function = first != NULL || has_reason || (marks->has_called && !marks->is_ending);
    if (has_reason) {
        snprintf(text, bytes, "%.*s", (int)sizeof marks->reason - 1, marks->reason);
    } else if (first != NULL && words->suspects.count == 1) {
        snprintf(text + used, bytes - used, ", in %.*s of chunk %lld", (int)sizeof first->function,
                 first->function, (long long)first->chunk);
    }
    memset(marks, 0, sizeof *marks);
}
