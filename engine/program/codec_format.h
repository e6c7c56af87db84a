// SPDX-License-Identifier: Apache-2.0
//
// The marks in encoded programs on which writer and reader agree. Numbers travel between processes.

#ifndef TSI_PROGRAM_CODEC_FORMAT_H
#define TSI_PROGRAM_CODEC_FORMAT_H

// How an axis is written.
enum {
    TSI_FORM_WHOLE,  // size: one chunk
    TSI_FORM_CLOSED, // size, first, step less first
    TSI_FORM_LISTED, // count, sizes
};

// The byte that follows the loop of an operation. Before format 5, it has only the first mark.
enum {
    TSI_MARK_ARRAY_IS_LOOP = 1,
    TSI_MARK_DEFERRED = 2,
    TSI_MARK_SOURCE_ID = 4, // which follows
    TSI_MARK_LEADS = 8,     // the slowest axis follows
    TSI_MARK_NEAR = 16,
    TSI_MARK_RETRIES = 32, // their number follows
    TSI_MARK_RETRIES_CRASHES = 64,
    TSI_MARKS_ALL = 127,
};

#endif
