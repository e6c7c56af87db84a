// SPDX-License-Identifier: Apache-2.0
//
// On a disk, the fence of a write is also its marker. Tasks may read a copy of a directory on
// another host, but must not write to one, so tsi_disk_check() looks for it there.
//
// On a server, the claim is the fence of a new array or an append (storing_server.c).
//
// An embedded compute ends only after its writing tasks, so those do not pass through the fence.
//
// All runs of a resumable write store the same bytes and use the same fence. The run that ends the
// write therefore also shuts out the workers of earlier runs whose clients were killed.

#include <stdlib.h>

#include "engine/base/log.h"
#include "engine/storage/backend/server_fence.h"
#include "engine/storage/npy/npy_file.h"
#include "engine/storage/zarr/receipts.h"
#include "engine/storage/zarr/storing.h"

static bool
is_on_disk(const struct tess_storing *storing)
{
    return tsi_backend_of(&storing->location)->has_files;
}

static bool
needs_fence(const struct tess_storing *storing)
{
    const bool is_in_place = storing->mode >= TESS_STORE_REGION && storing->zip[0] == '\0';
    const bool has_claim_as_fence =
        !is_on_disk(storing) && storing->mode != TESS_STORE_REGION && storing->fresh[0] == '\0';
    if (storing->resume.stage >= TSI_RESUME_WRITTEN || has_claim_as_fence) {
        return false;
    }
    return storing->has_workers || storing->resume.stage != TSI_RESUME_FRESH ||
           (is_on_disk(storing) && is_in_place);
}

static tess_status
open_on_disk(struct tess_storing *storing, uint64_t number, struct tsi_error *error)
{
    struct tsi_location *location = &storing->entry->layout.location;
    struct tsi_disk_file *directory = &storing->fenced;
    char name[TSI_FENCE_NAME_MAX];
    const tess_status status =
        tsi_disk_open((struct tsi_access){0}, location->path, directory, error);
    if (status != TESS_OK) {
        return status;
    }
    location->state.fingerprint = number;
    return tsi_fence_make(directory->descriptor, directory->info.st_mode,
                          tsi_fence_name(name, number))
               ? TESS_OK
               : tsi_npy_file_failed(error, "write", location->path);
}

tess_status
tsi_storing_open_fence(struct tess_storing *storing, struct tsi_error *error)
{
    struct tsi_layout *layout = &storing->entry->layout;
    const struct tsi_objects objects = {.location = &layout->location, .prefix = layout->name};
    char name[TSI_PATH_MAX];
    tess_status status = tsi_disk_temporary(name, "", error);
    if (status != TESS_OK) {
        return status;
    }
    const uint64_t number = storing->resume.expression != 0 ? storing->resume.record.id
                                                            : strtoull(name + 1, NULL, 16) | 1;
    if (!is_on_disk(storing) && storing->mode != TESS_STORE_REGION &&
        storing->resume.stage != TSI_RESUME_FINISHED) {
        status = tsi_storing_claim(storing, number, error);
    }
    if (status != TESS_OK || !needs_fence(storing)) {
        return status;
    }
    status = is_on_disk(storing) ? open_on_disk(storing, number, error)
                                 : tsi_server_fence_open(&objects, number, error);
    storing->fence = status == TESS_OK ? number : 0;
    layout->location.fence = storing->has_workers ? storing->fence : 0;
    return status;
}

static tess_status
close_on_disk(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_disk_file *directory = &storing->fenced;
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
        directory->kind != TSI_FS_LOCAL) {
        tsi_receipts_refresh(layout, storing->start, &storing->written, directory->descriptor);
    }
    storing->fence = 0;
    tsi_disk_close(&storing->fenced);
    return status;
}

// A run that has been taken over leaves the fence to the newer one. A user who may write but not
// delete gets a warning. After other failures the fence stays open, so that freeing the write tries
// again.
static tess_status
close_on_server(struct tess_storing *storing, struct tsi_error *error)
{
    const struct tsi_layout *layout = &storing->entry->layout;
    struct tsi_location location = layout->location;
    const struct tsi_objects objects = {.location = &location, .prefix = layout->name};
    location.attempts = storing->location.attempts;
    tess_status status =
        storing->resume.expression != 0 ? tsi_resume_check_owner(storing, error) : TESS_OK;
    status = status == TESS_OK ? tsi_server_fence_close(&objects, storing->fence, error) : status;
    if (status == TESS_EACCESS) {
        tsi_log(TSI_LOG_WARNING, "write not closed", "%s", error->text);
        status = TESS_OK;
    }
    storing->fence = status == TESS_OK ? 0 : storing->fence;
    return status;
}

tess_status
tsi_storing_close_fence(struct tess_storing *storing, struct tsi_error *error)
{
    if (storing->fence == 0) {
        return TESS_OK;
    }
    return is_on_disk(storing) ? close_on_disk(storing, error) : close_on_server(storing, error);
}
