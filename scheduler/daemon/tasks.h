// SPDX-License-Identifier: Apache-2.0
//
// The daemon's side of the task queue: tasks.c drives its core, tasks_journal.c keeps its journal,
// shared.c the arrays that its values stand for.

#ifndef TSI_SCHEDULER_TASKS_H
#define TSI_SCHEDULER_TASKS_H

#include <sys/queue.h>

#include "scheduler/daemon/journal_file.h"
#include "scheduler/queue/queue.h"

struct tsi_loop;
struct tsi_member;
struct tsi_daemon_job;

struct tsi_tasks {
    struct tsi_queue *queue;
    uint64_t offset_ns; // of the queue's time from tsi_clock_ns()
    uint64_t missed_ns; // tsi_clock_missed_ns() when that was set
    uint64_t due_ns;
    bool has_commons;                   // the core knows the client that has the shared jobs
    LIST_HEAD(, tsi_daemon_job) unused; // shared jobs that may have lost their last user
    uint32_t first_new_job;             // those before are from the journal

    char path[TSI_PATH_MAX + 8]; // of the journal; "": none
    bool is_open;                // it is made with the first task
    struct tsi_journal_file file;
    struct tsi_put notes; // that are not written yet, after room for the head of their block
    uint64_t whole_bytes; // when it was written as a whole
    uint64_t next_ns;     // of a sync, or of a try after a failure
    bool fails;
};

// tasks.c

// When the jobs of the journal are there.
tess_status tsi_tasks_open(struct tsi_loop *loop, struct tsi_error *error);
void tsi_tasks_close(struct tsi_tasks *tasks);
// False if the guest has to leave for it, which it will.
bool tsi_tasks_receive(struct tsi_loop *loop, struct tsi_member *guest,
                       const struct tsi_body *notes);
void tsi_tasks_leave(struct tsi_loop *loop, const struct tsi_member *member, bool is_clean);
void tsi_tasks_note_silence(struct tsi_loop *loop, const struct tsi_member *worker, bool is_silent);
// Sets `due_ns`.
void tsi_tasks_turn(struct tsi_loop *loop, uint64_t now);

// tasks_journal.c

// Replays the journal that lies beside that of jobs at `beside`, if there is one.
tess_status tsi_tasks_journal_open(struct tsi_tasks *tasks, const char *beside,
                                   struct tsi_error *error);
// Writes what the queue has noted. False if that failed: then nobody may hear of it yet.
bool tsi_tasks_journal_write(struct tsi_tasks *tasks, uint64_t now);

// shared.c

// The queue's `on_kept`; `context` is the loop.
void tsi_shared_hold(void *context, uint64_t token, bool is_held);
// A client has a shared job from now on; false when memory is out. And it has it no more.
bool tsi_shared_lend(struct tsi_daemon_job *job, uint32_t client);
void tsi_shared_return(struct tsi_loop *loop, struct tsi_daemon_job *job, uint32_t client);
// Takes a job out of the list of unused ones.
void tsi_shared_unlist(struct tsi_daemon_job *job);
// Releases the shared jobs that nobody has.
void tsi_shared_sweep(struct tsi_loop *loop, uint64_t now);

#endif
