// SPDX-License-Identifier: Apache-2.0
//
// Loops that look at their values or take many small steps, without persist. Tessera and NumPy run
// the functions of peer/solver_programs.py, and Numba those of peer/numba_solvers.py.

#include "bench/bench.h"

#define PROGRAM "program_jobs.py"
#define ROW(name_, source, ratio)                                                                  \
    {                                                                                              \
        .name = "solver-" name_,                                                                   \
        .work = (source),                                                                          \
        .unit = "s",                                                                               \
        .size = 4000000,                                                                           \
        .quick_size = 10000,                                                                       \
        .python_program = PROGRAM,                                                                 \
        .python_job = "tessera-solvers",                                                           \
        .work_is_source = true,                                                                    \
        .rivals = {{BENCH_PEER, "numpy", PROGRAM, "numpy-solvers", 0},                             \
                   {BENCH_PEER, "numba", PROGRAM, "numba-solvers", 0},                             \
                   {BENCH_PEER, "numba-parallel", PROGRAM, "numba-parallel-solvers", 0}},          \
        .targets = {{BENCH_RATIO, "numpy", (ratio), 0}},                                           \
    }

static const struct bench benches[] = {
    ROW("jacobi", "jacobi_until_converged(image, 10000)", 1),
    ROW("conjugate", "conjugate_gradient_with_tolerance(grid)", 1),
    ROW("time-step", "adaptive_time_step(u, 60)", 1),
    ROW("descent", "descent_with_logged_loss(points, 100)", 1),
    ROW("sigma-clipping", "sigma_clipping(u, 1000)", 1),
    ROW("active-set", "shrinking_active_set(image, 50)", 1),
    ROW("small-steps", "many_steps_on_a_small_array(bodies, 5000)", 1),
    ROW("rows", "row_after_row(grid, 400)", 0.5),
    {0},
};

const struct bench_suite bench_suite_solvers = {"solvers", "loops that look at their values",
                                                benches};
