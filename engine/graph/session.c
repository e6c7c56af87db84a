// SPDX-License-Identifier: Apache-2.0
//
// The part of a session that expressions need: where they live, and where failures are recorded.
//
// A program may hold on to messages, so they are kept (texts.h). Recording a failure never fails:
// where memory is out, the text of the status stands for the message.

#include "engine/graph/session.h"

#include <signal.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/log.h"
#include "engine/base/memory.h"
#include "engine/base/threshold.h"
#include "engine/function/unnamed.h"
#include "engine/graph/lifetime/owner.h"

// Spans of a file are long enough with less than this together, whatever memory there is.
#define GATHER_BYTES_MAX ((uint64_t)64 << 20)

// With less, what each part costs by itself shows.
#define PART_BYTES ((uint64_t)tsi_threshold(128 << 10))

bool
tsi_session_init(struct tess_session *session, const struct tess_session_options *options)
{
    memset(session, 0, sizeof *session);
    session->status = TESS_OK;
    session->error = "";
    session->options.seed = TESS_SEED_DEFAULT;
    if (options != NULL) {
        // A program that was built with an older header knows fewer fields.
        const size_t known = options->struct_bytes;
        const size_t ours = sizeof session->options;
        memcpy(&session->options, options, known < ours ? known : ours);
    }
    session->options.struct_bytes = sizeof session->options;
    session->gather_bytes_max = GATHER_BYTES_MAX;
    session->fetched_bytes = session->whole_bytes = session->whole_bytes_max = UINT64_MAX;
    session->part_bytes = PART_BYTES;
    session->chunk_bytes = (uint64_t)tsi_threshold(TSI_CHUNK_BYTES);
    return true;
}

void
tsi_session_fini(struct tess_session *session)
{
    tsi_owner_end(session);
    tsi_site_forget(&session->claim);
    tsi_cells_fini(&session->cells);
    tsi_iterations_fini(&session->iterations);
    tsi_vec_fini(&session->cuts.retired);
    tsi_vec_fini(&session->cuts.last_count.sizes);
    tsi_map_fini(&session->interned);
    tsi_map_fini(&session->bounds);
    tsi_map_fini(&session->chunk_lists);
    tsi_texts_fini(&session->texts);
    tsi_scope_fini(&session->scopes);
    tsi_free(session->worker_reports);
    tsi_free(session->tally);
    tsi_free(session->cluster_json);
    tsi_free(session->array_text);
    tsi_unnamed_free_all(session->functions);
}

static void
stop_if_asked(void)
{
    const char *mode = getenv("TESSERA_ERROR");
    if (mode != NULL && strcmp(mode, "trap") == 0) {
        raise(SIGTRAP);
    }
}

// A binding that has called tess_session_on_wait() does its own locking, and lets tasks read the
// session during a call.
bool
tsi_session_claim(struct tess_session *session)
{
    if (session == NULL || session->status != TESS_OK || session->pause != NULL ||
        tsi_site_claim(&session->claim)) {
        return true;
    }
    tsi_log_for_user(TSI_SESSION_BUSY_TEXT);
    stop_if_asked();
    return false;
}

tess_status
tsi_session_fail(struct tess_session *session, tess_status status, const char *text)
{
    if (session != NULL && tsi_session_claim(session)) {
        const char *copy = tsi_texts_keep(&session->texts, text);
        session->error = copy != NULL ? copy : tess_status_text(status);
        session->is_unsupported = false;
        if (session->options.on_error != NULL) {
            session->options.on_error(session->options.on_error_user, status, session->error);
        }
    }
    stop_if_asked();
    return status;
}

const char *
tess_session_error(const tess_session *session)
{
    return session != NULL ? session->error : "the session is NULL";
}

tess_status
tess_session_status(const tess_session *session)
{
    return session != NULL ? session->status : TESS_EINVAL;
}

tess_report
tess_session_report(const tess_session *session)
{
    return session != NULL ? session->report : (tess_report){0};
}

tess_worker_report
tess_session_worker_report(const tess_session *session, int index)
{
    const bool is_there = session != NULL && index >= 0 && index < session->report.workers;
    return is_there ? session->worker_reports[index] : (tess_worker_report){.name = ""};
}
