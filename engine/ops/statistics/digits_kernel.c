// SPDX-License-Identifier: Apache-2.0
//
// Finds the keys of some ranks in a line that lies in many chunks, a digit at a time from the
// highest, without moving an element. A *prefix* is such a key as far as it is known, with zeros
// below. For each prefix there is a *tally*: how many keys are below it, then how many go on with
// each value of the next digit. `shift` is the lowest bit of the digit.

#include <string.h>

#include "engine/base/dtype.h"
#include "engine/function/function.h"
#include "engine/ops/sort/keys_kernel.h"
#include "engine/ops/sort/ordinal_kernel.h"

// The counts of one tally, or 0 if the boxes are no tallies of these prefixes.
static int64_t
tally_size(const tess_box *tallies, const tess_box *prefixes, int64_t shift)
{
    const bool fits = tallies->dtype == TESS_U64 && prefixes->dtype == TESS_U64 && shift >= 0 &&
                      shift < 64 && prefixes->count > 0 && tallies->count % prefixes->count == 0;
    return fits ? tallies->count / prefixes->count : 0;
}

static void
count_tile(const uint64_t *keys, int64_t count, uint64_t prefix, int64_t shift, uint64_t *tally,
           uint64_t values)
{
    uint64_t inside[TSI_ORDINAL_TILE];
    const uint64_t room = UINT64_MAX - prefix;
    const uint64_t most = values > room >> shift ? UINT64_MAX : prefix + (values << shift) - 1;
    const int64_t kept = tsi_quicksort()->sift(keys, count, (struct tsi_keys_range){prefix, most},
                                               inside, &tally[0]);
    for (int64_t i = 0; i < kept; i++) {
        tally[1 + ((inside[i] - prefix) >> shift)]++;
    }
}

// The tallies of a part of one line. Inputs: that part, the prefixes.
tess_status
tsi_function_digits_count(tess_task *task)
{
    const int64_t shift = TSI_PARAMETERS(digits_count, task)->shift;
    const tess_box *x = &task->inputs[0];
    const int64_t ranks = task->inputs[1].count;
    const int64_t size = tally_size(&task->results[0], &task->inputs[1], shift);
    if (size < 2 || !tsi_dtype_is_real((int)x->dtype)) {
        return tsi_function_refuse(task);
    }
    const uint64_t *prefixes = task->inputs[1].data;
    uint64_t *tallies = memset(task->results[0].data, 0, (size_t)(ranks * size) * sizeof *tallies);
    for (int64_t at = 0; at < x->count; at += TSI_ORDINAL_TILE) {
        uint64_t keys[TSI_ORDINAL_TILE];
        const int64_t count = tsi_ordinal_tile(x->count - at);
        tsi_ordinal_read(x, at, count, 0, keys, 1);
        tsi_ordinal_prefetch(x, at + count);
        for (int64_t r = 0; r < ranks; r++) {
            if (r == 0 || prefixes[r] != prefixes[r - 1]) {
                count_tile(keys, count, prefixes[r], shift, tallies + r * size, (uint64_t)size - 1);
            }
        }
    }
    for (int64_t r = 1; r < ranks; r++) {
        if (prefixes[r] == prefixes[r - 1]) {
            memcpy(tallies + r * size, tallies + (r - 1) * size, (size_t)size * sizeof *tallies);
        }
    }
    return TESS_OK;
}

// The prefixes with one digit more. Inputs: the tallies of the whole line, the prefixes, the ranks.
tess_status
tsi_function_digits_choose(tess_task *task)
{
    const int64_t shift = TSI_PARAMETERS(digits_count, task)->shift;
    const tess_box *prefixes = &task->inputs[1];
    const tess_box *ranks = &task->inputs[2];
    const tess_box *out = &task->results[0];
    const int64_t size = tally_size(&task->inputs[0], prefixes, shift);
    if (size < 2 || ranks->dtype != TESS_I64 || ranks->count != prefixes->count ||
        out->dtype != TESS_U64 || out->count != prefixes->count) {
        return tsi_function_refuse(task);
    }
    for (int64_t r = 0; r < ranks->count; r++) {
        const uint64_t *tally = (const uint64_t *)task->inputs[0].data + r * size;
        uint64_t left = ((const uint64_t *)ranks->data)[r] - tally[0];
        uint64_t digit = 0;
        for (; digit + 2 < (uint64_t)size && tally[1 + digit] <= left; digit++) {
            left -= tally[1 + digit];
        }
        ((uint64_t *)out->data)[r] = ((const uint64_t *)prefixes->data)[r] | digit << shift;
    }
    return TESS_OK;
}
