// SPDX-License-Identifier: Apache-2.0
//
// Flags have the names that users of `dask scheduler` know, where there is such a flag.

#include "scheduler/daemon/options.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "engine/base/clock.h"
#include "engine/base/text.h"
#include "engine/daemon/command_line.h"
#include "engine/net/address.h"

#define DEFAULT_PORT 8786

static const char program[] = "tessera-scheduler";

static const char help[] =
    "Usage: tessera-scheduler [OPTION]...\n"
    "Start the scheduler of a Tessera cluster.\n"
    "\n"
    "By default, the scheduler serves only this user on this machine. It listens on a socket\n"
    "in a private directory, and writes a connection file that workers and clients find\n"
    "automatically.\n"
    "\n"
    "  --host HOST             listen on TCP at this address or name\n"
    "  --port PORT             listen on TCP at this port (default 8786; 0: any free port)\n"
    "  --interface NAME        listen on TCP at the address of this network interface\n"
    "  --scheduler-file FILE   where to write the connection file\n"
    "                          (default $XDG_RUNTIME_DIR/tessera/scheduler.json)\n"
    "  --insecure              listen on TCP without encryption or authentication\n"
    "  --new-keys              generate new keys, which invalidates earlier connection files\n"
    "  --worker-ttl DURATION   consider a worker lost after this much silence (default 15s)\n"
    "  --allowed-failures N    run a task again after up to N crashes or other losses of its\n"
    "                          worker (default: 4 for calls and 2 for chunks, but none if a\n"
    "                          function on chunks has certainly caused the crash)\n"
    "  --idle-timeout DURATION exit after this long without work (default: never)\n"
    "  --pid-file FILE         write the process ID to this file\n"
    "  --record FILE           record every event and decision, for debugging\n"
    "  --journal PATH          keep a journal in this file or directory, so that computes\n"
    "                          continue when the scheduler is restarted\n"
    "  --client-lease DURATION with a journal, how long jobs wait for a disconnected client\n"
    "                          (default 30s)\n"
    "  --result-lease DURATION how long to keep unclaimed results of detached computes\n"
    "                          (default 1h)\n"
    "  --result-limit SIZE     total memory for those results (default 16GiB)\n"
    "  --queue-limit SIZE      memory for tasks, messages and their results (default 1GiB)\n"
    "  --dashboard-address [HOST]:PORT\n"
    "                          the address of the dashboard and /metrics (default: a free\n"
    "                          port on loopback)\n"
    "  --dashboard-token-file FILE\n"
    "                          read the token from this file instead of generating one\n"
    "  --no-dashboard-token    let all users of this machine view a dashboard on loopback\n"
    "  --no-dashboard          do not serve the dashboard\n"
    "  --log-level LEVEL       error, warning, info or debug (default info)\n"
    "  --log-format FORMAT     plain or json (default plain)\n"
    "  --version               print the version and exit\n"
    "  --help                  print this help and exit\n"
    "\n"
    "On SIGTERM, SIGINT or SIGHUP, the scheduler refuses new jobs, finishes the running ones\n"
    "and exits. A second signal stops it immediately.\n"
    "\n"
    "Exit status: 0 after a clean shutdown, 1 after a failure, 2 for an invalid command line.\n";

enum option_id {
    OPTION_BEFORE_FIRST = 255,
#define TSI_FLAG(id, name, has_arg, is_shared) OPTION_##id,
#include "engine/net/scheduler_flags.def"
#undef TSI_FLAG
};

static const struct option flags[] = {
#define TSI_FLAG(id, name, has_arg, is_shared) {name, has_arg, NULL, OPTION_##id},
#include "engine/net/scheduler_flags.def"
#undef TSI_FLAG
};

// What of the address the command line names.
struct place {
    char host[TSI_WIRE_ENDPOINT_MAX];
    int port; // −1: not given
};

struct target {
    struct tsi_scheduler_options *options;
    struct place place;
};

static bool
parse_up_to(const char *text, long most, int *number)
{
    char *end;
    const long value = strtol(text, &end, 10);
    *number = (int)value;
    return end != text && *end == '\0' && value >= 0 && value <= most;
}

static bool
parse_port(const char *text, int *port)
{
    return parse_up_to(text, 65535, port);
}

static bool
set_allowed_failures(const char *text, struct tsi_scheduler_options *options)
{
    int allowed = 0;
    if (!parse_up_to(text, INT16_MAX, &allowed)) {
        return false;
    }
    options->losses_max = allowed + 1;
    return true;
}

// HOST may have its scheme and port with it.
static bool
set_host(const char *text, struct place *place)
{
    char address[TSI_WIRE_ENDPOINT_MAX];
    const char *host = strncmp(text, "tcp://", 6) == 0 ? text + 6 : text;
    if (!tsi_address_has_scheme(host) && tsi_address_read(host, address, sizeof address)) {
        tsi_address_host(address, place->host, sizeof place->host);
        return parse_port(strrchr(address, ':') + 1, &place->port);
    }
    const size_t count = strlen(host);
    const bool is_bracketed = count > 2 && host[0] == '[' && host[count - 1] == ']';
    const int length = snprintf(place->host, sizeof place->host, "%.*s",
                                (int)count - (is_bracketed ? 2 : 0), host + (is_bracketed ? 1 : 0));
    return length > 0 && length < (int)sizeof place->host && strchr(place->host, '/') == NULL;
}

