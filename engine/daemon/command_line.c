// SPDX-License-Identifier: Apache-2.0
//
// Wrong command lines end with 2, as those of most programs do.

#include "engine/daemon/command_line.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/check.h"
#include "engine/base/file_name.h"
#include "engine/net/interface.h"
#include "tessera/version.h"

#define EXIT_USAGE 2

enum { FLAGS_MAX = 64 };

enum common_flag {
    FLAG_LOG_LEVEL = 1,
    FLAG_LOG_FORMAT,
    FLAG_INSECURE,
    FLAG_RECORD,
    FLAG_VERSION,
    FLAG_HELP,
};

static const struct option common[] = {
    {"log-level", required_argument, NULL, FLAG_LOG_LEVEL},
    {"log-format", required_argument, NULL, FLAG_LOG_FORMAT},
    {"insecure", no_argument, NULL, FLAG_INSECURE},
    {"record", required_argument, NULL, FLAG_RECORD},
    {"version", no_argument, NULL, FLAG_VERSION},
    {"help", no_argument, NULL, FLAG_HELP},
    {NULL, 0, NULL, 0},
};

static bool
end(int *exit_code, int code)
{
    *exit_code = code;
    return false;
}

static void
point_to_help(const char *program)
{
    fprintf(stderr, "Try '%s --help'.\n", program);
}

bool
tsi_command_line_refuse(const char *program, const char *flag, const char *value, int *exit_code)
{
    fprintf(stderr, "%s: --%s: cannot use '%s'\n", program, flag, value != NULL ? value : "");
    point_to_help(program);
    return end(exit_code, EXIT_USAGE);
}

bool
tsi_command_line_copy(char *out, size_t bytes, const char *text)
{
    char expanded[TSI_PATH_MAX];
    return snprintf(out, bytes, "%s", tsi_file_name_expand(text, expanded)) < (int)bytes;
}

bool
tsi_command_line_interface(const char *program, const char *name, char host[TSI_WIRE_ENDPOINT_MAX])
{
    struct tsi_error error;
    if (tsi_interface_address(name, host, TSI_WIRE_ENDPOINT_MAX, &error) != TESS_OK) {
        fprintf(stderr, "%s: %s\n", program, error.text);
        return false;
    }
    return true;
}

struct log {
    enum tsi_log_level level;
    bool json;
};

static bool
set(const struct tsi_command_line *line, struct log *log, int id, const char *value)
{
    switch (id) {
    case FLAG_LOG_LEVEL:
        return tsi_log_level_parse(value, &log->level);
    case FLAG_LOG_FORMAT:
        log->json = strcmp(value, "json") == 0;
        return log->json || strcmp(value, "plain") == 0;
    case FLAG_INSECURE:
        *line->insecure = true;
        return true;
    case FLAG_RECORD:
        return tsi_command_line_copy(line->record_file, TSI_PATH_MAX, value);
    default:
        return line->set(line->options, id, value);
    }
}

bool
tsi_command_line_read(const struct tsi_command_line *line, int argc, char **argv, int *exit_code)
{
    struct option flags[FLAGS_MAX + sizeof common / sizeof *common];
    struct log log = {.level = TSI_LOG_INFO};
    int index = 0;
    int id;
    TSI_CHECK(line->flag_count <= FLAGS_MAX);
    memcpy(flags, line->flags, (size_t)line->flag_count * sizeof *flags);
    memcpy(flags + line->flag_count, common, sizeof common);
    *exit_code = EXIT_SUCCESS;
    while ((id = getopt_long(argc, argv, "", flags, &index)) != -1) {
        if (id == FLAG_HELP) {
            fputs(line->help, stdout);
            return false;
        }
        if (id == FLAG_VERSION) {
            printf("%s %s\n", line->program, tess_version());
            return false;
        }
        if (id == '?') {
            point_to_help(line->program);
            return end(exit_code, EXIT_USAGE);
        }
        // An empty value is a variable that was not set, and not a wish for the default. A flag
        // that takes none does not look at it.
        const char *const value = optarg != NULL ? optarg : "no value";
        if (value[0] == '\0' || !set(line, &log, id, value)) {
            return tsi_command_line_refuse(line->program, flags[index].name, optarg, exit_code);
        }
    }
    if (argc - optind > line->arguments_max) {
        fprintf(stderr, "%s: unexpected argument '%s'\n", line->program,
                argv[optind + line->arguments_max]);
        return end(exit_code, EXIT_USAGE);
    }
    tsi_log_setup(log.level, log.json);
    tsi_log_find_user();
    return true;
}
