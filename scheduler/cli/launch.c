// SPDX-License-Identifier: Apache-2.0
//
// `tessera launch`: a cluster of the processes that mpirun or srun has started, or of its own with
// -n. Nothing is linked with MPI. Rank 0 starts the scheduler, and the program when all other ranks
// have joined as workers; all end with that program. With --all-ranks each rank runs the program,
// and the scheduler stays until all have ended. --attach is the same for a program that runs
// already: tessera.mpi starts it, and reads the name of the connection file from its output.

#include "scheduler/cli/launch.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <unistd.h>

#include "engine/base/memory.h"
#include "engine/base/process.h"
#include "engine/base/shared_fs.h"
#include "engine/net/guest.h"
#include "scheduler/cli/cli.h"

enum { FAMILY_MAX = 64 };

// What a launcher with --all-ranks knows of the ranks.
struct watch {
    struct tsi_guest guest;
    uint64_t begun_ns;
    uint64_t counted_ns;
    uint64_t asked_ns;
    uint64_t busy_ns;
    long others; // ranks of other launchers that have not ended
};

// NULL if the scheduler does not answer.
static json_t *
ask_status(struct tsi_guest *guest, uint64_t timeout_ns)
{
    const struct tsi_question question = {.what = TSI_ASK_STATUS};
    struct tsi_put answer = {0};
    json_t *status = tsi_guest_ask(guest, question, timeout_ns, &answer, NULL) == TESS_OK
                         ? json_loads((const char *)answer.bytes, 0, NULL)
                         : NULL;
    tsi_free(answer.bytes);
    return status;
}

static bool
goes_on(struct tsi_launch *launch)
{
    tsi_launch_look(launch);
    return launch->interrupted_ns == 0 && !launch->is_orphaned && launch->code == EXIT_SUCCESS;
}

static bool
await_scheduler(struct tsi_launch *launch)
{
    tsi_launch_start_scheduler(launch);
    while (goes_on(launch) && launch->scheduler > 0) {
        if (tsi_shared_fs_exists(AT_FDCWD, launch->file)) {
            return true;
        }
    }
    return false;
}

static bool
await_seat(struct tsi_launch *launch)
{
    const uint64_t begun_ns = tsi_clock_ns();
    while (!tsi_launch_take_seat(launch, tsi_clock_ns() - begun_ns)) {
        if (!goes_on(launch) || tsi_clock_ns() - begun_ns > TSI_LAUNCH_PATIENCE_NS) {
            fprintf(stderr, "tessera launch: rank %ld sees no scheduler of its launch in %s\n",
                    launch->first, launch->file);
            return false;
        }
    }
    return true;
}

static bool
await_workers(struct tsi_launch *launch)
{
    const uint64_t until_ns = tsi_clock_ns() + TSI_LAUNCH_PATIENCE_NS;
    struct tsi_guest guest = {.place = launch->file};
    long missing = launch->size - 1;
    while (missing > 0 && tsi_clock_ns() < until_ns && goes_on(launch) && launch->scheduler > 0) {
        json_t *status = ask_status(&guest, 5 * TSI_SECOND);
        missing = launch->size - 1 - (long)json_array_size(json_object_get(status, "workers"));
        json_decref(status);
    }
    tsi_guest_fini(&guest);
    if (missing > 0 && tsi_clock_ns() >= until_ns) {
        fprintf(stderr, "tessera launch: %ld workers have not connected; can all hosts see %s?\n",
                missing, launch->file);
    }
    return missing <= 0;
}

// With -n there is no mpirun to kill a program that ignores a signal.
static bool
must_end(const struct tsi_launch *launch)
{
    return (launch->is_orphaned && !launch->is_attached) ||
           (launch->is_local && launch->interrupted_ns != 0 && launch->program[0] != NULL &&
            tsi_clock_ns() - launch->interrupted_ns > TSI_LAUNCH_GRACE_NS);
}

// False if the program could not be started.
static bool
run_with_workers(struct tsi_launch *launch)
{
    const bool leads = launch->first == 0;
    const bool has_program = launch->program[0] != NULL;
    for (long rank = leads ? 1 : launch->first; rank < launch->first + launch->count; rank++) {
        tsi_launch_start_rank(launch, rank);
    }
    if (leads && !has_program) {
        fprintf(stderr, "tessera launch: export TESSERA_SCHEDULER=%s\n", launch->file);
    } else if (leads && await_workers(launch)) {
        tsi_launch_start_rank(launch, 0);
    } else if (leads) {
        return false;
    }
    const pid_t *awaited = leads && !has_program ? &launch->scheduler : &launch->children[0];
    while (*awaited > 0 && !must_end(launch) && (leads || tsi_launch_is_seated(launch))) {
        tsi_launch_look(launch);
    }
    return true;
}

// Also marks the ranks as ended whose launcher was killed or never came.
static void
count_others(const struct tsi_launch *launch, struct watch *watch, uint64_t now_ns)
{
    const bool is_late =
        now_ns - watch->begun_ns > TSI_LAUNCH_PATIENCE_NS ||
        (launch->failed_ns != 0 && now_ns - launch->failed_ns > TSI_LAUNCH_GRACE_NS);
    watch->counted_ns = now_ns;
    watch->others = 0;
    for (long rank = launch->count; rank < launch->size; rank++) {
        if (tsi_launch_has_mark(launch, "ended", rank)) {
            continue;
        }
        const enum tsi_launch_seat seat = tsi_launch_seat_of(launch, rank);
        if (seat == TSI_SEAT_FREE && is_late) {
            fprintf(stderr, "tessera launch: rank %ld has not connected; can its host see %s?\n",
                    rank, launch->file);
        }
        if (seat == TSI_SEAT_ABANDONED || (seat == TSI_SEAT_FREE && is_late)) {
            tsi_launch_set_mark(launch, "ended", rank, true);
        } else {
            watch->others++;
        }
    }
}

