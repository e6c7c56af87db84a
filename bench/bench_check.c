// SPDX-License-Identifier: Apache-2.0
//
// Each worker is asked directly, so no result depends on where the scheduler would put a task. A
// worker that cannot use the directory, or that does not answer, is an error. Other findings are
// warnings, because Tessera gives the right results in spite of them.

#include "bench/bench_check.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <math.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "bench/bench.h"
#include "bench/bench_monitor.h"
#include "bench/bench_view.h"
#include "engine/base/clock.h"
#include "scheduler/wire/checkup.h"

#define CLOCK_TOLERANCE_S 1.0
#define PATIENCE_S 30.0
// A worker is slow if it stays below this share of the median speed in so many measurements.
#define SLOW_SHARE 0.5
enum { SPEED_ROUNDS = 3, PAUSE_US = 50000 };

struct check {
    struct bench_reply *replies;
    struct subject {
        const char *name;
        char host[256];
        double rate;
        bool has_failed; // it is asked nothing further
    } *subjects;
    size_t count;
    size_t failures;
    json_t *findings;
};

// `subject` is NULL if the finding is about no worker.
__attribute__((format(printf, 5, 6))) static void
report(struct check *check, struct subject *subject, const char *kind, bool is_error,
       const char *format, ...)
{
    char text[2 * TSI_ERROR_TEXT_MAX];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    const char *level = is_error ? "error" : "warning";
    json_t *finding = json_pack("{s:s, s:s}", "kind", kind, "level", level);
    json_object_set_new(finding, "text", json_string(text));
    json_array_append_new(check->findings, finding);
    if (subject == NULL) {
        fprintf(stderr, "tessera-bench: %s: %s\n", level, text);
        return;
    }
    json_object_set_new(finding, "worker", json_string(subject->name));
    json_object_set_new(finding, "host", json_string(subject->host));
    fprintf(stderr, "tessera-bench: %s: the worker %s on %s %s\n", level, subject->name,
            subject->host, text);
    check->failures += is_error ? 1 : 0;
    subject->has_failed = subject->has_failed || is_error;
}

// Asks the workers that have not failed, until all have an outcome. `text` then has their answers.
static bool
ask_all(struct check *check, enum tsi_ask what, const char *question)
{
    const double until_s = bench_now() + PATIENCE_S;
    size_t open = check->count;
    for (size_t i = 0; i < check->count; i++) {
        check->replies[i].is_wanted = !check->subjects[i].has_failed;
    }
    while (open > 0) {
        if (!bench_monitor_ask_workers(what, question, check->replies, check->count)) {
            return false;
        }
        open = 0;
        for (size_t i = 0; i < check->count; i++) {
            struct bench_reply *reply = &check->replies[i];
            reply->is_wanted = reply->is_wanted && (!reply->has_come || reply->text[0] == '?');
            if (reply->is_wanted && (!reply->has_come || bench_now() > until_s)) {
                reply->is_wanted = false;
                report(check, &check->subjects[i], "silent", true, "%s",
                       !reply->has_come              ? "does not answer"
                       : what == TSI_ASK_CHECK_SPEED ? "does not finish a short computation"
                                                     : "cannot use the directory: it hangs");
            }
            open += reply->is_wanted ? 1 : 0;
        }
        usleep(open > 0 ? PAUSE_US : 0);
    }
    return true;
}

static double
wall_seconds(void)
{
    return (double)tsi_clock_wall_ns() * 1e-9;
}

// How far `seconds` lies outside the time from `before_s` until now; positive if it is later.
static double
offset_of(double seconds, double before_s)
{
    return seconds < before_s ? seconds - before_s : fmax(seconds - wall_seconds(), 0);
}

