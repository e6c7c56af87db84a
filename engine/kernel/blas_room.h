// SPDX-License-Identifier: Apache-2.0
//
// The buffers that OpenBLAS works in: one for each product under way, mapped when all others are in
// use and never given back. Where that fails it tries again for ever, or ends the process, by its
// version. So room is made sure of before it needs some, and products that find none wait for the
// others' buffers. They also wait if the library's table of buffers would overflow.
//
// Tessera's own loop for large products has a second set of buffers, which are kept likewise.

#ifndef TSI_KERNEL_BLAS_ROOM_H
#define TSI_KERNEL_BLAS_ROOM_H

#include <stddef.h>

#include "engine/base/fork.h"

// Addresses of one buffer, the largest that any processor gets.
#define TSI_BLAS_BUFFER_BYTES ((size_t)128 << 20)

// What gives OpenBLAS a buffer, and takes it back. Without them every product has room.
void tsi_blas_room_open(void *(*take)(int), void (*give)(void *));

// Lets at most `calls` threads in at once. The default, and the maximum, is TSI_BLAS_CALLS_MAX.
void tsi_blas_room_limit(int calls);

// Uses only the first `count` buffers of each set from now on, to save memory. The default, and the
// maximum, is TSI_THREADS_MAX.
void tsi_blas_room_ration(int count);

// Counts a buffer that OpenBLAS has mapped by itself and does not use. Call it before any product.
void tsi_blas_room_adopt(void);

// Waits until OpenBLAS has a buffer for this thread's products; false if it can have none at all.
// Each success is followed by tsi_blas_room_leave().
bool tsi_blas_room_enter(void);
void tsi_blas_room_leave(void);

// Waits for a buffer of the second set. `bytes` must be the same in all calls. Returns NULL when
// memory is out. The thread must wait for nothing else until it has returned the buffer.
void *tsi_blas_room_borrow(size_t bytes);
void tsi_blas_room_return(void);

// Whether `bytes` of addresses are to be had.
bool tsi_blas_room_has(size_t bytes);

void tsi_blas_room_fork(enum tsi_fork side);

#endif
