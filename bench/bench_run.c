// SPDX-License-Identifier: Apache-2.0
//
// One warm-up each, then the bench and its rivals in turn: A B C, A B C, so that a machine that
// gets slower or faster does so for all of them. While the others run, one's memory rests, and a
// virtual machine takes longer for its first touch after that: so whoever is quick enough runs once
// more, uncounted, right before each run that counts. A rival that fails drops out; if the own side
// does, the bench is over. Rivals that are not asked for are not in the document; those that are
// absent are, with the reason.

#include "bench/bench_run.h"

#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "bench/bench_process.h"
#include "bench/bench_room.h"
#include "bench/bench_stats.h"
#include "bench/bench_target.h"
#include "engine/storage/backend/tree.h"

#define REPEAT_MAX 1000
#define ROUNDS_MIN 3
#define WHY_BYTES 512
// Whoever takes longer for a run is not asked for an uncounted one.
#define QUICK_S 0.5
#define QUICK_SOURCE_S 0.1 // there are hundreds of such rows
#define CONTESTANTS_MAX (1 + BENCH_RIVALS_MAX)
#define ARGUMENTS_MAX 12

struct contestant {
    const struct bench_rival *rival; // NULL: the own side
    struct bench_process *process;
    enum bench_answer answer;
    char why[WHY_BYTES];
    double took_s; // its last run
    size_t count;
    double values[REPEAT_MAX];
    struct bench_note notes[BENCH_NOTES_MAX]; // of its last run
    int64_t peak_bytes;
};

struct contest {
    const struct bench *bench;
    const struct bench_options *options;
    int64_t size;
    int threads;
    int chunks; // of a point of a curve; otherwise 0
    struct bench_place place;
    bool is_resized; // the command line has changed the size of its local cluster
    int count;
    struct contestant contestants[CONTESTANTS_MAX];
};

// The words that start a contestant.
struct command {
    char path[PATH_MAX + 64];
    char size[32];
    char threads[16];
    char *arguments[ARGUMENTS_MAX];
};

static void
set_arguments(struct command *command, const char *const *words)
{
    int count = 0;
    while (words[count] != NULL && count < ARGUMENTS_MAX - 1) {
        // execvp() does not change what its arguments point to.
        command->arguments[count] = (char *)(uintptr_t)words[count];
        count++;
    }
    command->arguments[count] = NULL;
}

static void
make_command(const struct contest *contest, const struct bench_rival *rival,
             struct command *command)
{
    const bool is_own = rival == NULL || rival->kind == BENCH_SELF;
    const struct bench *own = is_own && rival != NULL ? bench_find(rival->program) : contest->bench;
    const char *script = own->python_program != NULL ? own->python_program : "python_jobs.py";
    const struct bench_rival in_python = {
        .kind = BENCH_PEER, .program = script, .job = own->python_job};
    const int threads = rival != NULL && rival->threads > 0 && !contest->is_resized
                            ? rival->threads
                            : contest->threads;
    char home[PATH_MAX];
    rival = is_own && in_python.job != NULL ? &in_python : rival;
    bench_process_home(home, sizeof home);
    snprintf(command->size, sizeof command->size, "%lld", (long long)contest->size);
    snprintf(command->threads, sizeof command->threads, "%d", threads);
    if (rival == NULL || rival->kind == BENCH_SELF) {
        snprintf(command->path, sizeof command->path, "%s/tessera-bench", home);
        set_arguments(command, (const char *const[]){command->path, "serve", own->name,
                                                     command->size, command->threads, NULL});
    } else if (rival->kind == BENCH_LIMIT) {
        snprintf(command->path, sizeof command->path, "%s/../libexec/tessera/limit-%s", home,
                 rival->program);
        set_arguments(command, (const char *const[]){command->path, rival->job, command->size,
                                                     command->threads, NULL});
    } else {
        snprintf(command->path, sizeof command->path, "%s/../libexec/tessera/peer/%s", home,
                 rival->program);
        // By its whole name, since Python starts more of itself by the name it was called.
        set_arguments(command,
                      (const char *const[]){bench_process_python(), command->path, rival->job,
                                            command->size, command->threads, NULL});
    }
}

