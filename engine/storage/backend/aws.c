// SPDX-License-Identifier: Apache-2.0
//
// The files are read anew each time, so keys that another program has renewed are used at once.
// Keys that come from a service or a program are left to credentials.h. Unlike botocore, this
// file reads AWS_REGION, as the other AWS SDKs do, and takes an empty value for a missing one.

#include "engine/storage/backend/aws.h"

#include <errno.h>
#include <limits.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/stat.h>

#include "engine/base/log.h"
#include "engine/base/saturate.h"
#include "engine/storage/backend/digest.h"
#include "engine/storage/backend/ini.h"

#define FILE_BYTES_MAX ((off_t)16 << 20)

struct profile {
    tsi_environment environment;
    const char *name;
    const char *section; // in the config file
    struct tsi_ini credentials;
    struct tsi_ini config;
};

static const char *
either(const char *first, const char *second)
{
    if (first != NULL && first[0] != '\0') {
        return first;
    }
    return second != NULL && second[0] != '\0' ? second : NULL;
}

static const char *
variable_of(const struct profile *profile, const char *name)
{
    return tsi_environment_get(profile->environment, name);
}

static bool
is_word(const char *text, const char *word)
{
    return text != NULL && strcasecmp(text, word) == 0;
}

static tess_status
no_memory(struct tsi_error *error)
{
    return tsi_error_set(error, TESS_ENOMEM, "no memory for the settings of S3");
}

// A file that does not exist is an empty one.
static tess_status
load(struct tsi_arena *arena, const struct profile *profile, const char *path, struct tsi_ini *ini,
     struct tsi_error *error)
{
    struct stat info;
    if (strncmp(path, "~/", 2) == 0) {
        const char *home = either(variable_of(profile, "HOME"), NULL);
        path = home != NULL ? tsi_arena_printf(arena, "%s%s", home, path + 1) : "";
    }
    if (path == NULL || stat(path, &info) != 0 || !S_ISREG(info.st_mode)) {
        return path != NULL ? TESS_OK : no_memory(error);
    }
    if (info.st_size > FILE_BYTES_MAX) {
        return tsi_error_set(error, TESS_EFORMAT, "%s is too large for a file of settings", path);
    }
    FILE *file = fopen(path, "re");
    if (file == NULL) {
        return tsi_error_set(error, TESS_EACCESS, "cannot read %s: %s", path, strerror(errno));
    }
    char *text = tsi_arena_alloc(arena, (size_t)info.st_size + 1);
    if (text != NULL) {
        text[fread(text, 1, (size_t)info.st_size, file)] = '\0';
    }
    (void)fclose(file);
    const tess_status status = text != NULL ? tsi_ini_parse(ini, text, error) : no_memory(error);
    if (status != TESS_OK) {
        tsi_error_prefix(error, "%s", path);
    }
    return status;
}

// The config file may have both [default] and [profile default]. The later one counts.
static const char *
find_default_section(const struct tsi_ini *config)
{
    for (size_t i = config->entries.count; i > 0; i--) {
        const char *section = config->entries.items[i - 1].section;
        if (strcmp(section, "default") == 0 || strcmp(section, "profile default") == 0) {
            return section;
        }
    }
    return "default";
}

// `name` is NULL if no profile was named; then the default one need not exist.
static tess_status
open_profile(struct tsi_arena *arena, const char *name, struct profile *profile,
             struct tsi_error *error)
{
    const char *credentials =
        either(variable_of(profile, "AWS_SHARED_CREDENTIALS_FILE"), "~/.aws/credentials");
    const char *config = either(variable_of(profile, "AWS_CONFIG_FILE"), "~/.aws/config");
    profile->name = name != NULL ? name : "default";
    profile->section = tsi_arena_printf(arena, "profile %s", profile->name);
    if (profile->section == NULL) {
        return no_memory(error);
    }
    tess_status status = load(arena, profile, credentials, &profile->credentials, error);
    status = status == TESS_OK ? load(arena, profile, config, &profile->config, error) : status;
    if (status != TESS_OK) {
        return status;
    }
    if (strcmp(profile->name, "default") == 0) {
        profile->section = find_default_section(&profile->config);
    } else if (tsi_ini_find(&profile->config, profile->section, "", "") == NULL &&
               tsi_ini_find(&profile->credentials, profile->name, "", "") == NULL) {
        return tsi_error_set(error, TESS_EACCESS, "there is no AWS profile '%s' in %s or %s",
                             profile->name, credentials, config);
    }
    return TESS_OK;
}

