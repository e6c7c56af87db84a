// SPDX-License-Identifier: Apache-2.0
//
// Patterns come from peers, so all sums and products of their numbers saturate.

#include "engine/base/pattern.h"

#include <string.h>

#include "engine/base/number.h"
#include "engine/base/saturate.h"

static uint64_t
count_bytes(const struct tsi_pattern_box *box)
{
    uint64_t bytes = box->run_bytes;
    for (int a = 0; a < TSI_PATTERN_AXES; a++) {
        bytes = tsi_saturate_multiply(bytes, box->counts[a]);
    }
    return bytes;
}

// The end of the last run of a box that is not empty.
static uint64_t
find_end(const struct tsi_pattern_box *box)
{
    uint64_t end = tsi_saturate_add(box->offset, box->run_bytes);
    for (int a = 0; a < TSI_PATTERN_AXES; a++) {
        end = tsi_saturate_add(end, tsi_saturate_multiply(box->counts[a] - 1, box->strides[a]));
    }
    return end;
}

bool
tsi_pattern_measure(const struct tsi_pattern *pattern, uint64_t buffer_bytes, uint64_t *bytes)
{
    *bytes = 0;
    for (int i = 0; i < pattern->count; i++) {
        const uint64_t own = count_bytes(&pattern->boxes[i]);
        if (own == 0 || find_end(&pattern->boxes[i]) > buffer_bytes) {
            return false;
        }
        *bytes = tsi_saturate_add(*bytes, own);
    }
    return *bytes <= buffer_bytes;
}

static void
copy_box(const struct tsi_pattern_box *box, const unsigned char *buffer, uint64_t first,
         uint64_t count, unsigned char *out)
{
    const int last = TSI_PATTERN_AXES - 1;
    uint64_t skipped = first % box->run_bytes;
    for (uint64_t run = first / box->run_bytes; count > 0;) {
        uint64_t at = box->offset;
        uint64_t rest = run;
        for (int a = last; a >= 0; a--) {
            at += rest % box->counts[a] * box->strides[a];
            rest /= box->counts[a];
        }
        for (uint64_t k = run % box->counts[last]; k < box->counts[last] && count > 0; k++) {
            const uint64_t bytes = tsi_number_smaller_u64(box->run_bytes - skipped, count);
            memcpy(out, buffer + at + skipped, (size_t)bytes);
            at += box->strides[last];
            out += bytes;
            count -= bytes;
            skipped = 0;
            run++;
        }
    }
}

void
tsi_pattern_copy(const struct tsi_pattern *pattern, const void *buffer, uint64_t first,
                 uint64_t count, void *out)
{
    unsigned char *to = out;
    for (int i = 0; i < pattern->count && count > 0; i++) {
        const uint64_t own = count_bytes(&pattern->boxes[i]);
        if (first >= own) {
            first -= own;
            continue;
        }
        const uint64_t bytes = tsi_number_smaller_u64(own - first, count);
        copy_box(&pattern->boxes[i], buffer, first, bytes, to);
        to += bytes;
        count -= bytes;
        first = 0;
    }
}