// Contestants of the last row that evaluate source, which take seconds to start.
static struct {
    struct command command;
    struct bench_process *process;
} waiting[CONTESTANTS_MAX];

void
bench_run_end(void)
{
    for (int i = 0; i < CONTESTANTS_MAX; i++) {
        (void)bench_process_end(waiting[i].process);
        waiting[i].process = NULL;
    }
}

static bool
is_same_command(const struct command *a, const struct command *b)
{
    int i = 0;
    while (a->arguments[i] != NULL && b->arguments[i] != NULL &&
           strcmp(a->arguments[i], b->arguments[i]) == 0) {
        i++;
    }
    return a->arguments[i] == NULL && b->arguments[i] == NULL;
}

// Rows differ in their rivals and sizes, so a process is reused only for the same command.
static void
take_waiting(struct contest *contest)
{
    for (int i = 0; i < contest->count && contest->bench->work_is_source; i++) {
        struct command command;
        make_command(contest, contest->contestants[i].rival, &command);
        if (is_same_command(&command, &waiting[i].command)) {
            contest->contestants[i].process = waiting[i].process;
            waiting[i].process = NULL;
        }
    }
    bench_run_end();
}

// Ends the contestants, except those that can serve the next row.
static void
dismiss(struct contest *contest)
{
    for (int i = 0; i < CONTESTANTS_MAX; i++) {
        struct contestant *contestant = &contest->contestants[i];
        if (contest->bench->work_is_source && contestant->process != NULL) {
            make_command(contest, contestant->rival, &waiting[i].command);
            waiting[i].process = contestant->process;
        } else {
            const int64_t peak_bytes = bench_process_end(contestant->process);
            if (contestant->peak_bytes == 0) { // unless it has reported its own
                contestant->peak_bytes = peak_bytes;
            }
        }
    }
}

static void
start(const struct contest *contest, struct contestant *contestant)
{
    struct command command;
    const bool is_peer = contestant->rival != NULL && contestant->rival->kind == BENCH_PEER;
    if (contestant->process != NULL) {
        return;
    }
    // A job that lacks a module is not started again for each of its hundreds of rows.
    static struct {
        const char *job;
        char why[WHY_BYTES];
    } lacking[CONTESTANTS_MAX];
    const ptrdiff_t i = contestant - contest->contestants;
    const char *job =
        contestant->rival != NULL ? contestant->rival->job : contest->bench->python_job;
    const bool repeats = contest->bench->work_is_source && job != NULL;
    if (repeats && lacking[i].job != NULL && strcmp(lacking[i].job, job) == 0) {
        contestant->answer = BENCH_ABSENT;
        memcpy(contestant->why, lacking[i].why, WHY_BYTES);
        return;
    }
    make_command(contest, contestant->rival, &command);
    if (is_peer && access(command.path, R_OK) != 0) {
        contestant->answer = BENCH_ABSENT;
        snprintf(contestant->why, WHY_BYTES, "not installed");
        return;
    }
    contestant->answer =
        bench_process_start(&contestant->process, command.arguments, is_peer,
                            contest->options->timeout_s, contestant->why, WHY_BYTES);
    if (repeats && contestant->answer == BENCH_ABSENT) {
        lacking[i].job = job;
        memcpy(lacking[i].why, contestant->why, WHY_BYTES);
    }
}

static double
run_once(const struct bench *bench, struct contestant *contestant)
{
    double value = 0;
    const double start_s = bench_now();
    contestant->answer =
        bench_process_run(contestant->process, bench->work_is_source ? bench->work : "go", &value,
                          contestant->notes, contestant->why, WHY_BYTES);
    // A contestant that starts a process for each run reports the memory of that process.
    if (strcmp(contestant->notes[0].name, "peak") == 0 &&
        contestant->notes[0].value > (double)contestant->peak_bytes) {
        contestant->peak_bytes = (int64_t)contestant->notes[0].value;
    }
    // The answer to a source may also include making its operands and checking its result.
    contestant->took_s = bench->work_is_source ? value : bench_now() - start_s;
    if (!bench_process_is_responsive(contestant->process)) {
        // It must not keep a processor busy while the others are measured.
        (void)bench_process_end(contestant->process);
        contestant->process = NULL;
    }
    return value;
}

