// SPDX-License-Identifier: Apache-2.0
//
// Whole numerical programs. Tessera and NumPy run the functions of peer/numerical_programs.py, and
// the compilers their own forms of them. peer/program_jobs.py compares the results with NumPy's.

#include "bench/bench.h"

#define PROGRAM "program_jobs.py"
#define ROW(name_, source)                                                                         \
    {                                                                                              \
        .name = "program-" name_,                                                                  \
        .work = (source),                                                                          \
        .unit = "s",                                                                               \
        .size = 4000000,                                                                           \
        .quick_size = 10000,                                                                       \
        .python_program = PROGRAM,                                                                 \
        .python_job = "tessera-programs",                                                          \
        .work_is_source = true,                                                                    \
        .rivals = {{BENCH_PEER, "numpy", PROGRAM, "numpy-programs", 0},                            \
                   {BENCH_PEER, "jax", PROGRAM, "jax", 0},                                         \
                   {BENCH_PEER, "numba", PROGRAM, "numba", 0},                                     \
                   {BENCH_PEER, "numba-parallel", PROGRAM, "numba-parallel", 0}},                  \
        .targets = {{BENCH_RATIO, "numpy", 1, 0},                                                  \
                    {BENCH_RATIO, "jax", 1, 0},                                                    \
                    {BENCH_RATIO, "numba", 1, 0},                                                  \
                    {BENCH_RATIO, "numba-parallel", 1, 0}},                                        \
    }

static const struct bench benches[] = {
    ROW("heat", "heat_in_place(grid, 20)"),   ROW("small-steps", "heat_in_place(small, 1000)"),
    ROW("wave", "wave_periodic(grid)"),       ROW("great-circle", "great_circle(u, v, w)"),
    ROW("escape-time", "escape_time(image)"), ROW("gravity", "gravity(bodies)"),
    ROW("k-means", "k_means(points)"),        ROW("logistic", "logistic_regression(points)"),
    ROW("softmax", "softmax(batch)"),         ROW("conjugate", "conjugate_gradient(u)"),
    ROW("runge-kutta", "runge_kutta(u, v)"),  {0},
};

const struct bench_suite bench_suite_programs = {
    "programs", "whole numerical programs, compared with compilers", benches};
