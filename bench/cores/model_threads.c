// SPDX-License-Identifier: Apache-2.0
//
// The threads and their virtual clocks. The one thread that runs owns all state of the model.
//
// Outside a measurement, a thread runs until it waits, and all threads share one clock. Libraries
// can then be loaded, which happens under locks that the model does not see.

#include "bench/cores/model.h"

#include <errno.h>
#include <inttypes.h>
#include <linux/futex.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { THREADS_MAX = 2048, INTERVALS_MAX = 1 << 24, CLOCK_READINGS = 2000, EXIT_ROUNDS = 3 };

struct thread {
    bool is_used;
    bool has_timed_out;
    atomic_int may_run;
    int64_t now;
    const void *event; // that it waits for, or NULL
    int64_t deadline;
    uint64_t ticket; // orders the threads that wait for one event
    int64_t cpu_seen;
    int64_t busy_since;
    int64_t busy_ns; // in this measurement, before `busy_since`
    int exit_round;
    pthread_t handle;
    void *(*function)(void *);
    void *argument;
};

static struct thread threads[THREADS_MAX];
static struct thread *threads_end = threads + 1;
static thread_local struct thread *self __attribute__((tls_model("initial-exec")));
static pthread_key_t exit_key;
static uint64_t tickets;

static int64_t reading_ns; // the cost of reading the CPU clock
static int64_t signal_ns;  // the cost of waking a thread
static int64_t wake_ns;    // the delay until that thread runs

static bool is_measuring;
static int64_t began;
static int64_t intervals[INTERVALS_MAX][2]; // in which some thread was busy
static int interval_count;

int64_t
model_setting(const char *name)
{
    const char *text = getenv(name);
    return text != NULL ? strtoll(text, NULL, 10) : 0;
}

void
model_fail(const char *reason)
{
    fprintf(stderr, "the simulation cannot continue: %s\n", reason);
    _exit(EXIT_FAILURE);
}

bool
model_has_thread(void)
{
    return self != NULL;
}

bool
model_is_measuring(void)
{
    return is_measuring;
}

int64_t
model_now(void)
{
    return self->now;
}

void
model_enter(void)
{
    const int64_t cpu = model_cpu_ns();
    const int64_t used = cpu - self->cpu_seen - reading_ns;
    self->cpu_seen = cpu;
    self->now += used > 0 ? used : 0;
}

int
model_leave(int result)
{
    self->cpu_seen = model_cpu_ns();
    return result;
}

static void
end_interval(struct thread *thread)
{
    if (is_measuring && thread->now > thread->busy_since) {
        if (interval_count == INTERVALS_MAX) {
            model_fail("the measurement is too long");
        }
        intervals[interval_count][0] = thread->busy_since - began;
        intervals[interval_count++][1] = thread->now - began;
        thread->busy_ns += thread->now - thread->busy_since;
    }
    thread->busy_since = thread->now;
}

static void
idle_until(struct thread *thread, int64_t time)
{
    if (time > thread->now) {
        end_interval(thread);
        thread->now = thread->busy_since = time;
    }
}

void
model_idle_until(int64_t time)
{
    idle_until(self, time);
}

static int64_t
due_time(const struct thread *thread)
{
    return !thread->is_used ? MODEL_NEVER : thread->event != NULL ? thread->deadline : thread->now;
}

static void
await_turn(struct thread *thread)
{
    const int saved = errno;
    while (atomic_exchange(&thread->may_run, 0) == 0) {
        syscall(SYS_futex, &thread->may_run, FUTEX_WAIT_PRIVATE, 0, NULL, NULL, 0);
    }
    errno = saved;
}

// Lets the earliest thread run, and returns when that is the caller, or if the caller has ended.
static void
run_earliest(void)
{
    struct thread *next = self;
    for (struct thread *thread = threads; thread < threads_end; thread++) {
        next = due_time(thread) < due_time(next) ? thread : next;
    }
    if (due_time(next) == MODEL_NEVER) {
        model_fail("all threads are waiting");
    }
    if (next->event != NULL) {
        idle_until(next, next->deadline);
        next->event = NULL;
        next->has_timed_out = true;
    }
    if (!is_measuring) {
        idle_until(next, self->now);
    }
    if (next != self) {
        const bool continues = self->is_used;
        atomic_store(&next->may_run, 1);
        syscall(SYS_futex, &next->may_run, FUTEX_WAKE_PRIVATE, 1, NULL, NULL, 0);
        if (continues) {
            await_turn(self);
        }
    }
}

void
model_enter_in_order(void)
{
    model_enter();
    if (is_measuring) {
        run_earliest();
    }
}

bool
model_wait(const void *event, int64_t deadline)
{
    self->event = event;
    self->deadline = deadline > self->now ? deadline : self->now;
    self->ticket = tickets++;
    self->has_timed_out = false;
    run_earliest();
    return !self->has_timed_out;
}

