// SPDX-License-Identifier: Apache-2.0
//
// Which failures of a request are tried again, and when. No sockets, no clock.

#ifndef TSI_STORAGE_BACKEND_RETRY_H
#define TSI_STORAGE_BACKEND_RETRY_H

#include <stddef.h>
#include <stdint.h>

enum tsi_retry_kind {
    TSI_RETRY_TRANSIENT,
    TSI_RETRY_THROTTLED,
    TSI_RETRY_UNREACHABLE, // no connection was made
    TSI_RETRY_PERMANENT,
};

// The kind of a response with an HTTP status and the `length` letters of S3's error code.
enum tsi_retry_kind tsi_retry_classify(int status, const char *code, size_t length);

struct tsi_retry_policy {
    int attempts; // 0: as many as fit into the time that the kind of failure is given
    uint64_t timeout_ns;
    bool is_in_task;    // which the scheduler runs again
    bool timeout_grows; // it is only a default, which a slow server may exceed
};

// The failures of one request. It begins as all zero.
struct tsi_retry {
    int failures;
    int stalls;                              // those in which a connected server did not answer
    uint64_t waited_ns[TSI_RETRY_PERMANENT]; // for each kind, since each is given its own time
};

struct tsi_retry_failure {
    enum tsi_retry_kind kind;
    uint64_t stalled_ns; // that the attempt has waited in vain
    uint64_t asked_ns;   // the pause that the server asks for
    uint64_t random;
};

// How long the next attempt may make no progress.
uint64_t tsi_retry_timeout_ns(const struct tsi_retry_policy *policy, const struct tsi_retry *retry);

// Counts a failure. Returns false if the request is given up, and otherwise sets `*pause_ns`.
bool tsi_retry_next(const struct tsi_retry_policy *policy, struct tsi_retry *retry,
                    struct tsi_retry_failure failure, uint64_t *pause_ns);

#endif
