// SPDX-License-Identifier: Apache-2.0
//
// The embedded runtime hands its tally over with the end of a compute. A scheduler keeps its own,
// and is asked by a connection of its own, so that computes pay nothing for what few ask.

#include "engine/base/busy.h"
#include "engine/base/memory.h"
#include "engine/net/guest.h"
#include "engine/runtime/compute.h"
#include "engine/runtime/remote.h"
#include "scheduler/wire/survey.h"

static tess_status
ask(struct tess_session *session, const char *call, struct tsi_question question,
    struct tsi_put *answer)
{
    const struct tsi_remote *remote = (const struct tsi_remote *)session->backend;
    struct tsi_guest guest = {.place = remote->place, .insecure = remote->insecure};
    struct tsi_error error;
    const tess_status status =
        tsi_guest_ask(&guest, question, (uint64_t)remote->connect_timeout_ns, answer, &error);
    tsi_guest_fini(&guest);
    return status == TESS_OK ? status : tsi_compute_fail(session, status, call, error.text);
}

static tess_status
fetch_tally(struct tess_session *session)
{
    const struct tsi_question question = {.what = TSI_ASK_TALLY,
                                          .job = (uint32_t)session->reported_job};
    struct tsi_put answer = {0};
    if (session->is_local || session->reported_job == 0 ||
        session->backend->why_lost(session->backend, session->reported_job) != NULL) {
        return tsi_compute_fail(session, TESS_EINVAL, "profile", "no compute is known");
    }
    tess_status status = ask(session, "profile", question, &answer);
    if (status == TESS_OK) {
        session->tally = tsi_survey_take_tally(answer.bytes, answer.count);
    }
    if (status == TESS_OK && session->tally == NULL) {
        status = tsi_compute_fail(session, TESS_EPROTOCOL, "profile", "cannot read the answer");
    }
    tsi_free(answer.bytes);
    return status;
}

// Leaves out the operations of which no task ran, such as arrays in memory.
static void
compact(struct tsi_tally *tally)
{
    uint32_t kept = 0;
    for (uint32_t i = 0; i < tally->count; i++) {
        if (tally->rows[i].tasks > 0) {
            tally->rows[kept++] = tally->rows[i];
        }
    }
    tally->count = kept;
}

tess_status
tess_session_profile(tess_session *session, tess_profile *profile)
{
    if (session == NULL || profile == NULL) {
        return TESS_EINVAL;
    }
    *profile = (tess_profile){0};
    const tess_status status = session->status == TESS_OK && session->tally == NULL
                                   ? fetch_tally(session)
                                   : session->status;
    if (status != TESS_OK || session->tally == NULL) {
        return status;
    }
    compact(session->tally);
    profile->rows = session->tally->rows;
    profile->row_count = (int)session->tally->count;
    profile->threads = session->backend->crew(session->backend).threads;
    profile->elapsed_ns = session->report.elapsed_ns;
    const uint64_t all_ns = profile->elapsed_ns * (uint64_t)profile->threads;
    profile->idle_ns = tsi_tally_idle_ns(session->tally, all_ns);
    return TESS_OK;
}

tess_status
tess_session_cluster(tess_session *session, const char **json)
{
    struct tsi_put answer = {0};
    if (session == NULL || json == NULL) {
        return TESS_EINVAL;
    }
    *json = "";
    if (session->status != TESS_OK) {
        return session->status;
    }
    if (session->is_local) {
        return tsi_compute_fail(session, TESS_EINVAL, "cluster",
                                "it is not available in an embedded session");
    }
    const tess_status status =
        ask(session, "cluster", (struct tsi_question){.what = TSI_ASK_STATUS}, &answer);
    tsi_free(session->cluster_json);
    session->cluster_json = (char *)answer.bytes;
    *json = status == TESS_OK ? session->cluster_json : "";
    return status;
}

uint64_t
tess_busy_ns(void)
{
    return tsi_busy_ns();
}