static const char *
setting_of(const struct profile *profile, const char *name)
{
    return either(tsi_ini_find(&profile->credentials, profile->name, "", name),
                  tsi_ini_find(&profile->config, profile->section, "", name));
}

// A setting under `s3`. That of the credentials file replaces that of the config file as a whole.
static const char *
s3_setting_of(const struct profile *profile, const char *name)
{
    return either(tsi_ini_find(&profile->credentials, profile->name, "", "s3") != NULL
                      ? tsi_ini_find(&profile->credentials, profile->name, "s3", name)
                      : tsi_ini_find(&profile->config, profile->section, "s3", name),
                  NULL);
}

static bool
is_enabled(const struct profile *profile, const char *variable, const char *name)
{
    return is_word(either(variable_of(profile, variable), setting_of(profile, name)), "true");
}

// False if the section has no key.
static bool
take_keys(const struct tsi_ini *ini, const char *section, tess_s3_options *s3)
{
    s3->access_key = either(tsi_ini_find(ini, section, "", "aws_access_key_id"), NULL);
    s3->secret_key = either(tsi_ini_find(ini, section, "", "aws_secret_access_key"), NULL);
    s3->session_token = either(tsi_ini_find(ini, section, "", "aws_security_token"),
                               tsi_ini_find(ini, section, "", "aws_session_token"));
    return s3->access_key != NULL;
}

// The setting by which the profile gets its keys from elsewhere, or NULL. The command line prefers
// all of these to keys in the config file, and some to those in the credentials file.
static const char *
find_provider(const struct profile *profile, bool has_credentials)
{
    static const struct {
        const char *setting;
        bool overrides_credentials;
    } providers[] = {{"role_arn", true},           {"sso_account_id", true},
                     {"sso_role_name", true},      {"sso_session", false},
                     {"sso_start_url", false},     {"login_session", false},
                     {"credential_process", false}};
    for (size_t i = 0; i < sizeof providers / sizeof providers[0]; i++) {
        if ((providers[i].overrides_credentials || !has_credentials) &&
            setting_of(profile, providers[i].setting) != NULL) {
            return providers[i].setting;
        }
    }
    return NULL;
}

static const char *
name_if_set(const struct profile *profile, const char *variable)
{
    return either(variable_of(profile, variable), NULL) != NULL ? variable : NULL;
}

// A web identity in the environment precedes the keys in files, and a container's follows them.
static const char *
find_platform(const struct profile *profile, const struct tsi_aws_settings *settings)
{
    const char *container = either(name_if_set(profile, "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"),
                                   name_if_set(profile, "AWS_CONTAINER_CREDENTIALS_FULL_URI"));
    return either(settings->profile == NULL ? name_if_set(profile, "AWS_WEB_IDENTITY_TOKEN_FILE")
                                            : NULL,
                  settings->s3.access_key == NULL ? container : NULL);
}

static tess_status
find_keys(const struct profile *profile, struct tsi_aws_settings *settings, struct tsi_error *error)
{
    tess_s3_options *s3 = &settings->s3;
    const bool has_credentials = take_keys(&profile->credentials, profile->name, s3);
    settings->source = find_provider(profile, has_credentials);
    if (settings->source != NULL) {
        s3->access_key = NULL;
        return TESS_OK;
    }
    if ((has_credentials || take_keys(&profile->config, profile->section, s3)) &&
        s3->secret_key == NULL) {
        return tsi_error_set(error, TESS_EACCESS,
                             "the AWS profile '%s' has no aws_secret_access_key", profile->name);
    }
    settings->source = find_platform(profile, settings);
    return TESS_OK;
}

