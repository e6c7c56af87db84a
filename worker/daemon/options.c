// SPDX-License-Identifier: Apache-2.0
//
// Flags have the names that users of `dask worker` know, where there is such a flag.

#include "worker/daemon/options.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/machine.h"
#include "engine/base/numa.h"
#include "engine/base/text.h"
#include "engine/daemon/command_line.h"
#include "engine/net/address.h"
#include "engine/storage/backend/url.h"

static const char program[] = "tessera-worker";

static const char help[] =
    "Usage: tessera-worker [OPTION]... [SCHEDULER]\n"
    "Start a worker of a Tessera cluster.\n"
    "\n"
    "SCHEDULER is an address (tcp://host:port, host:port, ipc://path) or a connection file.\n"
    "The default is $TESSERA_SCHEDULER, or else the file that tessera-scheduler writes by\n"
    "default. The worker waits for the file to appear.\n"
    "\n"
    "  --scheduler-file FILE     the scheduler's connection file\n"
    "  --insecure                connect over TCP without encryption or authentication\n"
    "  --nthreads N              tasks to run at once, up to 512 (default or 0: one per\n"
    "                            available CPU)\n"
    "  --numa-node N             run on the CPUs of this NUMA node\n"
    "  --memory-limit SIZE       memory for the worker and its runners: a size such as 4GiB, a\n"
    "                            fraction such as 0.5, or 1 or 0 for all that is available\n"
    "                            (default auto: shared equally by the workers of a host)\n"
    "  --soft-memory-limit       apply that limit only to chunks, and not to the memory that\n"
    "                            functions and runners allocate\n"
    "  --spill-dir DIR           where to spill chunks that do not fit in memory\n"
    "                            (default: $TMPDIR, or else /var/tmp)\n"
    "  --spill-limit SIZE        disk space for spilled chunks; 0: none (default: no limit)\n"
    "  --name NAME               the worker's name in logs and messages\n"
    "  --host HOST               the address at which the worker serves its chunks\n"
    "  --interface NAME          take that address from this network interface\n"
    "  --port PORT[:LAST]        the TCP port for serving chunks, or a range from which to\n"
    "                            take the first free port (default: any free port)\n"
    "  --listen-address ADDRESS  the same as --host and --port, in the form tcp://HOST:PORT\n"
    "  --contact-address ADDRESS the address that others use to reach that port, if it differs,\n"
    "                            as behind NAT\n"
    "  --local-directory DIR     directory to work in and to spill to; created if necessary\n"
    "  --allow-path DIR          allow computes to access files only below DIR; repeatable\n"
    "  --allow-url URL           allow computes to use stores below this URL; repeatable\n"
    "  --module FILE             offer the functions of this shared library; repeatable\n"
    "  --python-module FILE      offer the functions of this Python file or module, using the\n"
    "                            interpreter in $TESSERA_PYTHON (default: that of the package,\n"
    "                            or python3); repeatable\n"
    "  --allow-pickle            run Python code that clients send, such as lambdas; cannot be\n"
    "                            combined with --insecure, --allow-path or --allow-url\n"
    "  --runners N               processes that run the tasks of these modules, for each of C\n"
    "                            and Python (default: one per thread; 0: none)\n"
    "  --run-calls PLACE         run pickled calls in runners (default), or in threads\n"
    "  --resources AMOUNTS       abstract resources that calls can ask for, such as\n"
    "                            \"GPU=2 MEM=10e9\"\n"
    "  --record FILE             record every event and decision, for debugging\n"
    "  --death-timeout DURATION  exit after this long without a scheduler (default: never)\n"
    "  --no-restart              exit when the worker dies, instead of restarting it\n"
    "  --no-nanny                run without the parent process that reports how the worker\n"
    "                            died and restarts it\n"
    "  --mpi                     under mpirun or srun, the same as 'tessera launch'\n"
    "  --log-level LEVEL         error, warning, info or debug (default info)\n"
    "  --log-format FORMAT       plain or json (default plain)\n"
    "  --version                 print the version and exit\n"
    "  --help                    print this help and exit\n"
    "\n"
    "On SIGTERM, SIGINT or SIGHUP, the worker finishes its running tasks, gives other workers\n"
    "the chunks that only it holds, and exits. A second signal stops it immediately.\n"
    "\n"
    "Exit status: 0 after a clean shutdown, 1 after a failure, 2 for an invalid command line,\n"
    "3 if there was no scheduler within the death timeout, 4 if the scheduler refused the\n"
    "worker, and 128 plus the signal's number if a signal killed it.\n";

