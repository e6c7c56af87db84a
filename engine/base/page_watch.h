// SPDX-License-Identifier: Apache-2.0
//
// Tells whether a range of the process's memory has been written, without reading it.
//
// Linux 6.7 and later can write-protect pages so that the first write only sets a flag, whether it
// comes from the program or from a system call. Writes by devices and by other processes set no
// flag. A watch therefore refuses memory that is shared or maps a file, and any memory of a process
// that has pinned pages or mapped a device.

#ifndef TSI_BASE_PAGE_WATCH_H
#define TSI_BASE_PAGE_WATCH_H

#include <stddef.h>

struct tsi_page_watch;

// Starts to watch the bytes, which must stay readable. Returns NULL if that is not possible.
struct tsi_page_watch *tsi_page_watch_new(const void *start, size_t bytes);
void tsi_page_watch_free(struct tsi_page_watch *watch);

// Returns true only if the bytes are as they were when the watch began.
bool tsi_page_watch_is_unchanged(const struct tsi_page_watch *watch);

#endif
