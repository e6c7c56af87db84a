// SPDX-License-Identifier: Apache-2.0
//
// Large chunks that all workers need, such as a mean that is subtracted from every map.
//
// If all workers fetched such a chunk from its first holder, the time would grow with their number.
// Instead, a holder sends it to two workers at a time, and each of those is a holder as soon as the
// chunk has arrived. The other workers wait for their turn.

#ifndef TSI_SCHED_BROADCAST_H
#define TSI_SCHED_BROADCAST_H

#include "scheduler/core/sched_state.h"

// Whether the chunk `dep`, which the walk has just given, is broadcast.
bool tsi_sched_broadcast_applies(const struct tsi_sched *sched, const struct tsi_sched_walk *walk,
                                 uint32_t dep);

// Returns the peer from which `worker` should fetch a chunk, or TSI_PEER_NONE if it must wait. It
// is then woken later. `usual` is the peer that it would ask without a broadcast.
uint32_t tsi_sched_broadcast_source(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                                    const struct tsi_sched_chunk *chunk, uint32_t usual);

// Notes that a worker fetches a chunk for the attempt `sequence`, and asks it to report the
// arrival. The note ends with that report or with the attempt.
void tsi_sched_broadcast_begin(struct tsi_sched *sched, struct tsi_sched_worker *worker,
                               struct tsi_location source, uint32_t sequence);

// Wakes the workers that wait for their turn, if a transfer has ended.
void tsi_sched_broadcast_wake(struct tsi_sched *sched);

#endif
