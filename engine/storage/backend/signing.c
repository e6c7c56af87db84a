// SPDX-License-Identifier: Apache-2.0
//
// Only reads are signed for Google. Its conditional writes, on which concurrent writers rely,
// differ from those of S3.

#include "engine/storage/backend/signing.h"

#define RENEWALS_MAX 3
#define FORBIDDEN 403

// If the provider has no keys, the route keeps those of its profile.
static tess_status
fetch(struct tsi_route *route, enum tsi_credentials_refusal refusal, uint64_t version,
      struct tsi_error *error)
{
    struct tsi_credentials_need need = route->server.need;
    struct tsi_credentials found;
    need.question.is_cancelled = route->is_cancelled;
    need.question.user = route->user;
    need.refusal = refusal;
    need.refused_version = version;
    const tess_status status = tsi_credentials_get(&need, &route->arena, &found, error);
    if (status == TESS_OK) {
        found.keys = tsi_credentials_can_sign(&found) ? found.keys : route->server.credentials.keys;
        route->server.credentials = found;
    }
    return status;
}

tess_status
tsi_signing_begin(struct tsi_route *route, struct tsi_error *error)
{
    const struct tsi_bucket_server *server = &route->server;
    if (server->need.question.service == NULL) {
        return TESS_OK;
    }
    const tess_status status = fetch(route, TSI_CREDENTIALS_NOT_REFUSED, 0, error);
    if (status == TESS_OK && tsi_credentials_are_required(&server->need) &&
        !tsi_credentials_can_sign(&server->credentials)) {
        return tsi_error_set(error, TESS_EACCESS, "there are no credentials for '%s': %s",
                             server->need.question.profile, server->credentials.trouble);
    }
    return status;
}

bool
tsi_signing_applies(const struct tsi_request *request, const struct tsi_route *route)
{
    return !request->is_elsewhere && (route->server.region != NULL || request->answer.get != NULL);
}

tess_status
tsi_signing_renew(struct tsi_request *request, struct tsi_route *route, tess_status verdict,
                  struct tsi_error *error)
{
    const struct tsi_credentials *credentials = &route->server.credentials;
    const bool is_invalid = request->is_signed && request->answer.has_bad_credentials;
    // With forbidden_is_missing, a refusal means a missing object only if keys were looked for.
    const bool is_refused =
        verdict == TESS_EACCESS || (request->answer.code == FORBIDDEN && !request->is_signed);
    if (!is_refused || route->server.need.question.service == NULL ||
        !tsi_signing_applies(request, route) || request->renewals++ >= RENEWALS_MAX) {
        return TESS_OK;
    }
    const tess_status status =
        fetch(route, is_invalid ? TSI_CREDENTIALS_INVALID : TSI_CREDENTIALS_DENIED,
              verdict == TESS_OK ? 0 : request->version, error);
    const bool is_newer =
        credentials->version != request->version && tsi_credentials_can_sign(credentials);
    return status == TESS_OK && is_newer ? TESS_RUNNING : status;
}

const char *
tsi_signing_advice(const struct tsi_request *request, struct tsi_route *route)
{
    const char *trouble = route->server.credentials.trouble;
    if (route->server.endpoint == NULL || request->is_elsewhere) {
        return "";
    }
    if (!tsi_signing_applies(request, route)) {
        return "; the request was not signed: writing to gs:// needs Python and the package gcsfs";
    }
    if (trouble == NULL) {
        return request->is_signed ? "" : "; the request was not signed";
    }
    const bool is_unset = route->server.region != NULL && route->server.need.source == NULL;
    const char *advice = tsi_arena_printf(
        &route->arena, "; %s: %s%s",
        request->is_signed ? "the credentials were not renewed" : "the request was not signed",
        trouble, is_unset ? " (keys can also come from AWS_ACCESS_KEY_ID or AWS_PROFILE)" : "");
    return advice != NULL ? advice : "";
}
