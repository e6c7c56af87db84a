// SPDX-License-Identifier: Apache-2.0
//
// What delay and bytes alone take: two ends of a socket send in turn, each message the answer to
// the one before, and each so much later. The last one may be an array.

#include <stdlib.h>
#include <sys/socket.h>
#include <time.h>

#include "bench/bench_cable.h"
#include "bench/limit/limit.h"

// A job is submitted, assigned, done, and told to its client, who may then ask for its array.
enum { TASKS, GATHER };
static const char *const jobs[] = {"tasks", "gather", NULL};
static const int messages[] = {4, 6};

struct work {
    int job;
    int64_t size;
    int threads;
    char *data[2];
    int sockets[2];
    int failed[2];
};

static size_t
bytes_of(const struct work *work, int message)
{
    const int last = messages[work->job] - 1;
    return work->job == GATHER && message == last ? (size_t)work->size * sizeof(double) : 1;
}

// Sends or receives a message at one end; false when the other one is gone.
static int
move(const struct work *work, int end, int message)
{
    const size_t bytes = bytes_of(work, message);
    const int sends = message % 2 == end;
    const struct timespec delay = {.tv_nsec = (long)(BENCH_CABLE_S * 1e9)};
    size_t at = 0;
    if (sends) {
        nanosleep(&delay, NULL);
    }
    while (at < bytes) {
        char *from = work->data[end] + at;
        const ssize_t count = sends ? send(work->sockets[end], from, bytes - at, MSG_NOSIGNAL)
                                    : recv(work->sockets[end], from, bytes - at, 0);
        if (count <= 0) {
            return 0;
        }
        at += (size_t)count;
    }
    return 1;
}

static void
talk(void *state, int end, int)
{
    struct work *work = state;
    for (int i = 0; i < messages[work->job] && !work->failed[end]; i++) {
        work->failed[end] = !move(work, end, i);
    }
}

static double
run(void *state)
{
    struct work *work = state;
    const double start = limit_now();
    limit_parallel(2, talk, work);
    return work->failed[0] || work->failed[1] ? -1 : limit_now() - start;
}

int
main(int argc, char **argv)
{
    static struct work work;
    const int code = limit_arguments(argc, argv, jobs, &work.job, &work.size, &work.threads);
    if (code != 0) {
        return code;
    }
    limit_connect(work.sockets);
    for (int i = 0; i < 2; i++) {
        work.data[i] = (char *)limit_numbers(work.size);
    }
    const int end = limit_serve(run, &work);
    free(work.data[0]);
    free(work.data[1]);
    return end;
}
