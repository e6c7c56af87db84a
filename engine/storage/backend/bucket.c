// SPDX-License-Identifier: Apache-2.0
//
// Settings of S3 come from the options of a call or from tess_s3_configure(), and what these leave
// open from aws.h. A region that the server has named for a bucket overrides them all. Buckets of
// Google Cloud Storage are requested through its XML API.
//
// The environment is that of the time when the store was opened. A worker that does not know the
// choice uses its own.

#include "engine/storage/backend/bucket.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>

#include "engine/base/checksum.h"
#include "engine/base/vec.h"
#include "engine/storage/backend/aws_host.h"
#include "engine/storage/backend/vault.h"
#include "engine/storage/lock.h"

#define S3 "s3://"
#define GOOGLE_UNIVERSE "googleapis.com"
// Buckets whose region is remembered; the oldest is forgotten first.
#define REGIONS_MAX 256
#define TEXT_COUNT 7
// Ids up to this stand for an environment without options.
#define PLAIN_ID_MAX (UINT64_MAX >> 8)
#define UNKNOWN_IDS_MAX 61

struct given {
    struct tsi_aws_settings aws;
    const char *environment;
};

struct setting {
    struct tsi_arena arena;
    const char *prefix; // NULL for the options of a call
    uint64_t id;        // of those
    struct given given;
};

// Under TSI_LOCK_URLS.
static TSI_VEC(struct setting) settings;
static TSI_VEC(struct setting) choices;
static struct {
    uint64_t mark;
    char name[TSI_BUCKET_REGION_MAX];
} regions[REGIONS_MAX];
static size_t next_region;

bool
tsi_bucket_is_s3(const char *url)
{
    return strncmp(url, S3, strlen(S3)) == 0;
}

static tess_status
no_memory(struct tsi_error *error)
{
    return tsi_error_set(error, TESS_ENOMEM, "no memory for the options of S3");
}

bool
tsi_bucket_is_configured(const char *url)
{
    bool is = false;
    tsi_lock_take(TSI_LOCK_URLS);
    for (size_t i = 0; i < settings.count; i++) {
        is |= tsi_url_is_below(url, settings.items[i].prefix) &&
              tsi_url_is_below(settings.items[i].prefix, url);
    }
    tsi_lock_give(TSI_LOCK_URLS);
    return is;
}

struct texts {
    const char **items[TEXT_COUNT];
};

static struct texts
texts_of(struct given *given)
{
    tess_s3_options *s3 = &given->aws.s3;
    return (struct texts){{&s3->endpoint, &s3->region, &s3->access_key, &s3->secret_key,
                           &s3->session_token, &given->aws.profile, &given->environment}};
}

// Moves the texts into `arena`, and makes empty ones NULL. False when memory is out.
static bool
copy_options(struct tsi_arena *arena, struct given *given)
{
    const struct texts texts = texts_of(given);
    bool is_done = true;
    for (size_t i = 0; i < TEXT_COUNT; i++) {
        const char **text = texts.items[i];
        const bool is_given = *text != NULL && **text != '\0';
        *text = is_given ? tsi_arena_strdup(arena, *text) : NULL;
        is_done &= !is_given || *text != NULL;
    }
    return is_done;
}

static uint64_t
mark_of_endpoint(const char *endpoint)
{
    const size_t length = endpoint != NULL ? tsi_url_length(endpoint) : 0;
    return length > 0 ? tsi_checksum(endpoint, length) : 0;
}

static bool
is_same(const char *a, const char *b)
{
    return strcmp(a != NULL ? a : "", b != NULL ? b : "") == 0;
}

static bool
are_same(const struct tsi_aws_settings *a, const struct tsi_aws_settings *b)
{
    return is_same(a->s3.endpoint, b->s3.endpoint) && is_same(a->s3.region, b->s3.region) &&
           is_same(a->s3.access_key, b->s3.access_key) &&
           is_same(a->s3.secret_key, b->s3.secret_key) &&
           is_same(a->s3.session_token, b->s3.session_token) && is_same(a->profile, b->profile);
}

// Keeps a copy of the options of a call. False when memory is out.
static bool
add_choice(struct setting setting)
{
    if (!copy_options(&setting.arena, &setting.given) || !tsi_vec_push(&choices, setting)) {
        tsi_arena_fini(&setting.arena);
        return false;
    }
    return true;
}

// Returns the id of these settings, or 0 after a failure.
static uint64_t
remember(const struct given *given, bool has_options)
{
    for (size_t i = 0; i < choices.count; i++) {
        const struct given *known = &choices.items[i].given;
        if (are_same(&known->aws, &given->aws) && is_same(known->environment, given->environment)) {
            return choices.items[i].id;
        }
    }
    struct setting setting = {.given = *given};
    if (getrandom(&setting.id, sizeof setting.id, 0) != sizeof setting.id) {
        return 0;
    }
    setting.id = has_options ? setting.id | (PLAIN_ID_MAX + 1) : setting.id & PLAIN_ID_MAX;
    if (!add_choice(setting)) {
        return 0;
    }
    const struct texts texts = texts_of(&setting.given);
    tsi_vault_put(setting.id, texts.items, TEXT_COUNT);
    return setting.id;
}

