// SPDX-License-Identifier: Apache-2.0
//
// Divides a program into passes over its sources, so that it holds no array that can be read again
// and does not fit in memory. No bit of a result changes.

#ifndef TSI_PLAN_PASSES_H
#define TSI_PLAN_PASSES_H

#include "engine/program/program.h"

struct tsi_passes_options {
    uint64_t memory_bytes; // of all workers together
    // Whether a call that reads a store may be repeated, to avoid spilling `spilled_bytes`.
    bool (*may_read_again)(void *context, const struct tsi_chunk_op *read, uint64_t spilled_bytes);
    void *context;
    bool is_apart; // workers are on several hosts, so another read may cross the network
};

// Both numbers are 0 if the program is too small for them to matter.
struct tsi_passes_memory {
    uint64_t held_bytes; // the most that one thread would hold
    // The same without persisted inputs, which have their space already, and without generated
    // arrays, which workers may drop and generate again.
    uint64_t unavoidable_bytes;
};

// Operations may get other numbers, but the targets keep their order.
// Returns false when memory is out, and then leaves a valid program.
bool tsi_passes_divide(struct tsi_program *program, const struct tsi_passes_options *options,
                       struct tsi_passes_memory *memory);

#endif