enum option_id {
    OPTION_FILE = 256,
    OPTION_THREADS,
    OPTION_NUMA_NODE,
    OPTION_MEMORY,
    OPTION_SOFT_MEMORY,
    OPTION_SPILL_DIR,
    OPTION_SPILL_LIMIT,
    OPTION_NAME,
    OPTION_HOST,
    OPTION_INTERFACE,
    OPTION_PORT,
    OPTION_LISTEN,
    OPTION_CONTACT,
    OPTION_DIRECTORY,
    OPTION_ALLOW,
    OPTION_ALLOW_URL,
    OPTION_ALLOW_PICKLE,
    OPTION_MODULE,
    OPTION_PYTHON_MODULE,
    OPTION_RUNNERS,
    OPTION_RUN_CALLS,
    OPTION_RESOURCES,
    OPTION_DEATH,
    OPTION_NO_RESTART,
    OPTION_NO_NANNY,
};

static const struct option flags[] = {
    {"scheduler-file", required_argument, NULL, OPTION_FILE},
    {"nthreads", required_argument, NULL, OPTION_THREADS},
    {"numa-node", required_argument, NULL, OPTION_NUMA_NODE},
    {"memory-limit", required_argument, NULL, OPTION_MEMORY},
    {"soft-memory-limit", no_argument, NULL, OPTION_SOFT_MEMORY},
    {"spill-dir", required_argument, NULL, OPTION_SPILL_DIR},
    {"spill-limit", required_argument, NULL, OPTION_SPILL_LIMIT},
    {"name", required_argument, NULL, OPTION_NAME},
    {"host", required_argument, NULL, OPTION_HOST},
    {"interface", required_argument, NULL, OPTION_INTERFACE},
    {"port", required_argument, NULL, OPTION_PORT},
    {"worker-port", required_argument, NULL, OPTION_PORT},
    {"listen-address", required_argument, NULL, OPTION_LISTEN},
    {"contact-address", required_argument, NULL, OPTION_CONTACT},
    {"local-directory", required_argument, NULL, OPTION_DIRECTORY},
    {"allow-path", required_argument, NULL, OPTION_ALLOW},
    {"allow-url", required_argument, NULL, OPTION_ALLOW_URL},
    {"allow-pickle", no_argument, NULL, OPTION_ALLOW_PICKLE},
    {"module", required_argument, NULL, OPTION_MODULE},
    {"python-module", required_argument, NULL, OPTION_PYTHON_MODULE},
    {"runners", required_argument, NULL, OPTION_RUNNERS},
    {"run-calls", required_argument, NULL, OPTION_RUN_CALLS},
    {"resources", required_argument, NULL, OPTION_RESOURCES},
    {"death-timeout", required_argument, NULL, OPTION_DEATH},
    {"no-restart", no_argument, NULL, OPTION_NO_RESTART},
    {"no-nanny", no_argument, NULL, OPTION_NO_NANNY},
};

static bool
parse_number(const char *text, long most, int *number)
{
    char *end;
    const long value = strtol(text, &end, 10);
    *number = (int)value;
    return text[0] >= '0' && text[0] <= '9' && *end == '\0' && value <= most;
}

// As `dask worker` has it: a number up to 1 is a share, and 0 is no limit of its own.
static bool
parse_memory(const char *text, uint64_t *bytes)
{
    *bytes = 0;
    if (strcmp(text, "auto") == 0) {
        return true;
    }
    if (!tsi_text_parse_bytes(strcmp(text, "1") == 0 ? "1.0" : text, tsi_machine_memory_bytes(),
                              bytes)) {
        return false;
    }
    *bytes = *bytes == 0 ? UINT64_MAX : *bytes;
    return true;
}

static bool
parse_spill_limit(const char *text, uint64_t *bytes)
{
    *bytes = 0;
    return strcmp(text, "0") == 0 || tsi_text_parse_bytes(text, UINT64_MAX, bytes);
}

static bool
add_path(const char *path, const char *paths[TSI_WORKER_PATHS_MAX], int *count)
{
    if (*count == TSI_WORKER_PATHS_MAX) {
        return false;
    }
    paths[(*count)++] = path;
    return true;
}

// Reads a tcp address with a host and a port that is not 0.
static bool
parse_address(const char *text, char address[TSI_WIRE_ENDPOINT_MAX])
{
    char host[TSI_WIRE_ENDPOINT_MAX];
    struct tsi_ports ports;
    if (!tsi_address_read(text, address, TSI_WIRE_ENDPOINT_MAX)) {
        return false;
    }
    tsi_address_host(address, host, sizeof host);
    return host[0] != '\0' && strpbrk(address, " \t\n") == NULL &&
           tsi_ports_read(strrchr(address, ':') + 1, &ports) && ports.first != 0;
}