// Keys in the environment override its profile, but not a profile that the call names.
static tess_status
complete(const struct profile *profile, struct tsi_aws_settings *settings, bool needs_keys,
         struct tsi_error *error)
{
    tess_s3_options *s3 = &settings->s3;
    settings->certificates =
        either(variable_of(profile, "AWS_CA_BUNDLE"), setting_of(profile, "ca_bundle"));
    if (!needs_keys || s3->access_key != NULL) {
        return TESS_OK;
    }
    s3->access_key = either(variable_of(profile, "AWS_ACCESS_KEY_ID"), NULL);
    s3->secret_key = either(variable_of(profile, "AWS_SECRET_ACCESS_KEY"), NULL);
    s3->session_token = either(variable_of(profile, "AWS_SECURITY_TOKEN"),
                               variable_of(profile, "AWS_SESSION_TOKEN"));
    if (settings->profile != NULL || s3->access_key == NULL) {
        return find_keys(profile, settings, error);
    }
    return s3->secret_key != NULL
               ? TESS_OK
               : tsi_error_set(error, TESS_EACCESS,
                               "AWS_ACCESS_KEY_ID is set, but AWS_SECRET_ACCESS_KEY is not");
}

static tess_status
refuse_setting(const char *names, const char *value, const char *wanted, struct tsi_error *error)
{
    return tsi_error_set(error, TESS_EINVAL, "%s in the AWS profile is '%.100s', but must be %s",
                         names, value, wanted);
}

// To the command line "8MB" and "8MiB" are the same.
static tess_status
read_size(const struct profile *profile, const char *name, uint64_t *bytes, struct tsi_error *error)
{
    static const char *const units[] = {"", "", "KB", "KiB", "MB", "MiB", "GB", "GiB", "TB", "TiB"};
    const char *text = s3_setting_of(profile, name);
    if (text == NULL) {
        return TESS_OK;
    }
    char *unit = NULL;
    const long long count = strtoll(text, &unit, 10);
    for (size_t i = 0; i < sizeof units / sizeof units[0] && count > 0; i++) {
        if (strcasecmp(unit + strspn(unit, " "), units[i]) == 0) {
            *bytes = tsi_saturate_multiply((uint64_t)count, UINT64_C(1) << i / 2 * 10);
            return TESS_OK;
        }
    }
    return refuse_setting(name, text, "a size such as 64MB", error);
}

// Another version is not refused, because most servers that accept it also accept version 4.
static tess_status
read_signing(const struct profile *profile, struct tsi_aws_transfer *transfer,
             struct tsi_error *error)
{
    static atomic_bool has_warned;
    const char *version = s3_setting_of(profile, "signature_version");
    if (version != NULL && !is_word(version, "s3v4") && !is_word(version, "v4") &&
        !atomic_exchange(&has_warned, true)) {
        tsi_log(TSI_LOG_WARNING, "unsupported signature_version",
                "the profile asks for \"%s\", but requests are signed with s3v4", version);
    }
    char hash[TSI_DIGEST_HEX_MAX];
    transfer->signs_content = is_word(s3_setting_of(profile, "payload_signing_enabled"), "true");
    if (transfer->signs_content && !tsi_digest_hex(TSI_DIGEST_SHA256, (struct tsi_span){0}, hash)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "payload_signing_enabled needs a libcurl that uses OpenSSL");
    }
    return TESS_OK;
}

