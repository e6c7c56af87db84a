// SPDX-License-Identifier: Apache-2.0
//
// How data flows through the inputs of a program.
//
// An input is a *stream* if its reader uses it up: a task frees about as many bytes of it as it
// makes or reads otherwise. An array that is broadcast is not a stream.
//
// A stream *drives* its reader if its chunks can be made before that reader needs them. This
// happens if they have several readers, or if their own operation is driven.

#ifndef TSI_PROGRAM_STREAMS_H
#define TSI_PROGRAM_STREAMS_H

#include "engine/program/wanted.h"

// One bit for each input of an operation.
struct tsi_streams_op {
    uint64_t streams;
    uint64_t drivers;
    uint64_t identities;  // chunk c reads chunk c alone
    uint64_t carried;     // the partial result of a chain of merges
    bool drives;          // one of its readers
    uint64_t input_bytes; // that a typical task reads of its largest computed input

    // A *root* can run anywhere: it reads no chunks of workers, or only an array much smaller than
    // its own.
    bool is_root;
    uint64_t root_bytes;   // of the roots that a typical task uses up, through all streams
    uint64_t joined_bytes; // that it reads of those streams, if that is from several chunks
    // Of the roots whose tasks should run together, because this task joins their chunks or is
    // joined with all of them. 0 if it is neither.
    uint64_t group_bytes;
};

// On a cluster, a worker should make so many times a job's largest `joined_bytes` in a row.
enum { TSI_STREAMS_BORDERS_IN_STRIPE = 16 };

// Returns an entry for each operation, or NULL when memory is out. Free it with tsi_free().
struct tsi_streams_op *tsi_streams_new(const struct tsi_wanted *wanted);

// Whether a task that joins two chunks of one array, which are `distance` chunks apart, has a long
// lag. All workers then have a share of each such distance, so that the two are made on one worker.
bool tsi_streams_is_lag(uint64_t distance, uint64_t workers);

// Whether all inputs of `reader` that read operation `source` are shifts of each other, so that all
// its tasks have the same lags.
bool tsi_streams_are_shifts(const struct tsi_chunk_op *reader, int source);

// Whether several tasks read the same elements, because the map does not name an axis of the loop.
bool tsi_streams_repeats(const struct tsi_index_map *map, const struct tsi_grid *loop);

// How far a job may read ahead of the tasks that can run.
struct tsi_streams_window {
    uint64_t thread_bytes; // for each thread
    uint64_t worker_bytes; // and in addition for each worker
    uint64_t stripe_bytes; // or this for each, if there are several and it is more
};

// Widens a window, which begins as zeros, for one operation of its job.
void tsi_streams_widen(struct tsi_streams_window *window, const struct tsi_program *program, int op,
                       const struct tsi_streams_op *inputs);

// The size of the window. `threads` and `memory_bytes` are those of all workers together.
uint64_t tsi_streams_window_bytes(const struct tsi_streams_window *window, uint64_t workers,
                                  uint64_t threads, uint64_t memory_bytes);

#endif
