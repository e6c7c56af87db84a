// SPDX-License-Identifier: Apache-2.0
//
// The certificates that a request trusts.

#ifndef TSI_STORAGE_BACKEND_TRUST_H
#define TSI_STORAGE_BACKEND_TRUST_H

#include "engine/storage/backend/bucket.h"
#include "engine/storage/backend/curl.h"

// Tells libcurl where they are. False when memory is out.
bool tsi_trust_set(CURL *easy, const struct tsi_bucket_server *server, bool *omits_directory);

// Call this if a connection that omitted the directory of certificates was not trusted. Later
// connections of the process use the directory too.
void tsi_trust_add_directory(void);

#endif
