// SPDX-License-Identifier: Apache-2.0
//
// An NPY file that the workers of a cluster fill, and that their client completes.

#ifndef TSI_STORAGE_NPY_NPY_DRAFT_H
#define TSI_STORAGE_NPY_NPY_DRAFT_H

#include "engine/base/limits.h"
#include "engine/storage/npy/npy.h"

struct tsi_npy_draft {
    char folder[TSI_PATH_MAX];    // a temporary directory beside the final file
    char temporary[TSI_PATH_MAX]; // the file in it that tasks write
};

// Makes a draft of the file at the absolute `path`. Fails with TESS_EIO and TESS_ELIMIT. Remove it
// after a failure too.
tess_status tsi_npy_draft_make(struct tsi_npy_draft *draft, const char *path, bool is_quick,
                               struct tsi_error *error);

// Shuts out all writers, and then behaves as tsi_npy_commit().
tess_status tsi_npy_draft_commit(const struct tsi_npy_draft *draft, const char *path,
                                 tess_dtype dtype, const tess_shape *shape,
                                 struct tsi_error *error);

void tsi_npy_draft_remove(const struct tsi_npy_draft *draft);

// Whether a temporary name is that of a draft, which only the client may rename or remove.
bool tsi_npy_is_draft(const char *temporary);

// Shows the client that a task may have the file of a draft open.
struct tsi_npy_ticket {
    int fence; // −1: the file is no draft
    char name[TSI_PATH_MAX];
};

// `temporary` is seen from `directory`. Fails with TESS_EIO if the draft has ended. The ticket is
// given back after a failure too.
tess_status tsi_npy_ticket_take(struct tsi_npy_ticket *ticket, int directory, const char *temporary,
                                struct tsi_error *error);
void tsi_npy_ticket_give(struct tsi_npy_ticket *ticket);

#endif
