// SPDX-License-Identifier: Apache-2.0
//
// The channel's thread watches over the running task. When it takes longer than its kind did, the
// tasks that wait behind it are given back. When it has to end, this thread reports the failure,
// since the function may never return, and ends the process once the scheduler has that report.

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "engine/base/process.h"
#include "engine/task/runner_state.h"

#define LOOK_NS (20 * TSI_MILLISECOND)
// How long a call may wait for its interpreter. That doubles with each call that is returned, so
// that calls do not starve between long functions on chunks.
#define BEGIN_NS (500 * TSI_MILLISECOND)
enum { DOUBLINGS_MAX = 16 };
#define STOP_LOOK_NS (100 * TSI_MILLISECOND)

static atomic_bool is_over_memory;
static atomic_int held_mib;
static _Atomic(const struct tsi_runner *) leader;
static atomic_int overdue;

static void
note_memory(int, siginfo_t *info, void *)
{
    held_mib = info->si_value.sival_int;
    is_over_memory = true;
}

static void
die_with_group(int)
{
    kill(getpgrp() == getpid() ? 0 : getpid(), SIGKILL);
}

void
tsi_runner_watch_memory(void)
{
    const struct sigaction action = {.sa_sigaction = note_memory,
                                     .sa_flags = SA_SIGINFO | SA_RESTART};
    sigaction(TSI_RUNNER_MEMORY_SIGNAL, &action, NULL);
    sigaction(TSI_RUNNER_ORPHAN_SIGNAL, &(struct sigaction){.sa_handler = die_with_group}, NULL);
}

void
tsi_runner_lead(const struct tsi_runner *runner)
{
    if (runner->options->stop_fd == TSI_RUNNER_STOP_FD) {
        leader = runner;
    }
}

void
tsi_runner_resign(const struct tsi_runner *runner)
{
    atomic_compare_exchange_strong(&leader, &runner, NULL);
}

bool
tsi_runner_is_leader(const struct tsi_runner *runner)
{
    return leader == runner;
}

int
tsi_runner_overdue(void)
{
    return overdue;
}

void
tsi_runner_doom(struct tsi_runner_job *job, uint64_t exit_ns)
{
    job->is_cancelled = true;
    if (job->terminated_ns == 0) {
        job->terminated_ns = tsi_clock_ns();
    }
    job->exit_ns = exit_ns < job->exit_ns ? exit_ns : job->exit_ns;
}

static void
watch_limits(struct tsi_runner *runner, struct tsi_runner_job *job, uint64_t now)
{
    const uint64_t limit_ns = job->options.time_limit_ms * TSI_MILLISECOND;
    const bool is_hard = (job->options.not_before_ms & TESS_CALL_HARD_LIMIT) != 0;
    char text[160];
    if (limit_ns > 0 && now - job->start_ns > limit_ns) {
        snprintf(text, sizeof text, "its time limit of %g s is over",
                 job->options.time_limit_ms / 1000.0);
        tsi_runner_end_badly(job, TESS_ETIMEOUT, text, 0);
        tsi_runner_doom(job, job->start_ns + limit_ns + (is_hard ? 0 : TSI_RUNNER_GRACE_NS));
    }
    if (is_over_memory && !runner->has_substitute) {
        snprintf(text, sizeof text,
                 "its runner held %d MiB, which put the worker over its --memory-limit",
                 (int)held_mib);
        tsi_runner_end_badly(job, TESS_EMEMLIMIT, text, 0);
        tsi_runner_doom(job, now);
    }
    const uint64_t since_ns = job->given_ns != 0 ? job->given_ns : job->start_ns;
    if (now > since_ns + LOOK_NS || job->exit_ns != UINT64_MAX) {
        tsi_runner_set_busy(runner, true);
    }
}

static void
watch_pickled(struct tsi_runner *runner, struct tsi_runner_job *job, uint64_t now)
{
    if (job->is_waiting && !job->has_ended && now > job->start_ns + (BEGIN_NS << runner->returns)) {
        tsi_runner_return_job(job, 0);
        runner->returns += runner->returns < DOUBLINGS_MAX ? 1 : 0;
    }
    if (runner->is_stopping && job->is_cancelled) { // it would hold up its worker for nothing
        tsi_runner_doom(job, now + TSI_RUNNER_GRACE_NS);
    }
}

// A substitute must not take along the task that it stands in for, so it leaves the exit to the
// leader.
static void
exit_if_due(const struct tsi_runner *runner, uint64_t now)
{
    const struct tsi_channel *channel = &runner->channel;
    const struct tsi_runner *const first = leader;
    struct tsi_runner_job *job = runner->current;
    const bool is_heard = channel->acked == channel->notes.count || channel->alone_since_ns != 0;
    const bool is_spent = is_over_memory || (first == runner && overdue > 0);
    const bool is_due = is_heard && (job != NULL ? now >= job->exit_ns : is_spent);
    if (!is_due) {
        return;
    }
    if (first == NULL || first == runner || is_over_memory) {
        tsi_process_kill_descendants(getpid());
        _exit(TSI_RUNNER_EXIT_ENDED);
    }
    if (job != NULL && !job->is_overdue) {
        job->is_overdue = true;
        overdue++;
    }
}

uint64_t
tsi_runner_turn(void *context, uint64_t now)
{
    struct tsi_runner *runner = context;
    if (now >= runner->stop_look_ns) {
        struct pollfd stop = {.fd = runner->options->stop_fd, .events = POLLIN};
        runner->stop_look_ns = now + STOP_LOOK_NS;
        runner->is_stopping = runner->is_stopping || poll(&stop, 1, 0) > 0;
    }
    if (runner->is_stopping || is_over_memory) {
        tsi_runner_set_busy(runner, true);
    }
    if (runner->current != NULL) {
        watch_limits(runner, runner->current, now);
    }
    if (runner->current != NULL && tsi_runner_is_pickled(runner->current->offer)) {
        watch_pickled(runner, runner->current, now);
    }
    if (runner->is_busy) {
        tsi_runner_return_waiting(runner);
    }
    if (runner->options->may_exit) {
        exit_if_due(runner, now);
    }
    runner->channel.guest.is_broken = runner->channel.guest.is_broken || runner->has_lost_note;
    runner->has_lost_note = false;
    if (runner->is_stopping || !STAILQ_EMPTY(&runner->waiting)) {
        pthread_cond_broadcast(&runner->channel.changed);
    }
    return runner->current != NULL || !STAILQ_EMPTY(&runner->waiting) ? now + LOOK_NS
                                                                      : runner->stop_look_ns;
}
