// SPDX-License-Identifier: Apache-2.0
//
// As many random numbers for an element as its sampler asks for.
//
// The j-th uniform, normal or exponential number of element i is element i of a *plane*: a plain
// random array of the same stream, whose key follows from the seed, the kind and j. So no element
// depends on how many another took, and vector kernels make the planes that many of a span need.

#ifndef TSI_OPS_RANDOM_SUPPLY_KERNEL_H
#define TSI_OPS_RANDOM_SUPPLY_KERNEL_H

#include "engine/kernel/kernel.h"

enum { TSI_SUPPLY_SPAN = 256, TSI_SUPPLY_PLANES = 24 };

enum tsi_supply_kind {
    TSI_SUPPLY_UNIFORM, // above 0 and below 1
    TSI_SUPPLY_NORMAL,
    TSI_SUPPLY_EXPONENTIAL,
    TSI_SUPPLY_KINDS
};

enum { TSI_SUPPLY_TERMS = 48, TSI_SUPPLY_SLOTS = 256 };

// Tables that a sampler of counts fills when many elements in a row have the same parameters. They
// change no result.
struct tsi_supply_tables {
    double of[2];
    int repeats;
    bool is_filled;
    double sums[TSI_SUPPLY_TERMS + 1]; // of the probabilities below each count
    uint8_t guide[TSI_SUPPLY_SLOTS];   // where the search starts for each range of uniform numbers
    double counts[TSI_SUPPLY_SLOTS];   // the last count that was tested, by its lowest bits
    double chances[TSI_SUPPLY_SLOTS];  // and what it was tested against
};

struct tsi_supply {
    uint64_t seed;
    uint32_t stream;
    struct tsi_kernel_index index;    // of the span
    int count;                        // of its elements
    int at;                           // the one that is drawn
    uint64_t taken[TSI_SUPPLY_KINDS]; // by that one
    bool is_made[TSI_SUPPLY_KINDS][TSI_SUPPLY_PLANES];
    double planes[TSI_SUPPLY_KINDS][TSI_SUPPLY_PLANES][TSI_SUPPLY_SPAN];
    double known;       // what a sampler has computed from its parameters,
    double known_of[3]; // which were these
    struct tsi_supply_tables tables;
};

void tsi_supply_init(struct tsi_supply *supply, uint64_t seed, uint32_t stream);

// Begins a span of at most TSI_SUPPLY_SPAN elements.
void tsi_supply_span(struct tsi_supply *supply, struct tsi_kernel_index index, int count);

// Goes on to element `at` of the span.
static inline void
tsi_supply_turn(struct tsi_supply *supply, int at)
{
    supply->at = at;
    __builtin_memset(supply->taken, 0, sizeof supply->taken);
}

// The element's number in a plane that is not made.
double tsi_supply_make(struct tsi_supply *supply, enum tsi_supply_kind kind, uint64_t plane);

static inline double
tsi_supply_next(struct tsi_supply *supply, enum tsi_supply_kind kind)
{
    const uint64_t plane = supply->taken[kind]++;
    return plane < TSI_SUPPLY_PLANES && supply->is_made[kind][plane]
               ? supply->planes[kind][plane][supply->at]
               : tsi_supply_make(supply, kind, plane);
}

#endif
