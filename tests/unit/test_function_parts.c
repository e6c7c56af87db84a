// SPDX-License-Identifier: Apache-2.0
//
// The limits and failures of a shared kernel. tests/python/engine/execution/test_shared_kernels.py
// checks results.

#include <criterion/criterion.h>

#include "engine/base/team.h"
#include "engine/function/parts.h"

enum { ITEMS = 100, BYTES = 100 };

static int64_t done;
static int64_t cancelled_at = INT64_MAX;
static size_t taken_bytes;

static void *
take_nothing(tess_task *, size_t bytes)
{
    taken_bytes = bytes;
    return NULL;
}

static bool
is_cancelled(const tess_task *)
{
    return done >= cancelled_at;
}

static int
demand_nothing(void *, int)
{
    return 0;
}

static void
count_items(const void *, struct tsi_part *part)
{
    done += part->end - part->first;
}

static tess_status
run(uint64_t bytes, uint64_t declared)
{
    struct tsi_function_task own = {.task = {.take = take_nothing, .is_cancelled = is_cancelled},
                                    .workspace_bytes = declared};
    done = 0;
    return tsi_parts_run(&own.task, (struct tsi_parts){ITEMS, TSI_TEAM_STEP_NS / 2, bytes},
                         count_items, NULL);
}

Test(function_parts, all_items_are_done_unless_the_task_is_cancelled)
{
    cr_assert(run(0, 0) == TESS_OK && done == ITEMS);
    cancelled_at = 10;
    cr_assert(run(0, 0) == TESS_ECANCELLED && done < ITEMS);
}

Test(function_parts, a_team_takes_no_more_workspace_than_was_declared_or_than_it_can_use)
{
    struct tsi_team *team = tsi_team_new(4, demand_nothing, NULL);
    tsi_team_join(team);
    cr_assert(run(BYTES, BYTES) == TESS_ENOMEM && taken_bytes == BYTES && done == 0);
    cr_assert(run(BYTES, 300) == TESS_ENOMEM && taken_bytes == 128 + BYTES);
    cr_assert(run(BYTES, 9000) == TESS_ENOMEM && taken_bytes == 3 * 128 + BYTES);
    tsi_team_join(NULL);
    tsi_team_free(team);
}
