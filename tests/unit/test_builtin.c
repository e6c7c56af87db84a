// SPDX-License-Identifier: Apache-2.0
//
// Parts of accumulators that no planner makes, but a stranger's program may have.

#include "engine/program/builtin.h"

#include <criterion/criterion.h>

#include "tests/support/program_build.h"
#include "tests/support/serial.h"

// Cuts the accumulators of twelve sums, which are in two chunks, as `axis` says.
static tess_status
cut_sums(struct tsi_axis axis, enum tsi_reduction reduction)
{
    struct test_build build = test_build_start();
    struct tsi_grid grid = {2, {tsi_axis_regular(2, 1), tsi_axis_regular(12, 6)}};
    const struct tsi_index_map map = tsi_index_map_identity(&grid);
    const int x = test_build_normal(&build, &grid);
    const int sums = test_build_reduce(&build, &grid, x, &map, TSI_REDUCE_SUM, 1, false);
    grid.axis[1] = axis;
    const int op = test_build_op(&build, TSI_WORK_CALL, TESS_F64, &grid, NULL);
    struct tsi_chunk_op *part = test_build_at(&build, op);
    tsi_builtin_set(part, TSI_BUILTIN_PART, (tess_arguments){0});
    part->is_planes = true;
    part->plane_reduction = reduction;
    test_build_input(&build, op, sums, &map);
    test_build_target(&build, op, TSI_TARGET_RUN);

    struct tsi_error error = {0};
    cr_assert_eq(tsi_program_number(build.program, &error), TESS_OK);
    tess_status status = tsi_program_validate(build.program, &error);
    if (status == TESS_OK) {
        struct serial *serial = serial_new(build.program, NULL);
        status = serial_run(serial, &error);
        serial_free(serial);
    }
    tsi_program_free(build.program);
    return status;
}

Test(builtin, a_part_lies_in_one_chunk_of_the_same_accumulators)
{
    cr_assert_eq(cut_sums(tsi_axis_regular(12, 3), TSI_REDUCE_SUM), TESS_OK);
    cr_assert_eq(cut_sums(tsi_axis_regular(12, 4), TSI_REDUCE_SUM), TESS_EPROTOCOL);
    cr_assert_eq(cut_sums(tsi_axis_regular(11, 3), TSI_REDUCE_SUM), TESS_EPROTOCOL);
    cr_assert_eq(cut_sums(tsi_axis_regular(12, 3), TSI_REDUCE_VAR), TESS_EPROTOCOL);
}
