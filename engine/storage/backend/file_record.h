// SPDX-License-Identifier: Apache-2.0
//
// The record of an unfinished write to a single file. It lies beside the file NAME, and is called
// ".NAME.tessera-unfinished". docs/guide/resume.md specifies it, and Python writes it too.
//
// A writable file may be in a directory that is not, so failures are ignored.

#ifndef TSI_STORAGE_BACKEND_FILE_RECORD_H
#define TSI_STORAGE_BACKEND_FILE_RECORD_H

#define TSI_FILE_RECORD_END ".tessera-unfinished"

// Returns whether it has created a record, and leaves one that exists as it is. In all three
// functions, the file has the path `name` relative to `directory`.
bool tsi_file_record_put(int directory, const char *name);

void tsi_file_record_remove(int directory, const char *name);
bool tsi_file_record_exists(int directory, const char *name);

#endif