// Whether the program, or a process that it has started, is among the workers.
static bool
is_lent(pid_t program, const json_t *workers)
{
    pid_t family[FAMILY_MAX] = {program};
    const size_t count = 1 + tsi_process_descendants(program, family + 1, FAMILY_MAX - 1);
    for (size_t i = 0; i < json_array_size(workers); i++) {
        const json_int_t pid =
            json_integer_value(json_object_get(json_array_get(workers, i), "pid"));
        for (size_t member = 0; member < count; member++) {
            if (pid == family[member]) {
                return true;
            }
        }
    }
    return false;
}

// Once rank 0 has ended, ranks that are only idle workers may be waiting for the scheduler to go.
static void
note_idleness(const struct tsi_launch *launch, struct watch *watch, uint64_t now_ns)
{
    const bool has_begun = watch->busy_ns != 0;
    watch->asked_ns = now_ns;
    if (!has_begun) {
        watch->busy_ns = tsi_launch_has_mark(launch, "ended", 0) ? now_ns : 0;
        return;
    }
    json_t *status = ask_status(&watch->guest, TSI_SECOND);
    const json_t *workers = json_object_get(status, "workers");
    for (long i = 0; i < launch->count; i++) {
        const pid_t program = launch->children[i];
        const bool is_set =
            program > 0 && json_array_size(workers) > 0 && is_lent(program, workers);
        tsi_launch_set_mark(launch, "lent", launch->first + i, is_set);
    }
    bool is_idle = launch->first == 0 && json_array_size(json_object_get(status, "jobs")) == 0;
    for (long rank = 1; rank < launch->size && is_idle; rank++) {
        is_idle =
            tsi_launch_has_mark(launch, "lent", rank) || tsi_launch_has_mark(launch, "ended", rank);
    }
    watch->busy_ns = is_idle ? watch->busy_ns : now_ns;
    json_decref(status);
}

// Programs of tessera.mpi get an error when a rank fails. Others may wait for it for ever.
static bool
is_hopeless(const struct tsi_launch *launch, uint64_t now_ns)
{
    return launch->failed_ns != 0 && now_ns - launch->failed_ns > TSI_LAUNCH_GRACE_NS &&
           !tsi_launch_has_mark(launch, "mpi", -1);
}

static void
run_all_ranks(struct tsi_launch *launch)
{
    struct watch watch = {.guest.place = launch->file, .begun_ns = tsi_clock_ns()};
    watch.others = launch->first == 0 ? launch->size - launch->count : 0;
    for (long i = 0; i < launch->count; i++) {
        tsi_launch_start_rank(launch, launch->first + i);
    }
    while (!must_end(launch) &&
           (launch->running > 0 ||
            (watch.others > 0 && launch->scheduler > 0 && launch->interrupted_ns == 0))) {
        tsi_launch_look(launch);
        const uint64_t now_ns = tsi_clock_ns();
        const int abort_code = tsi_launch_abort_code(launch);
        if (abort_code >= 0) {
            launch->code = abort_code;
            break;
        }
        if (watch.others > 0 &&
            now_ns - watch.counted_ns > (uint64_t)launch->size * TSI_MILLISECOND) {
            count_others(launch, &watch, now_ns);
        }
        if (now_ns - watch.asked_ns > TSI_SECOND && (launch->first != 0 || launch->scheduler > 0)) {
            note_idleness(launch, &watch, now_ns);
        }
        if (launch->interrupted_ns == 0 && is_hopeless(launch, now_ns)) {
            fputs("tessera launch: a rank has failed, and the others have not ended\n", stderr);
            launch->interrupted_ns = now_ns;
            tsi_launch_signal_ranks(launch, SIGTERM);
        }
        if (watch.busy_ns != 0 && watch.asked_ns - watch.busy_ns > TSI_LAUNCH_GRACE_NS) {
            tsi_launch_stop_scheduler(launch);
        }
    }
    tsi_guest_fini(&watch.guest);
}

static int
run(struct tsi_launch *launch)
{
    launch->children = tsi_calloc((size_t)launch->count, sizeof *launch->children);
    if (launch->children == NULL) {
        fputs("tessera launch: out of memory\n", stderr);
        return EXIT_FAILURE;
    }
    tsi_clock_attend();
    bool has_run = launch->first == 0 ? tsi_launch_open_room(launch) && await_scheduler(launch)
                                      : await_seat(launch);
    if (has_run && launch->is_attached) {
        dprintf(STDOUT_FILENO, "%s\n", launch->file);
    }
    if (has_run && launch->is_for_all_ranks) {
        run_all_ranks(launch);
    } else if (has_run) {
        has_run = run_with_workers(launch);
    }
    if (launch->code == EXIT_SUCCESS &&
        (!has_run || (launch->interrupted_ns != 0 && must_end(launch)))) {
        launch->code = EXIT_FAILURE;
    }
    tsi_launch_stop_all(launch);
    tsi_clock_leave();
    tsi_launch_remove_room(launch);
    tsi_free(launch->children);
    return launch->code;
}

// The memory is shared, so that both processes of the launcher know the room.
int
tsi_cli_launch(char **words)
{
    struct tsi_launch *launch =
        mmap(NULL, sizeof *launch, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (launch == MAP_FAILED) {
        perror("tessera launch");
        return EXIT_FAILURE;
    }
    launch->lock = -1;
    return tsi_launch_read_words(launch, words) ? tsi_launch_guard(launch, run)
                                                : TSI_CLI_EXIT_USAGE;
}
