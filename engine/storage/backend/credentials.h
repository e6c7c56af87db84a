// SPDX-License-Identifier: Apache-2.0
//
// The credentials that this process has from cloud providers, and when they are renewed.

#ifndef TSI_STORAGE_BACKEND_CREDENTIALS_H
#define TSI_STORAGE_BACKEND_CREDENTIALS_H

#include "engine/storage/backend/provider.h"

// What a server has said about the credentials of a request, or about their absence.
enum tsi_credentials_refusal {
    TSI_CREDENTIALS_NOT_REFUSED,
    TSI_CREDENTIALS_DENIED,  // they lack the right
    TSI_CREDENTIALS_INVALID, // they have expired or were revoked
};

struct tsi_credentials_need {
    struct tsi_provider_question question;
    const char *endpoint; // that was configured, or NULL
    const char *source;   // the setting that names a source of credentials, or NULL
    enum tsi_credentials_refusal refusal;
    uint64_t refused_version;
};

struct tsi_credentials {
    struct tsi_provider_keys keys;
    const char *trouble; // why the last attempt to get keys has failed, or NULL
    uint64_t version;    // counts those attempts
};

bool tsi_credentials_can_sign(const struct tsi_credentials *credentials);

// Whether the call has named their source, so that it must not go on without them.
bool tsi_credentials_are_required(const struct tsi_credentials_need *need);

// Copies the current credentials into `arena`, after asking the provider if that is due. It is no
// failure if there are none. Fails with TESS_ECANCELLED or TESS_ENOMEM.
tess_status tsi_credentials_get(const struct tsi_credentials_need *need, struct tsi_arena *arena,
                                struct tsi_credentials *credentials, struct tsi_error *error);

#endif
