// SPDX-License-Identifier: Apache-2.0
//
// Digests of stored arrays that other processes and hosts can reproduce. Unlike those of
// files_digest.h, they cover any number of files, and buckets too.

#ifndef TSI_STORAGE_SOURCE_DIGEST_H
#define TSI_STORAGE_SOURCE_DIGEST_H

#include "engine/storage/table/section.h"

// Adds the path, the size and the times of a file to `*digest`. Fails with TESS_EIO.
tess_status tsi_source_digest_file(uint64_t *digest, const char *path, struct tsi_error *error);

// Adds how the chunks of `layout` are encoded and named, but neither its place nor its shape.
tess_status tsi_source_digest_encoding(uint64_t *digest, const struct tsi_layout *layout,
                                       struct tsi_error *error);

// Adds what a call of one of the library's readers (engine/base/excerpt.h) reads, and the present
// state of its files or objects. If that state cannot be known, the error has `is_unsupported`.
tess_status tsi_source_digest_read(uint64_t *digest, const char *function,
                                   const tess_arguments *arguments, struct tsi_error *error);

// The same for the reader of a table of chunks.
tess_status tsi_source_digest_section(uint64_t *digest, const struct tsi_section *section,
                                      const tess_arguments *arguments, struct tsi_error *error);

#endif
