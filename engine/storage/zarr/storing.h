// SPDX-License-Identifier: Apache-2.0
//
// What is done before and after the tasks that write an array of Zarr.

#ifndef TSI_STORAGE_ZARR_STORING_H
#define TSI_STORAGE_ZARR_STORING_H

#include "engine/storage/backend/claim.h"
#include "engine/storage/dataset.h"
#include "engine/storage/zarr/resume.h"

// It begins as all zero, on the heap, and is freed by tess_storing_free().
struct tess_storing {
    char root[TSI_PATH_MAX];
    char name[TSI_PATH_MAX];
    struct tsi_location location;
    struct tsi_objects objects;
    char zip[TSI_PATH_MAX];      // the file that `root` stands in for, or ""
    uint64_t zip_mark;           // of its state at the beginning; 0: there was none
    char path[TSI_PATH_MAX];     // of a new array's directory
    char fresh[TSI_PATH_MAX];    // the name under which chunks wait for the commit, or ""
    char scratch[TSI_PATH_MAX];  // on a disk, its path; it is removed at the end
    bool has_workers;            // other processes run the tasks; set before the write is prepared
    uint64_t fence;              // its number while it is open, or 0
    struct tsi_disk_file fenced; // the directory that has the fence
    tess_shape written;          // the shape of what tasks write
    struct tsi_claim claim;      // of an array on a server
    bool leaves_commit; // in the claim, with its staged chunks, for the next writer to complete
    int made_count; // of the directories that were made for the write, from that of `name` upwards
    pid_t pid;
    tess_store_mode mode;
    struct tsi_zarr_node old;
    struct tsi_zarr_node node;
    struct tsi_entry *entry;      // of `node`: its layout is what tasks write by
    int64_t start[TESS_NDIM_MAX]; // of what they write
    bool changes_documents;       // of an array that is written into
    const char *attributes;       // that it gets in addition, or NULL
    struct tsi_hold hold;         // of the array's document
    struct tsi_resume resume;
    bool was_exchanged; // the directory of the array, with a new one
    bool is_committed;
};

// The objects of the array. They are not closed.
static inline struct tsi_objects
tsi_storing_array(const struct tess_storing *storing)
{
    struct tsi_objects array = storing->objects;
    array.prefix = storing->name;
    return array;
}

// Opens the store, which is made if `makes` and it is not there, and reads what has the name.
tess_status tsi_storing_open(struct tess_storing *storing, const char *location, const char *name,
                             const tess_store_options *options, bool makes,
                             struct tsi_error *error);

// Finds the layout, and where the draft goes in it. Nothing that was there is changed. The
// write is resumable if `resume.expression` is set.
tess_status tsi_storing_prepare(struct tess_storing *storing, const struct tsi_zarr_draft *draft,
                                const tess_store_options *options, struct tsi_error *error);

// Makes the fence (backend/fence.h, server_fence.h) in the place where the chunks go, if the write
// needs one, and takes the claim on a server. Of storing_fence.c, as the next one.
tess_status tsi_storing_open_fence(struct tess_storing *storing, struct tsi_error *error);

// The first step after the tasks, whether or not they have succeeded. Afterwards no task can change
// the store, and this host sees what they have written. It does nothing the second time.
tess_status tsi_storing_close_fence(struct tess_storing *storing, struct tsi_error *error);

// The last step before the tasks: makes the groups above a new array.
tess_status tsi_storing_start(struct tess_storing *storing, struct tsi_error *error);

// Instead of these two: makes a group.
tess_status tsi_storing_group(struct tess_storing *storing, const tess_store_options *options,
                              struct tsi_error *error);

// Holds the array's document until the commit. Fails with TESS_EIO if another writer has it.
tess_status tsi_storing_hold(struct tess_storing *storing, struct tsi_error *error);

// Of storing_commit.c.
tess_status tsi_storing_commit(struct tess_storing *storing, struct tsi_error *error);

// The rest is for servers, and of storing_server.c. If the array is missing because a commit was
// interrupted, this completes that, and reads the array into `old`.
tess_status tsi_storing_recover(struct tess_storing *storing, struct tsi_error *error);

// Takes the claim for the write `number`, whose document is held. Fails with TESS_EIO if another
// writer has come first.
tess_status tsi_storing_claim(struct tess_storing *storing, uint64_t number,
                              struct tsi_error *error);

// Makes a new array appear in place of `old`.
tess_status tsi_storing_install(struct tess_storing *storing, struct tsi_error *error);

void tsi_storing_unclaim(struct tess_storing *storing);

#endif
