// SPDX-License-Identifier: Apache-2.0
//
// A file of keys is one word that says what it is and the two secrets, a line each: the public keys
// follow from them.

#include "engine/net/keys.h"

#include <stdio.h>
#include <string.h>
#include <zmq.h>

#include "engine/net/private_file.h"

#define HEAD "tessera-keys-1\n"

enum { KEY_CHARACTERS = TSI_KEY_TEXT - 1, HEAD_CHARACTERS = sizeof HEAD - 1 };

// Takes the secret in the line at `line`, and the public key that belongs to it.
static bool
take_pair(const char *line, char secret_key[TSI_KEY_TEXT], char public_key[TSI_KEY_TEXT])
{
    uint8_t bytes[32];
    memcpy(secret_key, line, KEY_CHARACTERS);
    secret_key[KEY_CHARACTERS] = '\0';
    const bool ok = line[KEY_CHARACTERS] == '\n' && strlen(secret_key) == KEY_CHARACTERS &&
                    zmq_z85_decode(bytes, secret_key) != NULL &&
                    zmq_curve_public(public_key, secret_key) == 0;
    explicit_bzero(bytes, sizeof bytes);
    return ok;
}

static bool
has_head(const struct tsi_private_file *file)
{
    return file->count >= HEAD_CHARACTERS && memcmp(file->text, HEAD, HEAD_CHARACTERS) == 0;
}

static bool
parse(const struct tsi_private_file *file, struct tsi_connection *connection,
      char scheduler_secret[TSI_KEY_TEXT])
{
    const char *first = file->text + HEAD_CHARACTERS;
    return file->count == HEAD_CHARACTERS + 2 * (KEY_CHARACTERS + 1) && has_head(file) &&
           take_pair(first, scheduler_secret, connection->scheduler_public) &&
           take_pair(first + KEY_CHARACTERS + 1, connection->member_secret,
                     connection->member_public);
}

tess_status
tsi_keys_read(const char *path, struct tsi_connection *connection,
              char scheduler_secret[TSI_KEY_TEXT], bool *is_absent, struct tsi_error *error)
{
    struct tsi_private_file file;
    tess_status status = tsi_private_file_read(&file, path, error);
    *is_absent = file.is_absent;
    if (status == TESS_OK && has_head(&file)) {
        status = tsi_private_file_check(&file, path, error);
    }
    if (status == TESS_OK && !parse(&file, connection, scheduler_secret)) {
        status = tsi_error_set(error, TESS_EFORMAT, "%s: is not a file with the keys of a cluster",
                               path);
    }
    connection->has_keys = status == TESS_OK;
    tsi_private_file_free(&file);
    return status;
}

tess_status
tsi_keys_write(const char *path, const struct tsi_connection *connection,
               const char *scheduler_secret, struct tsi_error *error)
{
    char text[HEAD_CHARACTERS + 2 * TSI_KEY_TEXT + 1];
    snprintf(text, sizeof text, "%s%s\n%s\n", HEAD, scheduler_secret, connection->member_secret);
    const tess_status status = tsi_private_file_write(path, text, error);
    explicit_bzero(text, sizeof text);
    return status;
}
