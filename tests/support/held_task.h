// SPDX-License-Identifier: Apache-2.0
//
// Tasks that are held in the middle of a compute, in this process or in a worker that was linked
// with tests/planted/held_task.c, so that what a test does meanwhile certainly falls into it,
// however fast or busy the machine is.
//
// A task of one kind of work is held until it is cancelled: where it looks whether it is still
// wanted for the third time, it waits until somebody says no. So a test can cancel a task that has
// certainly begun, and count what it still does.
//
// The last chunk of an array is held until it is let go. Without it no compute ends, and nearly all
// else of it can be done.

#ifndef TESS_TEST_HELD_TASK_H
#define TESS_TEST_HELD_TASK_H

#include <stdatomic.h>

// Kinds of work with a loop of their own, and the last chunk of all that is made of elements.
enum held_work {
    HELD_NOTHING,
    HELD_STORE,
    HELD_REDUCE,
    HELD_MOVE,
    HELD_MERGE,
    HELD_PRODUCT,
    HELD_LAST_CHUNK
};

// In a file that the environment variable HELD_TASK_FILE names, for all processes.
struct held_task {
    atomic_int wanted; // an enum held_work: tasks of that kind are held
    atomic_int held;   // tasks that have come to the place where they wait
    atomic_int looks;  // times that such a task looked, the first three included
    atomic_int tiles;  // that such a task made by its pipeline
    atomic_int active; // tasks of that kind that run, whether they have come so far or not
    atomic_int ended;  // held tasks that are over
    atomic_int freed;  // of them, by being cancelled; the others waited too long
};

#define HELD_TASK_FILE "TESSERA_TEST_HELD_TASK"

enum { HELD_AT_LOOK = 3 };

struct held_task *held_task(void);

// From now on this process has such a file, and test_worker_start() starts workers that hold tasks.
void held_task_open(void);

// Whether last chunks are held; nothing without held_task_open().
void held_task_keep_last(bool is_kept);

#endif
