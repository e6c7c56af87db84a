// SPDX-License-Identifier: Apache-2.0
//
// A digest of the state of the files behind a stored array: their inodes, sizes and times. It tells
// whether the array has changed without reading it.

#ifndef TSI_STORAGE_FILES_DIGEST_H
#define TSI_STORAGE_FILES_DIGEST_H

#include "engine/storage/table/section.h"

// All zero is the digest of no files.
struct tsi_files_digest {
    uint64_t value;
    int file_count;
    bool is_doubtful; // the files may change without a change of the value
    uint64_t begun;   // tsi_shared_fs_now() when the first file was added
};

// A digest is doubtful if it has this many files, since it leaves the others out.
enum { TSI_FILES_DIGEST_COUNT_MAX = 20000 };

// Adds a file, or a directory with everything below it.
void tsi_files_digest_add(struct tsi_files_digest *digest, const char *path);

// Adds the files that a call of one of the library's readers (engine/base/excerpt.h) reads.
void tsi_files_digest_add_read(struct tsi_files_digest *digest, const char *function,
                               const tess_arguments *arguments);

// Adds the files of a table of chunks.
void tsi_files_digest_add_section(struct tsi_files_digest *digest,
                                  const struct tsi_section *section);

#endif
