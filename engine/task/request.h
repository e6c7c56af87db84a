// SPDX-License-Identifier: Apache-2.0
//
// What the function of a pickled call can ask of its runner, beyond a tess_request. The functions
// are reached through the request, because the library does not export them.

#ifndef TSI_TASK_REQUEST_H
#define TSI_TASK_REQUEST_H

#include "tessera/serve.h"

struct tsi_request_calls {
    // A call may have to wait for its interpreter, and goes back to the queue if that takes long.
    // This ends the wait. If it returns false, the function must return without doing anything.
    bool (*begin)(tess_request *request);

    // Gives the task back to the queue, which tries it again after a pause.
    void (*postpone)(tess_request *request, uint32_t pause_ms);

    // When the task was told to stop at once, by tsi_clock_ns(); 0 if it was not.
    uint64_t (*terminated_ns)(const tess_request *request);

    // Fails the task and tells it to stop at once. Any thread may call it while the task runs.
    void (*terminate)(tess_request *request, tess_status status, const char *text);

    // Notes that this process has the object of a token, or with a size of 0 that it has dropped
    // it. The queue hears of that when the task ends. False when memory is out.
    bool (*hold)(tess_request *request, uint64_t token, uint64_t bytes);

    // Waits until the queue has released objects of this process. Returns how many tokens it gives.
    size_t (*await_released)(uint64_t *tokens, size_t capacity);

    // Whether `give` would wait for the scheduler, which has to take over the value's arrays.
    bool (*has_arrays)(const tess_value *value);
};

// Every request of a runner is the start of one of these.
struct tsi_request {
    tess_request request;
    const struct tsi_request_calls *calls;
};

static inline const struct tsi_request_calls *
tsi_request_calls_of(const tess_request *request)
{
    return ((const struct tsi_request *)request)->calls;
}

#endif
