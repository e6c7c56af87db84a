// SPDX-License-Identifier: Apache-2.0
//
// A fence lets a client take away the right to write from workers that it cannot reach. It is a
// directory through which every change passes: a worker creates a file in it and renames the file
// into place, and deletes a file by renaming it into the fence. Once the fence has been removed,
// the file system itself refuses both, wherever the worker was suspended.

#ifndef TSI_STORAGE_BACKEND_FENCE_H
#define TSI_STORAGE_BACKEND_FENCE_H

#include "engine/storage/backend/disk.h"

#define TSI_FENCE_NAME_MAX 32

// The name of the fence `number`, which is a temporary one. Returns `name`.
const char *tsi_fence_name(char name[TSI_FENCE_NAME_MAX], uint64_t number);

// Creates the directory `name` in `parent`, unless it exists. Everyone who may write to a directory
// with `parent_mode` may write to this one. Sets errno if it returns false.
bool tsi_fence_make(int parent, mode_t parent_mode, const char *name);

// Returns a descriptor of the fence `name` in `parent`, or −1 with TESS_EIO in `error`.
int tsi_fence_enter(int parent, const char *name, struct tsi_error *error);

// Moves the entry `name` from `fence` into `parent`, and deletes it there. NFS cannot delete a file
// that is open on this host, and such a file must not keep the fence alive.
bool tsi_fence_evict(int fence, const char *name, int parent);

// Calls `visit` with each name that the open directory has by now.
void tsi_fence_list(int fence, void (*visit)(void *context, const char *name), void *context);

// Removes the open directory `fence`, which is `name` in `parent`, although others may be adding to
// it. Another directory that takes the name meanwhile is left alone, unless it is empty. The names
// that were in it are added to `evicted`, unless that is NULL. Fails with TESS_EIO and TESS_ENOMEM.
tess_status tsi_fence_remove(int parent, const char *name, int fence, struct tsi_names *evicted,
                             struct tsi_error *error);

// The same for a fence that is not open. Returns TESS_RUNNING, with a message, if there is none.
tess_status tsi_fence_close(int parent, const char *name, struct tsi_names *evicted,
                            struct tsi_error *error);

#endif
