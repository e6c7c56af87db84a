// SPDX-License-Identifier: Apache-2.0
//
// `tessera cancel`, `tessera purge`, and the shutdown of a cluster. A job is cancelled as if by its
// own client. The guest is answered after the journals have the effect, so a restart does not bring
// the work back.

#include <inttypes.h>

#include "engine/base/clock.h"
#include "scheduler/daemon/loop.h"

static bool
is_selected(const struct tsi_daemon_job *job, const struct tsi_question *question)
{
    return !job->ended && (question->what == TSI_ASK_CANCEL_ALL ||
                           (question->what == TSI_ASK_CANCEL_JOB && job->number == question->job));
}

static uint64_t
stop_jobs(struct tsi_loop *loop, const struct tsi_question *question)
{
    uint64_t count = 0;
    tsi_journal_admit(loop);
    tsi_loop_act(loop); // jobs that are about to end are not counted
    for (size_t i = 0; i < loop->jobs.count; i++) {
        const struct tsi_daemon_job *job = loop->jobs.items[i];
        if (is_selected(job, question)) {
            struct tsi_sched_event event = {.kind = TSI_SCHED_JOB_CANCELLED, .peer = job->client};
            event.job.job = job->number;
            tsi_loop_event(loop, &event);
            count++;
        }
    }
    loop->stop_error = question->error;
    tsi_loop_act(loop);
    loop->stop_error = NULL;
    return count;
}

void
tsi_stop_explain(const struct tsi_loop *loop, struct tsi_sched_action *action)
{
    if (loop->stop_error == NULL || action->kind != TSI_SCHED_JOB_ENDED ||
        action->ended.status != TESS_ECANCELLED) {
        return;
    }
    const bool fails = *loop->stop_error != '\0';
    action->ended.status = fails ? TESS_EWORKERS : TESS_ECANCELLED;
    action->ended.text =
        fails ? loop->stop_error
              : "the job was cancelled with `tessera cancel`, or by a restart of the cluster";
}

static uint64_t
stop_tasks(struct tsi_loop *loop, const struct tsi_question *question)
{
    const struct tsi_queue_selection selection = {
        .pattern = question->what == TSI_ASK_CANCEL_TASK  ? NULL
                   : question->what == TSI_ASK_CANCEL_ALL ? "*"
                                                          : question->pattern,
        .id = question->task,
        .only_unstarted = question->what == TSI_ASK_PURGE,
        .error = *question->error != '\0' ? question->error : NULL};
    return question->what == TSI_ASK_CANCEL_JOB
               ? 0
               : tsi_queue_stop(loop->tasks.queue, &selection,
                                tsi_clock_ns() + loop->tasks.offset_ns);
}

// Writes the answer, or the reason of a failure.
static tess_status
stop(struct tsi_loop *loop, const struct tsi_question *question, struct tsi_text *out)
{
    const uint64_t jobs = stop_jobs(loop, question);
    const uint64_t tasks = stop_tasks(loop, question);
    if (question->what == TSI_ASK_CANCEL_JOB && jobs == 0) {
        tsi_text_add(
            out, question->job < loop->next_job ? "job %u has already ended" : "there is no job %u",
            question->job);
        return TESS_EINVAL;
    }
    if (question->what == TSI_ASK_CANCEL_TASK && tasks == 0) {
        tsi_text_add(out, "there is no task %016" PRIx64 ", or it has already ended",
                     question->task);
        return TESS_EINVAL;
    }
    tsi_log(TSI_LOG_INFO, question->what == TSI_ASK_PURGE ? "purged" : "cancelled",
            "jobs=%" PRIu64 " tasks=%" PRIu64, jobs, tasks);
    if (!tsi_tasks_journal_write(&loop->tasks, tsi_clock_ns()) ||
        (jobs > 0 && loop->journal_fails)) {
        tsi_text_add(out, "the work has ended, but the journal cannot be written, so a restart of "
                          "the scheduler may bring it back");
        return TESS_EIO;
    }
    if (question->what == TSI_ASK_PURGE) {
        tsi_text_add(out, "{\"purged\": %" PRIu64 "}", tasks);
    } else {
        tsi_text_add(out, "{\"jobs\": %" PRIu64 ", \"tasks\": %" PRIu64 "}", jobs, tasks);
    }
    return out->failed ? TESS_ENOMEM : TESS_OK;
}

void
tsi_stop_ask(struct tsi_loop *loop, struct tsi_member *guest, const struct tsi_question *question)
{
    struct tsi_text text = {0};
    const tess_status status = stop(loop, question, &text);
    struct tsi_message message = {.type = TSI_MESSAGE_ANSWER,
                                  .body = {(const unsigned char *)text.chars, text.count, status}};
    tsi_loop_send(loop, guest, &message);
    tsi_text_fini(&text);
    if (question->what == TSI_ASK_CANCEL_ALL && question->task == 1) {
        tsi_log(TSI_LOG_INFO, "stopping", "as a client asked");
        loop->stopping = true;
    }
}
