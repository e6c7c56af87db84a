// SPDX-License-Identifier: Apache-2.0
//
// What this process may use of its machine.

#ifndef TSI_BASE_MACHINE_H
#define TSI_BASE_MACHINE_H

#include <stdint.h>

// The number of processors that new threads get (affinity.h), limited by the cpu.max of the control
// group and all above it. It is at least 1.
int tsi_machine_processors(void);

// The default number of threads for `processors`. Beyond 64, each needs a minimum of memory and of
// address space; the threads of a large node would otherwise leave nothing of a small limit.
// `memory_bytes` is a further limit, or 0.
int tsi_machine_threads(int processors, uint64_t memory_bytes);

// Bytes of memory: the least of the physical memory, RLIMIT_AS, and memory.max and memory.high of
// the control group (v2, else v1) and all above it.
uint64_t tsi_machine_memory_bytes(void);

// What of that chunks may take: the rest is for code, stacks and the buffers of libraries.
uint64_t tsi_machine_chunk_bytes(void);

// Addresses that this process may map, RLIMIT_AS, and what it may still map of them; UINT64_MAX
// without a limit.
uint64_t tsi_machine_addresses(void);
uint64_t tsi_machine_addresses_left(void);

// Resident bytes of this process now and at most; 0 if unknown.
uint64_t tsi_machine_resident_bytes(void);
uint64_t tsi_machine_resident_peak_bytes(void);

#endif
