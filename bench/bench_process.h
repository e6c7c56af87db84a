// SPDX-License-Identifier: Apache-2.0
//
// A contestant: a process that does the work of a bench once for each line that it is sent, and
// answers with a number. bench_serve.c states the words.

#ifndef BENCH_PROCESS_H
#define BENCH_PROCESS_H

#include <stddef.h>
#include <stdint.h>

struct bench_process;

// A contestant says `slow` while it is still at work, and must then be ended.
enum bench_answer { BENCH_ANSWERED, BENCH_ABSENT, BENCH_FAILED, BENCH_SLOW };

// Starts `arguments` (which end with NULL; the first is the path of the program or is looked up)
// and waits until it is ready. Otherwise `*process` is NULL, and `why` says why: it is absent when
// it says so itself or when there is no such program. Standard error is dropped if `quiet`.
enum bench_answer bench_process_start(struct bench_process **process, char *const *arguments,
                                      bool quiet, double timeout_s, char *why, size_t why_bytes);

// What it says of a run beside the number.
#define BENCH_NOTES_MAX 8
struct bench_note {
    char name[16];
    char unit[8];
    double value;
};

// Sends it the line `request`, and has it work once. Notes that are not there have no name.
enum bench_answer bench_process_run(struct bench_process *process, const char *request,
                                    double *value, struct bench_note notes[BENCH_NOTES_MAX],
                                    char *why, size_t why_bytes);

// Whether it answered its last request, if only to say that it failed.
bool bench_process_is_responsive(const struct bench_process *process);

// Ends the process, and tells the peak of resident memory of the largest process of it and of those
// that it started and waited for.
int64_t bench_process_end(struct bench_process *process);

// The folder of the program that runs.
void bench_process_home(char *out, size_t bytes);

// The Python of the peers: that of TESSERA_BENCH_PYTHON, else the one that scripts/bench-peers.sh
// puts beside the build trees, else that on PATH.
const char *bench_process_python(void);

#endif
