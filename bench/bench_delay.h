// SPDX-License-Identifier: Apache-2.0
//
// An HTTP server on loopback that stands in for a distant one. It serves the directory of
// bench_store.h, and delays every answer by 50 ms.

#ifndef BENCH_DELAY_H
#define BENCH_DELAY_H

// Starts the server, which runs until the process ends, and leaves its address in the file
// "address" of the directory. Returns the address of the array "maps", or NULL after bench_fail().
const char *bench_delay_serve(void);

#endif
