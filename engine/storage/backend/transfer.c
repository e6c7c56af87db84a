// SPDX-License-Identifier: Apache-2.0
//
// The requests of one call run side by side on the calling thread, which holds no core meanwhile.
// Each is tried again, after a pause that doubles, while its failure is one that may pass.
// Connections are kept between calls.

#include "engine/storage/backend/transfer.h"

#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/gate.h"
#include "engine/base/number.h"

#define ATTEMPTS 5
#define TIMEOUT_MS 30000
#define FIRST_PAUSE_MS 50
#define PAUSE_DOUBLINGS_MAX 7
// How often pauses, silences and the task's cancellation are looked at.
#define TURN_MS 20
// A request that moves less than this within its timeout has stalled.
#define PROGRESS_BYTES 4096
// How long a cancelled task waits for the answer to an upload, which the server may still carry
// out.
#define GRACE_NS (2 * TSI_SECOND)
#define WATCH_NS (100 * TSI_MILLISECOND)
#define NOT_FOUND 404
#define PRECONDITION_FAILED 412
#define NOT_IMPLEMENTED 501

struct batch {
    struct tsi_route route;
    struct tsi_curl_pool *pool;
    int attempts;
    uint64_t timeout_ns;
    int open_count;
    uint64_t cancelled_ns; // when the cancellation was first seen
    struct tsi_error *error;
};

static tess_status
start(struct batch *batch, struct tsi_request *request)
{
    request->moved_bytes = 0;
    request->since_ns = tsi_clock_ns();
    request->easy = tsi_curl.curl_easy_init();
    if (request->easy == NULL) {
        tsi_curl_release(batch->pool);
    }
    if (request->easy == NULL || !tsi_request_prepare(request, &batch->route) ||
        tsi_curl.curl_multi_add_handle(batch->pool->multi, request->easy) != CURLM_OK) {
        return tsi_error_set(batch->error, TESS_ENOMEM, "libcurl cannot ask for %s", request->key);
    }
    return TESS_OK;
}

static void
stop(struct batch *batch, struct tsi_request *request)
{
    if (request->easy != NULL) {
        tsi_curl.curl_multi_remove_handle(batch->pool->multi, request->easy);
        tsi_curl.curl_easy_cleanup(request->easy);
        request->easy = NULL;
        tsi_curl_release(batch->pool);
    }
}

// Pauses differ by up to a half, so that the requests that failed together do not return together.
// The server may ask for a longer one, up to the timeout.
static uint64_t
pause_ns(const struct batch *batch, const struct tsi_request *request)
{
    curl_off_t asked_s = 0;
    tsi_curl.curl_easy_getinfo(request->easy, CURLINFO_RETRY_AFTER, &asked_s);
    const uint64_t asked_ns =
        tsi_number_smaller_u64(asked_s > 0 ? (uint64_t)asked_s : 0, INT32_MAX) * TSI_SECOND;
    const int doublings =
        request->failures <= PAUSE_DOUBLINGS_MAX ? request->failures - 1 : PAUSE_DOUBLINGS_MAX;
    const uint64_t usual_ns = FIRST_PAUSE_MS * TSI_MILLISECOND << doublings;
    const uint64_t scattered = tsi_clock_ns() * UINT64_C(0x9E3779B97F4A7C15);
    return tsi_number_larger_u64(usual_ns, tsi_number_smaller_u64(asked_ns, batch->timeout_ns)) +
           scattered % (usual_ns / 2);
}

static const char *
advice_for(struct batch *batch, tess_status status)
{
    const struct tsi_bucket_server *server = &batch->route.server;
    if (status != TESS_EACCESS || server->endpoint == NULL || server->key != NULL) {
        return "";
    }
    const char *why = server->trouble != NULL
                          ? tsi_arena_printf(&batch->route.arena,
                                             "; the request was not signed: %s", server->trouble)
                          : NULL;
    return why != NULL ? why
           : server->region != NULL
               ? "; the request was not signed (keys come from AWS_ACCESS_KEY_ID and "
                 "AWS_SECRET_ACCESS_KEY, or from a profile such as AWS_PROFILE)"
               : "; the request was not signed (only public buckets of gs:// are supported)";
}

