// SPDX-License-Identifier: Apache-2.0
//
// Every bound of the system, with its reason.

#ifndef TSI_BASE_LIMITS_H
#define TSI_BASE_LIMITS_H

enum {
    // Operations of one program: an op is named by 16 bits on the wire.
    TSI_PROGRAM_OPS_MAX = 65535,
    // Inputs of one chunk operation: an input is named by 8 bits in a tile instruction.
    TSI_OP_INPUTS_MAX = 64,
    // Instructions and registers of one tile program. A longer program gains nothing from fusion,
    // and 64 registers of 2,048 doubles fill the second-level cache.
    TSI_TILE_INSTRUCTIONS_MAX = 1024,
    TSI_TILE_REGISTERS_MAX = 64,
    // Elements of one tile: 16 KiB of doubles, so that a handful of registers stays in 64 KiB of
    // first-level cache or close to it.
    TSI_TILE_ELEMENTS = 2048,
    // Tiles of a large output that non-temporal stores take together: a small part of the
    // second-level
    // cache, and enough for the four walks of a copy (stream.c).
    TSI_NONTEMPORAL_BLOCK_BYTES = 64 << 10,
    // Fan-in of one node of a reduction tree.
    TSI_FOLD_FANIN = 16,
    // Executor threads of one process: enough for the largest two-socket nodes.
    TSI_THREADS_MAX = 512,
    // Threads of one process that are inside OpenBLAS at once. Each needs a buffer, for which a
    // worker reserves memory. A library that was built for fewer threads lowers the limit.
    TSI_BLAS_CALLS_MAX = 128,
    // Short tasks that wait in the queue of an executor's threads: enough to keep them busy while
    // the cores are asked for more, few enough that they can still be given to others.
    TSI_RUNS_AHEAD = 192,
    // Tasks of one executor that wait for a server at once, each on an extra thread: enough to hide
    // the delay of a distant one, few enough for a limit of 1,024 descriptors.
    TSI_WAITS_MAX = 96,
    // Beyond one for each thread, such tasks take at most this fraction of a worker's memory.
    TSI_WAITS_MEMORY_PART = 4,
    // Bytes of their chunks for each thread: about what a core decodes during two requests. More
    // would only fill fresh pages, which takes longer than decoding.
    TSI_WAITS_BYTES = 96 << 20,
    // Characters of one error message, the final zero included.
    TSI_ERROR_TEXT_MAX = 1024,
    // A result chunk of at most this many bytes travels inside the message that reports it.
    TSI_INLINE_BYTES_MAX = 256,
    // A part of a spilled chunk is read in sections of this size, each of which has a checksum.
    TSI_SPILL_SECTION_BYTES = 64 << 10,
    // Bytes of a file name that travels in a program.
    TSI_PATH_MAX = 4096,
};

// Chunks of one program: a task is named by 32 bits. The last value is "no task".
#define TSI_PROGRAM_TASKS_MAX UINT32_C(0xFFFFFFFE)
#define TSI_TASK_NONE UINT32_C(0xFFFFFFFF)
// Bytes of one program on the wire.
#define TSI_PROGRAM_BYTES_MAX ((size_t)64 << 20)
// Chunk boundaries that one axis lists; a longer list does not travel in a small program.
#define TSI_AXIS_BOUNDS_MAX ((int64_t)1 << 22)

#endif
