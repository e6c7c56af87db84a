// SPDX-License-Identifier: Apache-2.0
//
// Rows taken as often as a list says: of bool, which selects them, or of int64.

#include <inttypes.h>
#include <string.h>

#include "engine/base/memory.h"
#include "engine/function/rows.h"

enum { BITS = 64, AHEAD_BYTES = 4096 };

static int64_t
count_true(const unsigned char *mask, int64_t count)
{
    // A sum of so many fits a byte, of which a vector holds most.
    enum { BLOCK = 128 };
    int64_t total = 0;
    int64_t k = 0;
    for (; k + BLOCK <= count; k += BLOCK) {
        unsigned char some = 0;
        for (int i = 0; i < BLOCK; i++) {
            some = (unsigned char)(some + (mask[k + i] != 0));
        }
        total += some;
    }
    for (; k < count; k++) {
        total += mask[k] != 0;
    }
    return total;
}

static tess_status
add_up(tess_task *task, const tess_box *list, int64_t *total)
{
    if (list->dtype != TESS_BOOL && list->dtype != TESS_I64) {
        return tsi_function_refuse(task);
    }
    *total = list->dtype == TESS_BOOL ? count_true(list->data, list->count) : 0;
    for (int64_t k = 0; k < list->count && list->dtype == TESS_I64; k++) {
        const int64_t times = ((const int64_t *)list->data)[k];
        if (times < 0 || !tsi_add_i64(*total, times, total)) {
            return task->fail(task, times < 0 ? TESS_EINVAL : TESS_EOVERFLOW,
                              "an element cannot be repeated %" PRId64 " times", times);
        }
    }
    return TESS_OK;
}

void
tsi_rule_count_spread(const void *parameters, const struct tsi_grid *const *inputs,
                      struct tsi_grid *result)
{
    (void)parameters;
    result->axis[0] = tsi_axis_regular(inputs[0]->axis[0].count, 1);
}

// The number of rows that a list takes.
tess_status
tsi_function_count_spread(tess_task *task)
{
    const tess_box *result = &task->results[0];
    return result->dtype == TESS_I64 && result->count == 1
               ? add_up(task, &task->inputs[0], result->data)
               : tsi_function_refuse(task);
}

// One bit for each of the first 64 elements of a mask, of which `left` exist.
static inline uint64_t
read_bits(const unsigned char *mask, int64_t left)
{
    const uint64_t lows = UINT64_C(0x7F7F7F7F7F7F7F7F);
    uint64_t bits = 0;
    if (left < BITS) {
        for (int64_t i = 0; i < left; i++) {
            bits |= (uint64_t)(mask[i] != 0) << i;
        }
        return bits;
    }
    for (int i = 0; i < BITS; i += 8) {
        uint64_t word;
        memcpy(&word, mask + i, sizeof word);
        // The highest bit of each byte says whether it is nonzero; the product collects these.
        const uint64_t highs = (((word & lows) + lows) | word) & ~lows;
        bits |= highs * UINT64_C(0x0002040810204081) >> 56 << i;
    }
    return bits;
}

TSI_ROWS_LOOP void
select_rows(unsigned char *out, int64_t length, const unsigned char *in, const unsigned char *mask,
            int64_t bytes)
{
    for (int64_t k = 0; k < length; k += BITS) {
        for (uint64_t bits = read_bits(mask + k, length - k); bits != 0; bits &= bits - 1) {
            const unsigned char *row = in + (k + __builtin_ctzll(bits)) * bytes;
            __builtin_prefetch(row + AHEAD_BYTES, 0, 2);
            memcpy(out, row, (size_t)bytes);
            out += bytes;
        }
    }
}

TSI_ROWS_LOOP void
repeat_rows(unsigned char *out, int64_t count, const unsigned char *in, const int64_t *times,
            int64_t bytes)
{
    for (int64_t k = 0, done = 0; done < count; k++) {
        for (const int64_t end = done + times[k]; done < end; done++) {
            memcpy(out + done * bytes, in + k * bytes, (size_t)bytes);
        }
    }
}

// Fails unless `list` takes `counted` rows.
static tess_status
check_total(tess_task *task, const tess_box *list, int64_t counted)
{
    int64_t total = 0;
    const tess_status status = add_up(task, list, &total);
    if (status != TESS_OK || total == counted) {
        return status;
    }
    return task->fail(task, TESS_ESHAPE,
                      "%" PRId64 " elements are selected where %" PRId64 " were counted: "
                      "the source of the mask has changed since; select again, or persist it",
                      total, counted);
}

// For each true element of a mask with one axis, its index / divisor % modulus.
tess_status
tsi_function_mask_indices(tess_task *task)
{
    const uint64_t divisor = (uint64_t)TSI_PARAMETERS(mask_indices, task)->divisor;
    const uint64_t modulus = (uint64_t)TSI_PARAMETERS(mask_indices, task)->modulus;
    const tess_box *mask = &task->inputs[0];
    const tess_box *result = &task->results[0];
    if (mask->dtype != TESS_BOOL || mask->ndim != 1 || result->dtype != TESS_I64 || divisor == 0 ||
        modulus == 0) {
        return tsi_function_refuse(task);
    }
    const tess_status status = check_total(task, mask, result->count);
    uint64_t *out = result->data;
    for (int64_t k = 0; status == TESS_OK && k < mask->count; k += BITS) {
        uint64_t bits = read_bits((const unsigned char *)mask->data + k, mask->count - k);
        for (; bits != 0; bits &= bits - 1) {
            uint64_t index = (uint64_t)mask->start[0] + (uint64_t)(k + __builtin_ctzll(bits));
            if (divisor > 1) {
                index /= divisor;
            }
            *out++ = index < modulus ? index : index % modulus;
        }
    }
    return status;
}

// Inputs: elements, the list.
tess_status
tsi_function_spread(tess_task *task)
{
    const tess_box *list = &task->inputs[1];
    struct tsi_rows in;
    struct tsi_rows out;
    if (!tsi_rows_of(task, &task->inputs[0], &in) || !tsi_rows_of(task, &task->results[0], &out) ||
        list->count != in.length) {
        return tsi_function_refuse(task);
    }
    const tess_status status = check_total(task, list, out.length);
    for (int64_t o = 0; status == TESS_OK && o < out.outer; o++) {
        unsigned char *to = tsi_rows_at(&out, o, 0);
        if (list->dtype == TESS_BOOL) {
            TSI_ROWS_BY_BYTES(select_rows, in.bytes, to, in.length, tsi_rows_at(&in, o, 0),
                              list->data);
        } else {
            TSI_ROWS_BY_BYTES(repeat_rows, in.bytes, to, out.length, tsi_rows_at(&in, o, 0),
                              list->data);
        }
    }
    return status;
}
