// SPDX-License-Identifier: Apache-2.0
//
// A library for LD_PRELOAD that runs a process as if every thread had a core of its own.
//
// Only one thread runs at a time. Each has a virtual clock, which advances by the CPU time that the
// thread uses, and jumps forward when it waits. A thread takes a lock only when no other thread can
// still reach it at an earlier virtual time. docs/reference/cores.md lists the limits of the model.
//
// The library replaces the functions of the C library that wait or read clocks. Each replacement
// starts with model_enter() and ends with model_leave(), so that its own time is not counted. All
// times are in nanoseconds.

#ifndef BENCH_CORES_MODEL_H
#define BENCH_CORES_MODEL_H

// The fortified headers define some of the replaced functions inline.
#undef _FORTIFY_SOURCE

#include <dlfcn.h>
#include <stdint.h>
#include <stdio.h>
#include <time.h>

#define MODEL_API __attribute__((visibility("default")))
#define MODEL_NEVER INT64_MAX
#define MODEL_SECOND INT64_C(1000000000)

// The C library's own version of a replaced function.
#define MODEL_REAL(name)                                                                           \
    (__extension__({                                                                               \
        static typeof(&(name)) found;                                                              \
        found != NULL ? found : (found = (typeof(&(name)))dlsym(RTLD_NEXT, #name));                \
    }))

// Starts a measurement.
MODEL_API void model_begin(void);

// Ends the measurement, and writes it to the file `path` as JSON.
MODEL_API void model_end(const char *path);

// The number in the environment variable `name`, or 0.
int64_t model_setting(const char *name);

[[noreturn]] void model_fail(const char *reason);

// The real CPU time of the calling thread. It has a file of its own, so that a test can replace it.
int64_t model_cpu_ns(void);

// False before the library is initialized and while a thread exits. The functions below must not be
// called then.
bool model_has_thread(void);
bool model_is_measuring(void);

// The virtual time of the calling thread.
int64_t model_now(void);

// Advances the clock by the CPU time that the thread has used since it last left the model.
void model_enter(void);

// Does the same, and then waits until no other thread can run at an earlier time.
void model_enter_in_order(void);

// Returns `result`.
int model_leave(int result);

// Advances the clock to `time`, unless it is later already.
void model_idle_until(int64_t time);

// Waits until another thread wakes those that wait for `event`. Returns false at `deadline`.
bool model_wait(const void *event, int64_t deadline);

// Wakes the thread that has waited longest for `event`, or all of them.
void model_wake_one(const void *event);
void model_wake_all(const void *event);

// Wakes all threads at no cost to the caller, so that they test their condition again.
void model_notify(const void *event);

// Converts an absolute time of the real-time or the monotonic clock. NULL means MODEL_NEVER.
int64_t model_deadline(const struct timespec *time);

void model_locks_reset(void);

// Writes a JSON array of the mutexes that were held for longer than `held_min_ns` in total.
void model_locks_print(FILE *file, int64_t held_min_ns);

#endif
