// SPDX-License-Identifier: Apache-2.0
//
// The policy of retries, without a clock: time is the sum of the pauses.

#include "engine/storage/backend/retry.h"

#include <criterion/criterion.h>
#include <string.h>

#include "engine/base/checksum.h"
#include "engine/base/clock.h"

static const struct tsi_retry_policy usual = {.timeout_ns = 30 * TSI_SECOND};

// Fails until the request is given up.
static struct tsi_retry
fail_for_ever(const struct tsi_retry_policy *policy, enum tsi_retry_kind kind, uint64_t seed)
{
    struct tsi_retry retry = {0};
    struct tsi_retry_failure failure = {.kind = kind, .random = seed};
    uint64_t bound_ns = kind == TSI_RETRY_THROTTLED ? TSI_SECOND : 50 * TSI_MILLISECOND;
    uint64_t pause_ns = 0;
    do {
        failure.random = tsi_checksum(&failure.random, sizeof failure.random);
        cr_assert(pause_ns <= bound_ns + 1 && pause_ns <= 20 * TSI_SECOND + 1);
        bound_ns *= retry.failures > 0 && bound_ns < 20 * TSI_SECOND ? 2 : 1;
    } while (tsi_retry_next(policy, &retry, failure, &pause_ns));
    return retry;
}

static uint64_t
survived_ns(const struct tsi_retry_policy *policy, enum tsi_retry_kind kind, uint64_t seed)
{
    return fail_for_ever(policy, kind, seed).waited_ns[kind];
}

Test(retry, classifies_by_status_and_by_code)
{
    static const struct {
        const char *code;
        int status;
        enum tsi_retry_kind kind;
    } rows[] = {
        {"", 503, TSI_RETRY_THROTTLED},
        {"", 429, TSI_RETRY_THROTTLED},
        {"SlowDown", 200, TSI_RETRY_THROTTLED},
        {"ThrottlingException", 400, TSI_RETRY_THROTTLED},
        {"", 500, TSI_RETRY_TRANSIENT},
        {"", 502, TSI_RETRY_TRANSIENT},
        {"", 504, TSI_RETRY_TRANSIENT},
        {"RequestTimeout", 400, TSI_RETRY_TRANSIENT},
        {"BadDigest", 400, TSI_RETRY_TRANSIENT},
        {"InternalError", 200, TSI_RETRY_TRANSIENT},
        {"Slow", 400, TSI_RETRY_PERMANENT},
        {"InvalidPart", 200, TSI_RETRY_PERMANENT},
        {"AccessDenied", 403, TSI_RETRY_PERMANENT},
        {"NotImplemented", 501, TSI_RETRY_PERMANENT},
    };
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        cr_assert_eq(tsi_retry_classify(rows[i].status, rows[i].code, strlen(rows[i].code)),
                     rows[i].kind, "%d %s", rows[i].status, rows[i].code);
    }
}

Test(retry, the_time_that_a_request_survives_does_not_depend_on_chance)
{
    const struct tsi_retry_policy in_task = {.timeout_ns = usual.timeout_ns, .is_in_task = true};
    for (uint64_t seed = 0; seed < 1000; seed++) {
        cr_assert_eq(survived_ns(&usual, TSI_RETRY_THROTTLED, seed), 60 * TSI_SECOND);
        cr_assert_eq(survived_ns(&in_task, TSI_RETRY_THROTTLED, seed), 30 * TSI_SECOND);
        cr_assert_eq(survived_ns(&usual, TSI_RETRY_TRANSIENT, seed), 15 * TSI_SECOND);
        cr_assert_eq(survived_ns(&usual, TSI_RETRY_UNREACHABLE, seed), 7500 * TSI_MILLISECOND);
    }
}

Test(retry, the_default_timeout_grows_for_a_slow_server)
{
    const struct tsi_retry_policy policy = {.timeout_ns = 30 * TSI_SECOND, .timeout_grows = true};
    const uint64_t seconds[] = {30, 90, 270};
    struct tsi_retry retry = {0};
    uint64_t pause_ns = 0;
    for (int i = 0; i < 3; i++) {
        const struct tsi_retry_failure stall = {.stalled_ns = seconds[i] * TSI_SECOND};
        cr_assert_eq(tsi_retry_timeout_ns(&policy, &retry), stall.stalled_ns);
        cr_assert_eq(tsi_retry_timeout_ns(&usual, &retry), usual.timeout_ns);
        cr_assert_eq(tsi_retry_next(&policy, &retry, stall, &pause_ns), i < 2);
    }
}

Test(retry, a_number_of_attempts_is_exact)
{
    for (int attempts = 1; attempts < 100; attempts++) {
        const struct tsi_retry_policy policy = {.attempts = attempts,
                                                .timeout_ns = usual.timeout_ns};
        cr_assert_eq(fail_for_ever(&policy, TSI_RETRY_THROTTLED, 1).failures, attempts);
        cr_assert_eq(fail_for_ever(&policy, TSI_RETRY_PERMANENT, 1).failures, 1);
    }
}

Test(retry, the_pause_that_a_server_asks_for_is_kept_up_to_the_timeout)
{
    struct tsi_retry retry = {0};
    uint64_t pause_ns = 0;
    cr_assert(tsi_retry_next(&usual, &retry, (struct tsi_retry_failure){.asked_ns = 3 * TSI_SECOND},
                             &pause_ns));
    cr_assert_eq(pause_ns, 3 * TSI_SECOND);
    cr_assert(tsi_retry_next(&usual, &retry, (struct tsi_retry_failure){.asked_ns = UINT64_MAX},
                             &pause_ns));
    cr_assert_eq(pause_ns, usual.timeout_ns);
}

Test(retry, a_server_that_stalls_gets_five_attempts)
{
    struct tsi_retry retry = {0};
    const struct tsi_retry_failure stall = {.stalled_ns = usual.timeout_ns};
    for (uint64_t pause_ns = 0; tsi_retry_next(&usual, &retry, stall, &pause_ns);) {
    }
    cr_assert_eq(retry.failures, 5);
}

Test(retry, long_throttling_leaves_time_for_another_kind_of_failure)
{
    struct tsi_retry retry = fail_for_ever(&usual, TSI_RETRY_THROTTLED, 1);
    const struct tsi_retry_failure failure = {.kind = TSI_RETRY_TRANSIENT};
    uint64_t pause_ns = 0;
    cr_assert(tsi_retry_next(&usual, &retry, failure, &pause_ns));
}
