// SPDX-License-Identifier: Apache-2.0
//
// The steps by which a write keeps its record (zarr_record.h), and continues an earlier run.

#ifndef TSI_STORAGE_ZARR_RESUME_H
#define TSI_STORAGE_ZARR_RESUME_H

#include "engine/storage/zarr/zarr_record.h"

// How far earlier runs of a write have come.
enum tsi_resume_stage {
    TSI_RESUME_FRESH,
    TSI_RESUME_INTERRUPTED, // receipts say which objects are done
    TSI_RESUME_WRITTEN,     // all objects are done, and the commit may have begun
    TSI_RESUME_PUBLISHED,   // readers see the result, but the record does not say so yet
    TSI_RESUME_FINISHED,
};

// All zero is a write without a record.
struct tsi_resume {
    uint64_t expression; // the fingerprint of what is written; not 0 if the write is resumable
    struct tsi_zarr_record record;
    enum tsi_resume_stage stage;
    bool is_outdated; // an earlier run has finished, but its result has been changed since
    bool has_ended;
    int64_t begun_ns;  // on a disk, by the clock of its files
    uint64_t run;      // on a server, tells this run from others of the same write
    uint64_t computes; // that the process had started when a region was recorded
    char key[TSI_ZARR_RECORD_KEY_MAX];
    struct tsi_file_lock lock; // on a disk, of the record
};

struct tess_storing;

// Finds the stage of a resumable write, whose `node` and `start` are set, or refuses the write. It
// changes nothing in the store. The record of an append has the start of its first run. This and
// the decisions below are in resume_find.c.
tess_status tsi_resume_find(struct tess_storing *storing, const tess_shape *shape,
                            const tess_store_options *options, struct tsi_error *error);

// Sets `is_outdated` if the array no longer has the result of the finished write `record`, which is
// stored under `key`. An append cannot be repeated, so for one it fails with TESS_EINVAL instead.
// This is in resume_result.c.
tess_status tsi_resume_check_result(struct tess_storing *storing,
                                    const struct tsi_zarr_record *record, const char *key,
                                    bool has_unfinished, struct tsi_error *error);

// Whether this write discards an interrupted one, instead of being refused because of it.
bool tsi_resume_discards(const struct tess_storing *storing, const struct tsi_zarr_record *other);

// Fails with TESS_EINVAL if another unfinished write has some of the same elements.
tess_status tsi_resume_check_rivals(const struct tess_storing *storing, struct tsi_error *error);

// After a failure, this process may run the same appends again.
void tsi_resume_forget_appends(void);

// Stores the record of a resumable write, and makes this run the only one that may commit it.
tess_status tsi_resume_start(struct tess_storing *storing, struct tsi_error *error);

// Fails with TESS_EIO if a newer run has taken over, which is possible only on a server.
tess_status tsi_resume_check_owner(const struct tess_storing *storing, struct tsi_error *error);

// Instead of finding and starting: records a region that is not resumable.
tess_status tsi_resume_mark(struct tess_storing *storing, const tess_shape *shape,
                            struct tsi_error *error);

// The name in the store under which the chunks of a new array wait for the commit.
tess_status tsi_resume_staging(const struct tess_storing *storing, char name[TSI_PATH_MAX],
                               struct tsi_error *error);

// The path beside an array to which its replacement moves before the two are exchanged.
tess_status tsi_resume_sibling(const struct tess_storing *storing, char path[TSI_PATH_MAX],
                               struct tsi_error *error);

// The first step of a commit: records that all objects are done.
tess_status tsi_resume_seal(struct tess_storing *storing, struct tsi_error *error);

// Stores the record of the finished write in the array `name`.
tess_status tsi_resume_put_finished(const struct tess_storing *storing, const char *name,
                                    struct tsi_error *error);

// The last step of any commit: removes what this write and those that it supersedes have left.
tess_status tsi_resume_end(struct tess_storing *storing, struct tsi_error *error);

// Releases the record. It stays if the write is resumable, or may have changed a part of its
// region.
void tsi_resume_release(struct tess_storing *storing);

#endif
