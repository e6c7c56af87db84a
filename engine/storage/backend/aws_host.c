// SPDX-License-Identifier: Apache-2.0
//
// A configured endpoint is used as it is. Otherwise the host follows from the region and from the
// variant that the settings ask for. tests/python/array/io/servers/isolated_endpoints.py compares
// the result with botocore's, for every partition that botocore knows.

#include "engine/storage/backend/aws_host.h"

#include <string.h>

#include "engine/storage/backend/url.h"

#define ACCELERATED "https://s3-accelerate" // which serves no bucket in the path
#define LABEL_BYTES_MAX 63
#define SMALL_LABEL "abcdefghijklmnopqrstuvwxyz0123456789-"
#define LABEL "ABCDEFGHIJKLMNOPQRSTUVWXYZ" SMALL_LABEL

struct partition {
    const char *start; // of the names of its regions
    const char *domain;
    bool has_fips;
    bool has_dualstack;
};

static bool
starts_with(const char *text, const char *start)
{
    return strncmp(text, start, strlen(start)) == 0;
}

static struct partition
partition_of(const char *region)
{
    static const struct partition partitions[] = {
        {.start = "cn-", .domain = "amazonaws.com.cn", .has_dualstack = true},
        {.start = "eusc-", .domain = "amazonaws.eu", .has_fips = true, .has_dualstack = true},
        {.start = "us-iso-", .domain = "c2s.ic.gov", .has_fips = true, .has_dualstack = true},
        {.start = "us-isob-", .domain = "sc2s.sgov.gov", .has_fips = true, .has_dualstack = true},
        {.start = "eu-isoe-", .domain = "cloud.adc-e.uk", .has_fips = true},
        {.start = "us-isof-", .domain = "csp.hci.ic.gov", .has_fips = true},
        {.start = "", .domain = "amazonaws.com", .has_fips = true, .has_dualstack = true}};
    const struct partition *partition = partitions;
    while (!starts_with(region, partition->start)) {
        partition++;
    }
    return *partition;
}

// An ARN, a directory bucket, or the alias of an access point on Outposts.
static bool
is_special(const char *bucket)
{
    static const char *const ends[] = {"--x-s3", "--xa-s3", "--op-s3"};
    const size_t length = strcspn(bucket, "/");
    bool is = starts_with(bucket, "arn:");
    for (size_t i = 0; i < sizeof ends / sizeof ends[0]; i++) {
        is |= length > strlen(ends[i]) && starts_with(bucket + length - strlen(ends[i]), ends[i]);
    }
    return is;
}

// A certificate does not cover names with further dots.
static bool
fits_host_name(const char *bucket, bool is_secure)
{
    const size_t length = strcspn(bucket, "/");
    return length >= 3 && length <= LABEL_BYTES_MAX && bucket[0] != '-' &&
           bucket[length - 1] != '-' &&
           strspn(bucket, is_secure ? SMALL_LABEL : "." SMALL_LABEL) == length;
}

// Why Amazon has no endpoint for the bucket, or NULL.
static const char *
find_obstacle(struct tsi_aws_variant variant, const char *bucket, const char *region)
{
    if (is_special(bucket)) {
        return "ARNs, directory buckets and Outposts need Python and the package s3fs";
    }
    if (region[0] == '\0' || region[strspn(region, LABEL)] != '\0') {
        return "the name of a region has only letters, digits and hyphens";
    }
    if (variant.is_fips && !partition_of(region).has_fips) {
        return "use_fips_endpoint is not available there";
    }
    if (variant.is_dualstack && !partition_of(region).has_dualstack) {
        return "use_dualstack_endpoint is not available there";
    }
    if (variant.is_accelerated && (variant.is_fips || starts_with(region, "cn-"))) {
        return "use_accelerate_endpoint is not available with FIPS or in China";
    }
    return variant.is_accelerated && !fits_host_name(bucket, true)
               ? "use_accelerate_endpoint needs a bucket whose name can be part of a host name"
               : NULL;
}

// NULL when memory is out.
static const char *
amazon_endpoint(struct tsi_arena *arena, struct tsi_aws_variant variant, const char *region)
{
    const char *stack = variant.is_dualstack ? ".dualstack" : "";
    const char *domain = partition_of(region).domain;
    if (variant.is_accelerated) {
        return tsi_arena_printf(arena, ACCELERATED "%s.%s", stack, domain);
    }
    if (variant.is_global && !variant.is_fips && !variant.is_dualstack &&
        strcmp(region, TSI_AWS_DEFAULT_REGION) == 0) {
        return "https://s3.amazonaws.com";
    }
    return tsi_arena_printf(arena, "https://s3%s%s.%s.%s", variant.is_fips ? "-fips" : "", stack,
                            region, domain);
}

// As in the AWS SDKs, the bucket stays in the path if the host is an IP address, or if its name
// would not make a valid host name.
static void
move_bucket_to_host(struct tsi_arena *arena, const char *bucket, struct tsi_aws_host *host)
{
    const char *endpoint = host->endpoint;
    const char *name = tsi_url_is(endpoint) ? endpoint + strcspn(endpoint, "/") + 2 : endpoint;
    host->is_virtual = name[0] != '[' && strspn(name, "0123456789.") < strcspn(name, ":/") &&
                       fits_host_name(bucket, starts_with(endpoint, "https:"));
    if (host->is_virtual) {
        host->endpoint = tsi_arena_printf(arena, "%.*s%.*s.%s", (int)(name - endpoint), endpoint,
                                          (int)strcspn(bucket, "/"), bucket, name);
    }
}

tess_status
tsi_aws_host_find(struct tsi_arena *arena, const struct tsi_aws_settings *settings,
                  const char *bucket, const char *region, struct tsi_aws_host *host,
                  struct tsi_error *error)
{
    *host = (struct tsi_aws_host){.endpoint = settings->s3.endpoint};
    if (host->endpoint == NULL) {
        const char *obstacle = find_obstacle(settings->variant, bucket, region);
        if (obstacle != NULL) {
            return tsi_error_set(error, TESS_EINVAL,
                                 "there is no endpoint for this bucket in the region '%.64s': %s",
                                 region, obstacle);
        }
        host->endpoint = amazon_endpoint(arena, settings->variant, region);
    }
    if (host->endpoint != NULL &&
        (settings->is_virtual || starts_with(host->endpoint, ACCELERATED "."))) {
        move_bucket_to_host(arena, bucket, host);
    }
    return host->endpoint != NULL
               ? TESS_OK
               : tsi_error_set(error, TESS_ENOMEM, "no memory for the endpoint of S3");
}
