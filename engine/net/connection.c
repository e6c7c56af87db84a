// SPDX-License-Identifier: Apache-2.0
//
// Connection files: written whole or not at all, read with suspicion. A file that has one key must
// have all, so that damage never turns into a connection without keys; and no message quotes a
// file's contents, since they are secrets.

#include "engine/net/connection.h"

#include <errno.h>
#include <jansson.h>
#include <signal.h>
#include <string.h>
#include <zmq.h>

#include "engine/base/memory.h"
#include "engine/net/private_file.h"

#define FORMAT 1
// U+FEFF, with which editors of Windows begin a file.
#define ORDER_MARK "\xEF\xBB\xBF"

static bool
copy_text(const json_t *object, const char *name, char *out, size_t bytes)
{
    const char *text = json_string_value(json_object_get(object, name));
    if (text == NULL || strlen(text) >= bytes) {
        return false;
    }
    memcpy(out, text, strlen(text) + 1);
    return true;
}

static bool
is_address(const char *text)
{
    return strncmp(text, "tcp://", 6) == 0 || strncmp(text, "ipc://", 6) == 0;
}

// Addresses get into messages and logs, where a control character could do mischief.
static bool
is_plain(const char *text)
{
    for (const char *at = text; *at != '\0'; at++) {
        if (*at <= ' ' || *at == 127) {
            return false;
        }
    }
    return true;
}

static bool
copy_key(const json_t *root, const char *name, char out[TSI_KEY_TEXT])
{
    uint8_t key[32];
    const bool ok = copy_text(root, name, out, TSI_KEY_TEXT) && strlen(out) == TSI_KEY_TEXT - 1 &&
                    zmq_z85_decode(key, out) != NULL;
    explicit_bzero(key, sizeof key);
    return ok;
}

static bool
copy_keys(const json_t *root, struct tsi_connection *connection)
{
    connection->has_keys = json_object_get(root, "scheduler_public") != NULL ||
                           json_object_get(root, "member_public") != NULL ||
                           json_object_get(root, "member_secret") != NULL;
    return !connection->has_keys ||
           (copy_key(root, "scheduler_public", connection->scheduler_public) &&
            copy_key(root, "member_public", connection->member_public) &&
            copy_key(root, "member_secret", connection->member_secret));
}

// Whether tcp is meant to be without keys: only the word itself says so, not that keys are missing.
static bool
copy_insecure(const json_t *root, struct tsi_connection *connection)
{
    const json_t *word = json_object_get(root, "insecure");
    connection->insecure = json_is_true(word);
    return (word == NULL || json_is_boolean(word)) &&
           !(connection->insecure && connection->has_keys);
}

static bool
copy_fields(const json_t *root, struct tsi_connection *connection)
{
    const json_int_t epoch = json_integer_value(json_object_get(root, "epoch"));
    const json_int_t pid = json_integer_value(json_object_get(root, "pid"));
    if (epoch <= 0 || epoch > UINT32_MAX || pid <= 0 || pid > INT32_MAX) {
        return false;
    }
    connection->epoch = (uint32_t)epoch;
    connection->pid = pid;
    return copy_text(root, "address", connection->address, sizeof connection->address) &&
           is_address(connection->address) && is_plain(connection->address) &&
           copy_keys(root, connection) && copy_insecure(root, connection);
}

tess_status
tsi_connection_parse(const char *text, size_t count, struct tsi_connection *connection,
                     struct tsi_error *error)
{
    json_error_t json_error;
    const size_t skipped = count >= 3 && memcmp(text, ORDER_MARK, 3) == 0 ? 3 : 0;
    *connection = (struct tsi_connection){0};
    if (count > 1 && ((unsigned char)text[0] >= 0xFE || (text[0] == 0) != (text[1] == 0))) {
        return tsi_error_set(error, TESS_EFORMAT,
                             "not a connection file: it seems to be in UTF-16; save it as UTF-8");
    }
    json_t *root = json_loadb(text + skipped, count - skipped, JSON_REJECT_DUPLICATES, &json_error);
    if (root == NULL) {
        return tsi_error_set(error, TESS_EFORMAT, "not a connection file: line %d is not JSON",
                             json_error.line);
    }
    const json_int_t format = json_integer_value(json_object_get(root, "tessera"));
    const bool ok = format == FORMAT && copy_fields(root, connection);
    json_decref(root);
    if (!ok) {
        explicit_bzero(connection, sizeof *connection);
        return tsi_error_set(error, TESS_EFORMAT,
                             "not a connection file of format %d: a field is missing or malformed",
                             FORMAT);
    }
    return TESS_OK;
}

