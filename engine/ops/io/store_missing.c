// SPDX-License-Identifier: Apache-2.0
//
// A resumed write has the same call as a whole one, with a task for every object. Its expression is
// therefore planned in the same way, and gives the same bits. Only the sum of the stored bytes
// differs. It is taken in runs of tasks, and the sum of a run that is done is an empty chunk.
// Nobody reads such a chunk, so the scheduler runs neither those tasks nor what only they need.

#include "engine/ops/io/store_missing.h"

#include "engine/ops/io/store.h"
#include "engine/storage/zarr/receipts.h"

// The tasks of a run keep their results until it is complete.
enum { RUN_TASKS_MAX = 1024 };

static int64_t
run_length(const bool *is_done, int64_t first, int64_t count)
{
    int64_t end = first + 1;
    while (end < count && end - first < RUN_TASKS_MAX && is_done[end] == is_done[first]) {
        end++;
    }
    return end - first;
}

// A last run beyond the end reads nothing. It keeps a write that is all done in the plan, where its
// expression may affect how those of other arrays are fused.
static tess_array *
sum_missing(struct tsi_builder *builder, tess_array *bytes, const bool *is_done, int64_t count)
{
    int64_t run_count = 1;
    for (int64_t first = 0; first < count; first += run_length(is_done, first, count)) {
        run_count++;
    }
    int64_t *lengths = tsi_builder_alloc(builder, run_count, sizeof *lengths);
    int64_t *sizes = tsi_builder_alloc(builder, run_count, sizeof *sizes);
    if (lengths == NULL || sizes == NULL) {
        return builder->failed;
    }
    for (int64_t run = 0, first = 0; run < run_count; first += lengths[run++]) {
        lengths[run] = first < count ? run_length(is_done, first, count) : 1;
        sizes[run] = first == count || !is_done[first];
    }
    const struct tsi_grid loop = {1, {tsi_builder_chunks(builder, lengths, run_count)}};
    const struct tsi_grid sums = {1, {tsi_builder_chunks(builder, sizes, run_count)}};
    const struct tsi_call_input input = tsi_call_elements(bytes);
    const struct tsi_step step = {TSI_RUN(add_counts, 0), .grid = &sums, .loop = &loop};
    return tess_sum(tsi_step_make(step, &input, 1), TESS_AXES_ALL);
}

tess_array *
tsi_store_missing_sum(tess_array *bytes, const struct tess_storing *storing)
{
    if (bytes->status != TESS_OK) {
        return bytes; // it may have no session
    }
    struct tsi_builder *builder = bytes->session->builder;
    const struct tsi_resume *resume = &storing->resume;
    if (!tsi_builder_ok(builder, bytes)) {
        return bytes;
    }
    const int64_t count = tsi_node_count(bytes);
    bool *is_done = tsi_builder_alloc(builder, count, sizeof *is_done);
    if (is_done == NULL) {
        return builder->failed;
    }
    for (int64_t i = 0; i < count; i++) {
        is_done[i] = resume->stage >= TSI_RESUME_WRITTEN;
    }
    const struct tsi_layout *layout = &storing->entry->layout;
    struct tsi_error error;
    tess_status status = TESS_OK;
    if (resume->stage == TSI_RESUME_INTERRUPTED &&
        tsi_receipts_count(layout, &resume->record) == count) {
        tsi_store_watch(bytes->session);
        status = tsi_receipts_check(layout, &resume->record, is_done, &error);
        tsi_store_watch(NULL);
    }
    return status == TESS_OK ? sum_missing(builder, bytes, is_done, count)
                             : tsi_store_fail(bytes->session, status, &error);
}
