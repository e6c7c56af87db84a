// SPDX-License-Identifier: Apache-2.0
//
// `tessera launch`: a cluster of the processes that mpirun or srun has started. They learn their
// ranks from the environment and find each other by the connection file, so nothing is linked with
// MPI. Rank 0 starts the program when all workers have joined; the others end when the file is
// gone. With --all-ranks each rank runs the program, and none starts a worker; a rank whose program
// has ended leaves a mark beside the file, and the scheduler stays until all have.

#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "engine/base/clock.h"
#include "engine/base/file_name.h"
#include "engine/base/memory.h"
#include "engine/base/sibling.h"
#include "engine/base/signals.h"
#include "engine/net/guest.h"
#include "scheduler/cli/cli.h"

enum { WORDS_MAX = 256, OWN_WORDS = 8, LOOK_MS = 50, STOP_LOOKS = 20, RUNS = -1, BY_SIGNAL = 128 };

#define PATIENCE_NS (120 * TSI_SECOND)
#define IDLE_NS (10 * TSI_SECOND)

// The variables of a launcher: the rank, their number, and two that name the launch together.
// Slurm is last, since mpirun is often started within one of its jobs.
static const struct launcher {
    const char *rank;
    const char *size;
    const char *names[2];
} launchers[] = {
    {"OMPI_COMM_WORLD_RANK", "OMPI_COMM_WORLD_SIZE", {"SLURM_JOB_ID", "PMIX_NAMESPACE"}},
    {"PMI_RANK", "PMI_SIZE", {"SLURM_JOB_ID", "SLURM_STEP_ID"}},
    {"SLURM_PROCID", "SLURM_STEP_NUM_TASKS", {"SLURM_JOB_ID", "SLURM_STEP_ID"}},
};

// Flags of the scheduler; every other one is the workers'.
static const char *const scheduler_flags[] = {"--host",
                                              "--port",
                                              "--journal",
                                              "--worker-ttl",
                                              "--queue-limit",
                                              "--result-lease",
                                              "--result-limit",
                                              "--client-lease",
                                              "--no-dashboard",
                                              "--dashboard-address",
                                              "--dashboard-token-file"};

struct launch {
    long rank;
    long size;
    char file[TSI_PATH_MAX];
    bool is_file_ours;
    bool is_for_all_ranks;
    bool has_worker_flags;
    char *words[WORDS_MAX + OWN_WORDS]; // of this rank's daemon
    int count;
    char **program; // may be empty
};

static const char *
text_in(const char *variable)
{
    const char *text = getenv(variable);
    return text != NULL ? text : "0";
}

static long
number_in(const char *variable)
{
    return strtol(text_in(variable), NULL, 10);
}

static bool
find_rank(struct launch *launch)
{
    char directory[TSI_PATH_MAX / 2] = ".";
    (void)!getcwd(directory, sizeof directory);
    for (size_t i = 0; i < sizeof launchers / sizeof *launchers && launch->size == 0; i++) {
        launch->rank = number_in(launchers[i].rank);
        launch->size = number_in(launchers[i].size);
        snprintf(launch->file, sizeof launch->file, "%s/tessera-%s.%s.json", directory,
                 text_in(launchers[i].names[0]), text_in(launchers[i].names[1]));
    }
    return launch->size >= 2;
}

static bool
is_flag(const char *word, const char *flag)
{
    return strcspn(word, "=") == strlen(flag) && strncmp(word, flag, strlen(flag)) == 0;
}

// Takes the flag at `words`, with its value; how many words that is.
static int
take_flag(struct launch *launch, char **words)
{
    const char *equals = strchr(words[0], '=');
    const int count = equals == NULL && words[1] != NULL && strncmp(words[1], "--", 2) != 0 ? 2 : 1;
    const bool is_of_both = is_flag(words[0], "--interface") || strncmp(words[0], "--log-", 6) == 0;
    bool is_of_scheduler = false;
    if (strcmp(words[0], "--all-ranks") == 0) {
        launch->is_for_all_ranks = true;
        return 1;
    }
    if (is_flag(words[0], "--scheduler-file") && (equals != NULL || count == 2)) {
        char expanded[TSI_PATH_MAX];
        snprintf(launch->file, sizeof launch->file, "%s",
                 tsi_file_name_expand(equals != NULL ? equals + 1 : words[1], expanded));
        launch->is_file_ours = false;
        return count;
    }
    for (size_t i = 0; i < sizeof scheduler_flags / sizeof *scheduler_flags; i++) {
        is_of_scheduler = is_of_scheduler || is_flag(words[0], scheduler_flags[i]);
    }
    launch->has_worker_flags |= !is_of_both && !is_of_scheduler;
    for (int i = 0; i < count && (is_of_both || is_of_scheduler == (launch->rank == 0)); i++) {
        launch->words[launch->count++] = words[i];
    }
    return count;
}

