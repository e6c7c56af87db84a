// SPDX-License-Identifier: Apache-2.0
//
// The locks of what all stores of a process share. A thread holds one at a time.

#ifndef TSI_STORAGE_LOCK_H
#define TSI_STORAGE_LOCK_H

enum tsi_lock {
    TSI_LOCK_HDF5,
    TSI_LOCK_ZIPS,
    TSI_LOCK_URLS,
    TSI_LOCK_LIBRARIES,
    TSI_LOCK_CLAIMS,
    TSI_LOCK_BLOCKS,  // may be taken under TSI_LOCK_HDF5
    TSI_LOCK_INDEXES, // likewise
    TSI_LOCK_COUNT,
};

void tsi_lock_take(enum tsi_lock lock);
void tsi_lock_give(enum tsi_lock lock);

#endif
