// SPDX-License-Identifier: Apache-2.0
//
// tessera-scheduler: the program.

#include "engine/base/log_ring.h"
#include "engine/daemon/init.h"
#include "scheduler/daemon/loop.h"

int
main(int argc, char **argv)
{
    struct tsi_scheduler_options options;
    int exit_code;
    if (!tsi_scheduler_options_read(argc, argv, &options, &exit_code)) {
        return exit_code;
    }
    tsi_init_if_first();
    tsi_log_ring_open();
    return tsi_loop_run(&options);
}
