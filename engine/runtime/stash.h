// SPDX-License-Identifier: Apache-2.0
//
// Stashes: copies of arrays that a client keeps so that persisted arrays survive their workers. A
// stash has the chunks of one operation of a job. Small ones lie in memory, up to
// TSI_STASH_MEMORY_BYTES a session; the others in one file without a name.
//
// One thread fills a stash and seals it. From then on any thread may read it.

#ifndef TSI_RUNTIME_STASH_H
#define TSI_RUNTIME_STASH_H

#include "engine/base/error.h"
#include "engine/program/program.h"

#define TSI_STASH_MEMORY_BYTES ((uint64_t)64 << 20)

struct tsi_stash;
struct tsi_stash_room;

// The room for the stashes of a session. `directory` and `limit_bytes` are as the session's options
// for spilling. NULL when memory is out. It is freed after its stashes.
struct tsi_stash_room *tsi_stash_room_new(const char *directory, int64_t limit_bytes);
void tsi_stash_room_free(struct tsi_stash_room *room);

// Gives disk space back that has been free for some seconds. Call it about once a second.
void tsi_stash_room_look(struct tsi_stash_room *room, uint64_t now_ns);

// An empty stash with one reference and room for the chunks of `op`, which are known as the tasks
// from `base` on. NULL with TESS_ENOMEM, TESS_EIO, or TESS_EMEMLIMIT if it would exceed the limit
// or take more than half of what is free on the disk.
struct tsi_stash *tsi_stash_new(struct tsi_stash_room *room, const struct tsi_chunk_op *op,
                                uint32_t base, struct tsi_error *error);
struct tsi_stash *tsi_stash_ref(struct tsi_stash *stash);
void tsi_stash_unref(struct tsi_stash *stash); // accepts NULL

uint32_t tsi_stash_base(const struct tsi_stash *stash);
bool tsi_stash_has(const struct tsi_stash *stash, uint32_t task);
uint64_t tsi_stash_bytes(const struct tsi_stash *stash, uint32_t task);

// Takes a chunk in. False if the disk fails; that seals the stash with TESS_EIO.
bool tsi_stash_put(struct tsi_stash *stash, uint32_t task, const void *data);

// Ends the filling: with TESS_OK all chunks are there, otherwise the stash is of no use.
void tsi_stash_seal(struct tsi_stash *stash, tess_status status);
// What it was sealed with; TESS_RUNNING before.
tess_status tsi_stash_status(const struct tsi_stash *stash);
// Why it is of no use.
const char *tsi_stash_error(const struct tsi_stash *stash);

// Copies a chunk to `out`. False if the disk does not give back what was written; that seals the
// stash with TESS_EIO.
bool tsi_stash_get(struct tsi_stash *stash, uint32_t task, void *out);

#endif