// Ends the request, or leaves it to be started again.
static tess_status
judge(struct batch *batch, struct tsi_request *request, const char *trouble)
{
    const struct tsi_answer *answer = &request->answer;
    struct tsi_error verdict;
    const tess_status status = tsi_answer_end(&request->answer, trouble, &verdict);
    if (status == TESS_OK ||
        (answer->get == NULL && request->content.data == NULL && answer->code == NOT_FOUND)) {
        if (batch->route.objects->dates != NULL) {
            tsi_request_note_dates(request, batch->route.objects->dates);
        }
        request->is_done = true;
        batch->open_count--;
        return TESS_OK;
    }
    const tess_status moved = answer->has_new_plan
                                  ? TESS_RUNNING
                                  : tsi_request_redirect(request, &batch->route, &verdict);
    if (moved != TESS_OK) {
        return moved == TESS_RUNNING
                   ? TESS_OK
                   : tsi_error_set(batch->error, moved, "%s: %s", request->key, verdict.text);
    }
    if (request->tag != NULL &&
        (answer->code == PRECONDITION_FAILED || answer->code == NOT_IMPLEMENTED)) {
        return tsi_error_set(batch->error, TESS_RUNNING, "%s: %s", request->key, verdict.text);
    }
    if (status != TESS_RUNNING) {
        return tsi_error_set(batch->error, status, "%s%s%s%s", request->key,
                             request->key[0] != '\0' ? ": " : "", verdict.text,
                             advice_for(batch, status));
    }
    if (++request->failures >= batch->attempts) {
        return tsi_error_set(batch->error, TESS_EIO, "%s: %s (attempt %d)", request->key,
                             verdict.text, request->failures);
    }
    request->since_ns = tsi_clock_ns() + pause_ns(batch, request);
    tsi_request_rewind(request);
    return TESS_OK;
}

static tess_status
finish(struct batch *batch, struct tsi_request *request, const char *trouble)
{
    tsi_request_read_head(request);
    const tess_status status = judge(batch, request, trouble);
    stop(batch, request);
    return status;
}

// Starts a request whose time has come, and ends one that has stalled.
static tess_status
attend(struct batch *batch, struct tsi_request *request)
{
    const uint64_t now = tsi_clock_ns();
    if (request->easy == NULL) {
        const bool is_due =
            !request->is_done && now >= request->since_ns && tsi_curl_admit(batch->pool);
        return is_due ? start(batch, request) : TESS_OK;
    }
    curl_off_t moved_bytes = 0;
    tsi_curl.curl_easy_getinfo(request->easy, CURLINFO_SIZE_UPLOAD_T, &moved_bytes);
    moved_bytes += (curl_off_t)request->answer.seen_bytes;
    if (moved_bytes >= request->moved_bytes + PROGRESS_BYTES) {
        request->moved_bytes = moved_bytes;
        request->since_ns = now;
    }
    const bool has_stalled = now - request->since_ns > batch->timeout_ns;
    return has_stalled ? finish(batch, request, "the server has stalled") : TESS_OK;
}

// What another attempt would not change is told at once.
static tess_status
take_result(struct batch *batch, struct tsi_request *request, CURLcode result)
{
    if (result == CURLE_PEER_FAILED_VERIFICATION || result == CURLE_SSL_CACERT_BADFILE) {
        return tsi_error_set(batch->error, TESS_EACCESS,
                             "%s: %s (CURL_CA_BUNDLE names the certificates to trust)",
                             request->key, request->trouble);
    }
    if (result == CURLE_BAD_CONTENT_ENCODING) {
        tsi_request_read_head(request);
        tsi_answer_fail_decoding(&request->answer);
    }
    const char *trouble =
        request->trouble[0] != '\0' ? request->trouble : tsi_curl.curl_easy_strerror(result);
    return finish(batch, request, result == CURLE_OK ? NULL : trouble);
}

