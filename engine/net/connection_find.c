// SPDX-License-Identifier: Apache-2.0
//
// Where files and sockets of a user are, and how the words with which somebody names a scheduler
// lead to it.
//
// The path of a socket has at most 107 characters, that of a file has not. So a long directory for
// what runs keeps the connection file, where everybody looks for it, and sockets go elsewhere.

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/file_name.h"
#include "engine/base/shared_fs.h"
#include "engine/net/address.h"
#include "engine/net/connection.h"
#include "engine/net/ipc.h"
#include "engine/net/keys.h"

// Between an address and the connection file that has its keys.
#define KEYS_IN "?scheduler_file="

#define SHARED_STEP_NS (250 * TSI_MILLISECOND)
#define WAIT_STEP_NS (50 * TSI_MILLISECOND)

// Longer directories leave no room for a socket's name.
#define DIRECTORY_MAX 64

// What XDG_RUNTIME_DIR says, NULL if that cannot be used; then `*why` says why if it is set.
static const char *
runtime_directory(const char **why)
{
    const char *runtime = getenv("XDG_RUNTIME_DIR");
    *why = NULL;
    if (runtime == NULL || *runtime == '\0') {
        return NULL;
    }
    if (runtime[0] != '/') {
        *why = "it is not an absolute path";
    } else if (strlen(runtime) > TSI_PATH_MAX / 2) {
        *why = strerror(ENAMETOOLONG);
    } else if (access(runtime, W_OK | X_OK) != 0) {
        *why = strerror(errno);
    }
    return *why == NULL ? runtime : NULL;
}

// Makes the directory if it is not there, and checks that it is this user's alone.
static tess_status
make_private(const char *path, struct tsi_error *error)
{
    struct stat info;
    if ((mkdir(path, 0700) != 0 && errno != EEXIST) || lstat(path, &info) != 0) {
        return tsi_error_set(error, errno == EACCES ? TESS_EACCESS : TESS_EIO, "%s: %s", path,
                             strerror(errno));
    }
    if (!S_ISDIR(info.st_mode) || info.st_uid != geteuid() || (info.st_mode & 077) != 0) {
        return tsi_error_set(error, TESS_EACCESS,
                             "%s: must be a directory that only this user can access", path);
    }
    return TESS_OK;
}

// The directory in `runtime`, or without one that in the place for temporary files.
static tess_status
choose_directory(const char *runtime, char *out, size_t bytes, struct tsi_error *error)
{
    const char *temporary = getenv("TMPDIR");
    const bool fits = temporary != NULL && temporary[0] == '/' && strlen(temporary) < DIRECTORY_MAX;
    const int length = runtime != NULL ? snprintf(out, bytes, "%s/tessera", runtime)
                                       : snprintf(out, bytes, "%s/tessera-%ld",
                                                  fits ? temporary : "/tmp", (long)geteuid());
    if (length < 0 || (size_t)length >= bytes) {
        return tsi_error_set(error, TESS_ELIMIT, "the directory for sockets has too long a name");
    }
    return make_private(out, error);
}

tess_status
tsi_connection_directory(char *out, size_t bytes, struct tsi_error *error)
{
    const char *why;
    const char *runtime = runtime_directory(&why);
    const bool fits = runtime != NULL && strlen(runtime) < DIRECTORY_MAX;
    return choose_directory(fits ? runtime : NULL, out, bytes, error);
}

tess_status
tsi_connection_default_path(char *out, size_t bytes, struct tsi_error *error)
{
    const char *why;
    char directory[TSI_PATH_MAX];
    const tess_status status =
        choose_directory(runtime_directory(&why), directory, sizeof directory, error);
    if (status != TESS_OK) {
        return status;
    }
    const int length = snprintf(out, bytes, "%s/scheduler.json", directory);
    return length >= 0 && (size_t)length < bytes
               ? TESS_OK
               : tsi_error_set(error, TESS_ELIMIT, "%.200s…: the name is too long", directory);
}

void
tsi_connection_detour(char *out, size_t bytes)
{
    const char *why;
    char sockets[TSI_WIRE_ENDPOINT_MAX] = "";
    const char *runtime = runtime_directory(&why);
    (void)tsi_connection_directory(sockets, sizeof sockets, NULL);
    out[0] = '\0';
    if (why != NULL) {
        snprintf(out, bytes, "XDG_RUNTIME_DIR cannot be used: %s; %s is used instead", why,
                 sockets);
    } else if (runtime != NULL && strlen(runtime) >= DIRECTORY_MAX) {
        snprintf(out, bytes, "XDG_RUNTIME_DIR is too long for the paths of sockets; they are in %s",
                 sockets);
    }
}