// On several hosts the scheduler listens at any free port of all addresses, with keys; flags that
// the user gives come later, and so count.
static bool
read_words(struct launch *launch, char **words)
{
    const bool is_one_host = number_in("OMPI_COMM_WORLD_LOCAL_SIZE") == launch->size ||
                             number_in("MPI_LOCALNRANKS") == launch->size ||
                             number_in("SLURM_JOB_NUM_NODES") == 1;
    launch->words[launch->count++] = launch->rank == 0 ? "tessera-scheduler" : "tessera-worker";
    launch->words[launch->count++] = "--scheduler-file";
    launch->words[launch->count++] = launch->file;
    if (launch->rank != 0) {
        launch->words[launch->count++] = "--death-timeout=120";
    } else if (!is_one_host) {
        launch->words[launch->count++] = "--host=0.0.0.0";
        launch->words[launch->count++] = "--port=0";
    }
    while (*words != NULL && strcmp(*words, "--") != 0) {
        if (strncmp(*words, "--", 2) != 0 || launch->count > WORDS_MAX) {
            fprintf(stderr, "tessera launch: unexpected '%s'; a program follows --\n", *words);
            return false;
        }
        words += take_flag(launch, words);
    }
    launch->program = *words != NULL ? words + 1 : words;
    if (launch->is_for_all_ranks && (launch->program[0] == NULL || launch->has_worker_flags)) {
        fputs("tessera launch: --all-ranks needs a program, and takes no flags of workers\n",
              stderr);
        return false;
    }
    return true;
}

// A child that does not outlive this process; negative if there is none.
static pid_t
start(const char *path, char *const *words)
{
    const pid_t child = fork();
    if (child == 0) {
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        signal(SIGPIPE, SIG_DFL);
        signal(SIGXFSZ, SIG_DFL);
        execvp(path, words);
    }
    if (child <= 0) {
        fprintf(stderr, "tessera launch: %s: %s\n", path, strerror(errno));
    }
    if (child == 0) {
        _exit(BY_SIGNAL - 1);
    }
    return child;
}

static pid_t
start_daemon(const struct launch *launch)
{
    char path[TSI_PATH_MAX];
    tsi_sibling_path(launch->words[0], path);
    return start(path, launch->words);
}

// Waits a moment, and hands signals on. The exit code of the child as a shell tells it, or RUNS.
static int
look_at(pid_t child)
{
    int status = 0;
    int number;
    if (child < 0) {
        return EXIT_FAILURE;
    }
    poll(NULL, 0, LOOK_MS);
    while ((number = tsi_signals_next()) != 0) {
        kill(child, number);
    }
    if (waitpid(child, &status, WNOHANG) == 0) {
        return RUNS;
    }
    return WIFSIGNALED(status) ? BY_SIGNAL + WTERMSIG(status) : WEXITSTATUS(status);
}

// The first signal lets a daemon finish what it has; a second one ends it.
static void
stop(pid_t daemon)
{
    int looks = 0;
    do {
        if (daemon > 0 && looks++ % STOP_LOOKS == 0) {
            kill(daemon, SIGTERM);
        }
    } while (look_at(daemon) == RUNS);
}

// The length of a list in the scheduler's status.
static long
count_of(struct tsi_guest *guest, const char *list)
{
    const struct tsi_question question = {.what = TSI_ASK_STATUS};
    struct tsi_put answer = {0};
    json_t *status = tsi_guest_ask(guest, question, 5 * TSI_SECOND, &answer, NULL) == TESS_OK
                         ? json_loads((const char *)answer.bytes, 0, NULL)
                         : NULL;
    const size_t count = json_array_size(json_object_get(status, list));
    json_decref(status);
    tsi_free(answer.bytes);
    return (long)count;
}

// False if they do not all come; the scheduler has ended then.
static bool
await_workers(const struct launch *launch, pid_t scheduler)
{
    const uint64_t until_ns = tsi_clock_ns() + PATIENCE_NS;
    struct tsi_guest guest = {.place = launch->file};
    const long wanted = launch->is_for_all_ranks ? 0 : launch->size - 1;
    long missing = 1;
    int code = RUNS;
    while (missing > 0 && tsi_clock_ns() < until_ns && (code = look_at(scheduler)) == RUNS) {
        missing = access(launch->file, F_OK) == 0 ? wanted - count_of(&guest, "workers")
                                                  : launch->size - 1;
    }
    tsi_guest_fini(&guest);
    if (missing > 0 && code == RUNS) {
        fprintf(stderr, "tessera launch: %ld workers have not come; do all hosts see %s?\n",
                missing, launch->file);
        stop(scheduler);
    }
    return missing <= 0;
}

