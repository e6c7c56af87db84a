// SPDX-License-Identifier: Apache-2.0
//
// Asks the library of a cloud provider for credentials, in a process of its own.

#ifndef TSI_STORAGE_BACKEND_PROVIDER_H
#define TSI_STORAGE_BACKEND_PROVIDER_H

#include <stdint.h>

#include "engine/base/arena.h"
#include "engine/base/error.h"
#include "engine/storage/backend/environment.h"

// How often a wait for credentials checks for cancellation.
#define TSI_PROVIDER_TURN_MS 20

struct tsi_provider_question {
    const char *service; // "s3" or "gs"
    const char *profile; // of AWS, or the file of a Google service account; may be NULL
    tsi_environment environment;
    bool (*is_cancelled)(void *user);
    void *user;
};

// Any of them may be NULL. Google has no key and no secret.
struct tsi_provider_keys {
    const char *key;
    const char *secret;
    const char *token;
    const char *project; // of Google, to which quota and billing are attributed
};

// The keys are in `arena`. Fails with TESS_EACCESS and a reason that contains no secret, with
// TESS_ECANCELLED, or with TESS_ENOMEM.
tess_status tsi_provider_ask(const struct tsi_provider_question *question, struct tsi_arena *arena,
                             struct tsi_provider_keys *keys, uint64_t *lifetime_ns,
                             struct tsi_error *error);

#endif
