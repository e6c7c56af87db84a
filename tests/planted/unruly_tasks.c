// SPDX-License-Identifier: Apache-2.0
//
// Tasks that do what tests of the queue need.

#include <tessera.h>
#include <unistd.h>

static tess_status
echo(tess_request *request)
{
    return request->give(request, tess_value_list(request->arguments, request->argument_count));
}

static tess_status
third_time(tess_request *request)
{
    return request->retries < 2 ? TESS_EIO : TESS_OK;
}

static tess_status
die(tess_request *)
{
    _exit(3);
}

// With an argument it goes on until it is told to stop.
static tess_status
linger(tess_request *request)
{
    while (request->argument_count > 0 && !request->is_cancelled(request)) {
        usleep(1000);
    }
    return TESS_OK;
}

TESS_TASKS({.name = "echo", .run = echo}, {.name = "third_time", .run = third_time},
           {.name = "die", .run = die}, {.name = "linger", .run = linger})