static tess_status
read_transfer(const struct profile *profile, struct tsi_aws_transfer *transfer,
              struct tsi_error *error)
{
    const char *attempts =
        either(variable_of(profile, "AWS_MAX_ATTEMPTS"), setting_of(profile, "max_attempts"));
    const char *mode =
        either(variable_of(profile, "AWS_RETRY_MODE"), setting_of(profile, "retry_mode"));
    const char *validation = either(variable_of(profile, "AWS_RESPONSE_CHECKSUM_VALIDATION"),
                                    setting_of(profile, "response_checksum_validation"));
    char *end = NULL;
    const long count = attempts != NULL ? strtol(attempts, &end, 10) : 0;
    if (attempts != NULL && (count < 1 || count > INT_MAX || end[strspn(end, " ")] != '\0')) {
        return refuse_setting("AWS_MAX_ATTEMPTS or max_attempts", attempts, "a positive integer",
                              error);
    }
    transfer->attempts = (int)count;
    transfer->is_adaptive = is_word(mode, "adaptive");
    if (mode != NULL && !transfer->is_adaptive && !is_word(mode, "standard") &&
        !is_word(mode, "legacy")) {
        return refuse_setting("AWS_RETRY_MODE or retry_mode", mode, "legacy, standard or adaptive",
                              error);
    }
    transfer->skips_validation = is_word(validation, "when_required");
    if (validation != NULL && !transfer->skips_validation &&
        !is_word(validation, "when_supported")) {
        return refuse_setting("AWS_RESPONSE_CHECKSUM_VALIDATION or response_checksum_validation",
                              validation, "when_supported or when_required", error);
    }
    tess_status status =
        read_size(profile, "multipart_threshold", &transfer->threshold_bytes, error);
    status = status == TESS_OK ? read_signing(profile, transfer, error) : status;
    return status == TESS_OK
               ? read_size(profile, "multipart_chunksize", &transfer->part_bytes, error)
               : status;
}

static tess_status
read_endpoint(const struct profile *profile, tess_s3_options *s3, struct tsi_error *error)
{
    const char *resolved = variable_of(profile, TSI_AWS_RESOLVED_ENDPOINT);
    if (resolved != NULL) {
        s3->endpoint = either(s3->endpoint, resolved);
        return TESS_OK;
    }
    if (is_enabled(profile, "AWS_IGNORE_CONFIGURED_ENDPOINT_URLS",
                   "ignore_configured_endpoint_urls")) {
        return TESS_OK;
    }
    s3->endpoint = either(s3->endpoint, either(variable_of(profile, "AWS_ENDPOINT_URL_S3"),
                                               variable_of(profile, "AWS_ENDPOINT_URL")));
    const char *services = setting_of(profile, "services");
    if (s3->endpoint == NULL && services != NULL) {
        char section[256];
        snprintf(section, sizeof section, "services %s", services);
        if (tsi_ini_find(&profile->config, section, "", "") == NULL) {
            return refuse_setting("services", services, "the name of a [services] section", error);
        }
        s3->endpoint = tsi_ini_find(&profile->config, section, "s3", "endpoint_url");
    }
    s3->endpoint = either(s3->endpoint, setting_of(profile, "endpoint_url"));
    return TESS_OK;
}

// Names such as "fips-us-gov-west-1" and "aws-global" stand for a region and a variant.
static tess_status
read_region(struct tsi_arena *arena, const struct profile *profile,
            struct tsi_aws_settings *settings, struct tsi_error *error)
{
    const char *name =
        either(either(settings->s3.region, variable_of(profile, "AWS_REGION")),
               either(variable_of(profile, "AWS_DEFAULT_REGION"), setting_of(profile, "region")));
    settings->s3.region = name;
    if (name == NULL) {
        return TESS_OK;
    }
    const char *fips = either(strstr(name, "fips-"), strstr(name, "-fips"));
    if (fips != NULL) {
        settings->variant.is_fips = true;
        settings->s3.region =
            tsi_arena_printf(arena, "%.*s%s", (int)(fips - name), name, fips + strlen("fips-"));
    } else if (strcmp(name, "aws-global") == 0) {
        settings->variant.is_global = true;
        settings->s3.region = TSI_AWS_DEFAULT_REGION;
    }
    return settings->s3.region != NULL ? TESS_OK : no_memory(error);
}

