// SPDX-License-Identifier: Apache-2.0
//
// tessera: the program. The first word is a command; all commands find their scheduler alike.

#include <errno.h>
#include <fcntl.h>
#include <getopt.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/limits.h"
#include "engine/base/memory.h"
#include "engine/base/shared_fs.h"
#include "engine/net/connection.h"
#include "scheduler/cli/cli.h"
#include "tessera/version.h"

static const char help[] =
    "Usage: tessera COMMAND [OPTION]... [SCHEDULER]\n"
    "       tessera launch [-n N|--numa] [--all-ranks] [FLAG]... [-- PROGRAM [ARGUMENT]...]\n"
    "       tessera -A APP worker|beat|...     for an application of tessera.celery\n"
    "Inspect a Tessera cluster, stop its work, or start one.\n"
    "\n"
    "  status    show workers, jobs and tasks, what they wait for, and the dashboard's link\n"
    "  top       show the status, refreshed until you press q\n"
    "  failures  show the latest failures of jobs and tasks, with their tracebacks\n"
    "  profile   show the time that a job spent in each operation\n"
    "  trace     print a timeline of a job's tasks, as JSON that Perfetto opens\n"
    "  metrics   print the metrics that Prometheus reads from /metrics\n"
    "  cancel    cancel a job or terminate tasks; --job and --task may be omitted before a\n"
    "            NUMBER or an ID\n"
    "  purge     discard the tasks that have not started\n"
    "  keys      print the keys that a worker or client needs, without the scheduler's secret;\n"
    "            SCHEDULER may also be the scheduler's .keys file\n"
    "  launch    start -n N ranks on this host, or run under mpirun or srun. Rank 0 runs the\n"
    "            scheduler and PROGRAM, and the others are workers. With --all-ranks, every\n"
    "            rank runs PROGRAM, which may use tessera.mpi or call tess_worker_run().\n"
    "            --numa starts one worker on each NUMA node of this host.\n"
    "            A FLAG is an option of tessera-scheduler or tessera-worker.\n"
    "\n"
    "SCHEDULER is an address or a connection file. The default is $TESSERA_SCHEDULER, or else\n"
    "the file that tessera-scheduler writes by default.\n"
    "\n"
    "  --scheduler-file FILE   the same as SCHEDULER; with an address, its keys\n"
    "  --insecure              allow a TCP connection without encryption or authentication\n"
    "  --json                  print JSON, one document per line\n"
    "  --job NUMBER            cancel, profile, trace: the job (the last two default to the\n"
    "                          latest job)\n"
    "  --task ID               cancel: the task, as 16 hexadecimal digits\n"
    "  --function PATTERN      cancel, purge: the tasks of functions such as 'tasks.*'\n"
    "  --all                   cancel: all jobs and tasks\n"
    "  --error TEXT            cancel, purge: make the work fail with this message instead\n"
    "  --interval DURATION     top: the time between updates (default 1s)\n"
    "  --timeout DURATION      how long to wait for the scheduler (default 5s)\n"
    "  --version               print the version and exit\n"
    "  --help                  print this help and exit\n"
    "\n"
    "Exit status: 0 on success, 1 after a failure, 2 for an invalid command line.\n";

static const struct command {
    const char *name;
    int (*run)(const struct tsi_cli_options *options);
    bool ends_work;
} commands[] = {
    {"status", tsi_cli_status, false},    {"top", tsi_cli_top, false},
    {"profile", tsi_cli_profile, false},  {"trace", tsi_cli_trace, false},
    {"metrics", tsi_cli_metrics, false},  {"failures", tsi_cli_failures, false},
    {"cancel", tsi_cli_cancel, true},     {"purge", tsi_cli_purge, true},
    {"keys", tsi_cli_member_keys, false},
};

enum option_id {
    OPTION_FILE = 256,
    OPTION_INSECURE,
    OPTION_JSON,
    OPTION_JOB,
    OPTION_TASK,
    OPTION_FUNCTION,
    OPTION_ALL,
    OPTION_ERROR,
    OPTION_INTERVAL,
    OPTION_TIMEOUT,
    OPTION_VERSION,
    OPTION_HELP,
};

static const struct option flags[] = {
    {"scheduler-file", required_argument, NULL, OPTION_FILE},
    {"insecure", no_argument, NULL, OPTION_INSECURE},
    {"json", no_argument, NULL, OPTION_JSON},
    {"job", required_argument, NULL, OPTION_JOB},
    {"task", required_argument, NULL, OPTION_TASK},
    {"function", required_argument, NULL, OPTION_FUNCTION},
    {"all", no_argument, NULL, OPTION_ALL},
    {"error", required_argument, NULL, OPTION_ERROR},
    {"interval", required_argument, NULL, OPTION_INTERVAL},
    {"timeout", required_argument, NULL, OPTION_TIMEOUT},
    {"version", no_argument, NULL, OPTION_VERSION},
    {"help", no_argument, NULL, OPTION_HELP},
    {NULL, 0, NULL, 0},
};

static bool
parse_job(const char *text, uint32_t *job)
{
    char *end;
    const long long value = strtoll(text, &end, 10);
    *job = (uint32_t)value;
    return *end == '\0' && value > 0 && value <= UINT32_MAX;
}

static bool
parse_task(const char *text, uint64_t *task)
{
    *task = strtoull(text, NULL, 16);
    return strlen(text) == 16 && strspn(text, "0123456789abcdefABCDEF") == 16;
}

