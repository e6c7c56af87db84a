// SPDX-License-Identifier: Apache-2.0
//
// tessera-store: the program. A failure is told with its place, and the other arrays still have
// their turn. A signal cancels the compute, so that an array that is half written is removed.

#include <getopt.h>
#include <limits.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "engine/base/file_name.h"
#include "engine/base/text.h"
#include "engine/shell/shell.h"
#include "engine/storage/backend/disk.h"
#include "engine/storage/backend/url.h"
#include "engine/storage/dataset.h"
#include "engine/storage/netcdf/netcdf4.h"

#define EXIT_USAGE 2
// Links may make a ring of groups.
#define DEPTH_MAX 32
// After a signal the program ends by then, also if it has not tidied up.
#define STOPPING_SECONDS 10

static const char help[] =
    "Usage: tessera-store list|check [OPTION]... STORE\n"
    "       tessera-store copy [OPTION]... STORE TARGET\n"
    "Inspect or copy arrays in Zarr, HDF5, NetCDF, TIFF, NPZ and NPY.\n"
    "\n"
    "  list    list groups and arrays, with their dtypes, dimensions and chunks\n"
    "  check   read and decode every chunk\n"
    "  copy    copy to Zarr (a directory, NAME.zip or a URL) or to NetCDF-4 (NAME.nc), or\n"
    "          copy one array to NAME.npy\n"
    "\n"
    "STORE is a path or an http, https, s3 or gs URL. STORE/NAME is a group or an array in it.\n"
    "\n"
    "  --attributes          list: also print the attributes\n"
    "  --chunks SIZES        copy: chunk sizes by dimension (time=-1,x=32), or by position\n"
    "                        (-1,32) for arrays with that many axes; -1 is the whole axis\n"
    "                        (default: unchanged)\n"
    "  --shards SIZES        copy: shard sizes in the same form, as multiples of the chunks\n"
    "  --codec NAME          copy: zstd (default), blosc, gzip, zlib, lz4, bz2, lzma or none;\n"
    "                        for NetCDF zlib or none (default: zlib if the array is compressed)\n"
    "  --level NUMBER        copy: the compression level\n"
    "  --format 2|3          copy: the Zarr format (default 3)\n"
    "  --overwrite           copy: replace existing arrays, or the whole NetCDF file\n"
    "  --resume              copy: keep the chunks of an interrupted copy to Zarr, and continue "
    "it\n"
    "  --decode-cf           apply masks, scale and offset\n"
    "  --missing-is-error    treat a missing Zarr chunk as an error, not as the fill value\n"
    "  --salvage             also read the elements that an unfinished write covers\n"
    "  --anonymous           do not sign requests for STORE\n"
    "  --scheduler WHERE     compute on the cluster with this address or connection file\n"
    "  --nthreads NUMBER     threads to use without a cluster (default: one per CPU)\n"
    "  --memory-limit BYTES  memory to use without a cluster, such as 1GB (default: all)\n"
    "  --version             print the version and exit\n"
    "  --help                print this help and exit\n"
    "\n"
    "Exit status: 0 on success, 1 if anything failed or was skipped, 2 for an invalid command\n"
    "line.\n";

static const struct option flags[] = {
    {"attributes", no_argument, NULL, 'a'},
    {"chunks", required_argument, NULL, 'c'},
    {"shards", required_argument, NULL, 's'},
    {"codec", required_argument, NULL, 'C'},
    {"level", required_argument, NULL, 'l'},
    {"format", required_argument, NULL, 'f'},
    {"overwrite", no_argument, NULL, 'o'},
    {"resume", no_argument, NULL, 'r'},
    {"decode-cf", no_argument, NULL, 'd'},
    {"missing-is-error", no_argument, NULL, 'e'},
    {"salvage", no_argument, NULL, 'u'},
    {"anonymous", no_argument, NULL, 'A'},
    {"scheduler", required_argument, NULL, 'S'},
    {"nthreads", required_argument, NULL, 'n'},
    {"memory-limit", required_argument, NULL, 'm'},
    {"version", no_argument, NULL, 'v'},
    {"help", no_argument, NULL, 'h'},
    {NULL, 0, NULL, 0},
};

struct program {
    struct tsi_shell shell;
    tsi_shell_command *command;
    const char *scheduler;
    tess_session_options session;
    bool has_group; // the command was done to one
    bool has_root;  // it was done to the root
    bool has_failed;
};

static _Atomic int stopped_by;

static void
note_signal(int number)
{
    if (stopped_by == 0) {
        alarm(STOPPING_SECONDS);
    }
    stopped_by = number;
}

static int
goes_on(void *, const tess_progress *)
{
    return stopped_by == 0;
}

