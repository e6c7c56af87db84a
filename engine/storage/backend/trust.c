// SPDX-License-Identifier: Apache-2.0
//
// libcurl itself heeds none of the variables by which other programs are told whom to trust. Unless
// one is set, its own default applies. The libcurl of the self-contained wheel has none that fits
// the system, so the Python package names the file of certifi in _TESSERA_CERTIFICATES.
//
// libcurl parses the file for every connection if it also has a directory, as it does by default on
// Debian. The directory is therefore left out until a server needs it.

#include "engine/storage/backend/trust.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

static _Atomic bool needs_directory;

static bool
is_given(const char *text)
{
    return text != NULL && text[0] != '\0';
}

static bool
is_directory(const char *path)
{
    struct stat info;
    return path != NULL && stat(path, &info) == 0 && S_ISDIR(info.st_mode);
}

static bool
is_readable(const char *path)
{
    return path != NULL && access(path, R_OK) == 0;
}

static const char *
named_bundle(const struct tsi_bucket_server *server)
{
    const char *const paths[] = {server->certificates,
                                 tsi_environment_get(server->environment, "CURL_CA_BUNDLE"),
                                 tsi_environment_get(server->environment, "SSL_CERT_FILE")};
    for (size_t i = 0; i < sizeof paths / sizeof paths[0]; i++) {
        if (is_given(paths[i])) {
            return paths[i];
        }
    }
    return NULL;
}

// Some TLS libraries take no directory, which is no failure.
static bool
set_path(CURL *easy, CURLoption option, const char *path)
{
    return tsi_curl.curl_easy_setopt(easy, option, path) != CURLE_OUT_OF_MEMORY;
}

void
tsi_trust_add_directory(void)
{
    needs_directory = true;
}

bool
tsi_trust_set(CURL *easy, const struct tsi_bucket_server *server, bool *omits_directory)
{
    const char *named = named_bundle(server);
    const char *directory = tsi_environment_get(server->environment, "SSL_CERT_DIR");
    *omits_directory = !needs_directory && !is_directory(named);
    if (is_directory(named)) {
        return set_path(easy, CURLOPT_CAINFO, nullptr) && set_path(easy, CURLOPT_CAPATH, named);
    }
    // This variable is set for another library, so a stale one is ignored.
    const char *of_requests = tsi_environment_get(server->environment, "REQUESTS_CA_BUNDLE");
    if (named == nullptr && is_readable(of_requests)) {
        named = is_directory(of_requests) ? nullptr : of_requests;
        directory = is_directory(of_requests) ? of_requests : directory;
    }
    const char *file = named != nullptr ? named : getenv("_TESSERA_CERTIFICATES");
    if (is_given(file) && !set_path(easy, CURLOPT_CAINFO, file)) {
        return false;
    }
    if (*omits_directory) {
        return set_path(easy, CURLOPT_CAPATH, nullptr);
    }
    return !is_given(directory) || set_path(easy, CURLOPT_CAPATH, directory);
}
