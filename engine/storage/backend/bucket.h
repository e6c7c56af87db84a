// SPDX-License-Identifier: Apache-2.0
//
// What s3:// and gs:// mean to this process.
//
// A program names a bucket and nothing else. The server behind it and the keys that sign come from
// the process that asks, so no client can have a worker's signature sent to a server of its own.
// Only the client that has started a worker shares its options with it, through vault.h.

#ifndef TSI_STORAGE_BACKEND_BUCKET_H
#define TSI_STORAGE_BACKEND_BUCKET_H

#include "engine/storage/backend/aws.h"
#include "engine/storage/backend/credentials.h"
#include "engine/storage/backend/url.h"
#include "tessera/store.h"

// With the final zero.
#define TSI_BUCKET_REGION_MAX 40

bool tsi_bucket_is_s3(const char *url);

// Whether tess_s3_configure() was given this very address, so that what is above it may be
// elsewhere.
bool tsi_bucket_is_configured(const char *url);

// The settings that a call gives. Any of them may be NULL.
struct tsi_bucket_options {
    const tess_s3_options *s3;
    const char *profile;
    const char *environment; // a text of environment.h
};

// Stands for the settings with which a store was opened, and holds no secret. All zero: there are
// none.
struct tsi_bucket_choice {
    uint64_t id;       // random; only the process that has opened the store knows it
    uint64_t endpoint; // a checksum of the endpoint that the call has named, or 0
};

// Keeps a copy of the options and of the environment for the life of the process, unless `url` is a
// path. Fails with TESS_EINVAL if there are options of S3 and `url` is not of s3, or of gs with
// only a profile, and for one key without the other; and as tsi_aws_complete().
tess_status tsi_bucket_choose(const char *url, struct tsi_bucket_options options,
                              struct tsi_bucket_choice *choice, struct tsi_error *error);

// Whether the choice stands for more than an environment.
bool tsi_bucket_has_options(struct tsi_bucket_choice choice);

// How the objects at an address are requested.
struct tsi_bucket_server {
    tsi_environment environment;
    const char *base;     // of http or https
    const char *endpoint; // NULL unless the address is that of a bucket
    bool is_virtual;      // the endpoint contains the name of the bucket
    const char *region;   // NULL unless it is of S3
    struct tsi_credentials credentials;
    struct tsi_credentials_need need; // its service is NULL if no provider is to be asked
    const char *certificates;         // a file, or NULL
    uint64_t mark;                    // identifies the bucket
    struct tsi_aws_transfer transfer;
};

// Texts are in `arena`. Fails as tsi_aws_complete() and tsi_aws_host_find(), with TESS_EINVAL for
// an invalid universe domain of Google, and with TESS_EACCESS if another process has chosen an
// endpoint that is not the one of this process.
tess_status tsi_bucket_resolve(struct tsi_arena *arena, const char *url,
                               struct tsi_bucket_choice choice, bool is_anonymous,
                               struct tsi_bucket_server *server, struct tsi_error *error);

// Remembers the region that the server has named for the bucket, for later resolutions.
void tsi_bucket_set_region(const struct tsi_bucket_server *server, const char *region);

#endif
