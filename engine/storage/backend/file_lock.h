// SPDX-License-Identifier: Apache-2.0
//
// Locks that last until their process gives them back or ends, as a whole write needs them. They
// cannot be broken, so nobody waits long for one. The locked file is never replaced.

#ifndef TSI_STORAGE_BACKEND_FILE_LOCK_H
#define TSI_STORAGE_BACKEND_FILE_LOCK_H

#include "engine/storage/backend/disk.h"

// The file whose lock allows a process to change the document of the array in the same directory.
#define TSI_FILE_LOCK_OF_ARRAY ".writer" TSI_DISK_TEMPORARY_END

// All zero is none.
struct tsi_file_lock {
    struct tsi_disk_file file;
    char made[TSI_PATH_MAX]; // the path of a file that exists only for the lock, or ""
};

// Locks the file at `path`. If there is none, that is no failure, and `lock->file` is not open.
// Returns TESS_RUNNING, with a message, if another writer has the lock. Fails with TESS_EIO.
tess_status tsi_file_lock_existing(struct tsi_file_lock *lock, const char *path,
                                   struct tsi_error *error);

// The same for a file that is created for the lock, and removed with it. If it `waits`, it tries
// for ten seconds.
tess_status tsi_file_lock_make(struct tsi_file_lock *lock, const char *path, bool waits,
                               struct tsi_error *error);

void tsi_file_lock_give(struct tsi_file_lock *lock);

#endif