bool
tsi_connection_is_live(const struct tsi_connection *connection)
{
    const char *path = tsi_ipc_path(connection->address);
    return path != NULL ? tsi_ipc_is_live(path) : tsi_address_is_live(connection->address);
}

// Whether the file that was read tells of the scheduler at `address`, in whatever words. Then the
// connection has the address to use: its own, at which the scheduler listens, or the user's for one
// that listens at all of this machine's.
static bool
is_about(struct tsi_connection *connection, const char *address)
{
    if (strcmp(connection->address, address) == 0 ||
        tsi_address_is_same(connection->address, address)) {
        return true;
    }
    if (!tsi_address_is_here_too(connection->address, address)) {
        return false;
    }
    tsi_address_reach(address, connection->address, sizeof connection->address);
    return true;
}

// An address that the user gave: the keys are in the connection file if it tells of the same
// scheduler.
static tess_status
find_address(const char *address, bool insecure, struct tsi_connection *connection,
             struct tsi_error *error)
{
    char path[TSI_PATH_MAX] = "";
    if (tsi_connection_default_path(path, sizeof path, NULL) == TESS_OK &&
        tsi_connection_read(path, connection, NULL) == TESS_OK && is_about(connection, address)) {
        return TESS_OK;
    }
    *connection = (struct tsi_connection){0};
    const bool is_tcp = strncmp(address, "tcp://", 6) == 0;
    if (is_tcp && !insecure) {
        snprintf(connection->address, sizeof connection->address, "%s", address);
        return tsi_error_set(error, TESS_EACCESS,
                             "%s: the keys of this scheduler are not known. Give its connection "
                             "file, which carries them, instead of its address (by default "
                             "tessera-scheduler writes %s), or both as ADDRESS" KEYS_IN
                             "FILE. To use a scheduler without keys, pass --insecure, or in "
                             "a program set TESSERA_INSECURE=1 or the session option `insecure`",
                             address, path[0] != '\0' ? path : "scheduler.json");
    }
    connection->insecure = is_tcp;
    tsi_address_reach(address, connection->address, sizeof connection->address);
    return TESS_OK;
}

// Reads the connection file at `path` as soon as it is there. Each look at a shared file system
// costs its server some requests, and many workers may be waiting, so those looks are rarer.
static tess_status
await_file(const char *path, uint64_t deadline_ns, bool (*stop)(void),
           struct tsi_connection *connection, struct tsi_error *error)
{
    for (;;) {
        bool is_absent;
        const tess_status status = tsi_connection_try(path, connection, &is_absent, error);
        if (!is_absent) {
            return status;
        }
        if (tsi_clock_ns() >= deadline_ns || (stop != NULL && stop())) {
            return tsi_error_set(error, TESS_ECONNECT,
                                 "%s: no scheduler has written this connection file; start "
                                 "tessera-scheduler first, or copy the file from its host",
                                 path);
        }
        const bool is_shared = tsi_shared_fs_has_path(AT_FDCWD, path, NULL);
        tsi_clock_attend();
        nanosleep(&(struct timespec){.tv_nsec = is_shared ? SHARED_STEP_NS : WAIT_STEP_NS}, NULL);
        tsi_clock_leave();
    }
}

// Whether `where` is to be taken as an address, and which: a file that has such a name comes first.
static bool
names_address(const char *where, char *address, size_t bytes)
{
    static const char with_host[] = "ipc://127.0.0.1/"; // as programs for Dask see a Unix socket
    char plain[TSI_PATH_MAX];
    if (strncmp(where, with_host, strlen(with_host)) == 0) {
        snprintf(plain, sizeof plain, "ipc:///%s", where + strlen(with_host));
        where = plain;
    }
    return tsi_address_read(where, address, bytes) &&
           (tsi_address_has_scheme(where) || !tsi_shared_fs_exists(AT_FDCWD, where));
}

