// SPDX-License-Identifier: Apache-2.0
//
// The inputs of a program turned around: which operations read a chunk. A program may have
// thousands of operations that each read a slice of one array, so lookups go through indexes and
// take logarithmic time.

#ifndef TSI_PROGRAM_READERS_H
#define TSI_PROGRAM_READERS_H

#include "engine/program/exchange.h"
#include "engine/program/program.h"

// One use of an operation's chunks: input `input` of operation `op`.
struct tsi_edge {
    uint16_t op;
    uint8_t input;
    bool is_identity; // chunk c is used by chunk c alone
};

// The edges of one operation.
struct tsi_edge_range {
    uint32_t first;
    uint32_t count;
    uint32_t *boxes; // their index; NULL if there are few
};

// A KEPT operation, and the keys of the chunks that it stands for.
struct tsi_alias {
    tsi_key first;
    uint32_t count;
    uint32_t op;
};

struct tsi_readers {
    const struct tsi_program *program;
    struct tsi_edge *edges;
    struct tsi_edge_range *ranges; // by operation
    struct tsi_alias *aliases;     // sorted by key
    uint32_t alias_count;
    int op_count; // so that the program may be freed first
};

// Returns false when memory is out, and then leaves `*readers` zeroed.
bool tsi_readers_init(struct tsi_readers *readers, const struct tsi_program *program);
void tsi_readers_fini(struct tsi_readers *readers);

// The part of the call below that needs the index.
uint32_t tsi_readers_search(const struct tsi_readers *readers, uint32_t op, uint32_t chunk,
                            uint32_t at);

// Returns the first edge of `op` from `at` on that may read `chunk`, or the end of its edges.
static inline uint32_t
tsi_readers_next(const struct tsi_readers *readers, uint32_t op, uint32_t chunk, uint32_t at)
{
    return readers->ranges[op].boxes == NULL ? at : tsi_readers_search(readers, op, chunk, at);
}

// Returns how many KEPT operations stand for the chunk `key` of another job, and the first of them.
uint32_t tsi_readers_aliases(const struct tsi_readers *readers, tsi_key key,
                             const struct tsi_alias **first);

#endif
