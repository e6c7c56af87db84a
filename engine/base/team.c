// SPDX-License-Identifier: Apache-2.0
//
// Sleeping members form a stack, so the thread with the warmest cache is woken first. A thread
// wakes only a few others, after it has released the lock, and these wake the next ones.
//
// The owner of a parallel loop takes steps from the front, and its helpers from the back, so that
// they stay on separate pages. Each loop has its own lock. A helper leaves a loop as soon as there
// is a task that no sleeping member can take.

#include "engine/base/team.h"

#include <pthread.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <time.h>

#include "engine/base/busy.h"
#include "engine/base/clock.h"
#include "engine/base/memory.h"

enum { WAKES_MAX = 4 };

struct member {
    alignas(64) sem_t wake;
    struct tsi_team *team;
    struct member *below; // in the stack
};

struct loop {
    tsi_team_step *step;
    void *context;
    struct member *owner;
    uint64_t rank;
    atomic_int members;           // that work on it, with the owner
    struct loop *next, *previous; // in the team's circle, under its lock; NULL once removed
    _Atomic(int64_t) left;        // steps that nobody has taken

    pthread_mutex_t lock; // of all that follows, and of changes to `left`
    int64_t first;        // of those steps
    int64_t failed;       // the lowest index that has failed
    tess_status status;
    struct tsi_error *error;
};

struct tsi_team {
    tsi_team_demand *demand;
    void *context;
    int size;
    atomic_int joined;
    _Atomic(int64_t) steps; // that are left in all loops
    _Atomic(uint64_t) alarm_ns;

    pthread_mutex_t lock; // of changes to all that follows
    atomic_int sleeping;
    atomic_int waking;
    atomic_int helping;
    struct member *top;
    struct member *watcher; // the sleeper that watches the alarm, or NULL
    uint64_t watched_ns;    // when it wakes up; UINT64_MAX without one
    struct loop *loops;     // where the search for a loop to help begins
    struct member members[];
};

static thread_local struct member *self;
static thread_local uint64_t own_rank;

struct tsi_team *
tsi_team_new(int size, tsi_team_demand *demand, void *context)
{
    struct tsi_team *team = tsi_alloc_aligned(
        alignof(struct tsi_team), sizeof *team + (size_t)size * sizeof team->members[0]);
    if (team == NULL) {
        return NULL;
    }
    *team = (struct tsi_team){.demand = demand,
                              .context = context,
                              .size = size,
                              .alarm_ns = UINT64_MAX,
                              .watched_ns = UINT64_MAX};
    pthread_mutex_init(&team->lock, NULL);
    for (int i = 0; i < size; i++) {
        team->members[i].team = team;
        sem_init(&team->members[i].wake, 0, 0);
    }
    return team;
}

void
tsi_team_free(struct tsi_team *team)
{
    if (team == NULL) {
        return;
    }
    for (int i = 0; i < team->size; i++) {
        sem_destroy(&team->members[i].wake);
    }
    pthread_mutex_destroy(&team->lock);
    tsi_free(team);
}

void
tsi_team_join(struct tsi_team *team)
{
    self = team != NULL ? &team->members[team->joined++] : NULL;
}

uint64_t
tsi_team_set_rank(uint64_t rank)
{
    const uint64_t previous = own_rank;
    own_rank = rank;
    return previous;
}

int
tsi_team_size(void)
{
    return self != NULL ? self->team->size : 1;
}

int
tsi_team_idle(const struct tsi_team *team)
{
    return team->sleeping + team->helping;
}

bool
tsi_team_is_waiting(const struct tsi_team *team)
{
    return tsi_team_idle(team) + team->waking > 0;
}

void
tsi_team_set_alarm(struct tsi_team *team, uint64_t alarm_ns)
{
    if (alarm_ns < team->alarm_ns) {
        team->alarm_ns = alarm_ns;
    }
}

// `absent` active members are not counted, because they are looking for work themselves.
static int
find_demand(const struct tsi_team *team, int absent)
{
    return team->demand(team->context, team->size - tsi_team_idle(team) - team->waking - absent);
}

