// SPDX-License-Identifier: Apache-2.0
//
// The kinds of failures and the pauses are those of the standard retry mode of the AWS SDKs:
// exponential backoff with full jitter. Unless the user sets a number of attempts, a request is
// given up by the sum of its pauses, so that chance does not decide which outage it survives.

#include "engine/storage/backend/retry.h"

#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/number.h"

#define STALLS_MAX 3 // if the timeout grows
#define TIMEOUT_GROWTH 3
#define ATTEMPTS_MIN 5
#define DOUBLINGS_MAX 16
#define PAUSE_MAX_NS (20 * TSI_SECOND)
// A longer timeout does not make a request wait longer between its attempts.
#define TIMEOUT_MAX_NS (30 * TSI_SECOND)

enum {
    REQUEST_TIMEOUT = 408,
    TOO_MANY_REQUESTS = 429,
    SERVER_ERROR = 500,
    NOT_IMPLEMENTED = 501,
    UNAVAILABLE = 503,
    VERSION_NOT_SUPPORTED = 505,
    BANDWIDTH_EXCEEDED = 509,
};

static const struct {
    uint64_t first_pause_ns;
    uint64_t timeout_quarters; // the sum of all pauses
} kinds[] = {
    [TSI_RETRY_TRANSIENT] = {50 * TSI_MILLISECOND, 2},
    [TSI_RETRY_THROTTLED] = {TSI_SECOND, 8},
    [TSI_RETRY_UNREACHABLE] = {50 * TSI_MILLISECOND, 1},
};

static const char throttling_codes[] =
    "SlowDown\0SlowDownRead\0SlowDownWrite\0Throttling\0ThrottlingException\0ThrottledException\0"
    "RequestThrottled\0RequestThrottledException\0TooManyRequests\0TooManyRequestsException\0"
    "ProvisionedThroughputExceededException\0TransactionInProgressException\0"
    "RequestLimitExceeded\0BandwidthLimitExceeded\0LimitExceededException\0"
    "PriorRequestNotComplete\0EC2ThrottledException\0";

static const char transient_codes[] =
    "RequestTimeout\0RequestTimeoutException\0InternalError\0ServiceUnavailable\0"
    "OperationAborted\0ConditionalRequestConflict\0IncompleteBody\0BadDigest\0"
    "XAmzContentSHA256Mismatch\0";

static bool
is_among(const char *code, size_t length, const char *codes)
{
    // NOLINTNEXTLINE(clang-analyzer-core.UndefinedBinaryOperatorResult): it misses the inner NULs
    for (; *codes != '\0'; codes += strlen(codes) + 1) {
        if (strlen(codes) == length && memcmp(codes, code, length) == 0) {
            return true;
        }
    }
    return false;
}

enum tsi_retry_kind
tsi_retry_classify(int status, const char *code, size_t length)
{
    if (status == TOO_MANY_REQUESTS || status == UNAVAILABLE || status == BANDWIDTH_EXCEEDED ||
        is_among(code, length, throttling_codes)) {
        return TSI_RETRY_THROTTLED;
    }
    const bool has_server_failed =
        status >= SERVER_ERROR && status != NOT_IMPLEMENTED && status != VERSION_NOT_SUPPORTED;
    return has_server_failed || status == REQUEST_TIMEOUT || is_among(code, length, transient_codes)
               ? TSI_RETRY_TRANSIENT
               : TSI_RETRY_PERMANENT;
}

uint64_t
tsi_retry_timeout_ns(const struct tsi_retry_policy *policy, const struct tsi_retry *retry)
{
    uint64_t timeout_ns = policy->timeout_ns;
    for (int i = 0; policy->timeout_grows && i < retry->stalls && i + 1 < STALLS_MAX; i++) {
        timeout_ns *= TIMEOUT_GROWTH;
    }
    return timeout_ns;
}

bool
tsi_retry_next(const struct tsi_retry_policy *policy, struct tsi_retry *retry,
               struct tsi_retry_failure failure, uint64_t *pause_ns)
{
    retry->failures++;
    retry->stalls += failure.kind == TSI_RETRY_TRANSIENT && failure.stalled_ns > 0;
    if (failure.kind == TSI_RETRY_PERMANENT ||
        (policy->timeout_grows && policy->attempts == 0 && retry->stalls >= STALLS_MAX)) {
        return false;
    }
    uint64_t *waited_ns = &retry->waited_ns[failure.kind];
    *waited_ns += failure.stalled_ns;
    const uint64_t timeout_ns = tsi_number_smaller_u64(policy->timeout_ns, TIMEOUT_MAX_NS);
    const uint64_t total_ns =
        timeout_ns * kinds[failure.kind].timeout_quarters / (policy->is_in_task ? 8 : 4);
    const uint64_t left_ns = total_ns - tsi_number_smaller_u64(total_ns, *waited_ns);
    const bool is_timed = policy->attempts == 0 && retry->failures >= ATTEMPTS_MIN;
    if (is_timed ? left_ns == 0 : policy->attempts > 0 && retry->failures >= policy->attempts) {
        return false;
    }
    const int doublings = retry->failures <= DOUBLINGS_MAX ? retry->failures - 1 : DOUBLINGS_MAX;
    const uint64_t longest_ns =
        tsi_number_smaller_u64(kinds[failure.kind].first_pause_ns << doublings,
                               tsi_number_smaller_u64(timeout_ns, PAUSE_MAX_NS));
    const uint64_t drawn_ns = 1 + failure.random % (longest_ns + 1);
    *pause_ns =
        tsi_number_larger_u64(is_timed ? tsi_number_smaller_u64(drawn_ns, left_ns) : drawn_ns,
                              tsi_number_smaller_u64(failure.asked_ns, policy->timeout_ns));
    *waited_ns += *pause_ns;
    return true;
}
