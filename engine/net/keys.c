// SPDX-License-Identifier: Apache-2.0
//
// A file of keys has three lines: a word that says what it is, a key of the scheduler, and the
// members' secret. A public key follows from its secret.

#include "engine/net/keys.h"

#include <stdio.h>
#include <string.h>
#include <zmq.h>

#include "engine/net/private_file.h"

#define HEAD "tessera-keys-1\n"
#define MEMBER_HEAD "tessera-member-keys-1\n"

enum { KEY_CHARACTERS = TSI_KEY_TEXT - 1, HEAD_CHARACTERS = sizeof HEAD - 1 };

static bool
take_key(const char *line, char key[TSI_KEY_TEXT])
{
    uint8_t bytes[32];
    memcpy(key, line, KEY_CHARACTERS);
    key[KEY_CHARACTERS] = '\0';
    const bool ok = line[KEY_CHARACTERS] == '\n' && strlen(key) == KEY_CHARACTERS &&
                    zmq_z85_decode(bytes, key) != NULL;
    explicit_bzero(bytes, sizeof bytes);
    return ok;
}

// Takes the secret in the line at `line`, and the public key that belongs to it.
static bool
take_pair(const char *line, char secret_key[TSI_KEY_TEXT], char public_key[TSI_KEY_TEXT])
{
    return take_key(line, secret_key) && zmq_curve_public(public_key, secret_key) == 0;
}

static bool
has_head(const struct tsi_private_file *file, const char *head)
{
    return file->count >= strlen(head) && memcmp(file->text, head, strlen(head)) == 0;
}

static bool
parse(const struct tsi_private_file *file, bool is_member, struct tsi_connection *connection,
      char scheduler_secret[TSI_KEY_TEXT])
{
    const char *head = is_member ? MEMBER_HEAD : HEAD;
    const char *first = file->text + strlen(head);
    return file->count == strlen(head) + (size_t)2 * TSI_KEY_TEXT && has_head(file, head) &&
           (is_member ? take_key(first, connection->scheduler_public)
                      : take_pair(first, scheduler_secret, connection->scheduler_public)) &&
           take_pair(first + KEY_CHARACTERS + 1, connection->member_secret,
                     connection->member_public);
}

static tess_status
read_keys(const char *path, bool accepts_member, struct tsi_connection *connection,
          char scheduler_secret[TSI_KEY_TEXT], bool *is_absent, struct tsi_error *error)
{
    struct tsi_private_file file;
    tess_status status = tsi_private_file_read(&file, path, error);
    *is_absent = file.is_absent;
    const bool is_member = status == TESS_OK && has_head(&file, MEMBER_HEAD);
    if (is_member && !accepts_member) {
        status = tsi_error_set(error, TESS_EFORMAT,
                               "%s: has the keys of a member, but not the scheduler's", path);
    }
    if (status == TESS_OK && (is_member || has_head(&file, HEAD))) {
        status = tsi_private_file_check(&file, path, error);
    }
    if (status == TESS_OK && !parse(&file, is_member, connection, scheduler_secret)) {
        status = tsi_error_set(error, TESS_EFORMAT, "%s: is not a file with the keys of a cluster",
                               path);
    }
    connection->has_keys = status == TESS_OK;
    tsi_private_file_free(&file);
    return status;
}

tess_status
tsi_keys_read(const char *path, struct tsi_connection *connection,
              char scheduler_secret[TSI_KEY_TEXT], bool *is_absent, struct tsi_error *error)
{
    return read_keys(path, false, connection, scheduler_secret, is_absent, error);
}

tess_status
tsi_keys_read_member(const char *path, struct tsi_connection *connection, bool *is_absent,
                     struct tsi_error *error)
{
    char secret[TSI_KEY_TEXT];
    const tess_status status = read_keys(path, true, connection, secret, is_absent, error);
    explicit_bzero(secret, sizeof secret);
    return status;
}

bool
tsi_keys_print_member(const struct tsi_connection *connection, FILE *out)
{
    return fprintf(out, MEMBER_HEAD "%s\n%s\n", connection->scheduler_public,
                   connection->member_secret) > 0 &&
           fflush(out) == 0;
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