static bool
wake_first(const void *event, int64_t cost_ns)
{
    struct thread *first = NULL;
    for (struct thread *thread = threads; thread < threads_end; thread++) {
        if (thread->is_used && thread->event == event &&
            (first == NULL || thread->ticket < first->ticket)) {
            first = thread;
        }
    }
    if (first != NULL) {
        self->now += cost_ns;
        first->event = NULL;
        idle_until(first, self->now + wake_ns);
    }
    return first != NULL;
}

void
model_wake_one(const void *event)
{
    wake_first(event, signal_ns);
}

void
model_wake_all(const void *event)
{
    while (wake_first(event, signal_ns)) {
    }
}

void
model_notify(const void *event)
{
    while (wake_first(event, 0)) {
    }
}

// This destructor postpones itself, so that the thread's other destructors run inside the model.
static void
end_thread(void *thread)
{
    if (++self->exit_round < EXIT_ROUNDS) {
        pthread_setspecific(exit_key, thread);
        return;
    }
    model_enter_in_order();
    model_wake_all(self);
    end_interval(self);
    self->is_used = false;
    run_earliest();
    self = NULL;
}

static void *
run_thread(void *thread)
{
    await_turn(thread);
    self = thread;
    pthread_setspecific(exit_key, thread);
    model_leave(0);
    return self->function(self->argument);
}

MODEL_API int
pthread_create(pthread_t *handle, const pthread_attr_t *attributes, void *(*function)(void *),
               void *argument)
{
    struct thread *thread = threads;
    while (thread->is_used) {
        if (++thread == threads + THREADS_MAX) {
            return EAGAIN;
        }
    }
    *thread = (struct thread){.function = function, .argument = argument};
    const int result = MODEL_REAL(pthread_create)(handle, attributes, run_thread, thread);
    model_enter();
    thread->now = thread->busy_since = self->now + wake_ns;
    thread->handle = *handle;
    thread->is_used = result == 0;
    threads_end += thread == threads_end;
    return model_leave(result);
}

MODEL_API int
pthread_join(pthread_t handle, void **result)
{
    model_enter_in_order();
    for (struct thread *thread = threads; thread < threads_end; thread++) {
        if (thread->is_used && pthread_equal(thread->handle, handle)) {
            model_wait(thread, MODEL_NEVER);
        }
    }
    return model_leave(MODEL_REAL(pthread_join)(handle, result));
}

void
model_begin(void)
{
    model_enter();
    began = self->now;
    for (struct thread *thread = threads; thread < threads_end; thread++) {
        thread->now = thread->busy_since = began;
        thread->busy_ns = 0;
    }
    model_locks_reset();
    interval_count = 0;
    is_measuring = true;
    model_leave(0);
}

void
model_end(const char *path)
{
    model_enter_in_order();
    FILE *file = fopen(path, "we");
    if (file == NULL) {
        model_fail("the report cannot be written");
    }
    fprintf(file, "{\"elapsed\": %" PRId64 ", \"threads\": {", self->now - began);
    for (struct thread *thread = threads; thread < threads_end; thread++) {
        if (thread->is_used) {
            end_interval(thread);
            fprintf(file, "%s\"%lu\": %" PRId64, thread > threads ? ", " : "",
                    (unsigned long)thread->handle, thread->busy_ns);
        }
    }
    is_measuring = false;
    fputs("}, \"locks\": ", file);
    model_locks_print(file, (self->now - began) / 20);
    fputs(", \"busy\": [", file);
    for (int i = 0; i < interval_count; i++) {
        fprintf(file, "%s[%" PRId64 ", %" PRId64 "]", i > 0 ? ", " : "", intervals[i][0],
                intervals[i][1]);
    }
    fputs("]}\n", file);
    fclose(file);
    model_leave(0);
}

static void
forget_other_threads(void)
{
    for (struct thread *thread = threads; thread < threads_end; thread++) {
        thread->is_used = thread == self;
    }
}

__attribute__((constructor)) static void
start_model(void)
{
    signal_ns = model_setting("MODEL_SIGNAL_NS");
    wake_ns = model_setting("MODEL_WAKE_NS");
    const int64_t before = model_cpu_ns();
    for (int i = 1; i <= CLOCK_READINGS; i++) {
        reading_ns = (model_cpu_ns() - before) / i;
    }
    pthread_key_create(&exit_key, end_thread);
    pthread_atfork(NULL, NULL, forget_other_threads);
    struct timespec now = {0};
    clock_gettime(CLOCK_MONOTONIC, &now);
    threads[0] =
        (struct thread){.is_used = true, .now = model_deadline(&now), .handle = pthread_self()};
    self = threads;
    model_leave(0);
}