int
tsi_team_portion(void)
{
    if (tsi_team_size() == 1) {
        return 1;
    }
    struct tsi_team *team = self->team;
    pthread_mutex_lock(&team->lock);
    const int tasks = team->size - tsi_team_idle(team) - team->waking + find_demand(team, 0);
    pthread_mutex_unlock(&team->lock);
    return tasks < team->size ? team->size / tasks : 1;
}

static struct member *
remove_sleeper(struct tsi_team *team, struct member **link)
{
    struct member *member = *link;
    *link = member->below;
    team->sleeping--;
    team->waking++;
    if (member == team->watcher) {
        team->watcher = NULL;
        team->watched_ns = UINT64_MAX;
    }
    return member;
}

static void
wake_and_unlock(struct tsi_team *team, int taken)
{
    struct member *woken[WAKES_MAX];
    int count = 0;
    int64_t wanted = team->top != NULL ? find_demand(team, taken) + team->steps - taken : 0;
    // A caller that finds nothing to take will watch the alarm itself.
    if (wanted == 0 && team->alarm_ns < team->watched_ns) {
        wanted = 1;
    }
    while (count < WAKES_MAX && team->top != NULL && team->waking < wanted) {
        woken[count++] = remove_sleeper(team, &team->top);
    }
    pthread_mutex_unlock(&team->lock);
    for (int i = 0; i < count; i++) {
        sem_post(&woken[i]->wake);
    }
}

void
tsi_team_wake(struct tsi_team *team, int taken)
{
    pthread_mutex_lock(&team->lock);
    wake_and_unlock(team, taken);
}

// Returns false if `until_ns` came first.
static bool
await_post(uint64_t until_ns)
{
    if (until_ns != UINT64_MAX) {
        const uint64_t now = tsi_clock_ns();
        const uint64_t wall = tsi_clock_wall_ns() + (until_ns > now ? until_ns - now : 0);
        const struct timespec until = {.tv_sec = (time_t)(wall / TSI_SECOND),
                                       .tv_nsec = (long)(wall % TSI_SECOND)};
        return sem_timedwait(&self->wake, &until) == 0;
    }
    while (sem_wait(&self->wake) != 0) {
    }
    return true;
}

// The link to `member`, or the end of the stack.
static struct member **
find_sleeper(struct tsi_team *team, const struct member *member)
{
    struct member **link = &team->top;
    while (*link != NULL && *link != member) {
        link = &(*link)->below;
    }
    return link;
}

// The lock is held before and after. The watcher goes to the bottom, so that it is rarely replaced.
// Returns whether the thread has watched the alarm.
static bool
sleep_in(struct tsi_team *team)
{
    const uint64_t alarm_ns = team->alarm_ns;
    const bool watches = alarm_ns < team->watched_ns;
    if (watches) {
        team->watcher = self;
        team->watched_ns = alarm_ns;
    }
    struct member **link = watches ? find_sleeper(team, NULL) : &team->top;
    self->below = *link;
    *link = self;
    team->sleeping++;
    pthread_mutex_unlock(&team->lock);
    const bool was_busy = tsi_busy_set(false);
    if (!await_post(watches ? alarm_ns : UINT64_MAX)) {
        pthread_mutex_lock(&team->lock);
        link = find_sleeper(team, self);
        const bool was_asleep = *link != NULL && remove_sleeper(team, link) == self;
        pthread_mutex_unlock(&team->lock);
        if (!was_asleep) {
            (void)await_post(UINT64_MAX); // of the thread that has just removed this one
        }
    }
    (void)tsi_busy_set(was_busy);
    pthread_mutex_lock(&team->lock);
    team->waking--;
    return watches;
}

static void
add_loop(struct tsi_team *team, struct loop *loop)
{
    loop->next = team->loops != NULL ? team->loops : loop;
    loop->previous = team->loops != NULL ? team->loops->previous : loop;
    loop->next->previous = loop;
    loop->previous->next = loop;
    team->loops = loop;
    team->steps += loop->left;
}

static void
remove_loop(struct tsi_team *team, struct loop *loop)
{
    if (loop->next == NULL) {
        return;
    }
    if (team->loops == loop) {
        team->loops = loop->next != loop ? loop->next : NULL;
    }
    loop->next->previous = loop->previous;
    loop->previous->next = loop->next;
    loop->next = NULL;
}