tess_status
tsi_connection_try(const char *path, struct tsi_connection *connection, bool *is_absent,
                   struct tsi_error *error)
{
    struct tsi_private_file file;
    *connection = (struct tsi_connection){0};
    tess_status status = tsi_private_file_read(&file, path, error);
    *is_absent = file.is_absent;
    if (status == TESS_OK) {
        status = tsi_connection_parse(file.text, file.count, connection, error);
        if (status != TESS_OK) {
            tsi_error_prefix(error, "%s", path);
        }
    }
    if (status == TESS_OK && connection->has_keys) {
        status = tsi_private_file_check(&file, path, error);
    }
    if (status != TESS_OK) {
        explicit_bzero(connection, sizeof *connection);
    }
    tsi_private_file_free(&file);
    return status;
}

tess_status
tsi_connection_read(const char *path, struct tsi_connection *connection, struct tsi_error *error)
{
    bool is_absent;
    return tsi_connection_try(path, connection, &is_absent, error);
}

// Whether a scheduler with a higher epoch than `epoch` wrote the file at `path` and still runs
// here.
static bool
is_taken(const char *path, const struct tsi_connection *mine)
{
    struct tsi_connection other;
    return tsi_connection_read(path, &other, NULL) == TESS_OK && other.epoch > mine->epoch &&
           other.pid != mine->pid && (kill((pid_t)other.pid, 0) == 0 || errno == EPERM);
}

static bool
add_text(json_t *root, const char *name, const char *text)
{
    return json_object_set_new(root, name, json_string(text)) == 0;
}

// The text of the file, with a final zero; NULL when memory is out.
static char *
format_file(const struct tsi_connection *connection)
{
    json_t *root =
        json_pack("{s:i, s:s, s:I, s:I}", "tessera", FORMAT, "address", connection->address,
                  "epoch", (json_int_t)connection->epoch, "pid", (json_int_t)connection->pid);
    char *text = tsi_calloc(TSI_PRIVATE_FILE_MAX, 1);
    bool ok = root != NULL && text != NULL;
    if (ok && connection->has_keys) {
        ok = add_text(root, "scheduler_public", connection->scheduler_public) &&
             add_text(root, "member_public", connection->member_public) &&
             add_text(root, "member_secret", connection->member_secret);
    }
    if (ok && connection->insecure) {
        ok = json_object_set_new(root, "insecure", json_true()) == 0;
    }
    const size_t count = ok ? json_dumpb(root, text, TSI_PRIVATE_FILE_MAX - 1, JSON_INDENT(2)) : 0;
    json_decref(root);
    if (count == 0 || count >= TSI_PRIVATE_FILE_MAX) {
        tsi_free(text);
        return NULL;
    }
    return text;
}

tess_status
tsi_connection_write(const char *path, const struct tsi_connection *connection,
                     struct tsi_error *error)
{
    if (is_taken(path, connection)) {
        return tsi_error_set(error, TESS_EACCESS,
                             "%s: belongs to a newer scheduler that is running", path);
    }
    char *text = format_file(connection);
    if (text == NULL) {
        return tsi_error_set(error, TESS_ENOMEM, "%s: out of memory", path);
    }
    const tess_status status = tsi_private_file_write(path, text, error);
    if (status != TESS_OK) {
        tsi_error_prefix(error, "cannot write the connection file");
    }
    explicit_bzero(text, TSI_PRIVATE_FILE_MAX);
    tsi_free(text);
    return status;
}
