// SPDX-License-Identifier: Apache-2.0
//
// The permissions of a write on a disk. New contents wait where only those can read them who may
// read the old ones, and then get the mode of the old ones. A new target gets what the umask and
// its directory give it. What is write-protected is not replaced, although a rename could do so.

#ifndef TSI_STORAGE_BACKEND_PERMISSIONS_H
#define TSI_STORAGE_BACKEND_PERMISSIONS_H

#include <sys/stat.h>

#include "engine/base/error.h"

// Fails with TESS_EIO if `name` in `directory` is a file that this process may not write.
tess_status tsi_permissions_check_file(int directory, const char *name, struct tsi_error *error);

// The same for a file in a store, whose status is `info`. Users who share a store replace each
// other's files, so only one that nobody may write is protected.
tess_status tsi_permissions_check_member(int directory, const char *name, const struct stat *info,
                                         struct tsi_error *error);

// Closes the directory `staging` to those who may not read `target`, if that exists. Fails with
// TESS_EIO.
tess_status tsi_permissions_conceal(const char *staging, const char *target,
                                    struct tsi_error *error);

// Gives the open file `fresh` the permissions of `name` in `directory`, whose status is `info`, as
// far as this process may.
void tsi_permissions_inherit(int fresh, int directory, const char *name, const struct stat *info);

// Gives the directories of the tree `fresh` the permissions of the directory `old`, and its files
// those of the file `document`, as far as this process may.
void tsi_permissions_inherit_tree(const char *fresh, const char *old, const char *document);

#endif
