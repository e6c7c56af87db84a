// SPDX-License-Identifier: Apache-2.0
//
// Mappings of files that are cut, and what becomes of SIGBUS otherwise. Each test has a process of
// its own.

#include <criterion/criterion.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/storage/npy/guard.h"

enum { PAGE = 4096, BYTES = 4 * PAGE };

static int file;

// Four pages of a file, all of them ones.
static unsigned char *
map_file(void)
{
    static unsigned char ones[BYTES];
    char path[] = "/tmp/tessera-guard-XXXXXX";
    file = mkstemp(path);
    cr_assert(file >= 0 && unlink(path) == 0, "no file");
    for (int i = 0; i < BYTES; i++) {
        ones[i] = 1;
    }
    cr_assert_eq(write(file, ones, BYTES), BYTES);
    unsigned char *const pages = mmap(NULL, BYTES, PROT_READ, MAP_SHARED, file, 0);
    cr_assert(pages != MAP_FAILED);
    return pages;
}

static struct sigaction
action_now(void)
{
    struct sigaction action;
    cr_assert_eq(sigaction(SIGBUS, NULL, &action), 0);
    return action;
}

Test(guard, what_is_gone_reads_as_zeros)
{
    unsigned char *const pages = map_file();
    const volatile unsigned char *const seen = pages;
    struct tsi_guarded *const guarded = tsi_guard_add(pages, BYTES);
    cr_assert(guarded != NULL && tsi_guard_is_on() && tsi_guard_is_whole(guarded));
    cr_assert_eq(seen[BYTES - 1], 1);
    cr_assert_eq(ftruncate(file, PAGE), 0);
    cr_assert_eq(seen[0], 1);
    cr_assert(tsi_guard_is_whole(guarded));
    cr_assert_eq(seen[2 * PAGE], 0);
    cr_assert_not(tsi_guard_is_whole(guarded));
    cr_assert_eq(seen[BYTES - 1], 0);
    tsi_guard_remove(guarded);
    munmap(pages, BYTES);
}

Test(guard, the_signal_is_given_back)
{
    unsigned char *const pages = map_file();
    cr_assert(action_now().sa_handler == SIG_DFL);
    struct tsi_guarded *const one = tsi_guard_add(pages, PAGE);
    struct tsi_guarded *const two = tsi_guard_add(pages + PAGE, PAGE);
    tsi_guard_remove(one);
    cr_assert(tsi_guard_is_on());
    tsi_guard_remove(two);
    cr_assert(action_now().sa_handler == SIG_DFL);
    munmap(pages, BYTES);
}

static void
handle(int)
{
}

Test(guard, a_program_keeps_its_own_handler)
{
    unsigned char *const pages = map_file();
    cr_assert(signal(SIGBUS, handle) == SIG_DFL);
    cr_assert(tsi_guard_add(pages, BYTES) == NULL);
    cr_assert(action_now().sa_handler == handle);

    (void)signal(SIGBUS, SIG_DFL);
    struct tsi_guarded *const guarded = tsi_guard_add(pages, BYTES);
    (void)signal(SIGBUS, handle);
    cr_assert_not(tsi_guard_is_on(), "the mapping would be read without a guard");
    tsi_guard_remove(guarded);
    cr_assert(action_now().sa_handler == handle);
    munmap(pages, BYTES);
}

Test(guard, a_thread_that_blocks_the_signal_is_not_guarded)
{
    sigset_t signals;
    unsigned char *const pages = map_file();
    struct tsi_guarded *const guarded = tsi_guard_add(pages, BYTES);
    sigemptyset(&signals);
    sigaddset(&signals, SIGBUS);
    cr_assert(tsi_guard_is_on());
    pthread_sigmask(SIG_BLOCK, &signals, NULL);
    cr_assert_not(tsi_guard_is_on());
    pthread_sigmask(SIG_UNBLOCK, &signals, NULL);
    cr_assert(tsi_guard_is_on());
    tsi_guard_remove(guarded);
    munmap(pages, BYTES);
}

// How a child ends that reads `byte`, or sends itself the signal where that is NULL.
static int
end_of_child(const volatile unsigned char *byte)
{
    int status = 0;
    const pid_t child = fork();
    cr_assert(child >= 0);
    if (child == 0) {
        _exit(byte != NULL ? *byte : raise(SIGBUS));
    }
    cr_assert_eq(waitpid(child, &status, 0), child);
    return WIFSIGNALED(status) ? WTERMSIG(status) : 0;
}

Test(guard, other_faults_end_the_program)
{
    unsigned char *const pages = map_file();
    struct tsi_guarded *const guarded = tsi_guard_add(pages, 2 * PAGE);
    cr_assert_eq(ftruncate(file, 0), 0);
    cr_assert_eq(end_of_child(pages), 0);
    cr_assert_eq(end_of_child(pages + 2 * PAGE), SIGBUS);
    cr_assert_eq(end_of_child(NULL), SIGBUS);
    tsi_guard_remove(guarded);
    munmap(pages, BYTES);
}
