// SPDX-License-Identifier: Apache-2.0
//
// Joins deflate streams (RFC 1951) that were compressed separately.

#ifndef TSI_STORAGE_CODEC_DEFLATE_JOIN_H
#define TSI_STORAGE_CODEC_DEFLATE_JOIN_H

#include <stddef.h>

// The bytes after a stream that tsi_deflate_leave_open() may read and overwrite.
#define TSI_DEFLATE_SLACK_BYTES 16

// Changes a complete stream so that appending another gives one stream with the contents of both.
// Returns its new size, or 0 if it does not end where its last block does.
size_t tsi_deflate_leave_open(unsigned char *stream, size_t bytes);

#endif