// Adds the endpoint to the environment, since the files of the profile are read again. To name a
// profile is to name its endpoint, which workers must share. Otherwise an invalid setting is
// reported by the first request.
static tess_status
resolve_endpoint(struct tsi_arena *arena, struct given *given, struct tsi_bucket_choice *choice,
                 struct tsi_error *error)
{
    struct tsi_aws_settings found = given->aws;
    const bool has_profile = found.profile != NULL;
    found.environment = tsi_environment_parse(arena, given->environment);
    if (found.environment == NULL) {
        return no_memory(error);
    }
    struct tsi_error cause;
    const tess_status status = tsi_aws_complete(arena, &found, false, &cause);
    if (status != TESS_OK) {
        return has_profile || status == TESS_ENOMEM ? tsi_error_copy(error, &cause) : TESS_OK;
    }
    choice->endpoint = mark_of_endpoint(has_profile ? found.s3.endpoint : given->aws.s3.endpoint);
    given->environment =
        tsi_arena_printf(arena, TSI_AWS_RESOLVED_ENDPOINT "=%s\n%s",
                         found.s3.endpoint != NULL ? found.s3.endpoint : "", given->environment);
    return given->environment != NULL ? TESS_OK : no_memory(error);
}

tess_status
tsi_bucket_choose(const char *url, struct tsi_bucket_options options,
                  struct tsi_bucket_choice *choice, struct tsi_error *error)
{
    struct given given = {
        .aws = {.s3 = options.s3 != NULL ? *options.s3 : (tess_s3_options){0},
                .profile = is_same(options.profile, "") ? NULL : options.profile}};
    const bool has_options = !are_same(&given.aws, &(struct tsi_aws_settings){.profile = NULL});
    const bool is_google =
        tsi_url_in_bucket(url) != NULL && !tsi_bucket_is_s3(url) &&
        are_same(&given.aws, &(struct tsi_aws_settings){.profile = options.profile});
    if (has_options && (!(tsi_bucket_is_s3(url) || is_google) ||
                        (given.aws.s3.access_key == NULL) != (given.aws.s3.secret_key == NULL))) {
        return tsi_error_set(error, TESS_EINVAL,
                             "options of S3 need an s3:// address, and a secret with a key");
    }
    if (!tsi_url_is(url)) {
        return TESS_OK;
    }
    struct tsi_arena arena = {0};
    given.environment = options.environment != NULL
                            ? tsi_arena_printf(&arena, "\n%s", options.environment)
                            : tsi_environment_copy(&arena);
    choice->endpoint = mark_of_endpoint(given.aws.s3.endpoint);
    tess_status status = given.environment == NULL ? no_memory(error)
                         : tsi_bucket_is_s3(url)   ? resolve_endpoint(&arena, &given, choice, error)
                                                   : TESS_OK;
    if (status == TESS_OK) {
        tsi_lock_take(TSI_LOCK_URLS);
        choice->id = remember(&given, has_options);
        tsi_lock_give(TSI_LOCK_URLS);
        status = choice->id != 0 ? TESS_OK : no_memory(error);
    }
    tsi_arena_fini(&arena);
    return status;
}

bool
tsi_bucket_has_options(struct tsi_bucket_choice choice)
{
    return choice.id > PLAIN_ID_MAX;
}

// A worker that a client has started has that client's configuration in these variables. They
// stand in for the options of other clients, and unlike those of AWS affect no other library.
static void
take_variables(struct tsi_bucket_choice choice, struct tsi_aws_settings *given)
{
    const struct tsi_aws_settings own = {.s3 = {.endpoint = getenv("TESSERA_S3_ENDPOINT_URL"),
                                                .region = getenv("TESSERA_S3_REGION_NAME"),
                                                .access_key = getenv("TESSERA_S3_KEY"),
                                                .secret_key = getenv("TESSERA_S3_SECRET"),
                                                .session_token = getenv("TESSERA_S3_TOKEN")},
                                         .profile = getenv("TESSERA_S3_PROFILE")};
    if (is_same(own.s3.endpoint, "") || mark_of_endpoint(own.s3.endpoint) == choice.endpoint) {
        *given = own;
    }
}