static bool
parse_int(const char *text, int low, int high, int *number)
{
    char *end = NULL;
    const long value = strtol(text, &end, 10);
    *number = (int)value;
    return end != text && *end == '\0' && value >= low && value <= high;
}

static bool
set_option(struct program *program, int id, const char *value)
{
    struct tsi_shell *shell = &program->shell;
    switch (id) {
    case 'c':
    case 's':
        *(id == 'c' ? &shell->chunks : &shell->shards) = value;
        return tsi_shell_sizes(value, &(tess_entry){0}, &(tess_chunks){0}) >= 0;
    case 'C':
        shell->writing.codecs = value;
        return *value != '\0';
    case 'l':
        shell->has_level = true;
        return parse_int(value, INT_MIN, INT_MAX, &shell->writing.level);
    case 'f':
        return parse_int(value, 2, 3, &shell->writing.format);
    case 'S':
        program->scheduler = value;
        return *value != '\0';
    case 'n':
        return parse_int(value, 1, INT_MAX, &program->session.threads);
    case 'm':
        return tsi_text_parse_bytes(value, 0, &program->session.memory_limit_bytes) &&
               program->session.memory_limit_bytes > 0;
    case 'o':
        shell->writing.mode = TESS_STORE_REPLACE;
        return true;
    default:
        shell->writing.resume |= id == 'r';
        shell->shows_attributes |= id == 'a';
        shell->reading.decode_cf |= id == 'd';
        shell->reading.missing_is_error |= id == 'e';
        shell->reading.salvage |= id == 'u';
        shell->reading.server.anonymous |= id == 'A';
        return true;
    }
}

// Tells of a failure at `name`, and returns whether there was none.
static bool
is_good(struct program *program, const char *name, tess_status status)
{
    struct tsi_shell *shell = &program->shell;
    if (status != TESS_OK) {
        fflush(stdout);
        fprintf(stderr, "tessera-store: %s%s%s\n", name, name[0] != '\0' ? ": " : "",
                shell->error.status != TESS_OK ? shell->error.text
                                               : tess_session_error(shell->session));
        shell->error.status = TESS_OK;
        program->has_failed = true;
    }
    return status == TESS_OK;
}

static bool
reports_unfinished(const struct program *program)
{
    return program->command != tsi_shell_validate && !program->shell.reading.salvage;
}

static tess_status
run_command(struct program *program, const char *name, const tess_entry *entry)
{
    const bool needs_elements =
        program->command == tsi_shell_copy || program->command == tsi_shell_check;
    const char *unfinished = tess_entry_unfinished(entry);
    if (unfinished != NULL && reports_unfinished(program)) {
        is_good(program, name,
                tsi_error_set(&program->shell.error, TESS_EFORMAT, "%s", unfinished));
    }
    if (entry->refusal != NULL && needs_elements && !tess_entry_has_strings(entry)) {
        return tsi_error_set(&program->shell.error, TESS_EFORMAT, "left out: %s", entry->refusal);
    }
    return program->command(&program->shell, name, entry);
}

// A new array is no member of its group until it is finished, but its folder is there.
static void
tell_unfinished_members(struct program *program, const char *name, const tess_entry *entry)
{
    struct tsi_arena arena = {0};
    const char *warning = entry->is_group && reports_unfinished(program)
                              ? tsi_shell_unfinished_member(&program->shell, name, entry, &arena)
                              : NULL;
    if (warning != NULL) {
        is_good(program, name, tsi_error_set(&program->shell.error, TESS_EFORMAT, "%s", warning));
    }
    tsi_arena_fini(&arena);
}

// Returns whether the others are to be visited.
static bool
visit(struct program *program, const char *name, int depth)
{
    struct tsi_shell *shell = &program->shell;
    tess_entry *entry = NULL;
    if (depth > DEPTH_MAX) {
        return is_good(program, name,
                       tsi_error_set(&shell->error, TESS_ELIMIT, "groups are nested deeper than %d",
                                     DEPTH_MAX));
    }
    const tess_status status = (tess_dataset_describe)(shell->session, shell->source, name, &entry);
    // What cannot be read does not keep the rest from being copied, and is told of then.
    const bool is_done = (status == TESS_OK || program->command != tsi_shell_validate) &&
                         is_good(program, name, status) &&
                         is_good(program, name, run_command(program, name, entry));
    bool continues = stopped_by == 0;
    program->has_root = depth == 0 ? is_done : program->has_root;
    program->has_group |= is_done && entry->is_group;
    for (int64_t i = 0; is_done && continues && i < entry->member_count; i++) {
        char member[TSI_PATH_MAX];
        const char *const *members =
            shell->netcdf != NULL ? entry->ordered_members : entry->members;
        continues =
            is_good(program, name, tsi_disk_join(member, name, members[i], &shell->error)) &&
            visit(program, member, depth + 1);
    }
    if (is_done) {
        tell_unfinished_members(program, name, entry);
    }
    tess_entry_free(entry);
    return continues;
}

