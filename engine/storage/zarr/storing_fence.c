// SPDX-License-Identifier: Apache-2.0
//
// The fence of a write is also its marker. Tasks may read a copy of a directory on another host,
// but must not write to one, so tsi_disk_check() looks for it there.
//
// An embedded compute ends only after its writing tasks, so those do not pass through the fence.
//
// All runs of a resumable write store the same bytes and use the same fence. The run that ends the
// write therefore also shuts out the workers of earlier runs whose clients were killed.

#include <stdlib.h>

#include "engine/base/shared_fs.h"
#include "engine/storage/npy/npy_file.h"
#include "engine/storage/zarr/receipts.h"
#include "engine/storage/zarr/storing.h"

static bool
needs_fence(const struct tess_storing *storing)
{
    const bool is_in_place = storing->mode >= TESS_STORE_REGION && storing->zip[0] == '\0';
    return tsi_backend_of(&storing->location)->has_files &&
           storing->resume.stage < TSI_RESUME_WRITTEN &&
           (storing->has_workers || is_in_place || storing->resume.expression != 0);
}

tess_status
tsi_storing_open_fence(struct tess_storing *storing, struct tsi_error *error)
{
    struct tsi_location *location = &storing->entry->layout.location;
    struct tsi_disk_file *directory = &storing->fenced;
    char name[TSI_PATH_MAX];
    if (!needs_fence(storing)) {
        return TESS_OK;
    }
    tess_status status = tsi_disk_temporary(name, "", error);
    status = status == TESS_OK
                 ? tsi_disk_open((struct tsi_access){0}, location->path, directory, error)
                 : status;
    if (status != TESS_OK) {
        return status;
    }
    const uint64_t number = storing->resume.expression != 0 ? storing->resume.record.id
                                                            : strtoull(name + 1, NULL, 16) | 1;
    if (!tsi_fence_make(directory->descriptor, directory->info.st_mode,
                        tsi_fence_name(name, number))) {
        return tsi_npy_file_failed(error, "write", location->path);
    }
    storing->fence = location->state.fingerprint = number;
    location->fence = storing->has_workers ? number : 0;
    return TESS_OK;
}

tess_status
tsi_storing_close_fence(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_disk_file *directory = &storing->fenced;
    if (storing->fence == 0) {
        return TESS_OK;
    }
    const struct tsi_layout *layout = &storing->entry->layout;
    tess_status status = tsi_lease_close_fence(directory->descriptor, storing->fence, error);
    // Without the fence, a task that was to delete a chunk may have failed to do so unnoticed.
    if (status == TESS_RUNNING) {
        struct tsi_objects objects = {.location = &layout->location, .prefix = ""};
        status = tsi_objects_open(&objects, error);
        tsi_objects_close(&objects);
        if (status == TESS_OK && storing->has_workers) {
            status = tsi_error_set(error, TESS_EIO,
                                   "a temporary directory of the write was deleted while it ran");
        }
    }
    if (storing->has_workers && storing->mode >= TESS_STORE_REGION &&
        tsi_shared_fs_has_file(directory->descriptor, &directory->info)) {
        tsi_receipts_refresh(layout, storing->start, &storing->written, directory->descriptor);
    }
    storing->fence = 0;
    tsi_disk_close(&storing->fenced);
    return status;
}