static _Thread_local struct {
    tsi_transfer_watcher *watch;
    void *user;
    uint64_t start_ns;
    uint64_t next_ns;
} watcher;

void
tsi_transfer_watch(tsi_transfer_watcher *watch, void *user)
{
    watcher.watch = watch;
    watcher.user = user;
    watcher.start_ns = tsi_clock_ns();
    watcher.next_ns = watcher.start_ns + WATCH_NS;
}

static bool
is_interrupted(void)
{
    const uint64_t now = tsi_clock_ns();
    if (watcher.watch == NULL || now < watcher.next_ns) {
        return false;
    }
    watcher.next_ns = now + WATCH_NS;
    const tess_progress progress = {.tasks_total = 1, .elapsed_ns = now - watcher.start_ns};
    return watcher.watch(watcher.user, &progress) == 0;
}

static bool
ends_by_cancellation(struct batch *batch, const struct tsi_request *first)
{
    const tess_task *task = batch->route.objects->task;
    if (task != NULL ? !task->is_cancelled(task) : !is_interrupted()) {
        return false;
    }
    const uint64_t now = tsi_clock_ns();
    batch->cancelled_ns = batch->cancelled_ns != 0 ? batch->cancelled_ns : now;
    const bool is_uploading = first->content.data != NULL && first->easy != NULL;
    return !is_uploading || now - batch->cancelled_ns > GRACE_NS;
}

static tess_status
turn(struct batch *batch)
{
    CURLM *multi = batch->pool->multi;
    int count = 0;
    if (tsi_curl.curl_multi_poll(multi, NULL, 0, TURN_MS, NULL) != CURLM_OK ||
        tsi_curl.curl_multi_perform(multi, &count) != CURLM_OK) {
        return tsi_error_set(batch->error, TESS_EIO, "libcurl cannot go on");
    }
    tess_status status = TESS_OK;
    for (const CURLMsg *message;
         status == TESS_OK && (message = tsi_curl.curl_multi_info_read(multi, &count)) != NULL;) {
        const CURLcode result = message->data.result;
        void *request = NULL;
        tsi_curl.curl_easy_getinfo(message->easy_handle, CURLINFO_PRIVATE, &request);
        status = take_result(batch, request, result);
    }
    return status;
}

static tess_status
run_batch(struct batch *batch, struct tsi_request *requests, int count)
{
    tess_status status = TESS_OK;
    batch->pool = tsi_curl_take();
    if (batch->pool == NULL) {
        return tsi_error_set(batch->error, TESS_ENOMEM, "no memory to ask for %s", requests[0].key);
    }
    while (status == TESS_OK && batch->open_count > 0) {
        if (ends_by_cancellation(batch, requests)) {
            status = tsi_error_set(batch->error, TESS_ECANCELLED, "cancelled");
        }
        for (int i = 0; i < count && status == TESS_OK; i++) {
            status = attend(batch, &requests[i]);
        }
        status = status == TESS_OK ? turn(batch) : status;
    }
    for (int i = 0; i < count; i++) {
        stop(batch, &requests[i]);
    }
    tsi_curl_give(batch->pool);
    return status;
}

tess_status
tsi_transfer_run(const struct tsi_objects *objects, struct tsi_request *requests, int count,
                 struct tsi_error *error)
{
    const struct tsi_location *location = objects->location;
    tess_status status = tsi_curl_load(error);
    if (status != TESS_OK || count <= 0) {
        return status;
    }
    struct batch batch = {
        .route = {.objects = objects},
        .attempts = location->attempts > 0 ? location->attempts : ATTEMPTS,
        .timeout_ns = (uint64_t)(location->timeout_ms > 0 ? location->timeout_ms : TIMEOUT_MS) *
                      TSI_MILLISECOND,
        .open_count = count,
        .error = error,
    };
    tsi_gate_pause();
    status = tsi_request_resolve(&batch.route, error);
    status = status == TESS_OK ? run_batch(&batch, requests, count) : status;
    tsi_arena_fini(&batch.route.arena);
    tsi_gate_resume();
    return status;
}
