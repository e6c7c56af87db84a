// SPDX-License-Identifier: Apache-2.0
//
// AWS Signature Version 4, for S3.
//
// libcurl can sign requests too, but its versions differ in how they rewrite a query first. With
// 8.14, servers reject some tokens that continue a listing.

#ifndef TSI_STORAGE_BACKEND_SIGV4_H
#define TSI_STORAGE_BACKEND_SIGV4_H

#include "engine/storage/backend/request.h"

struct tsi_sigv4_request {
    const char *method;
    const char *url;          // escaped, and with a sorted query
    const char *content_hash; // as in the header x-amz-content-sha256
    const char *region;
    const struct tsi_provider_keys *keys;
};

// Signs a request with all of its `headers`, whose names must be in lower case, and adds the
// headers of the signature. Returns false if memory runs out or OpenSSL is missing.
bool tsi_sigv4_sign(struct tsi_arena *arena, const struct tsi_sigv4_request *request,
                    struct curl_slist **headers);

#endif
