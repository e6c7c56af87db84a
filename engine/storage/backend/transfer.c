// SPDX-License-Identifier: Apache-2.0
//
// The requests of one call run side by side on the calling thread, which holds no core meanwhile.
// Each starts when traffic.h lets it, and is tried again as retry.h decides. Connections are kept
// between calls.

#include "engine/storage/backend/transfer.h"

#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"
#include "engine/base/gate.h"
#include "engine/base/number.h"
#include "engine/storage/backend/signing.h"
#include "engine/storage/backend/trust.h"

#define TIMEOUT_MS 30000
// The timeout of a request without a connection, unless the user has set one.
#define CONNECT_TIMEOUT_NS (5 * TSI_SECOND)
// After a turn that took longer, this process was suspended, and the server is not to blame.
#define SUSPENSION_NS TSI_SECOND
#define THROTTLED_BUCKETS_MAX 64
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
    struct tsi_traffic_call call;
    bool is_held_back; // by the server's window, in this turn
    struct tsi_retry_policy policy;
    uint64_t connect_timeout_ns;
    int open_count;
    bool is_cleanup;
    uint64_t start_ns;
    uint64_t turn_ns;      // when the last turn began
    uint64_t cancelled_ns; // when the cancellation was first seen
    struct tsi_error *error;
};

// Why an attempt did not end well.
struct trouble {
    const char *text; // NULL: it did
    bool is_unreachable;
    uint64_t stalled_ns;
};

// In the adaptive retry mode, no request of this process for a bucket starts before this time.
static _Atomic uint64_t *
quiet_until_ns(const struct batch *batch)
{
    static _Atomic uint64_t times[THROTTLED_BUCKETS_MAX];
    return &times[(batch->route.server.mark >> 1) % THROTTLED_BUCKETS_MAX];
}

static void
release(struct batch *batch)
{
    tsi_curl_release(batch->pool);
    tsi_traffic_give(&batch->call);
}

static tess_status
start(struct batch *batch, struct tsi_request *request)
{
    request->moved_bytes = 0;
    request->waited_ns = 0;
    request->since_ns = tsi_clock_ns();
    request->easy = tsi_curl.curl_easy_init();
    if (request->easy == NULL) {
        release(batch);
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
        release(batch);
    }
}

static void
end_silence(struct tsi_request *request, uint64_t now)
{
    request->waited_ns = tsi_number_larger_u64(request->waited_ns, now - request->since_ns);
    request->since_ns = now;
}

// Lets the request wait for its next attempt; false if it gets none.
static bool
postpone(struct batch *batch, struct tsi_request *request, struct trouble trouble)
{
    const uint64_t seed[] = {tsi_clock_ns(), (uintptr_t)request};
    const struct tsi_retry_failure failure = {.kind = trouble.is_unreachable ? TSI_RETRY_UNREACHABLE
                                                                             : request->answer.kind,
                                              .stalled_ns = trouble.stalled_ns,
                                              .asked_ns = tsi_request_asked_pause_ns(request),
                                              .random = tsi_checksum(seed, sizeof seed)};
    uint64_t pause_ns = 0;
    if (failure.kind == TSI_RETRY_THROTTLED || trouble.text != NULL) {
        tsi_traffic_note_overload(&batch->call, &request->slot);
    }
    if (!tsi_retry_next(&batch->policy, &request->retry, failure, &pause_ns)) {
        tsi_traffic_note_defeat(&batch->call);
        return false;
    }
    // A stalled request has waited long enough, and would lose its place in a pause.
    request->since_ns = seed[0] + (trouble.stalled_ns > 0 ? 0 : pause_ns);
    if (batch->route.server.transfer.is_adaptive && failure.kind == TSI_RETRY_THROTTLED &&
        *quiet_until_ns(batch) < request->since_ns) {
        *quiet_until_ns(batch) = request->since_ns;
    }
    tsi_request_rewind(request);
    return true;
}

// Returns TESS_RUNNING if the answer shows that the request is to be sent in another way, which
// does not count as an attempt, and TESS_OK if `verdict` stands.
static tess_status
adapt(struct tsi_route *route, struct tsi_request *request, tess_status verdict,
      struct tsi_error *error)
{
    tess_status status = TESS_OK;
    if (verdict != TESS_OK) {
        status = request->answer.has_new_plan ? TESS_RUNNING
                                              : tsi_request_redirect(request, route, error);
    }
    status = status == TESS_OK ? tsi_signing_renew(request, route, verdict, error) : status;
    return status == TESS_OK && tsi_request_drop_checksum(request, route, verdict) ? TESS_RUNNING
                                                                                   : status;
}