// Others can use neither a wildcard nor a range of ports.
static bool
parse_contact_address(const char *text, char address[TSI_WIRE_ENDPOINT_MAX])
{
    char host[TSI_WIRE_ENDPOINT_MAX];
    if (!parse_address(text, address)) {
        return false;
    }
    tsi_address_host(address, host, sizeof host);
    return strcmp(host, "0.0.0.0") != 0 && strcmp(host, "::") != 0 &&
           (strchr(host, ':') == NULL || strchr(address, '[') != NULL);
}

static bool
parse_listen_address(const char *text, struct tsi_worker_options *options)
{
    char address[TSI_WIRE_ENDPOINT_MAX];
    if (!parse_address(text, address)) {
        return false;
    }
    tsi_address_host(address, options->host, sizeof options->host);
    return tsi_ports_read(strrchr(address, ':') + 1, &options->ports);
}

static bool
set_resources(struct tsi_worker_options *options, const char *text)
{
    struct tsi_amounts amounts;
    return tsi_amounts_parse(text, strlen(text), &amounts) &&
           tsi_command_line_copy(options->resources, sizeof options->resources, text);
}

// The options for processors, memory and disk.
static bool
set_capacity(struct tsi_worker_options *options, int id, const char *value)
{
    switch (id) {
    case OPTION_NUMA_NODE:
        return parse_number(value, TSI_NUMA_NODES_MAX - 1, &options->numa_node);
    case OPTION_THREADS:
        return parse_number(value, TSI_THREADS_MAX, &options->threads);
    case OPTION_MEMORY:
        return parse_memory(value, &options->memory_bytes);
    case OPTION_SOFT_MEMORY:
        options->has_soft_limit = true;
        return true;
    case OPTION_SPILL_DIR:
        return tsi_command_line_copy(options->spill_directory, sizeof options->spill_directory,
                                     value);
    case OPTION_SPILL_LIMIT:
        return parse_spill_limit(value, &options->spill_bytes);
    default:
        return false;
    }
}

static bool
set_option(void *context, int id, const char *value)
{
    struct tsi_worker_options *options = context;
    switch (id) {
    case OPTION_FILE:
        return tsi_command_line_copy(options->scheduler, sizeof options->scheduler, value);
    case OPTION_NAME:
        return tsi_command_line_copy(options->name, sizeof options->name, value);
    case OPTION_HOST:
        return tsi_command_line_copy(options->host, sizeof options->host, value);
    case OPTION_INTERFACE:
        return tsi_command_line_interface(program, value, options->host);
    case OPTION_PORT:
        return tsi_ports_read(value, &options->ports);
    case OPTION_LISTEN:
        return parse_listen_address(value, options);
    case OPTION_CONTACT:
        return parse_contact_address(value, options->contact_address);
    case OPTION_DIRECTORY:
        return tsi_command_line_copy(options->local_directory, sizeof options->local_directory,
                                     value);
    case OPTION_ALLOW:
        return add_path(value, options->allow_paths, &options->allow_path_count);
    case OPTION_RUNNERS:
        return parse_number(value, TSI_THREADS_MAX, &options->runners);
    case OPTION_RUN_CALLS:
        options->calls_on_threads = strcmp(value, "threads") == 0;
        return options->calls_on_threads || strcmp(value, "runners") == 0;
    case OPTION_ALLOW_URL:
        return tsi_url_check_form(value, NULL) == TESS_OK &&
               add_path(value, options->allow_urls, &options->allow_url_count);
    case OPTION_ALLOW_PICKLE:
        options->allow_pickle = true;
        return true;
    case OPTION_PYTHON_MODULE:
        return add_path(value, options->python_modules, &options->python_module_count);
    case OPTION_MODULE:
        return add_path(value, options->modules, &options->module_count);
    case OPTION_RESOURCES:
        return set_resources(options, value);
    case OPTION_DEATH:
        return tsi_text_parse_duration(value, &options->death_timeout_ns);
    case OPTION_NO_RESTART:
        options->restart = false;
        return true;
    case OPTION_NO_NANNY:
        options->nanny = false;
        return true;
    default:
        return set_capacity(options, id, value);
    }
}

static bool
take_scheduler(int argc, char **argv, struct tsi_worker_options *options, int *exit_code)
{
    const char *environment = getenv("TESSERA_SCHEDULER");
    const char *named = argc > optind                   ? argv[optind]
                        : options->scheduler[0] != '\0' ? NULL
                                                        : environment;
    char both[TSI_PATH_MAX];
    if (argc > optind && !options->insecure &&
        tsi_connection_combine(named, options->scheduler, both, sizeof both)) {
        named = both;
    }
    if (named != NULL &&
        !tsi_command_line_copy(options->scheduler, sizeof options->scheduler, named)) {
        return tsi_command_line_refuse(program, "scheduler-file", named, exit_code);
    }
    return true;
}

