// SPDX-License-Identifier: Apache-2.0
//
// Patterns: some of the bytes of a buffer, as runs at regular distances. A pattern says nothing of
// dtypes or shapes, so a process can apply it to a chunk without knowing what the chunk is.

#ifndef TSI_BASE_PATTERN_H
#define TSI_BASE_PATTERN_H

#include <stdint.h>

enum { TSI_PATTERN_BOXES_MAX = 8, TSI_PATTERN_AXES = 3 };

// The runs start at offset + i·strides[0] + j·strides[1] + k·strides[2], in C order of (i, j, k).
struct tsi_pattern_box {
    uint64_t offset;
    uint64_t run_bytes;
    uint64_t counts[TSI_PATTERN_AXES];
    uint64_t strides[TSI_PATTERN_AXES];
};

// The selected bytes are those of the boxes, one after the other.
struct tsi_pattern {
    int count;
    struct tsi_pattern_box boxes[TSI_PATTERN_BOXES_MAX];
};

// Gives the number of selected bytes. Returns false if a box is empty or leaves a buffer of
// `buffer_bytes`, or if the pattern selects more bytes than that buffer has.
bool tsi_pattern_measure(const struct tsi_pattern *pattern, uint64_t buffer_bytes, uint64_t *bytes);

// Copies `count` of the selected bytes of `buffer`, from the one numbered `first`.
void tsi_pattern_copy(const struct tsi_pattern *pattern, const void *buffer, uint64_t first,
                      uint64_t count, void *out);

#endif