// Workers are asked one at a time, so that a slow answer does not blur the times of the others.
static bool
check_clocks(struct check *check)
{
    for (size_t i = 0; i < check->count; i++) {
        struct subject *subject = &check->subjects[i];
        struct bench_reply *reply = &check->replies[i];
        const double before_s = wall_seconds();
        char *host = NULL;
        reply->is_wanted = true;
        if (!bench_monitor_ask_workers(TSI_ASK_CHECK_CLOCK, "", reply, 1)) {
            return false;
        }
        if (!reply->has_come) {
            report(check, subject, "silent", true, "does not answer");
            continue;
        }
        const double offset_s = offset_of(strtod(reply->text, &host) * 1e-9, before_s);
        snprintf(subject->host, sizeof subject->host, "%s", host + strspn(host, " "));
        if (fabs(offset_s) > CLOCK_TOLERANCE_S) {
            report(check, subject, "clock", false, "has a clock that is %.1f s %s this host's",
                   fabs(offset_s), offset_s > 0 ? "ahead of" : "behind");
        }
    }
    return true;
}

// The upper median, so that the slower of two workers is compared with the other.
static double
median_rate(const struct check *check)
{
    double median = 0;
    for (size_t i = 0; i < check->count; i++) {
        const double rate = check->subjects[i].rate;
        size_t as_fast = 0;
        for (size_t k = 0; k < check->count; k++) {
            as_fast += check->subjects[k].rate >= rate ? 1 : 0;
        }
        median = 2 * as_fast >= check->count - check->failures ? fmax(median, rate) : median;
    }
    return median;
}

// All workers compute at once, as in a job. Each counts with its mean over the rounds so far, and
// further rounds are made only while one looks slow.
static bool
check_speeds(struct check *check)
{
    bool has_slow = check->count > 1;
    for (int round = 1; round <= SPEED_ROUNDS && has_slow; round++) {
        if (!ask_all(check, TSI_ASK_CHECK_SPEED, "")) {
            return false;
        }
        for (size_t i = 0; i < check->count; i++) {
            struct subject *subject = &check->subjects[i];
            const double rate = strtod(check->replies[i].text, NULL);
            if (!subject->has_failed && rate <= 0) {
                report(check, subject, "slow", true, "cannot compute: %s", check->replies[i].text);
            }
            subject->rate += subject->has_failed ? -subject->rate : (rate - subject->rate) / round;
        }
        const double median = median_rate(check);
        has_slow = false;
        for (size_t i = 0; i < check->count; i++) {
            struct subject *subject = &check->subjects[i];
            const bool is_slow = !subject->has_failed && subject->rate < SLOW_SHARE * median;
            has_slow = has_slow || is_slow;
            if (is_slow && round == SPEED_ROUNDS) {
                report(check, subject, "slow", false,
                       "is slow: its threads have %.0f %% of the median speed",
                       100 * subject->rate / median);
            }
        }
    }
    return true;
}

static bool
write_file(int room, const char *name, const char *text)
{
    const int file = openat(room, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0666);
    const bool is_written = file >= 0 && write(file, text, strlen(text)) == (ssize_t)strlen(text);
    return (file < 0 || close(file) == 0) && is_written;
}

static bool
write_round(int room, int round, const char *text)
{
    return write_file(room, TSI_CHECKUP_REWRITTEN, text) && write_file(room, "draft", text) &&
           renameat(room, "draft", room, TSI_CHECKUP_REPLACED) == 0 &&
           (round == 1 || write_file(room, TSI_CHECKUP_CREATED, text));
}

// Opening the directory anew makes an NFS client see the names that other hosts have added.
static bool
has_reply(const char *path, uint32_t peer, const char *text)
{
    char name[TSI_CHECKUP_TEXT_MAX];
    char found[TSI_CHECKUP_TEXT_MAX] = "";
    snprintf(name, sizeof name, TSI_CHECKUP_REPLY, peer);
    const int room = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    const int file = room >= 0 ? openat(room, name, O_RDONLY | O_CLOEXEC) : -1;
    // A worker of another user may have written a file that this one cannot read.
    const bool is_seen = file >= 0
                             ? read(file, found, sizeof found - 1) > 0 && strcmp(found, text) == 0
                             : errno == EACCES;
    if (file >= 0) {
        close(file);
    }
    if (room >= 0) {
        close(room);
    }
    return is_seen;
}

