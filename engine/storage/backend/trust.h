// SPDX-License-Identifier: Apache-2.0
//
// The certificates that a request trusts.

#ifndef TSI_STORAGE_BACKEND_TRUST_H
#define TSI_STORAGE_BACKEND_TRUST_H

#include "engine/storage/backend/bucket.h"
#include "engine/storage/backend/curl.h"

// Tells libcurl where they are. False when memory is out.
bool tsi_trust_set(CURL *easy, const struct tsi_bucket_server *server);

#endif
