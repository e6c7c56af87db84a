// SPDX-License-Identifier: Apache-2.0
//
// A directory is used as a task would use it, and only below the allowed paths. The worker reads
// files with fixed names, tells only whether they hold what the client has said, and writes only
// beside files that do.

#include "worker/loop/checkup.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "engine/base/memory.h"
#include "engine/base/thread.h"
#include "engine/storage/backend/disk.h"
#include "scheduler/wire/checkup.h"

#define SPEED_SECONDS 0.25

enum { STEPS_PER_LOOK = 1 << 14 };

struct spinner {
    pthread_t thread;
    double until_seconds;
    uint64_t steps;
    uint64_t state; // which keeps the compiler from removing the steps
};

// Unlike tsi_clock_ns(), this counts the time for which the process was stopped.
static double
read_seconds(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec * 1e-9;
}

static void *
spin(void *argument)
{
    struct spinner *spinner = argument;
    uint64_t state = 1;
    do {
        for (int i = 0; i < STEPS_PER_LOOK; i++) {
            state = (state ^ (state >> 29)) * UINT64_C(6364136223846793005) + 1;
        }
        spinner->steps += STEPS_PER_LOOK;
        spinner->state = state;
    } while (read_seconds() < spinner->until_seconds);
    return NULL;
}

tess_status
tsi_checkup_speed(int threads, uint64_t *rate, struct tsi_error *error)
{
    struct spinner *spinners = tsi_calloc((size_t)threads, sizeof *spinners);
    const double start_seconds = read_seconds();
    uint64_t steps = 0;
    int started = 0;
    for (; spinners != NULL && started < threads; started++) {
        spinners[started].until_seconds = start_seconds + SPEED_SECONDS;
        if (tsi_thread_start(&spinners[started].thread, spin, &spinners[started]) != 0) {
            break;
        }
    }
    for (int i = 0; i < started; i++) {
        pthread_join(spinners[i].thread, NULL);
        steps += spinners[i].steps;
    }
    tsi_free(spinners);
    *rate = (uint64_t)((double)steps / threads / (read_seconds() - start_seconds));
    return started == threads ? TESS_OK
                              : tsi_error_set(error, TESS_ENOMEM, "a thread cannot be started");
}

static const char *const names[] = {TSI_CHECKUP_REWRITTEN, TSI_CHECKUP_REPLACED,
                                    TSI_CHECKUP_CREATED};
enum { NAMES = sizeof names / sizeof *names };

struct question {
    bool is_first; // round, in which the last of the names does not exist
    char text[TSI_CHECKUP_TEXT_MAX];
    const char *path;
    const char *last; // part of the path
};

static bool
parse(const char *words, struct question *question)
{
    char *rest = NULL;
    question->is_first = strtoul(words, &rest, 10) == 1;
    rest += strspn(rest, " ");
    const size_t length = strcspn(rest, " ");
    if (length == 0 || length >= sizeof question->text || strncmp(rest + length, " /", 2) != 0) {
        return false;
    }
    snprintf(question->text, sizeof question->text, "%.*s", (int)length, rest);
    question->path = rest + length + 1;
    question->last = strrchr(question->path, '/') + 1;
    return true;
}

// Opening a directory or a file refreshes what an NFS client knows of it, so this goes by way of
// the parent. The first round leaves the old attributes, and the absence of a name, in the caches.
static tess_status
glance(struct tsi_access access, const struct question *question, bool *is_cached,
       struct tsi_error *error)
{
    char parent[TSI_PATH_MAX];
    char name[TSI_PATH_MAX];
    struct tsi_disk_file directory = {0};
    snprintf(parent, sizeof parent, "%.*s", (int)(question->last - question->path), question->path);
    const tess_status status = tsi_disk_open(access, parent, &directory, error);
    for (int i = 0; i < NAMES && status == TESS_OK; i++) {
        struct stat info;
        snprintf(name, sizeof name, "%s/%s", question->last, names[i]);
        const bool is_current =
            fstatat(directory.descriptor, name, &info, AT_SYMLINK_NOFOLLOW) == 0 &&
            (size_t)info.st_size == strlen(question->text);
        *is_cached = *is_cached || (!is_current && !question->is_first);
    }
    tsi_disk_close(&directory);
    return status;
}

static tess_status
compare(struct tsi_access access, int directory, const struct question *question, int index,
        struct tsi_error *error)
{
    static const char *const changes[] = {"the new content of a file", "a file that was replaced",
                                          "a new file"};
    char found[TSI_CHECKUP_TEXT_MAX];
    const size_t length = strlen(question->text);
    struct tsi_disk_file file = {0};
    tess_status status = tsi_disk_find(access, directory, names[index], &file, error);
    const bool has_length = file.is_open && (size_t)file.info.st_size == length;
    if (status == TESS_OK && has_length) {
        status = tsi_disk_read(&file, 0, length, found, error);
    }
    tsi_disk_close(&file);
    if (status != TESS_OK || (has_length && memcmp(found, question->text, length) == 0)) {
        return status;
    }
    return question->is_first
               ? tsi_error_set(error, TESS_EIO, "%s is not the client's directory", question->path)
               : tsi_error_set(error, TESS_EIO, "it does not see fresh changes, such as %s",
                               changes[index]);
}

tess_status
tsi_checkup_directory(struct tsi_access access, const char *words, uint32_t peer, bool *is_cached,
                      struct tsi_error *error)
{
    char reply[TSI_CHECKUP_TEXT_MAX];
    struct question question;
    struct tsi_disk_file directory = {0};
    if (!parse(words, &question)) {
        return tsi_error_set(error, TESS_EINVAL, "the question names no directory");
    }
    tess_status status = glance(access, &question, is_cached, error);
    status = status == TESS_OK ? tsi_disk_open(access, question.path, &directory, error) : status;
    for (int i = 0; i < NAMES - question.is_first && status == TESS_OK; i++) {
        status = compare(access, directory.descriptor, &question, i, error);
    }
    if (status == TESS_OK && !question.is_first) {
        const struct tsi_span content = {(unsigned char *)question.text, strlen(question.text)};
        snprintf(reply, sizeof reply, TSI_CHECKUP_REPLY, peer);
        status = tsi_disk_put(access, directory.descriptor, reply, content, true, error);
    }
    tsi_disk_close(&directory);
    return status;
}
