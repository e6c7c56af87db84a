// SPDX-License-Identifier: Apache-2.0
//
// A stand-in is a persisted copy of a node's elements, which computes may read in place of the node
// (engine/runtime/resume.h). The node stays lazy and keeps its operands, so a stand-in can be
// dropped at any time. It is dropped with its node at the latest.
//
// A stand-in is valid as long as the caller's memory that it was computed from has the same
// checksum. These *sources* have numbered slots, and a set of them has one bit for each slot.

#ifndef TSI_GRAPH_STAND_IN_H
#define TSI_GRAPH_STAND_IN_H

#include "engine/graph/node.h"

enum { TSI_STAND_INS_MAX = 256, TSI_STAND_IN_SOURCES_MAX = 64 };

struct tsi_stand_in {
    struct tess_array *node;
    struct tess_array *keeper; // of the chunks
    uint64_t sources;
    uint64_t used_at; // the value of `clock` then
};

struct tsi_stand_ins {
    uint64_t clock; // counts the computes that made stand-ins
    int patience;   // an unused stand-in lasts for 2^patience of those
    int count;
    struct tsi_stand_in items[TSI_STAND_INS_MAX];
    struct {
        const struct tess_array *memory; // valid only while a stand-in has this slot
        uint64_t checksum;
    } sources[TSI_STAND_IN_SOURCES_MAX];
};

// The stand-in of a node that has one. It counts as used now.
const struct tsi_stand_in *tsi_stand_in_use(const struct tess_array *node);

// Takes over `keeper`, a result of tess_persisted(). There must be room for it.
void tsi_stand_in_add(struct tess_array *node, struct tess_array *keeper, uint64_t sources);

void tsi_stand_in_drop(struct tess_array *node);
void tsi_stand_in_drop_all(struct tess_session *session);

// Advances the clock and drops the stand-ins that were not used recently, and further ones until
// at most `count` with at most `bytes` are left.
void tsi_stand_in_trim(struct tsi_stand_ins *table, int count, uint64_t bytes);

// The sources of all stand-ins.
uint64_t tsi_stand_in_sources(const struct tsi_stand_ins *table);

// The set that has only the MEMORY node `memory`, or 0 if that is not among the `taken` slots.
uint64_t tsi_stand_in_slot(const struct tsi_stand_ins *table, const struct tess_array *memory,
                           uint64_t taken);

// The same, but a new source takes a slot, with its present checksum. Returns 0 if none is free.
uint64_t tsi_stand_in_watch(struct tsi_stand_ins *table, const struct tess_array *memory,
                            uint64_t *taken);

// Whether none of these sources has changed.
bool tsi_stand_in_are_current(const struct tsi_stand_ins *table, uint64_t sources);

#endif
