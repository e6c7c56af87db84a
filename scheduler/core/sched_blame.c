// SPDX-License-Identifier: Apache-2.0
//
// Which job fails when workers die.
//
// A nanny tells which functions of users were running. Only their tasks are blamed; without that
// knowledge, all tasks are that may have been running. A job fails when one of its tasks has been
// blamed `kills_max` times. It fails at once if the function has certainly ended the worker, unless
// the scheduler or the operation retries crashes.
//
// If functions of several jobs were running, none of these fails. Their tasks run *apart* from then
// on, never beside a function of another job, so the next death shows which one is guilty.

#include <stdio.h>

#include "engine/base/planted.h"
#include "scheduler/core/sched_state.h"
#include "scheduler/core/sched_trouble.h"

enum verdict { SHARED, LIKELY, CERTAIN };

// Notes how the worker died for the job's message; without memory the message is shorter.
static void
note_death(struct tsi_sched_job *job, uint32_t task, const struct tsi_sched_worker *worker,
           const char *text)
{
    char line[TSI_ERROR_TEXT_MAX / 4];
    snprintf(line, sizeof line, "%s (%s)", worker->name, text);
    struct tsi_sched_death death = {task, tsi_strdup(line)};
    if (death.text != NULL && !tsi_vec_push(&job->deaths, death)) {
        tsi_free(death.text);
    }
}

// Fails a job since too many workers died of one task.
static void
doom_poison(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task, uint32_t kills)
{
    char place[TSI_ERROR_TEXT_MAX / 2];
    char deaths[TSI_ERROR_TEXT_MAX / 2] = "";
    size_t used = 0;
    for (size_t i = 0; i < job->deaths.count; i++) {
        if (job->deaths.items[i].task == task && used < sizeof deaths) {
            const int added = snprintf(deaths + used, sizeof deaths - used, "%s%s",
                                       used == 0 ? "" : ", ", job->deaths.items[i].text);
            used += added > 0 ? (size_t)added : 0;
        }
    }
    tsi_sched_job_place(job, task, place, sizeof place);
    tsi_sched_job_doom(sched, job, TESS_ELOST, "%s: %u workers were lost while they ran it: %s",
                       place, kills, deaths);
}

static bool
retries_crashes(const struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task)
{
    const struct tsi_chunk_op *op = &job->program->ops[tsi_sched_job_op(job, task)];
    return sched->config.kills_max > 1 && !TSI_PLANTED(fatal_crash) &&
           (sched->config.retries_crashes || op->retries_crashes);
}

static void
blame(struct tsi_sched *sched, struct tsi_sched_job *job, uint32_t task,
      const struct tsi_sched_worker *worker, const char *text, enum verdict verdict)
{
    if (verdict == CERTAIN && !retries_crashes(sched, job, task)) {
        char place[TSI_ERROR_TEXT_MAX / 2];
        tsi_sched_job_place(job, task, place, sizeof place);
        tsi_sched_job_doom(sched, job, TESS_ELOST, "%s: the function crashed worker %s (%s)", place,
                           worker->name, text);
        return;
    }
    struct tsi_sched_trouble trouble = tsi_sched_trouble_get(job, task);
    if (verdict == SHARED && trouble.is_apart) {
        return; // the other function was one of a job that had ended
    }
    trouble.is_apart = trouble.is_apart || (verdict == SHARED && !TSI_PLANTED(blamed_neighbor));
    if (!TSI_PLANTED(uncounted_kill)) {
        trouble.kills++;
    }
    note_death(job, task, worker, text);
    if (!tsi_sched_trouble_put(job, task, trouble)) {
        tsi_sched_job_doom_memory(sched, job);
    } else if ((verdict != SHARED || TSI_PLANTED(blamed_neighbor)) &&
               (int)trouble.kills >= sched->config.kills_max) {
        doom_poison(sched, job, task, trouble.kills);
    }
}

static enum verdict
verdict_on(struct tsi_suspects suspects)
{
    for (size_t i = 1; i < suspects.count; i++) {
        if (tsi_key_job(suspects.keys[i]) != tsi_key_job(suspects.keys[0])) {
            return SHARED;
        }
    }
    return suspects.count > 0 && suspects.is_certain ? CERTAIN : LIKELY;
}

static bool
is_among(struct tsi_suspects suspects, tsi_key key)
{
    for (size_t i = 0; i < suspects.count; i++) {
        if (suspects.keys[i] == key) {
            return true;
        }
    }
    return false;
}

void
tsi_sched_blame(struct tsi_sched *sched, const struct tsi_sched_worker *worker, const char *text,
                struct tsi_suspects suspects)
{
    const enum verdict verdict = verdict_on(suspects);
    bool may_run = false;
    for (uint32_t at = worker->attempt_first; at != TSI_ATTEMPT_NONE;
         at = worker->attempts.items[at].next) {
        const struct tsi_sched_attempt *attempt = &worker->attempts.items[at];
        struct tsi_sched_job *job = sched->jobs.items[attempt->job_slot];
        // A follower starts when its inputs are made, and their report may have been held back.
        may_run = (may_run && attempt->follows) || tsi_sched_worker_may_run(worker, at);
        if (!tsi_sched_task_is_pending(tsi_sched_task_state(&job->tasks[attempt->task]))) {
            continue; // its repeat has succeeded
        }
        if (suspects.count > 0 ? is_among(suspects, tsi_key_of(job->id, attempt->task)) : may_run) {
            blame(sched, job, attempt->task, worker, text, verdict);
        }
    }
}

static bool
calls_user(struct tsi_sched_job *job, uint32_t task)
{
    return job->ops[tsi_sched_job_op(job, task)].calls_user;
}

bool
tsi_sched_blame_separates(const struct tsi_sched *sched, const struct tsi_sched_worker *worker,
                          struct tsi_sched_job *job, uint32_t task)
{
    const bool is_apart = tsi_sched_trouble_get(job, task).is_apart;
    if ((!is_apart && worker->apart == 0) || !calls_user(job, task)) {
        return false;
    }
    for (uint32_t at = worker->attempt_first; at != TSI_ATTEMPT_NONE;
         at = worker->attempts.items[at].next) {
        const struct tsi_sched_attempt *attempt = &worker->attempts.items[at];
        struct tsi_sched_job *other = sched->jobs.items[attempt->job_slot];
        if (other != job && (is_apart || attempt->is_apart) && calls_user(other, attempt->task)) {
            return true;
        }
    }
    return false;
}