// Ends the request, or leaves it to be started again.
static tess_status
judge(struct batch *batch, struct tsi_request *request, struct trouble trouble)
{
    const struct tsi_answer *answer = &request->answer;
    struct tsi_error verdict;
    const size_t limit = answer->get != NULL ? answer->get->bytes : 0;
    tess_status status = tsi_answer_end(&request->answer, trouble.text, &verdict);
    if (status == TESS_OK && answer->get != NULL &&
        tsi_request_is_corrupt(request, &batch->route)) {
        answer->get->bytes = limit;
        status = tsi_error_set(&verdict, TESS_RUNNING, "it does not match the server's checksum");
    }
    const tess_status adapted = adapt(&batch->route, request, status, &verdict);
    if (adapted != TESS_OK) {
        return adapted == TESS_RUNNING
                   ? TESS_OK
                   : tsi_error_set(batch->error, adapted, "%s: %s", request->key, verdict.text);
    }
    if (status == TESS_OK ||
        (answer->get == NULL && request->content.data == NULL && answer->code == NOT_FOUND)) {
        if (batch->route.objects->dates != NULL) {
            tsi_request_note_dates(request, batch->route.objects->dates);
        }
        end_silence(request, tsi_clock_ns());
        tsi_traffic_note_reply(&batch->call, &request->slot, request->waited_ns,
                               answer->code == NOT_FOUND);
        request->is_done = true;
        batch->open_count--;
        return TESS_OK;
    }
    // S3 answers If-Match for an object that is gone as it would answer a read.
    if (request->tag != NULL &&
        (answer->code == PRECONDITION_FAILED || answer->code == NOT_IMPLEMENTED ||
         strcmp(answer->cause, "NoSuchKey") == 0)) {
        return tsi_error_set(batch->error, TESS_RUNNING, "%s: %s", request->key, verdict.text);
    }
    if (status != TESS_RUNNING) {
        return tsi_error_set(
            batch->error, status, "%s%s%s%s", request->key, request->key[0] != '\0' ? ": " : "",
            verdict.text, status == TESS_EACCESS ? tsi_signing_advice(request, &batch->route) : "");
    }
    return postpone(batch, request, trouble)
               ? TESS_OK
               : tsi_error_set(batch->error, TESS_EIO, "%s: %s (attempt %d)", request->key,
                               verdict.text, request->retry.failures);
}

static tess_status
finish(struct batch *batch, struct tsi_request *request, struct trouble trouble)
{
    tsi_request_read_head(request);
    const tess_status status = judge(batch, request, trouble);
    stop(batch, request);
    return status;
}

static bool
is_due(const struct batch *batch, const struct tsi_request *request, uint64_t now)
{
    const bool is_held = batch->route.server.transfer.is_adaptive && !request->is_cleanup &&
                         now < *quiet_until_ns(batch);
    return !request->is_done && now >= request->since_ns && !is_held && batch->cancelled_ns == 0;
}

static tess_status
start_if_admitted(struct batch *batch, struct tsi_request *request)
{
    if (batch->is_held_back || !is_due(batch, request, tsi_clock_ns()) ||
        !tsi_curl_has_room(batch->pool)) {
        return TESS_OK;
    }
    switch (tsi_traffic_take(&batch->call, &request->slot)) {
    case TSI_TRAFFIC_GO:
        tsi_curl_admit(batch->pool);
        return start(batch, request);
    case TSI_TRAFFIC_WAIT:
        batch->is_held_back = true;
        return TESS_OK;
    case TSI_TRAFFIC_ABANDONED:
        break;
    }
    return tsi_error_set(batch->error, TESS_EIO,
                         "%s: the server has stalled or failed for all earlier requests",
                         request->key);
}

static curl_off_t
info_of(const struct tsi_request *request, CURLINFO what)
{
    curl_off_t value = 0;
    tsi_curl.curl_easy_getinfo(request->easy, what, &value);
    return value;
}

// A request that waits while the server serves others has not stalled.
static bool
has_stalled(const struct batch *batch, const struct tsi_request *request, uint64_t limit_ns,
            uint64_t now)
{
    const uint64_t served_ns = tsi_traffic_served_ns(&batch->call, &request->slot);
    return now > tsi_number_larger_u64(request->since_ns, served_ns) + limit_ns;
}