// Returns false if neither this process nor the one that started it knows the id. A record is in
// the vault before any job has its id, so a failed search need not be repeated.
static bool
find_choice(struct tsi_arena *arena, uint64_t id, struct given *given)
{
    static uint64_t unknown_ids[UNKNOWN_IDS_MAX];
    for (size_t i = 0; i < choices.count; i++) {
        if (choices.items[i].id == id) {
            *given = choices.items[i].given;
            return true;
        }
    }
    if (id == 0 || unknown_ids[id % UNKNOWN_IDS_MAX] == id) {
        return false;
    }
    const struct texts texts = texts_of(given);
    if (!tsi_vault_get(id, texts.items, TEXT_COUNT, arena)) {
        unknown_ids[id % UNKNOWN_IDS_MAX] = id;
        return false;
    }
    (void)add_choice((struct setting){.id = id, .given = *given});
    return true;
}

// Copies the options of the call, or else those of the longest prefix, and finds the environment.
// False when memory is out.
static bool
find_given(struct tsi_arena *arena, const char *url, struct tsi_bucket_choice choice,
           struct tsi_aws_settings *found)
{
    struct given given = {.environment = NULL};
    struct given chosen = {.environment = NULL};
    size_t longest = 0;
    if (tsi_bucket_has_options(choice) && tsi_bucket_is_s3(url)) {
        take_variables(choice, &given.aws);
    }
    tsi_lock_take(TSI_LOCK_URLS);
    for (size_t i = 0; i < settings.count; i++) {
        const struct setting *setting = &settings.items[i];
        if (tsi_url_is_below(url, setting->prefix) && strlen(setting->prefix) > longest) {
            longest = strlen(setting->prefix);
            given = setting->given;
        }
    }
    if (find_choice(arena, choice.id, &chosen)) {
        given.aws = tsi_bucket_has_options(choice) ? chosen.aws : given.aws;
        given.environment = chosen.environment;
    }
    const bool is_copied = copy_options(arena, &given);
    tsi_lock_give(TSI_LOCK_URLS);
    *found = given.aws;
    found->environment = tsi_environment_parse(arena, given.environment);
    return is_copied && found->environment != NULL;
}

// The place of a bucket's region, or REGIONS_MAX. The lock is held.
static size_t
find_region(uint64_t mark)
{
    size_t at = 0;
    while (at < REGIONS_MAX && regions[at].mark != mark) {
        at++;
    }
    return at;
}

void
tsi_bucket_set_region(const struct tsi_bucket_server *server, const char *region)
{
    tsi_lock_take(TSI_LOCK_URLS);
    size_t at = find_region(server->mark);
    at = at < REGIONS_MAX ? at : next_region++ % REGIONS_MAX;
    regions[at].mark = server->mark;
    snprintf(regions[at].name, sizeof regions[at].name, "%s", region);
    tsi_lock_give(TSI_LOCK_URLS);
}

// NULL when memory is out.
static const char *
region_of(struct tsi_arena *arena, uint64_t mark, const char *configured)
{
    const char *region = configured != NULL ? configured : TSI_AWS_DEFAULT_REGION;
    tsi_lock_take(TSI_LOCK_URLS);
    const size_t at = find_region(mark);
    region = tsi_arena_strdup(arena, at < REGIONS_MAX ? regions[at].name : region);
    tsi_lock_give(TSI_LOCK_URLS);
    return region;
}

static void
take_credentials(const struct tsi_aws_settings *found, struct tsi_bucket_server *server)
{
    const tess_s3_options *s3 = &found->s3;
    const bool has_keys = s3->access_key != NULL && s3->secret_key != NULL;
    if (has_keys) {
        server->credentials.keys = (struct tsi_provider_keys){
            .key = s3->access_key, .secret = s3->secret_key, .token = s3->session_token};
    }
    server->credentials.trouble = has_keys ? NULL : found->trouble;
    if (found->trouble == NULL && (!has_keys || found->source != NULL)) {
        server->need =
            (struct tsi_credentials_need){.question = {.service = "s3",
                                                       .profile = found->profile,
                                                       .environment = found->environment},
                                          .endpoint = s3->endpoint,
                                          .source = found->source};
    }
}

static tess_status
resolve_s3(struct tsi_arena *arena, const char *url, struct tsi_bucket_choice choice,
           struct tsi_aws_settings found, bool is_anonymous, struct tsi_bucket_server *server,
           struct tsi_error *error)
{
    tess_status status = tsi_aws_complete(arena, &found, !is_anonymous, error);
    if (status != TESS_OK) {
        return status;
    }
    const char *bucket = tsi_url_in_bucket(url);
    const uint64_t endpoint = mark_of_endpoint(found.s3.endpoint);
    if (choice.endpoint != 0 && choice.endpoint != endpoint) {
        return tsi_error_set(error, TESS_EACCESS,
                             "the endpoint in the options of the call (storage_options) is not "
                             "this worker's: start the workers with the same AWS_ENDPOINT_URL");
    }
    server->mark = (tsi_checksum(bucket, strcspn(bucket, "/")) ^ endpoint) | 1;
    server->region = region_of(arena, server->mark, found.s3.region);
    if (server->region == NULL) {
        return no_memory(error);
    }
    server->certificates = found.certificates;
    server->transfer = found.transfer;
    if (!is_anonymous) {
        take_credentials(&found, server);
    }
    struct tsi_aws_host host;
    status = tsi_aws_host_find(arena, &found, bucket, server->region, &host, error);
    server->endpoint = host.endpoint;
    server->is_virtual = host.is_virtual;
    return status;
}

