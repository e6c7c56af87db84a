// SPDX-License-Identifier: Apache-2.0
//
// libcurl itself heeds none of the variables by which other programs are told whom to trust, and a
// bundled libcurl does not know where this system keeps its certificates.

#include "engine/storage/backend/trust.h"

#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

static const char *const system_files[] = {
    "/etc/ssl/certs/ca-certificates.crt",                // Debian, Ubuntu, Arch, Gentoo, NixOS
    "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", // Fedora, Red Hat, Amazon Linux
    "/etc/pki/tls/certs/ca-bundle.crt",                  // their older releases
    "/etc/ssl/ca-bundle.pem",                            // SUSE
    "/var/lib/ca-certificates/ca-bundle.pem",            // SUSE without that link
    "/etc/ssl/certs/ca-bundle.crt",
    "/etc/pki/tls/cert.pem",
    "/etc/ssl/cert.pem", // Alpine
};

static const char *const system_directories[] = {"/etc/ssl/certs", "/etc/pki/tls/certs"};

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

static const char *
system_bundle(CURL *easy, const struct tsi_bucket_server *server, char of_conda[TSI_PATH_MAX])
{
    char *own = NULL;
    if (tsi_curl.curl_easy_getinfo(easy, CURLINFO_CAINFO, &own) == CURLE_OK && is_readable(own)) {
        return own;
    }
    for (size_t i = 0; i < sizeof system_files / sizeof system_files[0]; i++) {
        if (is_readable(system_files[i])) {
            return system_files[i];
        }
    }
    const char *prefix = tsi_environment_get(server->environment, "CONDA_PREFIX");
    if (!is_given(prefix)) {
        return NULL;
    }
    snprintf(of_conda, TSI_PATH_MAX, "%s/ssl/cacert.pem", prefix);
    return is_readable(of_conda) ? of_conda : NULL;
}

static const char *
system_directory(void)
{
    for (size_t i = 0; i < sizeof system_directories / sizeof system_directories[0]; i++) {
        if (is_directory(system_directories[i])) {
            return system_directories[i];
        }
    }
    return NULL;
}

bool
tsi_trust_set(CURL *easy, const struct tsi_bucket_server *server)
{
    char of_conda[TSI_PATH_MAX];
    const char *file = named_bundle(server);
    const char *directory = tsi_environment_get(server->environment, "SSL_CERT_DIR");
    // This variable is set for another library, so a stale one is ignored, and one that has only a
    // private authority does not hide the directory of the system.
    const char *of_requests = tsi_environment_get(server->environment, "REQUESTS_CA_BUNDLE");
    const bool is_of_requests = file == NULL && is_readable(of_requests);
    file = is_of_requests ? of_requests : file;
    if (is_directory(file)) {
        directory = file;
        file = is_of_requests ? system_bundle(easy, server, of_conda) : NULL;
    } else if (file == NULL) {
        file = system_bundle(easy, server, of_conda);
    }
    if (!is_given(directory)) {
        directory = file == NULL || is_of_requests ? system_directory() : NULL;
    }
    // Some TLS libraries take no directory.
    return tsi_curl.curl_easy_setopt(easy, CURLOPT_CAINFO, file) != CURLE_OUT_OF_MEMORY &&
           (directory == NULL ||
            tsi_curl.curl_easy_setopt(easy, CURLOPT_CAPATH, directory) != CURLE_OUT_OF_MEMORY);
}
