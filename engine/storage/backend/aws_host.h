// SPDX-License-Identifier: Apache-2.0
//
// The endpoint at which a bucket of S3 is requested.

#ifndef TSI_STORAGE_BACKEND_AWS_HOST_H
#define TSI_STORAGE_BACKEND_AWS_HOST_H

#include "engine/storage/backend/aws.h"

struct tsi_aws_host {
    const char *endpoint;
    bool is_virtual; // it contains the name of the bucket
};

// `bucket` ends at its first slash, and `region` is the one that it is in. A new text is in
// `arena`. Fails with TESS_EINVAL if Amazon has no such endpoint, or if the bucket is of a kind
// that needs another protocol; and with TESS_ENOMEM.
tess_status tsi_aws_host_find(struct tsi_arena *arena, const struct tsi_aws_settings *settings,
                              const char *bucket, const char *region, struct tsi_aws_host *host,
                              struct tsi_error *error);

#endif
