// SPDX-License-Identifier: Apache-2.0
//
// What a bench is: a row of a suite. Its own side is set up once and run several times; its rivals
// do the same work in processes of their own, in turn with it; its targets say what is promised.

#ifndef BENCH_H
#define BENCH_H

#include <stddef.h>
#include <stdint.h>

#define BENCH_RIVALS_MAX 8
#define BENCH_TARGETS_MAX 5

enum bench_rival_kind {
    BENCH_NONE,  // no more rivals
    BENCH_LIMIT, // a program of bench/limit: what the machine, or a library alone, can do
    BENCH_PEER,  // a Python program of bench/peer: what others do
    BENCH_SELF,  // the own side of another bench
};

struct bench_rival {
    enum bench_rival_kind kind;
    const char *name;
    const char *program; // its file; of BENCH_SELF the bench
    const char *job;     // which of its jobs
    int threads;         // 0: as many as the bench
};

// The last five are about the row's own side, whatever its rivals did.
enum bench_check {
    BENCH_RATIO = 1, // at least `bound` times as good as the rival
    BENCH_TIMES,     // at most `bound` times the rival's number and `slack` more
    BENCH_AT_LEAST,
    BENCH_AT_MOST,
    BENCH_PEAK,   // at most `bound` bytes resident in any process
    BENCH_NOTED,  // at most `bound` of the note that `rival` names, in bytes
    BENCH_FACTOR, // the same for a note without a unit
};

struct bench_target {
    enum bench_check check; // 0: no more targets
    const char *rival;
    double bound;
    double slack;
};

// The paths through Tessera that a row can require. They depend on the size of the data, so they
// are checked only at the row's default size.
enum bench_path {
    BENCH_TRANSLATED = 1,    // it has functions on chunks, and all are translated
    BENCH_CALLED = 2,        // it has functions on chunks, and all are called in Python
    BENCH_NATIVE_READER = 4, // no array is read by Python
    BENCH_PYTHON_READER = 8, // some array is read by Python
};

// How the command line may change the cluster of a benchmark (see bench_place.h).
enum bench_cluster_use {
    BENCH_NO_CLUSTER,
    BENCH_FIXED_CLUSTER, // it starts a cluster whose size is part of its definition
    BENCH_FIXED_WORKERS, // it takes --threads
    BENCH_LOCAL_CLUSTER, // it takes --threads and --workers
    BENCH_KILLS_WORKER,  // the same, but it needs at least two workers
    BENCH_ANY_CLUSTER,   // it also takes --scheduler and --directory
};

// What a bench is run with.
struct bench_setup {
    int64_t size;
    int threads;
    int variant;
};

struct bench {
    const char *name;
    const char *topic; // the table that shows it; NULL: that of its suite
    const char *work;
    bool is_core; // among the expressions that also run on a cluster
    // A unit of SI without prefix: s, B, tasks/s, s/element; empty for a plain number.
    const char *unit;
    bool more_is_better;
    // Each process runs it once, without a warm-up, because it takes long or measures a start.
    bool once;
    // Each run is a new process, so the first one counts too, unless only one is asked for.
    bool starts_cold;
    bool runs_only_by_name; // its own or its suite's; `all` leaves it out
    enum bench_cluster_use cluster;
    bool needs_directory; // it gets a new one in its `struct bench_place`
    // It has a result for 1, 2, 4, ... chunks, up to the threads of its cluster. It gets that
    // number in the `threads` of its setup.
    bool is_curve;
    int64_t size;
    int64_t quick_size; // with --quick
    int threads;        // 0: all that the process may use
    int repeat;         // measured runs at most; 0: as many as asked for
    int variant;        // distinguishes the rows that share functions
    // Sets up; NULL on failure, after bench_fail().
    void *(*open)(const struct bench_setup *setup);
    // Runs once; the measured number in `unit`, negative on failure, after bench_fail().
    double (*run)(void *state);
    void (*close)(void *state);
    const char *python_job;     // in place of these three: the own side is a job of python_jobs.py
    const char *python_program; // the script that has `python_job`, if not python_jobs.py
    // The contestants are sent `work` for each run, and stay for the next row of this kind.
    bool work_is_source;
    unsigned paths; // of enum bench_path; the row fails if a run takes another path
    struct bench_rival rivals[BENCH_RIVALS_MAX];
    struct bench_target targets[BENCH_TARGETS_MAX];
};

struct bench_suite {
    const char *name;
    const char *about;
    const struct bench *benches; // ends with a NULL name
};

extern const struct bench_suite bench_suite_short;
extern const struct bench_suite bench_suite_main;
extern const struct bench_suite bench_suite_small;
extern const struct bench_suite bench_suite_python;
extern const struct bench_suite bench_suite_expressions;
extern const struct bench_suite bench_suite_cluster;
extern const struct bench_suite bench_suite_xarray;
extern const struct bench_suite bench_suite_elementwise;
extern const struct bench_suite bench_suite_reduce;
extern const struct bench_suite bench_suite_random;
extern const struct bench_suite bench_suite_linalg;
extern const struct bench_suite bench_suite_fft;
extern const struct bench_suite bench_suite_movement;
extern const struct bench_suite bench_suite_scheduler;
extern const struct bench_suite bench_suite_transfer;
extern const struct bench_suite bench_suite_far;
extern const struct bench_suite bench_suite_queue;
extern const struct bench_suite bench_suite_collectives;
extern const struct bench_suite bench_suite_trust;
extern const struct bench_suite bench_suite_persist;
extern const struct bench_suite bench_suite_memory;
extern const struct bench_suite bench_suite_scaling;
extern const struct bench_suite bench_suite_exchange;
extern const struct bench_suite bench_suite_feeds;
extern const struct bench_suite bench_suite_stores;
extern const struct bench_suite bench_suite_workloads;
extern const struct bench_suite bench_suite_culling;
extern const struct bench_suite bench_suite_graphs;
extern const struct bench_suite bench_suite_programs;
extern const struct bench_suite bench_suite_solvers;
extern const struct bench_suite bench_suite_functions;
extern const struct bench_suite bench_suite_translation;
extern const struct bench_suite bench_suite_workflows;
extern const struct bench_suite bench_suite_jobs;
extern const struct bench_suite bench_suite_formats;
extern const struct bench_suite bench_suite_large;

// bench_suites.c: all suites, in the order of the list; ends with NULL.
extern const struct bench_suite *const bench_suites[];
const struct bench *bench_find(const char *name);             // NULL if there is none
const struct bench_suite *bench_find_suite(const char *name); // NULL if there is none

// bench_serve.c: the own side of a bench, as a process: it answers each line that it reads with a
// number. Returns an exit code.
int bench_serve(const struct bench *bench, const struct bench_setup *setup);

// Says why a bench cannot go on; returns −1, for `run` to return.
__attribute__((format(printf, 1, 2))) double bench_fail(const char *format, ...);

// The text of the latest bench_fail().
const char *bench_failure(void);

// A figure of the run beside its number, such as bytes that were moved, by a short word; for `run`
// to call before it returns.
void bench_note(const char *name, double value, const char *unit);

// Seconds of a clock that never goes back.
double bench_now(void);

#endif
