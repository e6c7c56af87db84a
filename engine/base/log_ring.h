// SPDX-License-Identifier: Apache-2.0
//
// The most recent entries of a daemon's log, for clients that ask for them. A worker shares one
// ring with its nanny and its runners, so the entries outlive each of these processes.

#ifndef TSI_BASE_LOG_RING_H
#define TSI_BASE_LOG_RING_H

#include "engine/base/log.h"
#include "engine/base/text.h"

enum { TSI_LOG_RING_BYTES = 256 << 10, TSI_LOG_RING_ENTRY_MAX = 8192 };

// Until one of these is called, entries are not kept. If they fail, that remains so.
void tsi_log_ring_open(void);
// Uses the ring that this process has inherited, if there is one.
void tsi_log_ring_join(void);
// The same, or else creates a ring that child processes inherit. It changes the environment, so it
// must be called before there are threads.
void tsi_log_ring_share(void);

// Marks the following entries of this process as those of a nanny.
void tsi_log_ring_be_nanny(void);

// `text` contains no zero byte. It is cut to TSI_LOG_RING_ENTRY_MAX bytes.
void tsi_log_ring_add(enum tsi_log_level level, const char *text, size_t count);

// Appends up to `count_max` entries of nannies, or of the other processes, newest first. Each is
// the digit of its level, its text, and a zero byte.
void tsi_log_ring_read(bool of_nanny, uint64_t count_max, struct tsi_text *out);

#endif
