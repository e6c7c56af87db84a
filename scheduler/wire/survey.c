// SPDX-License-Identifier: Apache-2.0
//
// Every count is checked against the room for it before anything is stored.

#include "scheduler/wire/survey.h"

enum { ROW_BYTES_MIN = 44 };

static void
put_stall(struct tsi_put *put, const struct tsi_stall *stall)
{
    tsi_put_u32(put, stall->threads);
    tsi_put_u32(put, stall->cause);
    tsi_put_u32(put, stall->job);
    tsi_put_u32(put, stall->op);
}

void
tsi_survey_put_vitals(struct tsi_put *put, const struct tsi_vitals *vitals,
                      const struct tsi_waits *waits)
{
    tsi_put_u64(put, vitals->memory_bytes);
    tsi_put_u64(put, vitals->disk_bytes);
    tsi_put_u64(put, vitals->fetched_bytes);
    for (int cause = 0; cause < TSI_STALL_CAUSES; cause++) {
        tsi_put_u64(put, vitals->stalled_ns[cause]);
    }
    put_stall(put, &vitals->stall);
    tsi_put_u32(put, vitals->busy);
    tsi_put_u32(put, vitals->running_count);
    for (uint32_t i = 0; i < vitals->running_count; i++) {
        tsi_put_u64(put, vitals->running[i]);
    }
    tsi_put_u32(put, vitals->flow_count);
    for (uint32_t i = 0; i < vitals->flow_count; i++) {
        tsi_put_u32(put, vitals->flows[i].peer);
        tsi_put_u64(put, vitals->flows[i].bytes);
    }
    tsi_put_u32(put, waits->count);
    for (uint32_t i = 0; i < waits->count; i++) {
        put_stall(put, &waits->items[i].stall);
        tsi_put_u64(put, waits->items[i].ns);
    }
    tsi_put_u64(put, vitals->process_bytes);
    tsi_put_u64(put, vitals->runner_bytes);
    tsi_put_u64(put, vitals->cpu_ns);
}

static uint32_t
take_up_to(struct tsi_take *take, uint32_t most)
{
    const uint32_t value = tsi_take_u32(take);
    tsi_take_check(take, value <= most);
    return take->failed ? 0 : value;
}

static void
take_stall(struct tsi_take *take, struct tsi_stall *stall)
{
    stall->threads = tsi_take_u32(take);
    stall->cause = take_up_to(take, TSI_STALL_CAUSES - 1);
    stall->job = tsi_take_u32(take);
    stall->op = tsi_take_u32(take);
}

bool
tsi_survey_take_vitals(const unsigned char *bytes, size_t count, struct tsi_vitals *vitals,
                       struct tsi_waits *waits)
{
    struct tsi_take take = tsi_take_of(bytes, count);
    vitals->memory_bytes = tsi_take_u64(&take);
    vitals->disk_bytes = tsi_take_u64(&take);
    vitals->fetched_bytes = tsi_take_u64(&take);
    for (int cause = 0; cause < TSI_STALL_CAUSES; cause++) {
        vitals->stalled_ns[cause] = tsi_take_u64(&take);
    }
    take_stall(&take, &vitals->stall);
    vitals->busy = tsi_take_u32(&take);
    vitals->running_count = take_up_to(&take, TSI_VITALS_RUNNING_MAX);
    for (uint32_t i = 0; i < vitals->running_count; i++) {
        vitals->running[i] = tsi_take_u64(&take);
    }
    vitals->flow_count = take_up_to(&take, TSI_VITALS_FLOWS_MAX);
    for (uint32_t i = 0; i < vitals->flow_count; i++) {
        vitals->flows[i].peer = tsi_take_u32(&take);
        vitals->flows[i].bytes = tsi_take_u64(&take);
    }
    waits->count = take_up_to(&take, TSI_VITALS_WAITS_MAX);
    for (uint32_t i = 0; i < waits->count; i++) {
        take_stall(&take, &waits->items[i].stall);
        waits->items[i].ns = tsi_take_u64(&take);
    }
    vitals->process_bytes = tsi_take_u64(&take);
    vitals->runner_bytes = tsi_take_u64(&take);
    vitals->cpu_ns = tsi_take_u64(&take);
    return !take.failed && take.at == take.end;
}

void
tsi_survey_put_tally(struct tsi_put *put, const struct tsi_tally *tally)
{
    tsi_put_u32(put, tally->count);
    for (uint32_t i = 0; i < tally->count; i++) {
        const tess_profile_row *row = &tally->rows[i];
        tsi_put_text(put, row->operation, UINT16_MAX);
        tsi_put_text(put, row->site, UINT16_MAX);
        tsi_put_u64(put, row->tasks);
        tsi_put_u64(put, row->kernel_ns);
        tsi_put_u64(put, row->memory_ns);
        tsi_put_u64(put, row->network_ns);
        tsi_put_u64(put, row->disk_ns);
    }
}

struct tsi_tally *
tsi_survey_take_tally(const unsigned char *bytes, size_t count)
{
    struct tsi_arena scratch = {0};
    struct tsi_take take = tsi_take_of(bytes, count);
    take.scratch = &scratch;
    const size_t row_count = tsi_take_count(&take, ROW_BYTES_MIN);
    tess_profile_row *rows = tsi_take_array(&take, row_count, sizeof *rows);
    for (size_t i = 0; i < row_count && !take.failed; i++) {
        rows[i].operation = tsi_take_text(&take, UINT16_MAX);
        rows[i].site = tsi_take_text(&take, UINT16_MAX);
        rows[i].tasks = tsi_take_u64(&take);
        rows[i].kernel_ns = tsi_take_u64(&take);
        rows[i].memory_ns = tsi_take_u64(&take);
        rows[i].network_ns = tsi_take_u64(&take);
        rows[i].disk_ns = tsi_take_u64(&take);
    }
    struct tsi_tally *tally =
        take.failed || take.at != take.end ? NULL : tsi_tally_of_rows(rows, (uint32_t)row_count);
    tsi_arena_fini(&scratch);
    return tally;
}