static int
await_end(pid_t child)
{
    int code;
    while ((code = look_at(child)) == RUNS) {
    }
    return code;
}

static int
run_program(const struct launch *launch)
{
    setenv("TESSERA_SCHEDULER", launch->file, 1);
    return await_end(start(launch->program[0], launch->program));
}

// Calls `use` with the path of the mark of `rank`; whether that succeeds.
static bool
with_mark(const struct launch *launch, long rank, int (*use)(const char *path))
{
    char path[TSI_PATH_MAX + 32];
    snprintf(path, sizeof path, "%s.ended-%ld", launch->file, rank);
    return use(path) == 0;
}

static int
create(const char *path)
{
    return close(open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
}

static long
remove_marks(const struct launch *launch)
{
    long count = 0;
    for (long rank = 1; rank < launch->size && launch->is_for_all_ranks; rank++) {
        count += with_mark(launch, rank, unlink) ? 1 : 0;
    }
    return count;
}

// Ranks that are nothing but idle workers may be waiting for the scheduler to go. False if it has
// ended meanwhile.
static bool
await_ranks(const struct launch *launch, pid_t scheduler)
{
    struct tsi_guest guest = {.place = launch->file};
    uint64_t busy_ns = tsi_clock_ns();
    long running = launch->size - 1;
    bool is_there = true;
    while (is_there && (running -= remove_marks(launch)) > 0 &&
           tsi_clock_ns() - busy_ns < IDLE_NS) {
        is_there = look_at(scheduler) == RUNS;
        if (is_there && (count_of(&guest, "workers") < running || count_of(&guest, "jobs") > 0)) {
            busy_ns = tsi_clock_ns();
        }
    }
    tsi_guest_fini(&guest);
    return is_there;
}

static int
lead(const struct launch *launch)
{
    remove_marks(launch);
    const pid_t scheduler = start_daemon(launch);
    if (launch->program[0] == NULL) {
        fprintf(stderr, "tessera launch: export TESSERA_SCHEDULER=%s\n", launch->file);
        return await_end(scheduler);
    }
    if (!await_workers(launch, scheduler)) {
        return EXIT_FAILURE;
    }
    const int code = run_program(launch);
    if (!launch->is_for_all_ranks || code != EXIT_SUCCESS || await_ranks(launch, scheduler)) {
        stop(scheduler);
    }
    remove_marks(launch);
    return code;
}

static int
work(const struct launch *launch)
{
    const uint64_t until_ns = tsi_clock_ns() + PATIENCE_NS;
    int code;
    while (access(launch->file, F_OK) != 0) {
        if (tsi_signals_next() != 0 || tsi_clock_ns() > until_ns) {
            fprintf(stderr, "tessera launch: rank %ld sees no %s\n", launch->rank, launch->file);
            return EXIT_FAILURE;
        }
        poll(NULL, 0, LOOK_MS);
    }
    if (launch->is_for_all_ranks) {
        code = run_program(launch);
        if (access(launch->file, F_OK) == 0 && !with_mark(launch, launch->rank, create)) {
            fprintf(stderr, "tessera launch: rank %ld cannot write beside %s\n", launch->rank,
                    launch->file);
            return EXIT_FAILURE;
        }
        return code;
    }
    const pid_t worker = start_daemon(launch);
    while ((code = look_at(worker)) == RUNS) {
        if (access(launch->file, F_OK) != 0 && errno == ENOENT) {
            stop(worker);
            return EXIT_SUCCESS;
        }
    }
    return code;
}

int
tsi_cli_launch(char **words)
{
    struct launch launch = {.is_file_ours = true};
    char keys[TSI_PATH_MAX + 8];
    if (!find_rank(&launch)) {
        fputs("tessera launch: start it by mpirun or srun, with 2 ranks or more\n", stderr);
        return TSI_CLI_EXIT_USAGE;
    }
    if (!read_words(&launch, words) || tsi_signals_open() < 0) {
        return TSI_CLI_EXIT_USAGE;
    }
    const int code = launch.rank == 0 ? lead(&launch) : work(&launch);
    if (launch.rank == 0 && launch.is_file_ours) {
        snprintf(keys, sizeof keys, "%s.keys", launch.file);
        unlink(keys);
    }
    return code;
}