// Without a host it is loopback.
static bool
set_page(const char *text, struct tsi_scheduler_options *options)
{
    const char *colon = strrchr(text, ':');
    const int length = colon != NULL ? (int)(colon - text) : 0;
    const int bracket = length > 2 && text[0] == '[' && text[length - 1] == ']' ? 1 : 0;
    if (length > 0) {
        snprintf(options->page_host, sizeof options->page_host, "%.*s", length - 2 * bracket,
                 text + bracket);
    }
    options->is_page_named = true;
    return parse_port(colon != NULL ? colon + 1 : text, &options->page_port);
}

static bool
set_option(void *context, int id, const char *value)
{
    struct target *target = context;
    struct tsi_scheduler_options *options = target->options;
    struct place *place = &target->place;
    switch (id) {
    case OPTION_HOST:
        return set_host(value, place);
    case OPTION_PORT:
        return parse_port(value, &place->port);
    case OPTION_INTERFACE:
        return tsi_command_line_interface(program, value, place->host);
    case OPTION_FILE:
        return tsi_command_line_copy(options->connection_file, sizeof options->connection_file,
                                     value);
    case OPTION_NEW_KEYS:
        options->new_keys = true;
        return true;
    case OPTION_TTL:
        return tsi_text_parse_duration(value, &options->worker_ttl_ns) &&
               options->worker_ttl_ns > 0;
    case OPTION_FAILURES:
        return set_allowed_failures(value, options);
    case OPTION_IDLE:
        return tsi_text_parse_duration(value, &options->idle_timeout_ns);
    case OPTION_PID:
        return tsi_command_line_copy(options->pid_file, sizeof options->pid_file, value);
    case OPTION_JOURNAL:
        return tsi_command_line_copy(options->journal, sizeof options->journal, value);
    case OPTION_LEASE:
        return tsi_text_parse_duration(value, &options->client_lease_ns);
    case OPTION_RESULT_LEASE:
        return tsi_text_parse_duration(value, &options->result_lease_ns);
    case OPTION_RESULT_LIMIT:
        return tsi_text_parse_bytes(value, UINT64_MAX, &options->result_bytes_max);
    case OPTION_QUEUE_LIMIT:
        return tsi_text_parse_bytes(value, UINT64_MAX, &options->queue_bytes_max);
    case OPTION_PAGE:
        return set_page(value, options);
    case OPTION_PAGE_TOKEN:
        return tsi_command_line_copy(options->page_token_file, sizeof options->page_token_file,
                                     value);
    case OPTION_NO_PAGE_TOKEN:
        options->is_page_open = true;
        return true;
    case OPTION_NO_PAGE:
        options->has_no_page = true;
        return true;
    default:
        return false;
    }
}

static bool
finish(struct tsi_scheduler_options *options, const struct place *place, int *exit_code)
{
    const bool is_tcp = place->host[0] != '\0' || place->port >= 0;
    const bool is_ipv6 = strchr(place->host, ':') != NULL;
    if (!is_tcp) {
        return true;
    }
    // Without a host only this machine is meant: whoever wants others to come in says where.
    const int length =
        snprintf(options->address, sizeof options->address, "tcp://%s%s%s:%d", is_ipv6 ? "[" : "",
                 place->host[0] != '\0' ? place->host : "127.0.0.1", is_ipv6 ? "]" : "",
                 place->port >= 0 ? place->port : DEFAULT_PORT);
    if (length < 0 || (size_t)length >= sizeof options->address) {
        return tsi_command_line_refuse(program, "host", place->host, exit_code);
    }
    return true;
}

bool
tsi_scheduler_options_read(int argc, char **argv, struct tsi_scheduler_options *options,
                           int *exit_code)
{
    struct target target = {.options = options, .place = {.port = -1}};
    const struct tsi_command_line line = {.program = program,
                                          .help = help,
                                          .flags = flags,
                                          .flag_count = sizeof flags / sizeof *flags,
                                          .insecure = &options->insecure,
                                          .record_file = options->record_file,
                                          .set = set_option,
                                          .options = &target};
    *options = (struct tsi_scheduler_options){.worker_ttl_ns = 15 * TSI_SECOND,
                                              .queue_bytes_max = (uint64_t)1 << 30,
                                              .page_host = "127.0.0.1",
                                              .client_lease_ns = 30 * TSI_SECOND,
                                              .result_lease_ns = 3600 * TSI_SECOND,
                                              .result_bytes_max = (uint64_t)16 << 30};
    return tsi_command_line_read(&line, argc, argv, exit_code) &&
           finish(options, &target.place, exit_code);
}
