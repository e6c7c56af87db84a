// SPDX-License-Identifier: Apache-2.0
//
// The command that prints the keys of a member. It only reads files, so it works before there is a
// scheduler. The Helm chart uses it, because Helm cannot derive a public key from a secret one.

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/clock.h"
#include "engine/net/keys.h"
#include "scheduler/cli/cli.h"

static tess_status
find_keys(const struct tsi_cli_options *options, struct tsi_connection *connection,
          struct tsi_error *error)
{
    if (options->scheduler != NULL) {
        bool is_absent;
        const tess_status status =
            tsi_keys_read_member(options->scheduler, connection, &is_absent, error);
        if (status != TESS_EFORMAT && !is_absent) {
            return status;
        }
    }
    return tsi_connection_find(options->scheduler, options->insecure,
                               tsi_clock_ns() + options->timeout_ns, NULL, connection, error);
}

int
tsi_cli_member_keys(const struct tsi_cli_options *options)
{
    if (options->json) {
        fputs("tessera: keys has no JSON form\n", stderr);
        return TSI_CLI_EXIT_USAGE;
    }
    struct tsi_connection connection = {0};
    struct tsi_error error;
    tess_status status = find_keys(options, &connection, &error);
    if (status == TESS_OK && !connection.has_keys) {
        status = tsi_error_set(&error, TESS_EINVAL, "the scheduler at %s uses no keys",
                               connection.address);
    }
    if (status == TESS_OK && !tsi_keys_print_member(&connection, stdout)) {
        status = tsi_error_set(&error, TESS_EIO, "cannot write the keys");
    }
    explicit_bzero(&connection, sizeof connection);
    if (status != TESS_OK) {
        fprintf(stderr, "tessera: %s\n", error.text);
    }
    return status == TESS_OK ? EXIT_SUCCESS : EXIT_FAILURE;
}
