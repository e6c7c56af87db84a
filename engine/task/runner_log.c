// SPDX-License-Identifier: Apache-2.0
//
// Failures of tasks in the worker's log. A caller may never ask for its result, so the log is the
// one place that always has them. Each line of a traceback names the task, since runners share it.

#include <inttypes.h>
#include <stdlib.h>

#include "engine/base/log_ring.h"
#include "engine/task/runner.h"
#include "scheduler/wire/note.h"

void
tsi_runner_log_setup(void)
{
    tsi_log_ring_join();
    if (getenv(TSI_RUNNER_LOG_JSON) != NULL) {
        tsi_log_setup(TSI_LOG_INFO, true);
    }
}

void
tsi_runner_log_failure(const char *name, const tess_request *request,
                       const tess_call_options *options, tess_status status, const char *text)
{
    const char *event = tsi_order_retries(options, status, request->retries)
                            ? "task will be retried"
                            : "task failed";
    if (status == TESS_ECANCELLED || text[0] == '\f' ||
        (status == TESS_EINVAL && getenv(TSI_RUNNER_LOGS_ITSELF) != NULL)) {
        return;
    }
    do {
        const size_t count = strcspn(text, "\n\f");
        tsi_log(TSI_LOG_ERROR, event, "name=%s id=%016" PRIx64 " %.*s", name, request->id,
                (int)count, text);
        text += count + strspn(text + count, "\n");
        event = "task traceback";
    } while (*text != '\0' && *text != '\f');
}