static void
fail_step(struct loop *loop, int64_t index, tess_status status, const struct tsi_error *error)
{
    pthread_mutex_lock(&loop->lock);
    if (index < loop->failed) {
        loop->failed = index;
        loop->status = status;
        if (loop->error != NULL) {
            *loop->error = *error;
        }
    }
    if (index < loop->first) {
        self->team->steps -= atomic_exchange(&loop->left, 0);
    }
    pthread_mutex_unlock(&loop->lock);
}

// Returns false if no step was left.
static bool
run_step(struct loop *loop)
{
    pthread_mutex_lock(&loop->lock);
    if (loop->left == 0) {
        pthread_mutex_unlock(&loop->lock);
        return false;
    }
    loop->left--;
    self->team->steps--;
    const int64_t index = self == loop->owner ? loop->first++ : loop->first + loop->left;
    pthread_mutex_unlock(&loop->lock);
    struct tsi_error error = {.status = TESS_OK};
    const tess_status status = loop->step(loop->context, index, &error);
    if (status != TESS_OK) {
        fail_step(loop, index, status, &error);
    }
    return true;
}

// Loops of the same rank take turns. The first loop must have steps left.
static struct loop *
choose_loop(const struct tsi_team *team)
{
    struct loop *best = team->loops;
    for (struct loop *loop = best->next; loop != team->loops && best->rank > 0; loop = loop->next) {
        best = loop->rank < best->rank && loop->left > 0 ? loop : best;
    }
    return best;
}

// The lock is held before and after.
static void
help(struct tsi_team *team, struct loop *loop)
{
    struct member *owner = loop->owner;
    team->loops = loop->next;
    team->helping++;
    loop->members++;
    wake_and_unlock(team, 1);
    own_rank = loop->rank; // for nested loops
    while (run_step(loop) && find_demand(team, 0) <= team->sleeping + team->waking) {
    }
    own_rank = 0;
    if (--loop->members == 0) {
        sem_post(&owner->wake);
    }
    pthread_mutex_lock(&team->lock);
    team->helping--;
}

static bool
take_alarm(struct tsi_team *team)
{
    uint64_t alarm_ns = team->alarm_ns;
    return alarm_ns != UINT64_MAX && alarm_ns <= tsi_clock_ns() &&
           atomic_compare_exchange_strong(&team->alarm_ns, &alarm_ns, UINT64_MAX);
}

bool
tsi_team_wait(struct tsi_team *team)
{
    bool is_due = false;
    pthread_mutex_lock(&team->lock);
    while (!is_due && find_demand(team, 1) == 0) {
        if (team->loops == NULL) {
            is_due = sleep_in(team) && take_alarm(team);
        } else if (team->loops->left > 0) {
            help(team, choose_loop(team));
        } else {
            remove_loop(team, team->loops);
        }
    }
    wake_and_unlock(team, 1);
    return !is_due;
}

static tess_status
share_loop(struct tsi_team *team, struct loop *loop)
{
    pthread_mutex_lock(&team->lock);
    add_loop(team, loop);
    wake_and_unlock(team, 1);
    while (run_step(loop)) {
    }
    pthread_mutex_lock(&team->lock);
    remove_loop(team, loop);
    pthread_mutex_unlock(&team->lock);
    if (--loop->members > 0) {
        const bool was_busy = tsi_busy_set(false);
        (void)await_post(UINT64_MAX);
        (void)tsi_busy_set(was_busy);
    }
    return loop->status;
}

tess_status
tsi_team_for(int64_t count, tsi_team_step *step, void *context, struct tsi_error *error)
{
    tess_status status = TESS_OK;
    if (count < 2 || tsi_team_size() == 1) {
        for (int64_t i = 0; i < count && status == TESS_OK; i++) {
            status = step(context, i, error);
        }
        return status;
    }
    struct loop loop = {.step = step,
                        .context = context,
                        .owner = self,
                        .rank = own_rank,
                        .members = 1,
                        .left = count,
                        .failed = count,
                        .error = error};
    pthread_mutex_init(&loop.lock, NULL);
    status = share_loop(self->team, &loop);
    pthread_mutex_destroy(&loop.lock);
    return status;
}
