// SPDX-License-Identifier: Apache-2.0
//
// The settings of S3 in the environment and in the shared credentials and config files.

#ifndef TSI_STORAGE_BACKEND_AWS_H
#define TSI_STORAGE_BACKEND_AWS_H

#include <stdint.h>

#include "engine/base/arena.h"
#include "engine/base/error.h"
#include "engine/storage/backend/environment.h"
#include "tessera/store.h"

#define TSI_AWS_DEFAULT_REGION "us-east-1"

// The variable for an endpoint that has been resolved already. If it is empty, that is Amazon's.
#define TSI_AWS_RESOLVED_ENDPOINT "_TESSERA_S3_ENDPOINT"

// Which of Amazon's endpoints is meant, unless another one is configured.
struct tsi_aws_variant {
    bool is_fips;
    bool is_dualstack; // it has IPv6 too
    bool is_accelerated;
    bool is_global; // in the default region, it is the one without a region in its name
};

// How requests are repeated, checked and split. A setting that is not given is zero.
struct tsi_aws_transfer {
    int attempts;
    bool is_adaptive;      // throttling of one request holds back the others
    bool skips_validation; // checksums of downloads are neither requested nor compared
    bool signs_content;
    uint64_t threshold_bytes; // of a multipart upload
    uint64_t part_bytes;
};

// A setting that is not given is NULL.
struct tsi_aws_settings {
    tsi_environment environment; // it is always given
    tess_s3_options s3;
    const char *profile;
    const char *certificates; // a file
    const char *trouble;      // why the profile of the environment could not be used
    const char *source;       // the setting or variable by which botocore gets the keys
    bool is_virtual;          // the name of a bucket goes into that of the host
    struct tsi_aws_variant variant;
    struct tsi_aws_transfer transfer;
};

// Fills in what `settings` leaves open, with the precedence of botocore. Keys are
// looked for only if `needs_keys`. New texts are in `arena`. If `settings` names a profile, it
// fails with TESS_EFORMAT for a malformed file, and with TESS_EACCESS if the profile does not exist
// or lacks its secret key. Otherwise these set `trouble`. Fails with TESS_EINVAL for an invalid
// setting of transfers or endpoints.
tess_status tsi_aws_complete(struct tsi_arena *arena, struct tsi_aws_settings *settings,
                             bool needs_keys, struct tsi_error *error);

#endif
