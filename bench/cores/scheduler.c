// SPDX-License-Identifier: Apache-2.0
//
// tessera-scheduler as a function, so that a whole cluster can run in one simulated process.

#include "scheduler/daemon/loop.h"

__attribute__((visibility("default"))) int bench_scheduler_main(int argc, char **argv);

int
bench_scheduler_main(int argc, char **argv)
{
    struct tsi_scheduler_options options;
    int exit_code = 0;
    return tsi_scheduler_options_read(argc, argv, &options, &exit_code) ? tsi_loop_run(&options)
                                                                        : exit_code;
}