static tess_status
watch_connecting(struct batch *batch, struct tsi_request *request, uint64_t now)
{
    const bool is_knocking = info_of(request, CURLINFO_NAMELOOKUP_TIME_T) > 0 &&
                             info_of(request, CURLINFO_CONNECT_TIME_T) == 0;
    // Nothing was sent, so this does not count as an attempt.
    if (is_knocking && !request->was_turned_away &&
        tsi_traffic_is_turned_away(&batch->call, &request->slot, now)) {
        request->was_turned_away = true;
        tsi_traffic_note_overload(&batch->call, &request->slot);
        stop(batch, request);
        return TESS_OK;
    }
    // Each attempt to connect gets more time, in case the network is only slow.
    const uint64_t limit_ns = tsi_number_smaller_u64(
        batch->policy.timeout_ns,
        batch->connect_timeout_ns + (uint64_t)request->retry.failures * TSI_SECOND);
    const struct trouble stall = {"the attempt to connect has stalled", true, limit_ns};
    return has_stalled(batch, request, limit_ns, now) ? finish(batch, request, stall) : TESS_OK;
}

// Ends an attempt that has stalled.
static tess_status
watch_progress(struct batch *batch, struct tsi_request *request, uint64_t suspended_ns)
{
    const uint64_t now = tsi_clock_ns();
    const curl_off_t moved_bytes =
        info_of(request, CURLINFO_SIZE_UPLOAD_T) + (curl_off_t)request->answer.seen_bytes;
    // The blanks that S3 sends while it completes an upload are few.
    const curl_off_t least_bytes = request->answer.result != NULL ? 1 : PROGRESS_BYTES;
    request->since_ns = tsi_number_smaller_u64(request->since_ns + suspended_ns, now);
    if (moved_bytes >= request->moved_bytes + least_bytes) {
        request->moved_bytes = moved_bytes;
        end_silence(request, now);
        // The system takes the start of an upload even if the server does not.
        if (request->answer.seen_bytes > 0) {
            tsi_traffic_note_progress(&batch->call, now);
        }
    }
    if (info_of(request, CURLINFO_PRETRANSFER_TIME_T) == 0) {
        return watch_connecting(batch, request, now);
    }
    const struct trouble stall = {"the server has stalled", false,
                                  tsi_retry_timeout_ns(&batch->policy, &request->retry)};
    return has_stalled(batch, request, stall.stalled_ns, now) ? finish(batch, request, stall)
                                                              : TESS_OK;
}

// Earlier requests go first, so that one that keeps failing soon ends the call.
static tess_status
attend(struct batch *batch, struct tsi_request *requests, int count, uint64_t suspended_ns)
{
    tess_status status = TESS_OK;
    batch->is_held_back = false;
    for (struct tsi_request *one = requests; one < requests + count && status == TESS_OK; one++) {
        status = one->easy != NULL ? watch_progress(batch, one, suspended_ns) : TESS_OK;
        status = status == TESS_OK && one->easy == NULL ? start_if_admitted(batch, one) : status;
    }
    if (!batch->is_held_back) {
        tsi_traffic_stop_waiting(&batch->call);
    }
    return status;
}

// What another attempt would not change is told at once.
static tess_status
take_result(struct batch *batch, struct tsi_request *request, CURLcode result)
{
    if (result == CURLE_PEER_FAILED_VERIFICATION || result == CURLE_SSL_CACERT_BADFILE) {
        if (request->omits_directory) {
            tsi_trust_add_directory();
            stop(batch, request);
            return TESS_OK;
        }
        return tsi_error_set(batch->error, TESS_EACCESS,
                             "%s: %s (CURL_CA_BUNDLE names the certificates to trust)",
                             request->key, request->trouble);
    }
    if (result == CURLE_BAD_CONTENT_ENCODING) {
        tsi_request_read_head(request);
        tsi_answer_fail_decoding(&request->answer);
    }
    const char *text =
        request->trouble[0] != '\0' ? request->trouble : tsi_curl.curl_easy_strerror(result);
    if (result == CURLE_URL_MALFORMAT || result == CURLE_UNSUPPORTED_PROTOCOL) {
        return tsi_error_set(batch->error, TESS_EIO, "%s: %s", request->key, text);
    }
    const bool is_unreachable =
        result == CURLE_COULDNT_RESOLVE_HOST || result == CURLE_COULDNT_RESOLVE_PROXY ||
        result == CURLE_COULDNT_CONNECT || result == CURLE_SSL_CONNECT_ERROR;
    return finish(batch, request,
                  (struct trouble){result == CURLE_OK ? NULL : text, is_unreachable, 0});
}

