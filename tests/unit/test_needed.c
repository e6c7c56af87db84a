// SPDX-License-Identifier: Apache-2.0
//
// The lower bound of needed chunks against a search from every chunk of the targets.

#include "engine/program/needed.h"
#include "tests/support/graph.h"
#include "tests/support/program_build.h"

// Marks the inputs of the marked tasks of `op`, and returns the number of those tasks.
static int64_t
mark_inputs(const struct tsi_program *program, const struct tsi_chunk_op *op, bool *marks)
{
    int64_t count = 0;
    for (uint32_t chunk = 0; chunk < op->task_count; chunk++) {
        count += marks[op->task_base + chunk];
        for (int k = 0; k < op->input_count && marks[op->task_base + chunk]; k++) {
            const struct tsi_chunk_op *source = &program->ops[op->inputs[k].op];
            struct tsi_chunk_set set =
                tsi_index_map_deps(&op->inputs[k].map, &op->loop, &source->array, chunk);
            for (int64_t dep = 0; source->task_count > 0 && tsi_chunk_set_next(&set, &dep);) {
                marks[source->task_base + dep] = true;
            }
        }
    }
    return count;
}

Test(needed, the_bounds_hold_and_are_mostly_exact)
{
    int exact = 0;
    int all = 0;
    for (uint64_t seed = 1; seed <= 2000; seed++) {
        struct tsi_program *program = test_program_random(
            seed, &(struct test_program_options){.tasks_max = 100, .with_held = true});
        struct tsi_needed *needed = tsi_needed_new(program);
        struct tsi_needed *hulls = tsi_needed_hulls_new(program);
        bool *marks = tsi_calloc((size_t)program->task_count + 1, sizeof *marks);
        REQUIRE(needed != NULL && hulls != NULL && marks != NULL);
        for (int i = 0; i < program->target_count; i++) {
            const struct tsi_chunk_op *op = &program->ops[program->targets[i].op];
            memset(marks + op->task_base, true, op->task_count);
        }
        for (int i = program->op_count - 1; i >= 0; i--, all++) {
            const int64_t count = mark_inputs(program, &program->ops[i], marks);
            if (needed[i].count > count || hulls[i].count < count) {
                cr_assert_fail("seed %" PRIu64 ": operation %d", seed, i);
            }
            exact += needed[i].count == count && hulls[i].count == count;
        }
        tsi_free(marks);
        tsi_free(hulls);
        tsi_free(needed);
        tsi_program_free(program);
    }
    cr_assert_gt(exact, all * 3 / 4);
}