static void
check_paths(const struct contest *contest, struct contestant *own)
{
    const char *missed = bench_target_missed_path(contest->bench->paths, own->notes);
    if (missed != NULL && contest->size == contest->bench->size) {
        own->answer = BENCH_FAILED;
        snprintf(own->why, WHY_BYTES, "wrong path: the row requires that %s", missed);
    }
}

// Each has its turn; false if the own side failed.
static bool
run_round(struct contest *contest, bool counts)
{
    const bool warms_up =
        counts && !contest->bench->once && !contest->bench->starts_cold && !contest->options->quick;
    for (int i = 0; i < contest->count; i++) {
        struct contestant *contestant = &contest->contestants[i];
        double value = 0;
        if (contestant->answer == BENCH_ANSWERED && warms_up &&
            contestant->took_s < (contest->bench->work_is_source ? QUICK_SOURCE_S : QUICK_S)) {
            (void)run_once(contest->bench, contestant);
        }
        if (contestant->answer == BENCH_ANSWERED) {
            value = run_once(contest->bench, contestant);
        }
        if (contestant->answer == BENCH_ANSWERED && i == 0) {
            check_paths(contest, contestant);
        }
        if (contestant->answer != BENCH_ANSWERED && i == 0) {
            return false;
        }
        if (contestant->answer == BENCH_ANSWERED && counts) {
            contestant->values[contestant->count++] = value;
        }
    }
    return true;
}

static void
restart(struct contest *contest)
{
    for (int i = 0; i < contest->count; i++) {
        struct contestant *contestant = &contest->contestants[i];
        if (contestant->answer == BENCH_ANSWERED) {
            (void)bench_process_end(contestant->process);
            contestant->process = NULL;
            start(contest, contestant);
        }
    }
}

static void
run_rounds(struct contest *contest)
{
    const struct bench *bench = contest->bench;
    const double start_s = bench_now();
    int rounds = contest->options->repeat;
    rounds = bench->repeat > 0 && bench->repeat < rounds ? bench->repeat : rounds;
    const bool first_counts = bench->starts_cold && rounds > 1;
    if (contest->contestants[0].answer != BENCH_ANSWERED ||
        (!bench->once && !run_round(contest, first_counts))) {
        return;
    }
    for (int i = first_counts; i < rounds && i < REPEAT_MAX; i++) {
        const bool is_late = bench_now() - start_s > contest->options->seconds;
        if (is_late && i >= ROUNDS_MIN) {
            return;
        }
        if (bench->once && i > 0) {
            restart(contest);
        }
        if (!run_round(contest, true)) {
            return;
        }
    }
}

static json_t *
tell_notes(const struct bench_note *notes)
{
    json_t *array = json_array();
    for (int i = 0; i < BENCH_NOTES_MAX && notes[i].name[0] != '\0'; i++) {
        json_array_append_new(array, json_pack("{s:s, s:f, s:s}", "name", notes[i].name, "value",
                                               notes[i].value, "unit", notes[i].unit));
    }
    return array;
}

static void
add_series(json_t *object, const struct contestant *contestant)
{
    static const char *const names[] = {"measured", "absent", "failed", "slow"};
    const struct bench_summary summary = bench_summarize(contestant->values, contestant->count);
    json_object_set_new(object, "status", json_string(names[contestant->answer]));
    if (contestant->answer != BENCH_ANSWERED) {
        json_object_set_new(object, "why", json_string(contestant->why));
        return;
    }
    json_t *values = json_array();
    for (size_t i = 0; i < contestant->count; i++) {
        json_array_append_new(values, json_real(contestant->values[i]));
    }
    json_object_set_new(object, "values", values);
    json_object_set_new(object, "min", json_real(summary.min));
    json_object_set_new(object, "median", json_real(summary.median));
    json_object_set_new(object, "max", json_real(summary.max));
    json_object_set_new(object, "noise", json_real(bench_noise(&summary)));
    if (contestant->peak_bytes > 0) {
        json_object_set_new(object, "peak_resident_bytes", json_integer(contestant->peak_bytes));
    }
    if (contestant->notes[0].name[0] != '\0') {
        json_object_set_new(object, "notes", tell_notes(contestant->notes));
    }
}