// Puts the directory `base` before the path in `path` unless that is whole. False if it does not
// fit.
static bool
make_whole(const char *base, char path[TSI_PATH_MAX])
{
    char whole[TSI_PATH_MAX];
    if (path[0] == '/') {
        return true;
    }
    const int length = snprintf(whole, sizeof whole, "%s/%s", base, path);
    if (length < 0 || (size_t)length >= sizeof whole) {
        return false;
    }
    memcpy(path, whole, sizeof whole);
    return true;
}

// Whether the user's word for the scheduler is a relative path.
static bool
is_relative(const char *scheduler)
{
    char address[TSI_WIRE_ENDPOINT_MAX];
    const bool is_address =
        tsi_address_has_scheme(scheduler) || tsi_address_read(scheduler, address, sizeof address);
    return scheduler[0] != '\0' && scheduler[0] != '/' &&
           (access(scheduler, F_OK) == 0 || !is_address);
}

// The worker changes to its directory, and spills there if nothing else is said. The connection
// file is where the command was given; one that is only there in the worker's directory is found,
// too.
static bool
settle_directory(struct tsi_worker_options *options)
{
    char here[TSI_PATH_MAX];
    char there[TSI_PATH_MAX];
    if (options->local_directory[0] == '\0') {
        return true;
    }
    if (getcwd(here, sizeof here) == NULL || !make_whole(here, options->local_directory)) {
        return false;
    }
    // One that is there and only to be read from is no place for chunks.
    if (options->spill_directory[0] == '\0' &&
        (access(options->local_directory, W_OK) == 0 || errno == ENOENT)) {
        memcpy(options->spill_directory, options->local_directory, TSI_PATH_MAX);
    }
    if (!is_relative(options->scheduler)) {
        return true;
    }
    memcpy(there, options->scheduler, sizeof there);
    const bool is_there = access(options->scheduler, F_OK) != 0 &&
                          make_whole(options->local_directory, there) && access(there, F_OK) == 0;
    return make_whole(is_there ? options->local_directory : here, options->scheduler);
}

// Nobody could forward to a port that is chosen anew at each start, so the worker listens at the
// port of its contact address unless it is given another.
static void
settle_port(struct tsi_worker_options *options)
{
    if (options->contact_address[0] != '\0' && options->ports.first == 0) {
        (void)tsi_ports_read(strrchr(options->contact_address, ':') + 1, &options->ports);
    }
}

static bool
check_pickle(const struct tsi_worker_options *options, int *exit_code)
{
    const char *conflict =
        options->insecure               ? "--insecure: anyone on the network could run code here"
        : options->allow_path_count > 0 ? "--allow-path, which pickled code could bypass"
        : options->allow_url_count > 0  ? "--allow-url, which pickled code could bypass"
                                        : NULL;
    if (options->calls_on_threads && !options->allow_pickle) {
        fprintf(stderr, "%s: --run-calls=threads needs --allow-pickle\n", program);
        *exit_code = TSI_WORKER_EXIT_NO_MODULE;
        return false;
    }
    if (!options->allow_pickle || conflict == NULL) {
        return true;
    }
    fprintf(stderr, "%s: --allow-pickle cannot be combined with %s\n", program, conflict);
    *exit_code = TSI_WORKER_EXIT_NO_MODULE;
    return false;
}

bool
tsi_worker_options_read(int argc, char **argv, struct tsi_worker_options *options, int *exit_code)
{
    const struct tsi_command_line line = {.program = program,
                                          .help = help,
                                          .flags = flags,
                                          .flag_count = sizeof flags / sizeof *flags,
                                          .arguments_max = 1,
                                          .insecure = &options->insecure,
                                          .record_file = options->record_file,
                                          .set = set_option,
                                          .options = options};
    *options = (struct tsi_worker_options){
        .runners = -1, .numa_node = -1, .spill_bytes = UINT64_MAX, .nanny = true, .restart = true};
    if (!tsi_command_line_read(&line, argc, argv, exit_code)) {
        return false;
    }
    settle_port(options);
    return check_pickle(options, exit_code) && take_scheduler(argc, argv, options, exit_code) &&
           (settle_directory(options) ||
            tsi_command_line_refuse(program, "local-directory", options->local_directory,
                                    exit_code));
}
