// SPDX-License-Identifier: Apache-2.0
//
// Ranks a series by sorting its keys with their positions. A key of up to 32 bits shares one word
// with its position, and a wider one forms a record of two words.

#include <math.h>

#include "engine/base/dtype.h"
#include "engine/ops/sort/ordinal_kernel.h"
#include "engine/ops/sort/records_kernel.h"
#include "engine/ops/statistics/batch_kernel.h"
#include "tessera/sort.h"

enum { WORKSPACE_WORDS = 4, POSITION_BITS = 28 };

static inline uint64_t
key_at(const uint64_t *records, int64_t i, int words)
{
    return words == 1 ? records[i] >> POSITION_BITS : records[2 * i];
}

static inline uint64_t
position_at(const uint64_t *records, int64_t i, int words)
{
    return words == 1 ? records[i] % (1U << POSITION_BITS) : records[2 * i + 1];
}

static inline __attribute__((always_inline)) void
write_ranks(const uint64_t *records, int64_t count, int method, double *ranks, int words)
{
    for (int64_t first = 0, run = 1; first < count; run++) {
        int64_t end = first + 1;
        while (end < count && key_at(records, end, words) == key_at(records, first, words) &&
               method != TESS_RANK_ORDINAL) {
            end++;
        }
        const double rank = method == TESS_RANK_AVERAGE
                                ? (double)(first + 1 + end) / 2
                                : (double)(method == TESS_RANK_MIN   ? first + 1
                                           : method == TESS_RANK_MAX ? end
                                                                     : run);
        for (; first < end; first++) {
            ranks[position_at(records, first, words)] = rank;
        }
    }
}

static inline __attribute__((always_inline)) void
rank_records(const tsi_rankdata_parameters *options, const struct tsi_batch_series *x,
             double *ranks, uint64_t *records, int words)
{
    int64_t count = x->length;
    uint64_t *keys = records + words * count;
    tsi_ordinal_read(&(tess_box){.dtype = x->dtype, .data = x->data}, 0, count,
                     TSI_ORDINAL_ONE_ZERO, keys, 1);
    for (int64_t i = 0; i < count; i++) {
        // This also brings the result into the cache in order, before the ranks are scattered.
        ranks[i] = NAN;
        if (words == 1) {
            records[i] = keys[i] << POSITION_BITS | (uint64_t)i;
        } else {
            records[2 * i] = keys[i];
            records[2 * i + 1] = (uint64_t)i;
        }
    }
    tsi_records_sort((struct tsi_records){records, count, words}, keys, 0, count);
    if (tsi_dtype_kind(x->dtype) == TSI_KIND_FLOAT) {
        const uint64_t missing = tsi_ordinal_missing(x->dtype);
        while (count > 0 && key_at(records, count - 1, words) == missing) {
            count = options->skips_nan ? count - 1 : 0;
        }
    }
    write_ranks(records, count, options->method, ranks, words);
}

static void
rank_series(const tess_task *task, const struct tsi_batch_series *x, double *ranks, void *workspace)
{
    if (tess_dtype_bytes(x->dtype) <= sizeof(uint32_t) && x->length >> POSITION_BITS == 0) {
        rank_records(TSI_PARAMETERS(rankdata, task), x, ranks, workspace, 1);
    } else {
        rank_records(TSI_PARAMETERS(rankdata, task), x, ranks, workspace, 2);
    }
}

struct tsi_resources
tsi_resources_rankdata(const tess_task *largest)
{
    return tsi_batch_resources(largest, 1, WORKSPACE_WORDS);
}

tess_status
tsi_function_rankdata(tess_task *task)
{
    if ((unsigned)TSI_PARAMETERS(rankdata, task)->method > TESS_RANK_ORDINAL ||
        tsi_batch_length(task, task->inputs) != tsi_batch_length(task, task->results)) {
        return tsi_function_refuse(task);
    }
    return tsi_batch_run(task, rank_series, WORKSPACE_WORDS);
}