// −1 for one that was not measured.
static double
median_of(const struct contestant *contestant)
{
    return contestant->answer == BENCH_ANSWERED && contestant->count > 0
               ? bench_summarize(contestant->values, contestant->count).median
               : -1.0;
}

static json_t *
tell_rivals(const struct contest *contest)
{
    static const char *const kinds[] = {"", "limit", "peer", "self"};
    json_t *rivals = json_array();
    const double own = median_of(&contest->contestants[0]);
    for (int i = 1; i < contest->count; i++) {
        const struct contestant *contestant = &contest->contestants[i];
        const double other = median_of(contestant);
        json_t *object = json_pack("{s:s, s:s}", "name", contestant->rival->name, "kind",
                                   kinds[contestant->rival->kind]);
        add_series(object, contestant);
        if (own >= 0 && other >= 0) {
            json_object_set_new(object, "ratio",
                                json_real(bench_target_ratio(contest->bench, own, other)));
        }
        json_array_append_new(rivals, object);
    }
    return rivals;
}

static double
median_of_rival(const struct contest *contest, const char *name)
{
    for (int i = 1; i < contest->count && name != NULL; i++) {
        if (strcmp(contest->contestants[i].rival->name, name) == 0) {
            return median_of(&contest->contestants[i]);
        }
    }
    return -1.0;
}

static json_t *
tell_targets(const struct contest *contest)
{
    json_t *targets = json_array();
    for (int i = 0; i < BENCH_TARGETS_MAX && contest->bench->targets[i].check != 0; i++) {
        const struct bench_target *target = &contest->bench->targets[i];
        const struct bench_target_facts facts = {
            .own = median_of(&contest->contestants[0]),
            .other = median_of_rival(contest, target->rival),
            .peak_bytes = (double)contest->contestants[0].peak_bytes,
            .notes = contest->contestants[0].notes,
            .judged = !contest->options->quick && !contest->is_resized,
        };
        json_array_append_new(targets, bench_target_judge(contest->bench, target, &facts));
    }
    return targets;
}

// The description of a bench names its default cluster, so a different one is added to it.
static void
tell_cluster(const struct contest *contest, json_t *object)
{
    const struct bench *bench = contest->bench;
    const struct bench_place *place = &contest->place;
    if (bench->cluster == BENCH_ANY_CLUSTER) {
        json_t *cluster = json_pack("{s:i, s:i}", "workers", contest->options->cluster_workers,
                                    "threads", contest->options->cluster_threads);
        json_object_set_new(cluster, "scheduler", json_string(place->scheduler));
        json_object_set_new(object, "cluster", cluster);
    } else if (contest->is_resized) {
        char workers[32] = "";
        json_t *cluster = json_object();
        const int threads = place->worker_threads > 0 ? place->worker_threads : 1;
        if (place->workers > 0) {
            snprintf(workers, sizeof workers, " --workers %d", place->workers);
            json_object_set_new(cluster, "workers", json_integer(place->workers));
        }
        json_object_set_new(cluster, "worker_threads", json_integer(threads));
        json_object_set_new(object, "cluster", cluster);
        json_object_set_new(
            object, "work",
            json_sprintf("%s (resized by%s --threads %d)", bench->work, workers, threads));
    }
    if (contest->chunks > 0) {
        json_object_set_new(object, "name", json_sprintf("%s-%d", bench->name, contest->chunks));
        json_object_set_new(object, "chunks", json_integer(contest->chunks));
    }
}

