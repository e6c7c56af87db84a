// SPDX-License-Identifier: Apache-2.0
//
// Divides the work of a task on groups among idle threads. All updates of one state are in the same
// block, so their order does not change.

#include "engine/base/number.h"
#include "engine/base/team.h"
#include "engine/base/threshold.h"
#include "engine/ops/statistics/group_kernel.h"

#define BLOCK_ELEMENTS tsi_threshold(1 << 17)
// This is a multiple of all tiles, and long enough for the processor to prefetch.
#define COLUMNS_UNIT 4096
// The lines of a block share the search for runs of labels. A block therefore gets this many lines,
// provided that BLOCKS_MIN blocks remain.
#define LINES_SHARED 8
#define BLOCKS_MIN 4

struct division {
    struct tsi_function_lines lines;
    int64_t height; // of a block, in outer indices
    int64_t width;  // in columns
    int64_t across; // the number of blocks with the same outer indices
    tsi_group_step *step;
    const void *context;
};

static tess_status
run_block(void *context, int64_t index, struct tsi_error *)
{
    const struct division *division = context;
    const int64_t outer = index / division->across * division->height;
    const int64_t column = index % division->across * division->width;
    const struct tsi_group_block block = {
        .outer = outer,
        .outer_end = tsi_number_smaller(outer + division->height, division->lines.outer),
        .column = column,
        .columns = tsi_number_smaller(division->width, division->lines.inner - column)};
    division->step(division->context, block);
    return TESS_OK;
}

tess_status
tsi_group_blocks_run(struct tsi_function_lines lines, tsi_group_step *step, const void *context)
{
    if (lines.outer == 0 || lines.inner == 0) {
        return TESS_OK;
    }
    const int64_t columns = BLOCK_ELEMENTS / tsi_number_larger(lines.length, 1);
    struct division division = {.lines = lines,
                                .height = columns / lines.inner + 1,
                                .width = (columns / COLUMNS_UNIT + 1) * COLUMNS_UNIT,
                                .step = step,
                                .context = context};
    if (lines.inner == 1) {
        const int64_t shared = tsi_number_smaller(LINES_SHARED, lines.outer / BLOCKS_MIN);
        division.height = tsi_number_larger(division.height, shared);
    }
    division.across = (lines.inner - 1) / division.width + 1;
    const int64_t down = (lines.outer - 1) / division.height + 1;
    return tsi_team_for(down * division.across, run_block, &division, NULL);
}