static thread_local struct {
    tsi_transfer_watcher *watch;
    void *user;
    uint64_t delay_ns;
    bool has_cancelled;
    uint64_t start_ns;
    uint64_t next_ns;
} watcher;

void
tsi_transfer_watch(tsi_transfer_watcher *watch, void *user, uint64_t delay_ns)
{
    watcher.delay_ns = delay_ns;
    watcher.has_cancelled = false;
    watcher.watch = watch;
    watcher.user = user;
    watcher.start_ns = tsi_clock_ns();
    watcher.next_ns = watcher.start_ns + WATCH_NS;
}

// Once the watcher has cancelled, so are the later requests of the same call.
static bool
is_interrupted(const struct batch *batch)
{
    const uint64_t now = tsi_clock_ns();
    if (watcher.watch == NULL || now - batch->start_ns < watcher.delay_ns) {
        return false;
    }
    if (!watcher.has_cancelled && now >= watcher.next_ns) {
        const tess_progress progress = {.tasks_total = 1, .elapsed_ns = now - watcher.start_ns};
        watcher.next_ns = now + WATCH_NS;
        watcher.has_cancelled = watcher.watch(watcher.user, &progress) == 0;
    }
    return watcher.has_cancelled;
}

static bool
is_cancelled(void *user)
{
    const struct batch *batch = user;
    const tess_task *task = batch->route.objects->task;
    return !batch->is_cleanup && (task != NULL ? task->is_cancelled(task) : is_interrupted(batch));
}

static bool
ends_by_cancellation(struct batch *batch, const struct tsi_request *requests, int count)
{
    if (!is_cancelled(batch)) {
        return false;
    }
    const uint64_t now = tsi_clock_ns();
    bool is_uploading = false;
    for (int i = 0; i < count; i++) {
        is_uploading |= requests[i].content.data != NULL && requests[i].easy != NULL;
    }
    batch->cancelled_ns = batch->cancelled_ns != 0 ? batch->cancelled_ns : now;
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
    batch->call = (struct tsi_traffic_call){.multi = batch->pool->multi,
                                            .limit = batch->route.objects->location->requests_max,
                                            .timeout_ns = batch->policy.timeout_ns};
    tsi_traffic_enter(&batch->call, batch->route.server.base);
    while (status == TESS_OK && batch->open_count > 0) {
        const uint64_t turn_ns = tsi_clock_ns() - batch->turn_ns;
        batch->turn_ns += turn_ns;
        if (ends_by_cancellation(batch, requests, count)) {
            status = tsi_error_set(batch->error, TESS_ECANCELLED, "cancelled");
        }
        const uint64_t suspended_ns = turn_ns > SUSPENSION_NS ? turn_ns : 0;
        status = status == TESS_OK ? attend(batch, requests, count, suspended_ns) : status;
        status = status == TESS_OK ? turn(batch) : status;
    }
    for (int i = 0; i < count; i++) {
        stop(batch, &requests[i]);
    }
    tsi_traffic_leave(&batch->call);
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
    for (int i = 0; i < count; i++) {
        // A server may keep the headers of a copy, or of the start of an upload, for the object.
        const bool is_start = requests[i].answer.result != NULL && requests[i].content.bytes == 0;
        if (requests[i].content.data != NULL && !is_start &&
            !tsi_digest_text(TSI_DIGEST_MD5, requests[i].content, requests[i].md5)) {
            return tsi_error_unsupported(error, TESS_EINVAL,
                                         "an upload needs the library libssl.so.3, with MD5");
        }
    }
    const uint64_t given_ns = (uint64_t)location->timeout_ms * TSI_MILLISECOND;
    struct batch batch = {
        .route = {.objects = objects, .is_cancelled = is_cancelled, .user = &batch},
        .policy = {.timeout_ns = given_ns > 0 ? given_ns : TIMEOUT_MS * TSI_MILLISECOND,
                   .is_in_task = objects->task != NULL,
                   .timeout_grows = given_ns == 0},
        .connect_timeout_ns = given_ns > 0 ? given_ns : CONNECT_TIMEOUT_NS,
        .open_count = count,
        .is_cleanup = requests[0].is_cleanup,
        .error = error,
    };
    batch.start_ns = batch.turn_ns = tsi_clock_ns();
    tsi_gate_pause();
    status = tsi_request_resolve(&batch.route, error);
    batch.policy.attempts =
        location->attempts > 0 ? location->attempts : batch.route.server.transfer.attempts;
    status = status == TESS_OK ? run_batch(&batch, requests, count) : status;
    tsi_arena_fini(&batch.route.arena);
    tsi_gate_resume();
    return status;
}