static void
judge_round(struct check *check, const char *path, int round, const char *text)
{
    for (size_t i = 0; i < check->count; i++) {
        struct subject *subject = &check->subjects[i];
        const struct bench_reply *reply = &check->replies[i];
        const bool is_cached = strcmp(reply->text, TSI_CHECKUP_CACHED) == 0;
        if (subject->has_failed) {
            continue;
        }
        if (reply->text[0] != '\0' && !is_cached) {
            report(check, subject, "directory", true, "cannot use the directory: %s", reply->text);
        } else if (round > 1 && !has_reply(path, reply->peer, text)) {
            report(check, subject, "directory", true,
                   "cannot use the directory: this host does not see what it has written");
        } else if (is_cached) {
            report(check, subject, "cache", false,
                   "sees fresh changes only when it opens a file or its directory, as is usual on "
                   "NFS; Tessera allows for that, but your own functions may see old files");
        }
    }
}

// A file gets its time from the clock of the file server.
static void
check_server_clock(struct check *check, int room, double before_s)
{
    struct stat info;
    if (fstatat(room, TSI_CHECKUP_REWRITTEN, &info, 0) != 0) {
        return;
    }
    const double offset_s =
        offset_of((double)info.st_mtim.tv_sec + (double)info.st_mtim.tv_nsec * 1e-9, before_s);
    // Some file systems round times down to two seconds.
    if (offset_s > CLOCK_TOLERANCE_S || offset_s < -CLOCK_TOLERANCE_S - 2) {
        report(check, NULL, "clock", false,
               "the server of the directory has a clock that is %.1f s %s this host's",
               fabs(offset_s), offset_s > 0 ? "ahead of" : "behind");
    }
}

static bool
check_round(struct check *check, const char *path, int room, int round)
{
    char text[TSI_CHECKUP_TEXT_MAX];
    char question[PATH_MAX + 2 * TSI_CHECKUP_TEXT_MAX];
    const double before_s = wall_seconds();
    snprintf(text, sizeof text, "%0*" PRIx64, 16 * round, tsi_clock_wall_ns());
    if (!write_round(room, round, text)) {
        bench_fail("cannot write to %s: %s", path, strerror(errno));
        return false;
    }
    if (round == 1) {
        check_server_clock(check, room, before_s);
    }
    if (snprintf(question, sizeof question, "%d %s %s", round, text, path) >= TSI_ERROR_TEXT_MAX) {
        bench_fail("the name of the directory is too long to be sent to the workers");
        return false;
    }
    if (!ask_all(check, TSI_ASK_CHECK_DIRECTORY, question)) {
        return false;
    }
    judge_round(check, path, round, text);
    return true;
}

static bool
check_directory(struct check *check, const char *path)
{
    const int room = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (room < 0) {
        bench_fail("%s: %s", path, strerror(errno));
        return false;
    }
    const bool ok = check_round(check, path, room, 1) && check_round(check, path, room, 2);
    close(room);
    return ok;
}

bool
bench_check(const json_t *workers, const char *room, json_t *findings)
{
    struct check check = {.count = json_array_size(workers), .findings = findings};
    check.replies = calloc(check.count, sizeof *check.replies);
    check.subjects = calloc(check.count, sizeof *check.subjects);
    bool ok = check.replies != NULL && check.subjects != NULL;
    if (!ok) {
        bench_fail("out of memory");
    }
    for (size_t i = 0; i < check.count && ok; i++) {
        const json_t *worker = json_array_get(workers, i);
        struct subject *subject = &check.subjects[i];
        check.replies[i].peer = (uint32_t)json_integer_value(json_object_get(worker, "id"));
        subject->name = bench_view_text(worker, "name");
        // A worker that answers tells the name of its host.
        snprintf(subject->host, sizeof subject->host, "%s", bench_view_text(worker, "address"));
    }
    ok = ok && check_clocks(&check) && check_speeds(&check) &&
         (room == NULL || check_directory(&check, room));
    if (ok && check.failures > 0) {
        bench_fail("%zu of %zu workers have failed the checks, so nothing is measured",
                   check.failures, check.count);
    }
    free(check.replies);
    free(check.subjects);
    return ok && check.failures == 0;
}
