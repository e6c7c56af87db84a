// SPDX-License-Identifier: Apache-2.0
//
// What the worker's limit leaves to chunks. The limit is that of the process: its resident memory
// stays below. So what a worker takes before it has a chunk, and what it takes beside them, is
// reserved.

#ifndef TSI_WORKER_LOOP_ROOM_H
#define TSI_WORKER_LOOP_ROOM_H

#include <stdint.h>

#include "engine/base/error.h"
#include "worker/loop/crowd.h"

struct tsi_room {
    uint64_t limit_bytes;   // of resident memory, now
    uint64_t reserve_bytes; // of it, for all but chunks, and 1/64 of it besides
    uint64_t library_bytes; // of that, for products of matrices, once there are some
    uint64_t product_bytes; // the most that one product takes
    int products;           // that may run at once
    uint64_t most_bytes;    // the limit at the start
    uint64_t pages_bytes_now;
    uint64_t pages_bytes;     // what is left: all memory of chunks, in use or kept
    uint64_t chunk_bytes;     // of that, what chunks and workspaces may take together
    uint64_t chunk_bytes_now; // less than that after the limit became less
    uint64_t beside_bytes;    // likewise, what blocks take beside chunks: tsi_room_fit()
    uint64_t outside_bytes;   // likewise, what functions and runners take: tsi_room_give_up()
    uint64_t wire_bytes;      // of the reserve: chunks that are just being received
    int threads;              // as announced to pages.h
    bool has_addresses;       // enough to map what other processes lend
    bool is_beside_host;      // the limit is not that of the process: its program takes more
    struct tsi_crowd crowd;   // who shares the memory
    uint64_t next_look_ns;
    uint64_t next_limit_ns;
};

// What a worker with so many threads may take. `wanted_bytes` 0 is as much as the machine, the
// control groups and the limits of the process allow; more than that is cut. Fails with
// TESS_EMEMLIMIT if nothing is left for chunks. The C library keeps free from then on what messages
// may take of that, unless the process is a host's. To be undone by tsi_room_leave().
tess_status tsi_room_find(struct tsi_room *room, uint64_t wanted_bytes, int threads, bool is_hosted,
                          struct tsi_error *error);

// Takes the worker's part of the memory, if nobody said how much it shall take, and waits a moment
// for the other workers of this user to make room. What all have in common is looked at again by
// tsi_room_watch(). Fails with TESS_EMEMLIMIT if the part is too little.
tess_status tsi_room_enter(struct tsi_room *room, uint64_t wanted_bytes, int threads,
                           struct tsi_error *error);
void tsi_room_leave(struct tsi_room *room);

// Reserves buffers of `bytes` for the matrix products of all threads, which are never given back.
// If that would take over half of what is left to chunks, fewer products may run at once from then
// on. Returns whether less is left to chunks.
bool tsi_room_reserve(struct tsi_room *room, uint64_t bytes);

// Looks what the blocks of chunks, headers and whole pages, take beside these. True if that changes
// what is left to chunks.
bool tsi_room_fit(struct tsi_room *room);

// Takes what functions and runners have allocated from the room of the chunks, which keep an eighth
// of it. True if that changes what is left to them.
bool tsi_room_give_up(struct tsi_room *room, uint64_t outside_bytes);

// What chunks may take by the limit of now, in blocks that take little beside them: by that the
// scheduler judges jobs.
uint64_t tsi_room_promise(const struct tsi_room *room);

// Looks now and then whether the process comes near its limit; then gives back all that is free.
// True if the limit itself has changed, also since workers came or went: whoever sees by the
// crowd's descriptor that they did sets `next_limit_ns` to 0. A higher one than at the start
// changes nothing.
bool tsi_room_watch(struct tsi_room *room, uint64_t wanted_bytes, uint64_t now_ns);

#endif
