// SPDX-License-Identifier: Apache-2.0
//
// What the command lines of the daemons have alike: how flags are read and refused, and those that
// all have.

#ifndef TSI_DAEMON_COMMAND_LINE_H
#define TSI_DAEMON_COMMAND_LINE_H

#include <getopt.h>
#include <stddef.h>

#include "engine/base/log.h"
#include "scheduler/wire/message.h"

struct tsi_command_line {
    const char *program;
    const char *help;
    const struct option *flags; // of the program's own, with numbers from 256 on
    int flag_count;
    int arguments_max; // beside the flags, from `optind` on
    bool *insecure;    // for --insecure
    char *record_file; // for --record, with TSI_PATH_MAX bytes
    // Takes the value of one of `flags`; false if it cannot be used.
    bool (*set)(void *options, int id, const char *value);
    void *options;
};

// Reads the flags, and sets logs up as they say. Returns false if the program shall end now with
// `*exit_code`: after --help or --version, or after an error, which has been printed.
bool tsi_command_line_read(const struct tsi_command_line *line, int argc, char **argv,
                           int *exit_code);

// Prints that the value of a flag cannot be used. Always false.
bool tsi_command_line_refuse(const char *program, const char *flag, const char *value,
                             int *exit_code);

// A leading "~" becomes the home directory, which a shell does not do after "=". False if `text`
// does not fit.
bool tsi_command_line_copy(char *out, size_t bytes, const char *text);

// The address of the network interface `name`. Without one it prints why and returns false.
bool tsi_command_line_interface(const char *program, const char *name,
                                char host[TSI_WIRE_ENDPOINT_MAX]);

#endif
