// SPDX-License-Identifier: Apache-2.0
//
// Functions that do what users' functions should not.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "tessera/function.h"

static tess_status
crash(tess_task *task)
{
    if (task->chunk == 3) {
        abort();
    }
    memset(task->results[0].data, 0, (size_t)task->results[0].count * sizeof(double));
    return TESS_OK;
}

static tess_status
linger(tess_task *task)
{
    fputs("it lingers\n", stderr);
    while (!task->is_cancelled(task)) {
        usleep(1000);
    }
    return TESS_ECANCELLED;
}

static tess_status
write_nothing(tess_task *)
{
    return TESS_OK;
}

TESS_MODULE({.name = "crash", .run = crash}, {.name = "linger", .run = linger},
            {.name = "write_nothing", .run = write_nothing})