static tess_status
find_google_endpoint(struct tsi_arena *arena, tsi_environment environment, const char **endpoint,
                     struct tsi_error *error)
{
    static const char letters[] =
        "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_.";
    const char *emulator = tsi_environment_get(environment, "STORAGE_EMULATOR_HOST");
    const char *universe = tsi_environment_get(environment, "GOOGLE_CLOUD_UNIVERSE_DOMAIN");
    universe = universe != NULL && universe[0] != '\0' ? universe : GOOGLE_UNIVERSE;
    if (!is_same(emulator, "") && !is_same(emulator, "default")) {
        *endpoint =
            tsi_arena_printf(arena, "%s%s", tsi_url_is(emulator) ? "" : "http://", emulator);
    } else if (universe[strspn(universe, letters)] == '\0') {
        *endpoint = tsi_arena_printf(arena, "https://storage.%s", universe);
    } else {
        return tsi_error_set(error, TESS_EINVAL,
                             "GOOGLE_CLOUD_UNIVERSE_DOMAIN is '%.100s', but must be a domain such "
                             "as " GOOGLE_UNIVERSE,
                             universe);
    }
    return *endpoint != NULL ? TESS_OK : no_memory(error);
}

static tess_status
resolve_google(struct tsi_arena *arena, struct tsi_aws_settings given, bool is_anonymous,
               struct tsi_bucket_server *server, struct tsi_error *error)
{
    static const char variable[] = "GOOGLE_APPLICATION_CREDENTIALS";
    const char *source =
        is_same(tsi_environment_get(given.environment, variable), "") ? NULL : variable;
    const tess_status status =
        find_google_endpoint(arena, given.environment, &server->endpoint, error);
    server->need =
        (struct tsi_credentials_need){.question = {.service = is_anonymous ? NULL : "gs",
                                                   .profile = given.profile,
                                                   .environment = given.environment},
                                      .endpoint = server->endpoint,
                                      .source = given.profile != NULL ? "token" : source};
    return status;
}

tess_status
tsi_bucket_resolve(struct tsi_arena *arena, const char *url, struct tsi_bucket_choice choice,
                   bool is_anonymous, struct tsi_bucket_server *server, struct tsi_error *error)
{
    const char *path = tsi_url_in_bucket(url);
    struct tsi_aws_settings given;
    *server = (struct tsi_bucket_server){.base = url};
    if (!find_given(arena, url, choice, &given)) {
        return no_memory(error);
    }
    server->environment = given.environment;
    if (path == NULL) {
        return TESS_OK;
    }
    const tess_status status =
        tsi_bucket_is_s3(url) ? resolve_s3(arena, url, choice, given, is_anonymous, server, error)
                              : resolve_google(arena, given, is_anonymous, server, error);
    if (status != TESS_OK) {
        return status;
    }
    if (server->is_virtual) {
        path += strcspn(path, "/");
        path += path[0] == '/';
    }
    server->base = tsi_url_join(arena, server->endpoint, path);
    return server->base != NULL ? TESS_OK : no_memory(error);
}

tess_status
tess_s3_configure(const char *prefix, const tess_s3_options *options)
{
    struct setting setting = {.given.aws.s3 = options != NULL ? *options : (tess_s3_options){0}};
    if (prefix == NULL || !tsi_bucket_is_s3(prefix) ||
        (setting.given.aws.s3.access_key == NULL) != (setting.given.aws.s3.secret_key == NULL)) {
        return TESS_EINVAL;
    }
    setting.prefix = tsi_arena_strdup(&setting.arena, prefix);
    tsi_lock_take(TSI_LOCK_URLS);
    const bool has_room = setting.prefix != NULL && copy_options(&setting.arena, &setting.given) &&
                          tsi_vec_reserve(&settings, 1);
    for (size_t i = 0; i < settings.count && has_room; i++) {
        if (strcmp(settings.items[i].prefix, prefix) == 0) {
            tsi_arena_fini(&settings.items[i].arena);
            settings.items[i] = tsi_vec_pop(&settings);
        }
    }
    if (has_room && options != NULL) {
        settings.items[settings.count++] = setting;
    } else {
        tsi_arena_fini(&setting.arena);
    }
    tsi_lock_give(TSI_LOCK_URLS);
    return has_room ? TESS_OK : TESS_ENOMEM;
}
