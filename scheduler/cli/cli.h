// SPDX-License-Identifier: Apache-2.0
//
// The program `tessera`: cli_main.c reads the command line, look.c asks a scheduler, show.c and
// table.c make text of its answers.

#ifndef TSI_CLI_CLI_H
#define TSI_CLI_CLI_H

#include <jansson.h>

#include "engine/base/text.h"

enum { TSI_CLI_EXIT_USAGE = 2 };

struct tsi_cli_options {
    const char *scheduler; // NULL: the default connection file
    bool insecure;
    bool json;
    bool only_failures; // of a status
    uint32_t job;       // 0: the latest
    bool has_task;
    uint64_t task;
    const char *pattern; // of functions; NULL: none was given
    bool all;
    const char *error; // NULL: none was given
    uint64_t interval_ns;
    uint64_t timeout_ns;
};

// look.c: the commands; each returns the exit code.
int tsi_cli_status(const struct tsi_cli_options *options);
int tsi_cli_top(const struct tsi_cli_options *options);
int tsi_cli_failures(const struct tsi_cli_options *options);
int tsi_cli_profile(const struct tsi_cli_options *options);
int tsi_cli_trace(const struct tsi_cli_options *options);
int tsi_cli_metrics(const struct tsi_cli_options *options);

// stop.c: the commands that end work.
int tsi_cli_cancel(const struct tsi_cli_options *options);
int tsi_cli_purge(const struct tsi_cli_options *options);

// member_keys.c: the command that prints the keys of a member.
int tsi_cli_member_keys(const struct tsi_cli_options *options);

// launch.c: the command that reads its own words, up to NULL.
int tsi_cli_launch(char **words);

// show.c: the documents of a scheduler for people. A status shortens its tables to fit so many
// lines, as far as that can be.
void tsi_cli_show_status(const json_t *status, size_t lines_max, struct tsi_text *out);
void tsi_cli_show_failures(const json_t *status, struct tsi_text *out);
void tsi_cli_show_profile(const json_t *profile, struct tsi_text *out);

#endif
