// SPDX-License-Identifier: Apache-2.0
//
// Excerpts: the part of a chunk that one task reads, such as a halo or a slice. A worker that does
// not have the chunk in memory fetches or loads only that part, and drops it after the task.
//
// Whether an input is an excerpt follows from the program alone, so the scheduler and the workers
// agree on it. An excerpt is a box of elements in C order. If the chunk has several results, it is
// that box of each result that the task reads, with those of wider dtypes first.

#ifndef TSI_PROGRAM_EXCERPT_H
#define TSI_PROGRAM_EXCERPT_H

#include "engine/base/pattern.h"
#include "engine/program/program.h"

// One chunk that one task reads through one of its inputs.
struct tsi_chunk_use {
    const struct tsi_program *program;
    uint32_t op;
    int input;
    int64_t chunk;  // of `op`
    int64_t source; // the chunk that it reads
};

struct tsi_excerpt {
    uint64_t bytes;
    uint32_t results; // one bit each; a chunk without several results has only result 0
    // Indices of the array. On further axes, and up to the end of the chunk, `end` is INT64_MAX.
    int64_t first[TESS_NDIM_MAX];
    int64_t end[TESS_NDIM_MAX];
};

// Where one result is in an excerpt.
struct tsi_excerpt_layout {
    uint64_t offset; // in bytes
    int64_t first[TESS_NDIM_MAX];
    int64_t size[TESS_NDIM_MAX];
    int64_t strides[TESS_NDIM_MAX];
    int64_t shift; // of `first` from the chunk's first element, in bytes by `strides`
};

// False if no task of `op` reads an excerpt through `input`. This is quick.
bool tsi_excerpt_is_possible(const struct tsi_program *program, uint32_t op, int input);

// Returns false if the task should get the whole chunk. Inputs that read overlapping parts of one
// chunk usually get equal excerpts.
bool tsi_excerpt_find(const struct tsi_chunk_use *use, struct tsi_excerpt *excerpt);

// The bytes that must be fetched for a use: those of its excerpt, or else of its chunk. For speed,
// it ignores the other inputs of the task.
uint64_t tsi_excerpt_estimate(const struct tsi_chunk_use *use);

// Widens an excerpt until it is one run of its chunk. Returns false if it has several results.
bool tsi_excerpt_make_contiguous(struct tsi_excerpt *excerpt, const struct tsi_chunk_op *source,
                                 int64_t chunk);

bool tsi_excerpt_equal(const struct tsi_excerpt *a, const struct tsi_excerpt *b);

// The bytes of chunk `chunk` of `source` that the excerpt consists of.
void tsi_excerpt_pattern(const struct tsi_excerpt *excerpt, const struct tsi_chunk_op *source,
                         int64_t chunk, struct tsi_pattern *pattern);

// Returns false if the excerpt has no element of that result.
bool tsi_excerpt_layout(const struct tsi_excerpt *excerpt, const struct tsi_chunk_op *source,
                        int64_t chunk, int result, struct tsi_excerpt_layout *layout);

#endif
