// SPDX-License-Identifier: Apache-2.0
//
// The handler puts zeros in place of the whole mapping, so that it is called once for each, and the
// instruction that met the hole is repeated. It looks through a fixed table without a lock, for the
// thread that it interrupts may hold any.
//
// A place of the table changes only while nobody reads its mapping, but the handler may look at it
// for the sake of another one: it is empty while it changes, and looked at twice.

#include "engine/storage/npy/guard.h"

#include <errno.h>
#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <stdint.h>
#include <sys/mman.h>

enum { GUARDED_MAX = 1024 };

struct tsi_guarded {
    atomic_uintptr_t start; // 0: a free place
    atomic_uintptr_t end;
    atomic_bool is_cut;
};

static struct tsi_guarded table[GUARDED_MAX];

static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER; // of adding and removing
static int count;

// The mapping that has `address`; NULL if none does.
static struct tsi_guarded *
find_guarded(uintptr_t address)
{
    for (int i = 0; i < GUARDED_MAX; i++) {
        const uintptr_t start = atomic_load(&table[i].start);
        const uintptr_t end = atomic_load(&table[i].end);
        if (start != 0 && address >= start && address < end &&
            atomic_load(&table[i].start) == start) {
            return &table[i];
        }
    }
    return NULL;
}

static bool
put_zeros(struct tsi_guarded *guarded)
{
    const uintptr_t start = atomic_load(&guarded->start);
    const size_t bytes = atomic_load(&guarded->end) - start;
    atomic_store(&guarded->is_cut, true);
    // The address comes from the table.
    void *const pages = (void *)start; // NOLINT(performance-no-int-to-ptr)
    return mmap(pages, bytes, PROT_READ, MAP_PRIVATE | MAP_ANONYMOUS | MAP_FIXED | MAP_NORESERVE,
                -1, 0) != MAP_FAILED;
}

// What is not ours ends the program, as it would without the handler: a fault by happening again,
// what somebody sent by being sent again.
static void
handle_fault(int number, siginfo_t *info, void *)
{
    const int saved = errno;
    const bool is_fault = info->si_code > 0;
    struct tsi_guarded *const guarded = is_fault ? find_guarded((uintptr_t)info->si_addr) : NULL;
    if (guarded == NULL || !put_zeros(guarded)) {
        (void)signal(number, SIG_DFL);
        if (!is_fault) {
            (void)raise(number);
        }
    }
    errno = saved;
}

static bool
is_ours(const struct sigaction *action)
{
    return (action->sa_flags & SA_SIGINFO) != 0 && action->sa_sigaction == handle_fault;
}

static bool
is_default(const struct sigaction *action)
{
    return (action->sa_flags & SA_SIGINFO) == 0 && action->sa_handler == SIG_DFL;
}

// The mutex is held.
static bool
install(void)
{
    struct sigaction now;
    struct sigaction ours = {.sa_sigaction = handle_fault,
                             .sa_flags = SA_SIGINFO | SA_ONSTACK | SA_RESTART};
    if (sigaction(SIGBUS, NULL, &now) != 0 || (!is_ours(&now) && !is_default(&now))) {
        return false;
    }
    sigemptyset(&ours.sa_mask);
    return is_ours(&now) || sigaction(SIGBUS, &ours, NULL) == 0;
}

// Gives the signal back, unless somebody else has taken it. The mutex is held.
static void
uninstall(void)
{
    struct sigaction now;
    if (sigaction(SIGBUS, NULL, &now) == 0 && is_ours(&now)) {
        (void)signal(SIGBUS, SIG_DFL);
    }
}

static struct tsi_guarded *
find_free(void)
{
    for (int i = 0; i < GUARDED_MAX; i++) {
        if (atomic_load(&table[i].start) == 0) {
            return &table[i];
        }
    }
    return NULL;
}

struct tsi_guarded *
tsi_guard_add(void *pages, size_t bytes)
{
    pthread_mutex_lock(&mutex);
    struct tsi_guarded *const place = install() ? find_free() : NULL;
    if (place != NULL) {
        atomic_store(&place->is_cut, false);
        atomic_store(&place->end, (uintptr_t)pages + bytes);
        atomic_store(&place->start, (uintptr_t)pages);
        count++;
    } else if (count == 0) {
        uninstall();
    }
    pthread_mutex_unlock(&mutex);
    return place;
}

void
tsi_guard_remove(struct tsi_guarded *guarded)
{
    if (guarded == NULL) {
        return;
    }
    pthread_mutex_lock(&mutex);
    atomic_store(&guarded->start, 0);
    if (--count == 0) {
        uninstall();
    }
    pthread_mutex_unlock(&mutex);
}

bool
tsi_guard_is_on(void)
{
    struct sigaction action;
    sigset_t blocked;
    return sigaction(SIGBUS, NULL, &action) == 0 && is_ours(&action) &&
           pthread_sigmask(SIG_SETMASK, NULL, &blocked) == 0 && sigismember(&blocked, SIGBUS) == 0;
}

bool
tsi_guard_is_whole(const struct tsi_guarded *guarded)
{
    return guarded == NULL || !atomic_load(&guarded->is_cut);
}

void
tsi_guard_fork(enum tsi_fork side)
{
    tsi_fork_pass(&mutex, side);
}