// A store on a server is consolidated as it is written.
static void
finish_copy(struct program *program)
{
    struct tsi_shell *shell = &program->shell;
    const char *unused = shell->chunks != NULL && !shell->has_used_chunks ? shell->chunks
                         : !shell->has_used_shards                        ? shell->shards
                                                                          : NULL;
    if (shell->netcdf != NULL && program->has_root) {
        is_good(program, "", (tess_netcdf_save)(shell->netcdf, shell->target));
    } else if (program->has_group && !tsi_url_is(shell->target)) {
        is_good(program, "", (tess_consolidate)(shell->session, shell->target));
    }
    if (unused != NULL && !program->has_failed) {
        is_good(program, "",
                tsi_error_set(&shell->error, TESS_ECHUNKS,
                              "copied, but the sizes '%s' fit no array", unused));
    }
}

static void
copy(struct program *program, const char *source)
{
    struct tsi_shell *shell = &program->shell;
    tess_open_options plain = shell->reading;
    plain.decode_cf = false;
    if (shell->reading.decode_cf) {
        is_good(program, "",
                (tess_dataset_open)(shell->session, source, &plain, &shell->plain_source));
    }
    if (tsi_netcdf4_is_file_name(shell->target)) {
        shell->netcdf = tess_netcdf_new(shell->session);
        is_good(program, "", shell->netcdf != NULL ? TESS_OK : tsi_entry_no_memory(&shell->error));
    }
    program->command = tsi_shell_validate;
    if (visit(program, "", 0) && !program->has_failed) {
        program->command = tsi_shell_copy;
        program->has_group = false;
        if (visit(program, "", 0)) {
            finish_copy(program);
        }
    }
    program->has_failed |= shell->has_left_out;
    tess_netcdf_free(shell->netcdf);
    tess_dataset_close(shell->plain_source);
}

static int
run(struct program *program, const char *source)
{
    struct tsi_shell *shell = &program->shell;
    const struct sigaction noting = {.sa_handler = note_signal, .sa_flags = SA_RESTART};
    shell->session = tess_session_open_with(program->scheduler, &program->session);
    if (is_good(program, "", tess_session_status(shell->session)) &&
        is_good(program, "",
                (tess_dataset_open)(shell->session, source, &shell->reading, &shell->source))) {
        if (shell->target != NULL) {
            sigaction(SIGINT, &noting, NULL);
            sigaction(SIGTERM, &noting, NULL);
            tess_session_watch(shell->session, goes_on, NULL);
            copy(program, source);
        } else {
            visit(program, "", 0);
        }
    }
    tess_dataset_close(shell->source);
    tess_session_close(shell->session);
    if (stopped_by != 0) {
        signal(stopped_by, SIG_DFL);
        raise(stopped_by);
    }
    return program->has_failed || fflush(stdout) != 0 ? EXIT_FAILURE : EXIT_SUCCESS;
}

static int
refuse(void)
{
    fputs("Try 'tessera-store --help'.\n", stderr);
    return EXIT_USAGE;
}

int
main(int argc, char **argv)
{
    struct program program = {
        .shell = {.reading = {.struct_bytes = sizeof(tess_open_options)},
                  .writing = {.struct_bytes = sizeof(tess_store_options), .format = 3}},
        .scheduler = "embedded",
        .session = TESS_SESSION_OPTIONS_INIT};
    int index = 0;
    for (int id; (id = getopt_long(argc, argv, "", flags, &index)) != -1;) {
        if (id == 'h' || id == 'v') {
            fputs(id == 'h' ? help : "tessera-store " TESS_VERSION_TEXT "\n", stdout);
            return EXIT_SUCCESS;
        }
        if (id == '?') {
            return refuse();
        }
        if (!set_option(&program, id, optarg)) {
            fprintf(stderr, "tessera-store: --%s: cannot use '%s'\n", flags[index].name, optarg);
            return refuse();
        }
    }
    const char *word = optind < argc ? argv[optind] : "";
    program.command = strcmp(word, "list") == 0    ? tsi_shell_list
                      : strcmp(word, "check") == 0 ? tsi_shell_check
                      : strcmp(word, "copy") == 0  ? tsi_shell_copy
                                                   : NULL;
    if (program.command == NULL || argc - optind != (program.command == tsi_shell_copy ? 3 : 2)) {
        fputs("tessera-store: the commands are list STORE, check STORE and copy STORE TARGET\n",
              stderr);
        return refuse();
    }
    char target[TSI_PATH_MAX];
    program.shell.target = tsi_file_name_expand(argv[optind + 2], target);
    return run(&program, argv[optind + 1]);
}
