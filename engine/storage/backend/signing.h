// SPDX-License-Identifier: Apache-2.0
//
// Which requests are signed with a provider's credentials, and what follows when they are refused.

#ifndef TSI_STORAGE_BACKEND_SIGNING_H
#define TSI_STORAGE_BACKEND_SIGNING_H

#include "engine/storage/backend/request.h"

// Gives a resolved route the provider's credentials. Fails as tsi_credentials_get(), and with
// TESS_EACCESS if the call names a profile whose keys cannot be had.
tess_status tsi_signing_begin(struct tsi_route *route, struct tsi_error *error);

// Whether the request is signed if there are credentials.
bool tsi_signing_applies(const struct tsi_request *request, const struct tsi_route *route);

// Called with the verdict on each answer. Returns TESS_RUNNING if the request was refused and the
// route has newer credentials now, and otherwise TESS_OK. Fails as tsi_credentials_get().
tess_status tsi_signing_renew(struct tsi_request *request, struct tsi_route *route,
                              tess_status verdict, struct tsi_error *error);

// What to append to the message about a refusal; never NULL.
const char *tsi_signing_advice(const struct tsi_request *request, struct tsi_route *route);

#endif