// A second selection would silently replace the first, so it is refused.
static bool
set_option(struct tsi_cli_options *options, int id, const char *value)
{
    switch (id) {
    case OPTION_FILE:
        options->scheduler = value;
        return *value != '\0';
    case OPTION_INSECURE:
        options->insecure = true;
        return true;
    case OPTION_JSON:
        options->json = true;
        return true;
    case OPTION_JOB:
        return options->job == 0 && parse_job(value, &options->job);
    case OPTION_TASK:
        options->has_task = !options->has_task && parse_task(value, &options->task);
        return options->has_task;
    case OPTION_FUNCTION:
        options->pattern = options->pattern == NULL ? value : "";
        return *options->pattern != '\0' && strlen(value) < TSI_ERROR_TEXT_MAX;
    case OPTION_ALL:
        options->all = true;
        return true;
    case OPTION_ERROR:
        options->error = value;
        return *value != '\0' && strlen(value) < TSI_ERROR_TEXT_MAX;
    case OPTION_INTERVAL:
        return tsi_text_parse_duration(value, &options->interval_ns) && options->interval_ns > 0;
    case OPTION_TIMEOUT:
        return tsi_text_parse_duration(value, &options->timeout_ns) && options->timeout_ns > 0;
    default:
        return false;
    }
}

static int
refuse(void)
{
    fputs("Try 'tessera --help'.\n", stderr);
    return TSI_CLI_EXIT_USAGE;
}

// The option that a word of `cancel` stands for. No address is a bare number, but a file may be.
static int
option_of(const char *word)
{
    uint64_t task;
    if (tsi_shared_fs_exists(AT_FDCWD, word)) {
        return OPTION_FILE;
    }
    return parse_task(word, &task)                                       ? OPTION_TASK
           : *word != '\0' && strspn(word, "0123456789") == strlen(word) ? OPTION_JOB
                                                                         : OPTION_FILE;
}

static int
run_command(const struct command *command, struct tsi_cli_options *options, char **words, int count)
{
    static char both[TSI_PATH_MAX];
    const char *file = options->scheduler != NULL && !options->insecure ? options->scheduler : "";
    bool has_scheduler = false;
    for (int i = 0; i < count; i++) {
        const int id = command->run == tsi_cli_cancel ? option_of(words[i]) : OPTION_FILE;
        if (id == OPTION_FILE ? has_scheduler : !set_option(options, id, words[i])) {
            fprintf(stderr, "tessera: unexpected argument '%s'\n", words[i]);
            return refuse();
        }
        has_scheduler = has_scheduler || id == OPTION_FILE;
        options->scheduler = id == OPTION_FILE ? words[i] : options->scheduler;
    }
    if (has_scheduler && tsi_connection_combine(options->scheduler, file, both, sizeof both)) {
        options->scheduler = both;
    }
    if (!command->ends_work &&
        (options->has_task || options->pattern != NULL || options->all || options->error != NULL)) {
        fputs("tessera: --task, --function, --all and --error are for cancel and purge\n", stderr);
        return refuse();
    }
    return command->run(options);
}

static int
run(struct tsi_cli_options *options, char **words, int count)
{
    if (count == 0) {
        fputs(help, stderr);
        return TSI_CLI_EXIT_USAGE;
    }
    for (size_t i = 0; i < sizeof commands / sizeof *commands; i++) {
        if (strcmp(words[0], commands[i].name) == 0) {
            return run_command(&commands[i], options, words + 1, count - 1);
        }
    }
    fprintf(stderr, "tessera: there is no command '%s'\n", words[0]);
    return refuse();
}

// The commands of an application of tessera.celery are written in Python.
static int
run_application(int argc, char **argv)
{
    const char *named = getenv("TESSERA_PYTHON");
    const char *python = named != NULL && named[0] != '\0' ? named : "python3";
    const char *const own[] = {python, "-P", "-m", "tessera.celery"};
    const size_t own_count = sizeof own / sizeof *own;
    char **words = tsi_calloc(own_count + (size_t)argc, sizeof *words);
    if (words != NULL) {
        memcpy(words, own, sizeof own);
        memcpy(words + own_count, argv + 1, (size_t)(argc - 1) * sizeof *words);
        execvp(python, words);
    }
    fprintf(stderr, "tessera: %s: %s; TESSERA_PYTHON names another interpreter\n", python,
            strerror(errno));
    tsi_free(words);
    return EXIT_FAILURE;
}

int
main(int argc, char **argv)
{
    const char *insecure = getenv("TESSERA_INSECURE");
    struct tsi_cli_options options = {.scheduler = getenv("TESSERA_SCHEDULER"),
                                      .insecure = insecure != NULL && strcmp(insecure, "1") == 0,
                                      .interval_ns = TSI_SECOND,
                                      .timeout_ns = 5 * TSI_SECOND};
    int index = 0;
    int id;
    if (argc > 1 && (strncmp(argv[1], "-A", 2) == 0 || strncmp(argv[1], "--app", 5) == 0)) {
        return run_application(argc, argv);
    }
    if (argc > 1 && strcmp(argv[1], "launch") == 0 &&
        (argc == 2 || strcmp(argv[2], "--help") != 0)) {
        return tsi_cli_launch(argv + 2);
    }
    while ((id = getopt_long(argc, argv, "", flags, &index)) != -1) {
        if (id == OPTION_HELP || id == OPTION_VERSION) {
            fputs(id == OPTION_HELP ? help : "tessera " TESS_VERSION_TEXT "\n", stdout);
            return EXIT_SUCCESS;
        }
        if (id == '?') {
            return refuse();
        }
        if (!set_option(&options, id, optarg)) {
            fprintf(stderr, "tessera: --%s: cannot use '%s'\n", flags[index].name, optarg);
            return refuse();
        }
    }
    return run(&options, argv + optind, argc - optind);
}