bool
tsi_connection_combine(const char *address, const char *file, char *out, size_t bytes)
{
    char whole[TSI_WIRE_ENDPOINT_MAX];
    char directory[TSI_PATH_MAX] = "";
    if (file[0] == '\0' || !names_address(address, whole, sizeof whole) ||
        (file[0] != '/' && file[0] != '~' && !tsi_file_name_absolute(".", directory))) {
        return false;
    }
    const int length = snprintf(out, bytes, "%s" KEYS_IN "%s%s%s", whole, directory,
                                directory[0] != '\0' ? "/" : "", file);
    return length >= 0 && (size_t)length < bytes;
}

// Like await_file(), but also accepts a key file, which has no address.
static tess_status
await_keys(const char *path, uint64_t deadline_ns, bool (*stop)(void),
           struct tsi_connection *connection, struct tsi_error *error)
{
    bool is_absent;
    struct tsi_error why;
    tess_status status = await_file(path, deadline_ns, stop, connection, &why);
    if (status == TESS_EFORMAT) {
        struct tsi_error as_keys = {.status = TESS_OK};
        status = tsi_keys_read_member(path, connection, &is_absent, &as_keys);
        why = status == TESS_EFORMAT ? why : as_keys;
    }
    if (status == TESS_OK) {
        return TESS_OK;
    }
    explicit_bzero(connection, sizeof *connection);
    return tsi_error_set(error, status, "%s", why.text);
}

// Everything comes from the file, except for the address that `where` begins with.
static tess_status
find_forwarded(const char *where, uint64_t deadline_ns, bool (*stop)(void),
               struct tsi_connection *connection, struct tsi_error *error)
{
    char words[TSI_PATH_MAX];
    char address[TSI_WIRE_ENDPOINT_MAX];
    char expanded[TSI_PATH_MAX];
    const char *mark = strstr(where, KEYS_IN);
    const char *file = tsi_file_name_expand(mark + strlen(KEYS_IN), expanded);
    snprintf(words, sizeof words, "%.*s", (int)(mark - where), where);
    if (!tsi_address_read(words, address, sizeof address) || file[0] == '\0') {
        return tsi_error_set(error, TESS_EINVAL, "%.200s: expected tcp://HOST:PORT" KEYS_IN "FILE",
                             where);
    }
    const tess_status status = await_keys(file, deadline_ns, stop, connection, error);
    if (status != TESS_OK) {
        return status;
    }
    if (tsi_ipc_path(address) == NULL && tsi_ipc_path(connection->address) != NULL) {
        return tsi_error_set(
            error, TESS_EINVAL,
            "%.200s: this scheduler cannot be reached at %s, because it has no TCP "
            "port; start tessera-scheduler with --port",
            file, address);
    }
    tsi_address_reach(address, connection->address, sizeof connection->address);
    return TESS_OK;
}

tess_status
tsi_connection_find(const char *where, bool insecure, uint64_t deadline_ns, bool (*stop)(void),
                    struct tsi_connection *connection, struct tsi_error *error)
{
    char path[TSI_PATH_MAX];
    char address[TSI_WIRE_ENDPOINT_MAX];
    char expanded[TSI_PATH_MAX];
    *connection = (struct tsi_connection){0};
    where = tsi_file_name_expand(where, expanded);
    if (where == NULL || *where == '\0' ||
        (strcmp(where, "default") == 0 && !tsi_shared_fs_exists(AT_FDCWD, where))) {
        const tess_status status = tsi_connection_default_path(path, sizeof path, error);
        if (status != TESS_OK) {
            return status;
        }
        where = path;
    } else if (strstr(where, KEYS_IN) != NULL && !tsi_shared_fs_exists(AT_FDCWD, where)) {
        return find_forwarded(where, deadline_ns, stop, connection, error);
    } else if (names_address(where, address, sizeof address)) {
        return find_address(address, insecure, connection, error);
    } else if (tsi_address_has_scheme(where) && !tsi_shared_fs_exists(AT_FDCWD, where)) {
        return tsi_error_set(error, TESS_EINVAL,
                             "%.200s: cannot be the address of a scheduler, which is "
                             "tcp://HOST:PORT or ipc://PATH, or is too long",
                             where);
    }
    const tess_status status = await_file(where, deadline_ns, stop, connection, error);
    if (status == TESS_OK) {
        memcpy(address, connection->address, sizeof address);
        tsi_address_reach(address, connection->address, sizeof connection->address);
    }
    return status;
}
