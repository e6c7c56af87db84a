// SPDX-License-Identifier: Apache-2.0
//
// Runs one task: makes one output chunk from input chunks. No scheduling, no transport; threads
// call it side by side.

#ifndef TSI_EXEC_EXEC_H
#define TSI_EXEC_EXEC_H

#include <stdatomic.h>
#include <stddef.h>
#include <stdint.h>

#include "engine/program/excerpt.h"
#include "engine/program/program.h"

struct tsi_buf;

// One chunk of an input. `strides` are in bytes for each axis of the source; NULL is C order.
struct tsi_exec_chunk {
    const void *data;
    const int64_t *strides;
    const struct tsi_buf *lent; // if another process lends it: to be found sound afterwards
    struct tsi_buf *own;        // if the memory is this process's, and nobody writes to it any more
    // No other task reads it, and this one does not run again with it. A Python function may take
    // it.
    bool is_spare;
    // If the task has only an excerpt: that, and its bytes. For a chunk with one result, `data` and
    // `strides` then address the excerpt's elements as they would those of the chunk.
    const struct tsi_excerpt *excerpt;
    const unsigned char *excerpt_data;
};

// Makes `input`, whose `data` is an excerpt of chunk `chunk` of `source`, stand for that chunk.
// `strides` is room for the task to use.
void tsi_exec_see_excerpt(struct tsi_exec_chunk *input, const struct tsi_excerpt *excerpt,
                          const struct tsi_chunk_op *source, int64_t chunk,
                          int64_t strides[TESS_NDIM_MAX]);

struct tsi_files; // mapped input files of one process, shared by its threads

struct tsi_exec_task {
    const struct tsi_program *program;
    int op;
    int64_t chunk;
    // For input 0, 1, … in turn: the chunks that tsi_index_map_deps() lists, in its order. Inputs
    // that are files have none here.
    const struct tsi_exec_chunk *chunks;
    size_t chunk_count;
    // tsi_chunk_op_bytes(op, chunk) bytes, aligned as chunk memory is, or only to their elements
    // if tsi_exec_makes_in_place().
    void *out;
    // In bytes for each axis of the array, if the chunk is not to be in C order: it lies in a
    // larger array. Only for operations that tsi_exec_takes_strides(). NULL else.
    const int64_t *out_strides;
    // In place of `out`, if tsi_exec_hands_over(): where the task stores the buffer that it made.
    struct tsi_buf **made;
    const atomic_bool *cancelled; // looked at between tiles; may be NULL
    struct tsi_files *files;
};

// Looks whether this process has the functions that `program` calls. If not, the program remembers,
// and no attempt at any of its tasks runs. `worker` is for the message and outlives it; NULL if
// embedded.
void tsi_exec_look_up(struct tsi_program *program, const char *worker);

// The error of a program that lacks a function.
tess_status tsi_exec_fail_lacking(const struct tsi_program *program, struct tsi_error *error);

// Runs `task` on the calling thread. Fails with TESS_ENOMEM, TESS_EIO, TESS_EFORMAT,
// TESS_ECANCELLED; the message names the operation, its place and the chunk.
tess_status tsi_exec_run(const struct tsi_exec_task *task, struct tsi_error *error);

// Whether tasks of `op` may make their chunk in the caller's result: it consists of plain elements,
// and no code of the user's runs.
bool tsi_exec_makes_in_place(const struct tsi_chunk_op *op);

// Whether tasks of `op` can put their output's elements anywhere: those that store what they make
// of elements one by one, those that only move them, if it is not from a file, and calls of
// functions that take strides.
bool tsi_exec_takes_strides(const struct tsi_program *program, int op);

// Whether a task of `op` with an output of `bytes` can allocate that itself. The buffer may then be
// memory that other processes cannot map, or a bundle (bundle.h).
bool tsi_exec_hands_over(const struct tsi_chunk_op *op, size_t bytes);

// The buffer that already is what `task` is to make, since the operation only passes chunks on;
// NULL if there is none and the task must run.
struct tsi_buf *tsi_exec_find_made(const struct tsi_exec_task *task);

// The input files that tasks read, kept mapped between tasks; `allowed` lists the directories that
// files may be in (resolved; NULL: everywhere), and must outlive the object.
struct tsi_files *tsi_files_new(const char *const *allowed, int allowed_count);
void tsi_files_free(struct tsi_files *files);

// To be called where arrays are loaded from files by the process that computes them: then a file
// that is in another state than it was can be no copy on another host, and has changed.
void tsi_files_are_own(struct tsi_files *files);

#endif