static tess_status
read_variant(const struct profile *profile, struct tsi_aws_variant *variant,
             struct tsi_error *error)
{
    const char *east = either(variable_of(profile, "AWS_S3_US_EAST_1_REGIONAL_ENDPOINT"),
                              either(setting_of(profile, "s3_us_east_1_regional_endpoint"),
                                     s3_setting_of(profile, "us_east_1_regional_endpoint")));
    *variant = (struct tsi_aws_variant){
        .is_fips = is_enabled(profile, "AWS_USE_FIPS_ENDPOINT", "use_fips_endpoint"),
        .is_dualstack = is_word(s3_setting_of(profile, "use_dualstack_endpoint"), "true") ||
                        is_enabled(profile, "AWS_USE_DUALSTACK_ENDPOINT", "use_dualstack_endpoint"),
        .is_accelerated = is_word(s3_setting_of(profile, "use_accelerate_endpoint"), "true"),
        .is_global = is_word(east, "legacy")};
    return east == NULL || variant->is_global || is_word(east, "regional")
               ? TESS_OK
               : refuse_setting("AWS_S3_US_EAST_1_REGIONAL_ENDPOINT or us_east_1_regional_endpoint",
                                east, "legacy or regional", error);
}

// The variants have botocore's default style, since not all of them serve buckets in the path.
static tess_status
read_addressing(const struct profile *profile, struct tsi_aws_settings *settings,
                struct tsi_error *error)
{
    const struct tsi_aws_variant variant = settings->variant;
    const bool is_plain = !variant.is_fips && !variant.is_dualstack && !variant.is_global;
    const char *style =
        either(s3_setting_of(profile, "addressing_style"), is_plain ? "path" : "auto");
    if (!is_word(style, "virtual") && !is_word(style, "path") && !is_word(style, "auto")) {
        return refuse_setting("addressing_style", style, "auto, path or virtual", error);
    }
    settings->is_virtual =
        is_word(style, "virtual") || (settings->s3.endpoint == NULL && is_word(style, "auto"));
    return TESS_OK;
}

static tess_status
read_server(struct tsi_arena *arena, const struct profile *profile,
            struct tsi_aws_settings *settings, struct tsi_error *error)
{
    tess_status status = read_endpoint(profile, &settings->s3, error);
    status = status == TESS_OK ? read_variant(profile, &settings->variant, error) : status;
    status = status == TESS_OK ? read_region(arena, profile, settings, error) : status;
    return status == TESS_OK ? read_addressing(profile, settings, error) : status;
}

// A profile that the call has not named must not keep it from reading a public bucket, or from
// using the keys in the environment. Its failure is told only if the server then refuses.
static tess_status
defer(struct tsi_arena *arena, struct tsi_aws_settings *settings, tess_status status,
      const struct tsi_error *cause, struct tsi_error *error)
{
    if (status == TESS_OK) {
        return TESS_OK;
    }
    if (settings->profile != NULL || status == TESS_ENOMEM) {
        return tsi_error_set(error, status, "%s", cause->text);
    }
    settings->trouble = tsi_arena_strdup(arena, cause->text);
    return settings->trouble != NULL ? TESS_OK : no_memory(error);
}

tess_status
tsi_aws_complete(struct tsi_arena *arena, struct tsi_aws_settings *settings, bool needs_keys,
                 struct tsi_error *error)
{
    struct profile profile = {.environment = settings->environment};
    const char *name =
        either(settings->profile, either(variable_of(&profile, "AWS_DEFAULT_PROFILE"),
                                         variable_of(&profile, "AWS_PROFILE")));
    struct tsi_error cause;
    const tess_status opened = open_profile(arena, name, &profile, &cause);
    tess_status status = defer(arena, settings, opened, &cause, error);
    const struct profile none = {.environment = settings->environment, .name = "", .section = ""};
    const struct profile *usable = opened == TESS_OK ? &profile : &none;
    status = status == TESS_OK ? read_transfer(usable, &settings->transfer, error) : status;
    if (status == TESS_OK) {
        const tess_status completed = complete(usable, settings, needs_keys, &cause);
        settings->s3.access_key = completed == TESS_OK ? settings->s3.access_key : NULL;
        status = defer(arena, settings, completed, &cause, error);
    }
    status = status == TESS_OK ? read_server(arena, usable, settings, error) : status;
    tsi_vec_fini(&profile.credentials.entries);
    tsi_vec_fini(&profile.config.entries);
    return status;
}
