// SPDX-License-Identifier: Apache-2.0
//
// `tessera launch`. launch.c is its course, launch_words.c reads the command line,
// launch_process.c starts and ends processes, and launch_room.c has the files by which the
// launchers of the ranks find and watch each other.

#ifndef TSI_CLI_LAUNCH_H
#define TSI_CLI_LAUNCH_H

#include <stdint.h>
#include <sys/types.h>

#include "engine/base/clock.h"
#include "engine/base/limits.h"
#include "engine/base/numa.h"
#include "engine/ranks/launcher.h"

#define TSI_LAUNCH_PATIENCE_NS (120 * TSI_SECOND) // for ranks that have not come
#define TSI_LAUNCH_GRACE_NS (10 * TSI_SECOND)     // for ranks that may never end by themselves

enum { TSI_LAUNCH_WORDS_MAX = 256, TSI_LAUNCH_SIZE_MAX = 1 << 16 };

struct tsi_launch_words {
    char *items[TSI_LAUNCH_WORDS_MAX + 10];
    int count;
};

// One launcher runs the ranks from `first` to `first + count - 1`: all of them with -n, else one.
// That of rank 0 is the leader, and has the scheduler.
struct tsi_launch {
    struct tsi_launcher outer;
    long first;
    long count;
    long size;
    bool is_local;                                  // -n or --numa
    int node_count;                                 // 0 without --numa
    struct tsi_numa_node nodes[TSI_NUMA_NODES_MAX]; // of the ranks from 1 on
    bool is_for_all_ranks;
    bool is_attached; // the program is the parent of this process
    bool is_file_given;
    char stem[TSI_PATH_MAX - 64]; // of the names that the connection file may have
    char file[TSI_PATH_MAX];
    struct tsi_launch_words scheduler_words;
    struct tsi_launch_words worker_words;
    char **program; // may be empty

    int lock;      // on the room or on a seat in it
    bool has_room; // this is the leader, and the room is still to be removed

    pid_t parent;
    pid_t group; // the process group of programs
    pid_t scheduler;
    pid_t *children; // the program or worker of each rank; 0 unless it runs
    long running;
    int code; // of the first failure
    bool is_stopping;
    bool is_orphaned;
    uint64_t failed_ns;
    uint64_t interrupted_ns;
};

// False, after a message, for a wrong command line.
bool tsi_launch_read_words(struct tsi_launch *launch, char **words);
// Inserts a default before the flags of the user, which override it.
void tsi_launch_add_default(struct tsi_launch_words *words, char *word);

// Runs `run` in a child that cleans up even if this process is killed. Returns its exit code.
int tsi_launch_guard(struct tsi_launch *launch, int (*run)(struct tsi_launch *launch));
void tsi_launch_start_scheduler(struct tsi_launch *launch);
// Starts the program or the worker of a rank.
void tsi_launch_start_rank(struct tsi_launch *launch, long rank);
// Waits a moment, hands signals on, and notes the processes that have ended.
void tsi_launch_look(struct tsi_launch *launch);
void tsi_launch_signal_ranks(const struct tsi_launch *launch, int number);
void tsi_launch_stop_scheduler(struct tsi_launch *launch);
// Kills the programs that still run, and stops the daemons.
void tsi_launch_stop_all(struct tsi_launch *launch);

// The leader takes a name for the connection file, and makes a room beside it. False after a
// message.
bool tsi_launch_open_room(struct tsi_launch *launch);
// Removes all files of the room, unless another launch has taken it.
void tsi_launch_remove_room(struct tsi_launch *launch);
// Any other launcher takes its seat in the room of its launch; false if that is not there yet.
bool tsi_launch_take_seat(struct tsi_launch *launch, uint64_t waited_ns);
// Whether the seat and the connection file are still there.
bool tsi_launch_is_seated(const struct tsi_launch *launch);

enum tsi_launch_seat { TSI_SEAT_FREE, TSI_SEAT_TAKEN, TSI_SEAT_ABANDONED };
enum tsi_launch_seat tsi_launch_seat_of(const struct tsi_launch *launch, long rank);

// Marks are empty files in the room, such as "ended-3". tessera.mpi reads and writes some too.
bool tsi_launch_has_mark(const struct tsi_launch *launch, const char *name, long rank);
void tsi_launch_set_mark(const struct tsi_launch *launch, const char *name, long rank, bool is_set);
// The exit code with which a rank has called MPI's Abort, or -1.
int tsi_launch_abort_code(const struct tsi_launch *launch);

#endif