static json_t *
tell(const struct contest *contest, const struct bench_suite *suite)
{
    const struct bench *bench = contest->bench;
    json_t *object = json_pack("{s:s, s:s, s:s, s:s, s:s, s:I, s:i}", "name", bench->name, "suite",
                               suite->name, "work", bench->work, "unit", bench->unit, "better",
                               bench->more_is_better ? "more" : "less", "size",
                               (json_int_t)contest->size, "threads", contest->threads);
    if (object != NULL && bench->topic != NULL) {
        json_object_set_new(object, "topic", json_string(bench->topic));
    }
    if (object != NULL && bench->is_core) {
        json_object_set_new(object, "core", json_true());
    }
    if (object != NULL) {
        tell_cluster(contest, object);
        add_series(object, &contest->contestants[0]);
        json_object_set_new(object, "rivals", tell_rivals(contest));
        json_object_set_new(object, "targets", tell_targets(contest));
    }
    return object;
}

// A bench is skipped if it cannot follow the options, or needs more threads than there are.
static bool
can_run(struct contest *contest)
{
    struct contestant *own = &contest->contestants[0];
    const char *refusal = bench_place_refusal(&contest->options->place, contest->bench);
    if (refusal != NULL) {
        snprintf(own->why, WHY_BYTES, "%s", refusal);
        contest->is_resized = false;
    } else if (!contest->is_resized && contest->bench->threads > contest->options->threads) {
        snprintf(own->why, WHY_BYTES, "needs %d processors", contest->bench->threads);
    } else {
        return true;
    }
    own->answer = BENCH_ABSENT;
    return false;
}

// The rivals of a resized cluster get as many threads as all its workers have.
static void
choose_place(struct contest *contest)
{
    const struct bench *bench = contest->bench;
    const struct bench_options *options = contest->options;
    struct bench_place *place = &contest->place;
    contest->threads = bench->threads > 0 ? bench->threads : options->threads;
    if (bench->cluster == BENCH_NO_CLUSTER) {
        return;
    }
    *place = options->place;
    if (bench->cluster == BENCH_ANY_CLUSTER) {
        place->workers = options->cluster_workers;
        place->worker_threads = options->cluster_threads / options->cluster_workers;
        contest->threads = contest->chunks > 0 ? contest->chunks : options->cluster_threads;
    } else if (place->workers > 0 || place->worker_threads > 0) {
        contest->is_resized = true;
        contest->threads = (place->workers > 0 ? place->workers : BENCH_WORKERS) *
                           (place->worker_threads > 0 ? place->worker_threads : 1);
    }
}

static void
choose_contestants(struct contest *contest)
{
    contest->count = 1;
    for (int i = 0; i < BENCH_RIVALS_MAX && contest->bench->rivals[i].kind != BENCH_NONE; i++) {
        const struct bench_rival *rival = &contest->bench->rivals[i];
        if (rival->kind != BENCH_PEER || contest->options->peers) {
            contest->contestants[contest->count++].rival = rival;
        }
    }
}

static void
hold(struct contest *contest)
{
    bench_place_export(&contest->place);
    for (int i = 0; i < contest->count; i++) {
        start(contest, &contest->contestants[i]);
        if (contest->contestants[0].answer != BENCH_ANSWERED) {
            contest->count = 1;
        }
    }
    run_rounds(contest);
}

json_t *
bench_run(const struct bench_suite *suite, const struct bench *bench, int chunks,
          const struct bench_options *options)
{
    static struct contest contest;
    static char room[PATH_MAX];
    bool has_room = false;
    memset(&contest, 0, sizeof contest);
    contest.bench = bench;
    contest.options = options;
    contest.chunks = chunks;
    const int64_t scaled = bench->size * options->scale_percent / 100;
    contest.size = options->quick || scaled < bench->quick_size ? bench->quick_size : scaled;
    choose_place(&contest);
    choose_contestants(&contest);
    take_waiting(&contest);
    if (!can_run(&contest)) {
        contest.count = 1;
    } else if (bench->needs_directory &&
               !(has_room = bench_room_make(options->place.directory, room))) {
        contest.contestants[0].answer = BENCH_FAILED;
        snprintf(contest.contestants[0].why, WHY_BYTES, "%s", bench_failure());
    } else {
        contest.place.directory = has_room ? room : NULL;
        hold(&contest);
    }
    dismiss(&contest);
    if (has_room) {
        tsi_tree_remove(room);
    }
    return tell(&contest, suite);
}
