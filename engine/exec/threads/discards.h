// SPDX-License-Identifier: Apache-2.0
//
// Chunks that a worker's core has released, and that the threads have yet to free. Returning pages
// to the system is too slow for the one thread that drives the core.

#ifndef TSI_EXEC_DISCARDS_H
#define TSI_EXEC_DISCARDS_H

#include <pthread.h>

#include "engine/base/buf.h"
#include "engine/base/vec.h"

struct tsi_discards {
    TSI_VEC(struct tsi_buf *) recent; // the driver's, until it publishes them
    atomic_size_t bytes;              // of `published`
    pthread_mutex_t lock;
    TSI_VEC(struct tsi_buf *) published;
};

void tsi_discards_init(struct tsi_discards *discards);
void tsi_discards_fini(struct tsi_discards *discards); // frees the chunks that are left

// For the driver. Takes over a reference, and drops it at once if that is cheap or if the memory
// belongs to someone else. Accepts NULL.
void tsi_discards_add(struct tsi_discards *discards, struct tsi_buf *chunk);

// For the driver. Passes the chunks that it has added to the threads.
void tsi_discards_publish(struct tsi_discards *discards);

// The number of threads that are worth waking for the published chunks.
int tsi_discards_demand(const struct tsi_discards *discards);

// Frees published chunks until none is left. Several threads may do so at once.
void tsi_discards_free(struct tsi_discards *discards);

#endif
