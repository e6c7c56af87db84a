// SPDX-License-Identifier: Apache-2.0
//
// The record of an unfinished write to a single file. It lies beside the file NAME, and is called
// ".NAME.tessera-unfinished". docs/guide/resume.md specifies it, and Python writes it too.
//
// A writable file may be in a directory that is not, so failures are ignored.

#ifndef TSI_STORAGE_BACKEND_FILE_RECORD_H
#define TSI_STORAGE_BACKEND_FILE_RECORD_H

#include "engine/base/error.h"

#define TSI_FILE_RECORD_END ".tessera-unfinished"

// Returns whether it has created a record, and leaves one that exists as it is. In both
// functions, the file has the path `name` relative to `directory`.
bool tsi_file_record_put(int directory, const char *name);

void tsi_file_record_remove(int directory, const char *name);

// Fails with TESS_EFORMAT if the file at `path` has a record that covers `variable`, or with NULL
// any record.
tess_status tsi_file_record_check(const char *path, const char *variable, struct tsi_error *error);

#endif
